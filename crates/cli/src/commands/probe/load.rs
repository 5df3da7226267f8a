//! `seaworthy probe --load`: measures latency and compares it with an earlier run or another server.

use crate::console::Console;
use crate::runtime::block_on;
use crate::short_help::Brief;
use crate::sources::parse_duration;
use clap::Args;
use pipeline::failure::Failure;
use pipeline::files;
use probe::{LoadOptions, Measurement, ProbeResult, RATE_MAX, Target};
use report::{Chapter, Examined};
use std::path::Path;
use std::time::Duration;

/// The size limit of the report that `--against` names.
const REPORT_BYTES_MAX: u64 = 64 << 20;

#[derive(Args, Debug)]
#[command(next_help_heading = "Load test")]
pub(super) struct LoadArgs {
    /// Run a load test with this many requests per second. Each request is sent on schedule, even if earlier requests
    /// have no response yet
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    #[arg(brief = "Send this many requests per second")]
    load: Option<f64>,

    /// Duration of the load test for each server
    #[arg(long = "for", value_name = "DURATION", default_value = "2m", value_parser = parse_duration, requires = "load")]
    lasts: Duration,

    /// Compare the latency and error rate with a baseline. Pass the JSON report of an earlier load test, or the URL of
    /// a second server
    #[arg(long, value_name = "FILE|URL", requires = "load")]
    against: Option<String>,
}

fn parse_rate(text: &str) -> Result<f64, String> {
    let rate = text.strip_suffix("/s").unwrap_or(text).parse::<f64>().ok();
    let rate = rate.filter(|rate| *rate > 0.0 && *rate <= RATE_MAX);
    rate.ok_or_else(|| {
        format!("expected requests per second, above 0 and up to {RATE_MAX}, such as 50 or 50/s")
    })
}

impl LoadArgs {
    /// Returns the duration of the load per target, or zero without `--load`.
    pub(super) fn lasts(&self) -> Duration {
        if self.load.is_some() { self.lasts } else { Duration::ZERO }
    }

    /// Returns the arguments that request the same load from a remote run.
    pub(super) fn arguments(&self) -> Vec<String> {
        let Some(rate) = self.load else { return Vec::new() };
        ["--load".to_owned(), rate.to_string(), "--for".to_owned(), format!("{}ms", self.lasts.as_millis())]
            .into()
    }

    /// Runs the load test if `--load` is given. `target` builds the target for `--against URL`.
    pub(super) fn chapters(
        &self,
        targets: &[Target],
        results: &[ProbeResult],
        target: &dyn Fn(&str) -> Result<Target, Failure>,
        limit: Duration,
        console: &Console,
    ) -> Result<Vec<Chapter>, Failure> {
        let Some(rate) = self.load else { return Ok(Vec::new()) };
        if let Some((target, _)) = targets.iter().zip(results).find(|(_, results)| results.failed.is_some()) {
            let mut chapter = Chapter::new("load", "Load test", Examined::NOTHING);
            chapter.skipped = Some(format!("the probe of {target} failed even without load"));
            return Ok(vec![chapter]);
        }

        let load = LoadOptions { rate, lasts: self.lasts, limit };
        let mut all_targets = targets.to_vec();
        let mut earlier = Vec::new();
        match self.against.as_deref() {
            Some(url) if url.contains("://") => {
                if targets.len() > 1 {
                    return Err(Failure::usage(
                        "--against URL compares one server with the server at that URL, but you passed several servers to test",
                    ));
                }
                all_targets.push(target(url)?);
            }
            Some(path) => earlier = read(Path::new(path), targets.len())?,
            None => {}
        }

        let bar = console.progress("blocks");
        let measured =
            block_on(probe::run_load(&all_targets, &load, &|block| bar.set_position(block as u64)));
        bar.finish_and_clear();
        let measured =
            measured.map_err(|error| Failure::internal(format!("cannot start the load test: {error}")))?;
        let measured: Vec<Measurement> =
            measured.into_iter().map(|blocks| Measurement::new(&load, blocks)).collect();

        // The server of `--against URL`, if there is one, comes last.
        let (own, other) = measured.split_at(targets.len());
        let baseline = if other.is_empty() { &earlier } else { other };
        let mut chapters: Vec<Chapter> = (0..)
            .zip(targets)
            .map(|(index, target)| own[index].chapter(target, baseline.get(index), !other.is_empty()))
            .collect();
        chapters.extend(
            other
                .iter()
                .zip(&all_targets[targets.len()..])
                .map(|(other, target)| other.chapter(target, None, false)),
        );
        Ok(chapters)
    }
}

fn read(path: &Path, wanted: usize) -> Result<Vec<Measurement>, Failure> {
    let shown = path.display();
    let text = files::read(path, REPORT_BYTES_MAX)?;
    let report = report::write::from_json(&text);
    let report = report.map_err(|error| Failure::usage(format!("{shown} is not a JSON report: {error}")))?;
    let measured = Measurement::read_all(&report);
    if measured.len() == wanted {
        return Ok(measured);
    }
    let found = report::plural(measured.len(), "load test");
    let wanted = report::plural(wanted, "target");
    Err(Failure::usage(format!(
        "cannot compare the load tests: the report {shown} contains {found}, but you are testing {wanted}"
    ))
    .hint("to create a report for --against, run the same command with -o FILE.json and without --against"))
}
