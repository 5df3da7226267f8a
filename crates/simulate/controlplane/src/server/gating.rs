//! The faults, limits and queues that a request passes before it is handled and before its response is sent.

use super::limits::{Selection, Ticket};
use super::process::ApiServer;
use crate::costs::QueueKind;
use crate::receipt::{Receipt, ReceiptKind};
use crate::wire::{EtcdReply, EtcdRequest};
use apiserver::{Request, Response, StatusError, Verb, WatchFrom, WatchStart};
use object::Text;
use std::rc::Rc;
use std::time::Duration;

/// How many objects are converted at once with the gate `ConcurrentWatchObjectDecode` (KEP-6178).
const DECODERS: u32 = 10;

/// The client and subject of a request, as faults select them.
pub(super) struct RequestInfo {
    /// The process of the client.
    pub(super) client: Text,
    /// The resource with its group.
    pub(super) resource: Text,
    pub(super) verb: Verb,
    name: Text,
    /// The namespace of a list that must scan every object in it; empty for all.
    scans: Option<Text>,
    /// What a watch selects, if it is offered the events of many objects.
    pub(super) audience: Option<Rc<Selection>>,
}

impl RequestInfo {
    pub(super) fn new(client: &Text, request: &Request) -> Self {
        let scans = request.verb == Verb::List && request.options.field_selector.is_empty();
        Self {
            client: client.clone(),
            resource: match &*request.group {
                "" => request.resource.clone(),
                group => [&*request.resource, ".", group].concat().into(),
            },
            verb: request.verb,
            name: request.name.clone(),
            scans: scans.then(|| request.namespace.clone()),
            audience: Selection::of_wide_watch(request),
        }
    }

    pub(super) fn is_write(&self) -> bool {
        !matches!(self.verb, Verb::Get | Verb::List | Verb::Watch)
    }

    /// Returns the receipt for a response.
    pub(super) fn receipt(&self, code: u16, watch: Option<&WatchStart>) -> Receipt {
        let what = match watch {
            Some(start) => ReceiptKind::Watch {
                filter: Box::new(start.filter.clone()),
                after: if let WatchFrom::After(revision) = start.from { Some(revision) } else { None },
            },
            None => ReceiptKind::Response { verb: self.verb, name: self.name.clone(), code },
        };
        Receipt { client: self.client.clone(), resource: self.resource.clone(), what }
    }
}

impl ApiServer {
    /// Waits for a request's turn. Returns a response if the request is rejected, and else its ticket if the server has
    /// limits.
    pub(super) async fn admit(
        self: &Rc<Self>,
        info: &RequestInfo,
        request: &Request,
    ) -> Result<Option<Ticket>, Response> {
        self.hold(info, false).await;
        if info.is_write() {
            self.world.holds.turn(&self.ctx, &info.client, "writes", &info.resource).await;
        }
        if let Some(refusal) = self.obstacle(info) {
            return Err(refusal);
        }
        if let Some(limits) = &self.limits {
            if limits.is_free(&info.client) {
                return Ok(None);
            }
            return Box::pin(self.charge(limits, info, request)).await.map(Some);
        }
        if let Some(costs) = self.world.work.costs.get() {
            let objects = info.scans.as_ref().map_or(0, |namespace| self.count(&info.resource, namespace));
            let cost = (costs.request + costs.object * objects) / costs.cores;
            let wait =
                self.world.work.enter(QueueKind::Server, &mut self.cores.borrow_mut(), self.ctx.now(), cost);
            self.ctx.sleep(wait).await;
        }
        Ok(None)
    }

    fn count(&self, resource: &str, namespace: &str) -> u32 {
        let count = |state: &store::Snapshot| match namespace {
            "" => state.count(resource),
            one => state.list(resource, Some(one)).count(),
        };
        self.seen.borrow().as_ref().map_or(0, count) as u32
    }

    async fn hold(&self, info: &RequestInfo, is_answer: bool) {
        if let Some(delay) =
            self.world.holds.delay(&info.client, &info.resource, info.verb.as_str(), is_answer)
        {
            self.ctx.sleep(delay).await;
        }
    }

    /// Returns the response for a fault, for too many requests in flight, or for caches that are
    /// reinitializing.
    fn obstacle(self: &Rc<Self>, info: &RequestInfo) -> Option<Response> {
        let RequestInfo { client, resource, verb, .. } = info;
        let draw = self.drawing("refuse", info);
        let refused = self.world.faults.borrow_mut().refuses(client, resource, verb.as_str(), draw);
        if let Some(code) = refused {
            return Some(injected(code));
        }
        // Reviews store nothing.
        if self.world.is_recording.get() && info.is_write() && !resource.contains("reviews.auth") {
            return Some(
                StatusError::new(403, "Forbidden", "this is a recorded run, so it is read-only").into(),
            );
        }
        let in_flight = self.in_flight.get() + self.cores.borrow_mut().length(self.ctx.now());
        if in_flight >= self.config.in_flight_max && *verb != Verb::Watch && self.limits.is_none() {
            self.world.count("kube-apiserver", "requests_refused");
            self.world.work.refuse(self.ctx.now());
            return Some(injected(429));
        }
        // Caches are reinitialized with the etcd connection, because their old contents may be stale.
        let is_blank = matches!(verb, Verb::List | Verb::Watch)
            && (self.seen.borrow().is_none() || self.is_converting(resource));
        is_blank.then(|| Response {
            retry_after_s: Some(self.cold_retry_after_s(resource)),
            ..Response::text(429, "storage is (re)initializing")
        })
    }

    /// Returns whether the cache of a custom resource is still being filled.
    fn is_converting(self: &Rc<Self>, resource: &Text) -> bool {
        let each = self.world.work.costs.get().map_or(Duration::ZERO, |costs| costs.conversion);
        if each.is_zero() || self.config.api.schema().find(resource).is_some() {
            return false;
        }
        *self.converting.borrow_mut().entry(resource.clone()).or_insert_with(|| {
            self.ctx.spawn("conversion", self.clone().convert(resource.clone(), each));
            true
        })
    }

    /// Converts what etcd holds at one revision, and begins again if that was compacted in the meantime
    /// (kubernetes#136950).
    async fn convert(self: Rc<Self>, resource: Text, each: Duration) {
        let at_once = if self.config.gates.enabled("ConcurrentWatchObjectDecode") { DECODERS } else { 1 };
        loop {
            let revision = self.seen.borrow().as_ref().map(store::Snapshot::revision);
            self.ctx.sleep(each * self.count(&resource, "").div_ceil(at_once).max(1)).await;
            if let Some(EtcdReply::Range(_)) = self.call(EtcdRequest::Range { revision }).await {
                break;
            }
            self.world.count("kube-apiserver", "cache_restarts");
        }
        self.converting.borrow_mut().insert(resource, false);
    }

    /// Waits until a response may be sent. Returns whether a fault drops it.
    pub(super) async fn loses_response(&self, info: &RequestInfo) -> bool {
        self.hold(info, true).await;
        let draw = self.drawing("lose-response", info);
        info.is_write() && self.world.faults.borrow_mut().loses_response(&info.client, &info.resource, draw)
    }

    fn drawing(&self, site: &'static str, info: &RequestInfo) -> impl Fn(u64) -> u64 {
        move |n| self.ctx.choose(site, &format!("{} {}", info.client, info.resource), n)
    }
}

/// Creates the response of an injected error, or of a server at its limits.
pub(crate) fn injected(code: u16) -> Response {
    match code {
        429 => Response {
            retry_after_s: Some(1),
            ..Response::text(429, "Too many requests, please try again later.")
        },
        409 => StatusError::new(
            409,
            "Conflict",
            "the object has been modified; please apply your changes to the latest version and try again",
        )
        .into(),
        503 => StatusError::unavailable("the server is currently unable to handle the request").into(),
        504 => StatusError::timeout("request did not complete within the allotted timeout", 0).into(),
        code => StatusError::new(code, "InternalError", "injected failure").into(),
    }
}
