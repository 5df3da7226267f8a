//! Takes a request through flow control, and charges its CPU time and memory.

use super::cores::TURN;
use super::reads::{ListWork, Listing, Source};
use super::{Limits, Memory};
use crate::capacity::{Account, Encoding, Stopwatch, per_kib};
use crate::constants::{PROGRESS_REQUEST_PERIOD, READ_WAIT, REQUEST_TIMEOUT};
use crate::flow_control::Seats;
use crate::idle::next_tick;
use crate::server::ApiServer;
use crate::server::gating::{RequestInfo, injected};
use crate::wire::{EtcdReply, EtcdRequest};
use apiserver::{Request, Response, StatusError, Verb};
use object::{GroupResource, ObjectExt};
use sim::Instant;
use std::rc::Rc;
use std::time::Duration;
use store::Snapshot;

/// A write occupies one seat for 5 ms for every ten watchers, and at most ten seats at once (`mutating_work_estimator.go`).
const WATCHERS_PER_SEAT: u64 = 10;
const EVENT_SEAT_TIME: Duration = Duration::from_millis(5);
const WRITE_SEATS_MAX: u64 = 10;
/// The longest time for which a handler works on a write (`requestTimeoutUpperBound` in `endpoints/handlers/rest.go`).
const WRITE_TIMEOUT: Duration = Duration::from_secs(34);

/// An admitted request. It holds its seats until it is finished or dropped.
pub(in crate::server) struct Ticket {
    limits: Rc<Limits>,
    account: Account,
    seats: Rc<Seats>,
    /// The CPU time that follows the call of etcd.
    rest: Duration,
    /// How long the seats stay occupied after the response.
    lingers: Duration,
    discards: bool,
    encoding: Encoding,
    stopwatch: Option<Stopwatch>,
}

impl Ticket {
    /// For a client that ignores objects, returns a list or watch that selects none but otherwise behaves the same.
    pub(in crate::server) fn without_objects(
        &self,
        server: &ApiServer,
        request: &Request,
    ) -> Option<Request> {
        (self.discards && matches!(request.verb, Verb::List | Verb::Watch)).then(|| {
            let mut request =
                request.clone().with(|options| options.field_selector = "metadata.name=-".into());
            // Within one namespace the server looks a name up, instead of scanning.
            let resource = server.config.api.schema().find(&request.group_resource().to_string());
            if resource.is_some_and(|resource| resource.namespaced) {
                request.namespace = "default".into();
            }
            request
        })
    }

    pub(in crate::server) async fn finish(self, code: u16) {
        let Self { limits, account, seats, rest, lingers, stopwatch, .. } = self;
        limits.work(rest, &account).await;
        drop(stopwatch);

        account.stats.borrow_mut().served += u64::from(code < 500);
        if !lingers.is_zero() {
            let pause = limits.ctx.sleep(lingers);
            limits.ctx.spawn("seats", async move {
                pause.await;
                drop(seats);
            });
        }
    }
}

fn too_many_requests(message: &str, retry_after_s: u32) -> Response {
    Response {
        retry_after_s: Some(retry_after_s),
        ..StatusError::new(429, "TooManyRequests", message).into()
    }
}

impl ApiServer {
    /// Does the work that precedes a request's handler. Returns the response if the request does not get that far.
    pub(in crate::server) async fn charge(
        self: &Rc<Self>,
        limits: &Rc<Limits>,
        info: &RequestInfo,
        request: &Request,
    ) -> Result<Ticket, Response> {
        let identity = limits.model.identity(&info.client);
        let account = Account::new(&limits.model, &identity.label, request.verb, &info.resource);
        account.requested(self.ctx.now());
        let stopwatch = account.stopwatch(&self.ctx);

        let timeout = identity.timeout.map_or(REQUEST_TIMEOUT, |own| own.min(REQUEST_TIMEOUT));
        let charging = async {
            let (ticket, listing) = self.wait_for_seats(limits, info, request, &account, timeout).await?;
            match listing {
                Some(listing) => self.list(ticket, info, request, listing).await,
                None => self.begin_other(ticket, info, request).await,
            }
        };
        let outcome = match request.verb {
            Verb::Watch => charging.await,
            _ => self.ctx.timeout(timeout, charging).await.unwrap_or_else(|_| Err(injected(504))),
        };

        match outcome {
            Ok(ticket) => Ok(Ticket { stopwatch: Some(stopwatch), ..ticket }),
            Err(response) => {
                self.world.work.refuse(self.ctx.now());
                if response.code == 429 {
                    self.world.count("kube-apiserver", "requests_refused");
                    account.rejected(self.ctx.now());
                    stopwatch.discard();
                }
                Err(response)
            }
        }
    }

    async fn wait_for_seats(
        &self,
        limits: &Rc<Limits>,
        info: &RequestInfo,
        request: &Request,
        account: &Account,
        timeout: Duration,
    ) -> Result<(Ticket, Option<Listing>), Response> {
        let model = &limits.model;
        let gates = &self.config.gates;
        let arrived = self.ctx.now();
        limits.work(model.capacity.server.reject, account).await;

        let identity = model.identity(&info.client);
        let (level, flow) = limits.flow_control.borrow().classify(&identity.user, request);
        account.stats.borrow_mut().priority_level = level.name.clone();

        let mut listing =
            Listing::of(request, &info.resource, limits, gates, (&self.known_state(), self.ctx.now()));
        let is_later_page = &*request.options.resource_version_match == "Exact";
        let is_relist =
            listing.is_some() && !is_later_page && !matches!(&*request.options.resource_version, "" | "0");
        account.stats.borrow_mut().relists += u64::from(is_relist);
        if is_relist && model.capacity.free_relists.as_deref() == Some(&*identity.label) {
            listing.iter_mut().for_each(Listing::make_free);
        }

        let mut width = 1;
        let mut lingers = Duration::ZERO;
        if limits.flow_control.borrow().has_priorities() {
            // A write also pays for sending its event to the watchers: it holds more seats, for longer.
            let watchers =
                if info.is_write() { limits.watchers(&info.resource, &request.namespace) } else { 0 };
            if watchers >= WATCHERS_PER_SEAT {
                let seats = watchers.div_ceil(WATCHERS_PER_SEAT);
                width = seats.min(WRITE_SEATS_MAX).min(level.width_max());
                lingers = EVENT_SEAT_TIME * seats as u32 / width as u32;
            }
            // A watch counts as a list only if it asks for initial events explicitly.
            let is_listed = request.verb == Verb::List || request.options.send_initial_events == Some(true);
            if let Some(listing) = listing.as_ref().filter(|_| is_listed) {
                width = listing.seats(gates).min(level.width_max());
            }
        }

        // A request may spend a quarter of its time in a queue (`filters/priority-and-fairness.go`).
        let queue_timeout = (arrived + timeout / 4).since(self.ctx.now());
        let Some(seats) = level.acquire(flow, width as u32, queue_timeout).await else {
            let seconds = if limits.flow_control.borrow().has_priorities() { level.reject() } else { 1 };
            return Err(Response { retry_after_s: Some(seconds), ..injected(429) });
        };

        let encoding = self.encoding(limits, &info.client, &info.resource);
        let limits = limits.clone();
        let account = account.clone();
        let seats = Rc::new(seats);
        let rest = model.costs.request.saturating_sub(model.capacity.server.reject);
        Ok((
            Ticket {
                limits,
                account,
                seats,
                rest,
                lingers,
                discards: identity.discards,
                encoding,
                stopwatch: None,
            },
            listing,
        ))
    }

    /// Begins a get, a write, or a watch without initial events.
    async fn begin_other(
        &self,
        mut ticket: Ticket,
        info: &RequestInfo,
        request: &Request,
    ) -> Result<Ticket, Response> {
        let model = &ticket.limits.model;
        let server = &ticket.limits.model.capacity.server;
        if info.verb == Verb::Watch {
            return self.wait_until_warm(&ticket.limits, info).await.map(|()| ticket);
        }
        let size = model.size(&info.resource, &self.known_state(), self.ctx.now());
        ticket.rest +=
            per_kib(server.decode_per_kib + ticket.encoding.time(server, server.encode_per_kib), size);
        if info.is_write() {
            ticket.rest += server.write + per_kib(server.write_per_kib, size);
        }
        ticket.rest /= 2;
        if info.verb == Verb::Patch && ticket.limits.is_corrected {
            self.apply_patch(&ticket, info, request).await?;
        } else {
            ticket.limits.work(ticket.rest, &ticket.account).await;
        }

        // Reviews store nothing.
        let is_put = matches!(info.verb, Verb::Create | Verb::Update | Verb::Patch)
            && !info.resource.contains("reviews.");
        if is_put && model.database.borrow().is_full {
            return Err(StatusError::internal("etcdserver: mvcc: database space exceeded").into());
        }
        Ok(ticket)
    }

    /// Applies a patch, and begins again whenever another write has changed the object in the meantime
    /// (`GuaranteedUpdate`). So the patches of one object multiply each other's cost once they overlap.
    async fn apply_patch(
        &self,
        ticket: &Ticket,
        info: &RequestInfo,
        request: &Request,
    ) -> Result<(), Response> {
        let revision = || {
            self.known_state()
                .get(&*info.resource, &request.namespace, &request.name)
                .map(ObjectExt::revision)
        };
        let deadline = self.ctx.now() + WRITE_TIMEOUT;

        // Half of the first attempt is charged after the commit.
        let mut attempt = ticket.rest;
        loop {
            let read = revision();
            ticket.limits.work(attempt, &ticket.account).await;
            if revision() == read {
                return Ok(());
            }
            if self.ctx.now() >= deadline {
                return Err(injected(504));
            }
            attempt = 2 * ticket.rest;
        }
    }

    /// Rejects a request while the watch cache is initializing. Before KEP-4568 the request waits, and keeps its seats.
    async fn wait_until_warm(&self, limits: &Limits, info: &RequestInfo) -> Result<(), Response> {
        while limits.is_cold(&info.resource) {
            if self.config.gates.enabled("ResilientWatchCacheInitialization") {
                return Err(too_many_requests(
                    "storage is (re)initializing",
                    self.cold_retry_after_s(&info.resource),
                ));
            }
            self.ctx.sleep(PROGRESS_REQUEST_PERIOD).await;
        }
        Ok(())
    }

    async fn list(
        &self,
        ticket: Ticket,
        info: &RequestInfo,
        request: &Request,
        mut listing: Listing,
    ) -> Result<Ticket, Response> {
        let limits = &ticket.limits;
        let gates = &self.config.gates;
        if limits.is_cold(&info.resource) && listing.bypasses_cold_cache(request, limits, gates) {
            listing.source = Source::Etcd;
        }
        if listing.source != Source::Etcd {
            self.wait_until_warm(limits, info).await?;
        }

        if matches!(listing.source, Source::FreshCache | Source::Etcd) {
            let Some(EtcdReply::Range(latest)) = self.call(EtcdRequest::Range { revision: None }).await
            else {
                return Err(injected(503));
            };
            if listing.source == Source::FreshCache
                && let Err(reached) =
                    self.wait_until_fresh(limits, &request.group_resource(), latest.revision()).await
                && limits.model.capacity.free_fallbacks.as_deref()
                    != Some(&*limits.model.identity(&info.client).label)
            {
                let too_old = StatusError::future_revision(latest.revision(), reached);
                if info.verb == Verb::Watch {
                    return Err(too_old.into());
                }
                if gates.enabled("ConsistentListFromCacheSkipTimeoutFallback") {
                    return Err(too_many_requests(too_old.to_status()["message"].str(), 1));
                }
                // Without that gate, a list that times out waiting for the cache reads etcd instead.
                self.world.count("kube-apiserver", "list_fallbacks");
                ticket.account.stats.borrow_mut().fallbacks += 1;
                listing.source = Source::Etcd;
            }
        }

        let work = listing.work(limits, gates, ticket.encoding);
        let is_streamed = work.is_streamed;
        let serving = serve(limits.clone(), work, ticket.account.clone(), ticket.seats.clone());
        if is_streamed {
            serving.await;
        } else {
            // The task goes on if the request is cancelled. It is aborted only with the process.
            let _ = self.ctx.spawn("list", serving).await;
        }
        Ok(ticket)
    }

    /// Waits until a watch cache has reached a revision. After three seconds, fails with the revision that it has reached.
    ///
    /// A cache without new events learns etcd's revision from the progress request that is sent every 100 ms.
    async fn wait_until_fresh(
        &self,
        limits: &Limits,
        resource: &GroupResource,
        revision: u64,
    ) -> Result<(), u64> {
        let deadline = self.ctx.now() + READ_WAIT;
        let mut reached = self.with_cache(resource, |cache| cache.revision());
        while reached < revision {
            if self.ctx.now() >= deadline {
                return Err(reached);
            }
            self.ctx.sleep_until(next_tick(Instant::START, self.ctx.now(), PROGRESS_REQUEST_PERIOD)).await;

            // The progress notification comes from etcd, so a stalled etcd keeps every cache behind.
            if limits.is_corrected && self.with_cache(resource, |cache| cache.revision()) < revision {
                let progress = self.call(EtcdRequest::Progress);
                if self.ctx.timeout(deadline.since(self.ctx.now()), progress).await.is_err() {
                    return Err(reached);
                }
            }

            let seen = self.known_state();
            reached = self.with_cache(resource, |cache| {
                match cache.lagging.front() {
                    Some((_, next)) => return cache.revision().max(next.revision() - 1),
                    None => cache.progress(&seen),
                }
                cache.revision()
            });
        }
        Ok(())
    }

    pub(super) fn known_state(&self) -> Snapshot {
        self.seen.borrow().clone().unwrap_or_else(Snapshot::empty)
    }
}

/// Does the work of a list. Its memory grows as it proceeds.
async fn serve(limits: Rc<Limits>, work: ListWork, account: Account, _seats: Rc<Seats>) {
    limits.read_etcd(work.etcd_bytes).await;
    let _running = RunningList::begin(&limits);
    let mut memory = Memory::new(&limits);
    let turns = work.cpu.div_duration_f64(TURN).ceil().max(1.0) as u32;
    for _ in 0..turns {
        memory.grow(work.memory / u64::from(turns));
        limits.work(work.cpu / turns, &account).await;
    }
}

/// Counts a list as using the cores until it is dropped.
struct RunningList<'a>(&'a Limits);

impl<'a> RunningList<'a> {
    fn begin(limits: &'a Limits) -> Self {
        limits.lists.update(|count| count + 1);
        Self(limits)
    }
}

impl Drop for RunningList<'_> {
    fn drop(&mut self) {
        self.0.lists.update(|count| count - 1);
    }
}
