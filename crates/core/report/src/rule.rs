//! The explanation that all findings of one code share.

use crate::{Code, Finding, ObjectRef};

/// Why the findings of a code matter and how to fix them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    pub code: Code,
    /// Why it matters. Empty if that depends on the finding.
    pub why: &'static str,
    /// The steps of the fix. `{name}` and `{namespace}` are replaced with those of the object.
    pub remedy: &'static [&'static str],
    /// A page of the Kubernetes documentation, or a URL. Empty if the page of the rule's check applies.
    pub source: &'static str,
    /// Whether the rule belongs to the drift stage, regardless of the stages of its check.
    pub is_drift: bool,
    /// The codes of its symptoms. A finding of this rule suppresses them on the objects that it affects.
    pub explains: &'static [Code],
}

impl Rule {
    pub const fn new(code: Code) -> Self {
        Self { code, why: "", remedy: &[], source: "", is_drift: false, explains: &[] }
    }

    /// Sets why it matters and the remedy.
    pub const fn matters(mut self, why: &'static str, remedy: &'static [&'static str]) -> Self {
        self.why = why;
        self.remedy = remedy;
        self
    }

    /// Sets the documentation page.
    pub const fn see(mut self, page: &'static str) -> Self {
        self.source = page;
        self
    }

    /// Assigns the rule to the drift stage.
    pub const fn drift(mut self) -> Self {
        self.is_drift = true;
        self
    }

    pub const fn explains(mut self, codes: &'static [Code]) -> Self {
        self.explains = codes;
        self
    }

    /// Creates a finding with the code's default outcome and the rule's reason and remedy.
    pub fn finding(&self, object: ObjectRef, title: impl Into<String>) -> Finding {
        let name = redact::name_argument(&object.name);
        let namespace = redact::shell_word(&object.namespace);
        // One pass: a name may itself contain `{namespace}`.
        let fill = |step: &&str| {
            let parts: Vec<String> =
                step.split("{name}").map(|part| part.replace("{namespace}", &namespace)).collect();
            parts.join(&name)
        };
        let remedy = self.remedy.iter().map(fill).collect();
        Finding { remedy, ..Finding::new(self.code, self.code.outcome(), object, title).because(self.why) }
    }
}
