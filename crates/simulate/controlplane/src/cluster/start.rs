//! Starts the processes of a new cluster.

use super::{
    Cluster, ClusterConfig, ClusterError, ControllerManager, adopt_node, load, run_scheduler, spawn_agent,
};
use crate::attacher;
use crate::constants::SCHEDULER_PORT;
use crate::controllers;
use crate::dataplane::{DataPlaneConfig, Role};
use crate::etcd;
use crate::feature_gates::FeatureGates;
use crate::kubelet::NodeConfig;
use crate::machinery::Transport;
use crate::program::{Component, ComponentOptions, Hosting, Programs};
use crate::provisioner;
use crate::relay;
use crate::server::{self, ServerConfig};
use crate::world::World;
use object::{CollectMap, ObjectExt, Time, Value};
use schema::KubernetesVersion;
use sim::Sim;
use std::collections::BTreeMap;
use std::rc::Rc;
use store::{Indexes, Store};

impl ClusterConfig {
    fn version_of_server(&self, server: usize) -> KubernetesVersion {
        self.api_versions.get(server).copied().unwrap_or(self.version)
    }
}

impl Cluster {
    pub(crate) fn with_healthy_containers(mut config: ClusterConfig) -> Result<Self, ClusterError> {
        let mut gates = FeatureGates::of(config.version);
        for (name, on) in &config.gates {
            gates.set(name, *on)?;
        }
        let gates = Rc::new(gates);
        check_controller_names(&config)?;

        let world = World::new();
        world.faults.borrow_mut().one_lag_for_all = config.mutants.one_lag_for_all_informers;
        world.work.costs.set(config.costs);
        world.bugs.replace(config.bugs.clone());
        world.records_events.set(config.records_events);

        let sim = Sim::new(config.sim.clone());
        sim.set_world(world.clone());

        let start = Time::from_nanos(config.sim.epoch_unix_ns);
        let count = config.apiservers.max(config.api_versions.len()).max(1);
        let apis: BTreeMap<KubernetesVersion, Rc<apiserver::Server>> = (0..count)
            .map(|server| config.version_of_server(server))
            .map(|version| {
                (version, Rc::new(apiserver::Server::new(version).with_options(config.api.clone())))
            })
            .collect_map();

        let mut known_nodes: Vec<Value> = Vec::new();
        if config.nodes_rest {
            world.idle.allow();
        }
        if config.state.is_none() {
            world.taken_over_at.set(start);
        }
        if let Some(state) = config.state.take() {
            known_nodes.extend(state.list("nodes", None).cloned());
            *world.disk.borrow_mut() =
                Store::from_snapshot(state, Indexes::kubernetes(), store::Limits::default());
        }
        let (_, newest) = apis.last_key_value().expect("there is one");
        load(&world, newest, &config.objects, start)?;
        *world.owners_elsewhere.borrow_mut() = std::mem::take(&mut config.owners_elsewhere);

        let servers: Rc<[String]> = (0..count).map(|i| format!("kube-apiserver-{i}")).collect();
        *world.servers.borrow_mut() = servers.to_vec();
        let spare = config.spare_apiserver.then_some((0, crate::SPARE_SERVER));
        let with_spare = servers.iter().map(String::as_str).enumerate().chain(spare);

        // Every trace depends on the order in which the processes are spawned.
        if let Some(real) = config.programs.real_servers() {
            relay::spawn(&sim, &world, real, with_spare.map(|(_, name)| name));
        } else {
            let disk = world.clone();
            let times = config.etcd;
            sim.spawn_process(etcd::NAME, move |ctx| etcd::run(ctx, disk.clone(), times));

            for (i, name) in with_spare {
                let server_config = ServerConfig {
                    gates: gates.clone(),
                    api: apis[&config.version_of_server(i)].clone(),
                    in_flight_max: 600,
                    keeps_past: config.keeps_past,
                    min_request_timeout: config.min_request_timeout,
                };
                let world = world.clone();
                sim.spawn_process(name, move |ctx| server::run(ctx, world.clone(), server_config.clone()));
            }
        }

        let storage = config.storage.clone();
        let has_node_proxies = config.data_plane.node_proxies;
        let mut cluster = Self { sim, world, servers, storage, has_node_proxies, nodes: Vec::new() };
        cluster.spawn_data_plane(&config.data_plane);
        cluster.spawn_storage_drivers(&config);
        for node in nodes_with_kubelets(&config, &known_nodes) {
            cluster.add_node(node);
        }

        let options = component_options(&config);
        cluster.spawn_controller_managers(&config, &gates, &options);
        cluster.spawn_schedulers(&config, &gates, &options);
        cluster.spawn_other_programs(&config.programs, &options)?;

        Ok(cluster)
    }

    fn spawn_data_plane(&self, plane: &DataPlaneConfig) {
        let ingress = (0..plane.ingress_controllers).map(Role::Ingress);
        for role in ingress.chain((0..plane.dns_servers).map(Role::Dns)) {
            spawn_agent(self.sim.control(), &self.world, &self.servers, role);
        }
    }

    fn spawn_storage_drivers(&self, config: &ClusterConfig) {
        if config.provisioner {
            let servers = self.servers.clone();
            let storage = config.storage.clone();
            self.sim.spawn_process(provisioner::NAME, move |ctx| {
                let transport = Transport::new(&ctx, &servers);
                provisioner::run(ctx, transport, storage.clone())
            });
        }

        if config.attacher {
            let servers = self.servers.clone();
            let storage = config.storage.clone();
            self.sim.spawn_process(attacher::NAME, move |ctx| {
                let transport = Transport::new(&ctx, &servers);
                attacher::run(ctx, transport, storage.clone())
            });
        }
    }

    fn spawn_controller_managers(
        &self,
        config: &ClusterConfig,
        gates: &Rc<FeatureGates>,
        options: &ComponentOptions,
    ) {
        for i in 0..config.controller_managers {
            let name = format!("{}-{i}", Component::ControllerManager.name());
            let elect = config.leader_elect || config.controller_managers > 1;
            if let Some(program) = config.programs.of(Component::ControllerManager, &name) {
                let component = Some(Component::ControllerManager);
                let options = ComponentOptions { component, elect, ..options.clone() };
                self.spawn_program(&name, program, options, Hosting::default());
                continue;
            }

            let manager = ControllerManager {
                world: self.world.clone(),
                servers: self.servers.clone(),
                version: config.version,
                gates: gates.clone(),
                wanted: config.controllers.clone(),
                without: config.without_controllers.clone(),
                elect,
                mutants: config.mutants,
                force_detach: config.force_detach,
                root_ca: config.root_ca.clone(),
            };
            self.sim.spawn_process(&name, move |ctx| manager.clone().run(ctx));
        }
    }

    fn spawn_schedulers(&self, config: &ClusterConfig, gates: &Rc<FeatureGates>, options: &ComponentOptions) {
        for i in 0..config.schedulers {
            let servers = self.servers.clone();
            let elect = config.schedulers > 1;
            let name = format!("{}-{i}", Component::Scheduler.name());
            if let Some(program) = config.programs.of(Component::Scheduler, &name) {
                let component = Some(Component::Scheduler);
                let options = ComponentOptions { component, elect, ..options.clone() };
                self.spawn_program(&name, program, options, Hosting::default());
                continue;
            }

            let world = self.world.clone();
            let version = config.version;
            let gates = gates.clone();
            self.sim.spawn_process(&name, move |ctx| {
                let health = world.listen(SCHEDULER_PORT);
                run_scheduler(ctx, servers.clone(), (version, gates.clone()), elect, health)
            });
        }
    }

    /// Starts the programs that do not replace a component, such as operators.
    fn spawn_other_programs(
        &self,
        programs: &Programs,
        options: &ComponentOptions,
    ) -> Result<(), ClusterError> {
        for (name, containers, program) in programs.in_pods() {
            self.world.pod_programs.add(name, containers.clone(), program.clone());
        }

        for (name, program) in programs.others() {
            if self.sim.control().find(name).is_some() {
                return Err(ClusterError::Taken(name.to_owned()));
            }

            let hosting = programs.hosting(name);
            self.world.serving.borrow_mut().insert(name.to_owned(), hosting.service.clone());
            self.spawn_program(name, program.clone(), options.clone(), hosting);
        }
        Ok(())
    }
}

fn check_controller_names(config: &ClusterConfig) -> Result<(), ClusterError> {
    for name in config.controllers.iter().flatten().chain(&config.without_controllers) {
        if !controllers::all().iter().any(|controller| controller.name == name) {
            let known = controllers::all().iter().map(|controller| controller.name).collect();
            return Err(ClusterError::Controller { name: name.clone(), known });
        }
    }
    Ok(())
}

/// Returns the nodes that get a kubelet: the existing ones that are alive, then the configured ones.
fn nodes_with_kubelets(config: &ClusterConfig, known_nodes: &[Value]) -> Vec<NodeConfig> {
    if !config.kubelets {
        return Vec::new();
    }

    let given = config.objects.iter().filter(|o| o.kind() == "Node");
    let is_configured = |node: &Value| config.nodes.iter().any(|configured| *configured.name == *node.name());
    let given = known_nodes.iter().chain(given).filter(|node| !is_configured(node));

    // A node that is unreachable in the dump stays unreachable.
    let is_alive = |node: &&Value| matches!(node.condition("Ready")["status"].str(), "True" | "False");
    given.filter(is_alive).map(adopt_node).chain(config.nodes.iter().cloned()).collect()
}

fn component_options(config: &ClusterConfig) -> ComponentOptions {
    let mut options = ComponentOptions {
        component: None,
        gates: config.gates.clone(),
        elect: false,
        controllers: config.controllers.clone(),
        without_controllers: config.without_controllers.clone(),
        keeps_volumes: !config.force_detach,
    };
    if config.root_ca.is_none() {
        // Without a CA certificate there is nothing to publish, and `--root-ca-file` is not set.
        options.without_controllers.push("root-ca-certificate-publisher-controller".to_owned());
    }
    options
}
