//! Finds the CRDs in a chart's `crds/` that the cluster lacks or has in an older form. Helm never upgrades them.

use super::requests::{CRD, CRDS};
use crate::codes;
use object::{ObjectExt, Value};
use report::{Finding, Impact, ObjectRef, Outcome};
use view::View;

/// Returns a warning if a manifest that Helm skips would have added a kind, a version or a field.
pub(super) fn not_applied(cluster: &View, manifest: &Value) -> Option<Finding> {
    if manifest.kind() != CRD {
        return None;
    }

    // Partial input that has one CRD of a group is taken to have the others too.
    let has_group = cluster.list(CRDS).any(|live| live["spec"]["group"] == manifest["spec"]["group"]);

    let title = match cluster.get(CRDS, "", manifest.name()) {
        Some(live) => {
            format!("Helm would not update it, so it would lack {}", first_addition(live, manifest)?)
        }
        None if has_group || cluster.readable(CRDS).is_ok() => {
            "is in the new chart, but Helm would not create it".to_owned()
        }
        None => return None,
    };

    let mut finding = Finding::new(
        codes::ARRIVAL_CRD_NOT_APPLIED,
        Outcome::Warn,
        ObjectRef::of(manifest),
        title,
    )
    .because(
        "Helm applies crds/ only to create the CRDs of a new release, and the new program may need this one",
    )
    .remedy(
        "before the upgrade, run `helm show crds CHART | kubectl apply --server-side --force-conflicts -f -`",
    );
    finding.impact = Some(Impact::AtRisk);
    Some(finding)
}

fn first_addition(live: &Value, new: &Value) -> Option<String> {
    let served = |crd: &Value| -> Vec<Value> {
        crd["spec"]["versions"].items().iter().filter(|version| version["served"].bool()).cloned().collect()
    };
    let installed = served(live);

    served(new).iter().find_map(|version| {
        let Some(old) = installed.iter().find(|old| old["name"] == version["name"]) else {
            return Some(format!("the version {}", version["name"].str()));
        };

        // The input may have CRDs without their schemas.
        let field = new_field(old["schema"].get("openAPIV3Schema")?, &version["schema"]["openAPIV3Schema"])?;
        Some(format!("the field {field}"))
    })
}

fn new_field(old: &Value, new: &Value) -> Option<String> {
    for (name, schema) in new["properties"].entries() {
        let name = name.as_str();
        let found = match old["properties"].get(name) {
            Some(known) => new_field(known, schema).map(|below| format!("{name}.{below}")),
            None => (!old["x-kubernetes-preserve-unknown-fields"].bool()).then(|| name.to_owned()),
        };
        if found.is_some() {
            return found;
        }
    }

    ["items", "additionalProperties"].into_iter().find_map(|key| new_field(old.get(key)?, new.get(key)?))
}
