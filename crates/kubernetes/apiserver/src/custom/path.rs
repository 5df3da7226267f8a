//! Field paths in CRDs, such as `.spec.size` and `.spec['a.b']`.
//!
//! Upstream: `ValidFieldPath` in `k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/validation.go`.

use super::schema::Schema;

/// A field path that is malformed or not in the schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PathError {
    #[error("unexpected end of JSON path")]
    UnexpectedEnd,
    #[error("array notation is not allowed")]
    BracketsNotAllowed,
    #[error("expected single quoted string but got {found}")]
    ExpectedQuotedString { found: String },
    #[error("expected ] but got {found}")]
    ExpectedClosingBracket { found: String },
    #[error("expected [ or . but got: {found}")]
    ExpectedSeparator { found: String },
    #[error("invalid string literal: invalid escape char \\{found}")]
    InvalidEscape { found: String },
    #[error("does not refer to a valid field")]
    UnknownField,
}

/// Resolves a path in a schema. Returns the path as error messages show it, and the schema of the field.
pub(crate) fn resolve<'a>(
    path: &str,
    schema: &'a Schema,
    brackets: bool,
) -> Result<(String, &'a Schema), PathError> {
    let mut words = words(path).into_iter();
    let mut shown = String::new();
    let mut at = schema;

    while let Some(word) = words.next() {
        let name = match &*word {
            "." => words.next().ok_or(PathError::UnexpectedEnd)?,
            "[" if !brackets => return Err(PathError::BracketsNotAllowed),
            "[" => {
                let quoted = words.next().ok_or(PathError::UnexpectedEnd)?;
                let inner = quoted.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
                let inner = inner
                    .filter(|_| quoted.len() > 1)
                    .ok_or_else(|| PathError::ExpectedQuotedString { found: quoted.clone() })?;
                let name = unescape(inner)?;
                match words.next().ok_or(PathError::UnexpectedEnd)? {
                    close if close == "]" => name,
                    found => return Err(PathError::ExpectedClosingBracket { found }),
                }
            }
            other => return Err(PathError::ExpectedSeparator { found: other.to_owned() }),
        };

        if !at.properties.is_empty() {
            shown = if shown.is_empty() { name.clone() } else { format!("{shown}.{name}") };
            at = at.property(&name).ok_or(PathError::UnknownField)?;
        } else {
            shown = format!("{shown}[{name}]");
            at = at
                .additional
                .as_ref()
                .and_then(|more| more.schema.as_deref())
                .ok_or(PathError::UnknownField)?;
        }
    }

    Ok((shown, at))
}

/// Splits a path into tokens. Dots and brackets outside quotes are tokens of their own.
fn words(path: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut quoted = false;
    let mut escaped = false;
    let mut open = false;
    for c in path.chars() {
        if !quoted && matches!(c, '.' | '[' | ']') {
            words.push(c.to_string());
            open = false;
            continue;
        }
        if !open {
            words.push(String::new());
            quoted = c == '\'';
            open = true;
        } else if quoted && c == '\'' && !escaped {
            quoted = false;
        }
        escaped = c == '\\';
        if let Some(word) = words.last_mut() {
            word.push(c);
        }
    }
    words
}

fn unescape(text: &str) -> Result<String, PathError> {
    let mut plain = String::new();
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        if c != '\\' {
            plain.push(c);
            continue;
        }
        plain.push(match rest.next() {
            Some('a') => '\x07',
            Some('b') => '\x08',
            Some('f') => '\x0c',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            Some('v') => '\x0b',
            Some(c @ ('\'' | '\\')) => c,
            other => return Err(PathError::InvalidEscape { found: other.into_iter().collect() }),
        });
    }
    Ok(plain)
}

#[cfg(test)]
mod tests {
    use super::{Schema, resolve};
    use object::value;

    #[test]
    fn paths_resolve_to_fields() {
        let schema = Schema::read(&value!({"properties": {
            "spec": {"properties": {"a.b": {"type": "string"}}}, "map": {"additionalProperties": {"type": "integer"}}}}));
        let check = |path: &str, expected: Result<(&str, &str), &str>| {
            let found = resolve(path, &schema, true).map_err(|error| error.to_string());
            let found = found.as_ref().map(|(path, at)| (&**path, &*at.ty)).map_err(|cause| &**cause);
            assert_eq!(found, expected, "{path}");
        };
        check(".spec['a.b']", Ok(("spec.a.b", "string")));
        check(".map.key", Ok(("map[key]", "integer")));
        check(".spec.c", Err("does not refer to a valid field"));
        check("spec", Err("expected [ or . but got: spec"));
        check(".spec[a]", Err("expected single quoted string but got a"));
    }
}
