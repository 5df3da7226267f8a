//! Smoke tests, which must pass after an upgrade if they passed before it.

mod choice;

use crate::simulated::runner::Simulation;
use crate::{LiveClient, SmokeTest, UpgradeError};
use document::{Document, DocumentError};
use object::{ObjectExt, Value, value};
use report::{Chapter, Code, Finding, Gap, GapKind, Impact, ObjectRef, Outcome, Table};
use rules::RuleSet;
use scenario::simulation::SimulationError;
use schema::KubernetesVersion;
use std::time::Duration;
use steps::{Action, Step, Target, TrackingClient};
use view::View;

/// The timeout of each test.
const TEST_MAX: Duration = Duration::from_secs(900);

/// The result of one smoke test.
pub(crate) enum SmokeTestResult {
    Passed,
    Failed {
        message: String,
    },
    /// It needs a shell command, which the simulator cannot run.
    Skipped,
}

/// Adds the table of results, and a finding for each test that fails after the upgrade.
///
/// A test of the user that proves nothing prevents a "Go". One of the `generated` tests does not, because it may not
/// suit the cluster, as a scale-up does not suit a Deployment with one replica on every node.
pub(crate) fn report_results(
    chapter: &mut Chapter,
    tests: &[SmokeTest],
    generated: &[SmokeTest],
    before: &[SmokeTestResult],
    after: &[SmokeTestResult],
) {
    if tests.is_empty() {
        chapter.gaps.push(Gap::new(GapKind::NotSimulated, "smoke tests", "the plan has none"));
        return;
    }
    let mut table = Table::new("Smoke tests", ["test", "before", "after"]);
    for ((test, before), after) in tests.iter().zip(before).zip(after) {
        let word = |result: &SmokeTestResult| match result {
            SmokeTestResult::Passed => "passed",
            SmokeTestResult::Failed { .. } => "failed",
            SmokeTestResult::Skipped => "skipped (needs --live)",
        };
        table.row([test.name.as_str(), word(before), word(after)]);

        let object = ObjectRef::new("", "Test", "", &test.name);
        let is_users = !generated.contains(test);
        let gap = |reason| {
            let mut gap = Gap::new(GapKind::NotSimulated, format!("test {:?}", test.name), reason);
            gap.prevents_go = is_users;
            gap
        };

        match (before, after) {
            _ if test.run.is_none() && test.steps.is_empty() => chapter.gaps.push(gap("it has no steps")),
            (_, SmokeTestResult::Passed) => {}
            (_, SmokeTestResult::Skipped) => chapter.gaps.push(gap("shell commands run only with --live")),
            (SmokeTestResult::Passed, SmokeTestResult::Failed { message }) => {
                let title = format!("smoke test passed before the upgrade and fails after it: {message}");
                let finding = Finding::new(Code::UPGRADE_TEST_FAILED, Outcome::Fail, object, title)
                    .because("an operation that works today does not work on the upgraded cluster")
                    .remedy("fix the other findings of this upgrade first, because they usually cause this one; then rehearse again");
                chapter.findings.push(finding);
            }
            (_, SmokeTestResult::Failed { message }) => {
                let title = format!("smoke test fails before and after the upgrade: {message}");
                let mut finding = Finding::new(Code::UPGRADE_TEST_INCONCLUSIVE, Outcome::Warn, object, title)
                    .because("a test that never passes cannot show whether the upgrade breaks anything")
                    .remedy("correct the test in the plan, or fix what keeps it from passing today");
                finding.impact = is_users.then_some(Impact::AtRisk);
                chapter.findings.push(finding);
                chapter.gaps.push(gap("it also fails without the upgrade"));
            }
        }
    }
    chapter.tables.push(table);
}

/// Runs tests in order on a live cluster, and deletes the objects that they created.
pub(crate) async fn run_live<C: LiveClient>(
    cluster: &C,
    tests: &[SmokeTest],
    version: KubernetesVersion,
    rules: &RuleSet,
) -> Vec<SmokeTestResult> {
    let mut results = Vec::new();
    for test in tests {
        let result = match &test.run {
            Some(command) => cluster.run_command(command, &[]).await.map(|_| ()).map_err(UpgradeError::from),
            None => run_and_clean_up(cluster, test, version, rules).await,
        };
        results.push(match result {
            Ok(()) => SmokeTestResult::Passed,
            Err(error) => SmokeTestResult::Failed { message: error.to_string() },
        });
    }
    results
}

/// Parses steps that are embedded in a plan.
fn read(steps: &Value, version: KubernetesVersion, rules: &RuleSet) -> Result<Vec<Step>, DocumentError> {
    steps::read_plain_steps(&Document::without_text("steps").root(steps), version, rules)
}

/// Runs steps that are embedded in a plan on a live cluster.
pub(crate) async fn run_steps<C: LiveClient>(
    cluster: &C,
    steps: &Value,
    version: KubernetesVersion,
    rules: &RuleSet,
) -> Result<(), UpgradeError> {
    let tracking = TrackingClient::new(cluster);
    for step in read(steps, version, rules)? {
        tracking.step(&step).await?;
    }
    Ok(())
}

async fn run_and_clean_up<C: LiveClient>(
    cluster: &C,
    test: &SmokeTest,
    version: KubernetesVersion,
    rules: &RuleSet,
) -> Result<(), UpgradeError> {
    let steps = read(&test.steps, version, rules)?;
    let tracking = TrackingClient::new(cluster);
    let mut made = Vec::new();
    let mut result = Ok(());
    for step in &steps {
        if let Action::Create(objects) = &step.action {
            made.extend(objects);
        }
        result = tracking.step(step).await;
        if result.is_err() {
            break;
        }
    }
    let cleanup = TrackingClient::protecting_others(cluster, tracking.into_created(), &|_| {});
    for (resource, object) in made.into_iter().rev() {
        let namespace = object.namespace().to_owned();
        let name = object.name().to_owned();
        let target = Target { resource: resource.clone(), namespace, name };
        let gone = Action::Delete { target, propagation: Some("Background"), grace_s: None };
        result = result.and(steps::execute(&cleanup, &gone, TEST_MAX, 0).await);
    }
    Ok(result?)
}

/// Runs tests on a simulated copy.
pub(crate) fn run_simulated(
    mut simulation: Simulation<'_>,
    tests: &[SmokeTest],
) -> Result<Vec<SmokeTestResult>, SimulationError> {
    if tests.is_empty() {
        return Ok(Vec::new());
    }
    let is_possible =
        |test: &SmokeTest| test.run.is_none() && test.steps.items().iter().all(|step| step["run"].is_null());
    let steps = tests.iter().enumerate().filter(|(_, test)| is_possible(test)).flat_map(|(at, test)| {
        let steps = test.steps.items().iter().enumerate();
        steps.map(move |(number, step)| {
            (at, step.clone().with(&["name"], format!("test {at}, step {number}")))
        })
    });
    let (test_of_step, steps): (Vec<usize>, Vec<Value>) = steps.unzip();

    let length = TEST_MAX * u32::try_from(tests.len()).unwrap_or(u32::MAX);
    let run = simulation.run(&steps.into(), &value!([]), length)?;

    let failure = |at: usize| -> Option<String> {
        run.steps.iter().zip(&test_of_step).filter(|(_, test)| **test == at).find_map(|(step, _)| {
            let unfinished = || step.at.is_none().then(|| "the test timed out".to_owned());
            step.failure.clone().or_else(unfinished)
        })
    };
    let result = |(at, test): (usize, &SmokeTest)| {
        if is_possible(test) {
            failure(at).map_or(SmokeTestResult::Passed, |message| SmokeTestResult::Failed { message })
        } else {
            SmokeTestResult::Skipped
        }
    };
    Ok(tests.iter().enumerate().map(result).collect())
}

/// Returns the default tests: roll out and scale a healthy Deployment of an application, and run a Job.
pub(crate) fn tests(view: &View) -> Vec<SmokeTest> {
    let Some(chosen) = choice::deployment(view) else { return Vec::new() };
    let namespace = chosen.namespace();
    let name = chosen.name();

    let target = || value!({"kind": "Deployment", "namespace": namespace, "name": name});
    let reaches = |field: &str, count: i64| {
        let wait = target().with(&["field"], field).with(&["equals"], count);
        value!({"waitFor": wait.with(&["timeout"], "5m")})
    };
    let ready = |count: i64| reaches("status.readyReplicas", count);
    let scale = |count: i64| value!({"scale": target().with(&["replicas"], count)});
    let restart =
        value!({"spec": {"template": {"metadata": {"annotations": {"seaworthy.dev/rolled-out": "again"}}}}});

    let (image, command) = choice::image_and_command(view, chosen);
    let container = value!({
        "name": "true", "image": image, "imagePullPolicy": "IfNotPresent", "command": command,
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "100m", "memory": "32Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": true, "runAsUser": 1000,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    });
    let mut job = value!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"namespace": namespace, "name": "seaworthy-test"},
        "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}},
    });
    let pod = &chosen["spec"]["template"]["spec"];
    for field in ["imagePullSecrets", "tolerations"] {
        job.set_or_omit(&["spec", "template", "spec", field], &pod[field]);
    }
    let complete =
        value!({"kind": "Job", "namespace": namespace, "name": "seaworthy-test", "condition": "Complete"});

    let test =
        |name: String, steps: Vec<Value>| SmokeTest { name, steps: steps.into_iter().collect(), run: None };
    let full_name = chosen.full_name();
    let replicas_now = choice::replicas(chosen);
    vec![
        test(
            format!("Deployment {full_name} rolls out"),
            vec![
                value!({"patch": target().with(&["merge"], restart)}),
                value!({"sleep": "30s"}),
                // The old pods are ready too, so they must be gone first.
                reaches("status.updatedReplicas", replicas_now),
                reaches("status.replicas", replicas_now),
                ready(replicas_now),
            ],
        ),
        test(
            format!("Deployment {full_name} is scaled"),
            vec![scale(replicas_now + 1), ready(replicas_now + 1), scale(replicas_now)],
        ),
        test("a Job runs".to_owned(), vec![value!({"create": job}), value!({"waitFor": complete})]),
    ]
}
