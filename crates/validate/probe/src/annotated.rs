//! The probes that Services ask for in their annotations.

use crate::chapter::LAYER;
use crate::codes;
use crate::spec::{ProbeSpec, SecretResolver};
use report::{Chapter, CheckResult, Finding, ObjectRef, plural};
use view::View;

/// The Services with probe annotations. Different teams write them, so an invalid one does not affect the others.
#[derive(Clone, Debug, Default)]
pub struct AnnotatedServices {
    pub specs: Vec<ProbeSpec>,
    /// One finding for each Service that cannot be probed.
    invalid: Vec<Finding>,
}

impl AnnotatedServices {
    /// Reads the annotations, and resolves their references in order to validate them.
    pub fn find(view: &View, resolve: SecretResolver<'_>) -> Self {
        let mut found = Self::default();

        for service in view.list("services") {
            let Some(spec) = ProbeSpec::from_service(service) else { continue };
            match spec.and_then(|spec| spec.target(resolve).map(|_| spec)) {
                Ok(spec) => found.specs.push(spec),
                Err(error) => {
                    let title = redact::text(&format!("was not probed: {error}"));
                    let rule = codes::PROBE_ANNOTATION_INVALID.rule();
                    found.invalid.push(rule.finding(ObjectRef::of(service), title));
                }
            }
        }
        found
    }

    pub fn is_empty(&self) -> bool {
        self.specs.is_empty() && self.invalid.is_empty()
    }

    /// Adds a failed check for each Service that cannot be probed.
    pub fn report_invalid(&self, chapter: &mut Chapter) {
        if self.invalid.is_empty() {
            return;
        }

        chapter.checks.extend(self.invalid.iter().map(|finding| {
            CheckResult::new(&finding.object.to_string(), LAYER, "its probe annotations can be used")
                .with_findings([finding.clone()])
        }));
        chapter.headline += &format!("; {} not probed", plural(self.invalid.len(), "Service"));
        chapter.judge();
    }
}
