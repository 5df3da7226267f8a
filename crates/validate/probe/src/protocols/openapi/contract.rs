//! Finds breaking changes between two OpenAPI documents.

use object::Value;
use std::collections::BTreeSet;

const METHODS: [&str; 7] = ["get", "put", "post", "delete", "patch", "head", "options"];
const DEPTH_MAX: usize = 32;

/// The side that produces a value. The other side must accept everything that it may send or omit.
#[derive(Clone, Copy, PartialEq)]
enum Writer {
    Client,
    Server,
}

/// Returns the entries of a map, or nothing for any other value.
pub(super) fn entries(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    value.as_map().into_iter().flat_map(|map| map.iter()).map(|(key, value)| (key.as_str(), value))
}

/// Follows `$ref` within a document.
pub(super) fn resolve<'a>(document: &'a Value, value: &'a Value) -> &'a Value {
    let mut value = value;
    for _ in 0..DEPTH_MAX {
        let Some(reference) = value["$ref"].as_str() else { break };
        value = reference.strip_prefix('#').and_then(|place| document.pointer(place)).unwrap_or(&Value::Null);
    }
    value
}

/// Returns the types of a schema: one in OpenAPI 3.0, several in 3.1.
pub(super) fn types(schema: &Value) -> BTreeSet<&str> {
    let one = schema["type"].as_str();
    let nullable = (schema["nullable"] == true).then_some("null");
    one.into_iter().chain(schema["type"].items().iter().map(Value::str)).chain(nullable).collect()
}

struct Comparison<'a> {
    old: &'a Value,
    new: &'a Value,
    breaks: Vec<String>,
}

/// Returns one message per breaking change, each naming its operation.
pub(super) fn breaks(old: &Value, new: &Value) -> Vec<String> {
    let mut comparison = Comparison { old, new, breaks: Vec::new() };
    for (path, item) in entries(&old["paths"]) {
        for method in METHODS.into_iter().filter(|method| !item[*method].is_null()) {
            comparison.operation(&format!("{} {path}", method.to_uppercase()), path, method);
        }
    }
    comparison.breaks
}

impl<'a> Comparison<'a> {
    fn operation(&mut self, name: &str, path: &str, method: &str) {
        let old_item = &self.old["paths"][path];
        let new_item = &self.new["paths"][path];
        let old = &old_item[method];
        let new = &new_item[method];
        if new.is_null() {
            return self.breaks.push(format!("{name} was removed"));
        }

        let parameters = |document: &'a Value, item: &'a Value, operation: &'a Value| {
            let all = item["parameters"].items().iter().chain(operation["parameters"].items());
            all.map(|parameter| resolve(document, parameter)).collect::<Vec<_>>()
        };
        let old_parameters = parameters(self.old, old_item, old);
        let new_parameters = parameters(self.new, new_item, new);
        for parameter in new_parameters {
            let is_same =
                |other: &&&Value| other["name"] == parameter["name"] && other["in"] == parameter["in"];
            let before = old_parameters.iter().find(is_same);
            let location = format!("{name}: parameter {}", parameter["name"].str());
            if parameter["required"] == true && before.is_none_or(|before| before["required"] != true) {
                self.breaks.push(format!("{location} is now required"));
            }
            if let Some(before) = before {
                self.schema(&location, (&before["schema"], &parameter["schema"]), Writer::Client, 0);
            }
        }

        let old_body = resolve(self.old, &old["requestBody"]);
        let new_body = resolve(self.new, &new["requestBody"]);
        if new_body["required"] == true && old_body["required"] != true {
            self.breaks.push(format!("{name}: the request body is now required"));
        }
        self.content(&format!("{name}: request body"), (old_body, new_body), Writer::Client);

        for (status, response) in entries(&old["responses"]) {
            let now = &new["responses"][status];
            if now.is_null() && status.starts_with('2') {
                self.breaks.push(format!("{name}: response {status} was removed"));
            } else if !now.is_null() {
                let location = format!("{name}: response {status}");
                self.content(
                    &location,
                    (resolve(self.old, response), resolve(self.new, now)),
                    Writer::Server,
                );
            }
        }
    }

    fn content(&mut self, place: &str, (old, new): (&'a Value, &'a Value), writer: Writer) {
        for (media, before) in entries(&old["content"]) {
            let now = &new["content"][media];
            if now.is_null() {
                self.breaks.push(format!("{place}: {media} was removed"));
            } else {
                self.schema(place, (&before["schema"], &now["schema"]), writer, 0);
            }
        }
    }

    fn schema(&mut self, location: &str, (old, new): (&'a Value, &'a Value), writer: Writer, depth: usize) {
        if depth > DEPTH_MAX {
            return;
        }

        let old = resolve(self.old, old);
        let new = resolve(self.new, new);
        let before = types(old);
        let now = types(new);

        // The reader must accept every type that the writer may send.
        let (written, read) = if writer == Writer::Client { (&before, &now) } else { (&now, &before) };
        let is_read = |kind: &&&str| read.contains(**kind) || **kind == "integer" && read.contains("number");
        if !read.is_empty() && (written.is_empty() || written.iter().filter(is_read).count() < written.len())
        {
            let words = |types: &BTreeSet<&str>| {
                let words: Vec<&str> = types.iter().copied().collect();
                if words.is_empty() { "any type".to_owned() } else { words.join(" or ") }
            };
            return self.breaks.push(format!(
                "{location} changed from {} to {}",
                words(&before),
                words(&now)
            ));
        }

        let (written, read) = if writer == Writer::Client { (old, new) } else { (new, old) };
        let unread = written["enum"].items().iter().find(|value| !read["enum"].items().contains(value));
        if let Some(value) = unread.filter(|_| !read["enum"].is_null()) {
            let verb = if writer == Writer::Client { "is no longer accepted" } else { "was added" };
            self.breaks.push(format!("{location}: enum value {value} {verb}"));
        }

        let is_required =
            |schema: &Value, name: &str| schema["required"].items().iter().any(|known| known == name);
        for (name, before) in entries(&old["properties"]) {
            let now = &new["properties"][name];
            let inner = format!("{location}.{name}");
            let was_required = is_required(old, name);
            match writer {
                Writer::Server if now.is_null() => self.breaks.push(format!("{inner} was removed")),
                Writer::Server if was_required && !is_required(new, name) => {
                    self.breaks.push(format!("{inner} is now optional"));
                }
                _ => {}
            }
            if !now.is_null() {
                self.schema(&inner, (before, now), writer, depth + 1);
            }
        }

        if writer == Writer::Client {
            for name in new["required"].items().iter().map(Value::str).filter(|name| !is_required(old, name))
            {
                self.breaks.push(format!("{location}.{name} is now required"));
            }
        }

        if !old["items"].is_null() && !new["items"].is_null() {
            self.schema(&format!("{location}[]"), (&old["items"], &new["items"]), writer, depth + 1);
        }
    }
}
