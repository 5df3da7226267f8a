//! The log of a run: every request, response and watch event.
//!
//! Everything is added to a hash, which is used to compare runs. The newest requests are also kept for
//! reports.

use object::fnv;
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// The number of recent requests that are kept.
const REQUESTS_KEPT_MAX: usize = 400;
/// The number of recent notes that are kept.
const NOTES_KEPT_MAX: usize = 40;

/// A program's request and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// When it was sent, since the run began.
    pub at: Duration,
    /// The program that sent it.
    pub program: String,
    pub method: String,
    /// The path with its query.
    pub target: String,
    /// The outcome, as the program saw it.
    pub answer: Answer,
}

/// The outcome of a request, as the program saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// No response yet.
    Awaited,
    /// A response with this HTTP status.
    Status(u16),
    /// A watch that has delivered this many events.
    Events(u64),
    /// The connection was lost. The request may have been executed.
    Lost,
}

impl fmt::Display for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:>10.3} s  {:<6} {}  ", self.at.as_secs_f64(), self.method, self.target)?;
        match self.answer {
            Answer::Awaited => write!(out, "(no response yet)"),
            Answer::Status(code) => write!(out, "{code}"),
            Answer::Events(1) => write!(out, "1 event"),
            Answer::Events(events) => write!(out, "{events} events"),
            Answer::Lost => write!(out, "connection lost"),
        }
    }
}

/// The log of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Log {
    hash: u64,
    /// The newest requests, numbered without a gap.
    recent: VecDeque<Request>,
    count: u64,
    /// The newest events of other kinds.
    notes: VecDeque<(Duration, String)>,
}

impl Default for Log {
    fn default() -> Self {
        Self { hash: fnv::OFFSET, recent: VecDeque::new(), count: 0, notes: VecDeque::new() }
    }
}

impl Log {
    /// Returns the hash of all requests, responses and events, including their times and bodies.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// Returns the total number of requests.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the newest requests, in the order in which they were sent.
    pub fn recent(&self) -> impl DoubleEndedIterator<Item = &Request> {
        self.recent.iter()
    }

    /// Discards the requests that were kept for reports.
    pub(crate) fn forget(&mut self) {
        self.recent = VecDeque::new();
    }

    /// Returns the timestamped notes about what happened to programs, and about the start and end of faults.
    pub fn notes(&self) -> impl DoubleEndedIterator<Item = (Duration, &str)> {
        self.notes.iter().map(|(at, note)| (*at, note.as_str()))
    }

    /// Records a note. Its text is part of the hash that users may have pinned, so it must not be reworded.
    pub(crate) fn note(&mut self, at: Duration, note: String) {
        self.fold("note", 0, at, note.as_bytes());
        if self.notes.len() == NOTES_KEPT_MAX {
            self.notes.pop_front();
        }
        self.notes.push_back((at, note));
    }

    /// Records a request, and returns its number.
    pub(crate) fn request(&mut self, request: Request, body: &[u8]) -> u64 {
        self.fold("request", self.count, request.at, request.program.as_bytes());
        self.bytes(request.method.as_bytes());
        self.bytes(request.target.as_bytes());
        self.bytes(body);
        if self.recent.len() == REQUESTS_KEPT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(request);
        self.count += 1;
        self.count - 1
    }

    /// Records the response to a request.
    pub(crate) fn answer(&mut self, number: u64, at: Duration, code: u16, is_watch: bool, body: &[u8]) {
        self.fold("answer", number, at, &code.to_le_bytes());
        self.bytes(body);
        self.now(number, |_| if is_watch { Answer::Events(0) } else { Answer::Status(code) });
    }

    /// Records a watch event.
    pub(crate) fn event(&mut self, number: u64, at: Duration, body: &[u8]) {
        self.fold("event", number, at, body);
        self.now(number, |answer| match answer {
            Answer::Events(events) => Answer::Events(events + 1),
            other => other,
        });
    }

    /// Records the end of a watch or the loss of a connection.
    pub(crate) fn end(&mut self, number: u64, at: Duration, is_lost: bool) {
        self.fold(if is_lost { "lost" } else { "end" }, number, at, &[]);
        self.now(number, |answer| if is_lost { Answer::Lost } else { answer });
    }

    fn now(&mut self, number: u64, change: impl Fn(Answer) -> Answer) {
        let oldest = self.count - self.recent.len() as u64;
        let at = number.checked_sub(oldest).and_then(|at| usize::try_from(at).ok());
        if let Some(request) = at.and_then(|at| self.recent.get_mut(at)) {
            request.answer = change(request.answer);
        }
    }

    fn fold(&mut self, what: &str, number: u64, at: Duration, detail: &[u8]) {
        self.bytes(what.as_bytes());
        self.bytes(&number.to_le_bytes());
        self.bytes(&at.as_nanos().to_le_bytes());
        self.bytes(detail);
    }

    /// Hashes bytes followed by their length, so that field boundaries are unambiguous.
    fn bytes(&mut self, bytes: &[u8]) {
        let length = (bytes.len() as u64).to_le_bytes();
        self.hash = fnv::extend(self.hash, bytes.iter().chain(&length));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(target: &str) -> Request {
        Request {
            at: Duration::from_millis(1),
            program: "ship".to_owned(),
            method: "GET".to_owned(),
            target: target.to_owned(),
            answer: Answer::Awaited,
        }
    }

    #[test]
    fn every_field_of_a_request_changes_the_hash() {
        let with = |target: &str, body: &[u8], code| {
            let mut log = Log::default();
            let number = log.request(request(target), body);
            log.answer(number, Duration::from_millis(2), code, false, b"{}");
            log.hash()
        };
        let hashes =
            [with("/a", b"", 200), with("/b", b"", 200), with("/a", b"x", 200), with("/a", b"", 409)];
        for (at, hash) in hashes.iter().enumerate() {
            assert!(!hashes[..at].contains(hash), "{hashes:?}");
        }
        assert_eq!(hashes[0], with("/a", b"", 200));
    }

    #[test]
    fn log_keeps_the_newest_requests_with_their_outcomes() {
        let mut log = Log::default();
        for number in 0..=REQUESTS_KEPT_MAX as u64 {
            assert_eq!(log.request(request("/a"), b""), number);
        }
        log.answer(0, Duration::ZERO, 200, false, b"");
        log.answer(1, Duration::ZERO, 201, false, b"");
        log.end(2, Duration::ZERO, true);
        let kept: Vec<_> = log.recent().take(3).map(|request| request.answer).collect();
        assert_eq!(kept, [Answer::Status(201), Answer::Lost, Answer::Awaited]);
        assert_eq!(log.recent().count(), REQUESTS_KEPT_MAX);
    }
}
