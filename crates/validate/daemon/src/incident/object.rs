//! Names the object that an incident is about, and the objects whose health a report leaves open.

use crate::history::{FindingRow, RUN};
use crate::task::Task;
use regex::Regex;
use report::{CheckResult, Finding, Outcome, Report};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// How the name of an incident about an unreachable API server starts.
pub(crate) const API_SERVER: &str = "API server ";

/// The names that controllers give their pods. Generated parts have no vowels (`k8s.io/apimachinery/pkg/util/rand`).
static POD_NAMES: LazyLock<[(&str, Regex); 3]> = LazyLock::new(|| {
    let random = "[2-9b-df-hj-np-tv-xz]";
    [
        ("Deployment", format!("^(.+)-{random}{{6,10}}-{random}{{5}}$")),
        ("DaemonSet", format!("^(.+)-{random}{{5}}$")),
        ("StatefulSet", "^(.+)-[0-9]+$".to_owned()),
    ]
    .map(|(kind, pattern)| (kind, Regex::new(&pattern).expect("it is a pattern")))
});

/// What an incident is about. At most one open incident has the same key.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Key {
    pub place: String,
    pub object: String,
}

impl Key {
    /// Returns the key of the object under which a finding is displayed.
    pub(super) fn of_row(task: &Task, row: &FindingRow) -> Self {
        if let Some(server) = report::unreachable::server_in(&row.title).filter(|_| row.outcome == "error") {
            return Self { place: String::new(), object: format!("{API_SERVER}{server}") };
        }

        // Two servers whose addresses are secrets have the same masked name.
        let place =
            if row.label().contains(redact::MASK) { task.name.clone() } else { cluster_flags(&task.command) };
        Self { place, object: row.label().to_owned() }
    }

    pub(super) fn of_finding(
        task: &Task,
        report: &Report,
        check: &CheckResult,
        finding: &Finding,
        row: &FindingRow,
    ) -> Self {
        let key = Self::of_row(task, row);
        if key.object.starts_with(API_SERVER) {
            return key;
        }

        // A workflow is one test, however many of its steps fail or are aborted.
        let object = if check.layer == "workflow" && is_about_the_run(finding) {
            match check.name.split_once(": ") {
                Some((workflow, _)) if report.chapters.len() > 1 => {
                    format!("task {}, workflow {workflow}", task.name)
                }
                _ => format!("task {}", task.name),
            }
        } else if finding.outcome != Outcome::Error {
            return Self { object: workload_behind(finding, &key.object).unwrap_or(key.object), ..key };
        } else if check.name == RUN {
            format!("task {}", task.name)
        } else {
            // A check that lacks a permission for weeks must not hide that the whole task has stopped working.
            format!("checks of task {}", task.name)
        };

        Self { place: row.scope.clone(), object }
    }
}

fn is_about_the_run(finding: &Finding) -> bool {
    finding.outcome == Outcome::Error || finding.object.kind == "TestWorkflow"
}

/// Returns the arguments that point a task at another cluster than the server's.
pub(crate) fn cluster_flags(command: &[String]) -> String {
    let words: Vec<&str> = command.iter().flat_map(|word| word.splitn(2, '=')).collect();
    let flags = words.windows(2).filter(|pair| ["--context", "--kubeconfig"].contains(&pair[0]));
    flags.map(|pair| pair[1]).collect::<Vec<_>>().join(" ")
}

/// Returns the workload of a Service that is down. The Service is reported at once and the cause only minutes later,
/// but they are one incident. The finding names pods and not their owner, so their names must tell.
fn workload_behind(finding: &Finding, label: &str) -> Option<String> {
    let first = finding.affected.first().filter(|_| finding.code == rules::codes::SERVICE_UNAVAILABLE)?;
    let by_name = POD_NAMES.iter().filter(|_| first.kind == "Pod").find_map(|(kind, pattern)| {
        Some(format!("{kind} {}/{}", first.namespace, &pattern.captures(&first.name)?[1]))
    });

    // In a check of several clusters, the label ends with the cluster.
    let cluster = label.strip_prefix(&finding.object.to_string()).unwrap_or_default();
    Some(by_name.unwrap_or_else(|| first.to_string()) + cluster)
}

/// The objects that have no finding of their own, but were not seen healthy either.
#[derive(Default)]
pub(super) struct Unsettled {
    objects: BTreeSet<String>,
    /// The `namespace/name` of every workload that such a pod may belong to.
    owners: BTreeSet<String>,
}

impl Unsettled {
    /// Collects the objects that are within a grace period.
    pub(super) fn of_report(report: &Report) -> Self {
        let mut unsettled = Self::default();
        for chapter in &report.chapters {
            let cluster =
                chapter.cluster.as_ref().map(|name| format!(" in cluster {name}")).unwrap_or_default();

            let recent = chapter.unranked_findings().filter(|finding| finding.too_new && finding.counts());
            let recent = recent.map(|finding| &finding.object);

            for object in chapter.checks.iter().flat_map(|check| &check.unsettled).chain(recent) {
                unsettled.add(format!("{object}{cluster}"));

                let name = object.full_name();
                let dashes = name.match_indices('-').filter(|_| object.kind == "Pod");
                unsettled.owners.extend(dashes.map(|(at, _)| format!("{}{cluster}", &name[..at])));
            }
        }
        unsettled
    }

    pub(super) fn add(&mut self, object: String) {
        self.objects.insert(object);
    }

    pub(super) fn has(&self, object: &str) -> bool {
        self.objects.contains(object)
            || object.split_once(' ').is_some_and(|(_, name)| self.owners.contains(name))
    }
}
