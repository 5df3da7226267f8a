//! Runs a program as a child process, and reads its cost from `/proc`.

use object::{Value, json};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Linux reports CPU time in hundredths of a second.
const TICKS_PER_SECOND: f64 = 100.0;
/// A sample repeats a short run until it has used this much CPU time, so that rounding to ticks does not matter.
const SAMPLE_CPU_SECONDS_MIN: f64 = 1.0;
const SAMPLES_MAX: usize = 3;
/// No further sample begins after this time.
const SAMPLING_TIME: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(2);

/// The cost and the result of a run that ended with the expected exit code.
#[derive(Clone)]
pub(crate) struct Run {
    /// User and system time of all threads.
    pub cpu_seconds: f64,
    pub wall_seconds: f64,
    /// The peak resident memory, in units of 1,000,000 bytes.
    pub peak_mb: f64,
    /// The JSON on stdout.
    pub report: Value,
}

/// A run, or the reason why there is no figure.
pub(crate) type Measured = Result<Run, String>;

#[derive(Clone)]
pub(crate) struct Runner {
    /// The working and home directory of the children. They find no configuration and no built controllers there.
    pub directory: PathBuf,
    pub time_limit: Duration,
    pub exit_code: i32,
}

impl Runner {
    /// Returns the lowest times and the highest memory of a few samples.
    pub(crate) fn measure(&self, program: &Path, arguments: &[&str]) -> Measured {
        let start = Instant::now();
        let mut best = self.sample(program, arguments)?;
        for _ in (1..SAMPLES_MAX).take_while(|_| start.elapsed() < SAMPLING_TIME) {
            let next = self.sample(program, arguments)?;
            best.cpu_seconds = best.cpu_seconds.min(next.cpu_seconds);
            best.wall_seconds = best.wall_seconds.min(next.wall_seconds);
            best.peak_mb = best.peak_mb.max(next.peak_mb);
        }
        Ok(best)
    }

    fn sample(&self, program: &Path, arguments: &[&str]) -> Measured {
        let before = children_cpu_seconds()?;
        let mut runs = 0.0;
        let mut cpu_seconds = 0.0;
        let mut wall_seconds = f64::INFINITY;
        let mut peak_mb = 0.0_f64;

        while cpu_seconds < SAMPLE_CPU_SECONDS_MIN {
            let (wall, peak) = self.run(program, arguments).map_err(|error| error.to_string())?;
            wall_seconds = wall_seconds.min(wall.as_secs_f64());
            peak_mb = peak_mb.max(peak);
            cpu_seconds = children_cpu_seconds()? - before;
            runs += 1.0;
        }

        let output = fs::read(self.directory.join("stdout")).map_err(|error| error.to_string())?;
        let report = json::parse(&output).map_err(|error| format!("the output is not JSON: {error}"))?;
        Ok(Run { cpu_seconds: cpu_seconds / runs, wall_seconds, peak_mb, report })
    }

    /// Returns the wall time and the peak memory of one run.
    fn run(&self, program: &Path, arguments: &[&str]) -> std::io::Result<(Duration, f64)> {
        let mut command = Command::new(program);
        command.args(arguments).args(["-o", "json"]).current_dir(&self.directory);
        command.env_clear().env("HOME", &self.directory).stdin(Stdio::null());
        command.stdout(File::create(self.directory.join("stdout"))?);
        command.stderr(File::create(self.directory.join("stderr"))?);

        let start = Instant::now();
        let mut child = command.spawn()?;
        let mut peak = 0.0_f64;
        while start.elapsed() < self.time_limit {
            peak = peak.max(peak_mb(child.id()).unwrap_or_default());
            match child.try_wait()? {
                Some(status) if status.code() == Some(self.exit_code) => return Ok((start.elapsed(), peak)),
                Some(status) => return Err(std::io::Error::other(format!("ended with {status}"))),
                None => std::thread::sleep(POLL),
            }
        }

        child.kill()?;
        child.wait()?;
        Err(std::io::Error::other(format!("did not finish in {} s", self.time_limit.as_secs())))
    }
}

/// Returns the CPU time of all children that have ended: `cutime` and `cstime` in `proc_pid_stat(5)`.
fn children_cpu_seconds() -> Result<f64, String> {
    let stat = fs::read_to_string("/proc/self/stat").map_err(|error| format!("this needs Linux: {error}"))?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks: Result<f64, _> = fields.skip(13).take(2).map(str::parse::<f64>).sum();
    Ok(ticks.map_err(|error| format!("/proc/self/stat: {error}"))? / TICKS_PER_SECOND)
}

/// Returns the high-water mark of a running process, so polling misses only its last moment.
fn peak_mb(process: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?.trim().trim_end_matches(" kB");
    Some(kib.parse::<f64>().ok()? * 1024.0 / 1e6)
}
