//! Runs the checks after a change, and keeps the findings that it causes.

use super::apply::Comparison;
use super::plan::Plan;
use super::results::{Doubt, Results};
use super::rollouts::WITH_PODS;
use super::{effects, hooks, limitations, missing};
use crate::references::Graph;
use object::{CollectMap, ObjectExt, Time, Value};
use report::{Chapter, Code, Finding, Fix, ObjectRef, Outcome};
use rules::codes;
use rules::{GracePeriods, Parameters};
use scenario::simulation::{self, RuleComparison, affected_objects};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// Findings about a Service, route or webhook whose pods are not Ready.
const NOT_SERVING: [Code; 4] =
    [codes::ROUTE_NO_ENDPOINTS, codes::SERVICE_NO_ENDPOINTS, codes::SERVICE_UNAVAILABLE, codes::WEBHOOK_DOWN];

pub(super) fn judge(
    plan: &Plan<'_>,
    comparison: &Comparison,
    today: Time,
    parameters: &Parameters,
    results: &mut Results,
    chapter: &mut Chapter,
) {
    let Comparison { after, changed, control, reached, unplaced, .. } = comparison;
    let manifests = plan.manifests();
    let graph = Graph::of(manifests.iter().chain(&plan.given));
    let known = simulation::findings(control, parameters).into_iter();
    let known: BTreeMap<String, Outcome> =
        known.map(|finding| (finding.identity, finding.outcome)).collect_map();

    // The pods of a CronJob are new in the control run too.
    let replaced = effects::replaced_pods(comparison);
    for (workload, reason) in unplaced {
        if reached.contains(workload) || replaced.contains_key(workload) {
            results.doubt(Doubt::Essential, workload.clone(), reason);
        }
    }

    let findings = with_new_certificates(after, &manifests, today, parameters);
    let not_simulated = limitations::not_simulated(&findings, &manifests, changed.made_nodes() == 0);

    for mut finding in findings {
        let objects = affected_objects(after, &finding);
        let mut evidence = finding.evidence.iter().filter_map(|evidence| evidence.object.as_ref());
        let is_about_change =
            !objects.is_disjoint(reached) || evidence.any(|object| reached.contains(object));
        if !known.contains_key(&finding.identity) && breaks_call(&finding, comparison) {
            finding.outcome = Outcome::Fail;
        }
        for object in objects.intersection(reached).filter(|_| !is_symptom(&finding)) {
            results.causes.entry(object.clone()).or_insert_with(|| finding.title.clone());
        }

        // Pods may run for months without an object that they need only to start.
        let blocks_restart = missing::misses_object(&finding)
            && objects.iter().any(|object| reached.contains(object) && replaced.contains_key(object));
        let is_known = known.get(&finding.identity).is_some_and(|before| *before >= finding.outcome);

        // A warning about another object may only have become visible.
        if is_known && !blocks_restart
            || !is_about_change && finding.outcome != Outcome::Fail
            || comparison.stuck_hook.as_ref().is_some_and(|(hook, _)| objects.contains(hook))
            || depends_on_placement(&finding, &objects, comparison)
            || simulation::is_about_assumed(changed, &finding)
        {
            continue;
        }

        let is_failure = finding.outcome == Outcome::Fail;
        if follows_from_rejection(&finding, results) {
            results.explained.extend(objects.into_iter().filter(|_| is_failure));
            continue;
        }

        // What exists in the control run works there without the help of software that does not run.
        let is_new = objects.iter().all(|object| rules::harm::object_of(control, object).is_none());
        let subject = finding.owner.clone().unwrap_or_else(|| finding.object.clone());

        let lacking = not_simulated.get(&finding.identity).copied();
        let provided = || limitations::provided_at_run_time(&finding, &graph, is_new);

        if let Some(reason) = lacking.map(str::to_owned).or_else(provided) {
            let workloads =
                objects.into_iter().filter(|object| is_failure && WITH_PODS.contains(&object.kind.as_str()));
            for object in workloads.chain([subject]) {
                results.doubt(Doubt::NotSimulated, object, &reason);
            }
            continue;
        }

        if let Some(creator) = limitations::possible_creator(&finding, &graph).filter(|_| is_new) {
            finding.outcome = Outcome::Warn;
            finding
                .remedy
                .insert(0, format!("check whether {creator} creates the Secret, as its role allows"));
            results.doubt(
                Doubt::NotSimulated,
                subject,
                format!("it needs a Secret that {creator} may create"),
            );
        } else if finding.code == codes::ACCOUNT_MISSING {
            // Unless the input lists all ServiceAccounts, the simulated API server admits the pods; a real one does not.
            finding.outcome = Outcome::Fail;
        }

        if finding.outcome == Outcome::Fail {
            results.explained.extend(objects);
        }

        remove_command(&mut finding);

        let is_same = |known: &&mut Finding| {
            known.outcome == finding.outcome && missing::miss_the_same_object(known, &finding)
        };
        match results.findings.iter_mut().find(is_same) {
            Some(known) => known.affected.push(finding.owner.unwrap_or(finding.object)),
            None => results.findings.push(finding),
        }
    }

    if let Some((name, phase)) = &comparison.stuck_hook
        && let Some(hook) = plan.hooks.iter().find(|hook| hook.name() == *name)
    {
        let finding = hooks::failure(hook, phase, results.causes.get(name).map(String::as_str));
        results
            .findings
            .push(finding.remedy("correct the pod template of the hook, or make room for its pod"));
    }

    // The copy has settled, so a violation would outlast any grace period.
    let without_grace = parameters.clone().with_grace(GracePeriods::Off);
    let mut user_rules = RuleComparison::new(&without_grace, [control.clone()]);
    for finding in user_rules.caused(|| after.clone(), "new-manifests", "with the new manifests") {
        if limitations::needs_operator(&finding) {
            results.doubt(Doubt::NotSimulated, finding.object, limitations::NO_CONTROLLER);
        } else if !simulation::is_about_assumed(changed, &finding) {
            results.findings.push(finding);
        }
    }
    chapter.errors.extend(user_rules.take_errors());
}

/// The command would repair the simulated copy. In the real cluster, which lacks the change, a rollback could do harm.
fn remove_command(finding: &mut Finding) {
    let Some(fix) = finding.fix.take_if(|fix| fix.command.is_some()) else { return };

    let steps = fix.steps();
    finding.remedy.retain(|step| !steps.contains(step));

    let advice = finding.remedy.iter().find(|step| !step.starts_with("kubectl "));
    finding.fix = advice.map(|text| Fix { text: text.clone(), ..Fix::default() });
}

/// Returns the findings of all checks. The certificates in the manifests are judged `today`, because a chart may have
/// generated them long after the dump was taken.
fn with_new_certificates(
    after: &View,
    manifests: &[Value],
    today: Time,
    parameters: &Parameters,
) -> Vec<Finding> {
    let has_certificate = |object: &&Value| {
        object.kind() == "Secret"
            && ["data", "stringData"].iter().any(|map| !object[*map]["tls.crt"].is_null())
    };
    let secrets: BTreeSet<ObjectRef> = manifests.iter().filter(has_certificate).map(ObjectRef::of).collect();
    let is_about_them = |finding: &Finding| {
        let mut objects = finding.evidence.iter().filter_map(|evidence| evidence.object.as_ref());
        finding.code.starts_with("ROUTE_TLS_") && objects.any(|object| secrets.contains(object))
    };

    let mut findings = simulation::findings(after, parameters);
    if !secrets.is_empty() && today > after.now() {
        findings.retain(|finding| !is_about_them(finding));
        findings.extend(
            simulation::findings(&after.clone().at(today), parameters).into_iter().filter(is_about_them),
        );
    }
    findings
}

/// Returns whether a finding is about a call of a workload that ran before the change. The check only warns, because an address
/// may be unused, but breaking one that worked is rarely intended.
fn breaks_call(finding: &Finding, comparison: &Comparison) -> bool {
    let before = &comparison.before;
    let has_pods = |caller: &ObjectRef| {
        before.list_in("pods", &caller.namespace).any(|pod| rules::workload_of(before, pod) == *caller)
    };

    if finding.code == codes::POLICY_BLOCKS_NAMES {
        return rules::callers_without_dns(&comparison.after, &finding.object).iter().any(has_pods);
    }
    finding.code.starts_with("CALL_") && affected_objects(&comparison.after, finding).iter().any(has_pods)
}

/// Returns whether a finding only says that pods are missing, and not why.
fn is_symptom(finding: &Finding) -> bool {
    finding.caused_by.is_some() || finding.code == codes::WORKLOAD_ROLLOUT_STUCK
}

/// Returns whether a finding may only result from a pod that the simulation could not place.
fn depends_on_placement(finding: &Finding, objects: &BTreeSet<ObjectRef>, comparison: &Comparison) -> bool {
    let is_not_serving = NOT_SERVING.iter().any(|code| finding.code == *code);
    let namespaces = ["", finding.object.namespace.as_str()];

    !missing::misses_object(finding)
        && comparison.unplaced.keys().any(|workload| {
            objects.contains(workload)
                || is_not_serving
                    && (namespaces[1].is_empty() || namespaces.contains(&workload.namespace.as_str()))
        })
}

/// Returns whether a finding is about a reference to a rejected object, or about the pods of one.
fn follows_from_rejection(finding: &Finding, results: &Results) -> bool {
    // Evidence points to the missing object, or quotes a reference or an Event that names it.
    let is_separator = |c: char| !c.is_alphanumeric() && !"-.".contains(c);
    let is_named = |rejected: &ObjectRef| {
        finding.evidence.iter().any(|evidence| {
            evidence.object.as_ref().is_some_and(|it| it.kind == rejected.kind && it.name == rejected.name)
                || evidence.observed.split(is_separator).any(|word| word == rejected.name)
        })
    };
    let lacks_pods = limitations::PODS_MISSING.iter().any(|code| finding.code == *code)
        || finding.code == codes::WEBHOOK_DOWN;

    results.rejected().any(|rejected| {
        let places = [rejected.namespace.as_str(), finding.object.namespace.as_str()];
        (places[0] == places[1] || places.contains(&""))
            && (is_named(rejected) || lacks_pods && WITH_PODS.contains(&rejected.kind.as_str()))
    })
}
