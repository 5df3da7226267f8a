//! Shows a patch as a diff.

use super::edit::{Body, Patch};
use object::{Pointer, Value, yaml};
use similar::TextDiff;

/// Returns the changed fields as YAML, with `+`, `-` or a space before each line. Other fields may hold secrets, so the only
/// context is what the patch tests.
pub(super) fn of(patch: &Patch) -> String {
    let object = redact::field(&patch.object, &[], &patch.object);

    let (before, after) = match &patch.body {
        Body::Create => (Value::Null, object),
        Body::Delete => (excerpt(&object, &[&["spec".to_owned()]]), Value::Null),
        Body::Json { operations, patched } => {
            let pointers =
                operations.iter().filter_map(|operation| Pointer::parse(operation["path"].str()).ok());
            let pointers: Vec<Pointer> = pointers.collect();
            let paths: Vec<&[String]> = pointers.iter().map(Pointer::tokens).collect();

            (excerpt(&object, &paths), excerpt(&redact::field(patched, &[], patched), &paths))
        }
    };

    let [before, after] = [before, after].map(|it| if it.is_null() { String::new() } else { text_of(&it) });
    let diff = TextDiff::from_lines(&before, &after);
    diff.iter_all_changes().map(|line| format!("{}{}", line.tag(), line.value())).collect()
}

/// Writes YAML in which a map that the excerpt has emptied is only its key. An empty selector keeps its `{}`, which has a meaning.
fn text_of(value: &Value) -> String {
    let text = yaml::to_string(value);
    text.lines()
        .map(|line| {
            format!(
                "{}\n",
                line.strip_suffix(" {}").filter(|key| !key.ends_with("Selector:")).unwrap_or(line)
            )
        })
        .collect()
}

/// Returns the parts of a value that are on or below some paths. A path that ends with `-` covers its whole list.
fn excerpt(value: &Value, paths: &[&[String]]) -> Value {
    if paths.iter().any(|path| path.first().is_none_or(|token| token == "-")) {
        return value.clone();
    }

    let below = |token: &str, part: &Value| {
        let rests: Vec<&[String]> =
            paths.iter().filter(|path| path[0] == token).map(|path| &path[1..]).collect();
        (!rests.is_empty()).then(|| excerpt(part, &rests))
    };

    if value.as_list().is_some() {
        value.items().iter().enumerate().filter_map(|(at, item)| below(&at.to_string(), item)).collect()
    } else {
        value.entries().filter_map(|(key, field)| Some((key.clone(), below(key.as_str(), field)?))).collect()
    }
}
