//! How an operator's run without faults ended, and whether that shows that it did its work.
//!
//! The absence of a known error is not enough, because every operator has its own words for a failure.

use object::diff::Step;
use object::{ObjectExt, Value};
use report::{Gap, GapKind, abbreviate};
use rules::equivalence::is_sign_of_life;
use rules::property::{Kind, Outcome};
use scenario::{Run, Scenario};
use std::collections::{BTreeMap, BTreeSet};
use store::EventKind;

const SAMPLES_SHOWN: usize = 5;
/// The most names of one kind, fields of one status, and characters of one field that are shown.
const NAMES_SHOWN: usize = 4;
const FIELDS_SHOWN: usize = 30;
const CHARS_SHOWN: usize = 200;

/// A custom resource that the operator was given.
#[derive(Default)]
struct Sample {
    /// Its last state before any deletion.
    object: Value,
    is_deleted: bool,
    has_status_from_operator: bool,
}

/// What a run did to the objects.
#[derive(Default)]
struct Objects {
    /// By kind and name.
    samples: BTreeMap<String, Sample>,
    /// The names of the objects that the operator wrote, by kind.
    written: BTreeMap<String, BTreeSet<String>>,
}

/// The end of a run without faults. It is empty if the scenario has no program of the user's.
#[derive(Default)]
pub(crate) struct Ending {
    /// Sentences on the status of each sample, and on what the operator wrote.
    pub(crate) description: Vec<String>,
    /// Why the run may have stopped short of the operator's work, and what would settle that.
    pub(crate) doubt: Option<String>,
    pub(crate) gaps: Vec<Gap>,
}

impl Ending {
    /// Reads a run of a scenario, which `written` has in the syntax of its file.
    pub(super) fn of(run: &Run, scenario: &Scenario, written: &Value) -> Self {
        if scenario.topology.places.is_empty() {
            return Self::default();
        }

        let objects = Objects::of(run, scenario);
        let has_goal = has_reached_goal(run, scenario);
        let is_unproven = |sample: &Sample| {
            sample.has_status_from_operator
                && is_unclear(&sample.object)
                && !has_goal
                && !is_awaited(&sample.object, written)
                && !scenario.accepts_not_ready(&sample.object)
        };

        let unproven = objects.samples.iter().find(|(_, sample)| is_unproven(sample));
        let mut doubt = unproven.map(|(name, sample)| {
            format!(
                "the status of {name} does not show that the operator succeeds without faults; give the operator what it \
                 lacks, and state the expected status under `properties` in the scenario: `- {{rule: holds, kind: \
                 eventually, parameters: {{kind: {}, expression: \"object.status.FIELD == 'VALUE'\"}}}}`",
                sample.object.kind()
            )
        });

        let mut gaps = Vec::new();
        for port in &run.silent_ports {
            let reason = "the connection fell silent, so it was idle or a response stalled";
            gaps.push(Gap::new(GapKind::NotVerified, format!("the responses from port {port}"), reason));
        }

        // A goal, or a status that reports success, shows that the operator did not get stuck there.
        let has_status = objects.samples.values().any(|sample| sample.has_status_from_operator);
        if let Some(port) = run.silent_ports.first().filter(|_| !has_goal && !has_status) {
            doubt = Some(format!(
                "the operator may still wait for the rest of a response from port {port}; state what it must achieve under \
                 `properties` in the scenario, with `rule: holds` and `kind: eventually`"
            ));
        }
        Self { description: objects.describe(), doubt, gaps }
    }
}

impl Objects {
    fn of(run: &Run, scenario: &Scenario) -> Self {
        let mut objects = Self::default();
        let mut created_by_operator = BTreeSet::new();

        for (_, commit) in run.history.iter().flat_map(|history| history.commits()) {
            let is_by_operator = scenario.topology.places.contains_key(&*commit.process());

            for event in commit.events.iter().filter(|event| !is_sign_of_life(&event.object)) {
                let object = &event.object;
                if is_by_operator {
                    objects.written.entry(object.kind().to_owned()).or_default().insert(object.full_name());
                    created_by_operator.extend((event.kind == EventKind::Created).then(|| object.uid()));
                }
                if created_by_operator.contains(object.uid()) || !scenario::is_custom(&commit.after, event) {
                    continue;
                }

                let name = format!("{} {}", object.kind(), object.full_name());
                let sample = objects.samples.entry(name).or_default();
                sample.is_deleted = event.kind == EventKind::Deleted || object.is_deleting();
                if !sample.is_deleted {
                    let changes_status = event.previous.iter().any(|old| old["status"] != object["status"]);
                    sample.has_status_from_operator |= is_by_operator && changes_status;
                    sample.object = object.clone();
                } else if sample.object.is_null() {
                    sample.object = object.clone();
                }
            }
        }
        objects
    }

    fn describe(&self) -> Vec<String> {
        let samples = self.samples.iter().map(|(name, sample)| {
            let verb = if sample.is_deleted { "was deleted" } else { "ended" };
            format!("Without faults, {name} {verb} with {}.", describe_status(&sample.object))
        });
        let mut sentences = report::first_items(samples, SAMPLES_SHOWN);

        let kinds =
            self.written.iter().map(|(kind, names)| format!("{kind} {}", abbreviate(names, NAMES_SHOWN)));
        let kinds: Vec<String> = kinds.collect();
        let written = if kinds.is_empty() { "no object".to_owned() } else { kinds.join("; ") };
        sentences.push(format!("Without faults, the controller wrote {written}."));
        sentences
    }
}

/// Returns whether an object has a status that is not known to mean success. An operator that reports no state at all is
/// judged by its writes.
fn is_unclear(object: &Value) -> bool {
    let status = &object["status"];
    let is_state = |key: &str| key != "observedGeneration";
    let has_state = status.as_str().is_some() || status.entries().any(|(key, _)| is_state(key.as_str()));

    has_state && !rules::reports_success(object)
}

/// Returns whether a condition of the user's came true. An invariant does not count, because it also holds if nothing happens.
fn has_reached_goal(run: &Run, scenario: &Scenario) -> bool {
    scenario.properties.iter().any(|property| {
        let is_own = property.rule == "holds" || scenario.rules.rule(&property.rule).is_some();
        let is_goal = matches!(property.kind, Kind::Eventually { .. } | Kind::Sometimes);

        is_own && is_goal && run.result.verdict(&property.name).is_some_and(|it| it.outcome == Outcome::Held)
    })
}

/// Returns whether a step waits for a state of an object. If that state never comes, the step fails.
fn is_awaited(object: &Value, written: &Value) -> bool {
    written["steps"].items().iter().map(|step| &step["waitFor"]).any(|wait| {
        let names_state = !wait["field"].is_null() || !wait["condition"].is_null();
        names_state && wait["kind"] == object.kind() && wait["name"] == object.name()
    })
}

fn describe_status(object: &Value) -> String {
    let status = redact::field(object, &[Step::Field("status")], &object["status"]);
    if let Some(text) = status.as_str() {
        return format!("the status {}", shortened(text));
    }

    let mut fields = Vec::new();
    for (key, value) in status.entries() {
        let conditions = value.items().iter().filter(|_| key.as_str() == "conditions");
        let conditions: Vec<String> = conditions
            .filter_map(|it| Some(format!("{}={}", it["type"].as_str()?, it["status"].as_str()?)))
            .collect();

        let text =
            if conditions.is_empty() { value.to_string() } else { format!("[{}]", conditions.join(", ")) };
        fields.push(format!("{}: {}", key.as_str(), shortened(&text)));
    }

    if fields.is_empty() {
        "no status".to_owned()
    } else {
        format!("the status {{{}}}", abbreviate(fields, FIELDS_SHOWN))
    }
}

fn shortened(text: &str) -> String {
    let mark = if text.chars().count() > CHARS_SHOWN { "…" } else { "" };
    format!("{text:.CHARS_SHOWN$}{mark}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn widget(status: &str) -> Value {
        object::yaml::parse(&format!("{{apiVersion: example.com/v1, kind: Widget, status: {status}}}"))
            .unwrap()
    }

    #[test]
    fn a_status_is_unclear_unless_it_reports_success_or_no_state() {
        for status in
            ["{stage: error}", "{step: 2}", "stuck", "{conditions: [{type: Parsed, status: 'True'}]}"]
        {
            assert!(is_unclear(&widget(status)), "{status}");
        }
        for status in [
            "null",
            "{observedGeneration: 1}",
            "{phase: Running}",
            "{conditions: [{type: Ready, status: 'True'}]}",
        ] {
            assert!(!is_unclear(&widget(status)), "{status}");
        }
    }

    #[test]
    fn a_status_is_shown_without_secrets() {
        let object =
            widget("{conditions: [{type: Ready, status: 'False'}], password: swordfish, stage: error}");

        assert_eq!(
            describe_status(&object),
            r#"the status {conditions: [Ready=False], password: "*****", stage: "error"}"#
        );
    }
}
