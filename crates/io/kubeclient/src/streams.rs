//! Streaming requests: watches, container logs and `exec`.

use crate::client::{Client, RESPONSE_BYTES_MAX, status_error};
use crate::error::RequestError;
use futures::{SinkExt, StreamExt};
use host::http::{Bytes, StreamingResponse};
use host::url::escape;
use http::header;
use object::json;
use std::io::{Read, Write};
use std::sync::Arc;
use tokio_tungstenite::tungstenite::protocol::Message;

/// The size of one WebSocket message with input.
const MESSAGE_BYTES: usize = 32 << 10;
/// How much of a command's stderr is kept.
const STDERR_BYTES_MAX: usize = 16 << 10;

/// The channel numbers that start each message (`remotecommand` in Kubernetes).
const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const STATUS: u8 = 3;
/// Closes a channel. Only `v5.channel.k8s.io` supports it.
const CLOSE: u8 = 255;

/// A container of a pod.
#[derive(Clone, Copy, Debug)]
pub struct Container<'a> {
    pub namespace: &'a str,
    pub pod: &'a str,
    pub name: &'a str,
}

impl Container<'_> {
    fn path(&self, subresource: &str) -> String {
        let [namespace, pod, name] = [self.namespace, self.pod, self.name].map(escape);
        format!("/api/v1/namespaces/{namespace}/pods/{pod}/{subresource}?container={name}")
    }
}

/// The body of a watch or of a followed log. Dropping it closes the connection.
pub struct BodyStream(StreamingResponse);

impl BodyStream {
    /// Returns the next bytes, or `None` when the stream ends or breaks. This is cancel-safe.
    pub async fn next(&mut self) -> Option<Bytes> {
        self.0.chunk().await.ok()?
    }
}

impl Client {
    /// Starts a watch. `path` includes the query with `watch=true`.
    pub async fn watch(&self, path: &str) -> Result<BodyStream, RequestError> {
        let mut response = self.open_stream(path).await?;
        if response.status.is_success() {
            return Ok(BodyStream(response));
        }
        let body = response.read(RESPONSE_BYTES_MAX).await?;
        Err(status_error(response.status, &body, None, None))
    }

    /// Starts a streaming GET request. Returns `None` if the server responds with an error or compresses the body.
    pub async fn try_stream(&self, path: &str) -> Result<Option<BodyStream>, RequestError> {
        let response = self.open_stream(path).await?;
        let is_usable =
            response.status.is_success() && !response.headers.contains_key(header::CONTENT_ENCODING);
        Ok(is_usable.then_some(BodyStream(response)))
    }

    /// Reads a response that is not JSON, such as `/metrics`.
    pub async fn get_text(&self, path: &str, bytes_max: usize) -> Result<String, RequestError> {
        let mut response = self.open_stream(path).await?;
        let body = self.within_timeout(async { Ok(response.read(bytes_max).await?) }).await?;
        self.count_bytes(&body);
        if !response.status.is_success() {
            return Err(status_error(response.status, &body, None, None));
        }
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// Reads the whole log of a container.
    pub async fn log(&self, container: Container<'_>) -> Result<String, RequestError> {
        let path = container.path("log");
        match self.try_stream(&path).await? {
            Some(mut log) => Ok(String::from_utf8_lossy(&log.0.read(RESPONSE_BYTES_MAX).await?).into_owned()),
            // An ordinary request renews credentials, follows redirects and reports the server's error.
            None => self.get(&path).await.map(|response| response.to_string()),
        }
    }

    /// Reads the last lines of a container's log, or of that of its previous run, with timestamps.
    pub async fn tail(
        &self,
        container: Container<'_>,
        is_previous: bool,
        lines: usize,
        bytes_max: usize,
    ) -> Result<String, RequestError> {
        let options =
            format!("previous={is_previous}&timestamps=true&tailLines={lines}&limitBytes={bytes_max}");

        // A kubelet may send a little more than `limitBytes`.
        self.get_text(&format!("{}&{options}", container.path("log")), 2 * bytes_max).await
    }

    /// Follows a container's log with timestamps, from `since` (RFC 3339) unless that is empty. Returns `None` if the
    /// container has not started.
    pub async fn follow(
        &self,
        container: Container<'_>,
        since: &str,
    ) -> Result<Option<BodyStream>, RequestError> {
        let since = if since.is_empty() { String::new() } else { format!("&sinceTime={}", escape(since)) };
        self.try_stream(&format!("{}&follow=true&timestamps=true{since}", container.path("log"))).await
    }

    /// Runs a command in a container. All of `input` is sent first, and then the command's stdout is copied to `output`.
    ///
    /// # Errors
    /// [`RequestError::CommandFailed`] if the command exits with a code other than 0.
    pub async fn exec(
        &self,
        container: Container<'_>,
        command: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), RequestError> {
        let command: String = command.iter().map(|word| format!("&command={}", escape(word))).collect();
        let path = format!("{}&stdin=true&stdout=true&stderr=true{command}", container.path("exec"));
        let opening = self.open_websocket(&path, "v5.channel.k8s.io, v4.channel.k8s.io");
        let (mut socket, protocol) = self.within_timeout(opening).await?;

        // The first byte of each message is its channel.
        let mut buffer = vec![STDIN; MESSAGE_BYTES];
        loop {
            let length = input.read(&mut buffer[1..]).map_err(interrupted)?;
            if length == 0 {
                break;
            }
            socket.send(Message::binary(buffer[..=length].to_vec())).await.map_err(interrupted)?;
        }
        // Only v5 of the protocol can close stdin without closing the connection.
        if protocol.starts_with("v5") {
            socket.send(Message::binary(vec![CLOSE, STDIN])).await.map_err(interrupted)?;
        }

        let mut stderr = Vec::new();
        while let Some(message) = socket.next().await {
            let message = message.map_err(interrupted)?;
            let Message::Binary(bytes) = message else { continue };
            match bytes.split_first() {
                Some((&STDOUT, bytes)) => output.write_all(bytes).map_err(interrupted)?,
                Some((&STDERR, bytes)) => {
                    let left = STDERR_BYTES_MAX.saturating_sub(stderr.len());
                    stderr.extend_from_slice(&bytes[..bytes.len().min(left)]);
                }
                Some((&STATUS, bytes)) => {
                    let status = json::parse(bytes).unwrap_or_default();
                    if status["status"] == "Success" {
                        return Ok(());
                    }
                    let stderr = String::from_utf8_lossy(&stderr);
                    let message =
                        if stderr.trim().is_empty() { status["message"].str() } else { stderr.trim() };
                    return Err(RequestError::CommandFailed { message: message.to_owned() });
                }
                _ => {}
            }
        }

        Err(RequestError::ExecClosed)
    }
}

fn interrupted(error: impl std::error::Error + Send + Sync + 'static) -> RequestError {
    RequestError::ExecInterrupted(Arc::new(error))
}
