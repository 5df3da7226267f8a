//! The pods and workloads that use each PVC.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::ObjectRef;
use view::{PodSpec, View};

use crate::context::CheckContext;
use crate::workload::{self, Template};

type ByClaim<'a> = BTreeMap<&'a str, BTreeMap<String, Vec<&'a Value>>>;

/// The pods of each PVC, with finished pods kept separately.
pub(super) struct ClaimUsers<'a> {
    live: ByClaim<'a>,
    ended: ByClaim<'a>,
    /// The PVCs in workload templates, by namespace and name.
    templates: BTreeMap<(&'a str, &'a str), Template<'a>>,
    /// The pods of each PVC in the previous view.
    earlier: ByClaim<'a>,
    /// The Deployments that mount a PVC only in earlier revisions, by its namespace and name.
    former: BTreeMap<(&'a str, &'a str), ObjectRef>,
}

impl<'a> ClaimUsers<'a> {
    pub(super) fn of(context: &CheckContext<'a>, pods: &[&'a Value]) -> Self {
        let (ended, live) = pods.iter().partition::<Vec<&Value>, _>(|pod| pod.is_finished());
        let earlier = context.previous().into_iter().flat_map(|previous| previous.list("pods"));
        let mut templates = BTreeMap::new();
        for template in context.indexes().all_templates() {
            for name in PodSpec::new(template.spec).claims() {
                templates.entry((template.workload.namespace(), name)).or_insert(template);
            }
        }
        Self {
            live: by_claim(live),
            ended: by_claim(ended),
            templates,
            former: former_users(context.view()),
            earlier: by_claim(earlier.filter(|pod| !pod.is_finished())),
        }
    }

    /// The workload whose template uses a PVC.
    pub(super) fn template_using(&self, claim: &Value) -> Option<Template<'a>> {
        self.templates.get(&(claim.namespace(), claim.name())).copied()
    }

    pub(super) fn formerly_mounted_by<'u>(&'u self, claim: &'u Value) -> Option<&'u ObjectRef> {
        let former: &BTreeMap<(&str, &str), ObjectRef> = &self.former;
        former.get(&(claim.namespace(), claim.name()))
    }

    /// Returns whether a pod used the PVC in the previous view.
    pub(super) fn was_used(&self, claim: &Value) -> bool {
        !find(&self.earlier, claim.namespace(), claim.name()).is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.live.is_empty() && self.ended.is_empty()
    }

    /// The unfinished pods that use a PVC.
    pub(super) fn of_claim(&self, claim: &Value) -> &[&'a Value] {
        self.of_name(claim.namespace(), claim.name())
    }

    pub(super) fn of_name(&self, namespace: &str, name: &str) -> &[&'a Value] {
        find(&self.live, namespace, name)
    }

    /// The finished pods that used a PVC.
    pub(super) fn ended_of(&self, claim: &Value) -> &[&'a Value] {
        find(&self.ended, claim.namespace(), claim.name())
    }

    /// Every PVC in use, with its pods.
    pub(super) fn claims(&self) -> impl Iterator<Item = (&'a str, &str, &[&'a Value])> {
        self.live.iter().flat_map(|(namespace, claims)| {
            claims.iter().map(move |(name, pods)| (*namespace, name.as_str(), pods.as_slice()))
        })
    }

    /// A PVC and its pods, as the affected objects of a finding.
    pub(super) fn affected(&self, claim: &Value) -> Vec<ObjectRef> {
        let pods = self.of_claim(claim).iter().map(|pod| ObjectRef::of(pod));
        [ObjectRef::of(claim)].into_iter().chain(pods).collect()
    }
}

fn former_users(view: &View) -> BTreeMap<(&str, &str), ObjectRef> {
    let mut former = BTreeMap::new();

    for revision in view.list("replicasets.apps") {
        for claim in claims_in_containers(revision) {
            let Some(current) = workload::top(revision).and_then(|owner| workload::get(view, &owner)) else {
                continue;
            };

            if !claims_in_containers(current).contains(&claim) {
                former.insert((revision.namespace(), claim), ObjectRef::of(current));
            }
        }
    }
    former
}

/// Returns the PVCs that a container of a pod or workload mounts, or gets as a device.
pub(super) fn claims_in_containers(object: &Value) -> Vec<&str> {
    let Some(spec) = PodSpec::of(object) else { return Vec::new() };
    let is_used = |volume: &Value| {
        spec.all_containers().any(|container| {
            let mut uses = container["volumeMounts"].items().iter().chain(container["volumeDevices"].items());
            uses.any(|used| used["name"] == volume["name"])
        })
    };

    spec.volumes().iter().filter_map(|volume| view::claim_name(volume).filter(|_| is_used(volume))).collect()
}

fn by_claim<'a>(pods: impl IntoIterator<Item = &'a Value>) -> ByClaim<'a> {
    let mut users = ByClaim::new();
    for pod in pods {
        // A pod may have several volumes of one PVC.
        for claim in view::mounted_claims(pod).collect::<BTreeSet<_>>() {
            users.entry(pod.namespace()).or_default().entry(claim.into_owned()).or_default().push(pod);
        }
    }
    users
}

fn find<'u, 'a>(map: &'u ByClaim<'a>, namespace: &str, name: &str) -> &'u [&'a Value] {
    map.get(namespace).and_then(|claims| claims.get(name)).map_or(&[], Vec::as_slice)
}

/// Returns whether a pod is waiting for its containers to be created, as it does while a volume is missing.
///
/// A pod that pulls images or runs init containers is also Pending, but its volumes are mounted.
pub(super) fn is_waiting(pod: &Value) -> bool {
    let has_begun = |status: &Value| {
        let state = &status["state"];
        let reason = state["waiting"]["reason"].str();
        !state["running"].is_null()
            || !state["terminated"].is_null()
            || !matches!(reason, "" | "ContainerCreating" | "PodInitializing")
    };
    let lists = ["initContainerStatuses", "containerStatuses"];
    let mut statuses = lists.iter().flat_map(|list| pod["status"][*list].items());
    pod.phase() == "Pending" && !statuses.any(has_begun)
}
