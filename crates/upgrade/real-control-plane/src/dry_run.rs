//! Dry runs: an update of each object, a new pod from each template, and a copy of the running pods that no template shows.

use crate::api::{Api, Listing, ObjectKey, Response, for_each};
use crate::error::Result;
use object::{CollectMap, ObjectExt, Value, json, value};
use std::collections::BTreeMap;
use view::{PodSpec, PodTemplate, Workload};

const DRY_RUN: &str = "?dryRun=All";
/// The ServiceAccount admission plugin adds a volume with this prefix and a random suffix.
const TOKEN_VOLUME: &str = "kube-api-access-";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    Update,
    CreatePod,
    /// The creation of a running pod, with the containers that webhooks or its operator have added.
    RecreatePod,
}

/// The response to each dry run. An accepted pod has only what does not vary between requests; an accepted update is null.
pub(crate) type DryRuns = BTreeMap<(ObjectKey, Operation), Response>;

pub(crate) async fn dry_runs(api: &Api, listing: &Listing) -> Result<DryRuns> {
    let update = async |(key, object): (&ObjectKey, &Value)| {
        // An empty patch is validated like any other update, and cannot conflict.
        let response = match api.patch(object, DRY_RUN, &Value::map()).await? {
            Response::Accepted(_) => Response::Accepted(Value::Null),
            rejected @ Response::Rejected { .. } => rejected,
        };
        Ok(((key.clone(), Operation::Update), response))
    };
    let create = async |(key, operation, pod): (&ObjectKey, Operation, Value)| {
        let response = match api.create(&pod, DRY_RUN).await? {
            Response::Accepted(pod) => Response::Accepted(comparable(&pod)),
            rejected @ Response::Rejected { .. } => rejected,
        };
        Ok(((key.clone(), operation), response))
    };

    let templates =
        listing.objects.iter().filter_map(|(key, object)| Some((key, Operation::CreatePod, pod_of(object)?)));
    let running = pods_without_template(listing)
        .into_iter()
        .map(|(key, pod)| (key, Operation::RecreatePod, copy_of(pod)));
    let pods: Vec<_> = templates.chain(running).collect();

    let updates = for_each(&listing.objects, update).await?;
    let pods = for_each(pods, create).await?;
    Ok(updates.into_iter().chain(pods).collect())
}

/// Updates each object without changing it, so that etcd holds it in the storage version of the running API server.
pub(crate) async fn store_again(api: &Api, listing: &Listing) -> Result<()> {
    // The dry runs report rejected updates.
    let store = async |object: &Value| api.patch(object, "", &Value::map()).await.map(drop);
    for_each(listing.objects.values(), store).await.map(drop)
}

/// Returns the pod that a controller would create. The template of a Deployment or CronJob stands for its dependents.
fn pod_of(object: &Value) -> Option<Value> {
    let is_dependent = Workload::of(object).is_some_and(Workload::is_part_of_another);
    let template = PodTemplate::of(object).filter(|_| !is_dependent && !object.namespace().is_empty())?.value;
    let mut pod = value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": "seaworthy-dry-run", "namespace": object.namespace(),
            "labels": template["metadata"]["labels"].clone(), "annotations": template["metadata"]["annotations"].clone(),
        },
        "spec": template["spec"].clone(),
    });
    for claim in object["spec"]["volumeClaimTemplates"].items() {
        let others = pod["spec"]["volumes"].items().iter().filter(|volume| volume["name"] != claim.name());
        let volume = value!({"name": claim.name(), "persistentVolumeClaim": {"claimName": claim.name()}});
        let volumes: Value = others.cloned().chain([volume]).collect();
        pod.set(&["spec", "volumes"], volumes);
    }
    Some(pod)
}

/// Returns one unfinished pod of each controller whose template lacks some of the pod's containers, or that has no template.
fn pods_without_template(listing: &Listing) -> Vec<(&ObjectKey, &Value)> {
    let by_uid: BTreeMap<&str, &Value> =
        listing.objects.values().map(|object| (object.uid(), object)).collect_map();
    let count = |of: &Value| PodSpec::of_pod(of).all_containers().count();

    let mut by_controller = BTreeMap::new();
    for (key, pod) in
        listing.objects.iter().filter(|(_, object)| object.kind() == "Pod" && !object.is_finished())
    {
        // A Node owns the mirrors of its static pods, which only a kubelet may create.
        let Some(owner) = pod.controller_of().filter(|owner| owner.kind != "Node") else { continue };

        let template = by_uid.get(owner.uid).and_then(|owner| PodTemplate::of(owner));
        if template.is_none_or(|template| count(template.value) < count(pod)) {
            by_controller.entry(owner.uid).or_insert((key, pod));
        }
    }

    by_controller.into_values().collect()
}

/// Returns a running pod as its controller and the mutating webhooks would submit it again.
fn copy_of(pod: &Value) -> Value {
    let mut copy = value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": "seaworthy-dry-run", "namespace": pod.namespace(),
            "labels": pod.labels().clone(), "annotations": pod["metadata"]["annotations"].clone(),
        },
        "spec": pod["spec"].clone(),
    });

    copy.remove(&["spec", "nodeName"]);
    copy.remove(&["spec", "ephemeralContainers"]);
    copy
}

fn comparable(pod: &Value) -> Value {
    let metadata =
        value!({"labels": pod.labels().clone(), "annotations": pod["metadata"]["annotations"].clone()});
    let pod = value!({"metadata": metadata, "spec": pod["spec"].clone()});
    let mut volumes = pod["spec"]["volumes"].items().iter().map(|volume| volume["name"].str());
    let renamed = volumes.rfind(|name| name.starts_with(TOKEN_VOLUME)).and_then(|random| {
        json::parse(json::to_string(&pod).replace(random, "kube-api-access").as_bytes()).ok()
    });
    renamed.unwrap_or(pod)
}
