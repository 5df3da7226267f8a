//! Builds the findings of simulated and live upgrades.

use crate::codes;
use crate::outages::is_reported;
use crate::simulated::runner::{INVARIANTS, UNDISTURBED, violations};
use crate::{PlanStep, Release};
use object::{ObjectExt, Value};
use report::{Code, Evidence, Finding, Impact, ObjectRef, Outcome, plural};
use rules::harm::Outage;
use rules::property::{Subject, Violation};
use scenario::{FindingKind, LostField, Run, Unreadable};
use std::collections::{BTreeMap, BTreeSet};
use view::{Plurals, View};

/// The maximum number of lines of command output in a finding.
const LINES_MAX: usize = 20;

/// The violations, outages and failures of the control run, which has no upgrade.
pub(crate) struct ControlBaseline(BTreeSet<String>);

impl ControlBaseline {
    pub(crate) fn of(run: &Run) -> Self {
        let broken = [UNDISTURBED].into_iter().chain(INVARIANTS).flat_map(|property| {
            violations(run, property).into_iter().map(move |of| format!("{property} {}", of.object))
        });
        let silent = run.outages.iter().map(|outage| outage.subject.object.to_string());
        let failed =
            run.result.findings.iter().map(|finding| format!("{:?} {}", finding.kind, finding.subject));
        Self(broken.chain(silent).chain(failed).collect())
    }

    /// Returns the violations of a property that the control run does not have.
    pub(crate) fn new_violations(&self, run: &Run, property: &str) -> Vec<Violation> {
        let mut broken = violations(run, property);
        broken.retain(|of| self.is_new(property, of));
        broken
    }

    pub(crate) fn is_new(&self, property: &str, violation: &Violation) -> bool {
        !self.0.contains(&format!("{property} {}", violation.object))
    }

    /// Returns the component crashes that the control run does not have.
    pub(crate) fn new_failures<'r>(&self, run: &'r Run) -> Vec<&'r scenario::Finding> {
        let is_new = |of: &&scenario::Finding| !self.0.contains(&format!("{:?} {}", of.kind, of.subject));
        failures(run).filter(is_new).collect()
    }

    /// Returns the outages to report: those that the control run does not have.
    pub(crate) fn new_outages(&self, outages: &[Outage]) -> Vec<Outage> {
        let is_new = |of: &&Outage| is_reported(of) && !self.0.contains(&of.subject.object.to_string());
        outages.iter().filter(is_new).cloned().collect()
    }
}

/// Returns the component crashes of a run.
pub(crate) fn failures(run: &Run) -> impl Iterator<Item = &scenario::Finding> {
    run.result.findings.iter().filter(|finding| finding.kind == FindingKind::ProgramFailed)
}

/// Returns the log of a failed program.
fn log_of(failure: &scenario::Finding) -> impl Iterator<Item = &str> {
    failure.exit.iter().flat_map(|exit| &exit.log).map(|line| line.trim_start_matches(' '))
}

fn is_go_panic(line: &str) -> bool {
    line.starts_with("panic: ")
}

/// Returns the panic line of a failed program, or else how it ended.
pub(crate) fn exit_reason(failure: &scenario::Finding) -> &str {
    if let Some(panic) = log_of(failure).find(|line| is_go_panic(line)) {
        return panic.split(" [recovered").next().unwrap_or(panic);
    }

    failure.exit.as_ref().map_or(&failure.message, |exit| &exit.summary)
}

/// Returns the finding for a component of the new version that crashes on the cluster's objects.
pub(crate) fn program_failed(
    failure: &scenario::Finding,
    culprits: Vec<ObjectRef>,
    release: &str,
) -> Finding {
    let name = failure.subject.trim_end_matches(|c: char| c == '-' || c.is_ascii_digit());
    let component = ObjectRef::new("", "Component", "", name);
    let named: Vec<String> = culprits.iter().map(ToString::to_string).collect();
    let by = if named.is_empty() { String::new() } else { format!(" because of {}", named.join(" and ")) };
    let title = format!("crashes in Kubernetes {release}{by}: {}", exit_reason(failure));
    let mut finding = Finding::new(codes::UPGRADE_PROGRAM_FAILS, Outcome::Fail, component, title)
        .affecting(culprits)
        .because("the component crashed on a copy of this cluster; while it is down, no workload is scaled, rolled out or repaired")
        .remedy(format!("upgrade to a patch version other than {release} that fixes the crash"));
    finding.impact = Some(Impact::Outage);
    if !named.is_empty() {
        finding = finding.remedy(format!("or change or delete {} before the upgrade", named.join(" and ")));
    }

    // Lines before a panic come from other threads. Without a panic, any line may matter.
    let first = log_of(failure).position(is_go_panic).unwrap_or(0);
    for line in log_of(failure).skip(first).filter(|line| !line.is_empty()) {
        finding = finding.evidence(Evidence::new("log", line));
    }
    finding
}

/// Returns the finding for a workload that a simulated upgrade restarts, with the write that caused it.
pub(crate) fn restarted(lost: &Violation, before: &View, run: &Run, release: &str) -> Finding {
    let Subject { kind, namespace, name, .. } = &lost.object;
    let is_it = |of: &ObjectRef| of.kind == **kind && of.namespace == **namespace && of.name == **name;
    let pods = before.list("pods").map(|pod| (pod, rules::workload_of(before, pod)));
    let own: Vec<(&Value, ObjectRef)> = pods.filter(|(_, workload)| is_it(workload)).collect();
    let left: BTreeSet<&str> = run.state.list("pods", Some(namespace)).map(ObjectExt::uid).collect();
    let gone = own.iter().filter(|(pod, _)| !left.contains(pod.uid()));
    let gone: Vec<ObjectRef> = gone.map(|(pod, _)| ObjectRef::of(pod)).collect();
    let object =
        own.first().map_or_else(|| ObjectRef::new("apps/v1", kind, namespace, name), |(_, of)| of.clone());
    let written =
        lost.evidence.first().and_then(|taken| taken.split_once(": ")).map_or("", |(_, taken)| taken);
    let mut finding = restarts(object, gone, own.len(), release, written);
    for written in &lost.evidence {
        finding = finding.evidence(Evidence::new("", written.clone()));
    }
    finding
}

/// Returns the finding for a workload that the rollback from `release` restarts.
pub(crate) fn restarted_by_rollback(lost: &Violation, release: Release) -> Finding {
    let Subject { kind, namespace, name, .. } = &lost.object;
    let object = ObjectRef::new("apps/v1", kind, namespace, name);
    let subject = object.to_string();
    let title = format!("a rollback from {release} restarts the pods, although the spec is unchanged");
    let mut finding = Finding::new(codes::UPGRADE_RESTARTS_PODS, Outcome::Warn, object, title)
        .about([&*subject, "rollback"])
        .because("the pods restart as soon as the old controllers run again")
        .remedy("upgrade to a patch version that does not restart the pods, instead of rolling back");
    finding.evidence.extend(lost.evidence.iter().map(|written| Evidence::new("", written.clone())));
    finding
}

fn restarts(object: ObjectRef, gone: Vec<ObjectRef>, of: usize, release: &str, written: &str) -> Finding {
    let colon = if written.is_empty() { "" } else { ": " };
    let title = format!(
        "the upgrade to {release} restarts {} of {}, although the spec is unchanged{colon}{written}",
        gone.len(),
        plural(of, "pod")
    );
    let mut finding = Finding::new(codes::UPGRADE_RESTARTS_PODS, Outcome::Fail, object, title)
        .affecting(gone)
        .because("the pods restart as soon as the control plane is upgraded, without a rollout or a drain that you started")
        .remedy(format!("upgrade to a patch version other than {release} that does not restart the pods"))
        .remedy("or upgrade the control plane in a maintenance window");
    finding.impact = Some(Impact::Degraded);
    finding
}

/// Returns a finding for each workload that lost pods although its spec is unchanged and their nodes were not
/// drained.
pub(crate) fn replaced(before: &View, after: &View, drained: &[String], release: Release) -> Vec<Finding> {
    let there: BTreeSet<&str> = after.list("pods").map(ObjectExt::uid).collect();
    let mut workloads: BTreeMap<ObjectRef, (Vec<ObjectRef>, usize)> = BTreeMap::new();
    for pod in before.list("pods").filter(|pod| !pod.is_deleting()) {
        let workload = rules::workload_of(before, pod);
        // These pods terminate and are deleted without any upgrade.
        if matches!(workload.kind.as_str(), "Pod" | "Job" | "CronJob") {
            continue;
        }
        let (gone, count) = workloads.entry(workload).or_default();
        *count += 1;
        let is_emptied = drained.iter().any(|node| pod.node_name() == node.as_str());
        if !there.contains(pod.uid()) && !is_emptied {
            gone.push(ObjectRef::of(pod));
        }
    }
    let spec = |view: &View, of: &ObjectRef| {
        let resource = Plurals::new().resource(schema::split_api_version(&of.api_version).0, &of.kind);
        view.get(&resource, &of.namespace, &of.name).map(|object| object["spec"].clone())
    };
    workloads
        .retain(|workload, (gone, _)| !gone.is_empty() && spec(before, workload) == spec(after, workload));
    let of = |(workload, (gone, count))| restarts(workload, gone, count, &release.to_string(), "");
    workloads.into_iter().map(of).collect()
}

/// Returns the finding for a violated invariant.
pub(crate) fn broken(property: &str, of: &Violation, step: &str) -> Finding {
    let Subject { kind, namespace, name, .. } = &of.object;
    let object = ObjectRef::new("", kind, namespace, name);
    let title = format!(
        "property {property} is violated in step \"{step}\": {} (allowed: {})",
        of.observed, of.allowed
    );
    let mut finding = Finding::new(codes::UPGRADE_BREAKS_RULE, Outcome::Fail, object, title)
        .about([property, kind, namespace, name])
        .because("two pods that use one volume or one StatefulSet identity at the same time can corrupt data")
        .remedy("make sure that a node is shut down before its Node object or its pods are force-deleted");
    finding.impact = Some(Impact::AtRisk);
    for written in &of.evidence {
        finding = finding.evidence(Evidence::new("", written.clone()));
    }
    finding
}

/// Returns a warning about Longhorn volumes with one replica. Longhorn keeps its PDB on the node of a last replica, unless its
/// drain policy allows the drain (longhorn/longhorn#12821).
pub(crate) fn last_replicas(view: &View) -> Option<Finding> {
    let policy = view.list("settings.longhorn.io").find(|setting| setting.name() == "node-drain-policy");
    let blocks = policy.is_none_or(|policy| policy["value"] == "block-if-contains-last-replica");
    let volumes = view.list("volumes.longhorn.io").filter(|volume| volume["spec"]["numberOfReplicas"] == 1);
    let volumes: Vec<ObjectRef> = volumes.map(ObjectRef::of).collect();
    let first = volumes.first().filter(|_| blocks)?.clone();
    let title = "has one replica, so Longhorn can block the drain of the node that stores it";
    let mut finding = Finding::new(codes::UPGRADE_DRAIN_BLOCKED, Outcome::Warn, first, title)
        .because("Longhorn's node-drain-policy is block-if-contains-last-replica; this was not simulated")
        .remedy("set numberOfReplicas to 2 or more, or change node-drain-policy");
    finding.impact = Some(Impact::AtRisk);
    Some(finding.affecting(volumes))
}

/// Returns the findings for objects and fields that the new version cannot read. `upgrade-readiness` reports
/// the same for known removals.
pub(crate) fn lost(unread: &Unreadable) -> Vec<Finding> {
    let objects = unread.objects.iter().map(|left| {
        let title = format!("{} cannot be read after the upgrade: {}", plural(left.count, "object"), left.why);
        Finding::new(rules::codes::UPGRADE_OBJECTS_LOST, Outcome::Fail, ObjectRef::new("", &left.what, "", ""), title)
            .about([left.api_version.as_str(), left.kind.as_str()])
            .because("the new API server cannot read, update or delete these objects")
            .remedy("before the upgrade, delete the objects or migrate them to an API version that the new version serves")
    });
    let fields = unread.fields.iter().map(|lost| {
        of_field(lost, rules::codes::UPGRADE_OBJECTS_LOST, "the new version drops")
            .because("the setting in this field has no effect after the upgrade")
            .remedy(format!(
                "before the upgrade, replace {} as the release notes of the new version describe",
                lost.field
            ))
    });
    objects.chain(fields).collect()
}

/// Returns the findings for objects and fields that a rollback loses.
pub(crate) fn rollback_losses(unread: &Unreadable, step: &str) -> Vec<Finding> {
    let objects = unread.objects.iter().map(|left| {
        let count = plural(left.count, "object");
        let title = format!("a rollback after step \"{step}\" loses {count}: {}", left.why);
        Finding::new(codes::UPGRADE_NO_WAY_BACK, Outcome::Warn, ObjectRef::new("", &left.what, "", ""), title)
    });
    let dropped = format!("a rollback after step \"{step}\" drops");
    let fields = unread.fields.iter().map(|lost| of_field(lost, codes::UPGRADE_NO_WAY_BACK, &dropped));
    let explain = |finding: Finding| {
        finding
            .because(
                "the old API server does not know this kind or field, so the data is gone after a rollback",
            )
            .remedy("do not use the new kind or field until you no longer need a rollback")
    };
    objects.chain(fields).map(explain).collect()
}

fn of_field(lost: &LostField, code: Code, who_drops: &str) -> Finding {
    let objects: Vec<ObjectRef> = lost.objects.iter().map(ObjectRef::of).collect();
    let title = match objects.as_slice() {
        [_] => format!("{who_drops} the field {}", lost.field),
        several => format!("{who_drops} the field {} of {} objects", lost.field, several.len()),
    };
    let object = match objects.as_slice() {
        [only] => only.clone(),
        _ => ObjectRef::new("", &lost.kind, "", ""),
    };
    Finding::new(code, Outcome::Warn, object, title).about([&*lost.kind, &*lost.field]).affecting(objects)
}

/// Returns the finding for a failed step of the plan. Lines of `why` after the first become evidence.
pub(crate) fn step_failed(step: &PlanStep, node: Option<&str>, message: &str) -> Finding {
    let object = match node {
        Some(node) => ObjectRef::new("v1", "Node", "", node),
        None => ObjectRef::new("", "Component", "", step.part.name()),
    };
    let mut lines = message.lines();
    let title = format!("upgrade to {} failed: {}", step.to, lines.next().unwrap_or_default());
    let mut finding = Finding::new(codes::UPGRADE_STEP_FAILED, Outcome::Fail, object, title)
        .because("the cluster stays partly upgraded until this step succeeds or is rolled back")
        .remedy("fix the cause of the error, then run this step again");
    for line in lines.take(LINES_MAX) {
        finding = finding.evidence(Evidence::new("output", line));
    }
    finding
}

/// Returns the finding for add-ons whose `back` steps failed.
pub(crate) fn undo_failed(addon: &PlanStep, step: &str, message: &str) -> Finding {
    let object = ObjectRef::new("", "Component", "", addon.part.name());
    let title = format!("rollback of the add-ons after step \"{step}\" failed: {message}");
    Finding::new(codes::UPGRADE_NO_WAY_BACK, Outcome::Warn, object, title)
        .because("after a rollback, the new add-ons would keep running on the old Kubernetes version")
        .remedy("correct the `back` steps of the addOns step in the plan, then rehearse again")
}
