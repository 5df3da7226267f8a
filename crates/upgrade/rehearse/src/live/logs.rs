//! Finds errors in component logs and in events that are new since a step, and keep occurring after it.

use super::{LiveClient, UpgradeError};
use crate::codes;
use crate::{ClusterPart, Plan, PlanStep, Release};
use object::{ObjectExt, Value};
use report::{Evidence, Finding, ObjectRef, Outcome};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// The maximum number of kinds of errors in a finding.
const SHOWN_MAX: usize = 10;
/// The length of the prefix that identifies a kind of error.
const CHARACTERS_MAX: usize = 120;

/// For each kind of error, its count and one complete line.
pub(super) type LogErrors = BTreeMap<String, (usize, String)>;

/// The `PART` and `NODE` of a log.
pub(super) type LogSource = (&'static str, String);

/// The kinds of errors that were logged before the upgrade, or have been reported.
pub(super) struct KnownLogErrors(pub(super) BTreeSet<String>);

impl KnownLogErrors {
    /// Reads the logs and events before the first step.
    pub(super) async fn begin<C: LiveClient>(
        cluster: &C,
        plan: &Plan,
        view: &View,
    ) -> Result<Self, UpgradeError> {
        let logs = read_all(cluster, plan, &sources(&plan.steps, view)).await?;
        let events = view.list("nodes").map(|node| warning_events(view, node.name(), &BTreeSet::new()));

        Ok(Self(logs.into_values().chain(events).flat_map(BTreeMap::into_keys).collect()))
    }

    /// Returns a finding for each source with new errors whose count has grown from `amid`, the logs at the end of a step, to
    /// `late`, those after the soak time. Errors that only occur during the step are ignored, and so are the events of workloads that
    /// are known to be `failing`.
    pub(super) fn new_errors(
        &mut self,
        amid: &BTreeMap<LogSource, LogErrors>,
        late: BTreeMap<LogSource, LogErrors>,
        view: &View,
        failing: &BTreeSet<ObjectRef>,
        release: Release,
    ) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (source, mut errors) in late {
            let count_before =
                |kind: &String| amid.get(&source).and_then(|amid| amid.get(kind)).map_or(0, |it| it.0);
            errors.retain(|kind, (count, _)| count_before(kind) < *count);
            errors.extend(warning_events(view, &source.1, failing));

            errors.retain(|kind, _| self.0.insert(kind.clone()));
            findings.extend(finding(&source, errors, release));
        }
        findings
    }
}

fn finding((part, node): &LogSource, errors: LogErrors, release: Release) -> Option<Finding> {
    let (_, first) = errors.values().next()?;
    let object = match node.as_str() {
        "" => ObjectRef::new("", "Component", "", part),
        node => ObjectRef::new("v1", "Node", "", node),
    };
    let title = match errors.len() {
        1 => format!("logs a new error since the upgrade to {release}: {first}"),
        kinds => format!("logs {kinds} new kinds of errors since the upgrade to {release}"),
    };

    let mut finding = Finding::new(codes::UPGRADE_NEW_ERRORS, Outcome::Warn, object, title)
        .because(
            "the errors continued after the step had finished, so the restart alone does not explain them",
        )
        .remedy("find the cause of these errors before you continue the upgrade");
    for (count, line) in errors.into_values().take(SHOWN_MAX) {
        finding = finding.evidence(Evidence::new(report::plural(count, "time"), line));
    }
    Some(finding)
}

/// Returns the logs that steps affect. A node that is gone has none.
pub(super) fn sources(steps: &[PlanStep], view: &View) -> BTreeSet<LogSource> {
    let mut sources = BTreeSet::new();
    for step in steps {
        if let ClusterPart::Nodes(nodes) = &step.part {
            let existing = nodes.iter().filter(|node| view.get("nodes", "", node).is_some());
            sources.extend(existing.map(|node| (step.part.name(), node.clone())));
        } else {
            sources.insert((step.part.name(), String::new()));
        }
    }
    sources
}

/// Returns the repeated warnings about a node, and about those of its pods that are not ready.
fn warning_events(view: &View, node: &str, ignored: &BTreeSet<ObjectRef>) -> LogErrors {
    let mut errors = LogErrors::new();
    let Some(found) = view.get("nodes", "", node) else { return errors };

    let is_unready = |pod: &&Value| !pod.is_ready() && !pod.is_finished() && !pod.is_deleting();
    let pods =
        view.pods_on_node(node).filter(is_unready).map(|pod| (pod.uid(), rules::workload_of(view, pod)));
    let pods = pods
        .filter(|(_, workload)| !ignored.contains(workload))
        .map(|(uid, workload)| (uid, workload.to_string()));

    // A kubelet gives the name of its node as the UID.
    let itself = [found.uid(), node].map(|uid| (uid, "the node".to_owned()));

    for (uid, subject) in pods.chain(itself) {
        for event in view.events_about(uid).filter(|event| event["type"] == "Warning") {
            let counts = [&event["count"], &event["deprecatedCount"], &event["series"]["count"]];
            let count = counts.into_iter().map(Value::int).max().unwrap_or_default() as usize;

            let kind = format!("event {} of {subject}", event["reason"].str());
            let line = format!("{kind}: {}", event["message"].as_str().unwrap_or(event["note"].str()));
            if count > 1 {
                errors.insert(kind, (count, line));
            }
        }
    }
    errors
}

pub(super) async fn read_all<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    sources: &BTreeSet<LogSource>,
) -> Result<BTreeMap<LogSource, LogErrors>, UpgradeError> {
    let mut logs = BTreeMap::new();
    for source in sources {
        logs.insert(source.clone(), read(cluster, plan, source.0, &source.1).await?);
    }
    Ok(logs)
}

async fn read<C: LiveClient>(
    cluster: &C,
    plan: &Plan,
    part: &str,
    node: &str,
) -> Result<LogErrors, UpgradeError> {
    let Some(command) = &plan.logs else { return Ok(LogErrors::new()) };
    let text = cluster.run_command(command, &[("PART", part), ("NODE", node)]).await;
    let text = text.map_err(|source| UpgradeError::KnownLogErrors {
        part: part.to_owned(),
        node: node.to_owned(),
        source,
    })?;
    let mut errors = LogErrors::new();
    for line in text.lines() {
        if let Some(kind) = kind_of(line) {
            errors.entry(kind).or_insert((0, line.trim().to_owned())).0 += 1;
        }
    }
    Ok(errors)
}

/// Returns the kind of error in a log line, if any: its redacted message with each number replaced by `#`.
fn kind_of(line: &str) -> Option<String> {
    let message = klog_error(line).or_else(|| {
        const WORDS: [&str; 6] =
            ["level=error", "level=fatal", "\"level\":\"error\"", "panic: ", " ERROR ", " FATAL "];
        WORDS.iter().find_map(|word| line.find(word)).map(|at| &line[at..])
    })?;
    // In a structured log line the first quoted string is the message, and the others are its arguments.
    let message = message.split('"').nth(1).filter(|_| message.starts_with('"')).unwrap_or(message);
    let mut kind = String::new();
    for character in redact::free_text(message).chars().take(CHARACTERS_MAX) {
        match character {
            '0'..='9' if kind.ends_with('#') => {}
            '0'..='9' => kind.push('#'),
            character => kind.push(character),
        }
    }
    Some(kind)
}

/// Returns the message of an error in klog's format: `E0131 09:30:00.000000   1234 file.go:56] message`.
fn klog_error(line: &str) -> Option<&str> {
    let (header, message) = line.split_once("] ")?;
    let mut words = header.split_whitespace();
    let is_error = |word: &str| {
        let digits = word.strip_prefix(['E', 'F']);
        digits.is_some_and(|digits| digits.len() == 4 && digits.bytes().all(|byte| byte.is_ascii_digit()))
    };
    words.any(is_error).then_some(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_lines_are_recognized_and_grouped_by_message() {
        let one = "E1221 21:00:03.104211    1234 pod_workers.go:1324] \"Error syncing pod\" err=\"x\" pod=\"shop/a-1\"";
        let other = "Dec 21 21:07:10 n kubelet[7]: E1221 21:07:10.000001    7 pod_workers.go:1301] \"Error syncing pod\" err=\"y\"";
        assert_eq!(kind_of(one).as_deref(), Some("Error syncing pod"));
        assert_eq!(kind_of(one), kind_of(other));
        let three = "time=3 level=error msg=lost 3";
        let forty = "time=4 level=error msg=lost 40";
        assert_eq!(kind_of(three), kind_of(forty));
        for fine in ["I1221 21:00:03.104211 1 a.go:1] \"Error\" is a word", "W1221 [x] y", "errors: 0", ""] {
            assert_eq!(kind_of(fine), None, "{fine}");
        }
    }
}
