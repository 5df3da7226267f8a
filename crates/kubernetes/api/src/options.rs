//! Request options, the union of `metav1.{Get,List,Create,Update,Patch,Delete}Options`.

use object::{Text, Value};

/// What must hold of an object that is to be deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preconditions {
    /// The uid it must have.
    pub uid: Option<Text>,
    /// The resourceVersion it must have.
    pub resource_version: Option<Text>,
}

/// All options that any verb knows; each verb reads its own.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    /// Which labels the objects of a list or watch must have.
    pub label_selector: Text,
    /// Which fields the objects of a list or watch must have.
    pub field_selector: Text,
    /// The revision that a read asks for.
    pub resource_version: Text,
    /// How [`Options::resource_version`] is meant: `Exact` or `NotOlderThan`.
    pub resource_version_match: Text,
    /// The most objects that a list gives at once; 0 for all.
    pub limit: usize,
    /// The token with which a list goes on.
    pub continue_token: Text,
    /// When a watch ends, in seconds.
    pub timeout_s: Option<u64>,
    /// Whether a watch wants bookmarks.
    pub allow_watch_bookmarks: bool,
    /// Whether a watch begins with all objects and a bookmark after them.
    pub send_initial_events: Option<bool>,
    /// `All` if nothing is to be stored.
    pub dry_run: Vec<Text>,
    /// Who is said to manage the fields written.
    pub field_manager: Text,
    /// What becomes of unknown fields: `Ignore`, `Warn` or `Strict`.
    pub field_validation: Text,
    /// Whether an apply takes fields over from other managers.
    pub force: Option<bool>,
    /// How long a deleted object may take to end, in seconds.
    pub grace_period_seconds: Option<i64>,
    /// What becomes of the dependents of a deleted object: `Orphan`, `Background` or `Foreground`.
    pub propagation_policy: Option<Text>,
    /// The old form of [`Options::propagation_policy`].
    pub orphan_dependents: Option<bool>,
    /// What must hold of an object to be deleted.
    pub preconditions: Preconditions,
    /// What only sub-resources read, such as `container`.
    pub others: Vec<(Text, Text)>,
}

impl Options {
    /// Tells whether nothing is to be stored.
    pub fn is_dry_run(&self) -> bool {
        !self.dry_run.is_empty()
    }

    /// Gives an option that only sub-resources read.
    pub fn other(&self, name: &str) -> Option<&str> {
        self.others.iter().find(|(found, _)| &**found == name).map(|(_, text)| &**text)
    }

    /// Reads a `DeleteOptions` object over the options of the query.
    pub fn read_delete_body(&mut self, body: &Value) {
        let text = |value: &Value| value.as_text().cloned();
        self.grace_period_seconds = body["gracePeriodSeconds"].as_i64();
        self.propagation_policy = text(&body["propagationPolicy"]);
        self.orphan_dependents = body["orphanDependents"].as_bool();
        self.dry_run = body["dryRun"].items().iter().filter_map(text).collect();
        self.preconditions = Preconditions {
            uid: text(&body["preconditions"]["uid"]),
            resource_version: text(&body["preconditions"]["resourceVersion"]),
        };
    }
}
