//! Finds the field that an error of the API server names. Decoding and server-side apply name it only in the message.

use super::documents::{children, node_at, printed};
use object::Value;

/// Returns the path of the first field of an object that a message names, as far as the object has it.
pub(super) fn field(message: &str, object: &Value) -> Option<Vec<String>> {
    // Go's decoder omits indexes and the keys of maps, but says which type it has found.
    let wrong_type = message.split_once("cannot unmarshal ").and_then(|(_, rest)| rest.split(' ').next());

    let mut previous = ":";
    for word in message.split_whitespace() {
        // A word in a sentence may happen to be the name of a field.
        let stands_alone = previous.ends_with([':', ',']) || word.contains(['.', '[']);
        let is_path = word.ends_with(':') && stands_alone || previous == "field";
        previous = word;

        let text = word.trim_start_matches(['[', '"']).trim_end_matches([':', ',', '"']);
        let Some(mut path) = resolve(text, object, wrong_type).filter(|path| is_path && !path.is_empty())
        else {
            continue;
        };

        // An invalid label or annotation is reported on its map.
        let is_quoted = |text: &str| message.contains(&format!("{word} Invalid value: \"{text}\""));
        let entry = children(node_at(object, &path)?)
            .find(|(key, value)| is_quoted(key) || is_quoted(&printed(value)));
        path.extend(entry.map(|(key, _)| key));
        return Some(path);
    }
    None
}

/// Follows a path such as `spec.ports[0].name`, `.spec.containers[name="app"]` or `data[app.conf]`. With a wrong type, it
/// must end at a node of that type.
fn resolve(text: &str, node: &Value, wrong_type: Option<&str>) -> Option<Vec<String>> {
    let text = text.trim_start_matches('.');
    if text.is_empty() && wrong_type.is_none_or(|name| name == type_name(node)) {
        return Some(Vec::new());
    }

    let subscript = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let mut steps = Vec::new();
    for (step, child) in children(node) {
        let rest = match subscript {
            Some((inner, rest)) => (inner == step || has_keys(child, inner)).then_some(rest),
            None if text.is_empty() || node.as_list().is_some() => Some(text),
            None => text
                .strip_prefix(step.as_str())
                .filter(|rest| rest.is_empty() || rest.starts_with(['.', '['])),
        };
        if let Some(below) = rest.and_then(|rest| resolve(rest, child, wrong_type)) {
            steps.push((step, below));
        }
    }

    // A key may contain dots, so that `app` and `app.kubernetes.io/name` both fit.
    if let Some((step, below)) = steps.into_iter().rev().max_by_key(|(step, below)| (below.len(), step.len()))
    {
        return Some([vec![step], below].concat());
    }

    match text.split_once('.') {
        // The decoder also names Go's structs.
        Some((name, rest)) if name.starts_with(char::is_uppercase) => resolve(rest, node, wrong_type),
        _ => wrong_type.is_none().then(Vec::new),
    }
}

/// Returns whether an item has keys such as `containerPort=80,protocol="TCP"`. One that has a default may be absent.
fn has_keys(item: &Value, keys: &str) -> bool {
    let fits = |(key, wanted): (&str, &str)| {
        item.get(key).is_none_or(|value| printed(value) == wanted.trim_matches('"'))
    };
    keys.split(',').all(|pair| pair.split_once('=').is_some_and(fits))
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Int(_) | Value::UInt(_) | Value::Float(_) => "number",
        Value::Str(_) => "string",
        Value::List(_) => "array",
        Value::Map(_) => "object",
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_notation_of_the_api_server_leads_to_the_field() {
        let object = "{metadata: {labels: {app: a, app.io/v: 1, tier: b c}}, \
                      spec: {containers: [{name: a, env: [{value: x}]}, {name: b, imag: c, env: [{value: x}, {value: 1}]}]}}";
        let object = object::yaml::parse(object).unwrap();

        for (message, expected) in [
            (r#"strict decoding error: unknown field "spec.containers[1].imag""#, "spec containers 1 imag"),
            (
                r#"(shop/web; /v1, Kind=Pod): .spec.containers[name="b"].imag: field not declared"#,
                "spec containers 1 imag",
            ),
            (
                r#"Pod "spec" is invalid: [spec.containers[0].image: Required value, spec: x]"#,
                "spec containers 0",
            ),
            (
                r#"Pod "web" is invalid: metadata.labels: Invalid value: "b c": a valid label"#,
                "metadata labels tier",
            ),
            (".metadata.labels.app.io/v: expected string", "metadata labels app.io/v"),
            (
                "cannot unmarshal number into Go struct field ObjectMeta.metadata.labels of type string",
                "metadata labels app.io/v",
            ),
            (
                "cannot unmarshal number into Go struct field EnvVar.spec.containers.env.value of type string",
                "spec containers 1 env 1 value",
            ),
            ("admission webhook denied the request: unrecognized spec: wrong", ""),
        ] {
            assert_eq!(super::field(message, &object).unwrap_or_default().join(" "), expected, "{message}");
        }
    }
}
