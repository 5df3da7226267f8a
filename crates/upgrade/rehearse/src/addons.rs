//! Add-ons whose version follows the cluster's, such as kube-proxy.

use crate::{ClusterPart, PlanStep, Release};
use object::{ObjectExt, Value, value};
use schema::Schema;
use view::View;

/// The resources in `kube-system` that are searched for add-ons.
const KINDS: [&str; 2] = ["daemonsets.apps", "deployments.apps"];

/// Returns the step that upgrades the add-ons, if there are any. `from` is the version that an earlier step
/// has set.
pub(crate) fn step(view: &View, from: Option<Release>, to: Release) -> Option<PlanStep> {
    let tag = |release: Release| match release.patch {
        Some(_) => format!("v{release}"),
        None => Schema::for_version(release.minor).patch_version().to_owned(),
    };
    let old = from.map(tag);
    let new = tag(to);
    let workloads = KINDS.into_iter().flat_map(|kind| view.list_in(kind, "kube-system"));
    let changes: Vec<[Value; 2]> =
        workloads.filter_map(|workload| change(workload, old.as_deref(), &new)).collect();
    let [steps, back] =
        [0, 1].map(|at| changes.iter().map(|change| value!({"apply": change[at].clone()})).collect());
    (!changes.is_empty()).then(|| PlanStep { steps, back, ..PlanStep::new(ClusterPart::AddOns, to) })
}

/// Returns the objects to apply for the upgrade and for the rollback. `None` if the workload has no
/// Kubernetes image.
fn change(workload: &Value, old: Option<&str>, new: &str) -> Option<[Value; 2]> {
    let containers = workload["spec"]["template"]["spec"]["containers"].items();
    let changed = containers.iter().filter_map(|container| {
        let image = container["image"].str();
        let (name, tag) = image.rsplit_once(':')?;
        // Kubernetes's own images are tagged with its version: `registry.k8s.io/kube-proxy:v1.35.12`.
        let is_release = name.rsplit('/').next()?.starts_with("kube-") && Release::parse(tag).is_ok();
        let images = [new, old.unwrap_or(tag)].map(|tag| format!("{name}:{tag}"));
        is_release.then(|| images.map(|image| value!({"name": container["name"].str(), "image": image})))
    });
    let changed: Vec<[Value; 2]> = changed.collect();
    let write = |at: usize| {
        let containers: Value = changed.iter().map(|of| of[at].clone()).collect();
        value!({
            "apiVersion": workload.api_version(), "kind": workload.kind(),
            "metadata": {"name": workload.name(), "namespace": workload.namespace()},
            "spec": {"template": {"spec": {"containers": containers}}},
        })
    };
    (!changed.is_empty()).then(|| [write(0), write(1)])
}
