//! The steps that upgrade add-ons: the user's own, and those for add-ons whose version follows the cluster's, such as
//! kube-proxy.

mod results;

pub use results::{breaking_changes, in_rollback, unchecked_add_ons};
pub(crate) use results::{report_not_simulated, restarted_workloads, why_not_simulated};

use crate::{AddOnChange, ClusterPart, Plan, PlanStep, Release};
use object::{ObjectExt, Value, value};
use report::claims::{Assumption, Claims};
use report::{Chapter, Gap, GapKind, ObjectRef};
use rules::harm::object_of;
use schema::Schema;
use view::{PodSpec, View};

/// The resources in `kube-system` that are searched for add-ons.
const KINDS: [&str; 2] = ["daemonsets.apps", "deployments.apps"];
/// The programs that are released with Kubernetes. Others, such as kube-ovn, have versions of their own.
const PROGRAMS: [&str; 4] = ["kube-apiserver", "kube-controller-manager", "kube-proxy", "kube-scheduler"];

const NEW_IMAGE: &str = "the new image works in";

impl Plan {
    /// Returns whether the plan leaves Kubernetes itself alone.
    pub fn upgrades_only_add_ons(&self) -> bool {
        are_all_add_ons(&self.steps)
    }

    /// Makes the upgrade of an add-on the first step, because it must support the new version before that arrives.
    #[must_use]
    pub fn starting_with(mut self, change: AddOnChange) -> Self {
        self.steps
            .insert(0, PlanStep { change: Some(change), ..PlanStep::new(ClusterPart::AddOns, self.from) });
        self
    }
}

impl AddOnChange {
    /// Returns the name of the release, or else that of the first file.
    pub fn name(&self) -> String {
        let file = || self.with.first()?.split('/').rfind(|part| !part.is_empty());
        self.release.as_deref().or_else(file).unwrap_or("/").to_owned()
    }
}

pub(crate) fn are_all_add_ons(steps: &[PlanStep]) -> bool {
    !steps.is_empty() && steps.iter().all(|step| step.part == ClusterPart::AddOns)
}

/// Records the add-ons that follow the cluster's version, but whose next image only their vendor knows.
pub(crate) fn report_vendors(chapter: &mut Chapter, view: &View) {
    for workload in KINDS.into_iter().flat_map(|kind| view.list_in(kind, "kube-system")) {
        let containers = workload["spec"]["template"]["spec"]["containers"].items();
        let Some((_, tag)) = containers.iter().filter_map(kubernetes_image).find(|(_, tag)| has_suffix(tag))
        else {
            continue;
        };
        let name = ObjectRef::of(workload);

        // The platform ships a build for each version, so the claim has an assumption instead.
        let reason = format!("its tag {tag} is a vendor's, so upgrade it as your platform describes");
        chapter.gaps.push(
            Gap::new(GapKind::NotSimulated, format!("the upgrade of {name}"), reason).affecting_no_claim(),
        );

        if let Some(claim) = chapter.claims.as_mut().and_then(|claims| claims.get_mut(&name)) {
            claim.assumptions.insert(Assumption::new(NEW_IMAGE, name.full_name()));
        }
    }
}

/// Marks the workloads to which a step gave another image, apart from those of Kubernetes itself. The simulator runs none.
pub(crate) fn assume_new_images(claims: &mut Claims, before: &View, after: &View) {
    for claim in claims.iter_mut() {
        let specs = [before, after].map(|view| object_of(view, &claim.object).and_then(PodSpec::of));
        let [Some(old), Some(new)] = specs else { continue };

        let is_new =
            |container: &&Value| old.all_containers().all(|known| known["image"] != container["image"]);
        if new.all_containers().filter(is_new).any(|container| kubernetes_image(container).is_none()) {
            claim.assumptions.insert(Assumption::new(NEW_IMAGE, claim.object.full_name()));
        }
    }
}

/// Returns the name and the tag of an image that is tagged with a version of Kubernetes: `registry.k8s.io/kube-proxy:v1.35.12`.
fn kubernetes_image(container: &Value) -> Option<(&str, &str)> {
    let (name, tag) = container["image"].str().rsplit_once(':')?;
    let program = name.rsplit('/').next()?;

    // Some registries append the architecture to the name.
    (PROGRAMS.iter().any(|known| program.starts_with(known)) && Release::parse(tag).is_ok())
        .then_some((name, tag))
}

/// A vendor's build, such as `v1.33.3-eksbuild.6`, has another suffix in each version.
fn has_suffix(tag: &str) -> bool {
    tag.contains(['-', '_', '+'])
}

/// Returns the step that upgrades the add-ons, if there are any. `from` is the version that an earlier step
/// has set.
pub(crate) fn step(view: &View, from: Option<Release>, to: Release) -> Option<PlanStep> {
    let tag = |release: Release| match release.patch {
        Some(_) => format!("v{release}"),
        None if release.minor.is_known() => Schema::for_version(release.api()).patch_version().to_owned(),
        None => format!("v{release}.0"),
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
        let (name, tag) = kubernetes_image(container).filter(|(_, tag)| !has_suffix(tag))?;
        let images = [new, old.unwrap_or(tag)].map(|tag| format!("{name}:{tag}"));
        Some(images.map(|image| value!({"name": container["name"].str(), "image": image})))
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
