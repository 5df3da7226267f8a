//! Files of kind Steps.

use crate::{Loader, Right, Step, Surroundings, read_steps, rights};
use document::Document;
use object::{GroupResource, Value, value, yaml};
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A file of steps.
#[derive(Clone, Copy)]
pub struct StepsFile<'a> {
    /// What messages call it.
    pub name: &'a str,
    /// What it holds.
    pub text: &'a str,
    /// Gives the files that it names.
    pub load: Loader<'a>,
}

impl StepsFile<'_> {
    /// Gives the steps, with the kinds that definitions have brought.
    ///
    /// # Errors
    /// With the place of what is wrong.
    pub fn read(&self, customs: &[Resource]) -> Result<Vec<Step>, String> {
        let read = || {
            let (document, value) = Document::parse(self.name, self.text)?;
            let root = document.root(&value);
            let mut fields = root.fields()?;
            fields.header("Steps")?;
            fields.get("metadata");
            let schema = Schema::for_version(KubernetesVersion::LATEST);
            let around = Surroundings {
                schema,
                customs,
                faults_stop: Duration::ZERO,
                load: self.load,
                faults: &[],
                has_machine: true,
            };
            let steps = read_steps(&fields.require("steps")?, &around)?;
            fields.finish()?;
            Ok(steps)
        };
        read().map_err(|error: document::DocumentError| error.to_string())
    }

    /// Gives the custom kinds that it speaks of, with the names that they most often have: no cluster is asked.
    pub fn customs(&self) -> Vec<Resource> {
        guessed(self.text)
    }
}

/// Gives the kinds of a text that Kubernetes does not bring.
fn guessed(text: &str) -> Vec<Resource> {
    let mut found = BTreeMap::new();
    for value in yaml::parse_all(text).unwrap_or_default() {
        gather(&value, &mut found);
    }
    let custom = |((group, version, kind), namespaced): ((String, String, String), bool)| {
        let singular = kind.to_lowercase();
        let plural = match singular.chars().last() {
            Some('y') if !singular.ends_with("ey") => format!("{}ies", &singular[..singular.len() - 1]),
            Some('s' | 'x') => format!("{singular}es"),
            _ => format!("{singular}s"),
        };
        Resource {
            group: group.into(),
            version: version.into(),
            kind: kind.into(),
            plural: plural.into(),
            singular: singular.into(),
            short_names: Vec::new(),
            categories: Vec::new(),
            namespaced,
            verbs: schema::Verbs::ALL,
            subresources: Vec::new(),
        }
    };
    found.into_iter().map(custom).collect()
}

fn gather(value: &Value, found: &mut BTreeMap<(String, String, String), bool>) {
    let (group, version) = schema::split_api_version(value["apiVersion"].str());
    let is_custom = group.contains('.') && !group.ends_with(".k8s.io") && group != "seaworthy.dev";
    if let Some(kind) = value["kind"].as_str().filter(|_| is_custom) {
        let namespaced =
            [&value["namespace"], &value["metadata"]["namespace"]].iter().any(|name| !name.is_null());
        *found.entry((group.to_owned(), version.to_owned(), kind.to_owned())).or_default() |= namespaced;
    }
    value.entries().for_each(|(_, value)| gather(value, found));
    value.items().iter().for_each(|value| gather(value, found));
}

/// Writes the least roles that steps need: one for each namespace, and one for what lies in none. `secret` is read beside them, by its
/// namespace and name.
pub fn roles(name: &str, steps: &[Step], secret: Option<(&str, &str)>) -> String {
    let secret = secret.map(|(namespace, name)| Right {
        namespace: namespace.to_owned(),
        resource: GroupResource::new("", "secrets"),
        name: name.to_owned(),
        verb: "get",
    });
    let rights: BTreeSet<Right> = rights(steps).into_iter().chain(secret).collect();
    let rights: Vec<Right> = rights.into_iter().collect();
    let rule = |rights: &[Right]| {
        let Right { resource, name, .. } = &rights[0];
        let verbs: Value = rights.iter().map(|right| Value::from(right.verb)).collect();
        let mut rule =
            value!({"apiGroups": [&*resource.group], "resources": [&*resource.resource], "verbs": verbs});
        if !name.is_empty() {
            rule.set(&["resourceNames"], value!([name.as_str()]));
        }
        rule
    };
    let role = |rights: &[Right]| {
        let rules = rights.chunk_by(|a, b| (&a.resource, &a.name) == (&b.resource, &b.name)).map(rule);
        let kind = if rights[0].namespace.is_empty() { "ClusterRole" } else { "Role" };
        let mut role = value!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": kind, "metadata": {"name": name},
            "rules": rules.collect::<Value>(),
        });
        if !rights[0].namespace.is_empty() {
            role.set(&["metadata", "namespace"], rights[0].namespace.as_str());
        }
        format!("---\n{}", yaml::to_string(&role))
    };
    rights.chunk_by(|a, b| a.namespace == b.namespace).map(role).collect()
}
