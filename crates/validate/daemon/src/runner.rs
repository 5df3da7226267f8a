//! Runs as processes: this program again, with a folder for its output and its report. What a run takes of memory goes with it.
//!
//! The report's file is locked, and is the standard output of the process. So whoever comes after a crash can tell whether a run
//! still goes on, has ended, or has to be made again.

use crate::platform::Launch;
use crate::server::Options;
use crate::store::Store;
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
/// Where artifacts and the folders of bugs go.
pub(crate) const FILES: &str = "files";
/// Has a line for each process that was started.
const STARTS: &str = "starts";

/// A run that takes the whole container down must not do so for ever.
const STARTS_MAX: usize = 3;
const REPORT_BYTES_MAX: u64 = 256 << 20;
const FREE_BYTES_MIN: u64 = 1 << 20;
const OUTPUT_BYTES_MAX: u64 = 64 << 20;
/// How long a run may clean up; a pod has 30 s for all.
const GRACE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(20);

pub(crate) struct Children {
    runs: PathBuf,
    program: PathBuf,
    folder: PathBuf,
    kubeconfigs: OsString,
    living: RefCell<BTreeMap<PathBuf, Child>>,
    /// The bytes of the folder of each run that has ended, and how many all may have.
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

fn append(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

pub(crate) fn read_report(folder: &Path) -> Result<Report, String> {
    let path = folder.join(REPORT);
    if size(&path) > REPORT_BYTES_MAX {
        return Err(format!("its report has more than {REPORT_BYTES_MAX} bytes; let the task look at less"));
    }
    let text = std::fs::read_to_string(path).unwrap_or_default();
    report::write::from_json(&text)
        .map_err(|_| "it left no report; see its output, its memory and the disk".to_owned())
}

impl Children {
    pub(crate) fn new(
        runs: &Path,
        options: &Options,
        kubeconfigs: &[PathBuf],
        store: &Store,
    ) -> io::Result<Self> {
        let children = Self {
            runs: runs.to_owned(),
            program: std::env::current_exe()?,
            folder: options.folder.clone(),
            kubeconfigs: std::env::join_paths(kubeconfigs).map_err(io::Error::other)?,
            living: RefCell::default(),
            sizes: RefCell::default(),
            bytes_max: options.files_bytes_max,
        };
        for entry in runs.read_dir()? {
            let Ok(id) = entry?.file_name().to_string_lossy().parse::<i64>() else { continue };
            let folder = runs.join(id.to_string());
            match store
                .value("SELECT ended NOT NULL FROM runs WHERE id = ? AND started", &[&id])
                .map_err(io::Error::other)?
            {
                Some(has_ended) => {
                    children.sizes.borrow_mut().extend(bool::then(has_ended, || (id, size(&folder))))
                }
                // After the database was restored or deleted, an old report must not pass for that of a new run with its number.
                None => std::fs::rename(
                    &folder,
                    folder.with_extension(format!("before-{}", source::clock().unix_seconds())),
                )?,
            }
        }
        children.make_room(0);
        Ok(children)
    }

    pub(crate) fn has_room(&self) -> Result<(), String> {
        let is_full = statvfs(&self.runs)
            .is_ok_and(|disk| disk.f_blocks > 0 && disk.f_bavail * disk.f_frsize < FREE_BYTES_MIN);
        if is_full { Err("it is full; runs wait until there is room".to_owned()) } else { Ok(()) }
    }

    pub(crate) fn forget(&self, id: i64) {
        self.sizes.borrow_mut().remove(&id);
        // A run that never began has no folder.
        drop(std::fs::remove_dir_all(self.runs.join(id.to_string())));
    }

    /// Removes the files of the oldest runs until so many more bytes fit.
    fn make_room(&self, bytes: u64) {
        let mut taken = bytes + self.sizes.borrow().values().sum::<u64>();
        while taken > self.bytes_max {
            let Some((id, bytes)) = self.sizes.borrow_mut().pop_first() else { break };
            self.forget(id);
            taken -= bytes;
        }
    }

    pub(crate) async fn run(&self, launch: Launch) -> Result<Report, String> {
        let id = launch.id;
        let made = self.run_until_stopped(launch).await;
        let bytes = size(&self.runs.join(id.to_string()));
        self.make_room(bytes);
        self.sizes.borrow_mut().insert(id, bytes);
        made
    }

    async fn run_until_stopped(&self, launch: Launch) -> Result<Report, String> {
        let Launch { id, command, workflows, stop } = launch;
        let folder = self.runs.join(id.to_string());
        let making = async {
            loop {
                match self.make(&folder, &command, &workflows).await {
                    Err(error) if error.kind() == io::ErrorKind::StorageFull => sleep(GRACE / 10).await,
                    made => {
                        return made.unwrap_or_else(|error| Err(format!("it could not be started: {error}")));
                    }
                }
            }
        };
        let flooding = async {
            while size(&folder.join(OUTPUT)) <= OUTPUT_BYTES_MAX {
                sleep(POLL * 5).await;
            }
        };
        let why = tokio::select! {
            biased;
            why = stop => why,
            () = flooding => format!("it wrote more than {OUTPUT_BYTES_MAX} bytes of output"),
            made = making => return made,
        };
        self.end(&folder).await;
        Err(why)
    }

    async fn make(
        &self,
        folder: &Path,
        words: &[String],
        workflows: &[object::Value],
    ) -> io::Result<Result<Report, String>> {
        std::fs::create_dir_all(folder)?;
        let report = append(&folder.join(REPORT))?;
        while report.try_lock().is_err() {
            sleep(POLL).await;
        }
        let starts = std::fs::read_to_string(folder.join(STARTS)).unwrap_or_default().lines().count();
        let mut output = append(&folder.join(OUTPUT))?;
        match read_report(folder) {
            Ok(report) => return Ok(Ok(report)),
            Err(_) if starts >= STARTS_MAX => {
                return Ok(Err(format!(
                    "the server went down {STARTS_MAX} times during this run; does it have enough memory?"
                )));
            }
            Err(_) if size(&folder.join(OUTPUT)) > 0 => {
                writeln!(output, "\nThe run was interrupted, and begins again.")?
            }
            Err(_) => {}
        }
        report.set_len(0)?;
        let mut command = Command::new(&self.program);
        command
            .args(words)
            .arg("--format=json")
            .current_dir(&self.folder)
            .env("KUBECONFIG", &self.kubeconfigs);
        match words[0].as_str() {
            "trial" | "explore" => command.arg("--output").arg(folder.join(FILES)),
            "workflow" | "catalog" => command.arg("--artifacts").arg(folder.join(FILES)),
            _ => &mut command,
        };
        if !workflows.is_empty() {
            let file = folder.join("workflows.yaml");
            let text = object::yaml::to_string_all(workflows);
            host::files::write(&file, text.as_bytes(), host::files::Readers::Owner)?;
            command.arg(file);
        }
        let mut starts = append(&folder.join(STARTS))?;
        writeln!(starts)?;
        // In a group of its own, Ctrl-C does not reach it before us.
        let child = command.stdin(Stdio::null()).stdout(report).stderr(output).process_group(0).spawn()?;
        drop(command);
        drop(std::fs::write(folder.join("pid"), child.id().to_string()));
        self.living.borrow_mut().insert(folder.to_owned(), child);
        let status = self.wait(folder).await.map(|status| format!(" ({status})")).unwrap_or_default();
        Ok(read_report(folder).map_err(|why| why + &status))
    }

    async fn wait(&self, folder: &Path) -> Option<ExitStatus> {
        while matches!(self.living.borrow_mut().get_mut(folder)?.try_wait(), Ok(None)) {
            sleep(POLL).await;
        }
        self.living.borrow_mut().remove(folder)?.wait().ok()
    }

    /// Ends a run and the programs that it started, be it our child or that of the server before. What it reports then does not
    /// count.
    async fn end(&self, folder: &Path) {
        let own = self.living.borrow().get(folder).map(Pid::from_child);
        let left = || {
            Pid::from_raw(
                std::fs::read_to_string(folder.join("pid")).ok()?.parse::<u32>().ok()?.try_into().ok()?,
            )
        };
        if let Ok(report) = File::open(folder.join(REPORT))
            && report.try_lock().is_err()
            && let Some(pid) = own.or_else(left)
        {
            for name in [REPORT, STARTS] {
                drop(std::fs::remove_file(folder.join(name)));
            }
            let ended = async {
                while report.try_lock().is_err() {
                    sleep(POLL).await;
                }
            };
            if kill_process_group(pid, Signal::TERM).is_ok() && timeout(GRACE, ended).await.is_err() {
                // It may have ended just now.
                let _ = kill_process_group(pid, Signal::KILL);
            }
        }
        drop(timeout(GRACE, self.wait(folder)).await);
    }

    /// Ends all runs. They are made again after the next start.
    pub(crate) async fn end_all(&self) {
        let folders: Vec<PathBuf> = self.living.borrow().keys().cloned().collect();
        futures::future::join_all(folders.iter().map(|folder| self.end(folder))).await;
    }
}
