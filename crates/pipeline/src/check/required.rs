//! The resources without which a code of `--only` cannot be reported, although its check runs.

use super::{CheckOptions, Checks};
use report::{CheckResult, Draft, Gap, GapKind};
use std::collections::BTreeSet;
use view::View;

impl Checks<'_> {
    /// Returns the resources that must be readable even with a small role, because the flags are about them.
    pub(super) fn named_resources(&self) -> BTreeSet<String> {
        let CheckOptions { only, require_secrets, .. } = &self.options;

        let mut named: BTreeSet<&str> =
            only.iter().filter_map(|code| rules::find_rule(code)?.1.requires).collect();
        match require_secrets {
            Some(true) => named.insert("secrets"),
            Some(false) => named.remove("secrets"),
            None => false,
        };
        named.into_iter().map(str::to_owned).collect()
    }

    /// Records a gap for each selected code whose resource is missing, and skips a check that has no other code to report.
    pub(super) fn note_unchecked_codes(&self, view: &View, results: &mut [CheckResult], draft: &mut Draft) {
        let mut missing = self.named_resources();

        // An empty list is an answer, but the checks assume that a view without Nodes omits them.
        missing.retain(|name| {
            view.count(name.as_str()) == 0 && (name == "nodes" || view.listed(name.as_str()).is_err())
        });
        if self.options.without_secrets {
            missing.remove("secrets");
        }

        for result in results {
            let Some(check) = rules::find(&result.name) else { continue };

            let mut has_other_code = false;
            let mut skipped = None;
            for rule in self.names.iter().filter_map(|name| check.rule(name)) {
                let Some(resource) = rule.requires.filter(|resource| missing.contains(*resource)) else {
                    has_other_code = true;
                    continue;
                };

                let reason = format!("{} needs {resource}, and none were read", rule.code);
                result.gaps.push(Gap::new(GapKind::NotVerified, rule.code.as_str(), &reason));
                draft.is_partial = true;
                skipped = Some(reason);
            }

            if !has_other_code && skipped.is_some() {
                result.skipped = skipped;
                result.judge();
            }
        }
    }
}
