//! What two runs without faults agree on although the values vary: that an object is replaced, and that a field is set,
//! updated or equal to another.

use super::difference::{field_mask, redacted};
use super::expected::{Expected, is_bookkeeping};
use super::fields::{Field, Fields, ITEM};
use super::history::{History, neglected_step};
use super::state::{Identity, State, TIME};
use crate::search::section;
use object::{FieldPath, Value};
use rules::faultless::{Hides, VALUE};
use std::collections::{BTreeMap, BTreeSet};

/// Shorter values may be equal by chance.
const RANDOM_LENGTH_MIN: usize = 8;

/// Its texts follow the name of the object, and have no values.
pub(super) struct Violation {
    pub(super) identity: Identity,
    pub(super) effect: String,
    pub(super) details: String,
    pub(super) mask: String,
}

/// The random values of a field, in all list items and all objects with a generated name.
struct RandomField<'a> {
    identity: &'a Identity,
    path: &'a FieldPath,
    faultless: [BTreeSet<&'a String>; 2],
    with_fault: BTreeSet<&'a String>,
}

impl RandomField<'_> {
    /// Returns whether items that share a value without faults no longer do.
    fn has_split(&self) -> bool {
        let [one, other] = self.faultless.each_ref().map(BTreeSet::len);
        one == other && self.with_fault.len() > one
    }

    /// Returns whether only the runs without faults have copies of these values in the other field.
    fn has_lost_copies_in(&self, other: &Self) -> bool {
        let shared = [0, 1].map(|run| self.faultless[run].intersection(&other.faultless[run]).count());
        let still_shared = self.with_fault.intersection(&other.with_fault).count();

        if shared == self.faultless.each_ref().map(BTreeSet::len) {
            return still_shared < self.with_fault.len();
        }
        shared[0] == shared[1] && still_shared < shared[0]
    }

    fn problem(&self, earlier: &[Self]) -> Option<String> {
        for original in earlier {
            if self.has_lost_copies_in(original) || original.has_lost_copies_in(self) {
                let field = redacted(&original.path.0.join("."));
                return Some(format!("only without faults it equals {field} of {}", original.identity));
            }
        }
        self.has_split().then(|| "its copies are equal only without faults".to_owned())
    }
}

impl Violation {
    fn of_field(identity: &Identity, path: &FieldPath, problem: &str) -> Self {
        Self {
            identity: identity.clone(),
            effect: format!("differs in {}", redacted(&section(path))),
            details: format!("differs in {} ({problem})", redacted(&path.0.join("."))),
            mask: field_mask(&identity.kind, path),
        }
    }

    fn of_survivor(identity: &Identity) -> Self {
        Self {
            identity: identity.clone(),
            effect: "is not replaced".to_owned(),
            details: "is not replaced; without faults, the operator deletes the old one".to_owned(),
            mask: identity.kind.clone(),
        }
    }
}

impl Expected {
    pub(super) fn violations(&self, state: &State) -> Vec<Violation> {
        let mut violations = Vec::new();
        let mut originals = Vec::new();

        for identity in state.present.iter().filter(|it| self.requires(it) && !self.hides(it)) {
            let survived = state.history.survived_step(identity, self.histories());
            if survived.is_some_and(|step| !self.may_miss(state, step)) {
                violations.push(Violation::of_survivor(identity));
            }

            let fields = [state, &self.states[0], &self.states[1]].map(|it| it.fields.get(identity));
            let [Some(own), Some(one), Some(other)] = fields else { continue };

            for (path, [first, second]) in self.varying_fields(identity) {
                let problem = self.problem(state, identity, path, [first, second]);
                violations.extend(problem.map(|problem| Violation::of_field(identity, path, problem)));

                let faultless = [self.random_values(first, second), self.random_values(second, first)];
                let Some(field) = own.filled.get(path).filter(|it| it.count == first.count) else { continue };
                if faultless.iter().any(BTreeSet::is_empty) {
                    continue;
                }

                // Beside random values, a list may hold addresses or times, which are never copies.
                let is_mixed = faultless[0].len() < first.texts.difference(&second.texts).count();
                let is_constant = |text: &String| first.texts.contains(text) && second.texts.contains(text);
                let mut with_fault: BTreeSet<&String> =
                    field.texts.iter().filter(|it| !is_constant(it)).collect();
                with_fault.retain(|text| !is_mixed || self.is_random(text) && !state.is_assigned(text));

                let random = RandomField { identity, path, faultless, with_fault };
                match random.problem(&originals) {
                    Some(problem) => violations.push(Violation::of_field(identity, path, &problem)),
                    None => originals.push(random),
                }
            }

            for map in self.emptied_maps(identity, own, [one, other]) {
                violations.push(Violation::of_field(identity, &map, "it has entries only without faults"));
            }
        }
        violations
    }

    /// Returns the objects that the operator replaces or updates after a step that it may rightly miss.
    pub(super) fn optional_updates(&self) -> Vec<&Identity> {
        let state = &self.states[0];

        let mut identities = Vec::new();
        for identity in state.present.iter().filter(|it| self.requires(it) && !self.hides(it)) {
            let [one, other] = self.histories().map(|history| history.deletions_of(identity));
            let mut steps = Vec::from_iter(neglected_step(&[], [&one, &other]));

            for (path, [first, second]) in self.varying_fields(identity) {
                let step = neglected_step(&[], [&first.changes, &second.changes]);
                steps.extend(
                    step.filter(|step| {
                        path.0[0] != "status" && state.history.older_than(identity, *step) > 0
                    }),
                );
            }

            if steps.into_iter().any(|step| self.may_miss(state, step)) {
                identities.push(identity);
            }
        }
        identities
    }

    fn histories(&self) -> [&History; 2] {
        self.states.each_ref().map(|state| &state.history)
    }

    fn may_miss(&self, state: &State, step: usize) -> bool {
        !state.history.has_reached(step) || self.histories().iter().any(|it| it.may_be_missed(step))
    }

    /// Returns the varying fields of an object that both runs have.
    fn varying_fields(&self, identity: &Identity) -> BTreeMap<&FieldPath, [&Field; 2]> {
        let [one, other] = self.states.each_ref().map(|state| &state.fields[identity].filled);

        let mut fields = BTreeMap::new();
        for (path, first) in one {
            let Some(second) = other.get(path) else { continue };
            let is_varying =
                first.texts != second.texts || first.texts.iter().any(|text| TIME.is_match(text));
            if is_varying && !self.ignores(identity, path) {
                fields.insert(path, [first, second]);
            }
        }
        fields
    }

    /// Says what is wrong if the operator has set or updated a varying field only without faults.
    fn problem(
        &self,
        state: &State,
        identity: &Identity,
        path: &FieldPath,
        [first, second]: [&Field; 2],
    ) -> Option<&'static str> {
        let history = &state.history;
        let is_status = path.0[0] == "status";

        let fields = &state.fields[identity];
        if !fields.lacks(path, self.states.each_ref().map(|it| &it.fields[identity])) {
            let own = fields.filled.get(path).filter(|it| [it.count; 2] == [first.count, second.count])?;
            let step = neglected_step(&own.changes, [&first.changes, &second.changes])?;
            let is_outdated = !self.may_miss(state, step)
                && history.older_than(identity, step) > 0
                && own.changes.iter().all(|it| *it < step);
            return (is_outdated && !is_status).then_some("it is updated only without faults");
        }

        // A time such as `restartedAt` records an update, which an operator that has missed a state may not need.
        let step = *first.changes.last()?.min(second.changes.last()?);
        let is_in_status_list = is_status && is_in_list(path);
        let records_update = !is_in_status_list
            && first.texts.iter().all(|text| may_be_time(text))
            && self.states.iter().all(|it| it.history.older_than(identity, step) > 0);
        let is_needless =
            records_update && (self.may_miss(state, step) || history.older_than(identity, step) == 0);

        let may_be_cleared = is_status && self.is_ahead(state);
        (!is_needless && !may_be_cleared).then_some("it has a value only without faults")
    }

    /// Returns the maps with random keys, and the lists of varying length, that have entries only without faults.
    fn emptied_maps(&self, identity: &Identity, own: &Fields, faultless: [&Fields; 2]) -> Vec<FieldPath> {
        let mut maps = Vec::new();
        for mask in self.masks.iter().filter(|it| Identity::of_mask(it) == *identity) {
            let Hides::Field(masked) = &mask.hides else { continue };
            let map = FieldPath(masked.0.iter().filter(|part| *part != VALUE).cloned().collect());

            let has_entries = |fields: &Fields| fields.filled.keys().any(|path| covers(&mask.hides, path));
            let is_masked_by_user = self
                .masks
                .iter()
                .any(|it| it.name.is_empty() && it.kind == identity.kind && covers(&it.hides, &map));
            if !has_entries(own)
                && faultless.into_iter().all(has_entries)
                && !is_masked_by_user
                && !maps.contains(&map)
            {
                maps.push(map);
            }
        }
        maps
    }

    fn ignores(&self, identity: &Identity, path: &FieldPath) -> bool {
        // A learned mask is about one position or the length of a list, so it says nothing about all items.
        let mut masks = self.masks.iter().filter(|mask| {
            mask.kind == identity.kind
                && (mask.name.is_empty() || !is_in_list(path) && Identity::of_mask(mask) == *identity)
        });

        // With a count as its value, only the name decides, which also excludes the times of attempts.
        masks.any(|mask| covers(&mask.hides, path)) || is_bookkeeping(path, &[Value::Null, "1".into()])
    }

    /// Returns the random values that a field has in one run, but not in the other.
    fn random_values<'a>(&self, one: &'a Field, other: &'a Field) -> BTreeSet<&'a String> {
        one.texts.difference(&other.texts).filter(|text| self.is_random(text)).collect()
    }

    /// Returns whether two fields can have this varying value only if one is a copy.
    fn is_random(&self, text: &str) -> bool {
        text.len() >= RANDOM_LENGTH_MIN
            && !may_be_time(text)
            && !self.states.iter().any(|it| it.is_assigned(text))
    }
}

fn is_in_list(path: &FieldPath) -> bool {
    path.0.iter().any(|part| part == ITEM)
}

/// Also accepts numbers and IPv4 addresses.
fn may_be_time(text: &str) -> bool {
    let is_clock =
        |it: &[u8]| it[2] == b':' && it[5] == b':' && it.iter().filter(|c| c.is_ascii_digit()).count() == 6;

    TIME.is_match(text)
        || text.as_bytes().windows(8).any(is_clock)
        || text.chars().all(|c| c.is_ascii_digit() || ".:+-_/TZ ".contains(c))
}

/// Returns whether a mask hides more of a field than its value.
fn covers(hides: &Hides, path: &FieldPath) -> bool {
    let Hides::Field(mask) = hides else { return false };
    let fits = |(masked, part): (&String, &String)| {
        masked == part
            || masked == "*"
            || masked == VALUE
            || part == ITEM
            || part.contains('=') && masked.parse::<usize>().is_ok()
    };
    mask.0.len() <= path.0.len() && mask.0.iter().zip(&path.0).all(fits)
}
