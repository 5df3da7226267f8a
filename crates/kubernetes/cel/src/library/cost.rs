//! The runtime cost of function calls.
//!
//! Upstream: `CallCost` in `k8s.io/apiserver/pkg/cel/library/cost.go`, `interpreter/runtimecost.go`, and the
//! trackers of `ext/lists.go` and `ext/sets.go` of `cel-go`.

use crate::value::Val;

/// The cost per character of scanning a string.
pub(crate) const TRAVERSAL: f64 = 0.1;

/// The cost per character of a regular expression.
pub(crate) const PATTERN: f64 = 0.25;

/// The cost of an authorization check, which allows two per expression.
pub(crate) const AUTHORIZER: u64 = 350_000;

fn size(value: &Val<'_>) -> f64 {
    match value {
        Val::Optional(Some(inner)) => size(inner),
        _ => value.size().map_or(1.0, |size| size as f64),
    }
}

fn units(cost: f64) -> u64 {
    cost.ceil() as u64
}

/// Returns the runtime cost of a call.
pub(crate) fn of_call(function: &str, args: &[Val<'_>], result: &Val<'_>) -> u64 {
    let Some(first) = args.first() else { return 1 };
    let of = |at: usize| args.get(at).map_or(0.0, size);
    match function {
        "check" => AUTHORIZER,
        "fieldSelector" | "labelSelector" => {
            10 + units(of(1) * TRAVERSAL) + units(f64::from(units(of(1) * 0.5) as u32) * 50.0)
        }
        "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" => traversal(first),
        "url" | "lowerAscii" | "upperAscii" | "substring" | "trim" | "cidr" | "isIP" | "isCIDR"
        | "quantity" | "isQuantity" | "semver" | "isSemver" | "startsWith" | "endsWith" | "format"
        | "strings.quote" => units(of(0) * TRAVERSAL),
        "ip" if matches!(first, Val::Str(_)) => units(of(0) * TRAVERSAL),
        "bytes" => units(of(0) * TRAVERSAL),
        "string" if matches!(first, Val::Bytes(_)) => units(of(0) * TRAVERSAL),
        "replace" | "split" | "ip.isCanonical" => units(of(0) * 2.0 * TRAVERSAL),
        "join" => units(size(result) * 2.0 * TRAVERSAL),
        "matches" | "find" | "findAll" => units((1.0 + of(0)) * TRAVERSAL) * units(of(1) * PATTERN),
        "validate" => units((1.0 + of(1)) * TRAVERSAL) * units(60.0 * PATTERN),
        "contains" => units(of(0) * TRAVERSAL) * units(of(1) * TRAVERSAL),
        "containsIP" => units(2.0 * of(0) * TRAVERSAL) + units(of(1) * TRAVERSAL),
        "containsCIDR" => units(3.0 * of(0) * TRAVERSAL) + 1 + units(of(1) * TRAVERSAL),
        "@in" if matches!(args[1], Val::Array(..) | Val::List(..)) => of(1) as u64,
        "_==_" | "_!=_" => units(of(0).min(of(1)) * TRAVERSAL),
        "_<_" | "_<=_" | "_>_" | "_>=_" if matches!(first, Val::Str(_) | Val::Bytes(_)) => {
            units(of(0).min(of(1)) * TRAVERSAL)
        }
        "_+_" if matches!(first, Val::Str(_) | Val::Bytes(_)) => units((of(0) + of(1)) * TRAVERSAL),
        "slice" | "lists.range" | "reverse" => 11 + size(result) as u64,
        "flatten" => 11 + size(first) as u64,
        "distinct" | "sort" => 11 + (2.0 * of(0) * of(0)) as u64,
        "@sortByAssociatedKeys" => 11 + (2.0 * of(1) * of(1)) as u64,
        "sets.contains" | "sets.intersects" => 1 + (of(0) * of(1)) as u64,
        "sets.equivalent" => 1 + (2.0 * of(0) * of(1)) as u64,
        _ => 1,
    }
}

/// Returns the cost of traversing a value recursively.
fn traversal(value: &Val<'_>) -> u64 {
    match value {
        Val::Str(text) => (text.len() as f64 * TRAVERSAL) as u64,
        Val::Bytes(bytes) => (bytes.len() as f64 * TRAVERSAL) as u64,
        _ => match value.items() {
            Some(Ok(items)) => items.iter().map(traversal).sum(),
            _ => 1,
        },
    }
}
