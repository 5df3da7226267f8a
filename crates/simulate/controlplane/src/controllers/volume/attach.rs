//! The attach/detach controller: attaches volumes to the nodes whose pods use them, and detaches them from
//! others (`pkg/controller/volume/attachdetach`).
//!
//! Event handlers maintain the desired state, operations maintain the actual state, and a reconciler compares
//! the two. CSI volumes are attached through VolumeAttachments, which the driver's attacher processes. All it
//! knows about nodes comes from their status.

mod actual;
mod csi;
mod desired;
mod operations;
mod reconcile;

use crate::constants::{ATTACH_LIST_PODS_PERIOD, ATTACH_POPULATE_PERIOD};
use crate::controllers::ControllerContext;
use crate::kinds::{ATTACHMENTS, CLAIMS, CSIDRIVERS, CSINODES, NODES, PODS, VOLUMES};
use crate::machinery::{Client, Lister, Notification, ObjectKey, WorkQueue, is_pod_terminal, run_workers};
use crate::scheduler::claim_names;
use crate::volumes::{needs_attach, unique_name};
use actual::{ActualState, AttachState};
use desired::DesiredState;
use object::{ObjectExt, Text, Value};
use operations::Operations;
use sim::sync::Notify;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

/// The Node annotation that puts its volumes under this controller
/// (`volumeutil.ControllerManagedAttachAnnotation`).
pub(crate) const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";

struct Controller {
    context: ControllerContext,
    client: Rc<Client>,
    pods: Lister,
    nodes: Lister,
    claims: Lister,
    volumes: Lister,
    drivers: Lister,
    attachments: Lister,
    desired: RefCell<DesiredState>,
    actual: RefCell<ActualState>,
    /// The volumes and nodes for which the two states may disagree.
    unsettled: RefCell<BTreeSet<(Text, Text)>>,
    /// The scheduled pods whose volumes are not all in the desired state, because the caches lacked something.
    unresolved: RefCell<BTreeSet<ObjectKey>>,
    /// Whether the desired state may have volumes of a pod that is gone, or volumes that need no attachment.
    has_leftovers: Cell<bool>,
    /// With fast paths, the nodes whose VolumeAttachments changed after the last verification, and the number of
    /// CSIDriver changes at that time.
    unverified: RefCell<BTreeSet<Text>>,
    verified_with: Cell<Option<u64>>,
    operations: Rc<Operations>,
    /// Something changed that the reconciler may have to act on.
    changed: Notify,
}

pub(in crate::controllers) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let controller = Rc::new(Controller {
        client: context.client("attachdetach-controller"),
        pods: context.lister(&PODS),
        nodes: context.lister(&NODES),
        claims: context.lister(&CLAIMS),
        volumes: context.lister(&VOLUMES),
        drivers: context.lister(&CSIDRIVERS),
        attachments: context.lister(&ATTACHMENTS),
        desired: RefCell::default(),
        actual: RefCell::default(),
        unsettled: RefCell::default(),
        unresolved: RefCell::default(),
        // The handlers run before all caches have synced.
        has_leftovers: Cell::new(true),
        unverified: RefCell::default(),
        verified_with: Cell::new(None),
        operations: Operations::new(&ctx),
        changed: Notify::named("attach-detach"),
        context,
    });

    let handler = controller.clone();
    controller.pods.informer().handle(move |n| handler.pod_changed(n));
    let handler = controller.clone();
    controller.nodes.informer().handle(move |n| handler.node_changed(n));

    let queue = WorkQueue::new(&ctx, "pvcs");
    let claim_queue = queue.clone();
    controller.claims.informer().handle(move |notification| {
        if !matches!(notification, Notification::Delete(_)) {
            claim_queue.add(ObjectKey::of(notification.object()));
        }
    });

    if controller.context.world.has_fast_paths() {
        let handler = controller.clone();
        controller.attachments.informer().handle(move |notification| {
            handler.unverified.borrow_mut().insert(notification.object().node_name().into());
        });
    }

    let csi_nodes = controller.context.lister(&CSINODES);
    let all = [
        &controller.pods,
        &controller.nodes,
        &controller.claims,
        &controller.volumes,
        &csi_nodes,
        &controller.drivers,
        &controller.attachments,
    ];
    for lister in all {
        lister.informer().wait_for_sync().await;
    }

    // The reconciler compares the two states, so both must be complete before it starts.
    controller.populate_actual();
    controller.populate_desired();
    ctx.spawn("reconciler", controller.clone().reconcile_forever());
    ctx.spawn("populator", controller.clone().populate_forever());
    run_workers(&ctx, &queue, 1, move |key| {
        controller.claim_changed(&key);
        std::future::ready(Ok::<(), String>(()))
    });
    std::future::pending::<()>().await;
}

fn names(list: &Value) -> impl Iterator<Item = Text> {
    list.items().iter().map(|name| Text::from(name.str()))
}

impl Controller {
    // ----- desired state -----

    fn pod_changed(&self, notification: &Notification) {
        let pod = notification.object();
        let is_gone = matches!(notification, Notification::Delete(_));
        if notification.replaced().is_some() {
            self.has_leftovers.set(true);
        }
        let has_volumes = self.process_pod(pod, !is_gone && !is_pod_terminal(pod));
        if has_volumes || !self.context.world.has_fast_paths() {
            self.changed.notify_one();
        }
    }

    /// Adds the volumes of a scheduled pod to the desired state, or removes them (`ProcessPodVolumes`).
    /// Returns whether the pod has a node and PVCs.
    fn process_pod(&self, pod: &Value, is_wanted: bool) -> bool {
        let claims = claim_names(pod).len();
        if claims == 0 || pod.node_name().is_empty() {
            return false;
        }
        let node: Text = pod.node_name().into();
        let volumes = if self.desired.borrow().has_node(&node) { self.volumes_of(pod) } else { Vec::new() };
        let is_resolved = volumes.len() == claims;
        if is_wanted && !is_resolved {
            self.unresolved.borrow_mut().insert(ObjectKey::of(pod));
        } else {
            self.unresolved.borrow_mut().remove(&ObjectKey::of(pod));
            self.has_leftovers.set(self.has_leftovers.get() || !is_resolved);
        }
        for volume in volumes {
            let Some(name) = self.attachable_name(&volume) else { continue };
            let mut desired = self.desired.borrow_mut();
            if is_wanted {
                desired.add(pod, &name, &volume, &node);
            } else {
                desired.remove(pod.uid(), &name, &node);
            }
        }
        true
    }

    /// Returns the unresolved pods, of one namespace or of all.
    fn unresolved_pods(&self, namespace: Option<&str>) -> Vec<Value> {
        let unresolved = self.unresolved.borrow();
        let keys =
            unresolved.iter().filter(|key| namespace.is_none_or(|namespace| *key.namespace == *namespace));
        keys.filter_map(|key| self.pods.get_key(key)).collect()
    }

    /// Returns the volumes of a pod's bound PVCs, as far as the caches show them.
    fn volumes_of(&self, pod: &Value) -> Vec<Value> {
        let find = |name: String| {
            let claim = self.claims.get(pod.namespace(), &name)?;
            if claim.phase() != "Bound" {
                return None;
            }
            let volume = self.volumes.get("", claim["spec"]["volumeName"].str())?;
            (volume["spec"]["claimRef"]["uid"] == claim.uid()).then_some(volume)
        };
        claim_names(pod).into_iter().filter_map(find).collect()
    }

    /// Returns the name of a volume that has to be attached before it is used.
    fn attachable_name(&self, volume: &Value) -> Option<Text> {
        let driver = self.drivers.get("", volume["spec"]["csi"]["driver"].str());
        unique_name(volume).filter(|_| needs_attach(driver.as_ref()))
    }

    /// Reprocesses the pods of a PVC that may have been bound.
    fn claim_changed(&self, key: &ObjectKey) {
        let Some(claim) = self.claims.get_key(key) else { return };
        if claim.phase() != "Bound" || claim["spec"]["volumeName"].str().is_empty() {
            return;
        }
        let pods = if self.context.world.has_fast_paths() {
            self.unresolved_pods(Some(&key.namespace))
        } else {
            self.pods.list_in(&key.namespace)
        };
        for pod in pods {
            if !is_pod_terminal(&pod) && claim_names(&pod).iter().any(|name| **name == *key.name) {
                self.process_pod(&pod, true);
            }
        }
        self.changed.notify_one();
    }

    fn node_changed(&self, notification: &Notification) {
        let node = notification.object();
        let name: Text = node.name().into();
        let is_gone = matches!(notification, Notification::Delete(_));
        if is_gone {
            self.desired.borrow_mut().remove_node(&name);
        } else {
            self.manage(node);
        }
        let mut actual = self.actual.borrow_mut();
        actual.set_in_use(&name, names(&node["status"]["volumesInUse"]));
        if matches!(notification, Notification::Add(_)) {
            // A recreated node may have lost its status.
            actual.report_again(&name);
        }
        self.changed.notify_one();
    }

    fn manage(&self, node: &Value) {
        if node.annotation(MANAGED).is_some() {
            self.desired.borrow_mut().add_node(&node.name().into());
        }
    }

    // ----- at the start -----

    /// Initializes the actual state from node statuses and VolumeAttachments.
    fn populate_actual(&self) {
        for node in self.nodes.list() {
            let name: Text = node.name().into();
            for attached in node["status"]["volumesAttached"].items() {
                // The PV becomes known with a pod that uses it; without one the volume is only detached.
                let volume: Text = attached["name"].str().into();
                self.actual.borrow_mut().mark(&volume, &Value::Null, &name, true);
            }
            self.actual.borrow_mut().set_in_use(&name, names(&node["status"]["volumesInUse"]));
            self.manage(&node);
        }
        for attachment in self.attachments.list() {
            let node: Text = attachment.node_name().into();
            let volume = attachment["spec"]["source"]["persistentVolumeName"].str();
            let Some(volume) = self.volumes.get("", volume) else { continue };
            let Some(name) = self.attachable_name(&volume) else { continue };
            // A VolumeAttachment that no node status shows is left over: it is attached again, or detached.
            if self.actual.borrow().state(&name, &node) == AttachState::Detached {
                self.actual.borrow_mut().mark(&name, &volume, &node, false);
            }
        }
    }

    fn populate_desired(&self) {
        let pods = if self.context.world.has_fast_paths() {
            // The handler has seen every pod.
            let uses = self.desired.borrow().uses();
            let users = uses.iter().filter_map(|used| self.pods.get(used.pod.namespace(), used.pod.name()));
            users.chain(self.unresolved_pods(None)).collect()
        } else {
            self.pods.list()
        };
        for pod in pods {
            self.process_pod(&pod, !is_pod_terminal(&pod));
            let node: Text = pod.node_name().into();
            for volume in self.volumes_of(&pod) {
                let Some(name) = self.attachable_name(&volume) else { continue };
                if self.actual.borrow().state(&name, &node) == AttachState::Attached {
                    self.actual.borrow_mut().mark(&name, &volume, &node, true);
                }
            }
        }
    }

    // ----- what handlers may have missed -----

    /// Removes deleted pods every minute, and rescans all pods every three
    /// (`populator/desired_state_of_world_populator.go`).
    async fn populate_forever(self: Rc<Self>) {
        let ctx = self.context.sim().clone();
        let is_fast = self.context.world.has_fast_paths();
        let mut listed = None;
        // A CSIDriver decides whether volumes are attached at all, so each change needs a full pass.
        let [mut dropped_with, mut listed_with] = [self.drivers.changes(); 2];
        loop {
            let drivers = self.drivers.changes();
            if self.has_leftovers.take() || !is_fast || dropped_with != drivers {
                dropped_with = drivers;
                self.drop_pods_that_are_gone();
            }
            if listed.is_none_or(|at| ctx.now().since(at) >= ATTACH_LIST_PODS_PERIOD) {
                listed = Some(ctx.now());
                let is_partial = is_fast && listed_with == drivers;
                listed_with = drivers;
                let pods = if is_partial { self.unresolved_pods(None) } else { self.pods.list() };
                for pod in pods.iter().filter(|pod| !is_pod_terminal(pod)) {
                    self.process_pod(pod, true);
                }
            }
            self.changed.notify_one();
            self.context.pause(ATTACH_POPULATE_PERIOD).await;
        }
    }

    fn drop_pods_that_are_gone(&self) {
        let uses = self.desired.borrow().uses();
        for used in uses {
            let present = self.pods.get(used.pod.namespace(), used.pod.name());
            let is_live = present.is_some_and(|pod| pod.uid() == used.pod.uid() && !is_pod_terminal(&pod));
            if !is_live || !needs_attach(self.driver_of(&used.volume).as_ref()) {
                self.desired.borrow_mut().remove(used.pod.uid(), &used.volume, &used.node);
            }
        }
    }
}
