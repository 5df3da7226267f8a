//! Small objects for tests that change one field at a time. The time is 12:00.

use object::{Time, Value};
use report::Finding;
use view::View;

/// Parses YAML in which `@11:30` stands for a timestamp.
pub(crate) fn yaml(text: &str) -> Value {
    let mut text = text.to_owned();
    while let Some(at) = text.find('@') {
        let end = at + "@11:30".len();
        let time = format!("'2026-03-02T{}:00Z'", &text[at + 1..end]);
        text.replace_range(at..end, &time);
    }

    object::yaml::parse_all(&text).unwrap().remove(0)
}

/// Returns a copy with YAML values at dotted paths.
pub(crate) fn with(object: &Value, changes: &[(&str, &str)]) -> Value {
    let mut object = object.clone();
    for (path, text) in changes {
        object.set(&path.split('.').collect::<Vec<_>>(), yaml(text));
    }
    object
}

pub(crate) fn object(api_version: &str, kind: &str, name: &str, changes: &[(&str, &str)]) -> Value {
    let metadata = format!("{{name: {name}, namespace: shop, creationTimestamp: @01:00}}");
    with(&yaml(&format!("{{apiVersion: {api_version}, kind: {kind}, metadata: {metadata}}}")), changes)
}

pub(crate) fn pod(name: &str, changes: &[(&str, &str)]) -> Value {
    let defaults =
        [("spec", "{nodeName: n1, containers: [{name: app, image: app}]}"), ("status.phase", "Running")];
    with(&object("v1", "Pod", name, &defaults), changes)
}

pub(crate) fn node() -> Value {
    let status = "{allocatable: {cpu: '4'}, conditions: [{type: Ready, status: 'True'}]}";
    object("v1", "Node", "n1", &[("metadata", "{name: n1}"), ("status", status)])
}

pub(crate) fn findings(objects: &[&Value]) -> Vec<Finding> {
    let view =
        View::from_objects(objects.iter().copied().cloned(), Time::parse("2026-03-02T12:00:00Z").unwrap());
    assert!(view.problems().is_empty(), "{:?}", view.problems());

    let results = rules::run_all(&view, None, &rules::Parameters::default(), &[]);
    results.into_iter().flat_map(|result| result.findings).collect()
}
