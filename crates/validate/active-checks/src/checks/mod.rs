//! The checks, one module each: what it makes, what can be wrong, and how that is found out.

mod claims;
mod network;
mod policies;
mod rollout;
mod volumes;

use crate::error::ActiveCheckError;
use crate::resources::{NODES, TestResources};
use object::{ObjectExt, Value};
use report::{CheckResult, Code, Finding, ObjectRef, Rule};
use std::pin::Pin;

/// One check that acts.
pub struct Check {
    /// The name, as in `--active=network`.
    pub name: &'static str,
    /// The layer it looks at.
    pub layer: &'static str,
    /// What it proves.
    pub proves: &'static str,
    /// What it makes.
    pub makes: &'static str,
    /// What can be wrong.
    pub rules: &'static [Rule],
    run: for<'a> fn(&'a TestResources<'a>, CheckResults) -> CheckFuture<'a>,
}

type CheckFuture<'a> = Pin<Box<dyn Future<Output = CheckResults> + 'a>>;

/// Every check, in the order in which they are shown. A static, so that no other crate compiles them again.
pub static CHECKS: &[&Check] =
    &[&network::CHECK, &policies::CHECK, &rollout::CHECK, &volumes::CHECK, &claims::CHECK];

impl Check {
    /// Does what it does.
    pub(crate) async fn run<'a>(&'static self, resources: &'a TestResources<'a>) -> CheckResult {
        let results = CheckResults {
            check: self,
            findings: Vec::new(),
            errors: Vec::new(),
            notes: Vec::new(),
            skipped: None,
        };
        let results = (self.run)(resources, results).await;
        let result = CheckResult::new(&format!("active-{}", self.name), self.layer, self.proves)
            .with_findings(results.findings)
            .with_errors(results.errors)
            .with_notes(results.notes);
        results.skipped.map_or(result.clone(), |reason| result.with_skipped(reason))
    }
}

/// What a check has found so far.
pub(crate) struct CheckResults {
    check: &'static Check,
    findings: Vec<Finding>,
    errors: Vec<String>,
    notes: Vec<String>,
    skipped: Option<String>,
}

impl CheckResults {
    /// Notes something that is wrong, as bad as its rule says.
    fn add_finding(&mut self, code: Code, object: ObjectRef, title: impl Into<String>) {
        let rule = self
            .check
            .rules
            .iter()
            .find(|rule| rule.code == code)
            .expect("a check finds what its rules name");
        self.findings.push(rule.finding(object, title));
    }

    /// Notes what could not be found out.
    fn fail(mut self, error: &ActiveCheckError) -> Self {
        self.errors.push(error.to_string());
        self
    }

    fn skip(mut self, reason: impl Into<String>) -> Self {
        self.skipped = Some(reason.into());
        self
    }
}

/// Gives the nodes that take any pod, at most so many of them, from the whole length of the list.
async fn nodes(resources: &TestResources<'_>, count_max: usize) -> Result<Vec<String>, ActiveCheckError> {
    let takes_pods = |node: &Value| {
        let is_ready = node.condition("Ready")["status"] == "True";
        let keeps_off = |taint: &Value| taint["effect"] != "PreferNoSchedule";
        is_ready
            && !node["spec"]["unschedulable"].bool()
            && !node["spec"]["taints"].items().iter().any(keeps_off)
    };
    let nodes = resources.list(NODES, "").await?;
    let names: Vec<String> =
        nodes.iter().filter(|node| takes_pods(node)).map(|node| node.name().to_owned()).collect();
    let step = names.len().div_ceil(count_max.max(1)).max(1);
    Ok(names.into_iter().step_by(step).collect())
}

fn node(name: &str) -> ObjectRef {
    ObjectRef::new("v1", "Node", "", name)
}

/// Gives the answers of a pod that was asked several things, line by line: the question and `ok`, or the reason.
fn parse_lines(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(|line| line.split_once('\t'))
}
