//! Runs the tests of a plan on a live cluster, and compares them with what they recorded before the upgrade.

use super::{Enforcement, LiveClient, RETRY_TIMEOUT, UpgradeError, connectivity, pods};
use crate::smoke_tests::SmokeTestResult;
use crate::{LoadTest, Plan, SmokeTest, TestKind, VolumeTest};
use api::{ApiError, Request};
use document::Document;
use object::sha256::sha256_hex;
use object::{GroupVersionResource, ObjectExt, Value, value};
use report::{Chapter, Gap, GapKind, Outcome, plural};
use rules::comparison::Observations;
use schema::KubernetesVersion;
use std::time::Duration;
use steps::{Action, BoxError, Step, Target, TrackingClient, execute};

/// How long kube-proxy and ingress controllers get to catch up before failed probes are repeated.
const SECOND_ATTEMPT_DELAY: Duration = Duration::from_secs(10);
/// The longest output of a query that is quoted.
const QUOTED_MAX: usize = 80;

/// Marks the Jobs that tests have created. A label would keep a Job from getting those of its pod template.
const TEST_JOB_ANNOTATION: &str = "seaworthy.dev/upgrade-test";

/// Runs the tests that need more than the Kubernetes API and a shell.
pub trait Prober {
    /// Probes every call and route of the cluster as it is now. With `each_pod`, it also probes from and to each pod.
    fn connections(&self, each_pod: bool) -> impl Future<Output = Result<Observations, BoxError>>;

    /// Tests whether a node enforces egress policies. An error means that this is unknown.
    fn enforcement(&self, node: &str) -> impl Future<Output = Result<Enforcement, BoxError>>;

    /// Runs a load test, and returns its chapter, with a comparison if there is a `baseline`.
    fn load(
        &self,
        test: &LoadTest,
        baseline: Option<&Chapter>,
    ) -> impl Future<Output = Result<Chapter, BoxError>>;

    /// Returns why the `seaworthy` commands that have run since the last call leave something open, if they do.
    fn take_doubt(&self) -> Option<String>;
}

/// One run of a test.
pub(super) struct TestRun {
    pub(super) result: SmokeTestResult,
    /// What later runs are compared with. Only a first run that passes has it.
    pub(super) baseline: Option<String>,
    /// The parts of the test that say nothing about the upgrade, each with the reason.
    pub(super) untested: Vec<String>,
    /// What it could not compare or verify, although that deserves no warning.
    pub(super) gaps: Vec<Gap>,
}

impl TestRun {
    pub(super) fn of(result: SmokeTestResult) -> Self {
        Self { result, baseline: None, untested: Vec::new(), gaps: Vec::new() }
    }

    pub(super) fn recording(baseline: String) -> Self {
        Self { baseline: Some(baseline), ..Self::of(SmokeTestResult::Passed) }
    }

    pub(super) fn failed(message: impl std::fmt::Display) -> Self {
        Self::of(SmokeTestResult::Failed { message: message.to_string() })
    }

    pub(super) fn inconclusive(message: impl std::fmt::Display) -> Self {
        Self::of(SmokeTestResult::Inconclusive { message: message.to_string() })
    }

    fn checked<T>(result: Result<T, impl std::fmt::Display>) -> Self {
        result.map_or_else(Self::failed, |_| Self::of(SmokeTestResult::Passed))
    }
}

pub(super) struct TestRunner<'a, C, P> {
    pub(super) cluster: &'a C,
    pub(super) prober: &'a P,
    pub(super) plan: &'a Plan,
    /// The version of the APIs that the steps of a test may use.
    pub(super) version: KubernetesVersion,
    /// The number of the last step, or 0 before the first. Commands get it as `STEP`.
    pub(super) step: usize,
}

impl<C: LiveClient, P: Prober> TestRunner<'_, C, P> {
    /// Runs a test. Without a `baseline`, it records one. `marker` must differ from that of any earlier upgrade.
    pub(super) async fn run(&self, test: &SmokeTest, baseline: Option<&str>, marker: &str) -> TestRun {
        // The commands of the upgrade's own steps say nothing about this test.
        self.prober.take_doubt();
        let mut run = self.run_kind(test, baseline, marker).await;

        // Seaworthy also exits with 0 if it has found nothing wrong without verifying everything. Such a test still counts
        // as passed, so that a later failure is a regression.
        if let Some(reason) = self.prober.take_doubt().filter(|_| run.result == SmokeTestResult::Passed) {
            run.gaps.push(Gap::new(GapKind::NotVerified, format!("test {:?}", test.name), reason));
        }
        run
    }

    async fn run_kind(&self, test: &SmokeTest, baseline: Option<&str>, marker: &str) -> TestRun {
        match &test.kind {
            TestKind::Steps(steps) => TestRun::checked(self.steps(steps).await),
            TestKind::Run(command) => self.command(command, command.starts_with("seaworthy ")).await,
            TestKind::Workflow(path) => {
                let command = format!(
                    r#""$SEAWORTHY" workflow run --quiet --format compact -- {}"#,
                    redact::shell_word(path)
                );
                self.command(&command, true).await
            }
            TestKind::Query(command) => self.query(command, baseline).await,
            TestKind::Volume(volume) => self.volume(volume, baseline, marker).await,

            TestKind::Connectivity => {
                self.confirmed(async || connectivity::run(self.prober, self.plan, baseline).await).await
            }
            TestKind::Load(load) => self.confirmed(async || self.load(load, baseline).await).await,
        }
    }

    /// Repeats a measurement that has failed, so that one lost request does not stop an upgrade.
    async fn confirmed(&self, measure: impl AsyncFn() -> TestRun) -> TestRun {
        let first = measure().await;
        if !matches!(first.result, SmokeTestResult::Failed { .. }) {
            return first;
        }

        self.cluster.sleep(SECOND_ATTEMPT_DELAY).await;
        measure().await
    }

    async fn output(&self, command: &str) -> Result<String, steps::ClientError> {
        self.cluster.run_command(command, &[("STEP", &self.step.to_string())]).await
    }

    /// Runs a command. Only Seaworthy's own exit code 3 is known to mean that something could not be checked.
    async fn command(&self, command: &str, is_seaworthy: bool) -> TestRun {
        match self.output(command).await {
            Err(error) if is_seaworthy && self.cluster.exit_code(&error) == Some(3) => {
                TestRun::inconclusive(error)
            }
            result => TestRun::checked(result),
        }
    }

    async fn query(&self, command: &str, baseline: Option<&str>) -> TestRun {
        let result = async || self.output(command).await.map(|output| describe_output(&output));
        let now = match result().await {
            Ok(now) => now,
            Err(error) => return TestRun::failed(error),
        };

        match baseline {
            Some(before) if before == now => TestRun::of(SmokeTestResult::Passed),
            Some(before) => TestRun::failed(format!("its output was {before}, and is now {now}")),

            // A pipeline whose first command fails also prints nothing.
            None if now == describe_output("") => TestRun::inconclusive("the query prints nothing"),
            None if result().await.ok().as_ref() != Some(&now) => {
                TestRun::inconclusive("its output changes even without an upgrade")
            }
            None => TestRun::recording(now),
        }
    }

    async fn volume(&self, volume: &VolumeTest, baseline: Option<&str>, marker: &str) -> TestRun {
        if let Some(marker) = baseline {
            return TestRun::checked(self.steps(&volume.read_steps(marker)).await);
        }

        let written = async {
            self.steps(&volume.write_steps(marker)).await?;
            self.steps(&volume.read_steps(marker)).await
        };
        written.await.map_or_else(TestRun::failed, |()| TestRun::recording(marker.to_owned()))
    }

    /// Deletes the PVC of a test, and with it the volume, even if its StorageClass retains volumes.
    pub(super) async fn remove_volume(&self, volume: &VolumeTest) -> Result<(), UpgradeError> {
        let target = |resource: &str, namespace: &str, name: &str| Target {
            resource: GroupVersionResource::new("", "v1", resource),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        };
        let claim = target("persistentvolumeclaims", &volume.namespace, &volume.claim_name());

        let found =
            match self.cluster.request(Request::get(&claim.resource, &claim.namespace, &claim.name)).await {
                Err(error) if error.is_not_found() => return Ok(()),
                found => found?,
            };
        if let Some(name) = found["spec"]["volumeName"].as_str().filter(|name| !name.is_empty()) {
            let merge = value!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}});
            let release = Action::Patch {
                target: target("persistentvolumes", "", name),
                subresource: String::new(),
                merge,
            };
            execute(self.cluster, &release, RETRY_TIMEOUT, 0).await?;
        }

        let delete = Action::Delete { target: claim, propagation: None, grace_s: None };
        Ok(execute(self.cluster, &delete, RETRY_TIMEOUT, 0).await?)
    }

    async fn load(&self, load: &LoadTest, baseline: Option<&str>) -> TestRun {
        let before: Option<Chapter> = match baseline.map(serde_json::from_str).transpose() {
            Ok(before) => before,
            Err(error) => return TestRun::inconclusive(format!("its saved baseline is invalid: {error}")),
        };
        let measured = match self.prober.load(load, before.as_ref()).await {
            Ok(measured) => measured,
            Err(error) => return TestRun::failed(error),
        };

        // The table has a row for each metric, which starts with its name and the two values. The name `failed` is the error rate.
        let rows = measured.tables.iter().flat_map(|table| &table.rows).filter(|row| row[1] != row[2]);
        let figures: Vec<String> =
            rows.map(|row| format!("{} from {} to {}", row[0], row[1], row[2])).collect();
        let figures = if figures.is_empty() { String::new() } else { format!(": {}", figures.join(", ")) };

        if let Some(failure) = measured.findings.iter().find(|finding| finding.outcome == Outcome::Fail) {
            return TestRun::failed(format!("{}{figures}", failure.title));
        }
        if !measured.errors.is_empty() {
            return TestRun::inconclusive(format!("the measurements vary too much to be compared{figures}"));
        }
        TestRun::recording(serde_json::to_string(&measured).expect("all maps have strings as keys"))
    }

    /// Runs the steps of a test, and deletes the objects that they created.
    async fn steps(&self, steps: &Value) -> Result<(), UpgradeError> {
        let mut steps = read_steps(steps, self.version, self.plan)?;
        self.prepare_jobs(&mut steps).await;
        let tracking = TrackingClient::new(self.cluster);

        let mut result = Ok(());
        let mut remaining = steps.iter();
        for step in remaining.by_ref() {
            if let Err(source) = tracking.step(step).await {
                let pod = self.failing_pod(step).await.unwrap_or_default();
                result = Err(UpgradeError::Test { source: Box::new(source), pod });
                break;
            }
        }

        // A test that has scaled a workload up still scales it down.
        let last_scale = remaining.rfind(|step| matches!(step.action, Action::Scale { .. }));
        if let Some(step) = last_scale {
            result = result.and(tracking.step(step).await.map_err(UpgradeError::from));
        }

        let cleanup = TrackingClient::protecting_others(self.cluster, tracking.into_created(), &|_| {});
        for step in steps.iter().rev() {
            let Action::Create(objects) = &step.action else { continue };
            for (resource, object) in objects.iter().rev() {
                let namespace = object.namespace().to_owned();
                let target = Target { resource: resource.clone(), namespace, name: object.name().to_owned() };
                let delete = Action::Delete { target, propagation: Some("Background"), grace_s: None };
                result = result
                    .and(execute(&cleanup, &delete, RETRY_TIMEOUT, 0).await.map_err(UpgradeError::from));
            }
        }
        result
    }

    /// Marks the Jobs that the steps create, and deletes marked Jobs with the same names, which a killed run has left.
    async fn prepare_jobs(&self, steps: &mut [Step]) {
        for step in steps {
            let Action::Create(objects) = &mut step.action else { continue };

            for (resource, object) in objects {
                if object.api_version() == "batch/v1" && object.kind() == "Job" && !object.name().is_empty() {
                    object.set(&["metadata", "annotations", TEST_JOB_ANNOTATION], "true");

                    // If a Job remains, the step that creates it reports that.
                    drop(self.delete_leftover(resource, object).await);
                }
            }
        }
    }

    async fn delete_leftover(&self, jobs: &GroupVersionResource, job: &Value) -> Result<(), ApiError> {
        let existing = self.cluster.request(Request::get(jobs, job.namespace(), job.name())).await?;

        if existing.annotation(TEST_JOB_ANNOTATION).is_some() {
            let delete = Request::delete(jobs, job.namespace(), job.name()).with(|options| {
                options.propagation_policy = Some("Background".into());
                options.preconditions.uid = Some(existing.uid().into());
            });
            self.cluster.request(delete).await?;
        }
        Ok(())
    }

    /// Describes a pod of the workload for which a step has waited in vain.
    async fn failing_pod(&self, step: &Step) -> Option<String> {
        let (Action::WaitFor { target, .. } | Action::Restart { target, .. }) = &step.action else {
            return None;
        };
        let pods = pods::list(self.cluster, &target.namespace).await.ok()?;

        let is_of_target = |pod: &Value| {
            let hash = pod.label("pod-template-hash").map(|hash| format!("-{hash}")).unwrap_or_default();
            pod.controller_of().is_some_and(|owner| owner.name == format!("{}{hash}", target.name))
        };
        let pod =
            pods.iter().find(|pod| is_of_target(pod) && !pod.is_ready() && pod.phase() != "Succeeded")?;
        Some(format!("; pod {}: {}", pod.name(), pods::problem(pod)))
    }
}

/// Parses steps that are embedded in a plan.
pub(super) fn read_steps(
    steps: &Value,
    version: KubernetesVersion,
    plan: &Plan,
) -> Result<Vec<Step>, UpgradeError> {
    Ok(steps::read_plain_steps(
        &Document::without_text("steps").root(steps),
        version,
        plan.parameters.rules(),
    )?)
}

/// Identifies the output of a query without revealing records. Only a short line of counts is quoted.
fn describe_output(output: &str) -> String {
    let output = output.trim();
    let is_count = |letter: char| letter.is_ascii_digit() || " |,.-".contains(letter);

    if output.len() <= QUOTED_MAX && output.chars().all(is_count) {
        return format!("{output:?}");
    }
    format!(
        "{} with the SHA-256 {}",
        plural(output.lines().count(), "line"),
        &sha256_hex(output.as_bytes())[..16]
    )
}
