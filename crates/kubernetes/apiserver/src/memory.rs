//! An in-memory driver for tests, examples and tools that need API semantics without a cluster.
//!
//! It never blocks, and its clock moves only when advanced.

use crate::driver::{CommitError, Driver, ReadAt, ReadError};
use crate::http::HttpResponse;
use crate::http_request::HttpRequest;
use crate::response::Response;
use crate::server::Server;
use api::Request;
use object::{GroupResource, Text, Time, Value};
use std::cell::{Cell, RefCell};
use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use store::{Committed, Snapshot, Store, Transaction};

const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";

/// A driver that owns a store.
///
/// UIDs and name suffixes come from a counter, so the same requests always produce the same objects.
#[derive(Debug)]
pub struct MemoryDriver {
    store: RefCell<Store>,
    now: Cell<Time>,
    drawn: Cell<u64>,
}

impl MemoryDriver {
    /// Creates a driver over an empty store.
    pub fn new(now: Time) -> Self {
        Self::over(Store::new(), now)
    }

    /// Creates a driver over a store.
    pub fn over(store: Store, now: Time) -> Self {
        Self { store: RefCell::new(store), now: Cell::new(now), drawn: Cell::new(0) }
    }

    /// Returns the present state.
    pub fn snapshot(&self) -> Snapshot {
        self.store.borrow().snapshot()
    }

    /// Accesses the store directly, bypassing the server.
    pub fn with_store<T>(&self, look: impl FnOnce(&mut Store) -> T) -> T {
        look(&mut self.store.borrow_mut())
    }

    pub fn advance(&self, duration: Duration) {
        self.now.set(self.now.get() + duration);
    }

    /// Handles a request synchronously.
    pub fn handle(&self, server: &Server, request: Request) -> Response {
        at_once(async {
            let response = server.handle(self, request).await;
            server.tend_definitions(self).await;
            response
        })
    }

    /// Handles an HTTP request synchronously.
    pub fn handle_http(&self, server: &Server, request: HttpRequest) -> HttpResponse {
        at_once(async {
            let response = server.handle_http(self, request).await;
            server.tend_definitions(self).await;
            response
        })
    }

    fn draw(&self) -> u64 {
        self.drawn.set(self.drawn.get() + 1);
        // Multiplying by an odd constant spreads consecutive numbers over all bits.
        self.drawn.get().wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    fn state(&self, at: ReadAt) -> Result<Snapshot, ReadError> {
        let store = self.store.borrow();
        let current = store.revision();
        match at {
            ReadAt::Latest | ReadAt::Any => Ok(store.snapshot()),
            ReadAt::NotOlderThan(revision) if revision <= current => Ok(store.snapshot()),
            ReadAt::NotOlderThan(_) => Err(ReadError::Future { current }),
            ReadAt::Exact(revision) => store.snapshot_at(revision).map_err(|error| match error {
                store::Error::Compacted { oldest, .. } => ReadError::Compacted { oldest },
                store::Error::Future { newest, .. } => ReadError::Future { current: newest },
            }),
        }
    }
}

/// Runs a future to completion. This driver never blocks, so one poll suffices.
fn at_once<T>(answer: impl Future<Output = T>) -> T {
    match pin!(answer).as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(response) => response,
        Poll::Pending => unreachable!("the driver never waits"),
    }
}

impl Driver for MemoryDriver {
    async fn get(
        &self,
        resource: &GroupResource,
        namespace: &str,
        name: &str,
        at: ReadAt,
    ) -> Result<Option<Value>, ReadError> {
        Ok(self.state(at)?.get(resource, namespace, name).cloned())
    }

    async fn list(&self, _: &GroupResource, at: ReadAt) -> Result<Snapshot, ReadError> {
        self.state(at)
    }

    async fn commit(&self, transaction: Transaction) -> Result<Committed, CommitError> {
        Ok(self.store.borrow_mut().commit(transaction)?)
    }

    async fn sleep(&self, duration: Duration) {
        self.advance(duration);
    }

    fn now(&self) -> Time {
        self.now.get()
    }

    fn uid(&self) -> Text {
        let high = self.draw();
        let low = self.draw();
        crate::restore::uid(high, low).into()
    }

    fn name_suffix(&self) -> Text {
        let mut drawn = self.draw() >> 16;
        let mut letter = || {
            let at = (drawn % LETTERS.len() as u64) as usize;
            drawn /= LETTERS.len() as u64;
            char::from(LETTERS[at])
        };
        (0..5).map(|_| letter()).collect::<String>().into()
    }
}
