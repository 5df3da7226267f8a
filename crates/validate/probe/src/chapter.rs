//! What was learnt of servers, as a chapter of a report.

use crate::format::short;
use crate::result::{Found, Phase, Seen};
use crate::target::Target;
use report::{Chapter, CheckResult, Finding, ObjectRef, Table};
use std::time::Duration;

/// The layer to which servers belong.
pub(crate) const LAYER: &str = "dependencies";

/// The table of what servers and devices say.
pub(crate) const SAID: &str = "What they say of themselves";

/// Makes a chapter of what was learnt of each target.
pub fn chapter(targets: &[Target], seen: &[Seen]) -> Chapter {
    let columns = ["server"].into_iter().chain(Phase::ALL.map(Phase::as_str));
    let mut phases = Table::new("How long each phase took", columns);
    let mut facts = Table::new(SAID, ["server", "says"]);
    let mut checks = Vec::new();
    for (target, seen) in targets.iter().zip(seen) {
        let name = target.to_string();
        let times = Phase::ALL.map(|phase| {
            let took =
                seen.timings.iter().find(|(known, _)| *known == phase).map(|(_, time)| milliseconds(*time));
            let time = took.unwrap_or_default();
            if seen.failed == Some(phase) { format!("✗ {time}") } else { time }
        });
        phases.rows.push([name.clone()].into_iter().chain(times).collect());
        let asked = seen.answer.iter().filter(|_| !target.question.is_empty() || target.expected.is_some());
        let says =
            asked.map(|answer| format!("answered {:?}", short(answer))).chain(seen.facts.iter().cloned());
        let says: Vec<String> = says.collect();
        if !says.is_empty() {
            facts.rows.push(vec![name.clone(), says.join(", ")]);
        }
        checks.push(check(&name, target, seen));
    }
    let mut chapter = Chapter::of_checks("probe", "What was asked", checks);
    let well = seen.iter().filter(|seen| seen.found.is_empty() && seen.unknown.is_empty()).count();
    chapter.headline = format!("{well} of {} well", crate::format::counted(seen.len() as u64, "server"));
    chapter.tables.extend([phases, facts].into_iter().filter(|table| !table.rows.is_empty()));
    chapter
}

/// Makes a finding of something that is wrong with a server.
pub(crate) fn finding(target: &Target, found: &Found) -> Finding {
    finding_on(ObjectRef::new("", "Server", "", &target.to_string()), found)
}

pub(crate) fn finding_on(object: ObjectRef, found: &Found) -> Finding {
    found.rule.finding(found.outcome, object, found.title.clone())
}

fn check(name: &str, target: &Target, seen: &Seen) -> CheckResult {
    CheckResult::new(name, LAYER, target.protocol.proves)
        .with_findings(seen.found.iter().map(|found| finding(target, found)))
        .with_errors(seen.unknown.iter().cloned())
}

fn milliseconds(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1000.0)
}
