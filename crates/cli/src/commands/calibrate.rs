//! `seaworthy calibrate`: measures a local API server for the simulator's capacity model.

use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::short_help::Brief;
use calibrate::{CalibrationError, Subject};
use clap::Args;
use pipeline::failure::Failure;
use pipeline::files;
use pipeline::frontend::until_interrupted;
use pipeline::upgrade::binaries_failure;
use real_control_plane::{ServerBinaries, Version};
use report::{Draft, Headline, Problem, ProblemKind, Source};
use schema::KubernetesVersion;
use std::path::PathBuf;

/// With more cores, one load generator could not saturate the server.
const CORES_MAX: u32 = 4;

const EXAMPLES: &str = "\
Examples:
  # Write cost-profile.yaml, and plot the real and the simulated server
  seaworthy calibrate --binaries ~/k8s -o calibration.html";

/// Measure a real API server for simulations of overload
///
/// This command starts etcd and kube-apiserver on this machine, measures the CPU time of requests, and writes a cost
/// profile for `topology.costs.profile` in a scenario file. It then overloads that server and a simulated one with the
/// same requests, and reports the difference, which does not affect the exit code. Memory is not measured. It takes
/// about five minutes, and the machine should be idle.
///
/// The command never connects to an existing cluster.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct CalibrateArgs {
    /// Directory that has kube-apiserver in DIR/VERSION/ or DIR/VERSION/bin/. etcd may also be on PATH
    #[arg(long, value_name = "DIR")]
    #[arg(brief = "Directory with kube-apiserver")]
    binaries: PathBuf,

    /// The version to measure [default: the newest in --binaries]
    #[arg(long, value_name = "VERSION")]
    #[arg(brief = "The version to measure")]
    kubernetes_version: Option<Version>,

    /// The cost profile to write
    #[arg(long, value_name = "FILE", default_value = "cost-profile.yaml")]
    #[arg(brief = "The cost profile to write")]
    profile: PathBuf,

    /// CPU cores for the API server. The machine needs as many again for etcd and the load generator
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=i64::from(CORES_MAX)))]
    #[arg(brief = "CPU cores for the API server")]
    cores: u32,

    /// Only write the profile, and skip the comparison with the simulator
    #[arg(long)]
    no_compare: bool,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(crate) fn run(args: &CalibrateArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let latest = Version { minor: KubernetesVersion::LATEST.minor().into(), patch: None };
    let binaries =
        ServerBinaries::find(&args.binaries, args.kubernetes_version, latest).map_err(binaries_failure)?;
    let version = KubernetesVersion::from_minor(binaries.version().minor.into()).ok_or_else(|| {
        Failure::usage(format!("the simulator does not know Kubernetes {}", binaries.version()))
            .hint("choose another version with --kubernetes-version")
    })?;

    // etcd and the load generator need as many cores as the API server.
    let available = std::thread::available_parallelism().map_or(1, usize::from);
    if 2 * args.cores as usize > available {
        let cores = args.cores;
        let needed = 2 * args.cores;
        return Err(Failure::usage(format!(
            "--cores {cores} needs a machine with {needed} cores, but this one has {available}"
        )));
    }

    // The measurement takes minutes, so reject an unusable path before it starts.
    if args.profile.is_dir()
        || args.profile.parent().is_some_and(|parent| !parent.as_os_str().is_empty() && !parent.is_dir())
    {
        return Err(Failure::usage(format!(
            "--profile {}: expected a file in an existing directory",
            args.profile.display()
        )));
    }

    let bar = console.progress("calibration");
    let progress = |step: &str| bar.set_message(step.to_owned());
    let subject = Subject { binaries: &binaries, version, cores: args.cores, progress: &progress };
    let source = Source::new("local control plane", "kube-apiserver")
        .kubernetes_version(format!("v{}", binaries.version()));
    let mut draft = Draft::new("calibrate", source);

    let not_measured =
        |error: CalibrationError| Failure::unchecked(format!("the API server was not measured: {error}"));
    let calibration = async {
        let profile = calibrate::measure(&subject).await.map_err(not_measured)?;
        files::write(&args.profile, &profile.to_yaml())?;
        draft.chapters.push(profile.chapter());

        let mut headline = format!("Wrote {}", args.profile.display());
        if !args.no_compare {
            match calibrate::compare(&subject, &profile).await {
                Ok(chapter) => {
                    headline = format!("{headline}; {}", chapter.headline);
                    draft.chapters.push(chapter);
                }
                Err(error) => {
                    let message =
                        format!("the profile was written, but not compared with the real server: {error}");
                    draft.problems.push(Problem::new(ProblemKind::CouldNotLook, message));
                }
            }
        }
        Ok(headline)
    };

    let headline: Result<Result<String, Failure>, Failure> = until_interrupted(console, calibration);
    bar.finish_and_clear();
    draft.headline = Headline::default().passed(headline??);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}
