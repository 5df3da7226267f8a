//! What is done to a simulated cluster, and when: by its users through the API, or by fate to machines and programs.
//!
//! Nothing here writes a status: what an act leads to is up to controllers and kubelets.

use controlplane::behaviour::{self, Behaviour};
use controlplane::{Cluster, NodeConfig};
use object::{GroupVersionResource, ObjectExt, Value};
use scenario::User;
use schema::Schema;
use sim::CrashKind;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use steps::{Action, StepError, Target};

/// How long a user tries again.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Something that is done.
#[derive(Clone, Debug)]
pub(crate) struct ScheduledAction {
    /// When, since the cluster began.
    pub(crate) at: Duration,
    /// What.
    pub(crate) action: PlannedAction,
}

/// What can be done.
#[derive(Clone, Debug)]
pub(crate) enum PlannedAction {
    /// A user creates objects.
    Create(Vec<Value>),
    /// A user does something else.
    User(Action),
    /// From now on, programs that are started do this.
    Behave { target: behaviour::Target, behaviour: Behaviour },
    /// The machine of a node dies and stays dead.
    LoseMachine { node: String },
    /// The machine that a pod is on dies; its Node is deleted, and another machine takes its place.
    ReplaceMachine { namespace: String, pod: String, next: NodeConfig },
}

impl ScheduledAction {
    /// Lets something be done at a time.
    pub(crate) fn at(at: Duration, action: PlannedAction) -> Self {
        Self { at, action }
    }
}

impl PlannedAction {
    /// Lets a user change an object.
    pub(crate) fn patch(resource: &GroupVersionResource, namespace: &str, name: &str, merge: Value) -> Self {
        let target = Target { resource: resource.clone(), namespace: namespace.into(), name: name.into() };
        Self::User(Action::Patch { target, subresource: String::new(), merge })
    }

    /// Lets a user delete an object.
    pub(crate) fn delete(resource: &GroupVersionResource, namespace: &str, name: &str) -> Self {
        let target = Target { resource: resource.clone(), namespace: namespace.into(), name: name.into() };
        Self::User(Action::Delete { target, propagation: None, grace_s: None })
    }
}

/// Why an action on the demo cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum ActionError {
    #[error("there is no Pod {namespace}/{name}")]
    PodNotFound { namespace: String, name: String },
    #[error("there is no machine {node}")]
    MachineNotFound { node: String },
    #[error(transparent)]
    Step(#[from] StepError),
}

/// Does acts, and remembers what went wrong.
pub(crate) struct ActionRunner {
    failures: Rc<RefCell<Vec<ActionError>>>,
    users: usize,
}

impl ActionRunner {
    pub(crate) fn new() -> Self {
        Self { failures: Rc::default(), users: 0 }
    }

    /// Gives what could not be done.
    pub(crate) fn take_failures(&self) -> Vec<ActionError> {
        self.failures.take()
    }

    /// Does something now.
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

    /// Starts a user that does one thing.
    fn user(&mut self, cluster: &mut Cluster, action: Action) {
        self.users += 1;
        let (failures, action) = (self.failures.clone(), Rc::new(action));
        let world = cluster.world.clone();
        cluster.user(&format!("kubectl-{}", self.users), move |ctx, client| {
            let (failures, action, world) = (failures.clone(), action.clone(), world.clone());
            async move {
                if let Err(failure) =
                    steps::execute(&User::new(ctx, client, world), &action, TIMEOUT, 0).await
                {
                    failures.borrow_mut().push(failure.into());
                }
            }
        });
    }
}

/// Finds the resource of an object.
///
/// # Panics
/// If there is none: the shop's objects are our own.
fn resource_of(schema: &Schema, object: &Value) -> GroupVersionResource {
    let (group, version) = schema::split_api_version(object.api_version());
    let resource = schema.resource_for_kind(group, version, object.kind());
    resource.unwrap_or_else(|| panic!("no kind {}", object.kind())).group_version_resource()
}
