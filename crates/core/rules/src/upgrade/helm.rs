//! Helm releases whose next `helm upgrade` fails after the upgrade, because of a removed API version or their `kubeVersion`.

use std::collections::BTreeMap;

use object::ObjectExt;
use report::{Evidence, ObjectRef};
use schema::{ClusterVersion, Schema, split_api_version};

use super::Upgrade;
use super::removed::removed_in;
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;

/// The only built-in group that no supported version has any more.
const GONE_GROUP: &str = "extensions";

/// Returns whether every release could be decoded.
pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade) -> bool {
    let mut has_read_all = true;
    for secret in view::helm::deployed(context.view()) {
        let release = &secret["release"];
        let name = release["name"].str();
        if let Some(error) = release["error"].as_str() {
            context.error(format!("Helm release {}/{name} could not be read: {error}", secret.namespace()));
            has_read_all = false;
            continue;
        }

        let subject = ObjectRef::new("helm.sh/v3", "Release", secret.namespace(), name);
        let constraint = release["kubeVersion"].str();
        if super::kube_version::allows(constraint, upgrade.to.minor) == Some(false) {
            let title = format!(
                "its chart has the kubeVersion {constraint:?}, which excludes Kubernetes {}",
                upgrade.to
            );
            let finding = context.finding_on(codes::UPGRADE_CHART_UNSUPPORTED, subject.clone(), title);
            context.report(finding);
        }

        let mut gone: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for object in release["objects"].items() {
            if !is_served(object.api_version(), object.kind(), upgrade.to) {
                gone.entry(format!("{} {}", object.api_version(), object.kind()))
                    .or_default()
                    .push(object.name());
            }
        }
        if gone.is_empty() {
            continue;
        }
        let kinds: Vec<&str> = gone.keys().map(String::as_str).collect();
        let title = format!(
            "Helm release contains {}, which Kubernetes {} does not serve",
            listed(&kinds),
            upgrade.to
        );
        let mut finding = context.finding_on(codes::UPGRADE_RELEASE_BROKEN, subject, title);
        for (kind, names) in &gone {
            finding = finding.evidence(Evidence::new(kind.as_str(), listed(names)).on(ObjectRef::of(secret)));
        }
        context.report(finding);
    }
    has_read_all
}

/// Returns whether a version serves a built-in kind. Custom resources count as served.
fn is_served(api_version: &str, kind: &str, release: ClusterVersion) -> bool {
    let Some(release) = super::versions::tables_up_to(release) else {
        return removed_in(api_version, kind).is_none_or(|minor| release.minor < minor);
    };
    let (group, version) = split_api_version(api_version);
    let schema = Schema::for_version(release);
    let is_own = group == GONE_GROUP || schema.group_versions().any(|(known, _, _)| known == group);
    !is_own || schema.resource_for_kind(group, version, kind).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn custom_resources_count_as_served() {
        let is_served =
            |api_version, kind| is_served(api_version, kind, schema::KubernetesVersion::V1_36.into());
        assert!(is_served("cert-manager.io/v1alpha2", "Issuer"));
        assert!(is_served("policy/v1", "PodDisruptionBudget"));
        assert!(!is_served("policy/v1beta1", "PodSecurityPolicy"));
        assert!(!is_served("extensions/v1beta1", "Ingress"));
    }
}
