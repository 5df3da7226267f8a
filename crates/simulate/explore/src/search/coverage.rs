//! The states that a run reached: which controller wrote to an object in which phase, how old its cache was, and which faults
//! were in force.

use apiserver::{WatchEventKind, WatchFilter};
use controlplane::ReceiptKind;
use object::{CollectMap, ObjectExt};
use rules::equivalence::is_sign_of_life;
use scenario::HistoryEntry;
use scenario::Run;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use store::{Event, EventKind};

/// The buckets of cache staleness, in milliseconds.
const AGES: [(u128, &str); 4] =
    [(300_000, "over 5 min"), (10_000, "over 10 s"), (1_000, "over 1 s"), (15, "behind")];
/// How many changes after a watch's revision are searched for one that matches the watch.
const LOOK_AHEAD: usize = 32;

/// Classifies a change, coarsely enough that many changes share a class.
pub(super) fn phase(event: &Event) -> String {
    let object = &event.object;
    let before = event.previous.as_ref().unwrap_or(&event.object);
    let what = match event.kind {
        EventKind::Created => "created",
        EventKind::Deleted => "deleted",
        _ if object.is_deleting() && !before.is_deleting() => "marked",
        _ if object.is_deleting() => "terminating",
        _ if object["status"] == before["status"] => "changed",
        _ => object["status"]["phase"].as_str().unwrap_or("status"),
    };
    format!("{} {what}", object.kind())
}

/// Returns the kind of the object that was written in a state.
pub(super) fn kind_of(state: &str) -> &str {
    state.split(", ").nth(1).and_then(|phase| phase.split(' ').next()).unwrap_or_default()
}

/// Returns the states that the processes reached, each with the time of its first occurrence.
pub(super) fn cells(run: &Run, processes: &[String]) -> BTreeMap<String, Duration> {
    let mut cells = BTreeMap::new();
    let mut changes: BTreeMap<String, Vec<(Duration, &Event)>> = BTreeMap::new();
    let mut watches: BTreeMap<&str, BTreeMap<&str, (&WatchFilter, u64)>> =
        processes.iter().map(|it| (&**it, BTreeMap::new())).collect_map();

    for (at, entry) in run.history.iter().flat_map(|history| &history.entries) {
        match entry {
            HistoryEntry::Restore(_) => changes.clear(),
            HistoryEntry::Receipt(receipt) => match (watches.get_mut(&*receipt.client), &receipt.what) {
                (Some(own), ReceiptKind::Watch { filter, after }) => {
                    own.insert(&receipt.resource, (filter, after.unwrap_or(u64::MAX)));
                }
                (Some(own), ReceiptKind::Event(event)) if event.kind != WatchEventKind::Error => {
                    own.entry(&receipt.resource)
                        .and_modify(|(_, revision)| *revision = event.object.revision());
                }
                _ => {}
            },
            HistoryEntry::Commit(commit) => {
                for event in &commit.events {
                    if let Some(own) =
                        watches.get(&*commit.process()).filter(|_| !is_sign_of_life(&event.object))
                    {
                        // Find the oldest change that the writer's watches had not delivered yet; its age is how stale
                        // the writer was.
                        let unseen = own.iter().filter_map(|(resource, (filter, revision))| {
                            let all = changes.get(*resource)?;
                            let later = &all[all.partition_point(|(_, event)| event.revision <= *revision)..];
                            Some(
                                later
                                    .iter()
                                    .take(LOOK_AHEAD)
                                    .find(|(_, event)| filter.apply(event).is_some())?
                                    .0,
                            )
                        });

                        let age_ms = at.saturating_sub(unseen.min().unwrap_or(*at)).as_millis();
                        let age =
                            AGES.iter().find(|(least, _)| age_ms > *least).map_or("fresh", |(_, word)| word);

                        // Attribute what a process does right after a fault to that fault.
                        let faults = run.result.faults.iter().filter(|it| {
                            it.fired > 0 && it.at < *at && *at <= it.until + Duration::from_secs(2)
                        });
                        let faults =
                            Vec::from_iter(faults.map(|fault| fault.kind).collect::<BTreeSet<_>>()).join("+");
                        cells
                            .entry(format!("{}, {}, {age}, {faults}", commit.user_agent, phase(event)))
                            .or_insert(*at);
                    }
                    changes.entry(event.resource.to_string()).or_default().push((*at, event));
                }
            }
        }
    }

    cells
}
