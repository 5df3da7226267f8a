//! The active checks, one per module.

mod claims;
mod network;
mod policies;
mod rollout;
mod volumes;

use crate::error::ActiveCheckError;
use crate::resources::{NODES, TestResources};
use object::{ObjectExt, Value};
use report::{CheckResult, Code, Finding, Gap, ObjectRef, Rule};
use rules::Stage;
use std::pin::Pin;
use steps::temporary_pod::is_linux;

/// The description and entry point of an active check.
pub struct Check {
    /// The name, as in `--active=network`.
    pub name: &'static str,
    /// The report layer, such as `networking`.
    pub layer: &'static str,
    /// What a pass proves.
    pub proves: &'static str,
    /// The objects that the check creates, shown before it starts.
    pub makes: &'static str,
    pub rules: &'static [Rule],
    run: for<'a> fn(&'a TestResources<'a>, CheckResults) -> CheckFuture<'a>,
}

/// The active checks test what a new or upgraded cluster must provide.
const STAGES: [&str; 2] = [Stage::Provisioning.as_str(), Stage::PostUpgrade.as_str()];

type CheckFuture<'a> = Pin<Box<dyn Future<Output = CheckResults> + 'a>>;

/// All checks, in report order. It is a static so that dependent crates do not instantiate their code again.
pub static CHECKS: &[&Check] =
    &[&network::CHECK, &policies::CHECK, &rollout::CHECK, &volumes::CHECK, &claims::CHECK];

impl Check {
    pub(crate) async fn run<'a>(&'static self, resources: &'a TestResources<'a>) -> CheckResult {
        let mut results = (self.run)(resources, CheckResults::default()).await;
        for finding in &mut results.findings {
            finding.stages = STAGES.map(str::to_owned).to_vec();
        }

        let mut result = CheckResult::new(&format!("active-{}", self.name), self.layer, self.proves)
            .with_stages(STAGES)
            .with_findings(results.findings)
            .with_errors(results.errors)
            .with_notes(results.notes);
        result.gaps = results.gaps;

        results.skipped.map_or(result.clone(), |reason| result.with_skipped(reason))
    }
}

/// The findings, errors and notes that a check has collected.
#[derive(Default)]
pub(crate) struct CheckResults {
    findings: Vec<Finding>,
    errors: Vec<String>,
    notes: Vec<String>,
    gaps: Vec<Gap>,
    skipped: Option<String>,
}

impl CheckResults {
    fn add_finding(&mut self, code: Code, object: ObjectRef, title: impl Into<String>) {
        self.findings.push(code.finding(object, title));
    }

    /// Ends the check with an error.
    fn fail(mut self, error: &ActiveCheckError) -> Self {
        self.errors.push(error.to_string());
        self
    }

    fn skip(mut self, reason: impl Into<String>) -> Self {
        self.skipped = Some(reason.into());
        self
    }
}

/// Returns up to `count_max` ready and schedulable Linux nodes, sampled evenly from the list.
async fn nodes(resources: &TestResources<'_>, count_max: usize) -> Result<Vec<String>, ActiveCheckError> {
    let takes_pods = |node: &Value| {
        let keeps_off = |taint: &Value| taint["effect"] != "PreferNoSchedule";
        node.is_ready()
            && is_linux(node)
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

/// Splits a canary pod's output into queries and their results. A result is `ok` or the reason for a failure.
fn parse_lines(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(|line| line.split_once('\t'))
}
