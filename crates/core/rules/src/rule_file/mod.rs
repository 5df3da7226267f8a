//! Rules that are written in YAML and CEL: those of users, and the built-in rules for operators.
//!
//! `docs/reference/rule-files.md` describes the format. [`parse`] reads a file and compiles its expressions,
//! [`evaluate`] runs a rule on a view with the CEL [`functions`], and [`examples`] runs the tests of a file.
//! [`field_uses`], [`field_check`] and [`mistakes`] find the typos that would otherwise make a rule pass.
//! [`inputs`] and [`needs`] find the objects that a simulation must keep for a rule.

mod cluster;
mod evaluate;
mod examples;
mod expression;
mod field_check;
mod field_uses;
mod formula_check;
mod functions;
mod grace;
mod inputs;
mod join;
mod kind;
mod kind_guards;
mod mistakes;
mod needs;
mod parse;
mod path;
mod spelling;
mod states;
pub(crate) mod upgrade_data;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use document::DocumentError;
use object::Selector;
use report::{CheckResult, GapKind, Impact, NotGiven, Outcome, ResourceCount};
use view::View;

use crate::check::{Check, Layer, Stage};
use crate::indexes::ViewIndexes;
use crate::parameters::Parameters;
pub(crate) use cluster::{AddOnSettings, Gap};
pub(crate) use evaluate::{Extras, RuleResult};
use examples::Example;
pub use examples::TestResult;
use expression::{Expression, Template};
pub use field_check::FieldError;
use field_uses::FieldUse;
pub use formula_check::ScenarioKinds;
pub(crate) use grace::{DEFAULT_GRACE, GraceSettings};
use inputs::Inputs;
pub use kind::KindName;
pub(crate) use states::{Meaning, States, state_text};
use upgrade_data::DataFile;

/// The name that selects all rules of the user, as in `--only user-rules`.
pub const USER_RULES: &str = "user-rules";

/// The rules of some files. Cloning is cheap.
#[derive(Clone, Default)]
pub struct RuleSet {
    files: Vec<Arc<RuleFile>>,
}

struct RuleFile {
    name: String,
    text: String,
    rules: Vec<FileRule>,
    /// The kinds that the conventions for custom resources do not apply to.
    replaces_conventions: Vec<KindName>,
    states: Vec<States>,
    examples: Vec<Example>,
    upgrade_data: DataFile,
}

/// How long a requirement may be violated before it is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grace {
    None,
    /// The value of the parameter `operator-health.grace`.
    Default,
    Fixed(Duration),
}

/// One rule of a file.
#[derive(Debug)]
pub struct FileRule {
    pub code: String,
    /// What is true when the rule passes. May be empty.
    pub description: String,
    /// Why a violation matters. May be empty.
    pub why: String,
    pub severity: Outcome,
    pub layer: Layer,
    pub grace: Grace,
    /// The kinds of the objects that it checks.
    pub kinds: Vec<KindName>,
    pub file: String,
    pub line: usize,
    /// The documentation that the file names. May be empty.
    pub documentation: String,
    impact: Option<Impact>,
    /// Patterns with `*`. Empty for all namespaces.
    namespaces: Vec<String>,
    selector: Selector,
    checks_terminating: bool,
    variables: Vec<Expression>,
    when: Option<Expression>,
    require: Expression,
    since: Option<Expression>,
    message: Template,
    remedy: Vec<Template>,
    /// The other kinds that its expressions read, by the names that they use.
    related: BTreeMap<String, KindName>,
    /// What decides whether an object violates it.
    inputs: Inputs,
    /// The line that first names each kind.
    kind_lines: BTreeMap<KindName, usize>,
    /// The reads that the built-in schemas do not confirm, each with the line of its expression.
    field_uses: Vec<(usize, FieldUse)>,
    /// The types and statuses of conditions that are named, each with the line of its expression.
    condition_uses: Vec<(usize, FieldUse)>,
}

impl FileRule {
    /// Returns the source text of the requirement.
    pub fn require(&self) -> &str {
        &self.require.text
    }

    /// Returns the source text of the message.
    pub fn message(&self) -> &str {
        &self.message.text
    }

    /// Returns the source text of each step of the remedy.
    pub fn remedy(&self) -> Vec<&str> {
        self.remedy.iter().map(|step| step.text.as_str()).collect()
    }

    /// Returns what a reader of a live cluster must list for this rule; see [`KindName::to_read`].
    pub fn reads(&self) -> Vec<String> {
        let reads: BTreeSet<String> = self.all_kinds().map(KindName::to_read).collect();
        reads.into_iter().collect()
    }

    fn all_kinds(&self) -> impl Iterator<Item = &KindName> {
        self.kinds.iter().chain(self.related.values())
    }
}

/// The checks whose codes the documents of a file may use.
#[derive(Clone, Copy)]
pub(crate) struct Owners {
    pub(crate) of_rules: &'static Check,
    pub(crate) of_upgrade_data: &'static Check,
}

impl Owners {
    /// For the built-in files of one check.
    pub(crate) fn only(check: &'static Check) -> Self {
        Self { of_rules: check, of_upgrade_data: check }
    }
}

impl RuleSet {
    pub(crate) fn parse_for(name: &str, text: &str, owners: Owners) -> Result<Self, DocumentError> {
        Ok(Self { files: vec![Arc::new(parse::file(name, text, owners)?)] })
    }

    /// Adds the files of another set. A file whose text is already in this set is not added again.
    pub fn extend(&mut self, other: Self) {
        for file in other.files {
            if self.files.iter().all(|known| known.text != file.text) {
                self.files.push(file);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Returns the name and the text of each file.
    pub fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.iter().map(|file| (file.name.as_str(), file.text.as_str()))
    }

    pub fn rules(&self) -> impl Iterator<Item = &FileRule> {
        self.files.iter().flat_map(|file| &file.rules)
    }

    /// Returns each code once, in the order of the files.
    pub fn codes(&self) -> Vec<&str> {
        let mut seen = BTreeSet::new();
        self.rules().map(|rule| rule.code.as_str()).filter(|code| seen.insert(*code)).collect()
    }

    /// Returns the first rule with this code.
    pub fn rule(&self, code: &str) -> Option<&FileRule> {
        self.rules().find(|rule| rule.code == code)
    }

    /// Returns all kinds that the rules read.
    pub fn kinds(&self) -> BTreeSet<KindName> {
        let of_upgrades = self.upgrade_data().flat_map(DataFile::rules);
        self.rules().chain(of_upgrades).flat_map(FileRule::all_kinds).cloned().collect()
    }

    pub(crate) fn upgrade_data(&self) -> impl Iterator<Item = &DataFile> {
        self.files.iter().map(|file| &file.upgrade_data)
    }

    /// Like [`FileRule::reads`], for all rules.
    pub fn reads(&self) -> Vec<String> {
        let reads: BTreeSet<String> = self.kinds().iter().map(KindName::to_read).collect();
        reads.into_iter().collect()
    }

    /// Returns whether a file says that the conventions for custom resources do not apply to a kind.
    pub(crate) fn replaces_conventions(&self, view: &View, group: &str, kind: &str) -> bool {
        self.files
            .iter()
            .flat_map(|file| &file.replaces_conventions)
            .any(|name| name.matches_in(view, group, kind))
    }

    /// Returns the first entry of `states` for a kind.
    pub(crate) fn states(&self, view: &View, group: &str, kind: &str) -> Option<&States> {
        let mut all = self.files.iter().flat_map(|file| &file.states);
        all.find(|states| states.kinds.iter().any(|name| name.matches_in(view, group, kind)))
    }

    /// Runs the rules with one code. The name of the result is the code.
    pub fn run(&self, code: &str, view: &View, parameters: &Parameters) -> CheckResult {
        self.check(code, view, &ViewIndexes::of(view), GraceSettings::of(parameters))
    }

    /// Runs the codes that `wanted` selects; see [`run_all`](crate::run_all).
    pub(crate) fn run_wanted<'a>(
        &'a self,
        view: &'a View,
        indexes: &ViewIndexes<'a>,
        parameters: &Parameters,
        wanted: &[&str],
    ) -> impl Iterator<Item = CheckResult> {
        let is_wanted = move |code: &&str| {
            let layer = self.rule(code).map_or("", |rule| rule.layer.as_str());
            wanted.is_empty() || wanted.iter().any(|name| [*code, layer, USER_RULES].contains(name))
        };
        let codes = self.codes().into_iter().filter(is_wanted);
        codes.map(move |code| {
            let mut result = self.check(code, view, indexes, GraceSettings::of(parameters));

            // An error of the object says nothing about a user's rule, so there is no early warning.
            if indexes.take_is_recent(Duration::MAX)
                && parameters.grace() == crate::GracePeriods::WarnOfErrors
            {
                let without_grace = self.check(code, view, indexes, GraceSettings::OFF);
                let recent = crate::grace::further_findings(&result, without_grace);
                result.too_new.extend(recent.into_iter().map(report::TooNew::of));
            }
            result
        })
    }

    fn check<'a>(
        &'a self,
        code: &str,
        view: &'a View,
        indexes: &ViewIndexes<'a>,
        grace: GraceSettings,
    ) -> CheckResult {
        let Some(first) = self.rule(code) else {
            let error = format!("no rule has the code {code}");
            return CheckResult::new(code, Layer::Compute.as_str(), "").with_errors([error]);
        };
        let mut result = RuleResult::default();
        let mut unmatched = Vec::new();
        for rule in self.rules().filter(|rule| rule.code == code) {
            let mistakes = rule.mistakes(view);
            if !mistakes.errors.is_empty() {
                result.errors.extend(mistakes.errors);
                continue;
            }

            let before = (result.judged, result.errors.len());
            rule.evaluate(view, indexes, grace, &mut result);

            let mut reasons = mistakes.doubts;
            if before == (result.judged, result.errors.len()) {
                reasons.extend(rule.why_unmatched(view));
            }
            if !reasons.is_empty() {
                let reason = format!("{} ({}:{})", reasons.join("; "), rule.file, rule.line);
                unmatched.push(report::Gap::new(GapKind::Unmatched, format!("rule {code}"), reason));
            }
        }

        let mut notes = Vec::new();
        let mut not_given = BTreeSet::new();
        for gap in &result.gaps {
            match gap {
                Gap::Failed(unread) => result.errors.push(unread.to_string()),
                Gap::NotGiven(resource) => _ = not_given.insert(resource.to_string()),
                Gap::OtherNamespaces(resource) => notes.push(format!(
                    "some objects were not checked, because the rule needs the {resource} of all namespaces"
                )),
            }
        }
        let description = match first.description.as_str() {
            "" => format!("the rule at {}:{} is satisfied", first.file, first.line),
            description => description.to_owned(),
        };
        let is_idle = result.checked.values().all(|count| *count == 0) && result.errors.is_empty();
        let counts =
            result.checked.iter().map(|(of, count)| ResourceCount::new(of.to_string(), *count).judged());
        let stages = Stage::ALL.map(Stage::as_str);
        let mut findings = result.findings;
        findings.append(&mut result.uncertain);
        for finding in &mut findings {
            finding.stages = stages.map(str::to_owned).to_vec();
        }
        let mut checked = CheckResult::new(code, first.layer.as_str(), &description)
            .with_stages(stages)
            .with_looked_at(counts)
            .with_not_given(!result.gaps.is_empty(), not_given.into_iter().map(|of| NotGiven::new(of, [])))
            .with_errors(result.errors)
            .with_notes(notes)
            .with_findings(findings);
        checked.gaps = unmatched;
        if is_idle {
            let kinds: Vec<String> = first.kinds.iter().map(ToString::to_string).collect();
            return checked
                .with_skipped(format!("the rule applies to no {} in this input", kinds.join(" or ")));
        }
        checked
    }
}

/// Sets are equal if their files have the same names and texts.
impl PartialEq for RuleSet {
    fn eq(&self, other: &Self) -> bool {
        self.files().eq(other.files())
    }
}

impl Eq for RuleSet {}

impl fmt::Debug for RuleSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.files().map(|(name, _)| name)).finish()
    }
}
