//! Decides whether a connection to an address succeeds.

use super::DataPlane;
use super::response::Reachability;
use super::sockets::Socket;
use sim::{Control, Instant, ProcessId};

impl DataPlane {
    /// Returns the process that represents the node of a pod address; `None` if no pod has it.
    pub(crate) fn machine(&self, control: &Control, address: &str) -> Option<ProcessId> {
        control.find(&format!("kubelet-{}", self.sockets.get(address)?.node))
    }

    /// Returns the outcome of a connection to an address, as far as the node and the containers determine it.
    pub(crate) fn reach(&self, control: &Control, address: &str, port: i64) -> Reachability {
        let Some(socket) = self.sockets.get(address) else {
            return Reachability::Silent("no pod has this address".to_owned());
        };
        if self.machine(control, address).is_none_or(|machine| control.is_machine_down(machine)) {
            return Reachability::Silent(format!("node {} is down", socket.node));
        }
        reach_socket(socket, port, control.now())
    }
}

fn reach_socket(socket: &Socket, port: i64, now: Instant) -> Reachability {
    let pod = &socket.pod;
    let mut fitting = socket.listeners.iter().filter(|l| l.ports.is_empty() || l.ports.contains(&port));
    if fitting.clone().any(|listener| listener.from.is_some_and(|from| from <= now)) {
        return Reachability::Answers;
    }
    Reachability::Refuses(match fitting.next() {
        Some(listener) => format!("container {} of Pod {pod} does not listen yet", listener.container),
        None => format!("no container of Pod {pod} that runs listens on port {port}"),
    })
}
