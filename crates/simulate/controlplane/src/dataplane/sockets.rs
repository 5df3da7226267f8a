//! The containers that listen on each pod address. Kubelets maintain this as they start and stop containers.

use crate::hashed::Map;
use crate::machinery::ObjectKey;
use object::{Text, Value};
use sim::Instant;

/// A running container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListeningContainer {
    pub container: Text,
    /// The ports it declares; one that declares none is taken to listen on all.
    pub ports: Vec<i64>,
    /// When it starts to accept connections; `None` if it never does.
    pub from: Option<Instant>,
}

impl ListeningContainer {
    /// Describes a container by its entry in the pod's spec.
    pub(crate) fn of(spec: &Value, from: Option<Instant>) -> Self {
        let ports = spec["ports"].items().iter().map(|port| port["containerPort"].int()).collect();
        Self { container: spec["name"].as_text().cloned().unwrap_or_default(), ports, from }
    }
}

/// The pod behind an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Socket {
    pub pod: ObjectKey,
    /// The node the pod runs on.
    pub node: Text,
    /// Its running containers.
    pub listeners: Vec<ListeningContainer>,
}

/// The addresses of all pods that are there.
#[derive(Clone, Debug, Default)]
pub struct Sockets(Map<Text, Socket>);

impl Sockets {
    /// Sets the pod behind an address.
    pub fn put(&mut self, address: &str, socket: Socket) {
        match self.0.get_mut(address) {
            Some(known) => *known = socket,
            None => {
                self.0.insert(address.into(), socket);
            }
        }
    }

    /// Removes the pod behind an address, unless another pod has the address by now.
    pub fn remove(&mut self, address: &str, pod: &ObjectKey) {
        if self.0.get(address).is_some_and(|socket| socket.pod == *pod) {
            self.0.swap_remove(address);
        }
    }

    pub fn get(&self, address: &str) -> Option<&Socket> {
        self.0.get(address)
    }
}
