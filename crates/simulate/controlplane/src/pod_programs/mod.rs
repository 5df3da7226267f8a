//! Users' programs that play the application in a container, so that an operator has something to talk to.
//!
//! The kubelet starts one process for each matching container, and stops it with the container. The process is named
//! `PROGRAM/NAMESPACE/POD`, and a pod that is created again under the same name gets the same process, so faults can name it.

mod environment;
mod network;

pub use environment::{Directory, expand_variables};
pub use network::{POD_PORT, Segment};

use crate::behaviour::ContainerSelector;
use crate::http_client::HttpClient;
use crate::program::{ComponentOptions, Hosting, Program, ProgramContext};
use crate::world::World;
use environment::Mount;
use object::{ObjectExt, Text, Value};
use sim::sync::{Latch, Notify, oneshot};
use sim::{Control, CrashKind, ProcessId};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The exit code of a process that SIGKILL has ended.
const KILLED: i32 = 137;

/// A program, and the containers that it plays.
type PodProgram = (ContainerSelector, Arc<dyn Program>);

/// The programs of a cluster, the containers that they play, and what they have stored.
#[derive(Default)]
pub struct PodPrograms {
    by_name: RefCell<BTreeMap<String, PodProgram>>,
    /// The latest container of each process.
    containers: RefCell<BTreeMap<String, Rc<PlayedContainer>>>,
    /// The contents of PVs and `emptyDir` volumes, by [`Mount::volume`].
    volumes: RefCell<Directory>,
}

/// One run of a container, from its start to its exit.
pub struct PlayedContainer {
    pub pod: Value,
    /// Its entry in the pod's spec.
    pub spec: Value,
    /// The pod's IP address.
    pub address: String,
    /// The command and its arguments.
    pub args: Vec<String>,
    pub environment: BTreeMap<String, String>,
    /// The files of its ConfigMap and Secret volumes.
    files: Directory,
    mounts: Vec<Mount>,
    pub(crate) process: String,
    pub(crate) id: Text,
    pub(crate) is_ready: Cell<bool>,
    pub(crate) exit_code: Cell<Option<i32>>,
    pub(crate) ended: Latch,
    calls: RefCell<VecDeque<(ContainerCall, oneshot::Sender<ContainerReply>)>>,
    has_calls: Notify,
}

/// What the kubelet asks of a container. These calls do not cross the network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContainerCall {
    Tcp { port: u16 },
    Http { port: u16, url: String, headers: Vec<(String, String)> },
    Exec { command: Vec<String> },
}

/// The result of a [`ContainerCall`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerReply {
    /// An HTTP status code, or 0 if nothing in the program answers the call.
    pub code: u16,
    pub text: String,
}

impl ContainerReply {
    /// Returns whether the program leaves a command to the scenario's rules.
    pub(crate) fn is_unhandled(&self) -> bool {
        matches!(self.code, 0 | 404)
    }

    /// As for an HTTP probe, a redirect is a success.
    pub(crate) fn is_success(&self) -> bool {
        (200..400).contains(&self.code)
    }
}

impl PlayedContainer {
    /// Returns the program's reply; `None` if it exits first.
    pub(crate) async fn call(&self, call: ContainerCall) -> Option<ContainerReply> {
        if self.ended.is_set() {
            return None;
        }

        let (sender, receiver) = oneshot::channel();
        self.calls.borrow_mut().push_back((call, sender));
        self.has_calls.notify_one();
        receiver.await.ok()
    }

    /// Waits for the next call, which the program answers through the sender.
    pub async fn next_call(&self) -> (ContainerCall, oneshot::Sender<ContainerReply>) {
        loop {
            if let Some(call) = self.calls.borrow_mut().pop_front() {
                return call;
            }
            self.has_calls.notified().await;
        }
    }

    /// Records that the program has ended. The first exit code counts.
    pub fn exit(&self, code: i32) {
        self.exit_code.set(self.exit_code.get().or(Some(code)));
        self.calls.take();
        self.ended.set();
    }
}

/// Reports the end of a process that did not exit by itself.
struct KilledOnDrop(Rc<PlayedContainer>);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        self.0.exit(KILLED);
    }
}

impl PodPrograms {
    pub(crate) fn add(&self, name: &str, containers: ContainerSelector, program: Arc<dyn Program>) {
        self.by_name.borrow_mut().insert(name.to_owned(), (containers, program));
    }

    pub fn is_empty(&self) -> bool {
        self.by_name.borrow().is_empty()
    }

    /// Returns the process that plays a container, if any. A program plays only the first container that it matches in a pod.
    pub(crate) fn process_of(&self, pod: &Value, container: &str) -> Option<String> {
        let programs = self.by_name.borrow();
        let (name, _) = programs.iter().find(|(_, (selector, _))| {
            let first = pod["spec"]["containers"].items().iter().find(|spec| selector.covers(pod, spec));
            first.is_some_and(|spec| spec["name"] == container)
        })?;
        Some(format!("{name}/{}", pod.full_name()))
    }

    fn program_of(&self, process: &str) -> Option<Arc<dyn Program>> {
        let (name, pod) = process.split_once('/')?;
        let programs = self.by_name.borrow();
        programs.get(name).filter(|_| pod.contains('/')).map(|(_, program)| program.clone())
    }

    /// Returns whether a name is that of a program in a pod.
    pub fn is_process(&self, name: &str) -> bool {
        self.program_of(name).is_some()
    }

    /// Returns the latest container of each process that has had one.
    pub fn containers(&self) -> Vec<(String, Rc<PlayedContainer>)> {
        self.containers.borrow().clone().into_iter().collect()
    }

    /// Returns the latest run of a pod's container.
    pub(crate) fn container(&self, pod: &Value, name: &str) -> Option<Rc<PlayedContainer>> {
        let process = self.process_of(pod, name)?;
        self.containers.borrow().get(&process).filter(|it| it.pod.uid() == pod.uid()).cloned()
    }

    /// Kills the program of a container, unless it has ended.
    pub(crate) fn stop(container: &PlayedContainer, control: &Control, how: CrashKind) {
        let process = control.find(&container.process).filter(|_| !container.ended.is_set());
        container.exit(KILLED);
        if let Some(process) = process {
            control.crash(process, how);
        }
    }

    /// Stops the programs of a node whose machine has failed. Their peers notice nothing.
    pub fn crash_node(&self, control: &Control, node: &str) {
        for (_, container) in self.containers().iter().filter(|(_, it)| it.pod["spec"]["nodeName"] == node) {
            Self::stop(container, control, CrashKind::Machine);
        }
    }
}

impl World {
    /// Starts the program of a container that the kubelet has started.
    pub(crate) fn start_pod_program(self: &Rc<Self>, control: &Control, container: &Rc<PlayedContainer>) {
        let name = &container.process;
        let previous = self.pod_programs.containers.borrow_mut().insert(name.clone(), container.clone());
        if let Some(previous) = previous {
            PodPrograms::stop(&previous, control, CrashKind::Process);
        }

        match control.find(name) {
            Some(process) => control.restart(process, Duration::ZERO),
            None => drop(self.create_pod_process(control, name)),
        }
    }

    /// Creates the process of a program in a pod, which exits at once unless the pod's container has started. Returns `None`
    /// if the process exists, or if the name is not that of such a process.
    pub fn create_pod_process(self: &Rc<Self>, control: &Control, name: &str) -> Option<ProcessId> {
        let program = self.pod_programs.program_of(name).filter(|_| control.find(name).is_none())?;
        let world = self.clone();

        let process = control.spawn_process(name, move |ctx| {
            let latest = world.pod_programs.containers.borrow().get(&*ctx.process_name()).cloned();
            let guard = latest.filter(|container| !container.ended.is_set()).map(KilledOnDrop);
            let world = world.clone();
            let program = program.clone();

            async move {
                let Some(guard) = guard else { return };
                let client = HttpClient::new(world.servers.borrow().as_slice().into());
                ctx.spawn("http2-connection", client.clone().keep_connected(ctx.clone()));

                let context = ProgramContext {
                    client,
                    world,
                    options: ComponentOptions::default(),
                    hosting: Hosting::default(),
                    container: Some(guard.0.clone()),
                };
                program.run(ctx, context).await;
                drop(guard);
            }
        });

        self.clock.catch_up(control, process);
        Some(process)
    }
}
