//! The patches of a report, in the terminal.

use super::page::{BOLD, DIM, PLAIN, Page, colour_of};
use crate::{Fixes, Outcome};

impl Page {
    /// Says what the patches achieve and where they are.
    pub(super) fn fixes_in_brief(&mut self, fixes: &Fixes) {
        self.wrapped("Fixes: ", PLAIN, &fixes.summary);
        self.wrapped("       ", PLAIN, &fixes.tally());
    }

    /// Writes each patch with its diff and its command, and the findings that got none.
    pub(super) fn fixes(&mut self, fixes: &Fixes) {
        self.gap();
        self.fixes_in_brief(fixes);
        self.wrapped("       ", PLAIN, &fixes.downtime_sentence().unwrap_or_default());

        for patch in &fixes.patches {
            self.gap();
            self.wrapped("  ", BOLD, &format!("{}: {}", patch.object, patch.title));
            for (label, fact) in patch.facts() {
                self.wrapped(&format!("    {}: ", label.to_lowercase()), PLAIN, &fact);
            }

            for line in patch.diff.lines() {
                let style = match line.chars().next() {
                    Some('+') => colour_of(Outcome::Pass),
                    Some('-') => colour_of(Outcome::Fail),
                    _ => DIM,
                };
                self.line(&format!("    {}", self.paint(style, line)));
            }
            if let Some(command) = &patch.apply {
                self.step("    apply: ", command);
            }
        }

        self.gap();
        for unfixed in &fixes.unfixed {
            self.wrapped("  - ", PLAIN, &unfixed.to_string());
        }
    }
}
