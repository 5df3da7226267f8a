//! Installs stand-ins in a cluster.

use super::{PROCESS, StandIn, StandIns, autoscaling, controller, leases};
use crate::behaviour::{Behaviour, Behaviours};
use crate::cluster::{Cluster, ClusterConfig};
use crate::edition::Correction;
use crate::machinery::Transport;
use crate::observed_behaviour::infer_behaviours_after_init;
use object::{ObjectExt, Value};
use std::sync::Arc;
use store::Snapshot;

impl StandIns {
    /// Starts the stand-in that creates the PVCs of generic ephemeral volumes, if one of the `new` objects will need it.
    pub fn expect_ephemeral_volumes(&mut self, new: &[Value]) {
        for object in new {
            let spec = &object["spec"];
            let pod_specs =
                [spec, &spec["template"]["spec"], &spec["jobTemplate"]["spec"]["template"]["spec"]];
            let mut volumes = pod_specs.into_iter().flat_map(|spec| spec["volumes"].items());
            if volumes.any(|volume| !volume["ephemeral"].is_null()) {
                self.namespaces.entry(object.namespace().into()).or_default();
            }
        }
    }

    /// Returns how the containers of a copy behave.
    pub(super) fn behaviours(&self, state: &Snapshot) -> Behaviours {
        let running = self.running.iter().map(|target| (target.clone(), Behaviour::default()));
        let mut behaviours = Behaviours::for_copy(self.images.clone());

        // Observed behaviour is matched by image. A completed init container must not make a container with
        // the same image exit, too.
        for (target, behaviour) in running.chain(infer_behaviours_after_init(state.list("pods", None))) {
            behaviours.add(target, behaviour);
        }
        behaviours
    }

    /// Adapts the configuration of the cluster that the stand-ins will run in.
    pub fn configure(&self, config: &mut ClusterConfig) {
        config.api.assumes_service_accounts |= self.assumes_service_accounts;
        config.storage.installed.extend(self.drivers.iter().cloned());
        if !config.programs.is_empty() && !self.unlisted_nodes.is_empty() {
            // The real controller would delete the pods of these nodes.
            config.without_controllers.push("pod-garbage-collector-controller".to_owned());
        }
        if !config.programs.is_empty() && self.used.contains_key(&StandIn::Metrics) {
            // The real controller cannot be given the metrics of the dump; without it, HPAs keep their status.
            config.without_controllers.push("horizontal-pod-autoscaler-controller".to_owned());
        }
    }
}

impl Cluster {
    /// Starts the stand-ins of a copy, before the simulation runs.
    ///
    /// # Panics
    /// If the cluster already has stand-ins.
    pub fn start_stand_ins(&self, stand_ins: Arc<StandIns>) {
        self.world.stand_ins.set(stand_ins.clone()).expect("a cluster has one set of stand-ins");
        self.world.behaviours.replace(stand_ins.behaviours(&self.world.snapshot()));
        let servers: std::rc::Rc<[String]> = self.servers().into();
        if stand_ins.is_served() && stand_ins.used.contains_key(&StandIn::LeaseHolder) {
            let servers = servers.clone();
            let stand_ins = stand_ins.clone();
            self.sim.spawn_process(leases::PROCESS, move |ctx| {
                let transport = Transport::new(&ctx, &servers);
                leases::renew(ctx, transport, stand_ins.clone())
            });
        }
        if !stand_ins.autoscaling.is_empty() && self.world.edition.applies(Correction::NodeAutoscaler) {
            autoscaling::start(self, &stand_ins);
        }
        if stand_ins.namespaces.is_empty()
            && stand_ins.readiness_gates.is_empty()
            && !stand_ins.used.contains_key(&StandIn::Finalizer)
        {
            return;
        }
        self.sim.spawn_process(PROCESS, move |ctx| {
            let transport = Transport::new(&ctx, &servers);
            controller::run(ctx, transport, stand_ins.clone())
        });
    }
}
