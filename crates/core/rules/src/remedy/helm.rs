//! What Helm has changed, and the revision of a release that undoes it.

use std::fmt;

use object::diff::Step;
use object::{ObjectExt, OrderBy, Value};
use report::Rollback;
use view::View;
use view::managers::{last_manager, writers};

use crate::age::created_at;

#[derive(Clone, Copy)]
pub(super) struct Release<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
}

/// How to undo a rollout of a release's workload.
pub(super) enum WayBack {
    Revision(u64),
    /// The release still has the template that worked.
    OutsideHelm,
    Unknown,
}

impl fmt::Display for Release<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Helm release {}/{}", self.namespace, self.name)
    }
}

impl Release<'_> {
    pub(super) fn command(self, verb: &str) -> String {
        format!("helm -n {} {verb} {}", redact::shell_word(self.namespace), redact::name_argument(self.name))
    }

    /// A release and its workloads number their revisions separately, so only the times connect them. Helm creates the Secret of a
    /// revision before it changes anything.
    pub(super) fn way_back(self, view: &View, rollback: &Rollback) -> WayBack {
        if rollback.changed_by.as_deref().is_some_and(is_kubectl) {
            return WayBack::OutsideHelm;
        }
        let Some(period) = &rollback.period else { return WayBack::Unknown };

        let mut history: Vec<&Value> = view.list_in("secrets", self.namespace).collect();
        history.retain(|secret| {
            secret.label("owner") == Some("helm")
                && secret.label("name") == Some(self.name)
                && created_at(secret).is_some_and(|created| created <= period.end)
        });
        history.order_by_key(|secret| number(secret));

        let Some(breaking) = history.pop() else { return WayBack::Unknown };
        if created_at(breaking) <= Some(period.start) {
            return WayBack::OutsideHelm;
        }

        let working =
            history.iter().rfind(|secret| matches!(secret.label("status"), Some("superseded" | "deployed")));
        working.and_then(|secret| number(secret)).map_or(WayBack::Unknown, WayBack::Revision)
    }
}

fn number(secret: &Value) -> Option<u64> {
    secret.label("version")?.parse().ok()
}

pub(super) fn is_kubectl(manager: &str) -> bool {
    manager.starts_with("kubectl")
}

/// Returns whether the field that a patch sets was last changed with kubectl, so that the release is not at fault.
pub(super) fn is_changed_by_hand(object: &Value, patch: &Value) -> bool {
    let mut path = Vec::new();
    let mut rest = patch;

    loop {
        let mut merge_key = None;
        if let Some(item) = rest.items().first() {
            merge_key = ["name", "port"].into_iter().find(|key| item.get(key).is_some());
            path.push(Step::Item { at: 0, known_by: merge_key.map(|key| (key, &item[key])) });
            rest = item;
        }

        let Some((key, value)) = rest.entries().find(|(key, _)| Some(key.as_str()) != merge_key) else {
            break;
        };
        path.push(Step::Field(key.as_str()));
        rest = value;
    }

    match last_manager(object, &path) {
        Some(manager) => is_kubectl(manager.name()),
        // `kubectl scale --replicas=0` leaves the field without a manager.
        None => path.last() == Some(&Step::Field("replicas")) && writers(object).next().is_some(),
    }
}
