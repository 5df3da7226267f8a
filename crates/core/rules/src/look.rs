//! How a check looks: every read is counted, and what could not be read is recorded as an error of the check.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use object::{Time, Value};
use report::{CheckResult, Code, Finding, Looked, NotGiven, ObjectRef};
use view::{Unread, View};

use crate::age::Age;
use crate::catalogue::Stage;
use crate::facts::Facts;
use crate::parameters::Arguments;
use crate::words::listed;
use crate::{Check, Parameter, Rule};

/// Notes kept per check; more would bury the rest of a report.
const NOTES_MAX: usize = 50;
/// So many objects of a resource that was not given are named; they are examples.
const NAMED_MAX: usize = 20;

/// What asking for one object gives.
pub(crate) enum Lookup<'a> {
    /// It is there.
    Found(&'a Value),
    /// It was looked for and is not there.
    Absent,
    /// It could not be looked for; the error is recorded.
    Unknown,
}

/// A resource that could not be read, and what stays unknown without it.
#[derive(Default)]
struct Gap {
    /// The namespaces in which it could not be read; none for everywhere.
    namespaces: BTreeSet<String>,
    /// What stays unknown; empty if the check is about the resource itself.
    questions: BTreeSet<String>,
}

impl Gap {
    fn is_everywhere(&self) -> bool {
        self.namespaces.is_empty()
    }

    /// Tells it in one line, however many objects it concerns.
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
            Some(first) => format!("; {first}, and {} more like it", self.questions.len() - 1),
        };
        format!("{resource}{place} could not be read: {reason}{unknown}")
    }
}

/// The eyes and the notebook of one run of a check.
pub(crate) struct Look<'a> {
    view: &'a View,
    facts: Rc<Facts<'a>>,
    previous: Option<&'a View>,
    arguments: Arguments,
    rules: &'static [Rule],
    looked_at: BTreeMap<&'static str, Looked>,
    errors: BTreeSet<String>,
    gaps: BTreeMap<(String, String), Gap>,
    /// What files did not hold and judgements asked for: resources, with the objects that were asked for by name.
    not_given: BTreeMap<String, BTreeSet<String>>,
    notes: Vec<String>,
    findings: Vec<Finding>,
    skipped: Option<String>,
}

impl<'a> Look<'a> {
    pub(crate) fn new(
        check: &Check,
        view: &'a View,
        facts: Rc<Facts<'a>>,
        previous: Option<&'a View>,
        arguments: Arguments,
    ) -> Self {
        Self {
            view,
            facts,
            previous,
            arguments,
            rules: check.rules,
            looked_at: BTreeMap::new(),
            errors: BTreeSet::new(),
            gaps: BTreeMap::new(),
            not_given: BTreeMap::new(),
            notes: Vec::new(),
            findings: Vec::new(),
            skipped: None,
        }
    }

    /// The view itself, for what is good to know but decides nothing: reading it records no error.
    pub(crate) fn view(&self) -> &'a View {
        self.view
    }

    /// What all checks know of the view; as of the view itself, reading it records no error.
    pub(crate) fn facts(&self) -> Rc<Facts<'a>> {
        self.facts.clone()
    }

    /// The view of an earlier moment, if there is one.
    pub(crate) fn previous(&self) -> Option<&'a View> {
        self.previous
    }

    pub(crate) fn now(&self) -> Time {
        self.view.now()
    }

    /// The latest moment that "now" can be.
    pub(crate) fn latest(&self) -> Time {
        self.view.latest()
    }

    /// How long ago it was, as far as that is known.
    pub(crate) fn since(&self, time: impl Into<Option<Time>>) -> Age {
        Age::of(self.view, time.into())
    }

    /// How long ago an object was created.
    pub(crate) fn age(&self, object: &Value) -> Age {
        self.since(object["metadata"]["creationTimestamp"].as_time())
    }

    pub(crate) fn duration(&self, parameter: &Parameter) -> Duration {
        self.arguments.duration(parameter.name)
    }

    pub(crate) fn text(&self, parameter: &Parameter) -> String {
        self.arguments.text(parameter.name)
    }

    pub(crate) fn count(&self, parameter: &Parameter) -> u64 {
        u64::try_from(self.arguments.int(parameter.name)).unwrap_or_default()
    }

    /// Begins a finding with what its rule says of all its findings: how bad it is, why it matters, what to do.
    pub(crate) fn finding(&self, code: Code, object: &Value, title: impl Into<String>) -> Finding {
        self.finding_on(code, ObjectRef::of(object), title)
    }

    /// Begins a finding on an object that may not have been given itself.
    pub(crate) fn finding_on(&self, code: Code, object: ObjectRef, title: impl Into<String>) -> Finding {
        let rule =
            self.rules.iter().find(|rule| rule.code == code).expect("a check finds what its rules name");
        rule.finding(object, title)
    }

    /// Tells whether it has found something so far.
    pub(crate) fn has_found(&self) -> bool {
        !self.findings.is_empty()
    }

    /// Lists what the check is about. What could not be read is an error, even if the rest could.
    pub(crate) fn subjects(&mut self, resource: &'static str) -> Vec<&'a Value> {
        for unread in self.view.unread().iter().filter(|unread| !unread.is_not_given) {
            if unread.resource.to_string() == resource {
                miss(&mut self.gaps, unread);
            }
        }
        let objects: Vec<&Value> = self.view.list(resource).collect();
        self.looked_at.insert(resource, Looked::new(resource, objects.len()).judged());
        objects
    }

    /// Lists of what lies in no namespace only what concerns what was looked at, which `concerns` tells of each.
    ///
    /// Who looks at one namespace asks for what is wrong with it, not with volumes of others.
    pub(crate) fn beside_of(
        &mut self,
        resource: &'static str,
        concerns: impl Fn(&str, &Value) -> bool,
    ) -> Vec<&'a Value> {
        let mut objects = self.beside(resource);
        if let Some(namespace) = self.view.namespace() {
            objects.retain(|object| concerns(namespace, object));
        }
        self.looked_at.insert(resource, Looked::new(resource, objects.len()).judged());
        objects
    }

    /// Lists what the check reads beside; only what is missing where it is needed becomes an error, by [`Look::knows`].
    pub(crate) fn beside(&mut self, resource: &'static str) -> Vec<&'a Value> {
        let objects: Vec<&Value> = self.view.list(resource).collect();
        self.looked_at.insert(resource, Looked::new(resource, objects.len()));
        objects
    }

    /// Asks for one object on whose existence a judgement hangs; `so` says what stays unknown without it.
    pub(crate) fn get(
        &mut self,
        resource: &str,
        namespace: &str,
        name: &str,
        so: impl FnOnce() -> String,
    ) -> Lookup<'a> {
        match self.view.get(resource, namespace, name) {
            Some(object) => Lookup::Found(object),
            None if self.knows_of(resource, namespace, name, so) => Lookup::Absent,
            None => Lookup::Unknown,
        }
    }

    /// Tells whether what is not listed of a resource in a namespace does not exist; if not, records what stays unknown.
    pub(crate) fn knows(&mut self, resource: &str, namespace: &str, so: impl FnOnce() -> String) -> bool {
        self.knows_of(resource, namespace, "", so)
    }

    fn knows_of(&mut self, resource: &str, namespace: &str, name: &str, so: impl FnOnce() -> String) -> bool {
        let readable = if namespace.is_empty() {
            self.view.readable(resource)
        } else {
            self.view.readable_in(resource, namespace)
        };
        let Err(unread) = readable else { return true };
        if unread.is_not_given {
            self.lacks(resource, namespace, name);
        } else {
            miss(&mut self.gaps, unread).questions.insert(so());
        }
        false
    }

    /// Says that a resource would tell more. Nothing hangs on it, so only files that lack it are worth a word.
    pub(crate) fn misses(&mut self, resource: &str, namespace: &str, name: &str) {
        if self.view.readable(resource).is_err_and(|unread| unread.is_not_given) {
            self.lacks(resource, namespace, name);
        }
    }

    /// Records that files did not hold what a judgement would have needed; `name` is empty for a resource as a whole.
    fn lacks(&mut self, resource: &str, namespace: &str, name: &str) {
        let named = self.not_given.entry(resource.to_owned()).or_default();
        if !name.is_empty() && named.len() < NAMED_MAX {
            named.insert(if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") });
        }
    }

    /// Tells whether all there is of a resource was given or could be read.
    pub(crate) fn has_all(&self, resource: &str) -> bool {
        self.view.readable(resource).is_ok()
    }

    /// Tells the same of one namespace.
    pub(crate) fn has_all_in(&self, resource: &str, namespace: &str) -> bool {
        self.view.readable_in(resource, namespace).is_ok()
    }

    /// Tells whether a node that is not listed does not exist. Where there is no node at all, none were given.
    pub(crate) fn lacks_node(&self, name: &str) -> bool {
        let view = self.view;
        view.count("nodes") > 0 && self.has_all("nodes") && view.get("nodes", "", name).is_none()
    }

    /// Records something that could not be told.
    pub(crate) fn error(&mut self, error: String) {
        self.errors.insert(error);
    }

    /// Records something that looks wrong and is not, with the reason.
    pub(crate) fn note(&mut self, note: String) {
        self.notes.push(note);
    }

    pub(crate) fn find(&mut self, finding: Finding) {
        self.findings.push(finding);
    }

    /// Says that there is nothing to look at, unless the reason is that it could not be read.
    pub(crate) fn skip(&mut self, reason: &str) {
        if self.errors.is_empty() && self.gaps.is_empty() {
            self.skipped = Some(reason.to_owned());
        }
    }

    /// Says that there are none of what it is about, or none among what was given.
    pub(crate) fn skip_without(&mut self, resource: &str, plural: &str) {
        let was_given = !self.view.readable(resource).is_err_and(|unread| unread.is_not_given);
        self.skip(&if was_given {
            format!("there are no {plural}")
        } else {
            format!("no {plural} were given")
        });
    }

    pub(crate) fn finish(mut self, check: &Check) -> CheckResult {
        if self.notes.len() > NOTES_MAX {
            let more = self.notes.len() - NOTES_MAX;
            self.notes.truncate(NOTES_MAX);
            self.notes.push(format!("and {more} more"));
        }
        let gaps = self.gaps.iter().map(|((resource, reason), gap)| gap.text(resource, reason));
        self.errors.extend(gaps.collect::<Vec<String>>());
        let is_partial =
            check.reads.iter().any(|resource| self.view.readable(*resource).is_err_and(|u| u.is_not_given));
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
        if let Some(reason) = self.skipped {
            result = result.with_skipped(reason);
        }
        result
    }
}

/// Records a gap, or finds it; one that is everywhere is in no namespace in particular.
fn miss<'g>(gaps: &'g mut BTreeMap<(String, String), Gap>, unread: &Unread) -> &'g mut Gap {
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
