//! Finds CRDs in a file, and the resources that they define.

use crate::Loader;
use object::{ObjectExt, OrderBy, Value, yaml};
use schema::{Resource, Verbs};

/// Returns one resource for each served version of a CRD, the storage version first.
pub fn crd_resources(definition: &Value) -> Vec<Resource> {
    let spec = &definition["spec"];
    let names = &spec["names"];
    let kind = names["kind"].str();
    let or_lower = |name: &Value| if name.is_null() { kind.to_lowercase() } else { name.str().to_owned() };
    let resource = |version: &Value| Resource {
        group: spec["group"].str().into(),
        version: version["name"].str().into(),
        kind: kind.into(),
        plural: names["plural"].str().into(),
        singular: or_lower(&names["singular"]).into(),
        short_names: names["shortNames"].items().iter().map(|name| name.str().into()).collect(),
        categories: Vec::new(),
        namespaced: spec["scope"] == "Namespaced",
        verbs: Verbs::ALL,
        subresources: Vec::new(),
    };
    let mut served: Vec<&Value> =
        spec["versions"].items().iter().filter(|version| version["served"].bool()).collect();
    served.order_by_key(|version| !version["storage"].bool());
    served.into_iter().map(resource).collect()
}

/// Finds the CRDs in a document and in the files that it references as `{file: PATH}`. Unreadable files are
/// ignored here; the step that needs one reports the error.
pub fn find_crds(value: &Value, load: Loader<'_>) -> Vec<Value> {
    let mut found = Vec::new();
    collect(value, load, &mut found);
    found
}

fn collect(value: &Value, load: Loader<'_>, found: &mut Vec<Value>) {
    if value.kind() == "CustomResourceDefinition" && !value["spec"]["names"].is_null() {
        found.push(value.clone());
        return;
    }
    if let (Some(path), 1) = (value["file"].as_str(), value.entries().count()) {
        let documents = load(path).ok().and_then(|text| yaml::parse_all(&text).ok()).unwrap_or_default();
        found.extend(documents.into_iter().filter(|document| document.kind() == "CustomResourceDefinition"));
    }
    value.entries().for_each(|(_, value)| collect(value, load, found));
    value.items().iter().for_each(|value| collect(value, load, found));
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn the_storage_version_comes_first() {
        let version = |name: &str, storage: bool| value!({"name": name, "served": true, "storage": storage});
        let definition = value!({"kind": "CustomResourceDefinition", "spec": {
            "group": "sea.io", "scope": "Namespaced", "names": {"plural": "ships", "kind": "Ship", "shortNames": ["sh"]},
            "versions": [version("v1alpha1", false), version("v1", true), {"name": "v0", "served": false}],
        }});
        let text = "kind: Ship\n---\nkind: CustomResourceDefinition\nspec: {group: in.file}\n";
        let load = |path: &str| if path == "crds" { Ok(text.to_owned()) } else { crate::no_files(path) };
        let found = find_crds(&value!({"objects": [definition, {"file": "crds"}, {"file": "other"}]}), &load);
        let groups: Vec<&str> = found.iter().map(|found| found["spec"]["group"].str()).collect();
        assert_eq!(groups, ["sea.io", "in.file"]);
        let resources = crd_resources(&found[0]);
        let versions: Vec<_> =
            resources.iter().map(|it| (&*it.version, &*it.singular, it.is_called("sh"))).collect();
        assert_eq!(versions, [("v1", "ship", true), ("v1alpha1", "ship", true)]);
    }
}
