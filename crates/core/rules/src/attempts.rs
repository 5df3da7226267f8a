//! Pods and Jobs that are attempts at the same task. A later success supersedes a failed attempt.

use crate::age::created_at;
use std::collections::BTreeMap;

use object::{ObjectExt, OrderBy, Time, Value};
use view::{PodSpec, View};

/// Words that mark a repetition in a name, as in `installer-6-retry-1`.
const REPETITIONS: [&str; 4] = ["attempt", "rerun", "retry", "try"];

/// Everything that two attempts must have in common.
type Task = Vec<String>;

/// The newest successful pod or Job of each task.
pub(crate) struct Successes<'a>(BTreeMap<Task, &'a Value>);

impl<'a> Successes<'a> {
    pub(crate) fn of(view: &'a View) -> Self {
        let pods = view.list("pods").filter(|pod| pod.phase() == "Succeeded");
        let jobs = view.list("jobs.batch").filter(|job| job.is_condition_true("Complete"));

        let mut successes: Vec<&Value> = pods.chain(jobs).collect();
        successes.order_by_key(|success| created_at(success));

        let mut newest = BTreeMap::new();
        newest.extend(successes.into_iter().map(|success| (task(success), success)));
        Self(newest)
    }

    /// Returns a successful attempt that began after `failed` had ended. One that ran in parallel is not a retry.
    pub(crate) fn after(&self, failed: &Value, ended: Time) -> Option<&'a Value> {
        let success = *self.0.get(&task(failed))?;
        (created_at(success) >= Some(ended) && created_at(success) > created_at(failed)).then_some(success)
    }
}

fn task(attempt: &Value) -> Task {
    let is_job = attempt.kind() == "Job";
    let spec = if is_job { &attempt["spec"]["template"]["spec"] } else { &attempt["spec"] };
    let name = attempt["metadata"]["generateName"].as_str().unwrap_or(attempt.name());
    let mut task = vec![attempt.kind().to_owned(), attempt.namespace().to_owned(), without_counters(name)];

    // Labels such as `job-name` and `controller-uid` differ for every attempt.
    let labels = attempt["metadata"]["labels"].entries();
    let shared = labels.filter(|(_, value)| ![attempt.name(), attempt.uid()].contains(&value.str()));
    task.extend(shared.map(|(key, value)| format!("{}={}", key.as_str(), value.str())));

    // Success on another node says nothing about work on the node itself.
    let node = spec["nodeName"].str();
    let is_named_after_node = !node.is_empty() && name.contains(node);
    let mounts_host = spec["volumes"].items().iter().any(|volume| !volume["hostPath"].is_null());
    if is_job || is_named_after_node || mounts_host || spec["hostNetwork"].bool() {
        task.push(node.to_owned());
    }

    // OpenShift installs each revision on each node with a pod that the revision owns. Its arguments differ by
    // revision, but a later revision replaces the earlier ones.
    let revision = attempt.owners().find(|owner| is_named_after_node && owner.name.contains("revision"));
    if let Some(revision) = revision {
        task.push(without_counters(revision.name));
    } else {
        task.extend(attempt.owners().map(|owner| format!("{}/{}", owner.kind, owner.name)));
        task.extend(inputs(spec));
    }

    task
}

/// Returns what a pod runs, and on which data. A retry may have a newer image tag or more memory.
fn inputs(spec: &Value) -> Vec<String> {
    // The projected volume of the service account token has a random name.
    let volumes =
        spec["volumes"].items().iter().filter(|volume| !volume["name"].str().starts_with("kube-api-access-"));
    let mut inputs: Vec<String> =
        volumes.chain([&spec["nodeSelector"], &spec["affinity"]]).map(object::json::to_string).collect();

    for container in PodSpec::new(spec).all_containers() {
        let image = container["image"].str();
        let repository = image
            .rsplit_once(':')
            .filter(|(_, tag)| !tag.contains('/'))
            .map_or(image, |(repository, _)| repository);
        inputs.push(repository.to_owned());
        inputs.extend(
            ["command", "args", "env", "envFrom"].map(|field| object::json::to_string(&container[field])),
        );
    }

    inputs
}

fn without_counters(name: &str) -> String {
    let is_counter =
        |part: &str| part.bytes().all(|byte| byte.is_ascii_digit()) || REPETITIONS.contains(&part);
    name.split('-').filter(|part| !is_counter(part)).collect::<Vec<_>>().join("-")
}
