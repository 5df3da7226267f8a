//! Files of kind Steps.

use crate::{Loader, Step, StepContext, read_steps};
use document::{Document, DocumentError};
use object::{Value, yaml};
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::BTreeMap;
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
    pub fn read(&self, custom_resources: &[Resource]) -> Result<Vec<Step>, DocumentError> {
        let (document, value) = Document::parse(self.name, self.text)?;
        let root = document.root(&value);
        let mut fields = root.fields()?;
        fields.header("Steps")?;
        fields.get("metadata");
        let schema = Schema::for_version(KubernetesVersion::LATEST);
        let context = StepContext {
            schema,
            custom_resources,
            faults_stop: Duration::ZERO,
            load: self.load,
            faults: &[],
            is_live: true,
        };
        let steps = read_steps(&fields.require("steps")?, &context)?;
        fields.finish()?;
        Ok(steps)
    }

    /// Gives the custom kinds that it speaks of, with the names that they most often have: no cluster is asked.
    pub fn custom_resources(&self) -> Vec<Resource> {
        guess_custom_resources(self.text)
    }
}

/// Gives the kinds of a text that Kubernetes does not bring.
fn guess_custom_resources(text: &str) -> Vec<Resource> {
    let mut found = BTreeMap::new();
    for value in yaml::parse_all(text).unwrap_or_default() {
        collect(&value, &mut found);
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

fn collect(value: &Value, found: &mut BTreeMap<(String, String, String), bool>) {
    let (group, version) = schema::split_api_version(value["apiVersion"].str());
    let is_custom = group.contains('.') && !group.ends_with(".k8s.io") && group != "seaworthy.dev";
    if let Some(kind) = value["kind"].as_str().filter(|_| is_custom) {
        let namespaced =
            [&value["namespace"], &value["metadata"]["namespace"]].iter().any(|name| !name.is_null());
        *found.entry((group.to_owned(), version.to_owned(), kind.to_owned())).or_default() |= namespaced;
    }
    value.entries().for_each(|(_, value)| collect(value, found));
    value.items().iter().for_each(|value| collect(value, found));
}
