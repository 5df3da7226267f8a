//! Turns an action into a command, or into a sentence if the object's manager would undo the command.

use object::{ObjectExt, Value, json, value};
use report::{Action, Finding, Fix, ObjectRef, Rollback, count_of};
use view::managed_by::{self, Deployer};
use view::{Replicas, View};

use super::helm::{self, Release, WayBack};
use super::{in_words, resources};
use crate::codes;
use crate::format::kubectl;
use crate::settings::last_applied;

/// Where a lasting change to an object is made.
enum Manager<'a> {
    Kubectl,
    Helm(Release<'a>),
    /// Git or an operator, with a phrase that says where.
    Other(String),
}

impl<'a> Manager<'a> {
    fn of(object: &'a Value) -> Self {
        // A StatefulSet may own its PVCs, but never changes them.
        let is_of_set = view::is_controlled_by(object, "StatefulSet");
        if let Some(operator) = managed_by::operator(object).filter(|_| !is_of_set) {
            return Self::Other(format!(
                "through {operator}, which manages it and would undo a direct change"
            ));
        }

        match managed_by::deployer(object) {
            Some(Deployer::Helm { namespace: Some(namespace), name }) => {
                Self::Helm(Release { namespace, name })
            }
            // The output of `helm template` belongs to no release.
            Some(Deployer::Helm { .. }) | None => Self::Kubectl,
            Some(gitops) => {
                Self::Other(format!("in Git, and sync {gitops}, which would undo a direct change"))
            }
        }
    }

    /// Returns where to make a change, unless kubectl is right for it.
    fn place_for(object: &'a Value, patch: &Value) -> Option<String> {
        match Self::of(object) {
            Self::Kubectl => None,
            Self::Helm(_) if helm::is_changed_by_hand(object, patch) => None,
            Self::Helm(release) => Some(format!("in the values or the chart of {release}, and upgrade it")),
            Self::Other(place) => Some(place),
        }
    }
}

/// Returns the fix for an action, unless the cluster would not allow it.
pub(super) fn fix(view: &View, finding: &Finding, action: &Action) -> Option<Fix> {
    let mut fix = match action {
        Action::RollBack(rollback) => roll_back(view, rollback)?,
        Action::Restart { workload, reason } => restart(view, get(view, workload)?, reason)?,
        Action::Scale { workload, replicas } => scale(get(view, workload)?, *replicas),
        Action::Patch { object, patch: body, text } => patch(view, get(view, object)?, body, text),
        Action::RaiseLimit { pod, container, resource } => {
            resources::raise_limit(view, get(view, pod)?, container, resource)?
        }
        Action::Expand { claim } => resources::expand(view, get(view, claim)?)?,
        Action::Reapply { config, workload } => reapply(view, get(view, config)?, get(view, workload)?)?,
        Action::Delete { object, reason } => {
            let fix = with_command(format!("delete {object} {reason}"), kubectl("delete", object));
            if object.kind == "Job" { risking(fix, "its unfinished work is lost") } else { fix }
        }
        Action::Uncordon { node } => {
            let command = format!("kubectl uncordon {}", redact::name_argument(node));
            risking(with_command(format!("uncordon Node {node}"), command), "its maintenance may not be over")
        }
    };

    if let Action::Restart { workload, .. } | Action::Scale { workload, .. } = action {
        retry_rejected(view, finding, workload, &mut fix);
    }

    if matches!(action, Action::RollBack(_)) && finding.code == codes::POD_LOGS_ERRORS {
        fix.risk.get_or_insert_with(|| "the logged errors may be harmless".to_owned());
    }

    // With a masked word, a command would do something else.
    fix.command = fix.command.filter(|command| redact::free_text(command) == *command);
    Some(fix)
}

pub(super) fn get<'a>(view: &'a View, object: &ObjectRef) -> Option<&'a Value> {
    let (group, _) = schema::split_api_version(&object.api_version);
    view.get(&view.resource_of(group, &object.kind), &object.namespace, &object.name)
}

fn with_command(text: String, command: String) -> Fix {
    Fix { command: Some(command), text, risk: None }
}

pub(super) fn risking(fix: Fix, risk: &str) -> Fix {
    Fix { risk: Some(risk.to_owned()), ..fix }
}

/// Adds a step that must follow a fix.
fn then(fix: &mut Fix, text: &str, commands: &[String]) {
    fix.text.push_str(&format!(", then {text}"));

    if let Some(command) = &mut fix.command {
        command.push_str(&format!(" && {}", commands.join(" && ")));
    }
}

fn roll_back(view: &View, rollback: &Rollback) -> Option<Fix> {
    let Rollback { workload: named, revision, .. } = rollback;
    let workload = get(view, named).filter(|workload| !workload["spec"]["paused"].bool())?;

    let undo = with_command(
        format!("roll {named} back to revision {revision}"),
        kubectl(&format!("rollout undo --to-revision={revision}"), named),
    );
    let mut fix = match Manager::of(workload) {
        Manager::Kubectl => match rollback.changed_by.as_deref().filter(|manager| may_repeat(manager)) {
            // Another rollout of the same change can remove the pods that still work.
            Some(program) => in_words(format!(
                "make sure that {program} will not repeat its change, and then {}",
                undo.text
            )),
            None => undo,
        },
        Manager::Other(place) => in_words(format!("revert the change to {named} {place}")),
        Manager::Helm(release) => match release.way_back(view, rollback) {
            WayBack::OutsideHelm => undo,
            WayBack::Revision(number) => {
                let text = format!("roll {release} back to revision {number}");
                let fix = with_command(text, format!("{} {number}", release.command("rollback")));
                risking(fix, "this also reverts the release's other objects")
            }
            WayBack::Unknown => in_words(format!(
                "roll {release} back with `helm rollback`; `helm history` shows the revision before the change"
            )),
        },
    };

    if !workload["spec"]["volumeClaimTemplates"].is_empty() {
        fix.risk
            .get_or_insert_with(|| "an older version may not read data that a newer one wrote".to_owned());
    }
    replace_stuck_pods(view, workload, &mut fix);
    Some(fix)
}

/// Returns whether a field manager may make its change again by itself. Only kubectl and Helm are known to write once and exit.
fn may_repeat(manager: &str) -> bool {
    !helm::is_kubectl(manager) && manager != "helm"
}

/// Returns whether a change to a workload's template replaces its pods.
pub(super) fn rolls_out(workload: &Value) -> bool {
    let spec = &workload["spec"];

    ["Deployment", "StatefulSet", "DaemonSet"].contains(&workload.kind())
        && !spec["paused"].bool()
        && spec["updateStrategy"]["type"] != "OnDelete"
        && spec["updateStrategy"]["rollingUpdate"]["partition"].int() == 0
}

fn restart(view: &View, workload: &Value, reason: &str) -> Option<Fix> {
    let named = ObjectRef::of(workload);

    // Helm and GitOps tools keep the annotation of a restart, but an operator may have its own order for the pods.
    if let Some(operator) = managed_by::operator(workload) {
        return Some(in_words(format!("restart {named} through {operator}, {reason}")));
    }
    if !rolls_out(workload) {
        return None;
    }

    let mut fix = with_command(format!("restart {named} {reason}"), kubectl("rollout restart", &named));
    let stops_first = workload.kind() == "StatefulSet" && Replicas::of(workload).desired == 1;
    if stops_first || workload["spec"]["strategy"]["type"] == "Recreate" {
        fix = risking(fix, "it is down until a new pod is Ready");
    }

    replace_stuck_pods(view, workload, &mut fix);
    Some(fix)
}

fn scale(workload: &Value, default: i64) -> Fix {
    let named = ObjectRef::of(workload);
    let applied = last_applied(workload).map(|applied| applied["spec"]["replicas"].int());
    let replicas = applied.filter(|replicas| *replicas > 0).unwrap_or(default);

    let text = format!("scale {named} to {}", count_of(replicas.unsigned_abs(), "replica"));
    let fix = match Manager::place_for(workload, &value!({"spec": {"replicas": replicas}})) {
        Some(place) => in_words(format!("{text} {place}")),
        None => with_command(text, kubectl(&format!("scale --replicas={replicas}"), &named)),
    };
    risking(fix, "it may have been stopped on purpose")
}

pub(super) fn patch(view: &View, object: &Value, patch: &Value, text: &str) -> Fix {
    let changes_pods = !patch["spec"]["template"].is_null();

    let mut fix = match Manager::place_for(object, patch) {
        Some(place) => in_words(format!("{text} {place}")),
        None if changes_pods && !rolls_out(object) => in_words(text.to_owned()),
        None => {
            let verb = format!("patch -p {}", redact::shell_word(&json::to_string(patch)));
            with_command(text.to_owned(), kubectl(&verb, &ObjectRef::of(object)))
        }
    };

    if changes_pods {
        replace_stuck_pods(view, object, &mut fix);
    }
    fix
}

fn reapply(view: &View, config: &Value, workload: &Value) -> Option<Fix> {
    let named = ObjectRef::of(config);
    let restart = restart(view, workload, "so that its pods read it")?;
    if !matches!(Manager::of(config), Manager::Kubectl) {
        return None;
    }

    let apply = format!("kubectl -n {} apply -f -", redact::shell_word(&named.namespace));
    let mut fix = with_command(
        format!("restore the last applied configuration of {named}"),
        format!("{} | {apply}", kubectl("apply view-last-applied", &named)),
    );

    then(&mut fix, &restart.text, &[restart.command?]);
    Some(risking(fix, "the manual changes to it are lost"))
}

/// A StatefulSet does not replace a pod that is not Ready (kubernetes.io, StatefulSets, "Forced rollback").
fn replace_stuck_pods(view: &View, workload: &Value, fix: &mut Fix) {
    let is_on_delete = workload["spec"]["updateStrategy"]["type"] == "OnDelete";
    if workload.kind() != "StatefulSet" && !is_on_delete {
        return;
    }

    let named = ObjectRef::of(workload);
    let mut commands = Vec::new();
    for pod in view.list_in("pods", workload.namespace()) {
        if !pod.is_ready() && !pod.is_deleting() && crate::workload::of_pod(view, pod) == named {
            commands.push(kubectl("delete --ignore-not-found", &ObjectRef::of(pod)));
        }
    }

    if !commands.is_empty() {
        then(fix, "delete the pods that are not Ready, which block the rollout", &commands);
    }
}

/// A controller whose pods were rejected waits up to 16 minutes before it tries again, even if the webhook is back.
fn retry_rejected(view: &View, finding: &Finding, server: &ObjectRef, fix: &mut Fix) {
    let rejected = match report::Code::parse(&finding.code) {
        Some(codes::WORKLOAD_WEBHOOK_DOWN) => std::slice::from_ref(&finding.object),
        Some(codes::WEBHOOK_DOWN) => &finding.affected,
        _ => return,
    };

    let mut commands = vec![kubectl("rollout status --timeout=2m", server)];
    for workload in rejected.iter().filter_map(|named| get(view, named)) {
        if rolls_out(workload)
            && Replicas::of(workload).ready == 0
            && managed_by::operator(workload).is_none()
        {
            commands.push(kubectl("rollout restart", &ObjectRef::of(workload)));
        }
    }

    if commands.len() > 1 {
        then(fix, "restart the workloads that have no pods", &commands);
    }
}
