//! Flux's substitution of `${variables}` after the build.

use super::placeholders::{UNKNOWN_VALUE, placeholder};
use super::unit::{RenderedObject, UnitError};
use object::{ObjectExt, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The label or annotation with which an object opts out.
const SWITCH: &str = "kustomize.toolkit.fluxcd.io/substitute";
const NESTING_MAX: usize = 16;
const TEXT_BYTES_MAX: usize = 16 << 20;

#[derive(Clone, Default)]
pub(super) struct Variables {
    pub values: BTreeMap<String, String>,
    /// Whether a ConfigMap or Secret that is not in the repository may define more.
    pub is_incomplete: bool,
}

impl Variables {
    /// Substitutes in the YAML text of each object, so a variable can become a number. Returns an assumption if some are unknown.
    pub(super) fn substitute(
        &self,
        objects: &mut [RenderedObject],
        directory: &Path,
    ) -> Result<Option<String>, UnitError> {
        let mut unknown = BTreeSet::new();

        for RenderedObject { object, file, .. } in objects {
            if object.label(SWITCH) == Some("disabled") || object.annotation(SWITCH) == Some("disabled") {
                continue;
            }
            let text = yaml::to_string(object);
            if !text.contains('$') {
                continue;
            }

            let name = format!("{} {}", object.kind(), object.name());
            let Some(expanded) = self.expand(&text, 0, &mut unknown) else {
                return Err(UnitError::Unknown(format!(
                    "{name} has a ${{...}} expression that cannot be evaluated"
                )));
            };
            *object = yaml::parse(&expanded).map_err(|_| {
                let message = format!("{name} is not valid YAML after its variables are substituted");
                UnitError::failed(file.as_deref().unwrap_or(directory), message)
            })?;
        }

        if unknown.is_empty() {
            return Ok(None);
        }
        Ok(Some(format!(
            "these variables are encrypted or not in the repository: {}",
            report::abbreviate(unknown, 5)
        )))
    }

    fn expand(&self, text: &str, depth: usize, unknown: &mut BTreeSet<String>) -> Option<String> {
        let mut result = String::new();
        let mut rest = text;

        while let Some((before, after)) = rest.split_once('$') {
            if depth > NESTING_MAX || result.len() > TEXT_BYTES_MAX {
                return None;
            }
            result.push_str(before);

            if let Some(inner) = after.strip_prefix('{') {
                let end = closing_brace(inner)?;
                result.push_str(&self.evaluate(&inner[..end], depth, unknown)?);
                rest = &inner[end + 1..];
            } else {
                result.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
            }
        }
        Some(result + rest)
    }

    fn evaluate(&self, expression: &str, depth: usize, unknown: &mut BTreeSet<String>) -> Option<String> {
        let body = expression.strip_prefix('#').unwrap_or(expression);
        let name_length =
            body.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(body.len());
        let (name, operation) = body.split_at(name_length);
        if name.is_empty() {
            return None;
        }

        let defined = self.values.get(name);
        let value = defined.map(|value| value.replace('\n', "")).unwrap_or_default();
        let is_unknown = value.contains(UNKNOWN_VALUE) || defined.is_none() && self.is_incomplete;
        if is_unknown {
            unknown.insert(name.to_owned());
        }

        match [":=", ":-", "="].iter().find_map(|operator| operation.strip_prefix(operator)) {
            Some(default) if value.is_empty() => self.expand(default, depth + 1, unknown),
            // Another placeholder than the Secret's own, which reports would mask.
            _ if is_unknown => Some(placeholder(&format!("{name}={value}"))),
            Some(_) => Some(value),
            None if expression.starts_with('#') => Some(value.len().to_string()),
            None => transform(&value, &self.expand(operation, depth + 1, unknown)?),
        }
    }
}

fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 0;
    for (at, character) in text.char_indices() {
        match character {
            '{' if text[..at].ends_with('$') => open += 1,
            '}' if open == 0 => return Some(at),
            '}' => open -= 1,
            _ => {}
        }
    }
    None
}

/// Applies one of Bash's string operations. Patterns with wildcards are not supported.
fn transform(value: &str, operation: &str) -> Option<String> {
    const OPERATORS: [&str; 13] = ["^^", "^", ",,", ",", "##", "#", "%%", "%", "//", "/#", "/%", "/", ":"];

    if operation.is_empty() {
        return Some(value.to_owned());
    }
    let operator = OPERATORS.into_iter().find(|operator| operation.starts_with(operator))?;
    let argument = &operation[operator.len()..];
    let is_literal = !argument.contains(['*', '?', '[', '\\']);
    if !is_literal && !value.is_empty() || value.len().saturating_mul(argument.len()) > TEXT_BYTES_MAX {
        return None;
    }

    let (first, others) = value.split_at(value.chars().next().map_or(0, char::len_utf8));
    let (old, new) = argument.split_once('/').unwrap_or((argument, ""));
    Some(match operator {
        "^^" => value.to_uppercase(),
        ",," => value.to_lowercase(),
        "^" => first.to_uppercase() + others,
        "," => first.to_lowercase() + others,
        "#" | "##" => value.strip_prefix(argument).unwrap_or(value).to_owned(),
        "%" | "%%" => value.strip_suffix(argument).unwrap_or(value).to_owned(),
        "//" => value.replace(old, new),
        "/" => value.replacen(old, new, 1),
        "/#" => value.strip_prefix(old).map_or_else(|| value.to_owned(), |rest| format!("{new}{rest}")),
        "/%" => value.strip_suffix(old).map_or_else(|| value.to_owned(), |rest| format!("{rest}{new}")),
        _ => match argument.split_once(':') {
            Some((start, length)) => {
                value.chars().skip(start.parse().ok()?).take(length.parse().ok()?).collect()
            }
            None => value.chars().skip(argument.parse().ok()?).collect(),
        },
    })
}
