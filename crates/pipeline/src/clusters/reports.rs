//! `--merge`: a fleet from the reports of runs elsewhere.

use super::report_files::{self, ReportError, ReportFile};
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::stages::{COLLECTIVE, Options};
use object::Time;
use report::duration::approximate;
use report::fleet::Merge;
use report::{Decision, Report};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How far the clock of a cluster may be ahead.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(3_600);

/// The reports to merge, and what is required of them.
pub struct MergeRequest<'a> {
    pub command: &'a str,
    pub paths: &'a [PathBuf],
    /// The names of all clusters, or none if they are not known.
    pub expected: BTreeSet<&'a str>,
    pub age_max: Duration,
}

impl MergeRequest<'_> {
    /// Reads the reports one at a time, and returns the report of the fleet.
    pub fn run(&self, options: &Options, frontend: &dyn Frontend) -> Result<Report, Failure> {
        if options.require_go && self.expected.is_empty() {
            return Err(Failure::usage("--require-go needs --expect, or a missing report would pass")
                .hint("name all clusters, as in --expect eu-1,eu-2"));
        }

        let mut reader = Reader {
            request: self,
            now: options.input.at.unwrap_or_else(host::clock::now),
            merge: Merge::new(self.command, options.strict, &COLLECTIVE),
            by_name: BTreeMap::new(),
            by_origin: BTreeMap::new(),
        };

        let mut problems = Vec::new();
        for path in self.paths {
            for file in report_files::find(path) {
                // A directory on the command line is no cluster, whether it is empty or was never created.
                if file == *path && (path.is_dir() || !path.exists() && path.extension().is_none()) {
                    let message = format!("no JSON report was found in {}", path.display());
                    problems.push(Failure::unchecked(message).problem());
                } else {
                    reader.read(&file);
                }
            }
        }

        for name in self.expected.iter().filter(|name| !reader.by_name.contains_key(**name)) {
            reader.merge.add_missing(name, "its report is missing".to_owned());
        }

        let mut draft = reader.merge.finish(!self.expected.is_empty());
        draft.now = Some(reader.now.rfc3339());
        draft.problems = problems;
        draft.requires_go = options.require_go;
        Ok(options.destinations.conclude(draft, &options.input, Duration::ZERO, frontend))
    }
}

struct Reader<'a> {
    request: &'a MergeRequest<'a>,
    now: Time,
    merge: Merge,
    /// The positions of the clusters in `merge`.
    by_name: BTreeMap<String, usize>,
    by_origin: BTreeMap<String, usize>,
}

impl Reader<'_> {
    fn read(&mut self, path: &Path) {
        let name = report_files::cluster_name(path);
        let ReportFile { mut report, context, origin } = match ReportFile::read(path) {
            Ok(file) => file,
            Err(ReportError::Unreadable(error)) => return self.add_error(name, error.to_string()),
            Err(error) => return self.add_error(name, format!("{}: {error}", path.display())),
        };

        // A context may not be a valid file name, and a report must not pass under the name of another cluster.
        let name = context.filter(|context| self.request.expected.contains(context.as_str())).unwrap_or(name);

        if let Some(&first) = self.by_name.get(&name).or(self.by_origin.get(&origin)) {
            self.merge.add_duplicate(first, &report);
            let reason =
                format!("{} is a second report of cluster {}", path.display(), self.merge.row(first).name);
            return self.add_error(name, reason);
        }

        if report.source.cluster_id.is_none() {
            report.notes.push("the report has no cluster ID, so a duplicate may go unnoticed".to_owned());
            report
                .assumptions
                .extend(report.decision.map(|_| "no other report is about the same cluster".to_owned()));
        }

        let time = report.now.as_deref().and_then(|time| Time::parse(time).ok());
        let doubts = self.doubts(&name, &report, time);
        let cluster = self.merge.add(&name, &report);
        self.by_name.insert(name, cluster);
        self.by_origin.insert(origin, cluster);

        let row = self.merge.row(cluster);
        row.age_seconds = time.map(|time| self.now.since(time).as_secs());
        row.errors.extend(doubts);

        // The user who merges has not chosen that scope, and asks about the whole cluster.
        if row.narrowed {
            row.decision = Some(Decision::Unknown);
        }
    }

    fn add_error(&mut self, name: String, reason: String) {
        if let Some(&cluster) = self.by_name.get(&name) {
            self.merge.row(cluster).errors.push(reason);
        } else {
            let cluster = self.merge.add_missing(&name, reason);
            self.by_name.insert(name, cluster);
        }
    }

    /// Says why a report cannot pass, although its findings count.
    fn doubts(&self, name: &str, report: &Report, time: Option<Time>) -> Vec<String> {
        let MergeRequest { command, expected, age_max, .. } = self.request;
        let mut doubts = Vec::new();

        if report.command != *command {
            doubts.push(format!(
                "its report is from `seaworthy {}`, not `seaworthy {command}`",
                report.command
            ));
        }
        if !expected.is_empty() && !expected.contains(name) {
            doubts.push("it is not among the clusters of --expect".to_owned());
        }

        match time {
            None => doubts.push("its report has no time, so it may be outdated".to_owned()),
            Some(time) if time.since(self.now) > CLOCK_SKEW_MAX => {
                doubts.push(format!("the time of its report, {}, is in the future", time.rfc3339()));
            }
            Some(time) if self.now.since(time) > *age_max => {
                let age = approximate(self.now.since(time));
                doubts.push(format!("its report is {age} old, and --max-age is {}", approximate(*age_max)));
            }
            Some(_) => {}
        }
        doubts
    }
}
