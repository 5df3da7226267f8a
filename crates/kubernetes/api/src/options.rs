//! Request options, the union of `metav1.{Get,List,Create,Update,Patch,Delete}Options`.

use object::{Text, Value};

/// The UID and resourceVersion that an object must have to be deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preconditions {
    pub uid: Option<Text>,
    pub resource_version: Option<Text>,
}

/// The options of all verbs. Each verb uses only its own.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    pub label_selector: Text,
    pub field_selector: Text,
    /// The resourceVersion of a read.
    pub resource_version: Text,
    /// How to interpret [`Options::resource_version`]: `Exact` or `NotOlderThan`.
    pub resource_version_match: Text,
    /// The page size of a list, or 0 for no limit.
    pub limit: usize,
    /// The token for the next page of a list.
    pub continue_token: Text,
    /// The timeout of a watch, in seconds.
    pub timeout_s: Option<u64>,
    pub allow_watch_bookmarks: bool,
    /// Whether a watch starts with all existing objects, followed by a bookmark.
    pub send_initial_events: Option<bool>,
    /// `All` for a dry run.
    pub dry_run: Vec<Text>,
    pub field_manager: Text,
    /// How to handle unknown fields: `Ignore`, `Warn` or `Strict`.
    pub field_validation: Text,
    /// Whether a server-side apply takes ownership of conflicting fields.
    pub force: Option<bool>,
    /// The grace period of a deletion, in seconds.
    pub grace_period_seconds: Option<i64>,
    /// How dependents are deleted: `Orphan`, `Background` or `Foreground`.
    pub propagation_policy: Option<Text>,
    /// The deprecated form of [`Options::propagation_policy`].
    pub orphan_dependents: Option<bool>,
    pub preconditions: Preconditions,
    /// Query parameters that only subresources use, such as `container`.
    pub others: Vec<(Text, Text)>,
}

impl Options {
    pub fn is_dry_run(&self) -> bool {
        !self.dry_run.is_empty()
    }

    /// Returns a query parameter that only subresources use.
    pub fn other(&self, name: &str) -> Option<&str> {
        self.others.iter().find(|(found, _)| &**found == name).map(|(_, text)| &**text)
    }

    /// Overwrites the delete options with those of a `DeleteOptions` body.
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
