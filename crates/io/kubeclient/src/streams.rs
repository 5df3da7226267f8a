//! Commands in running containers, and what containers write, as `kubectl exec` and `kubectl logs --follow` have them.

use super::server::{Refusal, Sender};
use super::{Connection, list};
use futures::{SinkExt, StreamExt};
use http::Response;
use http_body_util::BodyExt;
use hyper::body::{Bytes, Incoming};
use object::json;
use std::io::{Read, Write};
use tokio_tungstenite::tungstenite::protocol::Message;

/// How much is sent in one message.
const MESSAGE_BYTES: usize = 32 << 10;
/// How much of what a command complains is kept.
const COMPLAINT_BYTES_MAX: usize = 16 << 10;

/// The streams of a command, by the numbers with which their messages begin (`remotecommand` in Kubernetes).
const INPUT: u8 = 0;
const OUTPUT: u8 = 1;
const COMPLAINT: u8 = 2;
const END: u8 = 3;
/// Says that a stream has ended; known to `v5.channel.k8s.io`.
const CLOSE: u8 = 255;

/// A container of a pod.
#[derive(Clone, Copy, Debug)]
pub struct Container<'a> {
    /// The pod's namespace.
    pub namespace: &'a str,
    /// The pod's name.
    pub pod: &'a str,
    /// The container's own name.
    pub name: &'a str,
}

impl Container<'_> {
    fn path(&self, what: &str) -> String {
        let [namespace, pod, name] = [self.namespace, self.pod, self.name].map(list::escape);
        format!("/api/v1/namespaces/{namespace}/pods/{pod}/{what}?container={name}")
    }
}

/// What a container writes or a watch tells, as long as somebody reads it.
pub struct Log {
    /// It ends with its sender.
    _sender: Sender,
    answer: Response<Incoming>,
}

impl Log {
    /// Gives the next bytes, and nothing at the end.
    pub async fn next(&mut self) -> Option<Bytes> {
        loop {
            let frame = self.answer.body_mut().frame().await?.ok()?;
            if let Ok(bytes) = frame.into_data() {
                return Some(bytes);
            }
        }
    }
}

impl Connection {
    /// Begins a watch.
    ///
    /// # Errors
    /// [`Refusal`] when the server refuses, or no answer arrives.
    pub async fn watch(&self, path: &str) -> Result<Log, Refusal> {
        self.0.open_or_refuse(path).await.map(|(sender, answer)| Log { _sender: sender, answer })
    }

    /// Begins to read what a container writes, each line with its time, from a time on; gives nothing where it has not started.
    ///
    /// # Errors
    /// [`Refusal`] when no answer arrives.
    pub async fn follow(&self, container: Container<'_>, since: &str) -> Result<Option<Log>, Refusal> {
        let since =
            if since.is_empty() { String::new() } else { format!("&sinceTime={}", list::escape(since)) };
        let opened =
            self.0.open(&format!("{}&follow=true&timestamps=true{since}", container.path("log"))).await?;
        Ok(opened.map(|(sender, answer)| Log { _sender: sender, answer }))
    }

    /// Runs a command in a container: `input` is read to its end and given to it, and what it writes goes to `output`.
    ///
    /// # Errors
    /// [`Refusal`] when it cannot be run, ends otherwise than with code 0, or one of both ends breaks off: in the words of the command,
    /// if it had any.
    pub async fn exec(
        &self,
        container: Container<'_>,
        words: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), Refusal> {
        let words: String = words.iter().map(|word| format!("&command={}", list::escape(word))).collect();
        let path = format!("{}&stdin=true&stdout=true&stderr=true{words}", container.path("exec"));
        let opening = self.0.open_socket(&path, "v5.channel.k8s.io, v4.channel.k8s.io");
        let opened = tokio::time::timeout(self.0.request_timeout, opening).await;
        let (mut socket, protocol) = opened.unwrap_or_else(|_| Err(self.0.late()))?;
        let lost =
            |error: &dyn std::fmt::Display| Refusal::silence(format!("the connection was lost: {error}"));
        let mut buffer = vec![INPUT; MESSAGE_BYTES];
        loop {
            let length = input.read(&mut buffer[1..]).map_err(|error| lost(&error))?;
            if length == 0 {
                break;
            }
            socket.send(Message::binary(buffer[..=length].to_vec())).await.map_err(|error| lost(&error))?;
        }
        if protocol.starts_with("v5") {
            socket.send(Message::binary(vec![CLOSE, INPUT])).await.map_err(|error| lost(&error))?;
        }
        let mut complaint = Vec::new();
        while let Some(message) = socket.next().await {
            let message = message.map_err(|error| lost(&error))?;
            let Message::Binary(bytes) = message else { continue };
            match bytes.split_first() {
                Some((&OUTPUT, bytes)) => output.write_all(bytes).map_err(|error| lost(&error))?,
                Some((&COMPLAINT, bytes)) => {
                    let left = COMPLAINT_BYTES_MAX.saturating_sub(complaint.len());
                    complaint.extend_from_slice(&bytes[..bytes.len().min(left)]);
                }
                Some((&END, bytes)) => {
                    let status = json::parse(bytes).unwrap_or_default();
                    if status["status"] == "Success" {
                        return Ok(());
                    }
                    let said = String::from_utf8_lossy(&complaint);
                    let said = if said.trim().is_empty() { status["message"].str() } else { said.trim() };
                    return Err(Refusal::silence(said));
                }
                _ => {}
            }
        }
        Err(Refusal::silence("the connection was closed before the command had ended"))
    }
}
