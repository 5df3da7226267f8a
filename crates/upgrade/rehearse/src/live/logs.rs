//! Finds errors in component logs that are new since a step and keep occurring after it.

use super::{LiveClient, UpgradeError};
use crate::{ClusterPart, Plan, PlanStep};
use report::{Code, Evidence, Finding, ObjectRef, Outcome};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of kinds of errors in a finding.
const SHOWN_MAX: usize = 10;
/// The length of the prefix that identifies a kind of error.
const CHARACTERS_MAX: usize = 120;

/// For each kind of error, its count and one complete line.
type LogErrors = BTreeMap<String, (usize, String)>;

/// The kinds of errors that were logged before the upgrade, or have been reported.
pub(super) struct KnownLogErrors(pub(super) BTreeSet<String>);

impl KnownLogErrors {
    /// Reads the logs before the first step.
    pub(super) async fn begin<C: LiveClient>(cluster: &C, plan: &Plan) -> Result<Self, UpgradeError> {
        let mut known = BTreeSet::new();
        let mut parts = BTreeSet::new();
        for step in &plan.steps {
            for (part, node) in log_sources(step) {
                if parts.insert((part, node)) {
                    known.extend(read(cluster, plan, part, node).await?.into_keys());
                }
            }
        }
        Ok(Self(known))
    }

    /// Reads the logs of the components that a step upgrades.
    pub(super) async fn read<C: LiveClient>(
        &self,
        cluster: &C,
        plan: &Plan,
        step: &PlanStep,
    ) -> Result<LogErrors, UpgradeError> {
        let mut errors = LogErrors::new();
        for (part, node) in log_sources(step) {
            for (kind, (count, line)) in read(cluster, plan, part, node).await? {
                errors.entry(kind).or_insert((0, line)).0 += count;
            }
        }
        Ok(errors)
    }

    /// Returns a finding for new errors whose count has grown since `amid`, the logs at the end of the step.
    /// Errors that only occur during the step are ignored.
    pub(super) async fn new_errors<C: LiveClient>(
        &mut self,
        cluster: &C,
        plan: &Plan,
        step: &PlanStep,
        amid: LogErrors,
    ) -> Result<Option<Finding>, UpgradeError> {
        let mut late = self.read(cluster, plan, step).await?;
        late.retain(|kind, (count, _)| {
            !self.0.contains(kind) && amid.get(kind).is_none_or(|(before, _)| before < count)
        });
        self.0.extend(late.keys().cloned());
        let Some((_, first)) = late.values().next().cloned() else { return Ok(None) };
        let object = match &step.part {
            ClusterPart::Nodes(nodes) => {
                ObjectRef::new("v1", "Node", "", nodes.first().map_or("", String::as_str))
            }
            part => ObjectRef::new("", "Component", "", part.name()),
        };
        let title = match late.len() {
            1 => format!("logs a new error since the upgrade to {}: {first}", step.to),
            kinds => format!("logs {kinds} new kinds of errors since the upgrade to {}", step.to),
        };
        let mut finding = Finding::new(Code::UPGRADE_NEW_ERRORS, Outcome::Warn, object, title)
            .because("the errors continued after the step had finished, so the restart alone does not explain them")
            .remedy("find the cause of these errors before you continue the upgrade");
        for (count, line) in late.into_values().take(SHOWN_MAX) {
            finding = finding.evidence(Evidence::new(report::plural(count, "time"), line));
        }
        Ok(Some(finding))
    }
}

/// Returns the `PART` and `NODE` of each log that a step affects.
fn log_sources(step: &PlanStep) -> Vec<(&'static str, &str)> {
    match &step.part {
        ClusterPart::Nodes(nodes) => nodes.iter().map(|node| (step.part.name(), node.as_str())).collect(),
        part => vec![(part.name(), "")],
    }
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
    for character in redact::text(message).chars().take(CHARACTERS_MAX) {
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
