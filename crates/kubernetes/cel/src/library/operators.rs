//! Operators, equality, membership and size.
//!
//! Upstream: `common/stdlib/standard.go` and `common/types/overflow.go` of `cel-go`.

use super::NativeFunction;
use crate::shape::ListIdentity;
use crate::value::{EvalError, EvalResult, Str, Val};
use object::Time;
use std::cmp::Ordering;
use std::rc::Rc;
use std::time::Duration;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "_+_" => |args| add(&args[0], &args[1]),
        "_-_" => |args| subtract(&args[0], &args[1]),
        "_*_" => |args| match (&args[0], &args[1]) {
            (Val::Int(a), Val::Int(b)) => whole(a.checked_mul(*b)),
            (Val::Uint(a), Val::Uint(b)) => unsigned(a.checked_mul(*b)),
            (Val::Double(a), Val::Double(b)) => Ok(Val::Double(a * b)),
            _ => Err(EvalError::no_overload()),
        },
        "_/_" => |args| match (&args[0], &args[1]) {
            (Val::Int(_), Val::Int(0)) | (Val::Uint(_), Val::Uint(0)) => {
                Err(EvalError::new("division by zero"))
            }
            (Val::Int(a), Val::Int(b)) => whole(a.checked_div(*b)),
            (Val::Uint(a), Val::Uint(b)) => Ok(Val::Uint(a / b)),
            (Val::Double(a), Val::Double(b)) => Ok(Val::Double(a / b)),
            _ => Err(EvalError::no_overload()),
        },
        "_%_" => |args| match (&args[0], &args[1]) {
            (Val::Int(_), Val::Int(0)) | (Val::Uint(_), Val::Uint(0)) => {
                Err(EvalError::new("modulus by zero"))
            }
            (Val::Int(a), Val::Int(b)) => whole(a.checked_rem(*b)),
            (Val::Uint(a), Val::Uint(b)) => Ok(Val::Uint(a % b)),
            _ => Err(EvalError::no_overload()),
        },
        "-_" => |args| match &args[0] {
            Val::Int(number) => whole(number.checked_neg()),
            Val::Double(number) => Ok(Val::Double(-number)),
            _ => Err(EvalError::no_overload()),
        },
        "!_" => |args| args[0].as_bool().map(|flag| Val::Bool(!flag)).ok_or_else(EvalError::no_overload),
        "_==_" => |args| Ok(Val::Bool(args[0].equals(&args[1]))),
        "_!=_" => |args| Ok(Val::Bool(!args[0].equals(&args[1]))),
        "_<_" => |args| order(args, |order| order == Ordering::Less),
        "_<=_" => |args| order(args, |order| order != Ordering::Greater),
        "_>_" => |args| order(args, |order| order == Ordering::Greater),
        "_>=_" => |args| order(args, |order| order != Ordering::Less),
        "@in" => |args| contains(&args[1], &args[0]),
        "size" => |args| args[0].size().map(|size| Val::Int(size as i64)).ok_or_else(EvalError::no_overload),
        "_[_]" => |args| index(&args[0], &args[1]),
        "_[?_]" => |args| optional_index(&args[0], &args[1]),
        "_?._" => |args| optional_index(&args[0], &args[1]),
        "cel.@mapInsert" => insert,
        _ => return None,
    })
}

fn whole<'a>(number: Option<i64>) -> EvalResult<'a> {
    number.map(Val::Int).ok_or(EvalError::new("integer overflow"))
}

fn unsigned<'a>(number: Option<u64>) -> EvalResult<'a> {
    number.map(Val::Uint).ok_or(EvalError::new("unsigned integer overflow"))
}

fn duration<'a>(nanos: Option<i64>) -> EvalResult<'a> {
    nanos.map(Val::Duration).ok_or(EvalError::new("integer overflow"))
}

fn order<'a>(args: &[Val<'a>], holds: fn(Ordering) -> bool) -> EvalResult<'a> {
    match args[0].compare(&args[1]) {
        Some(order) => Ok(Val::Bool(holds(order))),
        None if matches!((&args[0], &args[1]), (Val::Double(_), _) | (_, Val::Double(_))) => {
            Err(EvalError::new("NaN values cannot be ordered"))
        }
        None => Err(EvalError::no_overload()),
    }
}

/// Adds nanoseconds to a timestamp, which must stay within the years 1 to 9999.
fn moved<'a>(time: Time, nanos: i64) -> EvalResult<'a> {
    const SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;
    let by = Duration::from_nanos(nanos.unsigned_abs());
    let moved = if nanos < 0 { time - by } else { time + by };
    if SECONDS.contains(&moved.unix_seconds()) {
        Ok(Val::Timestamp(moved))
    } else {
        Err(EvalError::new("timestamp overflow"))
    }
}

pub(super) fn add<'a>(a: &Val<'a>, b: &Val<'a>) -> EvalResult<'a> {
    match (a, b) {
        (Val::Int(a), Val::Int(b)) => whole(a.checked_add(*b)),
        (Val::Uint(a), Val::Uint(b)) => unsigned(a.checked_add(*b)),
        (Val::Double(a), Val::Double(b)) => Ok(Val::Double(a + b)),
        (Val::Str(a), Val::Str(b)) => Ok(Val::text([&**a, &**b].concat())),
        (Val::Bytes(a), Val::Bytes(b)) => Ok(Val::Bytes([&**a, &**b].concat().into())),
        (Val::Duration(a), Val::Duration(b)) => duration(a.checked_add(*b)),
        (Val::Timestamp(time), Val::Duration(nanos)) | (Val::Duration(nanos), Val::Timestamp(time)) => {
            moved(*time, *nanos)
        }
        _ => {
            let mut items = a.items().ok_or_else(EvalError::no_overload)??;
            let more = b.items().ok_or_else(EvalError::no_overload)??;
            // Concatenating `set` and `map` lists appends new items and replaces existing ones.
            let identity = match a {
                Val::Array(_, _, identity) | Val::List(_, identity) => *identity,
                _ => &ListIdentity::Place,
            };
            for item in more {
                match items.iter().position(|known| is_same_item(known, &item, identity)) {
                    Some(at) => items[at] = item,
                    None => items.push(item),
                }
            }
            Ok(Val::List(Rc::new(items), identity))
        }
    }
}

fn is_same_item(a: &Val<'_>, b: &Val<'_>, identity: &ListIdentity) -> bool {
    match identity {
        ListIdentity::Place => false,
        ListIdentity::Set => a.equals(b),
        ListIdentity::Keys(keys) => keys.iter().all(|key| {
            let key = Val::Str(Str::Borrowed(key));
            match (a.find(&key), b.find(&key)) {
                (Ok(Some(a)), Ok(Some(b))) => a.equals(&b),
                (a, b) => a.is_ok_and(|a| a.is_none()) && b.is_ok_and(|b| b.is_none()),
            }
        }),
    }
}

fn subtract<'a>(a: &Val<'a>, b: &Val<'a>) -> EvalResult<'a> {
    match (a, b) {
        (Val::Int(a), Val::Int(b)) => whole(a.checked_sub(*b)),
        (Val::Uint(a), Val::Uint(b)) => unsigned(a.checked_sub(*b)),
        (Val::Double(a), Val::Double(b)) => Ok(Val::Double(a - b)),
        (Val::Duration(a), Val::Duration(b)) => duration(a.checked_sub(*b)),
        (Val::Timestamp(time), Val::Duration(nanos)) => moved(*time, nanos.saturating_neg()),
        (Val::Timestamp(a), Val::Timestamp(b)) => {
            let (later, earlier, sign) = if a >= b { (a, b, 1) } else { (b, a, -1) };
            let nanos = i64::try_from(later.since(*earlier).as_nanos()).ok();
            duration(nanos.map(|nanos| nanos * sign))
        }
        _ => Err(EvalError::no_overload()),
    }
}

/// Returns whether a list has an item, or a map a key.
fn contains<'a>(range: &Val<'a>, item: &Val<'a>) -> EvalResult<'a> {
    let Some(size) = range.size().filter(|_| matches!(range, Val::Array(..) | Val::List(..))) else {
        return match range.find(item) {
            // A key is present even if its value is invalid.
            Err(EvalError::Message(_) | EvalError::NoSuchOverload(_)) if matches!(range, Val::Dict(..)) => {
                Ok(Val::Bool(true))
            }
            found => Ok(Val::Bool(found?.is_some())),
        };
    };
    for at in 0..size {
        if range.item(at).transpose()?.is_some_and(|found| found.equals(item)) {
            return Ok(Val::Bool(true));
        }
    }
    Ok(Val::Bool(false))
}

/// Converts a number to a list index, if it is an integer.
fn place(index: &Val<'_>) -> Option<i64> {
    match index {
        Val::Int(at) => Some(*at),
        Val::Uint(at) => i64::try_from(*at).ok(),
        Val::Double(at) if at.fract() == 0.0 => Some(*at as i64),
        _ => None,
    }
}

fn index<'a>(range: &Val<'a>, key: &Val<'a>) -> EvalResult<'a> {
    if matches!(range, Val::Optional(_)) {
        return optional_index(range, key);
    }
    if matches!(range, Val::Array(..) | Val::List(..)) {
        let at = place(key).ok_or_else(|| match key {
            Val::Double(at) => EvalError::new(format!("unsupported index value {at} in list")),
            other => EvalError::new(format!("unsupported index type '{}' in list", other.type_name())),
        })?;
        let found = usize::try_from(at).ok().and_then(|at| range.item(at));
        return found.unwrap_or_else(|| Err(EvalError::new(format!("index out of bounds: {at}"))));
    }
    let found = match range {
        Val::Dict(..) | Val::Entries(_) | Val::Scope(_) => range.find(key)?,
        _ => None,
    };
    found.ok_or_else(|| EvalError::new(format!("no such key: {}", super::convert::shown(key))))
}

fn optional_index<'a>(range: &Val<'a>, key: &Val<'a>) -> EvalResult<'a> {
    let inner = match range {
        Val::Optional(None) => return Ok(Val::Optional(None)),
        Val::Optional(Some(inner)) => inner,
        other => other,
    };
    let found = if matches!(inner, Val::Array(..) | Val::List(..)) {
        let at = place(key).and_then(|at| usize::try_from(at).ok());
        at.and_then(|at| inner.item(at)).transpose()?
    } else {
        inner.find(key)?
    };
    Ok(Val::Optional(found.map(Rc::new)))
}

/// Inserts an entry, or all entries of a map, into a macro's accumulator.
fn insert<'a>(args: &[Val<'a>]) -> EvalResult<'a> {
    let mut entries = args[0].pairs().ok_or_else(EvalError::no_overload)??;
    let more = match args {
        [_, key, value] => vec![(key.clone(), value.clone())],
        _ => args[1].pairs().ok_or_else(EvalError::no_overload)??,
    };
    for (key, value) in more {
        if entries.iter().any(|(known, _)| known.equals(&key)) {
            let shown = super::convert::shown(&key);
            return Err(EvalError::new(format!("insert failed: key {shown} already exists")));
        }
        entries.push((key, value));
    }
    Ok(Val::Entries(Rc::new(entries)))
}
