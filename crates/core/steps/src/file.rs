//! Files of kind `Steps`.

use crate::{Loader, Step, StepContext, read_steps};
use document::{Document, DocumentError};
use object::{Value, yaml};
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::BTreeMap;
use std::time::Duration;

/// An unparsed file of kind `Steps`.
#[derive(Clone, Copy)]
pub struct StepsFile<'a> {
    /// The file name for error messages.
    pub name: &'a str,
    pub text: &'a str,
    /// Reads the files that the steps reference.
    pub load: Loader<'a>,
    /// The user's rules, whose codes a `check` step may name.
    pub user_rules: &'a rules::RuleSet,
}

impl StepsFile<'_> {
    /// Parses the steps. They may use built-in kinds and `custom_resources`.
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
            user_rules: self.user_rules,
        };
        let steps = read_steps(&fields.require("steps")?, &context)?;
        fields.finish()?;
        Ok(steps)
    }

    /// Guesses the custom resources that the file uses, without contacting a cluster. Plurals follow the
    /// usual English rules.
    pub fn custom_resources(&self) -> Vec<Resource> {
        guess_custom_resources(self.text)
    }
}

fn guess_custom_resources(text: &str) -> Vec<Resource> {
    let mut found = BTreeMap::new();
    for value in yaml::parse_all(text).unwrap_or_default() {
        collect(&value, &mut found);
    }
    let custom = |((group, version, kind), namespaced): ((String, String, String), bool)| {
        let singular = kind.to_lowercase();
        let plural = match singular.chars().last() {
            Some('y') if !["ay", "ey"].iter().any(|end| singular.ends_with(end)) => {
                format!("{}ies", &singular[..singular.len() - 1])
            }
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
    // Some CRDs, such as those of the Gateway API, have a group below k8s.io.
    let built_in = Schema::for_version(KubernetesVersion::LATEST).resources();
    let is_custom = group.contains('.')
        && group != "seaworthy.dev"
        && !built_in.iter().any(|resource| *resource.group == *group);
    if let Some(kind) = value["kind"].as_str().filter(|_| is_custom) {
        let namespaced =
            [&value["namespace"], &value["metadata"]["namespace"]].iter().any(|name| !name.is_null());
        *found.entry((group.to_owned(), version.to_owned(), kind.to_owned())).or_default() |= namespaced;
    }
    value.entries().for_each(|(_, value)| collect(value, found));
    value.items().iter().for_each(|value| collect(value, found));
}
