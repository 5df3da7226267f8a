//! Finds what a condition such as `it.kind == 'Job'` says about the operands that it guards.

use cel::ast::{Call, Expr, Node};

/// A variable that is known to have a kind.
pub(super) struct KindGuard {
    pub(super) variable: String,
    pub(super) kind: String,
}

/// Returns the guards that are true whenever the value of the argument at `index` matters.
pub(super) fn guarding(call: &Call, index: usize) -> Vec<KindGuard> {
    match (&*call.function, &call.args[..], index) {
        ("_&&_" | "_?_:_", [guard, ..], 1) | ("_&&_", [_, guard], 0) => implied_by(guard, true),
        ("_||_", [guard, _], 1) | ("_||_", [_, guard], 0) | ("_?_:_", [guard, ..], 2) => {
            implied_by(guard, false)
        }
        _ => Vec::new(),
    }
}

fn implied_by(condition: &Expr, result: bool) -> Vec<KindGuard> {
    let Node::Call(call) = &condition.node else { return Vec::new() };

    match (&*call.function, &call.args[..], result) {
        ("!_", [inner], _) => implied_by(inner, !result),
        ("_&&_", parts, true) | ("_||_", parts, false) => {
            parts.iter().flat_map(|part| implied_by(part, result)).collect()
        }
        ("_==_", [left, right], true) | ("_!=_", [left, right], false) => {
            equality(left, right).or_else(|| equality(right, left)).into_iter().collect()
        }
        _ => Vec::new(),
    }
}

fn equality(field: &Expr, constant: &Expr) -> Option<KindGuard> {
    let variable = field.qualified_name()?.strip_suffix(".kind")?.to_owned();
    Some(KindGuard { variable, kind: constant.as_text()?.to_string() })
}
