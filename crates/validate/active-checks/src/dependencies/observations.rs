//! Turns the results of probes into observations, so that two runs can be compared.

use super::plan::{Plan, Probe, Target};
use super::records::proxy_doubt;
use super::runner::Visited;
use object::ObjectExt;
use probe::caller::CallResult;
use report::Outcome;
use rules::comparison::{Behavior, Observed, Subject};

pub(super) fn of(plan: &Plan<'_>, visited: &Visited<'_>) -> Vec<Observed> {
    let mut all = Vec::new();

    for (probe, result) in &visited.results {
        all.push(of_result(subject(probe), result).at(place(probe, probe.node.as_deref())));

        // The connection keeps its own observation, because a later refusal is still a regression.
        if let Some(reason) = proxy_doubt(plan, probe, result) {
            let server = Subject::Call(format!("the server behind {}", probe.url()));
            all.push(Observed::unknown(server, reason));
        }
    }

    for miss in &visited.missed {
        let visit = &plan.visits[miss.visit];
        let reason = format!("cannot be probed: {}", miss.reason);
        let observe = if miss.is_error { Observed::failed } else { Observed::unknown };

        for probe in &visit.probes {
            all.push(observe(subject(probe), &reason).at(place(probe, visit.template.node.as_deref())));
        }
    }

    for visit in visited.moved.iter().map(|at| &plan.visits[*at]) {
        let node = visit.template.node.as_deref().unwrap_or_default();
        let subject = Subject::Call(format!("probes from {}", visit.caller.workload));
        all.push(Observed::unknown(subject, &format!("the probe pod could not run on {node}")));
    }

    all.extend(plan.errors.iter().map(|error| Observed::failed(Subject::Call("calls".to_owned()), error)));
    all
}

fn of_result(subject: Subject, result: &CallResult) -> Observed {
    let failure = result.findings.iter().find(|finding| finding.outcome == Outcome::Fail);
    let first = result.findings.first().filter(|_| result.is_down);

    match (failure.or(first), result.http_status) {
        (Some(finding), _) => Observed::failed(subject, &finding.title),
        (None, Some(status)) => Observed::new(subject, Behavior::HttpStatus(status)).with_body(result.body),
        (None, None) if result.has_logged_in => Observed::new(subject, Behavior::LogsIn),
        (None, None) => Observed::new(subject, Behavior::Works),
    }
}

fn subject(probe: &Probe<'_>) -> Subject {
    match &probe.target {
        Target::Call => Subject::Call(format!("{} to {}", probe.call.caller.workload, probe.url())),
        Target::Port { subject, .. } => subject.clone(),
    }
}

fn place(probe: &Probe<'_>, node: Option<&str>) -> String {
    let mut words = Vec::from_iter(node.map(|node| format!("from {node}")));
    if let Target::Port { pod: Some(pod), .. } = probe.target {
        words.push(format!("to pod {} on {}", pod.name(), pod.node_name()));
    }
    words.join(" ")
}
