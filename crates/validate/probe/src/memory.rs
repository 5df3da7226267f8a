//! The memory of `--remember`: which targets have passed before.

use crate::codes;
use crate::{ProbeFinding, ProbeResult, Target};
use report::Outcome;
use std::collections::BTreeSet;
use std::fmt;

/// The names of the targets that have passed in any run. As text, it has one name per line.
#[derive(Clone, Debug, Default)]
pub struct Memory(BTreeSet<String>);

impl Memory {
    pub fn parse(text: &str) -> Self {
        Self(text.lines().map(str::to_owned).collect())
    }

    /// Fails each route that has passed before, and now returns a status such as 404. On its own, that status would pass.
    pub fn fail_lost_routes(&self, targets: &[Target], results: &mut [ProbeResult]) {
        for (target, result) in targets.iter().zip(results) {
            if let Some(status) = doubtful_status(target, result)
                && self.0.contains(&target.to_string())
            {
                result.add_finding(
                    codes::SERVER_ANSWER,
                    format!("query failed: the server returned HTTP {status}"),
                );
            }
        }
    }

    /// Adds the targets that pass, and turns the failures of those that have never passed into warnings.
    pub fn apply(&mut self, targets: &[Target], results: &mut [ProbeResult]) {
        for (target, result) in targets.iter().zip(results) {
            let name = target.to_string();
            let has_passed_before = self.0.contains(&name);
            if result.has_passed() && doubtful_status(target, result).is_none() {
                self.0.insert(name);
            }

            let status = result.http_status;
            for found in result.findings.iter_mut().filter(|found| found.outcome == Outcome::Fail) {
                if has_passed_before {
                    found.title = format!("{} (this target passed in an earlier run)", found.title);
                } else if target.http.route.is_none() || !is_outage(found, status) {
                    found.outcome = Outcome::Warn;
                }
            }
        }
    }
}

impl fmt::Display for Memory {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|name| writeln!(out, "{name}"))
    }
}

/// Returns the status of a route that passes only because an application may have nothing to GET at that path.
pub(crate) fn doubtful_status(target: &Target, result: &ProbeResult) -> Option<u16> {
    let path_match = target.http.route?;
    result.http_status.filter(|status| path_match.tolerates(*status) && !matches!(status, 401 | 403))
}

/// Returns whether no application responded, which is a failure of a route whatever its past.
fn is_outage(found: &ProbeFinding, status: Option<u16>) -> bool {
    match found.code {
        codes::SERVER_NAME_UNKNOWN | codes::SERVER_UNREACHABLE | codes::SERVER_TLS | codes::SERVER_SILENT => {
            true
        }
        codes::SERVER_ANSWER => matches!(status, None | Some(502..=504)),
        _ => false,
    }
}
