//! `seaworthy workflow run`.

use super::{Answer, ChoiceArgs, FilesArgs, names, parse_pair};
use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use crate::output::{OutputArgs, complain};
use crate::sources::SourceArgs;
use clap::{Args, ValueEnum};
use object::{ObjectExt, Value};
use report::{Draft, Source};
use source::Access;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use workflow::Library;
use workflow::run::{ClusterRunner, ContainerRunner, RunEvent, Kept, ProcessRunner, RIGHTS, RunContext, Runner, CancelToken, CancelReason, break_off};

/// How long one request to the cluster may take.
const REQUEST_MAX: Duration = Duration::from_secs(30);

/// Run workflows, one after the other
///
/// What steps write is shown while they run, and a report at the end. A step that needs a program which is not there is
/// an error, never passed or skipped.
#[derive(Args, Debug)]
pub(in crate::commands) struct RunArgs {
    #[command(flatten)]
    files: FilesArgs,

    #[command(flatten)]
    choice: ChoiceArgs,

    /// Give a parameter the value that is kept there: env:NAME or file:PATH
    #[arg(long, value_name = "NAME=PLACE", value_parser = parse_pair)]
    config_from: Vec<(String, String)>,

    /// Where steps run
    #[arg(long, value_name = "WHERE", default_value = "process", help_heading = "Runner")]
    runner: Where,

    /// Let steps see this variable of this machine, or give it a value
    #[arg(long, value_name = "NAME[=VALUE]", help_heading = "Runner")]
    env: Vec<String>,

    /// The folder in which artifacts are kept
    #[arg(long, value_name = "FOLDER", default_value = "seaworthy-artifacts", help_heading = "Runner")]
    artifacts: PathBuf,

    /// The kubeconfig's context that steps and the cluster runner use, instead of the current one
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    context: Option<String>,

    /// The kubeconfig, instead of KUBECONFIG and ~/.kube/config
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    kubeconfig: Option<PathBuf>,

    /// The namespace in which workflows run, and from which their Secrets come
    #[arg(long, short, value_name = "NAME", default_value = "default", help_heading = "Cluster")]
    namespace: String,

    /// The image with this program, from a registry that the cluster's nodes reach
    #[arg(long, value_name = "NAME", default_value = concat!("seaworthy:", env!("CARGO_PKG_VERSION")), help_heading = "Cluster")]
    image: String,

    /// Write the role that --runner cluster needs, and run nothing
    #[arg(long, help_heading = "Cluster")]
    rbac: bool,

    #[command(flatten)]
    pub output: OutputArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Where {
    /// As processes of this machine; no images are needed
    Process,
    /// In containers of this machine, by podman or docker
    Container,
    /// In pods of a cluster, each of a Job
    Cluster,
}

/// Writes what the cluster runner may do, as a role of its namespace.
fn role(namespace: &str) -> String {
    let rule = |(group, resource, verbs): (&str, &str, &str)| {
        let verbs: Value = verbs.split(", ").map(Value::from).collect();
        object::value!({"apiGroups": [group], "resources": [resource], "verbs": verbs})
    };
    let rules: Value = RIGHTS.into_iter().map(rule).collect();
    object::yaml::to_string(&object::value!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
        "metadata": {"name": "seaworthy-workflow", "namespace": namespace}, "rules": rules,
    }))
}

impl RunArgs {
    /// Gives the role if only that is asked for.
    pub(in crate::commands) fn role(&self) -> Option<Answer> {
        self.rbac.then(|| Answer::Text(role(&self.namespace)))
    }
}

pub(super) fn run(args: &RunArgs, console: &Console) -> Result<Answer, Failure> {
    if let Some(role) = args.role() {
        return Ok(role);
    }
    let library = args.files.read_whole()?;
    run_workflows(args, library, &names(args.files()), console)
}

/// Runs the workflows that were read from somewhere.
pub(in crate::commands) fn run_workflows(
    args: &RunArgs,
    library: Library,
    source: &str,
    console: &Console,
) -> Result<Answer, Failure> {
    let from: Vec<(String, Value)> = args
        .config_from
        .iter()
        .map(|(name, place)| Ok((name.clone(), Value::from(files::kept_at(place, Path::new(""))?.expose()))))
        .collect::<Result<_, Failure>>()?;
    let chosen = args.choice.choose(&library)?;
    let scratch = host::files::temporary_directory("run")
        .map_err(|error| Failure::usage(format!("a temporary directory could not be created: {error}")))?;
    let runner = args.runner(&library, scratch.path())?;
    let shown = Mutex::new(String::new());
    let say = |event: RunEvent<'_>| {
        if !console.quiet {
            tell(event, &mut shown.lock().unwrap_or_else(PoisonError::into_inner));
        }
    };
    let pause = |_: &str| {
        if !std::io::stdin().is_terminal() {
            return Err("it is paused, and there is no terminal from which to let it go on".to_owned());
        }
        std::io::stdin().read_line(&mut String::new()).map(drop).map_err(|error| error.to_string())
    };
    let stop = CancelToken::new(CancelReason::Canceled, None);
    break_off(&stop);
    let run = RunContext::new(&library, runner, stop.clone(), args.artifacts.clone(), &args.namespace, &say, &pause);
    let mut draft = Draft::new("workflow run", Source::new("workflows", source));
    for (workflow, given) in chosen {
        if stop.reason().is_some() {
            draft.notes.push(format!("{} was not run any more.", workflow.name));
            continue;
        }
        let given: Vec<(String, Value)> = given.into_iter().chain(from.clone()).collect();
        draft.chapters.push(run.workflow(workflow, &given).chapter());
    }
    Ok(Answer::Report(Box::new(draft.conclude())))
}

/// Tells people what happens. What several steps write at once is told apart by their names.
fn tell(event: RunEvent<'_>, shown: &mut String) {
    match event {
        RunEvent::Started(step) => {
            shown.clear();
            shown.push_str(step);
            complain(&format!("> {step}"));
        }
        RunEvent::Line(step, line) => {
            if shown != step {
                shown.clear();
                shown.push_str(step);
                complain(&format!("> {step}"));
            }
            complain(&format!("  {line}"));
        }
        RunEvent::Ended(step, result) => {
            let why = if result.reason.is_empty() { String::new() } else { format!(": {}", result.reason) };
            complain(&format!("< {step} {}{why}", result.status.as_str()));
        }
        RunEvent::Paused(step) => complain(&format!("> {step} is paused; press Enter to let it go on")),
    }
}

impl RunArgs {
    /// Gives the image with this program.
    pub(in crate::commands) fn image(&self) -> &str {
        &self.image
    }

    /// Gives what was named to be run.
    pub(in crate::commands) fn files(&self) -> &[PathBuf] {
        &self.files.files
    }

    fn runner(&self, library: &Library, scratch: &Path) -> Result<Arc<dyn Runner>, Failure> {
        let passed = self.env.iter().map(|variable| match variable.split_once('=') {
            Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
            None => match std::env::var(variable) {
                Ok(value) => Ok((variable.clone(), value)),
                Err(_) => Err(Failure::usage(format!("the variable {variable} is not set here"))),
            },
        });
        let mut passed = passed.collect::<Result<Vec<_>, _>>()?;
        for (name, value) in &passed {
            redact::learn_variable(name, value);
        }
        passed.extend(self.cluster(scratch)?.map(|path| ("KUBECONFIG".to_owned(), path)));
        let kept = self.kept(library);
        let scratch = scratch.to_owned();
        let runner: Arc<dyn Runner> = match self.runner {
            Where::Process => Arc::new(ProcessRunner::new(scratch, passed, kept).map_err(Failure::usage)?),
            Where::Container => Arc::new(ContainerRunner::new(scratch, passed, kept).map_err(Failure::usage)?),
            Where::Cluster if !self.env.is_empty() => {
                return Err(Failure::usage(
                    "--env is of this machine: in a cluster, steps get what the workflow gives them by env",
                ));
            }
            Where::Cluster => {
                let (access, namespace, image) = (self.access(), self.namespace.clone(), self.image.clone());
                Arc::new(ClusterRunner { access, namespace, image, kept })
            }
        };
        Ok(runner)
    }

    /// Gives the kubeconfig that steps see, if it is another than usually. A context is chosen by a file of its own.
    fn cluster(&self, scratch: &Path) -> Result<Option<String>, Failure> {
        let own = self
            .kubeconfig
            .as_ref()
            .map(|path| std::path::absolute(path).map(|path| path.display().to_string()));
        let own = own.transpose().map_err(|error| Failure::usage(error.to_string()))?;
        let Some(context) = &self.context else { return Ok(own) };
        let path = scratch.join("kubeconfig/context.yaml");
        let chosen =
            object::value!({"apiVersion": "v1", "kind": "Config", "current-context": context.as_str()});
        std::fs::create_dir_all(scratch.join("kubeconfig"))
            .map_err(|error| Failure::usage(error.to_string()))?;
        files::write(&path, &object::yaml::to_string(&chosen))?;
        let usual = std::env::var("KUBECONFIG").ok().filter(|usual| !usual.is_empty());
        let usual = usual.or_else(|| std::env::var("HOME").ok().map(|home| format!("{home}/.kube/config")));
        Ok(Some(
            [Some(path.display().to_string()), own.or(usual)]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(":"),
        ))
    }

    fn access(&self) -> Access {
        SourceArgs::cluster(self.context.as_deref(), self.kubeconfig.as_deref(), REQUEST_MAX).access()
    }

    /// Gives what Secrets and ConfigMaps hold: those of the files, or else those of the cluster.
    fn kept(&self, library: &Library) -> Kept {
        let given = library.kept.clone();
        let source =
            SourceArgs::cluster(self.context.as_deref(), self.kubeconfig.as_deref(), Duration::from_secs(10));
        let (access, namespace) = (source.access(), self.namespace.clone());
        Arc::new(move |kind, name, key| {
            let own = given.iter().find(|object| object.kind() == kind && object.name() == name);
            let resource = if kind == "Secret" { "secrets" } else { "configmaps" };
            let data = own.map(source::data_of).or_else(|| {
                crate::runtime::block_on(source::read_data(&access, resource, &namespace, name)).ok()
            })?;
            let text = |value: &Vec<u8>| String::from_utf8_lossy(value).into_owned();
            if kind == "Secret" && key.is_empty() {
                // A whole Secret also holds user names and ports, which must stay readable.
                let values: Value = data
                    .iter()
                    .map(|(key, value)| (object::Key::new(key), Value::from(text(value))))
                    .collect();
                redact::learn(&object::value!({"kind": "Secret", "stringData": &values}));
                let named = values.entries().filter(|(key, _)| redact::suggests_secret(key.as_str()));
                named.for_each(|(_, value)| redact::register(value.str()));
            }
            if key.is_empty() {
                let whole: Value = data
                    .iter()
                    .map(|(key, value)| (object::Key::new(key), Value::from(text(value))))
                    .collect();
                return Some(object::json::to_string(&whole));
            }
            let value = data.iter().find(|(known, _)| known == key).map(|(_, value)| text(value))?;
            if kind == "Secret" {
                redact::register(&value);
            }
            Some(value)
        })
    }
}
