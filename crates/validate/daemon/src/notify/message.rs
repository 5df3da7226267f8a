//! The content of a notification, as text for Slack and as JSON for webhooks.

use super::route::Alert;
use crate::history::{self, FindingRow, truncated};
use crate::queue::{Run, state_of};
use object::{Time, Value, value};
use report::{Decision, Report};
use std::collections::BTreeSet;

/// The limit on findings in the JSON of a webhook.
pub(super) const ENTRIES_MAX: usize = 100;
/// The limit on findings in the text.
const LISTED_MAX: usize = 10;
const LINE_CHARS_MAX: usize = 300;
/// The limit on a line about the decision, a gap or the coverage, each of which has several parts.
const DECISION_CHARS_MAX: usize = 800;
/// How many lines of a diagnosis a chat message has.
const DIAGNOSIS_LINES_MAX: usize = 3;
/// How many consequences a chat message has per finding. They name the workloads that are affected.
const CONSEQUENCES_MAX: usize = 6;
/// How many other objects of an incident are named.
const SYMPTOMS_MAX: usize = 5;
/// Slack allows 4,000 characters per message: <https://docs.slack.dev/apis/web-api/rate-limits>.
const TEXT_CHARS_MAX: usize = 4_000;

/// The values of `change` in the JSON, each with its word in the text.
const CHANGES: [(&str, &str); 7] = [
    ("regression", "regressed"),
    ("new", "new"),
    ("worse", "worsened"),
    ("updated", "updated"),
    ("better", "improved"),
    ("accepted", "ignored"),
    ("gone", "resolved"),
];

/// An incident in a notification of the server, or a finding in that of a single command.
pub(super) struct Entry {
    /// One of [`CHANGES`].
    change: &'static str,
    check: String,
    code: String,
    severity: String,
    subject: String,
    /// The object as reports display it.
    label: String,
    title: String,
    remedy: String,
    identity: String,
    diagnosis: Vec<String>,
    consequences: Vec<String>,
    alert: String,
    is_firing: bool,
    incident: Option<i64>,
}

impl Entry {
    /// `others` are the incident's other open findings. `report` is that of the run, which has the diagnosis unless
    /// the finding is resolved.
    pub(super) fn of_alert(alert: Alert, row: FindingRow, others: &[FindingRow], report: &Report) -> Self {
        let mut findings = report.chapters.iter().flat_map(report::Chapter::unranked_findings);
        let current = findings.find(|finding| finding.identity == row.identity);

        Self {
            diagnosis: current.map(|finding| diagnosis(finding, false)).unwrap_or_default(),
            // What is resolved no longer breaks anything.
            consequences: if alert.change == "gone" {
                Vec::new()
            } else {
                consequences(&row, others, &alert.causes)
            },
            change: alert.change,
            alert: alert.id,
            identity: alert.identity,
            is_firing: alert.is_firing,
            incident: Some(alert.incident),
            label: row.label().to_owned(),
            check: row.check_name,
            code: row.code,
            severity: row.outcome,
            subject: row.subject,
            title: row.title,
            remedy: row.remedy,
        }
    }

    fn lines(&self, shows_change: bool) -> Vec<String> {
        let change = CHANGES.iter().find(|(name, _)| shows_change && *name == self.change);
        let change = change.map(|(_, word)| format!("[{word}] ")).unwrap_or_default();
        let Self { label, title, code, .. } = self;
        let finding = line(&format!("{change}{} {label}: {title}", self.severity.to_uppercase()));

        let details = self.diagnosis.iter().map(String::as_str).take(DIAGNOSIS_LINES_MAX);
        let consequences = self.consequences.iter().map(String::as_str).take(CONSEQUENCES_MAX);
        let details = details.chain(consequences).map(|text| format!("    {}", line(text)));
        [format!("{finding} ({})", line(code))].into_iter().chain(details).collect()
    }

    fn json(&self) -> Value {
        let list = |text: &str| text.lines().map(Value::from).collect::<Value>();
        value!({
            "change": self.change, "check": self.check.as_str(), "code": self.code.as_str(),
            "severity": self.severity.as_str(), "subject": self.subject.as_str(), "title": self.title.as_str(),
            "remedy": list(&self.remedy), "identity": self.identity.as_str(), "consequences": self.consequences.clone(),
            "diagnosis": self.diagnosis.iter().map(|text| Value::from(text.as_str())).collect::<Value>(),
            "alert": self.alert.as_str(), "incident": self.incident, "status": if self.is_firing { "firing" } else { "resolved" },
            "summary": self.lines(false).swap_remove(0),
        })
    }
}

/// Returns an incident's further `causes`, the consequences of its findings, and the other objects that have one.
fn consequences(first: &FindingRow, others: &[FindingRow], causes: &[i64]) -> Vec<String> {
    let mut lines = Vec::new();
    for cause in others.iter().filter(|other| causes.contains(&other.id)) {
        lines.push(format!("Also found: {}: {} ({})", cause.label(), cause.title, cause.code));
    }

    let mut known = BTreeSet::new();
    let all = [first].into_iter().chain(others).flat_map(|finding| finding.consequences.lines());
    lines.extend(all.filter(|text| known.insert(*text)).map(str::to_owned));
    lines.truncate(ENTRIES_MAX);

    let is_symptom = |finding: &&FindingRow| finding.outcome != "error" && finding.label() != first.label();
    let symptoms: BTreeSet<&str> = others.iter().filter(is_symptom).map(FindingRow::label).collect();
    if !symptoms.is_empty() {
        let text = format!("Also affected: {}", report::abbreviate(symptoms, SYMPTOMS_MAX));
        lines.insert(lines.len().min(CONSEQUENCES_MAX - 1), text);
    }
    lines
}

/// Returns the lines of a finding's diagnosis. What an application wrote leaves the cluster only `with_logs`.
fn diagnosis(finding: &report::Finding, with_logs: bool) -> Vec<String> {
    let shown =
        finding.diagnosis.iter().filter(|observation| with_logs || !observation.kind.is_from_application());
    shown.map(ToString::to_string).collect()
}

/// A notification about one report.
pub(super) struct Message<'a> {
    pub report: &'a Report,
    /// The server's run, or `None` for a single command.
    pub run: Option<&'a Run>,
    pub cluster: &'a str,
    pub time: Time,
    /// The run's page in the web UI, or empty.
    pub url: String,
    /// The kind of every change, including those that have no entry.
    pub changes: Vec<&'static str>,
    /// The first [`ENTRIES_MAX`] changes, the most important first.
    pub entries: Vec<Entry>,
}

/// Returns text as one line of limited length. It is redacted first, because half a secret is not recognized.
fn line(text: &str) -> String {
    line_within(text, LINE_CHARS_MAX)
}

fn line_within(text: &str, chars_max: usize) -> String {
    truncated(&redact::text(text).replace('\n', " "), chars_max)
}

/// Prevents mentions and hidden links: <https://docs.slack.dev/messaging/formatting-message-text>.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

impl<'a> Message<'a> {
    /// Describes a command that has no history, so every finding that counts is new.
    pub(super) fn of_report(report: &'a Report, time: Time, with_logs: bool) -> Self {
        let checks = history::checks_of(report);
        let mut findings = history::ranked(report, &checks);
        findings.retain(|(_, finding)| finding.counts());
        let origin = format!("seaworthy {}", report.command);
        let entries = findings.iter().take(ENTRIES_MAX).map(|(check, finding)| Entry {
            change: "new",
            alert: finding.identity.clone(),
            is_firing: true,
            incident: None,
            check: check.name.clone(),
            code: finding.code.clone(),
            severity: finding.outcome.as_str().to_owned(),
            subject: history::subject(finding, &origin),
            label: history::label(&check.name, finding, &origin),
            title: finding.title.clone(),
            remedy: finding.remedy.join("\n"),
            identity: finding.identity.clone(),
            diagnosis: diagnosis(finding, with_logs),
            consequences: finding.consequences.clone(),
        });
        Self {
            report,
            run: None,
            cluster: &report.source.name,
            time,
            url: String::new(),
            changes: vec!["new"; findings.len()],
            entries: entries.collect(),
        }
    }

    /// Says which command ran on which cluster.
    fn origin(&self) -> String {
        let on = if self.cluster.is_empty() { String::new() } else { format!(" on {}", self.cluster) };
        let Some(run) = self.run else { return format!("seaworthy {}{on}", self.report.command) };
        let counts = CHANGES.iter().filter_map(|(name, word)| {
            let count = self.changes.iter().filter(|change| *change == name).count();
            (count > 0).then(|| format!("{count} {word}"))
        });
        format!("Seaworthy task {}{on}: {} ({})", run.task, counts.collect::<Vec<_>>().join(", "), run.cause)
    }

    fn text_with(&self, listed: usize) -> String {
        let mut lines = vec![line(&self.report.verdict.words), line(&self.origin())];
        let decision = report::write::notification_lines(self.report);
        lines.extend(decision.iter().map(|text| line_within(text, DECISION_CHARS_MAX)));
        lines.extend(self.entries[..listed].iter().flat_map(|entry| entry.lines(self.run.is_some())));
        let more = self.changes.len() - listed;
        lines.extend((more > 0).then(|| format!("and {more} more")));
        lines.extend((!self.url.is_empty()).then(|| line(&self.url)));
        lines.join("\n")
    }

    /// Returns the text with as many findings as Slack's limit allows after escaping.
    fn text(&self) -> String {
        let texts = (1..=self.entries.len().min(LISTED_MAX)).rev().map(|listed| self.text_with(listed));
        let mut fitting = texts.filter(|text| escaped(text).encode_utf16().count() <= TEXT_CHARS_MAX);
        fitting.next().unwrap_or_else(|| self.text_with(0))
    }

    pub(super) fn for_slack(&self) -> Value {
        value!({"text": escaped(&self.text()), "mrkdwn": false, "unfurl_links": false, "unfurl_media": false})
    }

    pub(super) fn for_webhook(&self) -> Value {
        let (run, task, cause) = match self.run {
            Some(run) => (Value::from(run.id), run.task.as_str(), run.cause.as_str()),
            None => (Value::Null, self.report.command.as_str(), "command line"),
        };
        let changes = self.entries.iter().map(Entry::json).collect::<Value>();
        let omitted = (self.changes.len() - self.entries.len()) as i64;
        let decision = self.report.decision.map_or("", Decision::as_str);
        let coverage = self.report.coverage.as_ref().map_or("", |coverage| coverage.summary.as_str());
        redact::without_secrets(&value!({
            "run": run, "task": task, "cluster": self.cluster, "cause": cause, "result": state_of(self.report),
            "time": self.time.rfc3339(), "url": self.url.as_str(), "text": self.text(), "changes": changes, "omitted": omitted,
            "decision": decision, "coverage": coverage,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::{Chapter, CheckResult, Draft, Finding, ObjectRef, Outcome, Source};

    fn report(count: usize, title: &str) -> Report {
        let findings = (0..count).map(|number| {
            let pod = ObjectRef::new("v1", "Pod", "shop", &format!("cart-{number:03}"));
            let mut finding = Finding::new(rules::codes::POD_CRASH_LOOP, Outcome::Fail, pod, title);
            finding.consequences = vec![title.to_owned(), "A second consequence.".to_owned()];
            finding
        });
        let check = CheckResult::new("pod-health", "compute", "").with_findings(findings);
        let mut draft = Draft::new("check", Source::new("context", "prod"));
        draft.chapters.push(Chapter::of_checks("check", "", [check]));
        draft.conclude()
    }

    #[test]
    fn the_text_has_the_result_and_each_findings_consequences() {
        let text = Message::of_report(&report(1, "<!channel> & co"), Time::UNIX_EPOCH, false).for_slack();
        assert_eq!(
            text["text"].str(),
            "1 failure\nseaworthy check on prod\nFAIL Pod shop/cart-000: &lt;!channel&gt; &amp; co (POD_CRASH_LOOP)\n    &lt;!channel&gt; &amp; co\n    A second consequence."
        );
    }

    #[test]
    fn an_error_names_its_cluster() {
        let mut draft = report(1, "crashes").into_draft();
        draft.chapters[0].cluster = Some("staging".to_owned());
        draft.chapters[0].errors.push("connection refused".to_owned());
        let message = Message::of_report(&draft.conclude(), Time::UNIX_EPOCH, false).for_slack();
        let last = "\nERROR seaworthy check: cluster staging: connection refused (COULD_NOT_LOOK)";
        assert!(message["text"].str().ends_with(last), "{message}");
    }

    #[test]
    fn the_escaped_text_fits_slacks_limit_and_counts_what_it_omits() {
        let report = report(120, &"&".repeat(1_000));
        let message = Message::of_report(&report, Time::UNIX_EPOCH, false);
        let slack = message.for_slack();
        let webhook = message.for_webhook();
        assert!(slack["text"].str().chars().count() <= TEXT_CHARS_MAX);
        assert!(slack["text"].str().ends_with("\nand 119 more"));
        assert_eq!((webhook["changes"].items().len(), webhook["omitted"].as_i64()), (ENTRIES_MAX, Some(20)));
    }
}
