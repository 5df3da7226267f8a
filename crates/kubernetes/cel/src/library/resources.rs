//! The Kubernetes libraries for quantities, URLs, IP addresses, semantic versions and the authorizer.
//!
//! Upstream: `quantity.go`, `urls.go`, `ip.go`, `cidr.go`, `semverlib.go` and `authz.go` in
//! `k8s.io/apiserver/pkg/cel/library`.

use super::cidr::{self, Cidr};
use super::semver::Semver;
use super::strings::text;
use super::url::Url;
use super::{NativeFunction, convert::texts};
use crate::value::{EvalError, EvalResult, Val};
use object::{Format, Quantity};
use std::cmp::Ordering;
use std::net::IpAddr;
use std::rc::Rc;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    quantities(name).or_else(|| urls(name)).or_else(|| addresses(name)).or_else(|| authorizer(name))
}

fn quantities(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "quantity" => |args| {
            Quantity::parse(text(args, 0)?)
                .map(Val::Quantity)
                .map_err(|error| EvalError::new(error.to_string()))
        },
        "isQuantity" => |args| Ok(Val::Bool(Quantity::parse(text(args, 0)?).is_ok())),
        "isInteger" => |args| Ok(Val::Bool(units(quantity(&args[0])?).is_some())),
        "asInteger" => |args| {
            units(quantity(&args[0])?).map(Val::Int).ok_or(EvalError::new("cannot convert value to integer"))
        },
        "asApproximateFloat" => |args| Ok(Val::Double(quantity(&args[0])?.approximate())),
        "sign" => |args| Ok(Val::Int(ordinal(quantity(&args[0])?.cmp(&Quantity::ZERO)))),
        "add" => |args| Ok(Val::Quantity(quantity(&args[0])? + amount(&args[1])?)),
        "sub" => |args| Ok(Val::Quantity(quantity(&args[0])? - amount(&args[1])?)),
        "isGreaterThan" => |args| Ok(Val::Bool(compare(args)? == Ordering::Greater)),
        "isLessThan" => |args| Ok(Val::Bool(compare(args)? == Ordering::Less)),
        "compareTo" => |args| Ok(Val::Int(ordinal(compare(args)?))),
        "semver" => |args| {
            let parsed = Semver::parse(text(args, 0)?, loosely(args)?);
            parsed.map(|version| Val::Semver(Rc::new(version))).map_err(EvalError::of)
        },
        "isSemver" => |args| Ok(Val::Bool(Semver::parse(text(args, 0)?, loosely(args)?).is_ok())),
        "major" => |args| version_part(&args[0], 0),
        "minor" => |args| version_part(&args[0], 1),
        "patch" => |args| version_part(&args[0], 2),
        _ => return None,
    })
}

/// Returns a value as a quantity. An integer counts as one.
fn quantity(value: &Val<'_>) -> Result<Quantity, EvalError> {
    if let Val::Quantity(quantity) = value { Ok(*quantity) } else { Err(EvalError::no_overload()) }
}

/// Returns the operand of a quantity addition, which may be an integer.
fn amount(value: &Val<'_>) -> Result<Quantity, EvalError> {
    match value {
        Val::Int(number) => Ok(Quantity::from_units(*number, Format::DecimalSi)),
        other => quantity(other),
    }
}

/// Returns a quantity as an integer, if it is one.
fn units(quantity: Quantity) -> Option<i64> {
    let nanos = quantity.nano_value();
    (nanos % 1_000_000_000 == 0).then(|| i64::try_from(nanos / 1_000_000_000).ok()).flatten()
}

fn compare(args: &[Val<'_>]) -> Result<Ordering, EvalError> {
    args[0].compare(&args[1]).ok_or_else(EvalError::no_overload)
}

fn ordinal(order: Ordering) -> i64 {
    order as i64
}

fn loosely(args: &[Val<'_>]) -> Result<bool, EvalError> {
    args.get(1).map_or(Ok(false), |flag| flag.as_bool().ok_or_else(EvalError::no_overload))
}

fn version_part<'a>(value: &Val<'a>, part: usize) -> EvalResult<'a> {
    match value {
        Val::Semver(version) => Ok(Val::Int(version.numbers[part] as i64)),
        _ => Err(EvalError::no_overload()),
    }
}

fn urls(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "url" => |args| {
            let parsed = Url::parse(text(args, 0)?);
            let shown =
                |message| EvalError::new(format!("URL parse error during conversion from string: {message}"));
            parsed.map(|url| Val::Url(Rc::new(url))).map_err(shown)
        },
        "isURL" => |args| Ok(Val::Bool(Url::parse(text(args, 0)?).is_ok())),
        "getScheme" => |args| url_part(&args[0], |url| url.scheme.clone()),
        "getHost" => |args| url_part(&args[0], |url| url.host.clone()),
        "getHostname" => |args| url_part(&args[0], |url| url.hostname().to_owned()),
        "getPort" => |args| url_part(&args[0], |url| url.port().to_owned()),
        "getEscapedPath" => |args| url_part(&args[0], |url| url.path.clone()),
        "getQuery" => |args| {
            let Val::Url(url) = &args[0] else { return Err(EvalError::no_overload()) };
            let entries = url.queries().into_iter();
            Ok(Val::Entries(Rc::new(entries.map(|(key, values)| (Val::text(key), texts(values))).collect())))
        },
        _ => return None,
    })
}

fn url_part<'a>(value: &Val<'a>, part: fn(&Url) -> String) -> EvalResult<'a> {
    match value {
        Val::Url(url) => Ok(Val::text(part(url))),
        _ => Err(EvalError::no_overload()),
    }
}

fn addresses(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "ip" => |args| match &args[0] {
            Val::Cidr(range) => Ok(Val::Ip(range.address)),
            _ => cidr::parse_ip(text(args, 0)?).map(Val::Ip).map_err(EvalError::of),
        },
        "isIP" => |args| Ok(Val::Bool(cidr::parse_ip(text(args, 0)?).is_ok())),
        "ip.isCanonical" => |args| {
            let written = text(args, 0)?;
            let address = cidr::parse_ip(written).map_err(EvalError::of)?;
            Ok(Val::Bool(address.to_string() == written))
        },
        "family" => |args| Ok(Val::Int(if ip(&args[0])?.is_ipv4() { 4 } else { 6 })),
        "isUnspecified" => |args| Ok(Val::Bool(ip(&args[0])?.is_unspecified())),
        "isLoopback" => |args| Ok(Val::Bool(ip(&args[0])?.is_loopback())),
        "isLinkLocalMulticast" => |args| Ok(Val::Bool(cidr::is_link_local_multicast(ip(&args[0])?))),
        "isLinkLocalUnicast" => |args| Ok(Val::Bool(cidr::is_link_local_unicast(ip(&args[0])?))),
        "isGlobalUnicast" => |args| Ok(Val::Bool(cidr::is_global_unicast(ip(&args[0])?))),
        "cidr" => |args| Cidr::parse(text(args, 0)?).map(Val::Cidr).map_err(EvalError::of),
        "isCIDR" => |args| Ok(Val::Bool(Cidr::parse(text(args, 0)?).is_ok())),
        "masked" => |args| Ok(Val::Cidr(range(&args[0])?.masked())),
        "prefixLength" => |args| Ok(Val::Int(i64::from(range(&args[0])?.bits))),
        "containsIP" => |args| {
            let address = match &args[1] {
                Val::Ip(address) => *address,
                // Upstream gives less detail for an invalid address than for an invalid CIDR.
                _ => cidr::parse_ip(text(args, 1)?).map_err(|_| EvalError::no_overload())?,
            };
            Ok(Val::Bool(range(&args[0])?.contains(address)))
        },
        "containsCIDR" => |args| {
            let inner = match &args[1] {
                Val::Cidr(inner) => *inner,
                _ => Cidr::parse(text(args, 1)?).map_err(EvalError::of)?,
            };
            let outer = range(&args[0])?;
            Ok(Val::Bool(outer.bits <= inner.bits && outer.contains(inner.masked().address)))
        },
        _ => return None,
    })
}

fn ip(value: &Val<'_>) -> Result<IpAddr, EvalError> {
    if let Val::Ip(address) = value { Ok(*address) } else { Err(EvalError::no_overload()) }
}

fn range(value: &Val<'_>) -> Result<Cidr, EvalError> {
    if let Val::Cidr(range) = value { Ok(*range) } else { Err(EvalError::no_overload()) }
}

fn authorizer(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "path" => |args| ask(args, "path"),
        "group" => |args| ask(args, "group"),
        "serviceAccount" => |args| ask(args, "serviceAccount"),
        "resource" => |args| ask(args, "resource"),
        "subresource" => |args| ask(args, "subresource"),
        "namespace" => |args| ask(args, "namespace"),
        "name" => |args| ask(args, "name"),
        "fieldSelector" => |args| ask(args, "fieldSelector"),
        "labelSelector" => |args| ask(args, "labelSelector"),
        "check" => |args| ask(args, "check"),
        "allowed" => |args| match &args[0] {
            Val::Decision(decision) => Ok(Val::Bool(decision.allowed)),
            _ => Err(EvalError::no_overload()),
        },
        "errored" => |args| match &args[0] {
            Val::Decision(decision) => Ok(Val::Bool(!decision.error.is_empty())),
            _ => Err(EvalError::no_overload()),
        },
        "reason" => |args| match &args[0] {
            Val::Decision(decision) => Ok(Val::text(decision.reason.as_str())),
            _ => Err(EvalError::no_overload()),
        },
        "error" => |args| match &args[0] {
            Val::Decision(decision) => Ok(Val::text(decision.error.as_str())),
            _ => Err(EvalError::no_overload()),
        },
        _ => return None,
    })
}

fn ask<'a>(args: &[Val<'a>], function: &str) -> EvalResult<'a> {
    match &args[0] {
        Val::Check(check) => check.call(function, &args[1..]),
        _ => Err(EvalError::no_overload()),
    }
}
