//! The Prometheus text format, for the node exporter's textfile collector or a Pushgateway.
//!
//! Object names and messages are never labels, which keeps cardinality bounded.

use std::collections::BTreeMap;

use crate::fleet::Fleet;
use crate::{Chapter, CheckResult, GapKind, Report, too_new};

/// With more series of findings than this, the namespace label is dropped.
const SERIES_MAX: usize = 5_000;

pub fn prometheus(report: &Report) -> String {
    render(report, true)
}

/// Like [`prometheus`], without the metrics that count findings.
pub fn prometheus_without_findings(report: &Report) -> String {
    render(report, false)
}

fn render(report: &Report, has_findings: bool) -> String {
    let mut metrics = Metrics::of_version(&report.tool.version);

    let command = ("command", report.command.as_str());
    metrics.family(
        "seaworthy_exit_code",
        "Exit code of the command: 0 passed, 1 failures found, 2 usage error, 3 incomplete, 4 internal \
         error.",
    );
    metrics.series(&[command], f64::from(report.verdict.exit_code));

    if let Some(fleet) = &report.fleet {
        add_fleet(&mut metrics, fleet);
    }

    metrics.family("seaworthy_check_result", "The current result of each check.");
    for (cluster, check) in checks(report) {
        metrics
            .series(&of_cluster(cluster, &[("check", &check.name), ("result", check.outcome.as_str())]), 1.0);
    }

    metrics.family("seaworthy_check_errors", "The number of errors that left a check incomplete.");
    for (cluster, check) in checks(report) {
        metrics.series(&of_cluster(cluster, &[("check", &check.name)]), check.errors.len() as f64);
    }

    if has_findings {
        add_findings(&mut metrics, report);
    }

    if let Some(coverage) = &report.coverage {
        metrics.family(
            "seaworthy_coverage_gaps",
            "The number of things that the result does not cover, by kind.",
        );
        for kind in GapKind::ALL {
            metrics.series(&[("kind", kind.as_str())], coverage.of_kind(kind).count() as f64);
        }

        metrics.family(
            "seaworthy_coverage_hidden_failures",
            "Failures that were found but do not count, by kind of gap.",
        );
        for kind in [GapKind::Excluded, GapKind::Waived] {
            let failures: usize = coverage.of_kind(kind).map(|gap| gap.failures).sum();
            metrics.series(&[("kind", kind.as_str())], failures as f64);
        }
    }
    if let Some(decision) = report.decision {
        metrics
            .family("seaworthy_upgrade_decision", "The decision of an upgrade test: go, no_go or unknown.");
        metrics.series(&[("decision", decision.as_str())], 1.0);
    }
    metrics.into_text()
}

fn add_fleet(metrics: &mut Metrics, fleet: &Fleet) {
    metrics.family("seaworthy_cluster_result", "The result of each cluster of a fleet.");
    for row in &fleet.clusters {
        let labels = [
            ("cluster", row.name.as_str()),
            ("version", row.kubernetes_version.as_deref().unwrap_or_default()),
            ("result", row.result.as_str()),
            ("decision", row.decision.map_or("", |decision| decision.as_str())),
        ];
        metrics.series(&labels, 1.0);
    }

    // A cluster without a report has no counts, since zero would look healthy.
    let reported = || fleet.clusters.iter().filter(|row| row.has_report);

    metrics.family("seaworthy_cluster_failures", "The failures that count in each cluster.");
    for row in reported() {
        metrics.series(&[("cluster", &row.name)], row.failures as f64);
    }

    metrics.family(
        "seaworthy_cluster_gaps",
        "The number of things that the result of each cluster does not cover.",
    );
    for row in reported() {
        metrics.series(&[("cluster", &row.name)], row.gaps as f64);
    }

    metrics.family("seaworthy_cluster_report_age_seconds", "The age of each report when it was merged.");
    for row in reported() {
        let Some(seconds) = row.age_seconds else { continue };
        metrics.series(&[("cluster", &row.name)], seconds as f64);
    }

    metrics.family("seaworthy_problem_clusters", "The number of clusters that have each problem.");
    for problem in fleet.problems.iter().take(SERIES_MAX) {
        let labels = [
            ("code", problem.code.as_str()),
            ("identity", problem.identity.as_str()),
            ("severity", problem.outcome.as_str()),
            ("standing", problem.standing.as_str()),
        ];
        metrics.series(&labels, problem.clusters.len() as f64);
    }
}

/// Returns all checks, each with its cluster.
fn checks(report: &Report) -> impl Iterator<Item = (Option<&str>, &CheckResult)> {
    let chapters = report.chapters.iter();
    chapters.flat_map(|chapter| chapter.checks.iter().map(|check| (chapter.cluster.as_deref(), check)))
}

fn add_findings(metrics: &mut Metrics, report: &Report) {
    let mut counts: BTreeMap<(Option<&str>, [&str; 4]), usize> = BTreeMap::new();
    let of_checks = checks(report).map(|(cluster, check)| (cluster, check.name.as_str(), &check.findings));
    let of_chapters = report.chapters.iter().map(|of| (of.cluster.as_deref(), of.id.as_str(), &of.findings));
    for (cluster, check, findings) in of_checks.chain(of_chapters) {
        // Alerts are built on this metric, so it waits for the grace periods.
        for finding in findings.iter().filter(|finding| !finding.too_new) {
            let severity = finding.outcome.as_str();
            let standing = finding.standing.as_str();
            *counts.entry((cluster, [check, severity, standing, &finding.object.namespace])).or_default() +=
                1;
        }
    }
    if counts.len() > SERIES_MAX {
        let mut fewer = BTreeMap::new();
        for ((cluster, [check, severity, standing, _]), count) in counts {
            *fewer.entry((cluster, [check, severity, standing, ""])).or_default() += count;
        }
        counts = fewer;
    }
    metrics.family("seaworthy_findings", "Findings by check, severity, standing and namespace.");
    for ((cluster, [check, severity, standing, namespace]), count) in counts {
        let labels =
            [("check", check), ("severity", severity), ("standing", standing), ("namespace", namespace)];
        metrics.series(&of_cluster(cluster, &labels), count as f64);
    }

    let too_new = too_new::states(&report.chapters).count() + too_new::warnings(&report.chapters).count();
    if too_new > 0 {
        metrics.family("seaworthy_too_new", "Problems whose grace period has not ended.");
        metrics.series(&[], too_new as f64);
    }

    let mut by_basis: BTreeMap<[&str; 3], usize> = BTreeMap::new();
    for finding in report.chapters.iter().flat_map(Chapter::unranked_findings) {
        let Some(basis) = finding.basis else { continue };
        *by_basis
            .entry([basis.as_str(), finding.outcome.as_str(), finding.standing.as_str()])
            .or_default() += 1;
    }
    if !by_basis.is_empty() {
        metrics.family(
            "seaworthy_findings_by_basis",
            "Findings of an upgrade test by how they were established.",
        );
    }
    for ([basis, severity, standing], count) in by_basis {
        metrics.series(&[("basis", basis), ("severity", severity), ("standing", standing)], count as f64);
    }
}

/// Adds the label `cluster` in a report on several clusters.
fn of_cluster<'a>(cluster: Option<&'a str>, labels: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    cluster.map(|name| ("cluster", name)).into_iter().chain(labels.iter().copied()).collect()
}

/// A builder for the Prometheus text format.
#[derive(Debug, Default)]
pub struct Metrics {
    text: String,
    family: &'static str,
}

impl Metrics {
    pub const MEDIA_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

    /// Starts with the metric that holds Seaworthy's version.
    pub fn of_version(version: &str) -> Self {
        let mut metrics = Self::default();
        metrics.family("seaworthy_build_info", "The version of Seaworthy that wrote these metrics.");
        metrics.series(&[("version", version)], 1.0);
        metrics
    }

    /// Starts a metric family. It is a counter if the name ends in `_total`, and a gauge otherwise.
    pub fn family(&mut self, name: &'static str, help: &str) {
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        self.text.push_str(&format!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
        self.family = name;
    }

    /// Adds a series to the last family.
    pub fn series(&mut self, labels: &[(&str, &str)], value: f64) {
        let escaped = |value: &str| value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let labels: Vec<String> =
            labels.iter().map(|(label, value)| format!("{label}=\"{}\"", escaped(value))).collect();
        let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        self.text.push_str(&format!("{}{labels} {value}\n", self.family));
    }

    pub fn into_text(self) -> String {
        self.text
    }
}
