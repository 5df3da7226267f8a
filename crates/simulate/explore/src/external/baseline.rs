//! Two runs without faults, with which all other runs are compared.

use super::difference::{details, effect, mask, redacted};
use super::exchange::checkpoints;
use super::expected::Expected;
use super::names::{Names, Vocabulary};
use super::state::{Identity, State};
use super::varying::Violation;
use super::{Difference, Exchange, Moment, Recording};
use crate::search::Severity;
use crate::search::severity::rate_in_state;
use object::{ObjectExt, Value};
use rules::faultless::{Hides, Mask, VALUE};
use std::collections::{BTreeMap, BTreeSet};

pub struct Baseline {
    pub(super) runs: [Recording; 2],
    pub(super) names: [Names; 2],
    pub(super) vocabulary: Vocabulary,
    pub(super) expected: BTreeMap<Moment, Expected>,
}

impl Baseline {
    pub fn of(runs: [Recording; 2]) -> Self {
        let vocabulary = Vocabulary::of(&runs);
        let names = runs.each_ref().map(|run| Names::of_recording(&vocabulary, run));

        let last = runs.each_ref().map(|run| State::of(&vocabulary, &run.exchanges, &run.last));
        let mut expected = BTreeMap::new();
        expected.insert(Moment::End, Expected::of(last));

        for at in 0..runs[0].checkpoints.len() {
            let states = runs.each_ref().map(|run| {
                let end = checkpoints(&run.exchanges).get(at).copied().unwrap_or(run.exchanges.len());
                Some(State::of(&vocabulary, &run.exchanges[..end], run.checkpoints.get(at)?.as_ref()?))
            });
            if let [Some(one), Some(other)] = states {
                expected.insert(Moment::Checkpoint(at), Expected::of([one, other]));
            }
        }

        Self { runs, names, vocabulary, expected }
    }

    /// Leaves a `KIND` or a `KIND:FIELD` out of all comparisons.
    pub fn add_mask(&mut self, text: &str) {
        let mask = match text.split_once(':') {
            Some((kind, field)) => Mask::field(kind, field),
            None => Mask { kind: text.to_owned(), ..Mask::default() },
        };
        for expected in self.expected.values_mut() {
            expected.masks.push(mask.clone());
        }
    }

    /// Returns the differences that matter in a state. `exchanges` are the requests of its run so far.
    pub fn differences(&self, moment: Moment, exchanges: &[Exchange], objects: &[Value]) -> Vec<Difference> {
        // A test that has stopped before a deletion has left the objects that it would have deleted.
        let skipped = Moment::Checkpoint(checkpoints(exchanges).len());
        let skipped = self.expected.get(&skipped).filter(|_| moment == Moment::End);
        let Some(expected) = skipped.or(self.expected.get(&moment)) else { return Vec::new() };

        let state = State::of(&self.vocabulary, exchanges, objects);
        let all = expected.differences(&state);
        let is_aligned = expected.states.iter().any(|it| it.steps <= state.steps);
        let is_direct = |identity: &Identity| {
            expected.states.iter().chain([&state]).any(|it| it.written.contains(identity))
        };

        let mut reported = BTreeSet::new();
        let mut differences = Vec::new();
        for difference in &all {
            let (severity, _) = rate_in_state(difference, &all);
            if severity == Severity::Harmless {
                continue;
            }

            let identity = Identity::of_mask(&difference.mask);
            let stem = self.vocabulary.stem(&identity.name);
            differences.push(Difference {
                moment,
                severity,
                effect: redact::text(&format!("{} {stem} {}", identity.kind, effect(difference))),
                text: redact::text(&format!("{identity} {}", details(difference))),
                mask: mask(difference),
                is_direct: is_direct(&identity),
                is_aligned,
            });
            reported.insert(identity);
        }

        for Violation { identity, effect, details, mask } in expected.violations(&state) {
            if reported.contains(&identity) {
                continue;
            }

            let stem = self.vocabulary.stem(&identity.name);
            differences.push(Difference {
                moment,
                severity: Severity::WrongState,
                effect: redact::text(&format!("{} {stem} {effect}", identity.kind)),
                text: redact::text(&format!("{identity} {details}")),
                mask,
                is_direct: is_direct(&identity),
                is_aligned,
            });
        }
        differences
    }

    /// Counts the objects that the operator writes and whose fields are compared at some moment.
    pub(super) fn compared_objects(&self) -> usize {
        let mut compared = BTreeSet::new();
        for expected in self.expected.values() {
            let written = expected.states[0].written.iter().filter(|it| !expected.hides(it));
            compared.extend(written.filter(|it| expected.requires(it) && !expected.varying.contains(it)));
        }
        compared.len()
    }

    /// Returns the kinds of the objects in the runs without faults.
    pub fn kinds(&self) -> BTreeSet<&str> {
        self.runs.iter().flat_map(Recording::objects).map(ObjectExt::kind).collect()
    }

    /// Lists the objects for which a missed replacement or update looks like correct behavior.
    pub(super) fn optional_updates(&self) -> Vec<String> {
        let identities: BTreeSet<&Identity> =
            self.expected.values().flat_map(Expected::optional_updates).collect();
        identities.iter().map(|identity| redact::text(&identity.to_string())).collect()
    }

    /// Lists what the comparison leaves out, because the runs without faults do not settle it.
    pub(super) fn ignored(&self) -> Vec<String> {
        let mut ignored = BTreeSet::new();
        for (moment, expected) in &self.expected {
            let is_written = |it: &Identity| expected.states.iter().any(|state| state.written.contains(it));

            let doomed = expected.states.iter().flat_map(|state| &state.doomed);
            for identity in expected.varying.iter().chain(doomed).filter(|it| is_written(it)) {
                ignored.insert(format!("{identity} {moment}"));
            }

            for mask in &expected.masks {
                let identity = Identity::of_mask(mask);
                if let Hides::Field(field) = &mask.hides
                    && is_written(&identity)
                {
                    let path: Vec<&str> =
                        field.0.iter().map(String::as_str).filter(|it| *it != VALUE).collect();
                    ignored.insert(format!("{} of {identity}", redacted(&path.join("."))));
                }
            }

            if expected.is_unsettled() {
                ignored.insert(format!("what follows from pods that were not yet ready {moment}"));
            }
        }
        ignored.iter().map(|text| redact::text(text)).collect()
    }
}
