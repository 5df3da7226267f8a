//! `cargo xtask bench-scale`: measures the simulator beside upstream's control plane.
//!
//! The cases are in crates/cli/benches/scale.

use crate::{Failure, reference, steps};
use std::path::PathBuf;

const PEER: &str = "peer";

const USAGE: &str = "\
usage: cargo xtask bench-scale [OPTION]... [CASE]...

Runs the cases whose names begin with a CASE, or all cases. The names begin with trial-2k, trial-20k, trial-small,
trial-150k, calls, lookups, fleet, repository, scanners, rolling-update, load, demo, overload and peer.

  --binary FILE         the program to measure, instead of a release build of this directory
  --baseline FILE       another build, which runs the cases of check and trial too
  --time-limit SECONDS  the limit of each run of seaworthy (1800)
  --kubernetes DIR      the peer's kube-* programs and etcd, instead of those that cargo xtask reference builds
  --kwok FILE           the peer's kwok, instead of the one in PATH";

#[derive(Default)]
struct Options {
    binary: Option<PathBuf>,
    baseline: Option<PathBuf>,
    time_limit: Option<String>,
    kubernetes: Option<PathBuf>,
    kwok: Option<PathBuf>,
    cases: Vec<String>,
}

impl Options {
    fn parse(arguments: &[String]) -> Result<Self, Failure> {
        let usage = || Failure::new(USAGE, "");
        let mut options = Self::default();
        let mut rest = arguments.iter();

        while let Some(argument) = rest.next() {
            // The programs run in other directories.
            let mut path = || {
                let path = rest.next().ok_or_else(usage)?;
                std::fs::canonicalize(path).map_err(|error| Failure::new(format!("{path}: {error}"), ""))
            };
            match argument.as_str() {
                "--binary" => options.binary = Some(path()?),
                "--baseline" => options.baseline = Some(path()?),
                "--kubernetes" => options.kubernetes = Some(path()?),
                "--kwok" => options.kwok = Some(path()?),
                "--time-limit" => options.time_limit = Some(rest.next().ok_or_else(usage)?.clone()),
                option if option.starts_with('-') => return Err(usage()),
                case => options.cases.push(case.to_owned()),
            }
        }
        Ok(options)
    }
}

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let options = Options::parse(arguments)?;

    let mut command =
        steps::cargo(&["bench", "--locked", "--package", "seaworthy", "--bench", "scale", "--"]);
    command.args(&options.cases);
    if let Some(binary) = &options.binary {
        command.arg("--binary").arg(binary);
    }
    if let Some(baseline) = &options.baseline {
        command.arg("--baseline").arg(baseline);
    }
    if let Some(seconds) = &options.time_limit {
        command.args(["--time-limit", seconds]);
    }

    // A failed case is no reason to omit the peer.
    let ours = steps::run(&mut command, "");
    if options.cases.is_empty() || options.cases.iter().any(|case| PEER.starts_with(case)) {
        reference::peer::run(options.kubernetes, options.kwok)?;
    }
    ours
}
