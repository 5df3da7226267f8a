//! Streams container output to clients: logs, attach and exec.
//!
//! A real server proxies these requests to the kubelet. Here it checks that the node is reachable, then
//! returns the output that the scenario or the container's command defines.

use super::driver::RequestDriver;
use super::process::ApiServer;
use super::watcher::FlowWindow;
use crate::behaviour::ExecStub;
use crate::command::Script;
use crate::pod_programs::ContainerCall;
use crate::wire::ServerFrame;
use apiserver::{Channel, ContainerRequest, ContainerStream, LogOptions, WatchEvent};
use object::{GroupResource, ObjectExt, Time, Value};
use sim::{ConnectError, Connection};
use std::rc::Rc;
use std::time::Duration;

/// How often a followed container is polled.
const FOLLOW_POLL: Duration = Duration::from_millis(500);
/// The port used to check that a node is reachable.
const MACHINE_PORT: &str = "kubelet";
/// The shell's result for an unknown command.
const NOT_FOUND: u8 = 127;
/// The result of a command whose container exits first.
const KILLED: u8 = 137;
/// The channel of standard error in `v4.channel.k8s.io`.
const STDERR: i64 = 2;

impl RequestDriver {
    /// Returns whether a node's kubelet responds. A dead node does not refuse connections, so the request
    /// times out.
    pub(super) async fn reaches_node(&self, node: &str) -> bool {
        let ctx = &self.server.ctx;
        let Some(kubelet) = ctx.control().find(&format!("kubelet-{node}")) else { return false };
        while let Err(ConnectError::TimedOut) = ctx.connect(kubelet, MACHINE_PORT).await {}
        ctx.control().is_running(kubelet)
    }
}

/// A stream of output on its way to a client.
struct OutputStream<'a> {
    connection: &'a Connection,
    id: u64,
    window: Rc<FlowWindow>,
}

impl OutputStream<'_> {
    /// Sends a chunk; false once the client is gone.
    async fn send(&self, event: WatchEvent) -> bool {
        self.window.wait().await;
        self.connection.send_wait(ServerFrame::Event { id: self.id, event }, "output").await.is_ok()
    }
}

impl ApiServer {
    /// Streams the requested output of a container to its end.
    pub(super) async fn send_output(
        &self,
        connection: &Connection,
        id: u64,
        call: ContainerRequest,
        window: Rc<FlowWindow>,
    ) {
        let stream = OutputStream { connection, id, window };
        match &call.wants {
            ContainerStream::Log(log) => {
                self.send_log(&stream, &call, log).await;
            }
            ContainerStream::Output => {
                let now = Time::from_nanos(self.ctx.wall());
                let started =
                    call.status(&call.pod)["state"]["running"]["startedAt"].as_time().unwrap_or(now);
                let log = LogOptions {
                    started,
                    follows: true,
                    shows_times: false,
                    since: now,
                    lines_max: usize::MAX,
                    bytes_max: usize::MAX,
                };
                if self.send_log(&stream, &call, &log).await {
                    stream.send(WatchEvent::end(0)).await;
                }
            }
            ContainerStream::Command(words) => self.run_command(&stream, &call, words).await,
        }
        let _ = connection.send(ServerFrame::End { id }, "output-end");
    }

    /// Runs an exec command, if its result is configured or trivial.
    async fn run_command(&self, stream: &OutputStream<'_>, call: &ContainerRequest, words: &[object::Text]) {
        let words: Vec<&str> = words.iter().map(|word| &**word).collect();
        let began = self.ctx.now();
        let now = Time::from_nanos(self.ctx.wall());
        let played = self.run_in_program(call, &words).await;
        let answer =
            played.or_else(|| self.world.behaviours.borrow().answer(&call.pod, call.spec(), &words, now));
        let Some(script) = answer else {
            let message = format!(
                "seaworthy: no program runs in a simulated container, and no scenario says what {:?} answers there \
                 (behaviours, exec)\n",
                words.join(" ")
            );
            if stream.send(WatchEvent::output(Channel::Output, &message)).await {
                stream.send(WatchEvent::end(NOT_FOUND)).await;
            }
            return;
        };
        for (after, text) in &script.output {
            self.ctx.sleep_until(began + *after).await;
            if !stream.send(WatchEvent::output(Channel::Output, text)).await {
                return;
            }
        }
        if !script.stderr.is_empty() {
            let mut event = WatchEvent::output(Channel::Output, &script.stderr);
            event.object.set(&["channel"], STDERR);
            if !stream.send(event).await {
                return;
            }
        }
        match script.lasts {
            Some(lasts) => {
                self.ctx.sleep_until(began + lasts).await;
                stream.send(WatchEvent::end(script.code)).await;
            }
            None => std::future::pending().await,
        }
    }

    /// Returns the result of a command, if the program that plays the container handles it.
    async fn run_in_program(&self, call: &ContainerRequest, words: &[&str]) -> Option<Script> {
        let container = self.world.pod_programs.container(&call.pod, &call.container)?;
        let command = words.iter().map(ToString::to_string).collect();

        let result = match container.call(ContainerCall::Exec { command }).await {
            None => ExecStub { code: KILLED, ..ExecStub::default() },
            Some(reply) if reply.is_unhandled() => return None,
            Some(reply) if reply.is_success() => {
                ExecStub { output: reply.text.into(), ..ExecStub::default() }
            }
            Some(reply) => ExecStub { stderr: reply.text.into(), code: 1, ..ExecStub::default() },
        };
        Some(Script::replying(&result))
    }

    /// Sends a log and, with `follow`, new lines until the container exits; false once the client is gone.
    async fn send_log(&self, stream: &OutputStream<'_>, call: &ContainerRequest, log: &LogOptions) -> bool {
        let lines = match self.active_check_log(&call.pod, call.spec()).await {
            Some(text) => vec![(Duration::ZERO, text)],
            None => self.world.behaviours.borrow().log(&call.pod, call.spec(), log.started),
        };
        let lines = lines
            .iter()
            .flat_map(|(after, text)| text.split_inclusive('\n').map(|line| (log.started + *after, line)));
        let lines: Vec<(Time, &str)> = lines.filter(|(at, _)| *at >= log.since).collect();

        let mut sent = None;
        let mut bytes_left = log.bytes_max;
        loop {
            let pod = self.pod_now(&call.pod).await;
            let ended =
                pod.as_ref().map_or(Some(Time::UNIX_EPOCH), |pod| end_of_run(call.status(pod), log.started));
            let now = Time::from_nanos(self.ctx.wall());
            let written = lines.iter().filter(|(at, _)| *at <= ended.unwrap_or(now)).count();

            // `tailLines` applies only to the existing lines.
            let from = sent.unwrap_or_else(|| written.saturating_sub(log.lines_max));
            let mut text = String::new();
            for (at, line) in &lines[from.min(written)..written] {
                if log.shows_times {
                    text += &format!("{} ", at.rfc3339_nanos());
                }
                text += line;
            }

            text.truncate(text.floor_char_boundary(bytes_left));
            bytes_left -= text.len();
            if !text.is_empty() && !stream.send(WatchEvent::output(Channel::Output, &text)).await {
                return false;
            }
            sent = Some(written.max(from));

            if ended.is_some() || !log.follows || bytes_left == 0 {
                return true;
            }
            self.ctx.sleep(FOLLOW_POLL).await;
            if stream.connection.closed().is_some() {
                return false;
            }
        }
    }

    /// Returns a pod as this server knows it now; `None` if it is gone.
    async fn pod_now(&self, pod: &Value) -> Option<Value> {
        let pods = GroupResource::new("", "pods");
        let state = self.cached(&pods, 0).await.ok()?;
        state.get(&pods, pod.namespace(), pod.name()).filter(|found| found.uid() == pod.uid()).cloned()
    }
}

/// Returns when the container run that began at the given time ended; `None` while it runs.
fn end_of_run(status: &Value, started: Time) -> Option<Time> {
    let began = |run: &Value| run["startedAt"].as_time() == Some(started);
    if began(&status["state"]["running"]) {
        return None;
    }
    let runs = [&status["state"]["terminated"], &status["lastState"]["terminated"]];
    let ended = runs.into_iter().find(|run| began(run)).and_then(|run| run["finishedAt"].as_time());
    Some(ended.unwrap_or(started))
}
