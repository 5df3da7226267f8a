//! The decision and the gaps behind it, in the terminal.

use super::page::{BOLD, DIM, PLAIN, Page, colour_of};
use crate::write::gaps::{Gaps, HOW_TO_ACCEPT, Limits};
use crate::write::runbook;
use crate::{Decision, Outcome, Report};

impl Page {
    /// Writes the decision with a line for each assumption, and the maintenance window of an upgrade.
    pub(super) fn decision(&mut self, report: &Report) {
        let outcome = match report.decision {
            None => return,
            Some(Decision::Go) => Outcome::Pass,
            Some(Decision::NoGo) => Outcome::Fail,
            Some(Decision::Unknown) => Outcome::Error,
        };
        let style = format!("{BOLD};{}", colour_of(outcome));
        self.wrapped(&self.paint(&style, "Decision: "), &style, &report.decision_clauses().join("\n"));

        if let Some(window) = runbook::window(report).filter(|_| report.change().is_none()) {
            self.wrapped("", PLAIN, &window);
        }
    }

    /// Writes the open gaps as a paragraph, and then lines for the others.
    pub(super) fn open_and_accepted_gaps(&mut self, report: &Report, limits: Limits) {
        let gaps = Gaps::of(report, limits);

        if !gaps.open.is_empty() {
            self.wrapped("", BOLD, "Open gaps:");
        }
        for gap in &gaps.open {
            self.wrapped("- ", BOLD, &gap.heading);
            self.wrapped("  ", PLAIN, gap.reason);
            self.wrapped("  affects: ", PLAIN, &gap.affects);
            if let Some(remedy) = gap.remedy {
                self.step("  help: ", remedy);
            }
        }
        if let Some(names) = &gaps.others {
            self.wrapped(gaps.label_of_others(), PLAIN, names);
        }

        if let Some(example) = &gaps.example {
            self.wrapped("", DIM, HOW_TO_ACCEPT);
            self.line(&format!("  {example}"));
            self.gap();
        }
        for entry in &gaps.accepted {
            self.wrapped("Accepted: ", PLAIN, entry);
        }
    }
}
