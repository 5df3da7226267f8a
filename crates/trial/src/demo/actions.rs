//! Timed actions on the demo cluster: API requests of users, and failures of machines and containers.
//!
//! No action writes a status. Controllers and kubelets produce all effects.

use controlplane::behaviour::{self, Behaviour};
use controlplane::{Cluster, NodeConfig};
use object::{GroupVersionResource, ObjectExt, Value};
use scenario::SimulatedUser;
use schema::Schema;
use sim::CrashKind;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use steps::{Action, StepError, Target};

/// How long a user retries a failed request.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct ScheduledAction {
    /// The time since the start of the cluster.
    pub(crate) at: Duration,
    pub(crate) action: PlannedAction,
}

#[derive(Clone, Debug)]
pub(crate) enum PlannedAction {
    /// A user creates objects.
    Create(Vec<Value>),
    /// A user performs any other action.
    User(Action),
    /// Matching containers that start from now on have this behaviour.
    Behave { target: behaviour::ContainerSelector, behaviour: Behaviour },
    /// The machine of a node fails permanently.
    LoseMachine { node: String },
    /// The machine of a pod fails, its Node is deleted, and a new node joins.
    ReplaceMachine { namespace: String, pod: String, next: NodeConfig },
}

impl ScheduledAction {
    pub(crate) fn at(at: Duration, action: PlannedAction) -> Self {
        Self { at, action }
    }
}

impl PlannedAction {
    /// Returns the action that sends a merge patch.
    pub(crate) fn patch(resource: &GroupVersionResource, namespace: &str, name: &str, merge: Value) -> Self {
        let target = Target { resource: resource.clone(), namespace: namespace.into(), name: name.into() };
        Self::User(Action::Patch { target, subresource: String::new(), merge })
    }

    /// Returns the action that deletes an object.
    pub(crate) fn delete(resource: &GroupVersionResource, namespace: &str, name: &str) -> Self {
        let target = Target { resource: resource.clone(), namespace: namespace.into(), name: name.into() };
        Self::User(Action::Delete { target, propagation: None, grace_s: None })
    }
}

/// Why an action on the demo cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum ActionError {
    #[error("Pod {namespace}/{name} not found")]
    PodNotFound { namespace: String, name: String },
    #[error("node {node} not found")]
    MachineNotFound { node: String },
    #[error(transparent)]
    Step(#[from] StepError),
}

/// Runs actions and collects their failures.
pub(crate) struct ActionRunner {
    failures: Rc<RefCell<Vec<ActionError>>>,
    users: usize,
}

impl ActionRunner {
    pub(crate) fn new() -> Self {
        Self { failures: Rc::default(), users: 0 }
    }

    pub(crate) fn take_failures(&self) -> Vec<ActionError> {
        self.failures.take()
    }

    pub(crate) fn run(&mut self, cluster: &mut Cluster, schema: &Schema, action: &PlannedAction) {
        match action {
            PlannedAction::Create(objects) => {
                let places = objects.iter().map(|object| (resource_of(schema, object), object.clone()));
                self.user(cluster, Action::Create(places.collect()));
            }
            PlannedAction::User(action) => self.user(cluster, action.clone()),
            PlannedAction::Behave { target, behaviour } => {
                cluster.world.behaviours.borrow_mut().add(target.clone(), behaviour.clone());
            }
            PlannedAction::LoseMachine { node } => self.lose(cluster, node),
            PlannedAction::ReplaceMachine { namespace, pod, next } => {
                let state = cluster.world.snapshot();
                let Some(pod) = state.get("pods", namespace, pod) else {
                    self.failures
                        .borrow_mut()
                        .push(ActionError::PodNotFound { namespace: namespace.clone(), name: pod.clone() });
                    return;
                };
                let node = pod.node_name().to_owned();
                self.lose(cluster, &node);
                self.run(cluster, schema, &PlannedAction::delete(&controlplane::kinds::NODES, "", &node));
                cluster.add_node(next.clone());
            }
        }
    }

    fn lose(&self, cluster: &Cluster, node: &str) {
        let control = cluster.sim.control();
        match control.find(&format!("kubelet-{node}")) {
            Some(kubelet) => control.crash(kubelet, CrashKind::Machine),
            None => self.failures.borrow_mut().push(ActionError::MachineNotFound { node: node.to_owned() }),
        }
    }

    /// Starts a simulated user that performs one action.
    fn user(&mut self, cluster: &mut Cluster, action: Action) {
        self.users += 1;
        let failures = self.failures.clone();
        let action = Rc::new(action);
        let world = cluster.world.clone();
        cluster.user(&format!("kubectl-{}", self.users), move |ctx, client| {
            let failures = failures.clone();
            let action = action.clone();
            let world = world.clone();
            async move {
                if let Err(failure) =
                    steps::execute(&SimulatedUser::new(ctx, client, world), &action, TIMEOUT, 0).await
                {
                    failures.borrow_mut().push(failure.into());
                }
            }
        });
    }
}

/// Returns the resource of an object. Panics for an unknown kind, which is a bug in the demo's manifests.
fn resource_of(schema: &Schema, object: &Value) -> GroupVersionResource {
    let (group, version) = schema::split_api_version(object.api_version());
    let resource = schema.resource_for_kind(group, version, object.kind());
    resource.unwrap_or_else(|| panic!("no kind {}", object.kind())).group_version_resource()
}
