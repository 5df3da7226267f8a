//! Every owner reference points to an existing object.

use super::Scope;
use crate::parameters::Arguments;
use crate::property::rule::{AffectedSubjects, Change, EvaluationPoint, Explanation, Judge, Judgement};
use crate::property::subject::Subject;
use object::{ObjectExt, Text, Value};
use std::collections::{BTreeMap, BTreeSet};
use store::EventKind;

pub(crate) struct NoOrphans {
    scope: Scope,
    /// The uids of all objects.
    existing: BTreeSet<Text>,
    /// The `ownerReferences` of each object that has any, by its UID.
    owners: BTreeMap<Text, Value>,
}

impl NoOrphans {
    pub(crate) fn new(arguments: &Arguments) -> Self {
        Self { scope: Scope::new(arguments), existing: BTreeSet::new(), owners: BTreeMap::new() }
    }

    fn missing<'a>(&'a self, owners: &'a Value) -> impl Iterator<Item = &'a Value> {
        owners.items().iter().filter(|owner| !self.existing.contains(owner["uid"].str()))
    }
}

impl Judge for NoOrphans {
    fn reads(&self) -> &'static [&'static str] {
        &["*"]
    }

    fn forget(&mut self) {
        self.existing.clear();
        self.owners.clear();
    }

    fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        let Some(uid) = change.object["metadata"]["uid"].as_text() else { return };
        let owners = &change.object["metadata"]["ownerReferences"];
        let has_owners = change.present().is_some() && !owners.items().is_empty();
        let is_unchanged = change.kind == EventKind::Updated
            && change.previous.is_some_and(|previous| {
                previous.uid() == &**uid && previous["metadata"]["ownerReferences"] == *owners
            });
        let is_created_or_deleted = !is_unchanged
            && match change.present() {
                Some(_) => self.existing.insert(uid.clone()),
                None => self.existing.remove(uid),
            };
        let had_owners = match (is_unchanged, has_owners) {
            (true, _) => has_owners,
            (false, true) => self.owners.insert(uid.clone(), owners.clone()).is_some(),
            (false, false) => self.owners.remove(uid).is_some(),
        };
        if (had_owners || has_owners) && self.scope.covers(change.object.namespace(), "") {
            touched.add(Subject::of(change.object));
        }
        // Each initial object is already marked by its own change.
        if is_created_or_deleted && !change.initial {
            let owned = change.after.owned_by(uid).map(|(_, object)| object);
            touched.extend(owned.filter(|object| self.scope.covers(object.namespace(), "")).map(Subject::of));
        }
    }

    fn judge(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Judgement {
        let Some(owners) = self.owners.get(&subject.uid) else { return Judgement::Idle };
        Judgement::when(self.missing(owners).next().is_none())
    }

    fn explain(&self, subject: &Subject, _moment: &EvaluationPoint<'_>) -> Explanation {
        let describe = |owner: &Value| format!("{} {}", owner["kind"].str(), owner["name"].str());
        let missing: Vec<String> = self
            .owners
            .get(&subject.uid)
            .into_iter()
            .flat_map(|owners| self.missing(owners))
            .map(describe)
            .collect();
        Explanation {
            observed: format!("its owner {} does not exist", missing.join(", ")),
            allowed: "every owner exists".to_owned(),
            evidence: Vec::new(),
        }
    }
}
