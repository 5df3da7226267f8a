//! Tracks the HTTP requests and TCP connections to pods on which a program waits. One that hangs causes no error.
//!
//! A program waits from connecting or writing until the peer sends bytes or closes the connection.

use super::{ErrorCause, ProgramError, ProgramErrors};
use crate::world::World;
use object::Text;
use sim::Ctx;
use std::collections::BTreeSet;
use std::time::Duration;

/// A program that closes a connection sooner than this after a write has not timed out.
const TIMEOUT_MIN: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestKey {
    process: Text,
    id: u32,
}

impl RequestKey {
    fn of(ctx: &Ctx, id: u32) -> Self {
        Self { process: Text::from(&*ctx.process_name()), id }
    }
}

#[derive(Clone, Debug)]
pub(super) struct RequestState {
    host: String,
    port: i64,
    is_connected: bool,
    has_written: bool,
    /// `None` while the connection is idle.
    waits_since: Option<Duration>,
    last_received: Option<Duration>,
}

impl RequestState {
    fn cause(&self) -> ErrorCause {
        ErrorCause::Unanswered { host: self.host.clone(), port: self.port, is_connected: self.is_connected }
    }
}

/// What happens to an open request or connection.
#[derive(Clone, Copy, Debug)]
pub enum RequestEvent<'a> {
    Connected,
    Sent(&'a [u8]),
    Received(&'a [u8]),
    /// The program has closed the connection, or only its own direction.
    FinishedWriting,
    /// The peer has responded in full, or has closed its direction.
    Ended,
    /// The program has cancelled it, or it has timed out.
    Abandoned,
}

/// Keeps a request on record until it is dropped, which also happens when the process crashes.
pub struct OpenRequest<'a> {
    world: &'a World,
    key: RequestKey,
}

impl Drop for OpenRequest<'_> {
    fn drop(&mut self) {
        self.world.program_errors.borrow_mut().open.remove(&self.key);
    }
}

impl World {
    /// Records that a program starts to connect. `id` identifies the request among those of its process.
    pub fn open_request(&self, ctx: &Ctx, id: u32, host: &str, port: i64) -> OpenRequest<'_> {
        let key = RequestKey::of(ctx, id);
        let waits_since = Some(ctx.now().elapsed());
        let state = RequestState {
            host: host.to_owned(),
            port,
            is_connected: false,
            has_written: false,
            waits_since,
            last_received: None,
        };

        self.program_errors.borrow_mut().open.insert(key.clone(), state);
        OpenRequest { world: self, key }
    }

    /// Records an event of a request, unless the request is not on record.
    pub fn record_request_event(&self, ctx: &Ctx, id: u32, event: RequestEvent<'_>) {
        self.program_errors.borrow_mut().update_request(ctx, &RequestKey::of(ctx, id), event);
    }
}

impl ProgramErrors {
    /// Returns the requests on which a program is waiting, each as the error that it is if no response comes.
    pub fn unanswered(&self) -> impl Iterator<Item = (ErrorCause, ProgramError)> {
        self.open.iter().filter_map(|(key, request)| {
            let since = request.waits_since?;
            let error = ProgramError {
                process: key.process.clone(),
                detail: "is still unanswered".to_owned(),
                count: 1,
                first: since,
                last: since,
                interval: Duration::ZERO,
                after_guess: None,
            };
            Some((request.cause(), error))
        })
    }

    /// Returns the ports of connections that fell silent after some bytes of a response.
    ///
    /// Without knowing the protocol, a response that stalls looks the same as a connection that is kept for reuse.
    pub fn silent_ports(&self) -> BTreeSet<i64> {
        let idle = self.open.values().filter(|request| request.waits_since.is_none());
        idle.map(|request| request.port).chain(self.closed_in_silence.iter().copied()).collect()
    }

    fn update_request(&mut self, ctx: &Ctx, key: &RequestKey, event: RequestEvent<'_>) {
        let Some(request) = self.open.get_mut(key) else { return };
        let now = ctx.now().elapsed();
        let cause = request.cause();
        let overdue_since = request.waits_since.filter(|since| *since + TIMEOUT_MIN <= now);

        match event {
            // In protocols such as MySQL's, the client now waits for the server's greeting.
            RequestEvent::Connected => {
                request.is_connected = true;
                request.waits_since = Some(now);
                self.remove(&cause);
            }
            RequestEvent::Sent(bytes) if is_http2_control(bytes) => {}
            RequestEvent::Sent(_) => {
                if request.waits_since.is_none() || !request.has_written {
                    request.waits_since = Some(now);
                }
                request.has_written = true;
            }
            RequestEvent::Received(bytes) if request.has_written && is_http2_control(bytes) => {}
            RequestEvent::Received(_) => {
                request.waits_since = None;
                request.last_received = Some(now);
                self.remove(&cause);
            }
            RequestEvent::Ended => {
                self.open.remove(key);
                self.remove(&cause);
            }
            // A program may end its request in this way, and then read the response.
            RequestEvent::FinishedWriting if request.waits_since.is_some() && overdue_since.is_none() => {}
            RequestEvent::FinishedWriting | RequestEvent::Abandoned => {
                if request.waits_since.is_none()
                    && request.last_received.is_some_and(|at| at + TIMEOUT_MIN <= now)
                {
                    self.closed_in_silence.insert(request.port);
                }

                self.open.remove(key);
                let Some(since) = overdue_since else { return };

                self.add(ctx, cause.clone(), "times out");
                self.errors.entry(cause).and_modify(|error| error.first = error.first.min(since));
            }
        }
    }
}

/// Returns whether bytes only manage an HTTP/2 connection (RFC 9113, sections 3.4, 4.1 and 6). They are neither a request
/// nor a response, and often the last that a client writes before its connection is idle.
fn is_http2_control(bytes: &[u8]) -> bool {
    const SETTINGS: u8 = 4;
    const PING: u8 = 6;
    const WINDOW_UPDATE: u8 = 8;

    let mut rest = bytes.strip_prefix(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").unwrap_or(bytes);
    while let [0, 0, length, SETTINGS | PING | WINDOW_UPDATE, _, _, _, _, _, payload @ ..] = rest {
        let Some(next) = payload.get(usize::from(*length)..) else { return false };
        rest = next;
    }
    rest.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http2_acknowledgements_are_not_requests() {
        let settings_ack: &[u8] = &[0, 0, 0, 4, 1, 0, 0, 0, 0];
        let window_update: &[u8] = &[0, 0, 4, 8, 0, 0, 0, 0, 0, 0, 0, 1, 0];
        let headers: &[u8] = &[0, 0, 1, 1, 5, 0, 0, 0, 1, 0x82];

        assert!(is_http2_control(&[settings_ack, window_update].concat()));
        assert!(!is_http2_control(&[settings_ack, headers].concat()));
        assert!(!is_http2_control(&window_update[..11]));
        assert!(!is_http2_control(b"PING\r\n"));
    }
}
