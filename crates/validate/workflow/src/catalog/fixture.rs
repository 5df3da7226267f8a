//! Fixtures: simulated clusters on which an entry must report the expected problem, or none.

use super::Verifier;
use super::roles::{RolesError, required_roles};
use super::server;
use super::work_dir::{WorkDir, WorkDirError};
use crate::library::BYTES_MAX;
use crate::{Library, Manifest};
use api::rbac::Role;
use host::files::{ReadError, read_text};
use host::process::Child;
use object::yaml::YamlError;
use object::{Value, value, yaml};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Timeouts for starting a simulated cluster and for running an entry.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const RUN_TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(20);

/// The fields of a fixture.
const FIELDS: [&str; 12] = [
    "name",
    "config",
    "after",
    "cluster",
    "objects",
    "operator",
    "without",
    "answers",
    "server",
    "finds",
    "privileged",
    "speed",
];

/// Why the fixtures of an entry could not be read.
#[derive(Debug, thiserror::Error)]
pub enum FixturesFileError {
    #[error("{file} not found")]
    NotFound { file: String },
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("{file}: {source}")]
    Yaml { file: String, source: YamlError },
    #[error("{file}: unknown field {field:?} in a test case; expected one of {}", FIELDS.join(", "))]
    UnknownField { file: String, field: String },
    #[error("{file}: a required test case is missing; add a test case whose name starts with {kind:?}")]
    MissingFixture { file: String, kind: &'static str },
}

/// Why an entry did not behave on a fixture as expected.
#[derive(Debug, thiserror::Error)]
pub enum FixtureError {
    #[error(transparent)]
    WorkDir(#[from] WorkDirError),
    #[error(transparent)]
    Roles(#[from] RolesError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{}: {source}", log.display())]
    Spawn { log: PathBuf, source: io::Error },
    /// The entry timed out.
    #[error("the workflow {0}")]
    Wait(#[source] io::Error),
    #[error("the simulated cluster did not start: {}", log.trim())]
    ClusterStart { log: String },
    #[error("the test case expected the workflow to pass, but the workflow exited with code {code}")]
    ExpectedPass { code: i32, output: String },
    #[error("the workflow should exit with code 1 and print {expected:?}; the actual exit code was {code}")]
    ExpectedFinding { expected: String, code: i32, output: String },
}

impl FixtureError {
    /// Returns the output of the workflow, if it ran to its end.
    pub(super) fn output(&self) -> &str {
        match self {
            Self::ExpectedPass { output, .. } | Self::ExpectedFinding { output, .. } => output,
            _ => "",
        }
    }
}

/// One simulated cluster, and the result that an entry must produce on it.
#[derive(Clone, Debug)]
pub(super) struct Fixture {
    pub name: String,
    spec: Value,
    /// Objects that all fixtures of the entry share.
    common: Value,
    /// Rules of the test server that all fixtures of the entry share.
    common_rules: Value,
}

impl Fixture {
    /// Reads `NAME.fixtures.yaml` beside the entry's file. It must have a healthy, a broken and a lookalike fixture.
    pub(super) fn read_all(workflow: &Manifest) -> Result<Vec<Self>, FixturesFileError> {
        let file = format!("{}.fixtures.yaml", workflow.file.strip_suffix(".yaml").unwrap_or(&workflow.file));
        if !Path::new(&file).exists() {
            return Err(FixturesFileError::NotFound { file });
        }
        let whole = yaml::parse(&read_text(Path::new(&file), BYTES_MAX)?);
        let whole = whole.map_err(|source| FixturesFileError::Yaml { file: file.clone(), source })?;
        let mut fixtures = Vec::new();
        for spec in whole["fixtures"].items() {
            let other = spec.entries().find(|(name, _)| !FIELDS.contains(&name.as_str()));
            if let Some((name, _)) = other {
                return Err(FixturesFileError::UnknownField { file, field: name.as_str().to_owned() });
            }
            fixtures.push(Self {
                name: spec["name"].str().to_owned(),
                spec: spec.clone(),
                common: whole["objects"].clone(),
                common_rules: whole["server"].clone(),
            });
        }
        for kind in ["healthy", "broken", "lookalike"] {
            if !fixtures.iter().any(|fixture| fixture.name.starts_with(kind)) {
                return Err(FixturesFileError::MissingFixture { file, kind });
            }
        }
        Ok(fixtures)
    }

    /// Runs an entry on this cluster, with only the RBAC permissions of its computed roles, and checks the result.
    pub(super) fn run(
        &self,
        verifier: &Verifier<'_>,
        library: &Library,
        workflow: &Manifest,
    ) -> Result<(), FixtureError> {
        let directory = WorkDir::new()?;
        let mut config: Vec<(String, String)> = self.spec["config"]
            .entries()
            .map(|(name, value)| (name.as_str().to_owned(), crate::expression::text(value)))
            .collect();
        if !self.spec["answers"].is_null() {
            config.push(("address".to_owned(), server::with_statuses(&self.spec["answers"])?.to_string()));
        }
        let rules: Vec<&Value> =
            self.spec["server"].items().iter().chain(self.common_rules.items()).collect();
        if !rules.is_empty() {
            let address = server::with_rules(&rules)?.to_string();
            for (_, value) in &mut config {
                *value = value.replace("$(address)", &address);
            }
        }
        let overrides: Vec<(String, Value)> =
            config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        let roles = required_roles(library, workflow, &overrides, verifier.command_roles)?;
        let cluster = self.start_cluster(verifier, &directory, &roles)?;
        let admin = std::fs::read_to_string(directory.join("admin.yaml"))?;
        let restricted = directory.write("least.yaml", &admin.replace("token-of-admin", "token-of-entry"))?;

        let operator = if self.spec["operator"].is_null() {
            None
        } else {
            let steps = value!({"apiVersion": "seaworthy.dev/v1alpha1", "kind": "Steps", "steps": self.spec["operator"].clone()});
            let file = directory.write("operator.yaml", &yaml::to_string(&steps))?;
            let mut play = Command::new(verifier.program);
            play.args(["--quiet", "steps"]).arg(file).arg("--kubeconfig").arg(directory.join("admin.yaml"));
            Some(spawn(&mut play, &directory.join("operator.log"))?)
        };
        let mut run = Command::new(verifier.program);
        run.args(["workflow", "run"]).arg(directory.write("entry.yaml", &yaml::to_string(&workflow.value))?);
        run.arg("--kubeconfig").arg(restricted).arg("--artifacts").arg(directory.join("artifacts"));
        for (name, value) in &config {
            run.arg("--config").arg(format!("{name}={value}"));
        }
        let status =
            spawn(&mut run, &directory.join("run.log"))?.wait(RUN_TIMEOUT).map_err(FixtureError::Wait)?;
        let code = status.code().unwrap_or(-1);
        drop((operator, cluster));
        let mut output = directory.read_log("run.log");
        let expected = self.spec["finds"].as_str();
        if expected.map_or(code == 0, |expected| code == 1 && output.contains(expected)) {
            return Ok(());
        }
        let operator_log = directory.read_log("operator.log");
        if !operator_log.trim().is_empty() {
            output += &format!("\noutput of the operator steps:\n{operator_log}");
        }
        Err(match expected {
            None => FixtureError::ExpectedPass { code, output },
            Some(expected) => FixtureError::ExpectedFinding { expected: expected.to_owned(), code, output },
        })
    }

    /// Starts `seaworthy up` and waits for its kubeconfig.
    fn start_cluster(
        &self,
        verifier: &Verifier<'_>,
        directory: &WorkDir,
        roles: &[Role],
    ) -> Result<Child, FixtureError> {
        let mut objects: Vec<Value> =
            self.common.items().iter().chain(self.spec["objects"].items()).cloned().collect();
        for role in roles {
            let entry = value!({"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": "entry"});
            objects.extend([role.to_value(), role.binding("entry", entry)]);
        }
        let text: String = objects.iter().map(|object| format!("---\n{}", yaml::to_string(object))).collect();
        let tokens = "token-of-admin,admin,1,\"system:masters\"\ntoken-of-entry,entry,2\n";

        let mut up = Command::new(verifier.program);
        up.args(["up", "--listen", "127.0.0.1:0", "--kubeconfig"]).arg(directory.join("admin.yaml"));
        up.arg("--manifests").arg(directory.write("objects.yaml", &text)?);
        up.arg("--token-auth-file").arg(directory.write("tokens.csv", tokens)?);
        up.args(["--after", self.spec["after"].as_str().unwrap_or("20m")]);
        if let Some(speed) = self.spec["speed"].as_str() {
            up.args(["--speed", speed]);
        }
        if let Some(without) = self.spec["without"].as_str() {
            up.args(["--without", without]);
        }
        if self.spec["privileged"].bool() {
            up.arg("--allow-privileged");
        }

        if self.spec["cluster"].is_null() {
            // The Nodes of a fixture do not set its version, as those of a dump would.
            up.args(["--kubernetes-version", "1.36"]);
        } else {
            let scenario = (verifier.scenario)(&self.spec["cluster"]);
            up.arg("--scenario").arg(directory.write("scenario.yaml", &scenario)?);
        }

        let mut running = spawn(&mut up, &directory.join("up.log"))?;
        let started = Instant::now();
        while !directory.join("admin.yaml").exists() {
            let has_ended = running.try_wait()?.is_some();
            if has_ended || started.elapsed() > START_TIMEOUT {
                return Err(FixtureError::ClusterStart { log: directory.read_log("up.log") });
            }
            std::thread::sleep(POLL);
        }

        Ok(running)
    }
}

/// Starts a program with its stdout and stderr in a log file.
fn spawn(command: &mut Command, log: &Path) -> Result<Child, FixtureError> {
    let spawned = std::fs::File::create(log)
        .and_then(|file| Child::spawn(command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file)));
    spawned.map_err(|source| FixtureError::Spawn { log: log.to_owned(), source })
}
