//! Starts, probes and stops the users' programs that play a pod's containers (`pkg/kubelet/prober`).

use super::container::{ContainerExit, ContainerState};
use super::worker::PodWorker;
use crate::pod_programs::{ContainerCall, PlayedContainer, PodPrograms};
use object::Value;
use sim::CrashKind;
use std::rc::Rc;
use std::time::Duration;

impl PodWorker {
    /// Applies the exit codes and the readiness of the programs to their containers.
    pub(super) fn read_programs(&self) {
        let now = self.kubelet.ctx.now();
        for played in self.played.borrow().iter() {
            let mut containers = self.containers.borrow_mut();
            let state = containers.iter_mut().find(|it| it.id == played.id).map(|it| &mut it.state);
            let Some(ContainerState::Running { end, ready_at, .. }) = state else { continue };

            let exit = |code| ContainerExit { code, reason: if code == 0 { "Completed" } else { "Error" } };
            *end = played.exit_code.get().map(|code| (now, exit(code)));

            let was_ready = ready_at.is_some_and(|at| at <= now);
            if played.is_ready.get() != was_ready {
                self.touch();
            }
            *ready_at = played.is_ready.get().then(|| ready_at.map_or(now, |at| at.min(now)));
        }
    }

    /// Gives each running container that a program plays a process, and no other container.
    pub(super) fn start_programs(self: &Rc<Self>) {
        let ctx = &self.kubelet.ctx;
        let world = &self.kubelet.world;
        if world.pod_programs.is_empty() {
            return;
        }

        let pod = self.pod();
        let mut running = self.containers.borrow().clone();
        running.retain(|container| matches!(container.state, ContainerState::Running { .. }));
        self.played.borrow_mut().retain(|played| running.iter().any(|container| container.id == played.id));

        for container in running {
            let Some(process) = world.pod_programs.process_of(&pod, &container.name) else { continue };
            if self.played.borrow().iter().any(|played| played.id == container.id) {
                continue;
            }

            // A container outlives a restart of the kubelet.
            let adopted =
                world.pod_programs.container(&pod, &container.name).filter(|it| it.id == container.id);
            let played = adopted.unwrap_or_else(|| {
                let state = world.snapshot();
                let played = PlayedContainer::new(
                    process,
                    container.id,
                    (&pod, &container.spec),
                    &self.address,
                    &state,
                );
                let played = Rc::new(played);
                world.start_pod_program(&ctx.control(), &played);
                played
            });

            self.played.borrow_mut().push(played.clone());
            ctx.spawn("container-probe", self.clone().monitor(played));
        }

        self.read_programs();
    }

    pub(super) fn stop_programs(&self) {
        for played in self.played.take() {
            PodPrograms::stop(&played, &self.kubelet.ctx.control(), CrashKind::Process);
        }
    }

    /// Runs the readiness probe of a container, and wakes the worker when its result changes or the program exits.
    async fn monitor(self: Rc<Self>, played: Rc<PlayedContainer>) {
        let ctx = &self.kubelet.ctx;
        let probe = &played.spec["readinessProbe"];
        let setting =
            |name: &str, default: i64| probe[name].as_i64().unwrap_or(default).max(1).unsigned_abs();

        let mut pause = Duration::from_secs(setting("initialDelaySeconds", 0));
        let mut contradictions = 0;
        while !probe.is_null() && ctx.timeout(pause, played.ended.wait()).await.is_err() {
            pause = Duration::from_secs(setting("periodSeconds", 10));
            let timeout = Duration::from_secs(setting("timeoutSeconds", 1));
            let is_ready = ctx.timeout(timeout, run_probe(&played, probe)).await.unwrap_or(false);

            let threshold =
                if is_ready { setting("successThreshold", 1) } else { setting("failureThreshold", 3) };
            contradictions = if is_ready == played.is_ready.get() { 0 } else { contradictions + 1 };
            if contradictions >= threshold {
                contradictions = 0;
                played.is_ready.set(is_ready);
                self.changed.notify_one();
            }
        }

        played.ended.wait().await;
        self.changed.notify_one();
    }
}

async fn run_probe(played: &PlayedContainer, probe: &Value) -> bool {
    let port = |handler: &Value| {
        let named = played.spec["ports"].items().iter().find(|declared| declared["name"] == handler["port"]);
        u16::try_from(named.map_or(&handler["port"], |declared| &declared["containerPort"]).int())
            .unwrap_or_default()
    };

    if let Some(exec) = probe.get("exec") {
        let command = exec["command"].items().iter().map(|word| word.str().to_owned()).collect();
        // A program need not implement the scripts of the image.
        let reply = played.call(ContainerCall::Exec { command }).await;
        return reply.is_some_and(|reply| reply.is_unhandled() || reply.is_success());
    }

    let call = if let Some(get) = probe.get("httpGet") {
        let scheme = get["scheme"].as_str().unwrap_or("HTTP").to_ascii_lowercase();
        let url = format!(
            "{scheme}://{}:{}/{}",
            played.address,
            port(get),
            get["path"].str().trim_start_matches('/')
        );
        let header = |it: &Value| (it["name"].str().to_owned(), it["value"].str().to_owned());
        ContainerCall::Http {
            port: port(get),
            url,
            headers: get["httpHeaders"].items().iter().map(header).collect(),
        }
    } else {
        ContainerCall::Tcp { port: port(probe.get("grpc").unwrap_or(&probe["tcpSocket"])) }
    };
    played.call(call).await.is_some_and(|reply| reply.is_success())
}
