//! Distributes a search over many pods, as an Indexed Job.

use super::ExploreArgs;
use clap::Args;
use explore::bug_report::SCENARIO_FILE;
use explore::search::Share;
use object::{ObjectExt, Value, value, yaml};
use pipeline::failure::Failure;
use pipeline::files::quoted;
use pipeline::search::SearchDirectory;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

/// The maximum size of a ConfigMap.
const BYTES_MAX: usize = 1 << 20;
/// The directory in the image with the user's programs and the cached Kubernetes programs.
const PROGRAMS: &str = "/programs";

#[derive(Args, Debug)]
#[command(next_help_heading = "Distributed search")]
pub(super) struct JobArgs {
    /// Print the manifest of a Kubernetes Job that runs the bug search on several pods
    #[arg(long, conflicts_with_all = ["shard", "merge"])]
    pub(super) job: bool,

    /// The number of parallel pods in the Kubernetes Job that --job prints
    #[arg(long, value_name = "N", default_value_t = 4, requires = "job", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pods: u32,

    /// The Seaworthy container image for the Kubernetes Job that --job prints
    #[arg(long, value_name = "IMAGE", requires = "job", default_value = concat!("seaworthy:", env!("CARGO_PKG_VERSION")))]
    image: String,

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

/// Returns the manifests of the Job and its ConfigMap.
pub(super) fn write(
    args: &ExploreArgs,
    directory: &SearchDirectory,
    written: &Value,
) -> Result<String, Failure> {
    let text = directory.text(written, &in_image);
    if text.len() > BYTES_MAX {
        return Err(Failure::usage(format!(
            "the scenario is too large for a ConfigMap ({} bytes; the limit is {BYTES_MAX})",
            text.len()
        ))
        .hint("pass --namespace to include fewer objects. Or run the scenario file on several machines, with --shard N instead of --job"));
    }

    // The name of a Job has at most 63 characters, because it becomes the value of a label.
    let stem = format!("{:.36}", written.name().replace('.', "-"));
    let name = format!("explore-{stem}-{:06x}", object::fnv::digest(text.as_bytes()) >> 40);
    let jobs = args.jobs.map_or(1, usize::from);
    let arguments = pod_arguments(args, written, jobs);

    // Real controllers need another GiB for their snapshots.
    let memory_mi = if directory.settings.programs.is_empty() { jobs * 256 } else { jobs * 2048 + 1024 };
    let container = value!({
        "name": "explore", "image": &args.job.image, "args": arguments,
        "env": [{"name": "XDG_CACHE_HOME", "value": PROGRAMS}],
        "resources": {"requests": {"cpu": jobs.to_string(), "memory": format!("{memory_mi}Mi")}},
        "securityContext": {"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [
            {"name": "scenario", "mountPath": "/scenario"},
            {"name": "search", "mountPath": "/tmp"},
            {"name": "compiled", "mountPath": format!("{PROGRAMS}/seaworthy/guests/compiled")},
        ],
    });
    let pod = value!({
        "restartPolicy": "Never", "automountServiceAccountToken": false, "containers": [container],
        "securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
        "volumes": [{"name": "scenario", "configMap": {"name": &name}}, {"name": "search", "emptyDir": {}}, {"name": "compiled", "emptyDir": {}}],
    });

    let pods = args.job.pods;
    let spec = value!({"completionMode": "Indexed", "completions": pods, "parallelism": pods, "backoffLimitPerIndex": 1, "template": {"spec": pod}});
    let manifests = [
        value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": &name}, "data": {SCENARIO_FILE: text}}),
        value!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": &name}, "spec": spec}),
    ];

    let instructions = instructions(&name, directory, written);
    Ok(instructions
        .lines()
        .map(|line| format!("# {line}\n"))
        .chain([yaml::to_string_all(&manifests)])
        .collect())
}

/// Returns the path of a WebAssembly module in the image.
fn in_image(module: &Path) -> String {
    format!("{PROGRAMS}/{}", module.file_name().unwrap_or_default().to_string_lossy())
}

/// Returns the command line that searches one shard with the user's options.
fn pod_arguments(args: &ExploreArgs, written: &Value, jobs: usize) -> Vec<String> {
    let fixed = format!(
        "explore /scenario/{SCENARIO_FILE} --output=/tmp/search --shard=$(JOB_COMPLETION_INDEX) --shards={} --quiet --jobs={jobs}",
        args.job.pods
    );
    let mut arguments: Vec<String> = fixed.split(' ').map(str::to_owned).collect();
    for (option, time) in [
        ("budget", args.limits().budget(explore::search::generates_workloads(written))),
        ("time-limit", args.limit.time_limit),
    ] {
        arguments.extend(time.map(|time| format!("--{option}={}", report::duration::timestamp(time))));
    }
    arguments.extend(args.runs.map(|runs| format!("--runs={runs}")));
    for (option, values) in
        [("strategy", &args.strategy), ("faults", &args.faults), ("process", &args.process)]
    {
        arguments.extend(values.iter().map(|value| format!("--{option}={value}")));
    }
    for (option, is_on) in [("--blind", args.blind), ("--stop-at-violation", args.stop_at_violation)] {
        arguments.extend(is_on.then(|| option.to_owned()));
    }
    arguments
}

/// Explains how to run the Job and merge its results, and what its image must contain.
fn instructions(name: &str, directory: &SearchDirectory, written: &Value) -> String {
    let mut instructions = format!(
        "kubectl create -f THIS-FILE\nkubectl wait --for=condition=complete --timeout=-1s job/{name}\nkubectl logs --tail=-1 -l \
         batch.kubernetes.io/job-name={name} > pods.log\nseaworthy explore {} -o {} --merge pods.log\n",
        quoted(&directory.path.join(SCENARIO_FILE)),
        quoted(&directory.path)
    );
    instructions.extend(
        directory.modules.iter().map(|(.., path)| format!("The image must contain {}.\n", in_image(path))),
    );
    for release in written["topology"]["components"]
        .entries()
        .filter_map(|(_, component)| component.str().strip_prefix("guest:kubernetes@"))
    {
        instructions += &format!(
            "The image must contain {PROGRAMS}/seaworthy/guests/kubernetes-{release}, built by seaworthy guest build.\n"
        );
    }
    instructions
}
