//! Where a list is read from, and the seats, CPU time and memory that it needs.

use super::Limits;
use super::selection::{Scope, Selection};
use crate::capacity::{CapacityModel, Encoding, per_kib, times};
use crate::feature_gates::FeatureGates;
use apiserver::{Request, Verb};
use object::{ObjectExt, Selector};
use sim::Instant;
use std::time::Duration;
use store::Snapshot;

/// The memory of a list as multiples of its objects' JSON: for reading them from etcd, for the list itself, and for the
/// buffer of an encoder that does not stream. docs/concepts/accuracy.md has the measurements.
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

/// A list, or a watch that begins with all objects.
pub(super) struct Listing {
    pub source: Source,
    scope: Scope,
    is_watch: bool,
    has_selectors: bool,
    limit: Option<u64>,
    /// The objects of the resource.
    stored: u64,
    counts: Counts,
    size: u64,
}

/// The numbers of objects in a request's namespace, on its node, and in its response.
#[derive(Default)]
struct Counts {
    in_namespace: u64,
    on_node: u64,
    returned: u64,
}

impl Counts {
    fn of(request: &Request, resource: &str, scope: &Scope, model: &CapacityModel, state: &Snapshot) -> Self {
        let selection = Selection::of(request);
        let Selection { namespace, labels, fields, .. } = &selection;
        let population = model.capacity.objects.get(resource);

        let simulated =
            if namespace.is_empty() { state.count(resource) } else { state.count_in(resource, namespace) };
        let in_namespace =
            simulated as u64 + population.map_or(0, |it| it.selected(namespace, &Selector::everything()));

        let background = population.map_or(0, |it| it.matching(namespace, labels, fields));
        let matching = || selection.filter().initial(state).count() as u64;
        let per_node = |count: u64| count.div_ceil(model.count("nodes", state).max(1));
        let (on_node, returned) = match scope {
            Scope::One => (0, 1),
            Scope::Node(node) => {
                let on_node = state.on_node(node).count() as u64 + per_node(model.background(resource));
                (on_node, matching() + per_node(background))
            }
            Scope::Many if labels.is_everything() && fields.is_everything() => (0, in_namespace),
            Scope::Many => (0, matching() + background),
        };
        Self { in_namespace, on_node, returned }
    }

    /// The first edition ignores most field selectors, and its background objects have no namespace and match no labels.
    fn of_first_edition(
        request: &Request,
        resource: &str,
        scope: &Scope,
        model: &CapacityModel,
        state: &Snapshot,
    ) -> Self {
        let namespace = Some(&*request.namespace).filter(|namespace| !namespace.is_empty());
        let in_namespace = namespace
            .map_or(model.count(resource, state), |namespace| state.count_in(resource, namespace) as u64);
        let returned = match (scope, &*request.options.label_selector) {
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
        Self { in_namespace, on_node: returned, returned }
    }
}

impl CapacityModel {
    /// Returns the number of objects that a list selects, including background objects.
    pub(crate) fn selected(&self, request: &Request, state: &Snapshot) -> u64 {
        Counts::of(request, &request.group_resource().to_string(), &Scope::of(request), self, state).returned
    }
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
        let count = if limits.is_corrected { Counts::of } else { Counts::of_first_edition };
        let mut counts = count(request, resource, &scope, model, state);

        // A read at any revision ignores the limit.
        let limit = is_paged.then_some(options.limit as u64);
        let most = limit.filter(|_| source != Source::Cache).unwrap_or(u64::MAX);
        counts.returned = counts.returned.min(most);
        counts.on_node = counts.on_node.min(most);

        Some(Self {
            source,
            scope,
            is_watch,
            has_selectors: !options.label_selector.is_empty() || !options.field_selector.is_empty(),
            limit,
            stored: model.count(resource, state),
            counts,
            size: model.size(resource, state, now),
        })
    }

    /// Removes the objects, so that only the cost of the request remains.
    pub(super) fn make_free(&mut self) {
        self.stored = 0;
        self.counts = Counts::default();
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

    /// Returns whether etcd serves it while the watch cache is initializing (`CacheDelegator.GetList`). Since KEP-4568,
    /// only cheap lists go there.
    pub(super) fn bypasses_cold_cache(
        &self,
        request: &Request,
        limits: &Limits,
        gates: &FeatureGates,
    ) -> bool {
        if self.is_watch {
            false
        } else if limits.is_corrected && !gates.enabled("ResilientWatchCacheInitialization") {
            matches!(&*request.options.resource_version, "" | "0")
        } else {
            self.limit.is_some() && !self.has_selectors
        }
    }

    pub(super) fn work(&self, limits: &Limits, gates: &FeatureGates, encoding: Encoding) -> ListWork {
        let Counts { in_namespace, on_node, returned } = self.counts;
        let costs = &limits.model.costs;
        let server = &limits.model.capacity.server;
        let is_cached = self.source != Source::Etcd;
        // Only the watch cache has an index by node.
        let scanned = match self.scope {
            Scope::Node(_) if is_cached => on_node,
            Scope::Node(_) | Scope::Many if self.has_selectors => in_namespace,
            _ => returned,
        };
        let etcd_bytes = if is_cached { 0 } else { scanned * self.size };
        let response_bytes = returned * self.size;
        let encode = times(costs.object, returned) + per_kib(server.encode_per_kib, response_bytes);
        let send = if self.is_watch { times(server.watch_event, returned) } else { Duration::ZERO };
        let is_streamed = self.is_watch || gates.enabled("StreamingCollectionEncodingToJSON");
        ListWork {
            cpu: times(server.scan, scanned)
                + send
                + per_kib(server.decode_per_kib, etcd_bytes)
                + encoding.time(server, encode),
            memory: DECODED_COPIES * etcd_bytes
                + match (self.is_watch, is_streamed) {
                    (true, _) => response_bytes.min(STREAMED_BYTES),
                    (false, true) => LISTED_COPIES * response_bytes,
                    (false, false) => {
                        LISTED_COPIES * response_bytes
                            + ENCODED_COPIES * encoding.bytes(server, response_bytes)
                    }
                },
            etcd_bytes,
            is_streamed: is_streamed && is_cached,
        }
    }
}
