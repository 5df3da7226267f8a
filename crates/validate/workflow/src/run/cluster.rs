//! Steps in a cluster: a Job for each place, whose pod this program keeps, and a container in it for each step.
//!
//! Containers that are added later (`ephemeralContainers`) let each step run in its own image, with its own command, in the order that
//! is only known then. They can have no limits of their own: those of the pod's first container hold for all of them.

mod objects;

use super::DEFAULT_IMAGE;
use super::output::from_exit_code;
use super::sandbox::{ExitOutcome, SandboxFiles, Sandbox, SandboxSpec, Runner, CancelToken, ContainerTask};
use active_checks::{lacks_image, why};
use http::Method;
use object::{GroupVersionResource, ObjectExt, Value, value};
use objects::{container, job, mounts, job_name};
use ring::rand::{SecureRandom, SystemRandom};
use source::{Access, Connection, Container, Refusal, path_of};
use std::io::{Read, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::time::sleep;

/// The label of everything that is made; its value names the run.
pub const LABEL: &str = "workflow.seaworthy.dev/run";
/// What it takes in a namespace.
pub const RIGHTS: [(&str, &str, &str); 6] = [
    ("batch", "jobs", "create, delete"),
    ("", "pods", "get, list"),
    ("", "pods/log", "get"),
    ("", "pods/exec", "get, create"),
    ("", "pods/ephemeralcontainers", "patch"),
    ("", "secrets", "create, get"),
];

/// What the names of our own volumes begin with.
const VOLUME_PREFIX: &str = "seaworthy-";
/// Where pods find their service account.
const SERVICE_ACCOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The container that keeps the pod.
const AGENT_CONTAINER: &str = "seaworthy";
/// Where our image has this program.
const PROGRAM: &str = "/usr/bin/seaworthy";
/// Folders that a container cannot do without as its image has them.
const SYSTEM_DIRECTORIES: [&str; 9] = ["", "/etc", "/usr", "/usr/bin", "/bin", "/sbin", "/lib", "/lib64", "/var"];
const POLL: Duration = Duration::from_millis(200);
/// How long a pod may take to start, and one more container of it.
const START_TIMEOUT: Duration = Duration::from_secs(300);
/// How long something may take to end that was killed.
const KILL_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a pod hears that it is still needed.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// How long a Job may last of which nothing else is said: a day.
const DEFAULT_DEADLINE_SECONDS: i64 = 86_400;

/// Runs steps in a cluster.
pub struct ClusterRunner {
    /// How the cluster is reached.
    pub access: Access,
    /// Where Jobs are made.
    pub namespace: String,
    /// The image with this program.
    pub image: String,
    /// Gives what is kept in Secrets and ConfigMaps.
    pub kept: super::Kept,
}

/// Connections to one cluster, each used by one thread at a time.
struct Lines {
    access: Access,
    idle: Mutex<Vec<(Runtime, Connection)>>,
}

impl Lines {
    fn with<T>(&self, work: impl AsyncFnOnce(&Connection) -> Result<T, String>) -> Result<T, String> {
        let idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let (runtime, connection) = match idle {
            Some(line) => line,
            None => {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                let runtime = runtime.map_err(|error| error.to_string())?;
                let connection =
                    runtime.block_on(Connection::open(&self.access)).map_err(|error| error.to_string())?;
                (runtime, connection)
            }
        };
        let done = runtime.block_on(work(&connection));
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).push((runtime, connection));
        done
    }
}

fn path(resource: &str, namespace: &str, name: Option<&str>) -> String {
    let group = if resource == "jobs" { "batch" } else { "" };
    path_of(&GroupVersionResource::new(group, "v1", resource), namespace, name)
}

/// Says in our words what the server refused.
fn refused(what: &str) -> impl Fn(Refusal) -> String {
    move |refusal| format!("{what}: {}", refusal.reason)
}

impl Runner for ClusterRunner {
    fn open(&self, pod: &SandboxSpec) -> Result<Arc<dyn Sandbox>, String> {
        let mut random = [0; 4];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        let run: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        let name = job_name(&pod.name, &run);
        let namespace = pod.settings["job"]["namespace"].as_str().unwrap_or(&self.namespace).to_owned();
        if let Some(directory) = mounts(pod)
            .iter()
            .find_map(|mount| SYSTEM_DIRECTORIES.into_iter().find(|needed| mount["mountPath"] == *needed))
        {
            return Err(format!(
                "in a cluster no files can be brought to {directory}, which images need themselves: use /data"
            ));
        }
        let job = job(pod, &name, &run, &self.image);
        let lines = Arc::new(Lines { access: self.access.clone(), idle: Mutex::default() });
        let job = lines.with(async |connection| {
            let body = Some(("application/json", &job));
            let made = connection.send(Method::POST, &path("jobs", &namespace, None), body).await;
            made.map_err(refused(&format!("Job {namespace}/{name} could not be made")))
        })?;
        // From here on the Job goes with the place, whatever happens.
        let made = JobGuard { lines: lines.clone(), namespace: namespace.clone(), job };
        let limit = pod.settings["timeouts"]["initialization"].as_str().filter(|limit| !limit.is_empty());
        let started = made.await_pod(limit.map(super::executor::wait).transpose()?.unwrap_or(START_TIMEOUT))?;
        let agent = Agent { lines, namespace, pod: started.name().to_owned() };
        let done = CancelToken::new(super::CancelReason::Done, None);
        let (beating, until) = (agent.clone(), done.clone());
        std::thread::spawn(move || {
            while until.sleep(HEARTBEAT_INTERVAL).is_none() {
                // One that is lost is made up for by the next.
                drop(beating.command(&["beat"], &mut std::io::empty(), &mut std::io::sink()));
            }
        });
        let address = started["status"]["podIP"].str().to_owned();
        let mut mounts = mounts(pod);
        // Who the pod is, containers that come later are not told by themselves.
        let first = started["spec"]["containers"]
            .items()
            .iter()
            .flat_map(|container| container["volumeMounts"].items());
        mounts.extend(first.filter(|mount| mount["mountPath"] == SERVICE_ACCOUNT_PATH).cloned());
        Ok(Arc::new(PodSandbox { made, agent, address, mounts, count: AtomicUsize::new(0), done }))
    }

    fn kept(&self, kind: &str, name: &str, key: &str) -> Option<String> {
        (self.kept)(kind, name, key)
    }
}

/// A Job, which goes when nobody needs it any more.
struct JobGuard {
    lines: Arc<Lines>,
    namespace: String,
    job: Value,
}

impl JobGuard {
    /// Waits until its pod runs.
    fn await_pod(&self, limit: Duration) -> Result<Value, String> {
        let started = Instant::now();
        let selector = format!("?labelSelector=job-name%3D{}", self.job.name());
        let pods = path("pods", &self.namespace, None) + &selector;
        self.lines.with(async |connection| {
            loop {
                let list = connection
                    .send(Method::GET, &pods, None)
                    .await
                    .map_err(refused("pods could not be listed"))?;
                let pod = list["items"].items().first();
                if let Some(pod) =
                    pod.filter(|pod| pod.phase() == "Running" && !pod["status"]["podIP"].is_null())
                {
                    return Ok(pod.clone());
                }
                let has_ended = pod.is_some_and(|pod| pod.is_finished());
                if has_ended || pod.is_some_and(lacks_image) || started.elapsed() > limit {
                    let none =
                        "its Job makes no pod: is there a quota, or a policy that forbids it?".to_owned();
                    let image = if pod.is_some_and(lacks_image) {
                        "; --image names the image with this program"
                    } else {
                        ""
                    };
                    return Err(format!(
                        "no pod runs in namespace {}: {}{image}",
                        self.namespace,
                        pod.map_or(none, why)
                    ));
                }
                sleep(POLL).await;
            }
        })
    }
}

impl Drop for JobGuard {
    fn drop(&mut self) {
        let job = path("jobs", &self.namespace, Some(self.job.name()));
        let options = value!({"gracePeriodSeconds": 0, "propagationPolicy": "Background", "preconditions": {"uid": self.job.uid()}});
        // Where it cannot be deleted, its pod ends as soon as it hears nothing more, and the Job a minute later.
        drop(self.lines.with(async |connection| {
            let gone = connection.send(Method::DELETE, &job, Some(("application/json", &options))).await;
            gone.map(drop).map_err(refused("delete"))
        }));
    }
}

/// The container of a pod that gives and takes its files.
#[derive(Clone)]
struct Agent {
    lines: Arc<Lines>,
    namespace: String,
    pod: String,
}

impl Agent {
    fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container { namespace: &self.namespace, pod: &self.pod, name }
    }

    async fn run(
        &self,
        connection: &Connection,
        words: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), String> {
        let words = [&[PROGRAM, "workflow", "inside"], words].concat();
        let ran = connection.exec(self.container(AGENT_CONTAINER), &words, input, output).await;
        ran.map_err(|refusal| refusal.reason)
    }

    fn command(&self, words: &[&str], input: &mut dyn Read, output: &mut dyn Write) -> Result<(), String> {
        self.lines.with(async |connection| self.run(connection, words, input, output).await)
    }
}

/// The pod of a Job.
struct PodSandbox {
    made: JobGuard,
    agent: Agent,
    address: String,
    mounts: Vec<Value>,
    count: AtomicUsize,
    /// Set when it is needed no more.
    done: CancelToken,
}

impl PodSandbox {
    async fn run_step(
        &self,
        connection: &Connection,
        task: &ContainerTask,
        on_line: &(dyn Fn(&str) + Sync),
        cancel: &CancelToken,
    ) -> Result<ExitOutcome, String> {
        let name = format!("step-{}", self.count.fetch_add(1, Ordering::Relaxed));
        let (container, secret) = container(&self.made.job, &self.mounts, task, &name);
        let secrets = path("secrets", &self.made.namespace, None);
        let made = connection.send(Method::POST, &secrets, Some(("application/json", &secret))).await;
        made.map_err(refused("the Secret for its texts could not be made"))?;
        let pod = path("pods", &self.made.namespace, Some(&self.agent.pod));
        let patch = value!({"spec": {"ephemeralContainers": [container]}});
        let body = Some(("application/strategic-merge-patch+json", &patch));
        let added = connection.send(Method::PATCH, &format!("{pod}/ephemeralcontainers"), body).await;
        added.map_err(refused("its container could not be added to the pod"))?;
        let started = Instant::now();
        let mut reader = LogReader { on_line, second: String::new(), in_second: 0, rest: Vec::new() };
        let mut ending = None;
        loop {
            let object = connection
                .send(Method::GET, &pod, None)
                .await
                .map_err(refused("its pod could not be read"))?;
            let status = object["status"]["ephemeralContainerStatuses"]
                .items()
                .iter()
                .find(|status| status["name"] == *name);
            let status = status.cloned().unwrap_or_default();
            let state = &status["state"];
            if state["terminated"].as_map().is_some() {
                // Its last lines may not have been read yet.
                self.follow(
                    connection,
                    &name,
                    &mut reader,
                    cancel,
                    &mut Some((super::CancelReason::Done, Instant::now())),
                )
                .await?;
                return Ok(
                    ending.map_or_else(|| outcome(&state["terminated"], task), |(why, _)| ExitOutcome::Stopped(why))
                );
            }
            if object.is_finished() {
                let is_late = object["status"]["reason"] == "DeadlineExceeded";
                let why = format!("ended with its pod: {}", why(&object));
                return Ok(if is_late { ExitOutcome::Stopped(super::CancelReason::TimedOut) } else { ExitOutcome::Killed(why) });
            }
            if state["running"].as_map().is_some() {
                self.follow(connection, &name, &mut reader, cancel, &mut ending).await?;
            } else {
                let alone = value!({"status": {"containerStatuses": [status.clone()], "phase": "Pending"}});
                let reason = state["waiting"]["reason"].str();
                if lacks_image(&alone) || reason.ends_with("Error") || started.elapsed() > START_TIMEOUT {
                    return Ok(ExitOutcome::Error(format!("its container does not start: {}", why(&alone))));
                }
                if let Some(why) = cancel.reason() {
                    return Ok(ExitOutcome::Stopped(why));
                }
            }
            if ending.is_some_and(|(_, since): (_, Instant)| since.elapsed() > KILL_TIMEOUT) {
                return Err("it could not be ended: does it run as another user than its pod?".to_owned());
            }
            sleep(POLL).await;
        }
    }

    /// Reads what a container writes, until it ends or must.
    async fn follow(
        &self,
        connection: &Connection,
        name: &str,
        reader: &mut LogReader<'_>,
        cancel: &CancelToken,
        ending: &mut Option<(super::CancelReason, Instant)>,
    ) -> Result<(), String> {
        let log = connection.follow(self.agent.container(name), &reader.second).await;
        let Some(mut log) = log.map_err(refused("its output could not be read"))? else { return Ok(()) };
        let mut skips = std::mem::take(&mut reader.in_second);
        loop {
            tokio::select! {
                bytes = log.next() => match bytes {
                    Some(bytes) => reader.push(&bytes, &mut skips),
                    None => return Ok(()),
                },
                () = sleep(POLL) => {}
            }
            match (&ending, cancel.reason()) {
                (Some((_, since)), _) if since.elapsed() > KILL_TIMEOUT => return Ok(()),
                (None, Some(why)) => {
                    *ending = Some((why, Instant::now()));
                    self.agent
                        .run(connection, &["end"], &mut std::io::empty(), &mut std::io::sink())
                        .await?;
                }
                _ => {}
            }
        }
    }
}

/// Makes lines of what a container writes. After a lost connection, all of a second comes again.
struct LogReader<'a> {
    on_line: &'a (dyn Fn(&str) + Sync),
    /// The second of the last line, and how many lines it had.
    second: String,
    in_second: usize,
    rest: Vec<u8>,
}

impl LogReader<'_> {
    fn push(&mut self, bytes: &[u8], skips: &mut usize) {
        self.rest.extend_from_slice(bytes);
        while let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = self.rest.drain(..=end).collect();
            let line = String::from_utf8_lossy(&line);
            let (time, text) = line.trim_end_matches(['\n', '\r']).split_once(' ').unwrap_or((&line, ""));
            let second = time.split('.').next().unwrap_or_default().trim_end_matches('Z').to_owned() + "Z";
            if second == self.second {
                self.in_second += 1;
            } else {
                (self.second, self.in_second) = (second, 1);
            }
            if self.in_second > *skips {
                *skips = 0;
                (self.on_line)(text);
            }
        }
    }
}

/// Says how a container ended.
fn outcome(terminated: &Value, task: &ContainerTask) -> ExitOutcome {
    let message = terminated["message"].str();
    match terminated["reason"].str() {
        "OOMKilled" => ExitOutcome::Killed("killed: it needed more memory than its pod may have".to_owned()),
        "StartError" | "ContainerCannotRun"
            if message.contains("not found") || message.contains("no such file") =>
        {
            let image = task.container["image"].as_str().unwrap_or(DEFAULT_IMAGE);
            let first = task.command.as_ref().and_then(|words| words.first().cloned());
            ExitOutcome::MissingPrograms(vec![format!("{} in {image}", first.unwrap_or_else(|| "/bin/sh".to_owned()))])
        }
        "StartError" | "ContainerCannotRun" => {
            ExitOutcome::Error(format!("its container does not start: {message}"))
        }
        _ => from_exit_code(terminated["exitCode"].as_i64().unwrap_or(-1) as i32),
    }
}

impl Sandbox for PodSandbox {
    fn run(&self, task: &ContainerTask, on_line: &(dyn Fn(&str) + Sync), cancel: &CancelToken) -> ExitOutcome {
        let ran = self.made.lines.with(async |connection| self.run_step(connection, task, on_line, cancel).await);
        ran.unwrap_or_else(ExitOutcome::Error)
    }

    fn address(&self) -> String {
        self.address.clone()
    }

    fn is_reachable(&self, url: &str, limit: Duration) -> bool {
        let seconds = limit.as_secs().max(1).to_string();
        self.agent.command(&["answers", url, &seconds], &mut std::io::empty(), &mut std::io::sink()).is_ok()
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn files(&self) -> &dyn SandboxFiles {
        &self.agent
    }
}

impl SandboxFiles for Agent {
    fn write(&self, path: &str, mut content: &[u8], mode: u32) -> Result<(), String> {
        self.command(&["write", path, &format!("{mode:o}")], &mut content, &mut std::io::sink())
    }

    fn put(&self, directory: &str, tar: &mut dyn Read) -> Result<(), String> {
        self.command(&["put", directory], tar, &mut std::io::sink())
    }

    fn outputs(&self) -> Result<Vec<(String, Vec<u8>)>, String> {
        let mut packed = Vec::new();
        self.command(&["outputs"], &mut std::io::empty(), &mut packed)?;
        super::content::unpack(&packed)
    }

    fn get(&self, directory: &str, patterns: &[String], tar: &mut dyn Write) -> Result<(), String> {
        let words: Vec<&str> =
            ["get", directory].into_iter().chain(patterns.iter().map(String::as_str)).collect();
        self.command(&words, &mut std::io::empty(), tar)
    }
}

impl Drop for PodSandbox {
    fn drop(&mut self) {
        self.done.cancel();
    }
}
