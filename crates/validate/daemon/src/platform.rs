//! What the engine needs of the world.

use bytes::Bytes;
use futures::future::LocalBoxFuture;
use futures::stream::LocalBoxStream;
use object::{Time, Value};
use report::Report;
use source::Outgoing;

/// The body of a watch, as it arrives.
pub type Chunks = LocalBoxStream<'static, Bytes>;

/// Why the API server gave nothing.
#[derive(Clone, Debug)]
pub struct Refused {
    /// The status of its answer; 0 if there was none.
    pub code: u16,
    /// Why, in words.
    pub reason: String,
}

/// A run that is to be made.
pub struct Launch {
    /// Its number.
    pub id: i64,
    /// The arguments of `seaworthy`.
    pub command: Vec<String>,
    /// Workflows and templates that the command gets as a file.
    pub workflows: Vec<Value>,
    /// Ends, with the reason, when the run must stop.
    pub stop: LocalBoxFuture<'static, String>,
}

/// A machine, or a simulation.
pub trait Host {
    /// Reads the wall clock, which may jump.
    fn now(&self) -> Time;

    /// Asks the API server once.
    fn get<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Value, Refused>>;

    /// Begins a watch.
    fn watch<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Chunks, Refused>>;

    /// Makes a run. After a restart it is asked again for those that had begun: one that came to its end is not made twice.
    fn run(&self, launch: Launch) -> LocalBoxFuture<'_, Result<Report, String>>;

    /// Says why no run can leave its files now.
    fn has_room(&self) -> Result<(), String>;

    /// Removes what is kept of a run.
    fn forget(&self, id: i64);

    /// Sends a request to another server, and gives the status of the answer.
    fn send(&self, request: Outgoing) -> LocalBoxFuture<'_, Result<u16, String>>;

    /// Writes a line to the log.
    fn say(&self, line: &str);
}
