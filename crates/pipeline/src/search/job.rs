//! Distributes a search over many pods, as an Indexed Job.

use super::{Limits, SearchDirectory};
use crate::failure::Failure;
use crate::files::quoted;
use explore::bug_report::SCENARIO_FILE;
use explore::search::SearchOptions;
use object::{ObjectExt, Value, value, yaml};
use std::path::Path;
use std::time::Duration;
use steps::temporary_pod::TemporaryPod;

/// The maximum size of a ConfigMap.
const BYTES_MAX: usize = 1 << 20;
/// The directory in the image with the user's programs and the cached Kubernetes programs.
const PROGRAMS: &str = "/programs";

/// A Job in which each pod searches one shard.
pub struct SearchJob {
    pub pods: u32,
    pub image: String,
    /// The `runAsUser` of the pods, or `None` for the user of the Seaworthy image.
    pub user: Option<i32>,
    pub options: SearchOptions,
    /// The limits of each pod.
    pub limits: Limits,
    /// The real time that one run may take.
    pub run_time_limit: Option<Duration>,
}

impl SearchJob {
    /// Returns the manifests of the Job and its ConfigMap.
    pub fn manifests(&self, directory: &SearchDirectory, written: &Value) -> Result<String, Failure> {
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
        let jobs = self.options.jobs.map_or(1, usize::from);
        let arguments = self.pod_arguments(written, jobs);

        // Real controllers need another GiB for their snapshots.
        let memory_mi = if directory.settings.programs.is_empty() { jobs * 256 } else { jobs * 2048 + 1024 };
        let container = value!({
            "name": "explore", "image": &self.image, "args": arguments,
            "env": [{"name": "XDG_CACHE_HOME", "value": PROGRAMS}],
            "resources": {"requests": {"cpu": jobs.to_string(), "memory": format!("{memory_mi}Mi")}},
            "securityContext": {"readOnlyRootFilesystem": true},
            "volumeMounts": [
                {"name": "scenario", "mountPath": "/scenario"},
                {"name": "search", "mountPath": "/tmp"},
                {"name": "compiled", "mountPath": format!("{PROGRAMS}/seaworthy/guests/compiled")},
            ],
        });
        let pod = value!({
            "containers": [container],
            "volumes": [{"name": "scenario", "configMap": {"name": &name}}, {"name": "search", "emptyDir": {}}, {"name": "compiled", "emptyDir": {}}],
        });

        let mut settings = TemporaryPod::default();
        if let Some(user) = self.user {
            settings.run_as.user = user.into();
        }
        let template = settings.build(value!({"spec": pod}));

        // Unlike other temporary Jobs it does not expire, because its logs are the result.
        let pods = self.pods;
        let spec = value!({"completionMode": "Indexed", "completions": pods, "parallelism": pods, "backoffLimitPerIndex": 1, "template": template});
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

    /// Returns the command line that searches one shard with the user's options.
    fn pod_arguments(&self, written: &Value, jobs: usize) -> Vec<String> {
        let options = &self.options;
        let fixed = format!(
            "explore /scenario/{SCENARIO_FILE} --output=/tmp/search --shard=$(JOB_COMPLETION_INDEX) --shards={} --quiet --jobs={jobs}",
            self.pods
        );
        let mut arguments: Vec<String> = fixed.split(' ').map(str::to_owned).collect();

        for (option, time) in [
            ("budget", self.limits.budget(explore::search::generates_workloads(written))),
            ("time-limit", self.run_time_limit),
        ] {
            arguments.extend(time.map(|time| format!("--{option}={}", report::duration::timestamp(time))));
        }
        arguments.extend(self.limits.runs.map(|runs| format!("--runs={runs}")));

        for (option, values) in
            [("strategy", &options.strategies), ("faults", &options.faults), ("process", &options.processes)]
        {
            arguments.extend(values.iter().map(|value| format!("--{option}={value}")));
        }
        for (option, is_on) in
            [("--blind", options.is_blind), ("--stop-at-violation", self.limits.stops_at_bug)]
        {
            arguments.extend(is_on.then(|| option.to_owned()));
        }
        arguments
    }
}

/// Returns the path of a WebAssembly module in the image.
fn in_image(module: &Path) -> String {
    format!("{PROGRAMS}/{}", module.file_name().unwrap_or_default().to_string_lossy())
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
