//! The summary of results by layer.

use crate::chapter::tally;
use crate::{CheckResult, Outcome};

/// The result of one layer. Each finding is counted once.
pub struct Area<'a> {
    pub layer: &'a str,
    /// The name of the worst outcome.
    pub class: &'static str,
    pub text: String,
}

/// Summarizes checks by layer, in the order of the checks.
pub fn areas(checks: &[CheckResult]) -> Vec<Area<'_>> {
    let mut layers: Vec<&str> = Vec::new();
    for check in checks {
        if !layers.contains(&check.layer.as_str()) {
            layers.push(&check.layer);
        }
    }
    layers.into_iter().map(|layer| area(checks, layer)).collect()
}

fn area<'a>(checks: &[CheckResult], layer: &'a str) -> Area<'a> {
    let checks = || checks.iter().filter(|check| check.layer == layer);
    let counted = || checks().flat_map(|check| &check.findings).filter(|finding| finding.counts());
    let mut parts = tally(counted());
    let has_errors = checks().any(|check| !check.errors.is_empty());
    parts.extend(has_errors.then(|| "incomplete".to_owned()));
    let worst = counted().map(|finding| finding.outcome).chain(has_errors.then_some(Outcome::Error)).max();
    let (outcome, text) = match worst {
        Some(outcome) => (outcome, parts.join(", ")),
        None if checks().all(|check| check.skipped.is_some()) => {
            (Outcome::Skip, "nothing to check".to_owned())
        }
        None => (Outcome::Pass, "no problems".to_owned()),
    };
    Area { layer, class: outcome.as_str(), text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Finding, ObjectRef};

    #[test]
    fn a_finding_of_several_stages_is_counted_once() {
        let mut finding =
            Finding::unregistered("A", Outcome::Warn, ObjectRef::new("v1", "Pod", "a", "b"), "");
        finding.stages = vec!["provisioning".to_owned(), "drift".to_owned()];
        let checks = [
            CheckResult::new("a", "storage", "").with_findings([finding]),
            CheckResult::new("b", "storage", "").with_errors(["forbidden".to_owned()]),
            CheckResult::new("c", "compute", ""),
        ];
        let areas: Vec<_> = areas(&checks).into_iter().map(|area| (area.class, area.text)).collect();
        assert_eq!(
            areas,
            [("error", "1 warning, incomplete".to_owned()), ("pass", "no problems".to_owned())]
        );
    }
}
