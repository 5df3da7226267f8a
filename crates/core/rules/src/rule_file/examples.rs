//! The tests of a rule file: example objects, and the findings that they must give.

use std::time::Duration;

use document::{Node, Read};
use object::{Time, Value};
use report::Finding;
use view::{View, newest_time};

use super::parse::line_of;
use super::{FileRule, RuleFile, RuleResult, RuleSet};
use crate::indexes::ViewIndexes;
use crate::parameters::Parameters;

/// By default, a test runs this long after the newest timestamp of its objects, so that short grace periods are over.
const DEFAULT_DELAY: Duration = Duration::from_hours(24);

pub(super) struct Example {
    name: String,
    line: usize,
    now: Option<Time>,
    objects: Vec<Value>,
    expected: Vec<Expected>,
}

struct Expected {
    code: String,
    /// `Kind namespace/name`.
    object: String,
    /// A part of the message. May be empty.
    message: String,
}

/// The result of one test of a rule file.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TestResult {
    pub file: String,
    pub line: usize,
    pub name: String,
    /// Empty if the test passed.
    pub failures: Vec<String>,
    /// The objects of the test, at the time of the test.
    pub view: View,
    /// What the rules of the file reported.
    pub findings: Vec<Finding>,
}

impl Example {
    pub(super) fn read(node: &Node<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let [name, objects, expect] = ["name", "objects", "expect"].map(|name| fields.require(name));
        let now = fields.maybe("now", |node| {
            node.value.as_time().ok_or_else(|| node.error("now must be a time such as 2026-03-02T12:00:00Z"))
        })?;
        fields.finish()?;
        let objects = objects?;
        if objects.items()?.is_empty() {
            return Err(objects.error("a test needs at least one object"));
        }
        Ok(Self {
            name: name?.text()?.to_owned(),
            line: line_of(node),
            now,
            objects: objects.value.items().to_vec(),
            expected: expect?.items()?.iter().map(Expected::read).collect::<Read<_>>()?,
        })
    }

    fn view(&self) -> View {
        let newest = || newest_time(&self.objects).unwrap_or(Time::UNIX_EPOCH) + DEFAULT_DELAY;
        View::from_objects(self.objects.iter().cloned(), self.now.unwrap_or_else(newest))
    }

    fn run(&self, file: &RuleFile) -> TestResult {
        let view = self.view();
        let RuleResult { findings, errors, .. } = evaluate(&file.rules, &view);
        let mut failures: Vec<String> =
            view.problems().iter().map(ToString::to_string).chain(errors).collect();
        failures.extend(file.rules.iter().flat_map(|rule| rule.mistakes(&view).errors));
        for expected in &self.expected {
            let Expected { code, object, message } = expected;
            match findings.iter().find(|finding| expected.is(finding)) {
                _ if file.rules.iter().all(|rule| rule.code != *code) => {
                    failures.push(format!("no rule in this file has the code {code}"));
                }
                None => failures.push(format!("expected {code} on {object}, but it was not reported")),
                Some(Finding { title, .. }) if !title.contains(message) => failures.push(format!(
                    "the message of {code} on {object} is {title:?}, which does not contain {message:?}"
                )),
                Some(_) => {}
            }
        }
        let unexpected =
            findings.iter().filter(|finding| !self.expected.iter().any(|expected| expected.is(finding)));
        failures.extend(
            unexpected.map(|it| format!("unexpected finding {} on {}: {}", it.code, it.object, it.title)),
        );
        TestResult {
            file: file.name.clone(),
            line: self.line,
            name: self.name.clone(),
            failures,
            view,
            findings,
        }
    }
}

impl Expected {
    fn read(node: &Node<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let [code, object] = ["code", "object"].map(|name| fields.require(name));
        let message = fields.text("message")?;
        fields.finish()?;
        Ok(Self { code: code?.text()?.to_owned(), object: object?.text()?.to_owned(), message })
    }

    fn is(&self, finding: &Finding) -> bool {
        finding.code == self.code && finding.object.to_string() == self.object
    }
}

fn evaluate<'a>(rules: &'a [FileRule], view: &'a View) -> RuleResult<'a> {
    let indexes = ViewIndexes::of(view);
    let mut result = RuleResult::default();
    for rule in rules {
        rule.evaluate(view, &indexes, super::GraceSettings::of(&Parameters::default()), &mut result);
    }
    result
}

impl RuleSet {
    /// Runs the tests of each file with the rules of that file.
    pub fn run_tests(&self) -> Vec<TestResult> {
        self.files.iter().flat_map(|file| file.examples.iter().map(|example| example.run(file))).collect()
    }

    /// Returns the rules that no object in the tests of their file violates.
    pub fn untested_rules(&self) -> Vec<&FileRule> {
        let mut untested = Vec::new();
        for file in &self.files {
            let views: Vec<View> = file.examples.iter().map(Example::view).collect();
            let is_violated = |rule: &FileRule| {
                views.iter().any(|view| !evaluate(std::slice::from_ref(rule), view).findings.is_empty())
            };
            untested.extend(file.rules.iter().filter(|rule| !is_violated(rule)));
        }
        untested
    }
}
