//! Whether pods can start after a change, where its rollouts do not show that: a simulated kubelet runs any pod, and a stricter
//! namespace rejects nothing until a pod is replaced.

use super::apply::Comparison;
use super::edits::Edit;
use super::plan::Plan;
use super::requests::CRD;
use super::results::{Doubt, Results};
use super::templates::template_of;
use crate::codes;
use apiserver::Request;
use object::{CollectMap, GroupVersionResource, ObjectExt, Quantity, Value, value};
use report::{Finding, Impact, ObjectRef, Outcome};
use scenario::simulation::{self, SimulationError};
use scenario::{InitialState, RecordOptions, ScenarioBuilder, Settings};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::{Action, Step};
use view::{PodSpec, View};

/// The sysctls that every kubelet allows (kubernetes.io, "Using sysctls in a Kubernetes Cluster").
const SAFE_SYSCTLS: [&str; 12] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];
const DRIVERS: &str = "csidrivers.storage.k8s.io";
/// The resources whose pods are offered to the API server.
pub(super) const WORKLOADS: [&str; 3] = ["daemonsets.apps", "deployments.apps", "statefulsets.apps"];
/// When the pods are offered to the API server; it and the copy's controllers have started by then.
const BEGIN: Duration = Duration::from_secs(60);
/// How long the pod of a CronJob may take to start.
const START: Duration = Duration::from_mins(5);

/// Reports the new pods of the change that a real kubelet would not run.
pub(super) fn check_kubelets(plan: &Plan<'_>, comparison: &Comparison, results: &mut Results) {
    let Comparison { before, after, reached, .. } = comparison;
    let is_new = |pod: &&Value| {
        before.get("pods", pod.namespace(), pod.name()).is_none_or(|old| old.uid() != pod.uid())
    };
    let pods: BTreeMap<ObjectRef, &Value> =
        after.list("pods").filter(is_new).map(|pod| (rules::workload_of(after, pod), pod)).collect_map();

    for (workload, pod) in pods.into_iter().filter(|(workload, _)| reached.contains(workload)) {
        match refusal(plan, after, pod) {
            Some(Ok(reason)) if results.explained.insert(workload.clone()) => {
                let finding = Finding::new(
                    codes::ARRIVAL_NOT_READY,
                    Outcome::Fail,
                    workload,
                    format!("its pods would not start: {reason}"),
                )
                .because("the API server accepts such a pod, but the kubelet does not run it")
                .remedy("correct the pod template");
                results.findings.push(finding);
            }
            Some(Err(doubt)) => results.doubt(Doubt::Essential, workload, doubt),
            _ => {}
        }
    }
}

/// Returns why the kubelet would not run a pod or, as the error, why that is unknown.
fn refusal(plan: &Plan<'_>, after: &View, pod: &Value) -> Option<Result<String, String>> {
    let spec = &pod["spec"];

    for container in PodSpec::new(spec).all_containers() {
        let setting = |field: &str| {
            [&container["securityContext"][field], &spec["securityContext"][field]]
                .into_iter()
                .find(|it| !it.is_null())
        };
        if setting("runAsNonRoot").is_some_and(Value::bool)
            && setting("runAsUser").is_some_and(|user| *user == 0)
        {
            return Some(Ok(format!(
                "container {} has runAsNonRoot, but runAsUser is 0",
                container["name"].str()
            )));
        }
    }

    let node_os = after.get("nodes", "", pod.node_name()).and_then(|node| node.label("kubernetes.io/os"));
    if let Some((wanted, found)) =
        spec["os"]["name"].as_str().zip(node_os).filter(|(wanted, found)| wanted != found)
    {
        return Some(Ok(format!("spec.os is {wanted}, but they are scheduled on a {found} node")));
    }

    // A pod that runs in the cluster shows that its nodes allow or have something.
    let is_in_use =
        |uses: &dyn Fn(&Value) -> bool| plan.cluster.list("pods").any(|pod| pod.is_ready() && uses(pod));

    for driver in inline_drivers(pod).filter(|driver| after.get(DRIVERS, "", driver).is_none()) {
        if !is_in_use(&|pod| inline_drivers(pod).any(|other| other == driver)) {
            let reason = format!(
                "they have an inline volume of the CSI driver {driver}, which has no CSIDriver object"
            );
            let is_known =
                after.readable(DRIVERS).is_ok() && !plan.sent().any(|item| item.object.kind() == CRD);
            return Some(if is_known { Ok(reason) } else { Err(format!("{reason} in the input")) });
        }
    }

    let mut unsafe_sysctls = sysctls(pod).filter(|name| !SAFE_SYSCTLS.contains(&name.as_str()));
    let unknown = unsafe_sysctls.find(|name| !is_in_use(&|pod| sysctls(pod).any(|other| other == *name)))?;
    Some(Err(format!(
        "its pods set the sysctl {unknown}, which a kubelet refuses unless allowedUnsafeSysctls has it"
    )))
}

fn inline_drivers(pod: &Value) -> impl Iterator<Item = &str> {
    pod["spec"]["volumes"].items().iter().filter_map(|volume| volume["csi"]["driver"].as_str())
}

fn sysctls(pod: &Value) -> impl Iterator<Item = String> {
    pod["spec"]["securityContext"]["sysctls"]
        .items()
        .iter()
        .map(|sysctl| sysctl["name"].str().replace('/', "."))
}

/// Reports the running workloads whose pods could no longer be created, if the change has rules for admission.
pub(super) fn check_admission(
    plan: &Plan<'_>,
    comparison: &Comparison,
    seed: u64,
    results: &mut Results,
) -> Result<(), SimulationError> {
    let Comparison { before, after, .. } = comparison;

    let mut is_everywhere = false;
    let mut namespaces = BTreeSet::new();
    for item in plan.sent().chain(plan.pruned()) {
        match item.object.kind() {
            "Namespace" => drop(namespaces.insert(item.object.name())),
            "LimitRange" | "ResourceQuota" => drop(namespaces.insert(item.object.namespace())),
            "MutatingAdmissionPolicy"
            | "MutatingAdmissionPolicyBinding"
            | "PriorityClass"
            | "RuntimeClass"
            | "ValidatingAdmissionPolicy"
            | "ValidatingAdmissionPolicyBinding" => is_everywhere = true,
            _ => {}
        }
    }

    let is_exposed = |resource: &str, workload: &Value| {
        (is_everywhere || namespaces.contains(workload.namespace()))
            && workload["spec"]["replicas"] != 0
            && before.get(resource, workload.namespace(), workload.name()).is_some()
            && !results.explained.contains(&ObjectRef::of(workload))
    };
    let is_exposed = &is_exposed;
    let workloads = WORKLOADS
        .into_iter()
        .flat_map(|resource| after.list(resource).filter(move |it| is_exposed(resource, it)));
    let workloads: Vec<&Value> = workloads.collect();

    let rejected = rejections(&comparison.changed, &workloads, seed)?;
    let candidates: Vec<&Value> =
        workloads.iter().copied().filter(|it| rejected.contains_key(&ObjectRef::of(it))).collect();
    let rejected_anyway = rejections(&comparison.unchanged, &candidates, seed)?;

    // One rule is one finding.
    let mut by_rule: BTreeMap<&str, Vec<(&ObjectRef, &String)>> = BTreeMap::new();
    for (workload, message) in
        rejected.iter().filter(|(workload, _)| !rejected_anyway.contains_key(*workload))
    {
        by_rule.entry(message.split(':').next().unwrap_or_default()).or_default().push((workload, message));
    }

    for group in by_rule.into_values() {
        let (first, message) = group[0];
        let title = format!("its pods keep running, but could not be created again: {message}");
        let mut finding = Finding::new(codes::ARRIVAL_REFUSED, Outcome::Fail, first.clone(), title)
            .about([first.to_string().as_str(), "pods"])
            .affecting(group.iter().map(|(workload, _)| (*workload).clone()))
            .because("admission applies only to new pods, so the next rollout, drain or lost node would take the workload down")
            .remedy("change these workloads first, or in the same change");
        finding.impact = Some(Impact::AtRisk);
        results.findings.push(finding);
    }
    Ok(())
}

/// Says why a StatefulSet gets no pod, for which its simulated controller records no Event.
pub(super) fn explain_stateful_sets(
    comparison: &Comparison,
    seed: u64,
    results: &mut Results,
) -> Result<(), SimulationError> {
    for finding in results.findings.iter_mut().filter(|it| it.code == rules::codes::WORKLOAD_UNAVAILABLE) {
        let set = rules::harm::object_of(&comparison.after, &finding.object);
        let Some(set) = set.filter(|it| it.kind() == "StatefulSet" && it["status"]["replicas"].int() == 0)
        else {
            continue;
        };

        // The name of the revision becomes a label, for which it may be too long.
        let mut revisions =
            comparison.changed.stored().list("controllerrevisions.apps", Some(set.namespace()));
        let revision = revisions.find(|it| it.owners().any(|owner| owner.uid == set.uid()));
        let label = ["spec", "template", "metadata", "labels", "controller-revision-hash"];
        let set = set.clone().with(&label, revision.map_or("", ObjectExt::name));

        if let Some((_, message)) = rejections(&comparison.changed, &[&set], seed)?.pop_first() {
            finding.title = format!("cannot create its pods: {message}");
            finding.remedy =
                vec!["correct the pod template, or shorten a name that is too long for a label".to_owned()];
        }
    }
    Ok(())
}

/// Starts one pod of each changed CronJob on a further copy, because its schedule may not come round in the simulation.
pub(super) fn start_cron_jobs(
    plan: &Plan<'_>,
    comparison: &Comparison,
    seed: u64,
    results: &mut Results,
) -> Result<(), SimulationError> {
    let mut edits = Edit::all(plan, comparison);
    edits.retain(|edit| edit.new.api_version() == "batch/v1" && edit.new.kind() == "CronJob");
    if edits.is_empty() {
        return Ok(());
    }

    let pod_name = |cron_job: &ObjectRef| format!("{}-manual", cron_job.name);
    let steps = edits.iter().map(|edit| {
        let pod = pod_of(edit.new).with(&["metadata", "name"], pod_name(&edit.name));
        let request = Request::create(&GroupVersionResource::new("", "v1", "pods"), pod);
        Step::new(edit.name.to_string(), Action::Send(Box::new(request))).at(BEGIN)
    });

    let state = &comparison.changed;
    let scenario =
        ScenarioBuilder::new("cron-jobs", "CronJobs are started").run_length(BEGIN + START).steps(steps);
    let after = state.after(&simulation::run_scenario(
        state,
        scenario,
        &Settings::default(),
        seed,
        &RecordOptions::default(),
    )?);

    for Edit { name, .. } in edits {
        let Some(pod) = after.stored().get("pods", &name.namespace, &pod_name(&name)) else { continue };

        if (pod.is_ready() || pod.phase() == "Succeeded")
            && refusal(plan, &comparison.after, pod).is_none()
            && simulation::unverified_placement(&after, pod).is_none()
        {
            results.seen.started.insert(name);
        }
    }
    Ok(())
}

/// Offers a pod of each workload to the API server of a copy as a dry run, and returns why it is rejected.
fn rejections(
    state: &InitialState,
    workloads: &[&Value],
    seed: u64,
) -> Result<BTreeMap<ObjectRef, String>, SimulationError> {
    if workloads.is_empty() {
        return Ok(BTreeMap::new());
    }

    let steps = workloads.iter().map(|workload| {
        let request = Request::create(&GroupVersionResource::new("", "v1", "pods"), pod_of(workload))
            .with(|options| options.dry_run = vec!["All".into()]);
        Step::new(ObjectRef::of(workload).to_string(), Action::Send(Box::new(request))).at(BEGIN)
    });
    let length = BEGIN + Step::PATIENCE + Duration::from_secs(workloads.len() as u64);
    let scenario = ScenarioBuilder::new("admission", "New pods are offered").run_length(length).steps(steps);
    let run =
        simulation::run_scenario(state, scenario, &Settings::default(), seed, &RecordOptions::default())?;

    let rejected = workloads.iter().zip(run.steps).filter_map(|(workload, step)| {
        let failure = step.failure?;
        let message = failure.split_once("is forbidden: ").map_or(failure.as_str(), |(_, reason)| reason);

        // A replacement takes the place of a pod, so a quota that is merely full admits it.
        let is_only_full =
            message.starts_with("exceeded quota") && !is_over_quota(state, workload.namespace());
        (!is_only_full).then(|| (ObjectRef::of(workload), message.to_owned()))
    });
    Ok(rejected.collect())
}

fn is_over_quota(state: &InitialState, namespace: &str) -> bool {
    state.stored().list("resourcequotas", Some(namespace)).any(|quota| {
        let amount = |quantity: &Value| Quantity::of(quantity).unwrap_or_default();
        let status = &quota["status"];
        status["hard"].entries().any(|(name, hard)| amount(&status["used"][name.as_str()]) > amount(hard))
    })
}

/// Returns the pod that the controller of a workload would create.
fn pod_of(workload: &Value) -> Value {
    let template = template_of(workload);
    let mut pod = value!({"apiVersion": "v1", "kind": "Pod", "metadata": &template["metadata"], "spec": &template["spec"]});
    pod.set(&["metadata", "namespace"], workload.namespace());
    pod.set(&["metadata", "generateName"], format!("{}-", workload.name()));

    for claim in workload["spec"]["volumeClaimTemplates"].items() {
        pod.push(
            &["spec", "volumes"],
            value!({"name": claim.name(), "persistentVolumeClaim": {"claimName": claim.name()}}),
        );
    }
    pod
}
