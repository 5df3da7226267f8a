//! The findings of a user's rule as a property. The rule runs periodically, and again whenever a result is due.

use super::Scope;
use crate::RuleSet;
use crate::parameters::{Arguments, Parameters};
use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use object::ObjectExt;
use report::{CheckResult, ObjectRef};
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

pub(crate) struct UserRule {
    rules: RuleSet,
    code: String,
    scope: Scope,
    every: Duration,
    /// How long a new object may violate the rule.
    startup: Duration,
    /// When the rule runs next.
    next: Duration,
    /// The state on which the rule ran last.
    last: Option<View>,
    /// The titles of the last findings, by subject.
    found: BTreeMap<Subject, String>,
    /// The new objects that have not satisfied the rule yet, each with the time at which it was first seen.
    starting: BTreeMap<Subject, Duration>,
    /// Whether the rule applied to an object when it ran last.
    has_applied: bool,
    /// The first evaluation error of the run.
    error: Option<String>,
}

impl UserRule {
    pub(crate) fn new(rules: &RuleSet, code: &str, arguments: &Arguments) -> Self {
        Self {
            rules: rules.clone(),
            code: code.to_owned(),
            scope: Scope::new(arguments),
            every: arguments.duration("every"),
            startup: arguments.duration("startup"),
            next: Duration::ZERO,
            last: None,
            found: BTreeMap::new(),
            starting: BTreeMap::new(),
            has_applied: false,
            error: None,
        }
    }

    fn run(&mut self, moment: &EvaluationPoint<'_>, startup: Duration, touched: &mut AffectedSubjects) {
        let EvaluationPoint { at, view } = *moment;
        let result = self.rules.run(&self.code, view, &Parameters::default());
        self.has_applied = self.applies(&result, view);
        self.error = self.error.take().or(result.errors.into_iter().next());
        let starting = std::mem::take(&mut self.starting);
        touched.extend(std::mem::take(&mut self.found).into_keys());
        for finding in result.findings {
            let ObjectRef { kind, namespace, name, .. } = &finding.object;
            if !self.scope.covers(namespace, name) {
                continue;
            }
            let subject = Subject::named(kind, namespace, name);
            let since = starting.get(&subject).copied().or(self.is_new(&finding.object).then_some(at));
            if let Some(since) = since.filter(|since| at < *since + startup) {
                self.starting.insert(subject, since);
            } else {
                touched.add(subject.clone());
                self.found.insert(subject, finding.title);
            }
        }
        touched.add(Subject::cluster());
        self.last = Some(view.clone());
    }

    /// Returns whether the rule checked a resource that has an object in the scope of the property.
    fn applies(&self, result: &CheckResult, view: &View) -> bool {
        let checked = result.looked_at.iter().filter(|of| of.count > 0);
        let mut objects = checked.flat_map(|of| view.list(of.resource.as_str()));
        objects.any(|object| self.scope.covers(object.namespace(), object.name()))
    }

    /// Returns whether an object did not exist when the rule ran last.
    fn is_new(&self, object: &ObjectRef) -> bool {
        self.last.as_ref().is_none_or(|last| {
            let resource = last.resource_of(schema::split_api_version(&object.api_version).0, &object.kind);
            last.get(&resource, &object.namespace, &object.name).is_none()
        })
    }
}

impl Judge for UserRule {
    fn reads(&self) -> &'static [&'static str] {
        &["*"]
    }

    fn is_defect(&self) -> bool {
        true
    }

    fn forget(&mut self) {
        self.next = Duration::ZERO;
        self.found.clear();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        if change.at >= self.next {
            // The initial objects trigger only one run.
            self.next = change.at + self.every.max(Duration::from_nanos(1));
            self.run(&EvaluationPoint { at: change.at, view: change.after }, self.startup, touched);
        }
    }

    fn run_overdue(&mut self, moment: &EvaluationPoint<'_>, touched: &mut AffectedSubjects) {
        if moment.at >= self.next {
            self.run(moment, self.startup, touched);
        }
    }

    fn catch_up(&mut self, moment: &EvaluationPoint<'_>, touched: &mut AffectedSubjects) {
        self.run(moment, Duration::ZERO, touched);
    }

    fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    fn judge(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Judgement {
        if *subject == Subject::cluster() && (!self.has_applied || !self.found.is_empty()) {
            return Judgement::Idle;
        }
        Judgement::when(!self.found.contains_key(subject))
    }

    fn explain(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Explanation {
        Explanation {
            observed: self.found.get(subject).cloned().unwrap_or_else(|| "no finding".to_owned()),
            allowed: format!("no {}", self.code),
            evidence: Vec::new(),
        }
    }
}
