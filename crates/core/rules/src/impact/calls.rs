//! Follows the call graph from a finding about a Service or a call to the workloads and routes that it affects.

use std::collections::BTreeMap;

use object::{CollectMap, OrderBy};
use report::{CheckResult, Code, Finding, Impact, Note, ObjectRef, Outcome};

use crate::codes;
use crate::indexes::ViewIndexes;

/// With these codes, connections to a Service fail.
const SERVICE_DOWN: [Code; 4] = [
    codes::SERVICE_NO_ENDPOINTS,
    codes::SERVICE_PORT_UNSERVED,
    codes::SERVICE_SELECTS_NOTHING,
    codes::SERVICE_UNAVAILABLE,
];

const BROKEN_CALL: [Code; 5] = [
    codes::CALL_BLOCKED,
    codes::CALL_NO_ENDPOINTS,
    codes::CALL_NO_LOCAL_ENDPOINT,
    codes::CALL_PORT_MISSING,
    codes::CALL_SERVICE_MISSING,
];

/// What a failed call does to the caller's pods.
const SYMPTOMS: [Code; 4] =
    [codes::POD_CRASH_LOOP, codes::POD_INIT_STUCK, codes::POD_LOGS_ERRORS, codes::POD_NOT_READY];

fn is_any(finding: &Finding, codes: &[Code]) -> bool {
    codes.iter().any(|code| finding.code == *code)
}

pub(super) fn is_broken_call(code: Code) -> bool {
    BROKEN_CALL.contains(&code)
}

fn service_of(finding: &Finding) -> Option<&ObjectRef> {
    finding.affected.iter().find(|object| object.kind == "Service")
}

/// Replaces the callers' findings with notes if the Service has a finding of its own, whose consequences name them.
pub(super) fn drop_explained_calls(results: &mut [CheckResult]) {
    let findings = results.iter().flat_map(|result| &result.findings);
    let down: BTreeMap<ObjectRef, Outcome> = findings
        .filter(|finding| is_any(finding, &SERVICE_DOWN))
        .map(|finding| (finding.object.clone(), finding.outcome))
        .collect_map();

    for result in results {
        // A failure must not disappear behind a warning.
        let is_explained = |finding: &mut Finding| {
            let known = service_of(finding).and_then(|service| down.get(service));
            finding.code == codes::CALL_NO_ENDPOINTS
                && known.is_some_and(|outcome| *outcome >= finding.outcome)
        };
        let dropped: Vec<Finding> = result.findings.extract_if(.., is_explained).collect();

        for Finding { object, title, .. } in dropped {
            let text = format!("{object} {title} (another check reports the cause)");
            result.notes.push(Note::symptom(object, text));
            result.judge();
        }
    }
}

/// Sets the consequences and paths of findings about Services, calls and routes.
pub(super) fn follow(indexes: &ViewIndexes<'_>, findings: &mut [&mut Finding]) {
    for finding in findings.iter_mut() {
        let object = finding.object.clone();
        let service: Vec<String> = service_of(finding).map(ToString::to_string).into_iter().collect();

        if is_any(finding, &SERVICE_DOWN) {
            let affected = indexes.calls().affected_by_services(std::slice::from_ref(&object));
            let names = affected.names(&object.namespace);

            finding.consequences.extend(names.map(|names| format!("this affects {names}")));
            affected.add_paths(finding, &[]);
        } else if is_any(finding, &BROKEN_CALL) {
            let affected = indexes.calls().affected_by_workload(&object);
            let names = affected.names(&object.namespace);
            let verb = if finding.outcome == Outcome::Fail { "affects" } else { "may affect" };

            finding
                .consequences
                .extend(names.map(|names| format!("through {}, this {verb} {names}", object.name)));
            affected.add_paths(finding, &service);
            if finding.paths.is_empty() {
                finding.paths.push([vec![object.to_string()], service].concat());
            }
        } else if ["Ingress", "HTTPRoute"].contains(&&*object.kind)
            && finding.impact == Some(Impact::Outage)
            && finding.caused_by.is_none()
            && !service.is_empty()
        {
            finding.paths.push([vec![object.to_string()], service].concat());
        }
    }
}

/// Makes one entry of the calls that fail for the same reason, and of the caller's problems that a failed call explains.
pub(super) fn link(findings: &mut [&mut Finding]) {
    findings.order_by_key(|finding| std::cmp::Reverse(finding.outcome));

    let mut first: BTreeMap<(String, ObjectRef), String> = BTreeMap::new();
    let mut failed: BTreeMap<ObjectRef, String> = BTreeMap::new();

    for finding in findings.iter_mut().filter(|finding| is_any(finding, &BROKEN_CALL)) {
        // Each caller needs its own rule or its own port.
        let is_of_server = !is_any(finding, &[codes::CALL_BLOCKED, codes::CALL_PORT_MISSING]);
        if let Some(service) = service_of(finding).filter(|_| is_of_server).cloned() {
            let cause =
                first.entry((finding.code.clone(), service)).or_insert_with(|| finding.identity.clone());
            if *cause != finding.identity {
                finding.caused_by.get_or_insert_with(|| cause.clone());
            }
        }

        if finding.outcome == Outcome::Fail && finding.caused_by.is_none() {
            failed.entry(finding.object.clone()).or_insert_with(|| finding.identity.clone());
        }
    }

    for finding in findings.iter_mut().filter(|finding| is_any(finding, &SYMPTOMS)) {
        if let Some(cause) = failed.get(finding.owner.as_ref().unwrap_or(&finding.object)) {
            finding.caused_by.get_or_insert_with(|| cause.clone());
        }
    }
}
