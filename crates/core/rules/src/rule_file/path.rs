//! The paths of `field()`: the part of kubectl's JSONPath that selects one value.
//!
//! [`object::JsonPath`] does not fit, because it copies values, and splits a key in brackets at its dots as kubectl does.

use std::borrow::Cow;

use object::Value;

/// A key of a map, or the index of a list.
pub(super) type Segment<'p> = Cow<'p, str>;

#[derive(Debug, thiserror::Error)]
pub(super) enum PathError {
    #[error("invalid field path; expected a path such as spec.containers[0].image or data[\"tls.crt\"]")]
    Invalid,
    #[error(
        "a field path selects one value, so it cannot have a wildcard, a range or a filter; use all(), \
         exists() or condition()"
    )]
    SeveralValues,
}

/// Parses `spec.replicas`, `{.spec.replicas}`, `containers[0]`, `data.tls\.crt` or `data['tls.crt']`.
pub(super) fn parse(path: &str) -> Result<Vec<Segment<'_>>, PathError> {
    let path = path.trim();
    let path = path.strip_prefix('{').and_then(|inner| inner.strip_suffix('}')).map_or(path, str::trim);
    let mut rest = path.strip_prefix('$').filter(|rest| rest.starts_with(['.', '['])).unwrap_or(path);
    if rest.is_empty() || rest.starts_with(['/', '{']) {
        return Err(PathError::Invalid);
    }

    let mut segments = Vec::new();
    while !rest.is_empty() {
        rest = rest.strip_prefix('.').unwrap_or(rest);
        let (segment, after) = rest.strip_prefix('[').map_or_else(|| plain(rest), bracketed)?;
        segments.push(segment);
        rest = after;
    }
    Ok(segments)
}

/// Splits off a key that ends at an unescaped dot or bracket.
fn plain(text: &str) -> Result<(Segment<'_>, &str), PathError> {
    let end = text.match_indices(['.', '[']).map(|(at, _)| at).find(|at| !text[..*at].ends_with('\\'));

    match text.split_at(end.unwrap_or(text.len())) {
        ("*", _) => Err(PathError::SeveralValues),
        (key, _) if key.is_empty() || key.contains([']', '}', '"', '\'']) => Err(PathError::Invalid),
        (key, rest) => Ok((unescape(key), rest)),
    }
}

/// Splits off what follows an opening bracket.
fn bracketed(text: &str) -> Result<(Segment<'_>, &str), PathError> {
    let (inner, rest) = text.split_once(']').ok_or(PathError::Invalid)?;
    let inner = inner.trim();
    let quoted = ['"', '\''].into_iter().find_map(|quote| inner.strip_prefix(quote)?.strip_suffix(quote));

    match quoted {
        Some(key) if !key.contains(['"', '\'']) => Ok((unescape(key), rest)),
        _ if inner.contains(['*', '?', ':', ',']) => Err(PathError::SeveralValues),
        _ if inner.is_empty() || inner.contains(['"', '\'', '=']) => Err(PathError::Invalid),
        _ => Ok((unescape(inner), rest)),
    }
}

fn unescape(key: &str) -> Segment<'_> {
    if key.contains('\\') { key.replace('\\', "").into() } else { key.into() }
}

/// Returns an entry of a map or an item of a list. A negative index counts from the end.
pub(super) fn child<'v>(value: &'v Value, segment: &str) -> Option<&'v Value> {
    if value.as_list().is_none() {
        return value.get(segment);
    }

    let items = value.items();
    let index: isize = segment.parse().ok()?;
    items.get(usize::try_from(index).ok().or(items.len().checked_add_signed(index))?)
}
