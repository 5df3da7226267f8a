//! Functions of lists and sets.
//!
//! Upstream: `k8s.io/apiserver/pkg/cel/library/lists.go`, `ext/lists.go` and `ext/sets.go` of `cel-go`.

use super::NativeFunction;
use super::operators::add;
use super::strings::{index_of, number};
use crate::value::{EvalError, EvalResult, Val};
use object::OrderBy;
use std::cmp::Ordering;
use std::rc::Rc;

/// The maximum length of the result of `lists.range`.
const RANGE_MAX: i64 = 1_000_000;

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    Some(match name {
        "isSorted" => |args| {
            let items = items(&args[0])?;
            let sorted = items.windows(2).all(|two| two[0].compare(&two[1]) != Some(Ordering::Greater));
            Ok(Val::Bool(sorted))
        },
        "sum" => |args| {
            let mut items = items(&args[0])?.into_iter();
            // Only the checker knows the type of an empty sum. An integer zero compares equal to every
            // numeric zero.
            let first = items.next().unwrap_or(Val::Int(0));
            if !matches!(first, Val::Int(_) | Val::Uint(_) | Val::Double(_) | Val::Duration(_)) {
                return Err(EvalError::no_overload());
            }
            items.try_fold(first, |sum, item| add(&sum, &item))
        },
        "max" => |args| extreme(&args[0], "max", Ordering::Less),
        "min" => |args| extreme(&args[0], "min", Ordering::Greater),
        "indexOf" => |args| position(args, false),
        "lastIndexOf" => |args| position(args, true),
        "distinct" => |args| {
            let mut kept: Vec<Val<'_>> = Vec::new();
            for item in items(&args[0])? {
                if !kept.iter().any(|known| known.equals(&item)) {
                    kept.push(item);
                }
            }
            Ok(Val::list(kept))
        },
        "reverse" => |args| Ok(Val::list(items(&args[0])?.into_iter().rev().collect())),
        "first" => |args| Ok(Val::Optional(items(&args[0])?.first().cloned().map(Rc::new))),
        "last" => |args| Ok(Val::Optional(items(&args[0])?.last().cloned().map(Rc::new))),
        "flatten" => |args| {
            let depth = if args.len() > 1 { number(args, 1)? } else { 1 };
            if depth < 0 {
                return Err(EvalError::new("level must be non-negative"));
            }
            let mut flat = Vec::new();
            flatten(&args[0], depth, &mut flat)?;
            Ok(Val::list(flat))
        },
        "slice" => slice,
        "lists.range" => |args| {
            let count = number(args, 0)?;
            if count > RANGE_MAX {
                return Err(EvalError::CostLimitExceeded);
            }
            Ok(Val::list((0..count).map(Val::Int).collect()))
        },
        "sort" => |args| {
            let all = items(&args[0])?;
            sorted(all.clone(), all)
        },
        "@sortByAssociatedKeys" => |args| sorted(items(&args[0])?, items(&args[1])?),
        "sets.contains" => |args| Ok(Val::Bool(covers(&items(&args[0])?, &items(&args[1])?))),
        "sets.equivalent" => |args| {
            let a = items(&args[0])?;
            let b = items(&args[1])?;
            Ok(Val::Bool(covers(&a, &b) && covers(&b, &a)))
        },
        "sets.intersects" => |args| {
            let a = items(&args[0])?;
            let b = items(&args[1])?;
            Ok(Val::Bool(a.iter().any(|item| b.iter().any(|other| item.equals(other)))))
        },
        _ => return None,
    })
}

fn slice<'a>(args: &[Val<'a>]) -> EvalResult<'a> {
    let all = items(&args[0])?;
    let start = number(args, 1)?;
    let end = number(args, 2)?;
    if start < 0 || end < 0 {
        return Err(EvalError::new(format!("cannot slice({start}, {end}), negative indexes not supported")));
    }
    if start > end {
        let message = "start index must be less than or equal to end index";
        return Err(EvalError::new(format!("cannot slice({start}, {end}), {message}")));
    }

    let length = all.len();
    let part = usize::try_from(end).ok().and_then(|end| all.get(start as usize..end));
    let part =
        part.ok_or_else(|| EvalError::new(format!("cannot slice({start}, {end}), list is length {length}")))?;
    Ok(Val::list(part.to_vec()))
}

fn items<'a>(list: &Val<'a>) -> Result<Vec<Val<'a>>, EvalError> {
    list.items().ok_or_else(EvalError::no_overload)?
}

fn covers(all: &[Val<'_>], some: &[Val<'_>]) -> bool {
    some.iter().all(|item| all.iter().any(|other| item.equals(other)))
}

fn extreme<'a>(list: &Val<'a>, name: &str, worse: Ordering) -> EvalResult<'a> {
    let best = items(list)?.into_iter().reduce(|best, next| {
        let better = best.compare(&next) == Some(worse);
        if better { next } else { best }
    });
    best.ok_or_else(|| EvalError::new(format!("{name} called on empty list")))
}

fn position<'a>(args: &[Val<'a>], last: bool) -> EvalResult<'a> {
    if args[0].as_str().is_some() {
        return index_of(args, last);
    }
    let all = items(&args[0])?;
    let is_it = |item: &Val<'a>| item.equals(&args[1]);
    let found = if last { all.iter().rposition(is_it) } else { all.iter().position(is_it) };
    Ok(Val::Int(found.map_or(-1, |at| at as i64)))
}

fn flatten<'a>(value: &Val<'a>, depth: i64, flat: &mut Vec<Val<'a>>) -> Result<(), EvalError> {
    for item in items(value)? {
        if depth > 0 && item.items().is_some() {
            flatten(&item, depth - 1, flat)?;
        } else {
            flat.push(item);
        }
    }
    Ok(())
}

fn sorted<'a>(items: Vec<Val<'a>>, keys: Vec<Val<'a>>) -> EvalResult<'a> {
    if items.len() != keys.len() {
        let items = items.len();
        let keys = keys.len();
        let message = format!(
            "@sortByAssociatedKeys() expected a list of the same size as the associated keys list, but \
                           got {items} and {keys} elements respectively"
        );
        return Err(EvalError::new(message));
    }
    if keys.iter().any(|key| key.type_name() != keys[0].type_name()) {
        return Err(EvalError::new("list elements must have the same type"));
    }
    if keys.first().is_some_and(|key| key.compare(key).is_none() && !matches!(key, Val::Double(_))) {
        return Err(EvalError::new("list elements must be comparable"));
    }
    let mut pairs: Vec<(Val<'a>, Val<'a>)> = keys.into_iter().zip(items).collect();
    pairs.order_by(|(a, _), (b, _)| a.compare(b).unwrap_or(Ordering::Equal));
    Ok(Val::list(pairs.into_iter().map(|(_, item)| item).collect()))
}
