//! Executes each run as a child process of this binary, with a directory for its output and report. The run's
//! memory is released when the process exits.
//!
//! The report file is the process's stdout and is locked. After a crash, the next server can therefore tell
//! whether a run is still active, has finished, or must be restarted. A run has to survive such a crash, so
//! it does not use `host::process::Child`, which kills its process group when the parent exits.

use crate::cgroup;
use crate::log::log_line;
use crate::platform::RunSpec;
use crate::previous;
use crate::server::ServeOptions;
use crate::store::Store;
use object::GoDuration;
use report::Report;
use rustix::fs::statvfs;
use rustix::process::{Pid, Signal, kill_process_group};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;
use tokio::time::{sleep, timeout};

pub(crate) const REPORT: &str = "report.json";
pub(crate) const OUTPUT: &str = "output.txt";
/// The subdirectory for artifacts and bug reports.
pub(crate) const FILES: &str = "files";
/// A file with one line per start of the run.
const STARTS: &str = "starts";

/// The variables that tell `check` of its previous run.
const PREVIOUS_REPORT: &str = "SEAWORTHY_PREVIOUS_REPORT";
const PROBE_CHANGED: &str = "SEAWORTHY_PROBE_CHANGED";

/// Limits the restarts of a run that crashes the whole container.
const STARTS_MAX: usize = 3;
const REPORT_BYTES_MAX: u64 = 256 << 20;
const FREE_BYTES_MIN: u64 = 1 << 20;
const OUTPUT_BYTES_MAX: u64 = 64 << 20;
/// The time between SIGTERM and SIGKILL. It fits within a pod's default grace period of 30 s.
const GRACE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(20);

/// The reason why a run produced no report.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// `reason` is the summary stored with the run.
    #[error("{reason}")]
    Stopped { reason: String },
    #[error("the task did not finish within its timeout of {}", GoDuration::from(*.timeout))]
    Timeout { timeout: Duration },
    #[error(
        "the argument {value:?} starts with a hyphen and would be read as a flag; join the argument to its flag with `=`, as in --FLAG={template}"
    )]
    ValueLooksLikeOption { value: String, template: String },
    #[error("the task's process could not be started: {0}")]
    Start(#[from] io::Error),
    #[error(
        "the Seaworthy server crashed {} times while it ran this task; check whether the server's container was OOMKilled",
        STARTS_MAX
    )]
    TooManyStarts,
    #[error("the task's output exceeded the limit of {} MiB", OUTPUT_BYTES_MAX >> 20)]
    OutputTooLarge,
    #[error("the task was killed, because the container was close to its memory limit of {} MiB; raise the limit", *.limit >> 20)]
    LowMemory { limit: u64 },
    #[error("the report is larger than {} MiB; check fewer objects, for example by adding --namespace to the task's command", REPORT_BYTES_MAX >> 20)]
    ReportTooLarge,
    #[error(
        "the task ended without a report; check the task's output, the container's memory limit and the free disk space"
    )]
    NoReport,
    #[error("{source} ({status})")]
    Exited { status: ExitStatus, source: Box<Self> },
}

pub(crate) struct ProcessRunner {
    runs: PathBuf,
    /// The directory in which workflows record their Jobs.
    jobs: PathBuf,
    previous: PathBuf,
    program: PathBuf,
    directory: PathBuf,
    kubeconfigs: OsString,
    running: RefCell<BTreeMap<PathBuf, Child>>,
    /// The directory size of each finished run. `bytes_max` limits their sum.
    sizes: RefCell<BTreeMap<i64, u64>>,
    bytes_max: u64,
}

fn size(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(about) if about.is_dir() => {
            path.read_dir().into_iter().flatten().flatten().map(|entry| size(&entry.path())).sum()
        }
        about => about.map_or(0, |about| about.len()),
    }
}

/// Completes with the memory limit when it is nearly reached. With cgroup v2, the kernel would kill the whole container.
async fn low_memory() -> u64 {
    loop {
        if let Some(limit) = cgroup::nearly_reached_limit(Path::new("/")) {
            return limit;
        }
        sleep(POLL).await;
    }
}

fn append(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

pub(crate) fn read_report(directory: &Path) -> Result<Report, RunError> {
    let path = directory.join(REPORT);
    if size(&path) > REPORT_BYTES_MAX {
        return Err(RunError::ReportTooLarge);
    }
    let text = std::fs::read_to_string(path).unwrap_or_default();
    report::write::from_json(&text).map_err(|_| RunError::NoReport)
}

/// Returns whether a report is that of a `check` which could read its input.
fn is_comparable(report: &Report) -> bool {
    report.command == "check" && report.chapters.iter().any(|chapter| !chapter.checks.is_empty())
}

impl ProcessRunner {
    pub(crate) fn new(
        runs: &Path,
        jobs: &Path,
        options: &ServeOptions,
        kubeconfigs: &[PathBuf],
        store: &Store,
    ) -> io::Result<Self> {
        let runner = Self {
            runs: runs.to_owned(),
            jobs: jobs.to_owned(),
            previous: runs.with_file_name(previous::DIRECTORY),
            program: std::env::current_exe()?,
            directory: options.directory.clone(),
            kubeconfigs: std::env::join_paths(kubeconfigs).map_err(io::Error::other)?,
            running: RefCell::default(),
            sizes: RefCell::default(),
            bytes_max: options.files_bytes_max,
        };
        for entry in runs.read_dir()? {
            let Ok(id) = entry?.file_name().to_string_lossy().parse::<i64>() else { continue };
            let directory = runs.join(id.to_string());
            match store
                .value("SELECT ended NOT NULL FROM runs WHERE id = ? AND started", &[&id])
                .map_err(io::Error::other)?
            {
                Some(has_ended) => {
                    runner.sizes.borrow_mut().extend(bool::then(has_ended, || (id, size(&directory))))
                }
                // After the database was restored or deleted, an old report must not be mistaken for that of
                // a new run with the same id.
                None => std::fs::rename(
                    &directory,
                    directory.with_extension(format!("before-{}", host::clock::now().unix_seconds())),
                )?,
            }
        }
        runner.evict_old_files(0);
        Ok(runner)
    }

    pub(crate) fn has_disk_space(&self) -> bool {
        !statvfs(&self.runs)
            .is_ok_and(|disk| disk.f_blocks > 0 && disk.f_bavail * disk.f_frsize < FREE_BYTES_MIN)
    }

    pub(crate) fn delete_run_files(&self, id: i64) {
        self.sizes.borrow_mut().remove(&id);
        // A run that never started has no directory.
        drop(std::fs::remove_dir_all(self.runs.join(id.to_string())));
    }

    pub(crate) fn has_job(&self, name: &str) -> bool {
        self.jobs.join(format!("{name}.json")).exists()
    }

    /// Deletes the files of the oldest runs until `bytes` more fit.
    fn evict_old_files(&self, bytes: u64) {
        let mut taken = bytes + self.sizes.borrow().values().sum::<u64>();
        while taken > self.bytes_max {
            let Some((id, bytes)) = self.sizes.borrow_mut().pop_first() else { break };
            self.delete_run_files(id);
            taken -= bytes;
        }
    }

    pub(crate) async fn run(&self, spec: RunSpec) -> Result<Report, RunError> {
        let id = spec.id;
        let directory = self.runs.join(id.to_string());
        let series = spec.series.clone();
        let result = self.run_until_stopped(spec).await;

        if result.as_ref().is_ok_and(is_comparable)
            && let Err(error) = previous::keep(&directory.join(REPORT), &self.previous, &series)
        {
            let message = format!("cannot keep the report of run {id} for the next run: {error}");
            tracing::warn!(run = id, "{}", log_line(host::clock::now(), message));
        }

        let bytes = size(&directory);
        self.evict_old_files(bytes);
        self.sizes.borrow_mut().insert(id, bytes);
        result
    }

    async fn run_until_stopped(&self, spec: RunSpec) -> Result<Report, RunError> {
        let RunSpec { id, command, workflows, series, probes_only_changes, kill_on_low_memory, stop } = spec;
        let directory = self.runs.join(id.to_string());

        let mut variables = BTreeMap::new();
        let previous = self.previous.join(series);
        if command[0] == "check" && previous.exists() {
            variables.insert(PREVIOUS_REPORT, previous.into_os_string());
            if probes_only_changes {
                variables.insert(PROBE_CHANGED, "true".into());
            }
        }

        let making = async {
            loop {
                match self.start_or_adopt(&directory, &command, &workflows, &variables).await {
                    Err(RunError::Start(error)) if error.kind() == io::ErrorKind::StorageFull => {
                        sleep(GRACE / 10).await
                    }
                    result => return result,
                }
            }
        };
        let flooding = async {
            while size(&directory.join(OUTPUT)) <= OUTPUT_BYTES_MAX {
                sleep(POLL * 5).await;
            }
        };
        let error = tokio::select! {
            biased;
            error = stop => error,
            () = flooding => RunError::OutputTooLarge,
            limit = low_memory(), if kill_on_low_memory => RunError::LowMemory { limit },
            result = making => return result,
        };

        // A process that handles SIGTERM could keep growing.
        let signal = if matches!(error, RunError::LowMemory { .. }) { Signal::KILL } else { Signal::TERM };
        self.end(&directory, signal).await;
        Err(error)
    }

    async fn start_or_adopt(
        &self,
        directory: &Path,
        args: &[String],
        workflows: &[object::Value],
        variables: &BTreeMap<&str, OsString>,
    ) -> Result<Report, RunError> {
        std::fs::create_dir_all(directory)?;
        // The report is the run's stdout, so a run that outlived an earlier server holds this lock until it exits.
        let report = append(&directory.join(REPORT))?;
        while report.try_lock().is_err() {
            sleep(POLL).await;
        }

        let starts = std::fs::read_to_string(directory.join(STARTS)).unwrap_or_default().lines().count();
        let mut output = append(&directory.join(OUTPUT))?;
        match read_report(directory) {
            Ok(report) => return Ok(report),
            Err(_) if starts >= STARTS_MAX => return Err(RunError::TooManyStarts),
            Err(_) if size(&directory.join(OUTPUT)) > 0 => {
                writeln!(output, "\nThe run was interrupted and is restarting.")?
            }
            Err(_) => {}
        }
        report.set_len(0)?;

        let mut command = Command::new(&self.program);
        command
            .args(args)
            .arg("--format=json")
            .current_dir(&self.directory)
            .envs(variables)
            .env("KUBECONFIG", &self.kubeconfigs)
            .env(workflow::run::JOB_RECORDS_VARIABLE, &self.jobs);
        match args[0].as_str() {
            "trial" | "explore" => command.arg("--output").arg(directory.join(FILES)),
            "workflow" | "catalog" => command.arg("--artifacts").arg(directory.join(FILES)),
            _ => &mut command,
        };

        // The web UI shows the colors of workflow steps.
        if ["workflow", "catalog"].contains(&args[0].as_str())
            && !args.iter().any(|word| word.starts_with("--color"))
        {
            command.arg("--color=always");
        }

        if !workflows.is_empty() {
            let file = directory.join("workflows.yaml");
            let text = object::yaml::to_string_all(workflows);
            host::files::write(&file, text.as_bytes(), host::files::Readers::Owner)?;
            command.arg(file);
        }

        let mut starts = append(&directory.join(STARTS))?;
        writeln!(starts)?;

        // In its own process group, the run does not get Ctrl-C before the server does.
        let child = command.stdin(Stdio::null()).stdout(report).stderr(output).process_group(0).spawn()?;
        drop(command);
        drop(std::fs::write(directory.join("pid"), child.id().to_string()));
        self.running.borrow_mut().insert(directory.to_owned(), child);

        let status = self.wait(directory).await;
        read_report(directory).map_err(|error| match status {
            Some(status) => RunError::Exited { status, source: Box::new(error) },
            None => error,
        })
    }

    async fn wait(&self, directory: &Path) -> Option<ExitStatus> {
        while matches!(self.running.borrow_mut().get_mut(directory)?.try_wait(), Ok(None)) {
            sleep(POLL).await;
        }
        self.running.borrow_mut().remove(directory)?.wait().ok()
    }

    /// Terminates a run's process group, even if a previous server started it. Its report is discarded.
    async fn end(&self, directory: &Path, signal: Signal) {
        let own = self.running.borrow().get(directory).map(Pid::from_child);
        let left = || {
            Pid::from_raw(
                std::fs::read_to_string(directory.join("pid")).ok()?.parse::<u32>().ok()?.try_into().ok()?,
            )
        };
        if let Ok(report) = File::open(directory.join(REPORT))
            && report.try_lock().is_err()
            && let Some(pid) = own.or_else(left)
        {
            for name in [REPORT, STARTS] {
                drop(std::fs::remove_file(directory.join(name)));
            }
            let ended = async {
                while report.try_lock().is_err() {
                    sleep(POLL).await;
                }
            };
            if kill_process_group(pid, signal).is_ok() && timeout(GRACE, ended).await.is_err() {
                // The process may have just exited.
                let _ = kill_process_group(pid, Signal::KILL);
            }
        }
        drop(timeout(GRACE, self.wait(directory)).await);
    }

    /// Terminates all runs. The next server restarts them.
    pub(crate) async fn end_all(&self) {
        let directories: Vec<PathBuf> = self.running.borrow().keys().cloned().collect();
        futures::future::join_all(directories.iter().map(|directory| self.end(directory, Signal::TERM)))
            .await;
    }
}
