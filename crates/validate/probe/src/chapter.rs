//! Turns probe results into a chapter of a report.

use crate::format::short;
use crate::result::{Phase, ProbeFinding, ProbeResult};
use crate::target::Target;
use report::duration::milliseconds;
use report::{Chapter, CheckResult, Finding, ObjectRef, Table};

/// The report layer of all probed servers.
pub(crate) const LAYER: &str = "dependencies";

/// The title of the table of facts that servers and devices report.
pub(crate) const FACTS_TABLE: &str = "Details";

/// Builds the chapter. `results` has one entry per target, in the same order.
pub fn chapter(targets: &[Target], results: &[ProbeResult]) -> Chapter {
    let columns = ["server"].into_iter().chain(Phase::ALL.map(Phase::as_str));
    let mut phases = Table::new("Duration of each phase", columns);
    let mut facts = Table::new(FACTS_TABLE, ["server", "details"]);
    let mut not_checked =
        Table::new("Not checked, because the user lacks a privilege", ["server", "what", "needs"]);
    let mut checks = Vec::new();

    for (target, result) in targets.iter().zip(results) {
        let name = target.to_string();
        let times = Phase::ALL.map(|phase| {
            let took =
                result.timings.iter().find(|(known, _)| *known == phase).map(|(_, time)| milliseconds(*time));
            let time = took.unwrap_or_default();
            if result.failed == Some(phase) { format!("✗ {time}") } else { time }
        });
        phases.rows.push([name.clone()].into_iter().chain(times).collect());

        let responses =
            result.response.iter().filter(|_| !target.query.is_empty() || target.expected.is_some());
        let details = responses
            .map(|response| format!("response {:?}", short(response)))
            .chain(result.facts.iter().cloned());
        let details: Vec<String> = details.collect();
        if !details.is_empty() {
            facts.rows.push(vec![name.clone(), details.join(", ")]);
        }

        for (what, grant) in &result.not_checked {
            not_checked.row([&name, what, grant]);
        }
        checks.push(check(&name, target, result));
    }

    let mut chapter = Chapter::of_checks("probe", "Probes", checks);
    let healthy =
        results.iter().filter(|result| result.findings.is_empty() && result.unknown.is_empty()).count();
    chapter.headline = format!("{healthy} of {} healthy", report::count_of(results.len() as u64, "server"));
    if !not_checked.rows.is_empty() {
        chapter.headline += &format!("; {} not checked", report::plural(not_checked.rows.len(), "item"));
    }
    chapter.tables.extend([phases, facts, not_checked].into_iter().filter(|table| !table.rows.is_empty()));
    chapter
}

pub(crate) fn finding(target: &Target, found: &ProbeFinding) -> Finding {
    finding_on(ObjectRef::new("", "Server", "", &target.to_string()), found)
}

pub(crate) fn finding_on(object: ObjectRef, found: &ProbeFinding) -> Finding {
    let mut finding = found.code.finding(object, found.title.clone());
    finding.outcome = found.outcome;
    finding
}

fn check(name: &str, target: &Target, result: &ProbeResult) -> CheckResult {
    CheckResult::new(name, LAYER, target.protocol.proves)
        .with_stages(["dependency"])
        .with_findings(result.findings.iter().map(|found| finding(target, found)))
        .with_errors(result.unknown.iter().cloned())
}
