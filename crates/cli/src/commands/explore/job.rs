//! The options that distribute a search over pods or machines.

use super::ExploreArgs;
use crate::console::Console;
use crate::image::Image;
use crate::short_help::Brief;
use clap::Args;
use explore::search::{SearchOptions, Share};
use pipeline::failure::Failure;
use pipeline::search::SearchJob;
use std::num::NonZeroU32;
use std::path::PathBuf;

#[derive(Args, Debug)]
#[command(next_help_heading = "Distributed search")]
pub(super) struct JobArgs {
    /// Print the manifest of a Kubernetes Job that runs the bug search on several pods
    #[arg(long, conflicts_with_all = ["shard", "merge"])]
    #[arg(brief = "Print a Job that searches on several pods")]
    pub(super) job: bool,

    /// The number of parallel pods in the Kubernetes Job that --job prints
    #[arg(long, value_name = "N", default_value_t = 4, requires = "job", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pods: u32,

    /// The Seaworthy container image for the Kubernetes Job that --job prints
    /// [default: see `seaworthy version`]
    #[arg(long, value_name = "IMAGE", requires = "job")]
    image: Option<String>,

    /// The user ID of the pods in the Kubernetes Job that --job prints. On OpenShift, choose one from the range of the
    /// namespace [default: 65532]
    #[arg(long, value_name = "UID", requires = "job", value_parser = clap::value_parser!(i32).range(1..))]
    run_as_user: Option<i32>,

    /// Run part number N of a bug search that you split across machines. Use a different N on each machine
    #[arg(long, value_name = "N", conflicts_with = "merge", value_parser = clap::value_parser!(u32).range(0..10_000))]
    pub(super) shard: Option<u32>,

    /// The number of parts, numbered from 0. With it, the parts divide the systematic faults and the workloads. Without
    /// it, they only use different random seeds
    #[arg(long, value_name = "N", requires = "shard")]
    shards: Option<NonZeroU32>,

    /// Combine the results of a split bug search into one report. Pass the output directories from --shard, or the pod
    /// logs from --job
    #[arg(long, value_name = "PATH", num_args = 1..)]
    pub(super) merge: Vec<PathBuf>,
}

impl JobArgs {
    pub(super) fn share(&self) -> Result<Option<Share>, Failure> {
        match self.shard.zip(self.shards) {
            Some((index, count)) if index >= count.get() => Err(Failure::usage(format!(
                "--shard {index} is not among --shards {count}, which are numbered from 0"
            ))),
            given => Ok(given.map(|(index, count)| Share { index, count })),
        }
    }
}

/// Returns the Job that `--job` asks for.
pub(super) fn requested(args: &ExploreArgs, options: &SearchOptions, console: &Console) -> Option<SearchJob> {
    if !args.job.job {
        return None;
    }

    let image = Image::from_flag(args.job.image.as_deref());
    image.warn_if_unpublished(console);

    Some(SearchJob {
        pods: args.job.pods,
        image: image.name,
        user: args.job.run_as_user,
        options: options.clone(),
        limits: args.limits(),
        run_time_limit: args.limit.time_limit,
    })
}
