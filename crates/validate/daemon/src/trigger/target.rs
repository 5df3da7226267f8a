//! Checks the kind and the field of a trigger against the built-in schemas. With a typo, it would never fire.

use super::WatchTarget;
use regex::Regex;
use rules::{FieldError, KindName};
use schema::{KubernetesVersion, Resource, Schema, Verb, split_api_version};
use std::sync::LazyLock;

#[derive(Debug, thiserror::Error)]
pub(crate) enum KindError {
    #[error("{api_version} has no kind {kind:?} that can be watched{}", .meant.map(suggest).unwrap_or_default())]
    Unknown { api_version: String, kind: String, meant: Option<&'static Resource> },
    #[error("invalid kind {0:?}; expected a kind without its API group, such as Certificate")]
    Invalid(String),
}

fn suggest(meant: &Resource) -> String {
    format!("; did you mean {:?} in {}?", &*meant.kind, meant.api_version())
}

/// Returns the built-in resources that can be watched, those of the newest release first.
fn built_in() -> impl Iterator<Item = &'static Resource> {
    let releases = KubernetesVersion::SUPPORTED.iter().rev();
    let resources = releases.flat_map(|release| Schema::for_version(*release).resources());
    resources.filter(|resource| resource.verbs.contains(Verb::Watch))
}

impl WatchTarget {
    /// Creates a target from what a user wrote. Any custom kind is accepted, because its CRD may be installed later.
    pub(crate) fn parse(api_version: &str, kind: &str, namespace: &str) -> Result<Self, KindError> {
        if kind.is_empty() || !kind.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
            return Err(KindError::Invalid(kind.to_owned()));
        }

        if let Some(found) =
            built_in().find(|known| known.is_called(kind) && known.api_version() == api_version)
        {
            // The spelling of a kind is part of the key of the trigger's stored records.
            let kind = if found.kind.eq_ignore_ascii_case(kind) { kind } else { &found.kind };
            return Ok(Self::new((api_version, kind), namespace));
        }

        let group = split_api_version(api_version).0;
        if group.contains('.') && built_in().all(|known| *known.group != *group) {
            return Ok(Self::new((api_version, kind), namespace));
        }

        let kinds: Vec<&str> = built_in().map(|known| &*known.kind).collect();
        let meant =
            document::nearest(kind, &kinds).and_then(|meant| built_in().find(|known| known.is_called(meant)));
        Err(KindError::Unknown { api_version: api_version.to_owned(), kind: kind.to_owned(), meant })
    }

    /// Fails if a JSONPath names a field that the kind does not have.
    pub(super) fn check_path(&self, path: &str) -> Result<(), FieldError> {
        static SEVERAL_ITEMS: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\[[*?][^\]]*\]").expect("a valid pattern"));

        let group = split_api_version(&self.api_version).0;
        let known = built_in().find(|known| *known.group == *group && known.is_called(&self.kind));
        let kind = known.map_or(self.kind.as_str(), |known| &known.kind);

        // All items of a list have the fields of the first.
        KindName { group: group.to_owned(), kind: kind.to_owned() }
            .check_path(&SEVERAL_ITEMS.replace_all(path, "[0]"))
    }
}

#[cfg(test)]
mod tests {
    use crate::trigger::Trigger;
    use document::{Document, Read};

    fn read(api_version: &str, kind: &str, field: &str) -> Read<Vec<Trigger>> {
        let text = format!("{{event: changed, apiVersion: {api_version}, kind: {kind}, field: '{field}'}}");
        let (document, value) = Document::parse("tasks.yaml", &text)?;
        Trigger::read("task", &document.root(&value))
    }

    #[test]
    fn a_trigger_that_can_never_fire_is_rejected() {
        for (api_version, kind, field, expected) in [
            ("apps/v1", "Deploymnt", ".spec", "\"Deployment\" in apps/v1"),
            ("v1", "Deployment", ".spec", "in apps/v1"),
            ("app/v1", "Deployment", ".spec", "in apps/v1"),
            ("x.io/v1", "ships.x.io", ".spec", "invalid kind"),
            ("v1", "pod", ".spec.containers[*].imag", "\"image\""),
        ] {
            let error = read(api_version, kind, field).expect_err(kind);
            assert!(error.message.contains(expected), "{error}");
        }
    }

    #[test]
    fn short_names_filters_and_custom_kinds_are_accepted() {
        let triggers = read("v1", "po", r#"{.status.conditions[?(@.type=="Ready")].status}"#).unwrap();
        assert_eq!(triggers[0].target.kind, "Pod");
        assert!(read("x.io/v1", "Deployment", ".spec.anything").is_ok());
    }
}
