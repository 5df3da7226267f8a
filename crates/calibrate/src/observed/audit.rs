//! Derives a load from audit logs at the level Metadata or higher.

mod events;

use super::ObservedError;
use super::client::Client;
use super::input::Input;
use super::load::{Load, Objects, Requests, SECONDS_MIN, Skipped, classify, resource_name, shows_overload};
use super::metrics;
use super::scrape::Scrape;
use events::{Event, Scope, Shape};
use object::fnv;
use report::{plural, quantity};
use schema::Verb;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The most requests, each of which needs some memory, and the most kinds of them.
const REQUESTS_MAX: usize = 20_000_000;
const KINDS_MAX: usize = 200_000;
/// A longer time without events is a hole between two logs, and does not count.
const PAUSE_MAX_S: i64 = 600;
/// client-go renews a watch after at most this time. A shorter log lacks the watches that began before it.
const WATCH_RENEWAL_S: f64 = 600.0;
/// The busiest minute is reported if it exceeds the mean by this factor.
const PEAK_MIN: f64 = 1.5;

/// What identical requests have in common.
type Kind = Result<(Client, Verb, String, Shape), Skipped>;

/// The totals of the events that have been read.
#[derive(Default)]
pub(super) struct Log {
    /// The hashes of the requests that have been counted, and of those whose end has been. Stages can come in any order,
    /// and files can overlap.
    begun: HashSet<u64>,
    ended: HashSet<u64>,
    requests: BTreeMap<Kind, f64>,
    failed: f64,
    /// By how much the number of open watches changed in each second.
    watches: BTreeMap<(String, Scope), BTreeMap<i64, i64>>,
    /// The hashes of the objects that requests have named and not deleted.
    names: BTreeMap<String, HashSet<u64>>,
    /// The first and the last time of an event, in nanoseconds, and the seconds that have one.
    span: Option<(i64, i64)>,
    active_seconds: BTreeSet<i64>,
    /// The number of requests in each minute.
    minutes: BTreeMap<i64, f64>,
    gaps: Vec<(String, String)>,
}

impl Log {
    pub(super) fn read(&mut self, input: Input) -> Result<(), ObservedError> {
        let path = input.path.clone();
        let too_many = |what, count_max| ObservedError::TooMany { path: path.clone(), what, count_max };

        let damage = events::read(input, &mut |event, at| {
            self.add(event, at);
            if self.begun.len() > REQUESTS_MAX {
                Err(too_many("requests", REQUESTS_MAX))
            } else if self.requests.len() + self.watches.len() > KINDS_MAX {
                Err(too_many("kinds of requests", KINDS_MAX))
            } else {
                Ok(())
            }
        })?;

        self.gaps.extend(damage.map(|reason| (format!("a part of {}", path.display()), reason)));
        Ok(())
    }

    /// Adds an event whose stage was reached `at` some nanoseconds since 1970.
    fn add(&mut self, event: &Event, at: i64) {
        self.span = Some(self.span.map_or((at, at), |(first, last)| (first.min(at), last.max(at))));
        let second = at / 1_000_000_000;
        self.active_seconds.insert(second);

        // A client can choose the audit ID, so it is not unique alone.
        let id =
            fnv::extend(fnv::digest(event.audit_id.as_bytes()), event.request_received_timestamp.as_bytes());
        let is_new = self.begun.insert(id);
        let code = event.response_status.as_ref().map_or(0, |status| status.code);
        let is_rejected = code == 429;
        let has_ended =
            (matches!(code, 429 | 504) || event.verb == "watch" && event.is_last()) && self.ended.insert(id);
        if !is_new && !has_ended {
            return;
        }

        let target = &event.object_ref;
        let resource = resource_name(&target.resource, &target.api_group);
        let verb = classify(&event.verb, &resource, &target.subresource);
        let shape =
            if matches!(verb, Ok(Verb::List | Verb::Watch)) { event.shape() } else { Shape::default() };

        self.failed += f64::from(u8::from(has_ended && shows_overload(&verb, code)));
        if verb == Ok(Verb::Watch) {
            let changes = self.watches.entry((resource, shape.scope)).or_default();
            *changes.entry(event.received_second().unwrap_or(second)).or_default() += i64::from(is_new);
            *changes.entry(second).or_default() -= i64::from(has_ended);
            return;
        }

        if let (Ok(verb), true) = (&verb, is_new) {
            self.note_name(&resource, &target.namespace, &target.name, *verb);
        }
        *self.minutes.entry(second / 60).or_default() += f64::from(u8::from(is_new));

        let kind = match verb {
            Ok(_) if event.parameter("dryRun").is_some() => Err(Skipped::DryRun),
            verb => verb.map(|verb| {
                (
                    Client::new(&event.user.username, &event.user.groups, &event.user_agent),
                    verb,
                    resource,
                    shape,
                )
            }),
        };

        // A client repeats a rejected request, and so does its simulation. An earlier stage may have counted it already.
        *self.requests.entry(kind).or_default() += f64::from(i8::from(is_new) - i8::from(is_rejected));
        if is_rejected {
            *self.requests.entry(Err(Skipped::Rejected)).or_default() += 1.0;
        }
    }

    fn note_name(&mut self, resource: &str, namespace: &str, name: &str, verb: Verb) {
        if !namespace.is_empty() && resource != "namespaces" {
            self.note_name("namespaces", "", namespace, Verb::Get);
        }
        if name.is_empty() {
            return;
        }

        let names = self.names.entry(resource.to_owned()).or_default();
        let hash = fnv::digest(format!("{namespace}/{name}").as_bytes());
        if verb == Verb::Delete {
            names.remove(&hash);
        } else {
            names.insert(hash);
        }
    }

    fn seconds(&self) -> f64 {
        let (first, last) = self.span.unwrap_or_default();
        let starts = self.active_seconds.iter();
        let pauses = starts.clone().zip(starts.skip(1)).map(|(one, next)| next - one);
        let holes: i64 = pauses.filter(|seconds| *seconds >= PAUSE_MAX_S).sum();
        (last - first) as f64 / 1e9 - holes as f64
    }

    /// Returns the load. A scrape adds the objects and the server, which an audit log does not describe.
    pub(super) fn into_load(mut self, scrape: Option<&Scrape>) -> Result<Load, ObservedError> {
        self.requests.retain(|_, count| *count > 0.0);
        if self.requests.is_empty() {
            return Err(ObservedError::NoRequests);
        }
        let seconds = self.seconds();
        if seconds < SECONDS_MIN {
            return Err(ObservedError::TooShort { seconds });
        }

        let mut load =
            Load { source: "an audit log", seconds, failed: self.failed, gaps: self.gaps, ..Load::default() };
        load.objects = scrape.map(metrics::objects).unwrap_or_default();
        load.server = scrape.map(metrics::server).unwrap_or_default();
        if load.objects.is_empty() {
            let named = |(resource, names): (String, HashSet<u64>)| {
                (resource, Objects { count: names.len() as f64, bytes: None })
            };
            load.objects = self.names.into_iter().map(named).collect();
            load.gap("objects that no request names", "an audit log does not count objects, so lists may be too short; add a scrape of /metrics to the files");
        }

        let mut labeled_lists = 0.0;
        for (kind, count) in self.requests {
            match kind {
                Ok((client, verb, resource, shape)) => {
                    let selected = load.count(&resource) * share(&load, &resource, shape.scope);
                    let returned = shape.limit.map_or(selected, |limit| selected.min(limit.into())).max(1.0);
                    let is_consistent = !shape.is_stale;
                    load.requests.push(Requests {
                        client: Some(client),
                        verb,
                        resource,
                        count,
                        returned,
                        is_consistent,
                    });
                    labeled_lists += if shape.has_selector { count } else { 0.0 };
                }
                Err(reason) => load.skip(&reason, count),
            }
        }

        for ((resource, scope), changes) in self.watches {
            let open = changes.values().scan(0, |open, change| {
                *open += change;
                Some(*open)
            });
            let peak = open.max().unwrap_or(0) as f64;
            let share = share(&load, &resource, scope);

            let watches = load.watches.entry(resource).or_default();
            watches.open += peak;
            watches.per_event += peak * share;
        }

        let busiest = self.minutes.values().copied().fold(0.0, f64::max);
        add_gaps(&mut load, labeled_lists, busiest);
        Ok(load)
    }
}

/// Returns the share of the objects that one scope has, if they are spread evenly.
fn share(load: &Load, resource: &str, scope: Scope) -> f64 {
    match scope {
        Scope::Object => 1.0 / load.count(resource),
        Scope::Node => 1.0 / load.count("nodes"),
        Scope::Namespace => 1.0 / load.count("namespaces"),
        Scope::Cluster => 1.0,
    }
}

fn add_gaps(load: &mut Load, labeled_lists: f64, busiest_minute: f64) {
    if labeled_lists > 0.0 {
        let lists = plural(labeled_lists as usize, "list");
        load.gap(
            "selectors",
            format!("those of {lists} count as matching every object, which overestimates their cost"),
        );
    }
    if load.seconds < WATCH_RENEWAL_S {
        load.gap(
            "older watches",
            "a log of less than 10 minutes lacks some of the watches that began before it",
        );
    }

    let peak = busiest_minute / 60.0 / (load.all_requests() / load.seconds);
    if peak >= PEAK_MIN {
        load.gap(
            "bursts",
            format!(
                "the simulation sends the mean rate, but the busiest minute had {} times as much",
                quantity(peak, "")
            ),
        );
    }
}
