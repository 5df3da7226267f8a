//! Waits for objects to change, with a watch if RBAC allows one and otherwise by polling.

use crate::{BodyStream, Client, RequestError, escape, wait};
use object::Value;
use std::ops::ControlFlow;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The longest wait for an event, because a connection can die silently and a proxy may buffer a watch.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Limits the watches of this process, because each needs a connection. Further waits poll.
static WATCHES: Semaphore = Semaphore::const_new(32);

/// Identifies the object of a wait. `collection` is a path such as `/api/v1/namespaces/shop/pods`.
#[derive(Clone, Debug)]
pub enum Target {
    /// Reading it needs the verb `get`.
    Named { collection: String, name: String },
    /// An object whose name a controller chooses. Reading it needs the verb `list`.
    Labeled { collection: String, selector: String },
}

impl Target {
    /// Returns the object, or `None` if it does not exist.
    pub async fn read(&self, client: &Client) -> Result<Option<Value>, RequestError> {
        match self {
            Self::Named { collection, name } => {
                match client.get(&format!("{collection}/{}", escape(name))).await {
                    Err(error) if error.code() == Some(404) => Ok(None),
                    result => result.map(Some),
                }
            }
            Self::Labeled { .. } => Ok(client.list(&self.list_path()).await?.pop()),
        }
    }

    /// Returns the path that lists all matching objects.
    pub fn list_path(&self) -> String {
        match self {
            Self::Named { collection, name } => {
                format!("{collection}?fieldSelector={}", escape(&format!("metadata.name={name}")))
            }
            Self::Labeled { collection, selector } => {
                format!("{collection}?labelSelector={}", escape(selector))
            }
        }
    }

    /// Like [`wait`], but passes the object to `check` at once and after each change.
    pub async fn wait<T, S>(
        &self,
        client: &Client,
        limit: Duration,
        mut check: impl FnMut(Result<Option<Value>, RequestError>) -> ControlFlow<T, S>,
    ) -> Result<T, S> {
        let began = Instant::now();
        let mut changes = Changes::new(client, self);
        let mut is_first = true;

        let read_and_check = async || {
            if !std::mem::take(&mut is_first) {
                changes.next(limit.saturating_sub(began.elapsed())).await;
            }
            check(self.read(client).await)
        };
        wait(limit, Duration::ZERO, read_and_check).await
    }
}

/// Tells when to read a [`Target`] again.
///
/// Events only end the pause, and the state comes from an ordinary request. So a watch that is forbidden, breaks off or
/// loses events can delay a result, but never change it.
pub struct Changes<'a> {
    client: &'a Client,
    path: String,
    watch: Watch,
}

enum Watch {
    Closed,
    Open { events: Box<BodyStream>, _permit: SemaphorePermit<'static> },
    Refused,
}

impl<'a> Changes<'a> {
    pub fn new(client: &'a Client, target: &Target) -> Self {
        Self { client, path: format!("{}&watch=true", target.list_path()), watch: Watch::Closed }
    }

    /// Returns when the target may have changed, and at the latest after `limit`. This is cancel-safe.
    pub async fn next(&mut self, limit: Duration) {
        let pause = async {
            if !self.await_event().await {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(limit.min(SILENCE_MAX), pause).await.unwrap_or_default();
    }

    /// Returns false if there is no watch to wait for.
    async fn await_event(&mut self) -> bool {
        match &mut self.watch {
            // A new watch counts as an event, because the target may have been deleted just before.
            Watch::Closed => self.watch = self.open().await,
            Watch::Open { events, .. } => {
                if events.next().await.is_none() {
                    self.watch = Watch::Closed;
                }
            }
            Watch::Refused => {}
        }

        matches!(self.watch, Watch::Open { .. })
    }

    async fn open(&self) -> Watch {
        let Ok(permit) = WATCHES.try_acquire() else { return Watch::Closed };

        match self.client.watch(&self.path).await {
            Ok(events) => Watch::Open { events: Box::new(events), _permit: permit },
            Err(error) if error.is_transient() => Watch::Closed,
            Err(_) => Watch::Refused,
        }
    }
}
