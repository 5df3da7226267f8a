//! Matching the items of two lists.

use crate::Value;

/// Two matched items, or one unmatched item.
#[derive(Clone, Copy)]
pub(super) enum Pair<'a> {
    Both(&'a Value, &'a Value),
    Old(&'a Value),
    New(&'a Value),
}

/// The maximum number of comparisons for finding the best match. Longer lists are matched by index.
const COMPARISONS_MAX: usize = 4096;

/// The fields that usually identify an item of a Kubernetes list, most specific first.
const KNOWN_BY: &[&str] =
    &["name", "type", "uid", "key", "mountPath", "containerPort", "port", "ip", "topologyKey"];

/// Returns the field that identifies a list item, and its value.
pub(super) fn known_by(item: &Value) -> Option<(&'static str, &Value)> {
    let map = item.as_map()?;
    KNOWN_BY.iter().find_map(|field| {
        let value = map.get(field)?;
        matches!(value, Value::Str(_) | Value::Int(_)).then_some((*field, value))
    })
}

/// Matches two lists in order.
pub(super) fn align<'a>(old: &'a [Value], new: &'a [Value]) -> Vec<Pair<'a>> {
    let equal = |(old, new): &(&Value, &Value)| old == new;
    let head = old.iter().zip(new).take_while(equal).count();
    let old_rest = &old[head..];
    let new_rest = &new[head..];
    let tail = old_rest.iter().rev().zip(new_rest.iter().rev()).take_while(equal).count();
    let (old_middle, old_tail) = old_rest.split_at(old_rest.len() - tail);
    let (new_middle, new_tail) = new_rest.split_at(new_rest.len() - tail);

    let both = |(old, new)| Pair::Both(old, new);
    let mut pairs: Vec<Pair<'a>> = old[..head].iter().zip(&new[..head]).map(both).collect();
    if old_middle.len().saturating_mul(new_middle.len()) <= COMPARISONS_MAX {
        best(old_middle, new_middle, &mut pairs);
    } else {
        run(old_middle, new_middle, &mut pairs);
    }
    pairs.extend(old_tail.iter().zip(new_tail).map(both));
    pairs
}

/// Scores how well two items match, from 0 (not at all) to 3 (equal).
fn likeness(old: &Value, new: &Value) -> u32 {
    if old == new {
        return 3;
    }
    match (known_by(old), known_by(new)) {
        (Some(old), Some(new)) if old == new => 2,
        _ => 0,
    }
}

/// Finds the order-preserving match with the highest score, and pairs the items between matches by index.
fn best<'a>(old: &'a [Value], new: &'a [Value], pairs: &mut Vec<Pair<'a>>) {
    let width = new.len() + 1;
    // `score[i][j]` is the highest score for `old[i..]` and `new[j..]`.
    let mut score = vec![0; (old.len() + 1) * width];
    let mut like = vec![0; (old.len() + 1) * width];
    for i in (0..old.len()).rev() {
        for j in (0..new.len()).rev() {
            let here = likeness(&old[i], &new[j]);
            let matched = if here > 0 { here + score[(i + 1) * width + j + 1] } else { 0 };
            like[i * width + j] = here;
            score[i * width + j] = matched.max(score[(i + 1) * width + j]).max(score[i * width + j + 1]);
        }
    }
    let mut i = 0;
    let mut j = 0;
    let mut old_from = 0;
    let mut new_from = 0;
    while i < old.len() && j < new.len() {
        let here = like[i * width + j];
        let best = score[i * width + j];
        if here > 0 && best == here + score[(i + 1) * width + j + 1] {
            run(&old[old_from..i], &new[new_from..j], pairs);
            pairs.push(Pair::Both(&old[i], &new[j]));
            (i, j) = (i + 1, j + 1);
            (old_from, new_from) = (i, j);
        } else if best == score[(i + 1) * width + j] {
            i += 1;
        } else {
            j += 1;
        }
    }
    run(&old[old_from..], &new[new_from..], pairs);
}

/// Pairs items by index, except items whose identifying fields differ.
fn run<'a>(old: &'a [Value], new: &'a [Value], pairs: &mut Vec<Pair<'a>>) {
    let shorter = old.len().min(new.len());
    for (old, new) in old.iter().zip(new) {
        if likeness(old, new) == 0 && (known_by(old).is_some() || known_by(new).is_some()) {
            pairs.extend([Pair::Old(old), Pair::New(new)]);
        } else {
            pairs.push(Pair::Both(old, new));
        }
    }
    pairs.extend(old[shorter..].iter().map(Pair::Old));
    pairs.extend(new[shorter..].iter().map(Pair::New));
}
