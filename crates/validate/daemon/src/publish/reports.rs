//! Converts a report to OpenReports (<https://openreports.io>) within a size budget, because reports have
//! filled etcd in other projects (aquasecurity/trivy-operator#2335). Summaries also count the omitted
//! results.

use crate::codes;
use crate::history::{checks_of, truncated};
use object::{Key, ObjectExt, OrderBy, Time, Value, json, value};
use report::{CheckResult, Finding, ObjectRef, Outcome, Report};
use std::collections::{BTreeMap, BTreeSet};

const BYTES_MAX: usize = 5 << 20;
const REPORT_BYTES_MAX: usize = 256 << 10;
const RESULTS_MAX: usize = 200;
/// Findings of further namespaces go to the ClusterReport.
const REPORTS_MAX: usize = 500;
/// The size of a stored Report without its results, including managed fields.
const HEAD_BYTES: usize = 2 << 10;
const CHARS_MAX: usize = 500;

/// Returns the content of each namespace's Report; the empty namespace stands for the ClusterReport. Results
/// in `before` are kept while their check has errors.
pub(super) fn of(report: &Report, before: &[&Value]) -> BTreeMap<String, Value> {
    let checks = checks_of(report);
    let found = checks.values().flat_map(|check| check.findings.iter().map(move |finding| (check, finding)));
    let identities: BTreeSet<&str> = found.clone().map(|(_, finding)| finding.identity.as_str()).collect();
    let is_unknown = |result: &&Value| {
        checks
            .get(result["policy"].str())
            .map_or(!report.problems.is_empty(), |check| !check.errors.is_empty())
            && result["result"].str() != "skip"
            && !identities.contains(result["properties"]["identity"].str())
    };

    let counted = found.filter(|(_, finding)| finding.counts());
    let mut all: Vec<(&str, Value)> = counted.flat_map(|(check, of)| results(check, of)).collect();

    for check in checks.values() {
        for unread in &check.not_given {
            let message =
                format!("{} were not read, so the rules that need them were skipped", unread.resource);
            let finding = Finding::new(codes::NOT_JUDGED, Outcome::Skip, ObjectRef::default(), message)
                .about([check.name.as_str(), &unread.resource]);
            all.push(("", result(check, &finding, &finding.object)));
        }
    }

    if let Some(coverage) = report.coverage.as_ref().filter(|coverage| !coverage.gaps.is_empty()) {
        let summary = Finding::new(codes::NOT_JUDGED, Outcome::Skip, ObjectRef::default(), &coverage.summary)
            .about(["coverage"]);
        all.push(("", result(&CheckResult::new("coverage", "coverage", ""), &summary, &summary.object)));
    }

    // A stored result stays while its check cannot tell whether the problem is gone.
    for stored in before {
        all.extend(
            stored["results"]
                .items()
                .iter()
                .filter(is_unknown)
                .map(|result| (stored.namespace(), result.clone())),
        );
    }

    fit_into_budget(all, &checks)
}

/// Groups results by namespace into the contents of Reports, and omits those that exceed the size limits.
fn fit_into_budget(
    mut all: Vec<(&str, Value)>,
    checks: &BTreeMap<String, CheckResult>,
) -> BTreeMap<String, Value> {
    // Errors come first, so they are never omitted.
    all.order_by_key(|(_, result)| {
        ["error", "skip", "fail", "warn"].iter().position(|of| *of == result["result"].str())
    });

    let mut groups: BTreeMap<&str, Vec<Value>> = BTreeMap::from([("", Vec::new())]);
    for (namespace, result) in all {
        let has_room = groups.len() < REPORTS_MAX || groups.contains_key(namespace);
        groups.entry(if has_room { namespace } else { "" }).or_default().push(result);
    }

    // Small Reports come first, so that their unused share of the budget goes to larger ones.
    let mut groups = Vec::from_iter(groups);
    groups.order_by_key(|(_, found)| found.len());

    let mut left = BYTES_MAX;
    let mut contents = BTreeMap::new();
    for (at, (namespace, found)) in groups.iter().enumerate() {
        let share = (left / (groups.len() - at)).min(REPORT_BYTES_MAX);
        let mut bytes = HEAD_BYTES;
        let mut results = Vec::new();
        for result in found.iter().take(RESULTS_MAX).cloned() {
            let size = stored_size(&result);
            if bytes + size > share {
                break;
            }
            bytes += size;
            results.push(result);
        }
        left -= bytes;

        let count = |outcome: Outcome| {
            let has_no_result = namespace.is_empty() && matches!(outcome, Outcome::Pass | Outcome::Skip);
            checks.values().filter(|check| has_no_result && check.outcome == outcome).count()
                + found.iter().filter(|result| result["result"].str() == outcome.as_str()).count()
        };
        let summary: Value = Outcome::WORST_FIRST
            .into_iter()
            .map(|of| (Key::new(of.as_str()), Value::from(count(of) as i64)))
            .collect();

        let limit = if results.len() < found.len() { results.len() } else { RESULTS_MAX } as i64;
        let content = value!({
            "source": "seaworthy", "summary": summary, "results": results.into_iter().collect::<Value>(),
            "configuration": {"limits": {"maxResults": limit, "statusFilter": ["fail", "warn", "error", "skip"]}},
        });
        contents.insert((*namespace).to_owned(), content);
    }

    contents
}

/// Returns a result's size in a JSON list. Go escapes `<`, `>` and `&` with six bytes each.
fn stored_size(result: &Value) -> usize {
    let text = json::to_string(result);
    text.len() + 5 * text.matches(['<', '>', '&']).count() + 1
}

/// Returns one result per namespace in which the finding affects an object of its kind.
fn results<'a>(check: &'a CheckResult, finding: &'a Finding) -> impl Iterator<Item = (&'a str, Value)> {
    let first = &finding.object;
    let mut objects = BTreeMap::from([(first.namespace.as_str(), finding.owner.as_ref().unwrap_or(first))]);
    for object in finding.affected.iter().filter(|object| object.kind == first.kind) {
        objects.entry(&object.namespace).or_insert(object);
    }
    objects.into_iter().map(|(namespace, object)| (namespace, result(check, finding, object)))
}

fn result(check: &CheckResult, finding: &Finding, object: &ObjectRef) -> Value {
    let severity = if finding.outcome == Outcome::Fail { "high" } else { "medium" };
    let mut result = value!({
        "source": "seaworthy", "category": check.layer.as_str(), "policy": check.name.as_str(), "rule": finding.code.as_str(),
        "result": finding.outcome.as_str(), "severity": severity, "message": truncated(&finding.title, CHARS_MAX),
        "properties": {"identity": finding.identity.as_str(), "remedy": truncated(&finding.remedy.join("\n"), CHARS_MAX)},
    });
    if !object.name.is_empty() {
        result.set(&["resources"], object::to_value(object).into_iter().collect::<Value>());
    }
    if let Some(since) = finding.since.as_deref().and_then(|since| Time::parse(since).ok()) {
        result.set(&["timestamp"], value!({"seconds": since.unix_seconds(), "nanos": 0}));
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::{Chapter, Draft, Source};

    #[test]
    fn a_result_stays_until_its_check_runs_again() {
        let stored = value!({"metadata": {"namespace": "shop"}, "results": [{"policy": "pod-health", "result": "fail"}]});
        for error in [Some("pods could not be listed".to_owned()), None] {
            let mut draft = Draft::new("check", Source::default());
            draft.chapters.push(Chapter::of_checks(
                "check",
                "",
                [CheckResult::new("pod-health", "", "").with_errors(error.clone())],
            ));
            assert_eq!(of(&draft.conclude(), &[&stored]).contains_key("shop"), error.is_some());
        }
    }

    #[test]
    fn a_finding_appears_once_in_each_namespace_that_it_affects() {
        let claim = |(namespace, name)| ObjectRef::new("v1", "PersistentVolumeClaim", namespace, name);
        let finding =
            Finding::new(rules::codes::CLAIM_DRIVER_MISSING, Outcome::Fail, claim(("bank", "a")), "pending")
                .affecting([("bank", "a"), ("shop", "b"), ("shop", "c")].map(claim))
                .affecting([ObjectRef::new("storage.k8s.io/v1", "StorageClass", "", "fast")]);
        let mut draft = Draft::new("check", Source::default());
        let check = CheckResult::new("volumes", "storage", "").with_findings([finding]);
        draft.chapters.push(Chapter::of_checks("check", "", [check]));
        let contents = of(&draft.conclude(), &[]);
        let actual = contents.iter().map(|(namespace, of)| {
            (namespace.as_str(), of["summary"]["fail"].int(), of["results"][0]["resources"][0]["name"].str())
        });
        assert_eq!(actual.collect::<Vec<_>>(), [("", 0, ""), ("bank", 1, "a"), ("shop", 1, "b")]);
    }

    #[test]
    #[ignore = "slow"]
    fn ten_thousand_unhealthy_pods_fit_the_size_limit_and_are_all_counted() {
        for namespaces in [1, 50, 10_000] {
            let finding = |at: usize| {
                let pod =
                    ObjectRef::new("v1", "Pod", &format!("team-{}", at % namespaces), &format!("pod-{at}"));
                Finding::new(rules::codes::POD_CRASH_LOOP, Outcome::Fail, pod, "ü".repeat(900))
                    .remedy("look ".repeat(200))
            };
            let check = CheckResult::new("pod-health", "compute", "").with_findings((0..10_000).map(finding));
            let mut draft = Draft::new("check", Source::default());
            draft.chapters.push(Chapter::of_checks(
                "check",
                "",
                [check.with_errors(["no events".to_owned()])],
            ));
            let contents = of(&draft.conclude(), &[]);
            let sizes: Vec<usize> =
                contents.values().map(|content| json::to_string(content).len() + 1_500).collect();
            assert!(sizes.iter().sum::<usize>() <= 5 << 20 && sizes.iter().all(|size| *size <= 256 << 10));
            assert_eq!(contents.values().map(|of| of["summary"]["fail"].int()).sum::<i64>(), 10_000);
            assert!(contents.values().all(|of| !of["results"].is_empty()));
            assert_eq!(contents[""]["results"][0]["result"].str(), "error");
        }
    }
}
