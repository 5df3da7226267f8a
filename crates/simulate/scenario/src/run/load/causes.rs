//! Names the clients that overload a control plane, and the feedback loops that keep it overloaded.
//!
//! Every overloaded server sees retries and relists, so their number proves nothing. A run only notes them as suspects, and
//! [`RunResult::name_feedback_loops`] repeats it without each.

use super::{RequestSummary, peaks};
use crate::format::{Scenario, ScenarioFile};
use crate::run::{RecordOptions, RunError, RunResult, play};
use controlplane::{LoadLog, Measure, QueueKind, World};
use rules::property::Outcome;
use serde::Serialize;

/// Retries and relists are suspects only if they are at least this share of a client's requests.
const FEEDBACK_SHARE_MIN: f64 = 0.05;
/// A client overloads a priority level if it has this share of the level's requests or of all CPU time.
const CAUSE_SHARE_MIN: f64 = 0.25;
/// The lag at which consistent lists no longer wait for a watch cache, in seconds.
const LAG_MIN: f64 = 3.0;
/// Each suspect costs one more run.
const SUSPECTS_MAX: usize = 3;

/// Requests of a client that keep a queue full.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FeedbackLoop {
    pub client: String,
    /// `retries`, `relists` or `fallbacks` for a feedback loop, and `requests` or `writes` for load without feedback.
    pub feedback: &'static str,
    /// The queue that they feed.
    pub queue: String,
    pub message: String,
}

/// Requests that an overload causes, and that may add to it.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Feedback {
    Retries,
    Relists,
    Fallbacks,
}

/// A feedback loop that has not been tested.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Suspect {
    feedback: Feedback,
    row: RequestSummary,
}

impl Suspect {
    fn remove_from(&self, scenario: &mut Scenario) {
        let client = &self.row.client;
        let topology = &mut scenario.topology;
        let Some(capacity) = &mut topology.capacity else { return };

        match self.feedback {
            Feedback::Relists => capacity.free_relists = Some(client.clone()),
            Feedback::Fallbacks => capacity.free_fallbacks = Some(client.clone()),
            Feedback::Retries => {
                for clients in topology.clients.iter_mut().filter(|clients| clients.name == *client) {
                    clients.retries = 0;
                    clients.app_retries = 0;
                }
            }
        }
    }

    /// Describes the loop, given a property that holds without it.
    fn confirmed(&self, property: &str) -> FeedbackLoop {
        let RequestSummary { client, verb, resource, requests, retries, relists, fallbacks, .. } = &self.row;
        let (feedback, count, what) = match self.feedback {
            Feedback::Retries => ("retries", retries, "were retries"),
            Feedback::Relists => ("relists", relists, "followed a closed watch"),
            Feedback::Fallbacks => {
                ("fallbacks", fallbacks, "went to etcd because the watch cache was behind")
            }
        };

        let queue = level_of(&self.row);
        let message = format!(
            "The {feedback} of {client} feed {queue}: {count} of its {requests} {verb} requests for {resource} {what}. \
             Without them, {property} holds."
        );
        FeedbackLoop { client: client.clone(), feedback, queue, message }
    }
}

impl RunResult {
    /// Adds the feedback loops without which a violated property holds to the run's `load`.
    ///
    /// That takes up to three more runs, so it is meant for the run that a report shows. A second call does nothing.
    pub fn name_feedback_loops(&mut self, file: &ScenarioFile) -> Result<(), RunError> {
        let suspects = self.load.as_mut().map_or(Vec::new(), |load| std::mem::take(&mut load.suspects));
        if !self.is_violated() || self.broken_off.is_some() {
            return Ok(());
        }

        let settings = &self.key.settings;
        let mut loops = Vec::new();
        for suspect in suspects {
            let mut scenario = file.resolve(settings)?;
            suspect.remove_from(&mut scenario);
            let without = play(file, scenario, None, settings, self.seed, &RecordOptions::default())?.result;

            let holds =
                |property: &str| without.verdict(property).is_some_and(|it| it.outcome == Outcome::Held);
            let cured =
                self.verdicts.iter().find(|it| it.outcome == Outcome::Violated && holds(&it.property));
            let cured = cured.filter(|_| without.broken_off.is_none());
            loops.extend(cured.map(|verdict| suspect.confirmed(&verdict.property)));
        }

        // A loop explains the load of its client better than the client's share of it does.
        if let Some(load) = &mut self.load {
            load.loops.retain(|it| {
                it.feedback != "requests" || loops.iter().all(|named| named.client != it.client)
            });
            load.loops.splice(0..0, loops);
        }
        Ok(())
    }
}

fn level_of(row: &RequestSummary) -> String {
    format!("priority level {}", row.priority_level)
}

fn all_cpu(rows: &[RequestSummary]) -> f64 {
    rows.iter().map(|row| row.cpu_seconds).sum()
}

fn describe_share(cpu_seconds: f64, rows: &[RequestSummary]) -> String {
    format!("{:.0}% of the API servers' CPU time", 100.0 * cpu_seconds / all_cpu(rows))
}

/// Returns the rows that are a large part of the CPU time, or of a priority level that rejects them.
fn heavy_clients(rows: &[RequestSummary]) -> impl Iterator<Item = &RequestSummary> {
    let cpu_min = CAUSE_SHARE_MIN * all_cpu(rows);
    rows.iter().filter(|row| row.requests > 0).filter(move |row| {
        let level = rows.iter().filter(|other| other.priority_level == row.priority_level);
        let requests_min = CAUSE_SHARE_MIN * level.map(|other| other.requests).sum::<u64>() as f64;
        row.cpu_seconds >= cpu_min || row.rejected > 0 && row.requests as f64 >= requests_min
    })
}

/// Returns the feedback that is frequent enough to test. The rows are ordered by CPU time.
pub(super) fn suspects(rows: &[RequestSummary]) -> Vec<Suspect> {
    let mut suspects: Vec<Suspect> = Vec::new();
    for row in heavy_clients(rows) {
        let is_frequent = |count: u64| count as f64 >= FEEDBACK_SHARE_MIN * row.requests as f64;
        for (feedback, occurs) in [
            (Feedback::Fallbacks, row.fallbacks > 0),
            (Feedback::Relists, is_frequent(row.relists)),
            (Feedback::Retries, is_frequent(row.retries)),
        ] {
            if occurs && !suspects.iter().any(|it| it.feedback == feedback && it.row.client == row.client) {
                suspects.push(Suspect { feedback, row: row.clone() });
            }
        }
    }

    suspects.truncate(SUSPECTS_MAX);
    suspects
}

/// Returns the load that overloads a queue, without claiming any feedback.
pub(super) fn plain_load(rows: &[RequestSummary], log: &LoadLog, world: &World) -> Vec<FeedbackLoop> {
    let load = |row: &RequestSummary, feedback: &'static str, queue: String, evidence: String| FeedbackLoop {
        message: format!("The {feedback} of {} overload {queue}: {evidence}.", row.client),
        client: row.client.clone(),
        feedback,
        queue,
    };

    // Kubelets answer each update of a pod with a patch that changes nothing.
    let writers = || {
        rows.iter().filter(|row| !matches!(row.verb, "get" | "list" | "watch") && row.client != "kubelets")
    };
    let writer_of =
        |resource: &str| writers().filter(|row| row.resource == resource).max_by_key(|row| row.served);
    let closed = world.counters().get(&("kube-apiserver".into(), "watches_closed")).copied().unwrap_or(0);

    // The rows without requests are the server's own work on events. A cache that has little lags because it is starved.
    let mut causes = Vec::new();
    for (resource, lag) in peaks(log, Measure::WatchLag) {
        let events = rows.iter().filter(|row| row.resource == resource && row.requests == 0);
        let cpu: f64 = events.map(|row| row.cpu_seconds).sum();
        let Some(row) = writer_of(resource).filter(|_| cpu >= CAUSE_SHARE_MIN * all_cpu(rows)) else {
            continue;
        };

        let used = format!("and their events used {}", describe_share(cpu, rows));
        if lag >= LAG_MIN {
            let evidence = format!("it fell {lag:.0}s behind etcd, {used}");
            causes.push(load(row, "writes", format!("the watch cache of {resource}"), evidence));
        } else if closed > 0 {
            let evidence = format!("{closed} watches were closed for falling behind, {used}");
            causes.push(load(row, "writes", format!("the watchers of {resource}"), evidence));
        }
    }

    let meters = world.work.meters.borrow();
    let is_overloaded = |queue| meters.get(&queue).is_some_and(|meter| !meter.overloaded_until.is_zero());
    if is_overloaded(QueueKind::Client)
        && let Some(row) =
            writers().filter(|row| !row.resource.starts_with("leases.")).max_by_key(|row| row.served)
    {
        let meter = &meters[&QueueKind::Client];
        let wait = meter.waits.values().max().map_or(0, std::time::Duration::as_secs);
        let evidence = format!("its backlog reached {} events, or {wait}s", meter.length_max);
        causes.push(load(row, "writes", "an informer".to_owned(), evidence));
    }

    if is_overloaded(QueueKind::Server)
        && let Some(row) = heavy_clients(rows).next()
    {
        let RequestSummary { verb, resource, requests, rejected, .. } = row;
        let used = describe_share(row.cpu_seconds, rows);
        let evidence = format!(
            "its {requests} {verb} requests for {resource} used {used}, and {rejected} were rejected"
        );
        causes.push(load(row, "requests", level_of(row), evidence));
    }

    causes
}
