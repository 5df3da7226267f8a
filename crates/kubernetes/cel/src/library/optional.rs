//! Optional values.
//!
//! Upstream: `optionalLib` in `cel/library.go` of `cel-go`.

use super::NativeFunction;
use crate::value::{EvalError, EvalResult, Val};
use std::rc::Rc;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "optional.none" => |_| Ok(Val::Optional(None)),
        "optional.of" => |args| Ok(Val::some(args[0].clone())),
        "optional.ofNonZeroValue" => {
            |args| Ok(if is_zero(&args[0]) { Val::Optional(None) } else { Val::some(args[0].clone()) })
        }
        "optional.unwrap" | "unwrapOpt" => |args| {
            let items = args[0].items().ok_or_else(EvalError::no_overload)??;
            let inner = items.into_iter().filter_map(|item| match item {
                Val::Optional(inner) => inner.map(|inner| (*inner).clone()),
                other => Some(other),
            });
            Ok(Val::list(inner.collect()))
        },
        "hasValue" => |args| Ok(Val::Bool(inner(&args[0])?.is_some())),
        "value" => |args| {
            let found = inner(&args[0])?.clone();
            found.map(|found| (*found).clone()).ok_or(EvalError::new("optional.none() dereference"))
        },
        "or" => |args| Ok(if inner(&args[0])?.is_some() { args[0].clone() } else { args[1].clone() }),
        "orValue" => |args| or_value(&args[0], &args[1]),
        _ => return None,
    })
}

fn inner<'b, 'a>(value: &'b Val<'a>) -> Result<&'b Option<Rc<Val<'a>>>, EvalError> {
    if let Val::Optional(inner) = value { Ok(inner) } else { Err(EvalError::no_overload()) }
}

fn or_value<'a>(value: &Val<'a>, other: &Val<'a>) -> EvalResult<'a> {
    let Val::Optional(inner) = value else { return Ok(value.clone()) };
    Ok(inner.as_ref().map_or_else(|| other.clone(), |found| (**found).clone()))
}

fn is_zero(value: &Val<'_>) -> bool {
    match value {
        Val::Null | Val::Bool(false) | Val::Int(0) | Val::Uint(0) | Val::Duration(0) => true,
        Val::Double(number) => *number == 0.0,
        Val::Timestamp(time) => *time == object::Time::UNIX_EPOCH,
        _ => value.size() == Some(0),
    }
}
