//! Generates a small value that an OpenAPI schema accepts.

use super::names;
use super::values::{BASE64, WORD};
use object::{Value, value};
use regex::Regex;
use regex_syntax::hir::{Class, Hir, HirKind};

/// The maximum nesting depth of a generated value.
const DEPTH_MAX: usize = 20;
/// The maximum number of fields and items in a generated value.
const NODES_MAX: usize = 2_000;
/// The maximum length of a generated string, in bytes.
const LENGTH_MAX: usize = 1_024;
/// The lowest number of a generated port.
const PORT_MIN: i64 = 9_000;

/// The name of a referenced object. It differs from that of a generated sample, after which operators name their own objects.
const REFERENCED: &str = "example-input";

/// Values for the `format` of a string.
const FORMATS: [(&str, &str); 10] = [
    ("byte", BASE64),
    ("cidr", "192.0.2.0/24"),
    ("date", "2026-01-01"),
    ("date-time", "2026-01-01T00:00:00Z"),
    ("duration", "1m"),
    ("email", "user@example.com"),
    ("ipv4", "192.0.2.1"),
    ("ipv6", "2001:db8::1"),
    ("uri", "https://example.com"),
    ("uuid", "00000000-0000-4000-8000-000000000000"),
];
/// Values to try for a string with a `pattern`.
const COMMON: [&str; 5] = [WORD, "1Gi", "1m", "1", "https://example.com"];

/// Returns a value for the field `name` that has the required fields of its schema, and a container in each pod template.
pub fn example(name: &str, schema: &Value) -> Value {
    Generator { nodes_left: NODES_MAX }.value(name, schema, 0)
}

/// Returns the required fields of an object.
pub(super) fn required(name: &str, schema: &Value) -> Value {
    Some(example(name, schema)).filter(|it| it.as_map().is_some()).unwrap_or_else(Value::map)
}

/// Returns `object` with a value for each absent string of its schema, and of the objects directly below it.
pub(super) fn filled(schema: &Value, object: &Value) -> Value {
    let with_strings = |schema: &Value, object: &Value| {
        let mut object = if object.is_null() { required("", schema) } else { object.clone() };
        for (key, property) in schema["properties"].entries() {
            let is_named = key.as_str() == "name" || !names::is_reference(key.as_str());
            if property["type"] == "string" && is_named && object[key.as_str()].is_null() {
                object.set(&[key.as_str()], example(key.as_str(), property));
            }
        }
        object
    };
    let mut object = with_strings(schema, object);
    for (key, property) in schema["properties"].entries().map(|(key, property)| (key.as_str(), property)) {
        if !property["properties"].is_empty()
            && names::embedded(key, property).is_none()
            && !names::is_reference(key)
        {
            object.set_or_omit(&[key], with_strings(property, &object[key]));
        }
    }
    object
}

/// Returns strings that have the format, the pattern and the length that a schema requires.
pub(super) fn strings(name: &str, schema: &Value) -> impl Iterator<Item = String> {
    let pattern = schema["pattern"].as_str();
    let regex = pattern.and_then(|pattern| Regex::new(pattern).ok());
    let min = schema["minLength"].int();
    let max = schema["maxLength"].as_i64().unwrap_or(i64::MAX);
    let formatted = FORMATS.iter().filter(|(format, _)| schema["format"] == *format).map(|(_, text)| text);
    let mut all: Vec<String> =
        formatted.chain(names::strings(name)).chain(&COMMON).map(|it| (*it).to_owned()).collect();
    let length = usize::try_from(min).unwrap_or(0).clamp(1, LENGTH_MAX);
    if let Some(hir) = pattern.and_then(|pattern| regex_syntax::parse(pattern).ok()) {
        all.extend([0, 1, length].map(|repeats| {
            let mut text = String::new();
            matching(&hir, repeats, &mut text);
            text
        }));
    }
    all.push("a".repeat(length));
    all.into_iter().filter(move |text| {
        (min.max(1)..=max).contains(&(text.len() as i64)) && regex.as_ref().is_none_or(|it| it.is_match(text))
    })
}

/// Appends a text that a regular expression matches. Each repetition is taken `repeats` times, if it allows that.
fn matching(hir: &Hir, repeats: usize, text: &mut String) {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) | HirKind::Class(Class::Bytes(_)) => {}
        HirKind::Literal(literal) => text.push_str(&String::from_utf8_lossy(&literal.0)),
        HirKind::Class(Class::Unicode(class)) => {
            let has =
                |letter: &char| class.iter().any(|range| (range.start()..=range.end()).contains(letter));
            text.extend(['a', '1', 'A'].into_iter().find(has).or(class.iter().next().map(|it| it.start())));
        }
        HirKind::Repetition(repetition) => {
            let most = repetition.max.map_or(usize::MAX, |max| max as usize);
            for _ in 0..repeats.min(most).max(repetition.min as usize).min(LENGTH_MAX) {
                let before = text.len();
                matching(&repetition.sub, repeats, text);
                if text.len() == before || text.len() > LENGTH_MAX {
                    break;
                }
            }
        }
        HirKind::Capture(capture) => matching(&capture.sub, repeats, text),
        HirKind::Concat(parts) => parts.iter().for_each(|part| matching(part, repeats, text)),
        HirKind::Alternation(parts) => matching(&parts[0], repeats, text),
    }
}

fn number(name: &str, schema: &Value) -> Value {
    // Different ports get different numbers, because a Service rejects duplicates.
    let usual =
        if names::is_port(name) { PORT_MIN + name.bytes().map(i64::from).sum::<i64>() % 1_000 } else { 1 };
    let bound = |key: &str, exclusive: &str, inward: f64| {
        schema[key].as_f64().map(|bound| if schema[exclusive].bool() { bound + inward } else { bound })
    };
    let step = if schema["type"] == "number" { 0.5 } else { 1.0 };
    let number = (usual as f64)
        .min(bound("maximum", "exclusiveMaximum", -step).unwrap_or(f64::MAX))
        .max(bound("minimum", "exclusiveMinimum", step).unwrap_or(f64::MIN));
    let multiple = schema["multipleOf"].as_f64().filter(|it| *it > 0.0);
    let number = multiple.map_or(number, |multiple| (number / multiple).ceil() * multiple);
    if number.fract() == 0.0 { (number as i64).into() } else { number.into() }
}

/// Returns whether a schema is a PodSpec, or leads to one through the fields of a workload's template.
fn has_pod(schema: &Value) -> bool {
    let properties = &schema["properties"];
    properties["containers"]["type"] == "array" && properties.get("restartPolicy").is_some()
        || ["spec", "template"].iter().any(|name| properties.get(name).is_some_and(has_pod))
}

struct Generator {
    nodes_left: usize,
}

impl Generator {
    fn value(&mut self, name: &str, schema: &Value, depth: usize) -> Value {
        let given = [&schema["default"], &schema["example"]].into_iter().chain(schema["enum"].items());
        if let Some(given) = given.into_iter().find(|it| !it.is_empty()) {
            return given.clone();
        }
        if depth == DEPTH_MAX || self.nodes_left == 0 {
            return Value::map();
        }
        self.nodes_left -= 1;
        let is_text = names::is_quantity(schema, &Value::Null) || !names::strings(name).is_empty();
        match schema["type"].str() {
            "boolean" => false.into(),
            "integer" | "number" => number(name, schema),
            "" if schema["x-kubernetes-int-or-string"].bool() && !is_text => number(name, schema),
            "" if !schema["x-kubernetes-int-or-string"].bool() => self.object(schema, depth),
            // The name of a `LocalObjectReference` is optional only for historical reasons.
            "object"
                if names::referenced_kind(name, true).is_some()
                    && schema["properties"]["name"]["type"] == "string" =>
            {
                let mut reference = self.object(schema, depth).with(&["name"], REFERENCED);
                reference
                    .set_or_omit(&["key"], (schema["properties"]["key"]["type"] == "string").then_some(WORD));
                reference
            }
            "object" => self.object(schema, depth),
            "array" => {
                let most = schema["maxItems"].as_i64().unwrap_or(i64::MAX).min(self.nodes_left as i64);
                let items = (0..schema["minItems"].int().max(1).min(most))
                    .map(|index| distinct(self.value(name, &schema["items"], depth + 1), index));
                items.collect()
            }
            _ => strings(name, schema).next().unwrap_or_else(|| WORD.to_owned()).into(),
        }
    }

    fn object(&mut self, schema: &Value, depth: usize) -> Value {
        let properties = &schema["properties"];
        let alternatives = [&schema["oneOf"][0], &schema["anyOf"][0]];
        let parts = [schema].into_iter().chain(alternatives).chain(schema["allOf"].items());
        let mut wanted: Vec<&str> = parts.flat_map(|part| part["required"].items()).map(Value::str).collect();
        // Without a container, an operator that runs the user's pods has nothing to do.
        let leads_to_pod = |property: &Value| {
            has_pod(property) || property["items"]["properties"].entries().any(|(_, it)| has_pod(it))
        };
        if !wanted.iter().any(|name| leads_to_pod(&properties[*name])) {
            wanted.extend(properties.entries().find(|(_, it)| leads_to_pod(it)).map(|(key, _)| key.as_str()));
        }
        if schema["minProperties"].int() > 0 && wanted.is_empty() {
            wanted.push(properties.entries().next().map_or(WORD, |(key, _)| key.as_str()));
        }
        let mut object = Value::map();
        for name in wanted {
            let property = properties.get(name).unwrap_or(&schema["additionalProperties"]);
            object.set(&[name], self.value(name, property, depth + 1));
        }
        if properties.get("containers").is_some() && properties.get("restartPolicy").is_some() {
            object.set(&["containers"], value!([{"name": "app", "image": names::strings("image")[0]}]));
        }
        // The pods of a Job must not have the default restart policy.
        if properties.get("completions").is_some() && object["template"].get("spec").is_some() {
            object.set(&["template", "spec", "restartPolicy"], "Never");
        }
        object
    }
}

/// Makes the items of a generated list differ from each other.
fn distinct(item: Value, index: i64) -> Value {
    match &item {
        _ if index == 0 => item,
        Value::Int(number) => number.saturating_add(index).into(),
        Value::Str(_) => format!("{}{index}", item.str()).into(),
        _ if item["name"].as_str().is_some() => {
            item.clone().with(&["name"], distinct(item["name"].clone(), index))
        }
        _ => item,
    }
}
