//! Steps: who does what, when, and how often.

use apiserver::Request;
use object::{GroupVersionResource, Value, value};
use std::time::Duration;

/// What one user does at one time.
#[derive(Clone, Debug)]
pub struct Step {
    /// What to call it in messages.
    pub name: String,
    /// The process that does it; the steps of one process come one after the other.
    pub actor: String,
    /// Not before this time.
    pub at: Option<Duration>,
    /// How often it is done; nothing means once.
    pub repeat: Option<Repeat>,
    /// How long it is tried again when the API cannot be reached or is too busy.
    pub patience: Duration,
    /// What is done.
    pub action: Action,
    /// The step is skipped unless this run has created that object.
    pub if_created: Option<Target>,
}

impl Step {
    /// How long a step is retried unless it says otherwise.
    pub const PATIENCE: Duration = Duration::from_secs(60);

    /// Returns a step that the default user does once, after that user's previous step.
    pub fn new(name: impl Into<String>, action: Action) -> Self {
        let (name, actor) = (name.into(), "user".to_owned());
        Self { name, actor, at: None, repeat: None, patience: Self::PATIENCE, action, if_created: None }
    }

    /// Sets the earliest time of the step.
    #[must_use]
    pub fn at(self, at: Duration) -> Self {
        Self { at: Some(at), ..self }
    }
}

/// How often a step is done. The next step of the process does not wait for the repetitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeat {
    /// The pause between two times.
    pub every: Duration,
    /// Not after this time.
    pub until: Duration,
}

/// What a step does.
#[derive(Clone, Debug)]
pub enum Action {
    /// Creates objects.
    Create(Vec<(GroupVersionResource, Value)>),
    /// Applies objects on the server's side, against other managers if need be.
    Apply(Vec<(GroupVersionResource, Value)>),
    /// Sends a request as it is; only programs create this step. It fails with the API server's message alone.
    Send(Box<Request>),
    /// Evicts a pod, as soon as its budgets allow it.
    Evict(Target),
    /// Changes an object by a merge patch. `$(count)` in a text of the patch stands for the number of the repetition.
    Patch {
        /// The object.
        target: Target,
        /// The sub-resource; mostly empty.
        subresource: String,
        /// The patch.
        merge: Value,
    },
    /// Sets one condition of an object's status, and keeps the others.
    SetCondition {
        /// The object.
        target: Target,
        /// The condition, with its `type`.
        condition: Value,
    },
    /// Sets the number of replicas.
    Scale {
        /// The object.
        target: Target,
        /// The number.
        replicas: i64,
    },
    /// Deletes an object; one that is gone is no failure.
    Delete {
        /// The object.
        target: Target,
        /// `Orphan`, `Background` or `Foreground`; nothing for the kind's default.
        propagation: Option<&'static str>,
        /// Seconds of grace; nothing for the object's own.
        grace_s: Option<i64>,
    },
    /// Deletes all objects that a selector matches.
    DeleteAll {
        /// The resource and namespace; the name is empty.
        target: Target,
        /// A label selector.
        selector: String,
    },
    /// Waits until an object is as described.
    WaitFor {
        /// The object.
        target: Target,
        /// What is waited for.
        condition: Condition,
        /// How long at most.
        timeout: Duration,
    },
    /// Asks the server whether it would take an object, and has nothing stored.
    DryRun {
        /// The object.
        object: Box<(GroupVersionResource, Value)>,
        /// What it must say when it refuses; nothing if it must take the object.
        rejection: Option<String>,
    },
    /// Waits for a while.
    Sleep(Duration),
    /// Empties a node, as `kubectl drain --ignore-daemonsets --delete-emptydir-data --force` does.
    Drain {
        /// The node.
        node: String,
        /// How long at most.
        timeout: Duration,
    },
    /// Waits until none of these rules of the catalogue has anything against the cluster.
    Check {
        /// The codes of the rules, or the names of checks.
        rules: Vec<String>,
        /// How long at most.
        timeout: Duration,
    },
    /// Runs a command of the team.
    Run(String),
    /// Has a fault of the scenario begin, by its name.
    Fault(String),
}

impl Action {
    /// Says whether new pods may come to a node.
    pub fn cordon(node: &str, is_cordoned: bool) -> Self {
        let resource = GroupVersionResource::new("", "v1", "nodes");
        let target = Target { resource, namespace: String::new(), name: node.to_owned() };
        let unschedulable = if is_cordoned { value!(true) } else { Value::Null };
        let merge = value!({"spec": {"unschedulable": unschedulable}});
        Self::Patch { target, subresource: String::new(), merge }
    }
}

/// Names an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The resource.
    pub resource: GroupVersionResource,
    /// The namespace; empty for a cluster-scoped one.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl std::fmt::Display for Target {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{} ", self.resource.resource)?;
        match (&*self.namespace, &*self.name) {
            ("", name) => out.write_str(name),
            (namespace, "") => write!(out, "in {namespace}"),
            (namespace, name) => write!(out, "{namespace}/{name}"),
        }
    }
}

/// What a step waits for.
#[derive(Clone, Debug, PartialEq)]
pub enum Condition {
    /// The object exists.
    Exists,
    /// The object is gone.
    Gone,
    /// A condition of its status is True.
    True(String),
    /// The value at a path of fields is this.
    Field(Vec<String>, Value),
    /// The number at a path of fields is at least this.
    AtLeast(Vec<String>, i64),
    /// The value at a path of fields is another than this, which [`crate::record_initial_values`] puts there.
    Changes(Vec<String>, Value),
}

impl std::fmt::Display for Condition {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Exists => out.write_str("there"),
            Self::Gone => out.write_str("gone"),
            Self::True(kind) => out.write_str(kind),
            // Values may be nobody's business.
            Self::Field(path, _) => write!(out, "as wanted in {}", path.join(".")),
            Self::AtLeast(path, minimum) => write!(out, "at least {minimum} in {}", path.join(".")),
            Self::Changes(path, _) => write!(out, "another than before in {}", path.join(".")),
        }
    }
}
