//! `seaworthy workflow run`.

use super::{ChoiceArgs, FilesArgs, display_paths, parse_pair, usage};
use crate::console::{Console, print_stderr, print_stderr_with_label};
use crate::help::EXIT_CODES;
use crate::image::{self, Image};
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::short_help::Brief;
use crate::sources;
use clap::{Args, ValueEnum};
use kubeclient::ClientConfig;
use object::Value;
use pipeline::failure::Failure;
use report::{Chapter, Draft, Headline, Outcome, Source};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use workflow::Library;
use workflow::run::{
    CancelReason, CancelToken, ClusterRunner, ConfigSource, ContainerRunner, DEFAULT_STEP_IMAGE,
    JOB_RECORDS_VARIABLE, ProcessRunner, ResumeError, RunContext, RunEvent, Runner,
};

/// The timeout of a request of the cluster runner.
const RUNNER_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout of a request for a Secret or ConfigMap.
const CONFIG_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

const EXAMPLES: &str = "\
Examples:
  # Run a workflow on this machine, with a parameter
  seaworthy workflow run smoke.yaml --config url=https://shop.example.com

  # Read a secret parameter from an environment variable
  seaworthy workflow run smoke.yaml --config-from token=env:TOKEN

  # Run one workflow of a directory as a Job in the namespace tests
  seaworthy workflow run workflows/ --only smoke --runner cluster -n tests";

/// Run workflows and report the result of each step
///
/// The workflows run one after another, and the output of their steps is shown live. If the command of a step is not
/// installed, Seaworthy reports an error (exit code 3) instead of passing or skipping the step.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(in crate::commands) struct RunArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    choice: ChoiceArgs,

    /// Set a workflow parameter to a secret value from an environment variable (NAME=env:VARIABLE) or a file
    /// (NAME=file:PATH). Can be repeated
    #[arg(long, value_name = "NAME=REF", value_parser = parse_pair)]
    #[arg(brief = "Set a secret parameter from env: or file:")]
    config_from: Vec<(String, String)>,

    /// Where the steps of the workflows run [default: $SEAWORTHY_RUNNER or process]
    #[arg(long, value_name = "WHERE", help_heading = "Runner")]
    #[arg(brief = "Where steps run: process, container or cluster")]
    runner: Option<RunnerKind>,

    /// Set an environment variable for the workflow steps, as NAME=VALUE. Pass only NAME to copy the value from your
    /// shell. Can be repeated
    #[arg(long, value_name = "NAME[=VALUE]", help_heading = "Runner")]
    env: Vec<String>,

    /// The directory in which to save the artifacts (output files) of the workflow steps
    #[arg(long, value_name = "DIR", default_value = "seaworthy-artifacts", help_heading = "Runner")]
    #[arg(brief = "The directory for the files of the steps")]
    artifacts: PathBuf,

    /// The kubeconfig context that the workflows use. With `--runner cluster`, this context also selects the cluster in
    /// which the workflows run [default: the current context]
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    #[arg(brief = "Use this kubeconfig context")]
    context: Option<String>,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    kubeconfig: Option<PathBuf>,

    /// The namespace from which workflows read Secrets and ConfigMaps. With `--runner cluster`, Seaworthy also creates
    /// the workflows' Jobs in this namespace [default: $SEAWORTHY_NAMESPACE or default]
    #[arg(long, short, value_name = "NAME", help_heading = "Cluster")]
    #[arg(default_value = default_from("SEAWORTHY_NAMESPACE", "default"), hide_default_value = true)]
    #[arg(brief = "The namespace of Jobs, Secrets and ConfigMaps")]
    namespace: String,

    /// The Seaworthy container image for running workflows as Kubernetes Jobs (`--runner cluster`). The cluster's nodes
    /// must be able to pull the image [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    image: Option<String>,

    /// The ServiceAccount of workflow pods that do not set `pod.serviceAccountName` (`--runner cluster`) [default:
    /// $SEAWORTHY_SERVICE_ACCOUNT or the namespace's default]
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    service_account: Option<String>,

    /// Print the RBAC Role for running workflows as Kubernetes Jobs (`--runner cluster`), and exit
    #[arg(long, help_heading = "Cluster")]
    rbac: bool,

    #[command(flatten)]
    pub output: OutputArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum RunnerKind {
    /// Run the steps as processes on this machine. Container images are ignored
    Process,
    /// Run the steps in containers on this machine, with podman or docker
    Container,
    /// Run the steps as Jobs in the cluster
    Cluster,
}

/// Returns an environment variable, unless it is unset or empty.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Returns the default of an option. clap needs a string that lives as long as the process.
fn default_from(name: &str, otherwise: &'static str) -> &'static str {
    variable(name).map_or(otherwise, |value| value.leak())
}

impl RunArgs {
    /// Returns the Role if `--rbac` is given.
    pub(in crate::commands) fn role(&self) -> Option<CommandOutput> {
        let role = self.rbac.then(|| ClusterRunner::role(&self.namespace))?;
        Some(CommandOutput::Roles { text: object::yaml::to_string(&role.to_value()), roles: vec![role] })
    }
}

pub(super) fn run(args: &RunArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if let Some(role) = args.role() {
        return Ok(role);
    }
    let library = args.files.read_valid()?;
    run_workflows(args, library, &display_paths(args.files()), console)
}

/// Runs the selected workflows of a library. `source` names their origin in the report.
pub(in crate::commands) fn run_workflows(
    args: &RunArgs,
    library: Library,
    source: &str,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let secrets: Vec<(String, Value)> = args
        .config_from
        .iter()
        .map(|(name, reference)| {
            let secret = host::secret::resolve(reference, Path::new("")).map_err(usage)?;
            Ok((name.clone(), Value::from(secret.expose())))
        })
        .collect::<Result<_, Failure>>()?;
    let chosen = args.choice.choose(&library)?;

    // With any runner, some workflows of the catalog create pods from their parameter `image`.
    let image = args.image();
    let is_parameter = chosen.iter().any(|(workflow, overrides)| {
        workflow.value["spec"]["config"]["image"]["default"].str() == image.name
            && overrides.iter().all(|(name, _)| name != "image")
    });
    if is_parameter || matches!(args.runner_kind()?, RunnerKind::Cluster) {
        image.warn_if_unpublished(console);
    }

    let temp_dir = host::files::temporary_directory("run")
        .map_err(|error| Failure::usage(format!("a temporary directory could not be created: {error}")))?;
    let runner = args.runner(temp_dir.path())?;

    let current_step = Mutex::new(String::new());
    let on_event = |event: RunEvent<'_>| {
        if !console.quiet {
            let mut current_step = current_step.lock().unwrap_or_else(PoisonError::into_inner);
            print_event(event, &mut current_step, console.colours_errors());
        }
    };
    let pause = |_: &str| {
        if !std::io::stdin().is_terminal() {
            return Err(ResumeError::NoTerminal);
        }
        std::io::stdin().read_line(&mut String::new()).map(drop).map_err(ResumeError::Input)
    };

    let cancel = CancelToken::new(CancelReason::Canceled, None);
    let runtime = crate::runtime::handle();
    cancel.cancel_on_shutdown(runtime);

    let config = ConfigSource {
        objects: library.config_objects.clone(),
        client_config: args.client_config(CONFIG_REQUEST_TIMEOUT),
        namespace: args.namespace.clone(),
        runtime: runtime.clone(),
    };
    let run = RunContext {
        library: &library,
        runner,
        cancel: cancel.clone(),
        artifacts: args.artifacts.clone(),
        namespace: args.namespace.clone(),
        on_event: &on_event,
        pause: &pause,
        config: Arc::new(config),
        runtime: runtime.clone(),
        execution_counts: Mutex::default(),
        unverified_repositories: Mutex::default(),
    };

    let mut draft = Draft::new("workflow run", Source::new("workflows", source));
    for (workflow, overrides) in chosen {
        if cancel.reason().is_some() {
            draft
                .notes
                .push(format!("Workflow {} was not started, because the run was canceled.", workflow.name));
            continue;
        }
        let overrides: Vec<(String, Value)> = overrides.into_iter().chain(secrets.clone()).collect();
        draft.chapters.push(run.workflow(workflow, &overrides).chapter());
    }

    let has_gaps = |chapter: &Chapter| {
        !chapter.gaps.is_empty() || chapter.checks.iter().any(|check| !check.gaps.is_empty())
    };
    draft.records_coverage = draft.chapters.iter().any(has_gaps);
    draft.is_partial = draft.records_coverage;
    draft.omission = draft.is_partial.then(|| "judged by exit codes".to_owned());
    draft.headline = headline(&draft);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Returns the last line of a run. Each chapter is one workflow.
fn headline(draft: &Draft) -> Headline {
    let failed = draft.chapters.iter().filter(|chapter| {
        chapter
            .checks
            .iter()
            .flat_map(|check| &check.findings)
            .any(|finding| finding.outcome == Outcome::Fail)
    });
    match &draft.chapters[..] {
        [only] => Headline::default()
            .passed(format!("{} passed", only.title))
            .failed(format!("{} failed", only.title)),
        all => Headline::default().passed(format!("All {} workflows passed", all.len())).failed(format!(
            "{} of {} workflows failed",
            failed.count(),
            all.len()
        )),
    }
}

/// Prints progress. When the output of concurrent steps interleaves, the name of the step is repeated.
fn print_event(event: RunEvent<'_>, current_step: &mut String, is_coloured: bool) {
    match event {
        RunEvent::Started(step) => {
            current_step.clear();
            current_step.push_str(step);
            print_stderr(&format!("> {step}"));
        }
        RunEvent::Line(step, line) => {
            if current_step != step {
                current_step.clear();
                current_step.push_str(step);
                print_stderr(&format!("> {step}"));
            }
            if is_coloured {
                print_stderr_with_label(&format!("  {}", workflow::colored_line(line)), "");
            } else {
                print_stderr(&format!("  {}", redact::free_text(line)));
            }
        }
        RunEvent::Ended(step, result) => {
            let reason =
                if result.reason.is_empty() { String::new() } else { format!(": {}", result.reason) };
            print_stderr(&format!("< {step} {}{reason}", result.status.as_str()));
        }
        RunEvent::Paused(step) => print_stderr(&format!("> {step} is paused; press Enter to resume")),
    }
}

impl RunArgs {
    /// Returns the Seaworthy image.
    pub(in crate::commands) fn image(&self) -> Image {
        Image::select(self.image.as_deref())
    }

    /// Returns the positional arguments: paths, or the names of catalog entries.
    pub(in crate::commands) fn files(&self) -> &[PathBuf] {
        &self.files.files
    }

    fn runner_kind(&self) -> Result<RunnerKind, Failure> {
        match (self.runner, variable("SEAWORTHY_RUNNER")) {
            (Some(kind), _) => Ok(kind),
            (None, None) => Ok(RunnerKind::Process),
            (None, Some(name)) => RunnerKind::from_str(&name, false).map_err(|_| {
                Failure::usage(format!("invalid SEAWORTHY_RUNNER {name:?}"))
                    .hint("use process, container or cluster")
            }),
        }
    }

    fn runner(&self, temp_dir: &Path) -> Result<Arc<dyn Runner>, Failure> {
        let host_env = self.env.iter().map(|variable| match variable.split_once('=') {
            Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
            None => match std::env::var(variable) {
                Ok(value) => Ok((variable.clone(), value)),
                Err(_) => {
                    Err(Failure::usage(format!("--env {variable}: the environment variable is not set")))
                }
            },
        });
        let mut host_env = host_env.collect::<Result<Vec<_>, _>>()?;
        for (name, value) in &host_env {
            redact::learn_variable(name, value);
        }
        host_env.extend(self.step_kubeconfig(temp_dir)?.map(|path| ("KUBECONFIG".to_owned(), path)));

        let temp_dir = temp_dir.to_owned();
        let step_image = variable("SEAWORTHY_STEP_IMAGE").unwrap_or_else(|| DEFAULT_STEP_IMAGE.to_owned());
        let runner: Arc<dyn Runner> = match self.runner_kind()? {
            RunnerKind::Process => Arc::new(ProcessRunner::new(temp_dir, host_env).map_err(usage)?),
            RunnerKind::Container => {
                Arc::new(ContainerRunner::new(temp_dir, host_env, step_image).map_err(usage)?)
            }
            RunnerKind::Cluster if !self.env.is_empty() => {
                return Err(Failure::usage(
                    "--env cannot be used with --runner cluster; set the field `container.env` in the workflow instead",
                ));
            }
            RunnerKind::Cluster => Arc::new(ClusterRunner {
                client_config: self.client_config(RUNNER_REQUEST_TIMEOUT),
                namespace: self.namespace.clone(),
                image: self.image().name,
                step_image,
                service_account: self
                    .service_account
                    .clone()
                    .or_else(|| variable("SEAWORTHY_SERVICE_ACCOUNT")),
                pull_secrets: image::pull_secrets(),
                job_records: std::env::var_os(JOB_RECORDS_VARIABLE).map(PathBuf::from),
                runtime: crate::runtime::handle().clone(),
                opened: Mutex::default(),
            }),
        };
        Ok(runner)
    }

    /// Returns `KUBECONFIG` for steps if it differs from the default.
    fn step_kubeconfig(&self, temp_dir: &Path) -> Result<Option<String>, Failure> {
        if self.context.is_none() && self.kubeconfig.is_none() {
            return Ok(None);
        }

        let directory = temp_dir.join("kubeconfig");
        let variable = std::fs::create_dir_all(&directory)
            .and_then(|()| {
                kubeclient::select_context(&self.client_config(RUNNER_REQUEST_TIMEOUT), &directory)
            })
            .map_err(|error| Failure::usage(format!("cannot write a kubeconfig for the steps: {error}")))?;
        Ok(Some(variable.to_string_lossy().into_owned()))
    }

    fn client_config(&self, timeout: Duration) -> ClientConfig {
        sources::cluster(self.context.as_deref(), self.kubeconfig.as_deref(), timeout).access()
    }
}
