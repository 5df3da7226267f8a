//! Compares declarations with running objects, and reports one finding per object that differs.

use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use report::{CheckResult, Code, Finding, ObjectRef, ResourceCount};
use view::View;

use crate::codes;
use crate::declared::{desired_state, in_namespace};
use crate::fields::{Difference, differences};
use crate::normalizer::{NormalizeError, Normalizer, ResourceInfo, resource_of};
use crate::{Declaration, machines, policies, rbac};

// The rules, most severe first. docs/guides/drift.md describes them.

/// The maximum number of fields in a title.
const NAMED_MAX: usize = 3;

/// Compares declarations with the objects of a cluster.
pub fn compare(declared: &[Declaration], running: &View) -> CheckResult {
    let normalizer = Normalizer::of(running);
    let mut findings = Vec::new();
    let mut checked: BTreeMap<String, usize> = BTreeMap::new();
    // The objects that could not be looked up, and those that could not be normalized.
    let mut unknown = ByReason::new();
    let mut as_written = ByReason::new();

    for declaration in declared {
        let object = &declaration.object;
        let Some(kind) = resource_of(running, object) else {
            let reason =
                format!("the cluster does not serve kind {} in {}", object.kind(), object.api_version());
            unknown.entry(reason).or_default().push(object.full_name());
            continue;
        };
        let object = &in_namespace(running, &kind, object);
        if object.name().is_empty() || running.namespace().is_some_and(|only| is_elsewhere(object, only)) {
            continue;
        }

        let resource = kind.resource.group_resource();
        let Some(found) = running.get(&resource, object.namespace(), object.name()) else {
            match running.readable_in(&resource, object.namespace()) {
                Ok(()) if declaration.is_snapshot && machines::may_be_gone(running, object) => {}
                Ok(()) => findings.extend(gone(declaration, object)),
                Err(unread) => {
                    let reason = format!("{resource} could not be read: {}", unread.reason);
                    unknown.entry(reason).or_default().push(object.full_name());
                }
            }
            continue;
        };

        *checked.entry(resource.to_string()).or_default() += 1;
        let found = &*normalizer.normalize_running(found);
        let stored = stored(&normalizer, declaration, object, &kind, found).unwrap_or_else(|reason| {
            as_written.entry(reason.to_string()).or_default().push(ObjectRef::of(object).to_string());
            object.clone()
        });
        let differences = differences(declaration, &stored, found, running);
        findings.extend(changed(declaration, &stored, found, &differences));
    }

    let notes = summarize(&as_written).map(|(objects, reason)| {
        format!(
            "{objects}: compared without defaults, because the API server would reject the manifest: {reason}"
        )
    });
    CheckResult::new("drift", "drift", "live objects match their manifests")
        .with_stages(["drift"])
        .with_errors(summarize(&unknown).map(|(objects, reason)| format!("{objects}: {reason}")))
        .with_notes(notes)
        .with_looked_at(
            checked.into_iter().map(|(resource, count)| ResourceCount::new(resource, count).judged()),
        )
        .with_findings(findings)
}

/// Object names, grouped by a message.
type ByReason = BTreeMap<String, Vec<String>>;

/// Returns, for each message, the first name with a count of the others, and the message.
fn summarize(reasons: &ByReason) -> impl Iterator<Item = (String, &str)> {
    reasons.iter().map(|(reason, names)| (report::abbreviate(names, 1), reason.as_str()))
}

fn is_elsewhere(object: &Value, only: &str) -> bool {
    !object.namespace().is_empty() && object.namespace() != only
}

/// Returns a declared object in its stored form.
fn stored(
    normalizer: &Normalizer,
    declaration: &Declaration,
    object: &Value,
    kind: &ResourceInfo,
    running: &Value,
) -> Result<Value, NormalizeError> {
    if declaration.is_snapshot {
        Ok(object.clone())
    } else {
        normalizer.stored(&desired_state(object), kind, running)
    }
}

/// Creates a finding of the drift stage.
pub(crate) fn finding(code: Code, object: &Value, title: String) -> Finding {
    let mut finding = code.finding(ObjectRef::of(object), title);
    finding.stages = vec!["drift".to_owned()];
    finding
}

fn gone(declaration: &Declaration, object: &Value) -> Option<Finding> {
    // A Job with a TTL is expected to be deleted.
    if object.kind() == "Job" && !object["spec"]["ttlSecondsAfterFinished"].is_null() {
        return None;
    }
    let code = if policies::is_guard(object.kind()) { codes::POLICY_WEAKENED } else { codes::OBJECT_GONE };
    let verb = if declaration.is_snapshot { "exists in" } else { "is declared in" };
    let title = format!("not found in the cluster, but {verb} {}", declaration.location);
    Some(finding(code, object, title))
}

fn changed(
    declaration: &Declaration,
    stored: &Value,
    running: &Value,
    differences: &[Difference],
) -> Option<Finding> {
    if differences.is_empty() {
        return None;
    }
    let kind = running.kind();
    let right = rbac::widened(stored, running);
    let is_any = |applies: fn(&str, &Difference) -> bool| differences.iter().any(|of| applies(kind, of));
    let code = match &right {
        Some(_) => codes::RIGHTS_WIDENED,
        None if is_any(policies::is_weaker) => codes::POLICY_WEAKENED,
        None if is_any(policies::is_default) => codes::DEFAULT_CHANGED,
        None => codes::OBJECT_CHANGED,
    };
    let mut parts: Vec<String> =
        differences.iter().take(NAMED_MAX).map(|of| of.sentence(declaration.is_snapshot)).collect();
    if differences.len() > NAMED_MAX {
        parts.push(report::plural(differences.len() - NAMED_MAX, "more field"));
    }
    // A new permission is clearer than the list of changed fields.
    let mut title = right.unwrap_or_else(|| parts.join("; "));
    let mut writers: Vec<&str> = differences.iter().filter_map(|of| of.by.as_deref()).collect();
    writers.sort_unstable();
    writers.dedup();
    if !writers.is_empty() {
        title.push_str(&format!("; changed by {}", writers.join(", ")));
    }
    let found = finding(code, running, title).remedy(format!("compare with {}", declaration.location));
    Some(differences.iter().fold(found, |found, of| found.evidence(of.evidence.clone())))
}
