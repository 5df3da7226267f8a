//! Manifests that still use an API version which a changed CRD no longer serves.

use std::collections::BTreeSet;

use crate::codes;
use object::{ObjectExt, Value, json};
use report::{Finding, ObjectRef, Outcome};
use view::View;

const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// The prefixes of the field managers that apply users' manifests. An operator's own entry changes with its upgrade.
const DEPLOYMENT_TOOLS: [&str; 6] =
    ["argocd", "helm", "kubectl", "kustomize-controller", "pulumi", "terraform"];

/// Returns a finding for each API version that `after` stops serving, with the objects and Helm releases that use it.
pub(super) fn no_longer_served(before: &View, after: &View) -> Vec<Finding> {
    let mut findings = Vec::new();

    for new in after.list(DEFINITIONS) {
        let Some(old) = before.get(DEFINITIONS, "", new.name()) else { continue };
        let kind = new["spec"]["names"]["kind"].str();

        for version in served(old).difference(&served(new)) {
            let api_version = format!("{}/{version}", new["spec"]["group"].str());
            let is_in_release = |secret: &&Value| {
                secret["release"]["objects"]
                    .items()
                    .iter()
                    .any(|of| of.api_version() == api_version && of.kind() == kind)
            };

            let objects = after.list(new.name()).filter(|object| is_applied_as(object, &api_version));
            let users: Vec<ObjectRef> =
                objects.chain(view::helm::deployed(after).filter(is_in_release)).map(ObjectRef::of).collect();
            let Some(first) = users.first() else { continue };

            let title = format!("is deployed with {kind} {api_version}, which the new CRD no longer serves");
            let finding = Finding::new(codes::UPGRADE_API_REMOVED, Outcome::Fail, first.clone(), title)
                .about([api_version.as_str(), kind])
                .because("the objects remain, but every later apply, sync or helm upgrade of their manifests fails")
                .remedy("before the change, switch the manifests to an apiVersion that both CRDs serve, and apply them");
            findings.push(finding.affecting(users));
        }
    }

    findings
}

fn served(definition: &Value) -> BTreeSet<&str> {
    let versions = definition["spec"]["versions"].items().iter();

    versions.filter(|version| version["served"].bool()).map(|version| version["name"].str()).collect()
}

fn is_applied_as(object: &Value, api_version: &str) -> bool {
    let is_of_tool = |entry: &Value| {
        let manager = entry["manager"].str().to_lowercase();
        entry["apiVersion"] == api_version && DEPLOYMENT_TOOLS.iter().any(|tool| manager.starts_with(tool))
    };
    let applied = object.annotation("kubectl.kubernetes.io/last-applied-configuration");
    let applied = applied.and_then(|text| json::parse(text.as_bytes()).ok());

    // Without either record, the version in which the object was read is the only evidence.
    let managers = object["metadata"]["managedFields"].items();
    match applied {
        Some(manifest) => manifest.api_version() == api_version,
        None if managers.is_empty() => {
            object.api_version() == api_version && object.controller_of().is_none()
        }
        None => managers.iter().any(is_of_tool),
    }
}
