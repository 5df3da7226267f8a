//! The context of a running check. It counts reads, and turns an unread resource into an error if the check asks for that.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use object::{Time, Value};
use report::{CheckResult, Code, Finding, Gap, NotGiven, Note, ObjectRef, ResourceCount, Rule};
use view::{Lookup, Unknown, Unread, UnreadCause, View};

use crate::age::{Age, created_at};
use crate::check::{Check, Stage};
use crate::format::listed;
use crate::indexes::ViewIndexes;
use crate::parameters::{Arguments, GracePeriods, Parameter, Parameters};
use crate::rule_file::{GraceSettings, RuleSet};

/// More notes per check would bury the rest of the report.
const NOTES_MAX: usize = 50;
/// The number of example objects named for a resource that the input lacks.
const NAMED_MAX: usize = 20;

/// A resource that could not be read, and the questions that remain open as a result.
#[derive(Default)]
struct UnreadResource {
    /// Empty for all namespaces.
    namespaces: BTreeSet<String>,
    /// Empty if the check is about this resource itself.
    questions: BTreeSet<String>,
}

impl UnreadResource {
    fn is_everywhere(&self) -> bool {
        self.namespaces.is_empty()
    }

    /// Formats it as one line, however many objects are affected.
    fn text(&self, resource: &str, reason: &str) -> String {
        let namespaces: Vec<&str> = self.namespaces.iter().map(String::as_str).collect();
        let place = match namespaces.as_slice() {
            [] => String::new(),
            [one] => format!(" in namespace {one}"),
            many => format!(" in namespaces {}", listed(many)),
        };
        let unknown = match self.questions.first() {
            None => String::new(),
            Some(first) if self.questions.len() == 1 => format!("; {first}"),
            Some(first) => format!("; {first} (and {} more)", self.questions.len() - 1),
        };
        format!("{resource}{place} could not be read: {reason}{unknown}")
    }
}

/// The inputs and accumulated results of one run of a check.
pub(crate) struct CheckContext<'a> {
    view: &'a View,
    indexes: Rc<ViewIndexes<'a>>,
    previous: Option<&'a View>,
    arguments: Arguments,
    grace: GracePeriods,
    /// Whether this run only looks for what the grace periods of the first one have hidden.
    pub(crate) is_second_run: bool,
    rule_grace: GraceSettings,
    user_rules: RuleSet,
    rules: &'static [Rule],
    looked_at: BTreeMap<String, ResourceCount>,
    errors: BTreeSet<String>,
    gaps: BTreeMap<(String, String), UnreadResource>,
    /// Resources that the input files lack, with the objects that were looked up by name.
    not_given: BTreeMap<String, BTreeSet<String>>,
    not_covered: Vec<Gap>,
    notes: Vec<Note>,
    findings: Vec<Finding>,
    too_new: Vec<report::TooNew>,
    skipped: Option<String>,
    /// See [`CheckResult::outdated`].
    pub(crate) outdated: Option<String>,
}

impl<'a> CheckContext<'a> {
    pub(crate) fn new(
        check: &Check,
        view: &'a View,
        indexes: Rc<ViewIndexes<'a>>,
        previous: Option<&'a View>,
        parameters: &Parameters,
    ) -> Self {
        Self {
            view,
            indexes,
            previous,
            arguments: parameters.of(check.name, check.parameters),
            grace: parameters.grace(),
            is_second_run: false,
            rule_grace: GraceSettings::of(parameters),
            user_rules: parameters.rules().clone(),
            rules: check.rules,
            looked_at: BTreeMap::new(),
            errors: BTreeSet::new(),
            gaps: BTreeMap::new(),
            not_given: BTreeMap::new(),
            not_covered: Vec::new(),
            notes: Vec::new(),
            findings: Vec::new(),
            too_new: Vec::new(),
            skipped: None,
            outdated: None,
        }
    }

    /// Returns the view. What it lacks makes the result unknown, but is no error.
    pub(crate) fn view(&self) -> &'a View {
        self.view
    }

    /// Returns the shared indexes, which are read like the view.
    pub(crate) fn indexes(&self) -> Rc<ViewIndexes<'a>> {
        self.indexes.clone()
    }

    pub(crate) fn rule_grace(&self) -> GraceSettings {
        self.rule_grace
    }

    pub(crate) fn user_rules(&self) -> RuleSet {
        self.user_rules.clone()
    }

    pub(crate) fn previous(&self) -> Option<&'a View> {
        self.previous
    }

    pub(crate) fn now(&self) -> Time {
        self.view.now()
    }

    /// Returns the upper bound of the current time.
    pub(crate) fn latest(&self) -> Time {
        self.view.latest()
    }

    pub(crate) fn since(&self, time: impl Into<Option<Time>>) -> Age {
        let time = time.into();
        self.indexes.record_time(time);
        Age::of(self.view, time)
    }

    pub(crate) fn age(&self, object: &Value) -> Age {
        self.since(created_at(object))
    }

    pub(crate) fn duration(&self, parameter: &Parameter) -> Duration {
        self.arguments.duration(parameter.name)
    }

    /// Returns whether an outage is reported, as a warning, before its grace period has ended.
    pub(crate) fn warns_at_once(&self) -> bool {
        self.grace != GracePeriods::Quiet
    }

    /// Returns whether the check is part of a run, which only its timers may decide.
    pub(crate) fn may_be_simulated(&self) -> bool {
        matches!(self.grace, GracePeriods::Quiet | GracePeriods::WarnOfOutages)
    }

    pub(crate) fn text(&self, parameter: &Parameter) -> String {
        self.arguments.text(parameter.name)
    }

    pub(crate) fn count(&self, parameter: &Parameter) -> u64 {
        u64::try_from(self.arguments.int(parameter.name)).unwrap_or_default()
    }

    /// Creates a finding from the check's rule for this code.
    pub(crate) fn finding(&self, code: Code, object: &Value, title: impl Into<String>) -> Finding {
        self.finding_on(code, ObjectRef::of(object), title)
    }

    /// Like `finding`, for an object that may not be in the view.
    pub(crate) fn finding_on(&self, code: Code, object: ObjectRef, title: impl Into<String>) -> Finding {
        let rule =
            self.rules.iter().find(|rule| rule.code == code).expect("a check finds what its rules name");
        rule.finding(object, title)
    }

    pub(crate) fn has_found(&self) -> bool {
        !self.findings.is_empty()
    }

    pub(crate) fn has_reported(&self, codes: &[Code]) -> bool {
        self.findings.iter().any(|finding| codes.iter().any(|code| finding.code == *code))
    }

    pub(crate) fn has_reported_on(&self, object: &ObjectRef, code: Code) -> bool {
        self.findings.iter().any(|finding| finding.code == code && finding.object == *object)
    }

    /// Lists the objects that the check is about. Any unread part of the resource is an error.
    pub(crate) fn subjects(&mut self, resource: &'static str) -> Vec<&'a Value> {
        for unread in self.view.unread().iter().filter(|unread| !unread.is_not_given) {
            if unread.resource.to_string() == resource {
                miss(&mut self.gaps, unread);
            }
        }
        let objects: Vec<&Value> = self.view.list(resource).collect();
        self.looked_at.insert(resource.to_owned(), ResourceCount::new(resource, objects.len()).judged());
        objects
    }

    /// Records how many objects of a resource were checked.
    pub(crate) fn count_checked(&mut self, resource: &str, count: usize) {
        self.looked_at.insert(resource.to_owned(), ResourceCount::new(resource, count).judged());
    }

    /// Lists a cluster-scoped resource. In a view of one namespace, keeps only the objects for which
    /// `concerns` is true.
    pub(crate) fn list_cluster_scoped(
        &mut self,
        resource: &'static str,
        concerns: impl Fn(&str, &Value) -> bool,
    ) -> Vec<&'a Value> {
        let mut objects = self.list_related(resource);
        self.retain_selected(&mut objects, concerns);
        self.looked_at.insert(resource.to_owned(), ResourceCount::new(resource, objects.len()).judged());
        objects
    }

    /// Keeps the cluster-scoped objects that concern the selected namespace, if there is one. The others are known, but
    /// the user has not asked about them.
    pub(crate) fn retain_selected(&self, objects: &mut Vec<&Value>, concerns: impl Fn(&str, &Value) -> bool) {
        if let Some(namespace) = self.view.namespace() {
            objects.retain(|object| concerns(namespace, object));
        }
    }

    /// Lists a supporting resource. It is an error only where [`CheckContext::knows`] needs it.
    pub(crate) fn list_related(&mut self, resource: &'static str) -> Vec<&'a Value> {
        let objects: Vec<&Value> = self.view.list(resource).collect();
        self.looked_at.insert(resource.to_owned(), ResourceCount::new(resource, objects.len()));
        objects
    }

    /// Looks up an object whose existence matters. `consequence` describes what remains unknown if the
    /// resource was not read.
    pub(crate) fn get(
        &mut self,
        resource: &str,
        namespace: &str,
        name: &str,
        consequence: impl FnOnce() -> String,
    ) -> Lookup<'a> {
        let lookup = self.indexes.look_up(resource, namespace, name);
        if matches!(lookup, Lookup::Unknown) {
            self.knows_of(resource, namespace, name, consequence);
        }
        lookup
    }

    /// Returns whether a resource was read completely in a namespace, or in all selected ones if it is empty. If not, records
    /// what remains unknown.
    pub(crate) fn knows(
        &mut self,
        resource: &str,
        namespace: &str,
        consequence: impl FnOnce() -> String,
    ) -> bool {
        self.knows_of(resource, namespace, "", consequence)
    }

    fn knows_of(
        &mut self,
        resource: &str,
        namespace: &str,
        name: &str,
        consequence: impl FnOnce() -> String,
    ) -> bool {
        let Err(unread) = self.view.would_have(resource, namespace, name) else { return true };
        if unread.is_not_given {
            self.suggest_input(resource, namespace, name);
        } else {
            miss(&mut self.gaps, unread).questions.insert(consequence());
        }
        false
    }

    /// Tells the user to add an object, or a whole resource if `name` is empty, in case the input files omit it.
    pub(crate) fn suggest_input(&mut self, resource: &str, namespace: &str, name: &str) {
        let Err(unread) = self.view.listed(resource) else { return };
        // A resource outside the role is in the coverage record instead.
        if !unread.is_not_given || unread.is_outside_role() {
            return;
        }

        let named = self.not_given.entry(resource.to_owned()).or_default();
        if !name.is_empty() && named.len() < NAMED_MAX {
            named.insert(if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") });
        }
    }

    pub(crate) fn error(&mut self, error: String) {
        self.errors.insert(error);
    }

    /// Adds an entry to the coverage record of the report.
    pub(crate) fn not_covered(&mut self, gap: Gap) {
        self.not_covered.push(gap);
    }

    /// Records why something that looks wrong is harmless.
    pub(crate) fn note(&mut self, note: impl Into<Note>) {
        self.notes.push(note.into());
    }

    /// Records a note about one object.
    pub(crate) fn note_on(&mut self, object: &Value, text: String) {
        self.note(Note::about([ObjectRef::of(object)], text));
    }

    /// Records a problem that is too new to report. `serve` keeps the object's incident open.
    pub(crate) fn note_unsettled(&mut self, object: &Value, text: String) {
        self.note(Note::unsettled(ObjectRef::of(object), text));
    }

    pub(crate) fn report(&mut self, finding: Finding) {
        self.findings.push(finding);
    }

    /// Returns false in a run in which only the timers decide.
    pub(crate) fn shows_recent_problems(&self) -> bool {
        matches!(self.grace, GracePeriods::WarnOfErrors | GracePeriods::Off) && !self.is_second_run
    }

    /// Records what may become a finding, for a rule that waits for more evidence rather than for a grace period.
    pub(crate) fn report_too_new(&mut self, finding: Finding) {
        if self.shows_recent_problems() {
            self.too_new.push(report::TooNew::of(finding));
        }
    }

    /// Marks the check as skipped, unless its subjects could not be read.
    pub(crate) fn skip(&mut self, reason: &str) {
        if self.errors.is_empty() && self.gaps.is_empty() {
            self.skipped = Some(reason.to_owned());
        }
    }

    /// Skips the check because the cluster, or the input, has no such objects.
    pub(crate) fn skip_without(&mut self, resource: &str, plural: &str) {
        self.skip(&match self.view.listed(resource) {
            Err(unread) if unread.is_outside_role() => format!("not allowed to list {resource}"),
            Err(unread) if unread.is_not_given => format!("no {plural} in the input"),
            _ => format!("no {plural} found"),
        });
    }

    pub(crate) fn finish(mut self, check: &Check, unknown: &BTreeSet<Unknown>) -> CheckResult {
        if self.notes.len() > NOTES_MAX {
            let more = self.notes.len() - NOTES_MAX;
            self.notes.truncate(NOTES_MAX);
            self.note(format!("and {more} more"));
        }
        let gaps = self.gaps.iter().map(|((resource, reason), gap)| gap.text(resource, reason));
        self.errors.extend(gaps.collect::<Vec<String>>());

        let mut declared = check.reads.iter().flat_map(|resource| self.view.unread_of((*resource).into()));
        let mut is_partial = declared.any(|unread| unread.is_not_given);
        let mut unknown_resources = BTreeSet::new();
        for unknown in unknown {
            match unknown.cause {
                // The check does not declare the resource, or is partial already.
                UnreadCause::NotRequested => {}
                UnreadCause::NotInInput => is_partial = true,
                _ => _ = unknown_resources.insert(unknown.resource.to_string()),
            }
        }

        let is_forbidden =
            |resource: &&String| self.view.listed(resource.as_str()).is_err_and(Unread::is_outside_role);
        let subjects = self.looked_at.values().filter(|read| read.judged);
        let forbidden = subjects.map(|read| &read.resource).find(is_forbidden).cloned();
        let not_given =
            self.not_given.into_iter().map(|(resource, objects)| NotGiven::new(resource, objects));
        for finding in &mut self.findings {
            let stages = check.rule(&finding.code).map_or(check.stages, |rule| check.stages_of(rule));
            finding.stages = stages.iter().map(|stage| stage.as_str().to_owned()).collect();
        }
        let stages = Stage::ALL.into_iter().filter(|stage| {
            check.stages.contains(stage)
                || check.rules.iter().any(|rule| check.stages_of(rule).contains(stage))
        });
        let mut result = CheckResult::new(check.name, check.layer.as_str(), check.description)
            .with_stages(stages.map(Stage::as_str))
            .with_looked_at(self.looked_at.into_values())
            .with_not_given(is_partial, not_given)
            .with_errors(self.errors)
            .with_notes(self.notes)
            .with_findings(self.findings);
        result.unknown.extend(unknown_resources);
        result.gaps = self.not_covered;
        result.outdated = self.outdated;
        result.too_new = self.too_new;
        if let Some(reason) = self.skipped {
            // Objects that the role cannot see may still exist.
            let forbidden = forbidden.map(|resource| format!("not allowed to list {resource}"));
            result = result.with_skipped(forbidden.unwrap_or(reason));
        }
        result
    }
}

/// Returns the gap for an unread resource, creating it if necessary.
fn miss<'g>(
    gaps: &'g mut BTreeMap<(String, String), UnreadResource>,
    unread: &Unread,
) -> &'g mut UnreadResource {
    let key = (unread.resource.to_string(), unread.reason.to_string());
    let is_new = !gaps.contains_key(&key);
    let gap = gaps.entry(key).or_default();
    match &unread.namespace {
        None => gap.namespaces.clear(),
        Some(namespace) if is_new || !gap.is_everywhere() => _ = gap.namespaces.insert(namespace.to_string()),
        Some(_) => {}
    }
    gap
}
