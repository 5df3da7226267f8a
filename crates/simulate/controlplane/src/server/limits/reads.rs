//! Where a list is read from, and the seats, CPU time and memory that it needs.

use super::Limits;
use crate::capacity::{per_kib, times};
use crate::feature_gates::FeatureGates;
use apiserver::{Request, Verb};
use object::{FieldSelector, ObjectExt, Selector, Text};
use sim::Instant;
use std::time::Duration;
use store::Snapshot;

/// The memory of a list as multiples of its objects' JSON: for reading them from etcd, for the list itself, and for the
/// buffer of an encoder that does not stream. docs/concepts/performance.md has the measurements.
const DECODED_COPIES: u64 = 5;
const LISTED_COPIES: u64 = 1;
const ENCODED_COPIES: u64 = 2;
/// The memory of a streamed response, and what a seat stands for (`list_work_estimator.go`).
const STREAMED_BYTES: u64 = 1_000_000;
const BYTES_PER_SEAT: u64 = 100_000;
const OBJECTS_PER_SEAT: u64 = 100;
const SEATS_MAX_BY_SIZE: u64 = 100;
const SEATS_MAX_BY_COUNT: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Cache,
    /// The watch cache, once it has caught up with etcd (KEP-2340).
    FreshCache,
    /// An earlier state of the watch cache (KEP-4988).
    CacheSnapshot,
    Etcd,
}

/// The objects that the selectors of a request narrow it to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    One,
    Node(Text),
    Many,
}

impl Scope {
    pub(super) fn of(request: &Request) -> Self {
        let Ok(fields) = FieldSelector::parse(&request.options.field_selector) else { return Self::One };
        match fields.exact("spec.nodeName").filter(|node| !node.is_empty() && &*request.resource == "pods") {
            _ if !request.name.is_empty() || fields.exact("metadata.name").is_some() => Self::One,
            Some(node) => Self::Node(node.into()),
            None => Self::Many,
        }
    }
}

/// A list, or a watch that begins with all objects.
pub(super) struct Listing {
    pub source: Source,
    scope: Scope,
    is_watch: bool,
    has_selectors: bool,
    limit: Option<u64>,
    /// The objects of the resource, those in the request's namespace, and those in the response.
    stored: u64,
    in_namespace: u64,
    returned: u64,
    size: u64,
}

/// What serving a list takes.
pub(super) struct ListWork {
    pub cpu: Duration,
    pub memory: u64,
    pub etcd_bytes: u64,
    /// Whether the work ends when the client disconnects. Otherwise nothing is written until all is done.
    pub is_streamed: bool,
}

impl Listing {
    /// Returns `None` for any other request.
    pub(super) fn of(
        request: &Request,
        resource: &str,
        limits: &Limits,
        gates: &FeatureGates,
        (state, now): (&Snapshot, Instant),
    ) -> Option<Self> {
        let options = &request.options;
        let is_watch = request.verb == Verb::Watch;
        let revision = &*options.resource_version;
        let is_paged = options.limit > 0;
        let is_unspecific = matches!(revision, "" | "0");
        if request.verb != Verb::List && !(is_watch && options.send_initial_events.unwrap_or(is_unspecific)) {
            return None;
        }

        let is_exact = match &*options.resource_version_match {
            "" => !options.continue_token.is_empty() || is_paged && !is_unspecific,
            other => other == "Exact",
        };
        let source = match revision {
            _ if is_exact && gates.enabled("ListFromCacheSnapshot") => Source::CacheSnapshot,
            _ if is_exact => Source::Etcd,
            "" if is_watch || gates.enabled("ConsistentListFromCache") => Source::FreshCache,
            "" => Source::Etcd,
            _ => Source::Cache,
        };

        let model = &limits.model;
        let scope = Scope::of(request);
        let namespace = Some(&*request.namespace).filter(|namespace| !namespace.is_empty());
        let stored = model.count(resource, state);
        let in_namespace = namespace.map_or(stored, |namespace| state.count_in(resource, namespace) as u64);
        let matching = match (&scope, &*options.label_selector) {
            (Scope::One, _) => 1,
            (Scope::Node(node), _) => {
                let background = model.background(resource).div_ceil(model.count("nodes", state).max(1));
                in_namespace.min(state.on_node(node).count() as u64 + background)
            }
            (Scope::Many, "") => in_namespace,
            (Scope::Many, labels) => Selector::parse(labels).map_or(0, |selector| {
                state.list(resource, namespace).filter(|object| selector.matches(object.labels())).count()
                    as u64
            }),
        };

        let limit = is_paged.then_some(options.limit as u64);
        Some(Self {
            source,
            scope,
            is_watch,
            has_selectors: !options.label_selector.is_empty() || !options.field_selector.is_empty(),
            limit,
            stored,
            in_namespace,
            // A read at any revision ignores the limit.
            returned: matching.min(limit.filter(|_| source != Source::Cache).unwrap_or(u64::MAX)),
            size: model.size(resource, state, now),
        })
    }

    /// Returns the seats that Priority and Fairness estimates. The estimate ignores namespaces, indexes and snapshots.
    pub(super) fn seats(&self, gates: &FeatureGates) -> u64 {
        let stored = self.stored;
        let page = self.stored.min(self.limit.unwrap_or(u64::MAX));
        let is_cached = matches!(self.source, Source::Cache | Source::FreshCache);
        let (by_size, by_count) = match (&self.scope, is_cached, self.has_selectors) {
            (Scope::One, ..) => (self.size, 1),
            (_, true, _) => ((page * self.size).min(STREAMED_BYTES), stored),
            (_, false, true) => (page.max(stored / 2) * self.size, stored + page),
            (_, false, false) => (page * self.size, 2 * page),
        };
        if gates.enabled("SizeBasedListCostEstimate") {
            by_size.div_ceil(BYTES_PER_SEAT).clamp(1, SEATS_MAX_BY_SIZE)
        } else {
            by_count.div_ceil(OBJECTS_PER_SEAT).clamp(1, SEATS_MAX_BY_COUNT)
        }
    }

    /// Returns whether etcd serves it while the watch cache is initializing (KEP-4568).
    pub(super) fn is_cheap_for_etcd(&self) -> bool {
        !self.is_watch && self.limit.is_some() && !self.has_selectors
    }

    pub(super) fn work(&self, limits: &Limits, gates: &FeatureGates) -> ListWork {
        let costs = &limits.model.costs;
        let server = &limits.model.capacity.server;
        let is_cached = self.source != Source::Etcd;
        // Only the watch cache has an index by node.
        let scanned = match self.scope {
            Scope::Node(_) if is_cached => self.returned,
            Scope::Node(_) | Scope::Many if self.has_selectors => self.in_namespace,
            _ => self.returned,
        };
        let etcd_bytes = if is_cached { 0 } else { scanned * self.size };
        let response_bytes = self.returned * self.size;
        let each = costs.object + if self.is_watch { server.watch_event } else { Duration::ZERO };
        let is_streamed = self.is_watch || gates.enabled("StreamingCollectionEncodingToJSON");
        ListWork {
            cpu: times(server.scan, scanned)
                + times(each, self.returned)
                + per_kib(server.decode_per_kib, etcd_bytes)
                + per_kib(server.encode_per_kib, response_bytes),
            memory: DECODED_COPIES * etcd_bytes
                + match (self.is_watch, is_streamed) {
                    (true, _) => response_bytes.min(STREAMED_BYTES),
                    (false, true) => LISTED_COPIES * response_bytes,
                    (false, false) => (LISTED_COPIES + ENCODED_COPIES) * response_bytes,
                },
            etcd_bytes,
            is_streamed: is_streamed && is_cached,
        }
    }
}
