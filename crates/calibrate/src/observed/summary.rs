//! Describes a load in a few lines, and lists what its simulation leaves out.

use super::load::{Load, Requests};
use object::{OrderBy, Value, value};
use report::duration::minutes_and_seconds;
use report::{abbreviate, quantity};
use schema::Verb;
use std::collections::BTreeMap;
use std::time::Duration;

/// The most entries in one line.
const SHOWN_MAX: usize = 3;
/// The kinds of skipped requests that get their own gap, and those that the last gap names.
const GAPS_MAX: usize = 4;
const OTHERS_MAX: usize = 50;

/// Returns a resource without its group.
pub(super) fn short(resource: &str) -> &str {
    resource.split('.').next().unwrap_or(resource)
}

fn number(value: f64) -> String {
    quantity(value, "")
}

/// Returns the entries by their value, the highest first.
fn ranked<T>(entries: impl IntoIterator<Item = (T, f64)>) -> Vec<(T, f64)> {
    let mut entries: Vec<(T, f64)> = entries.into_iter().collect();
    entries.order_by(|one, other| other.1.total_cmp(&one.1));
    entries
}

/// Returns a line with the highest entries; `None` if there are none.
fn line(title: &str, entries: impl IntoIterator<Item = (String, f64)>) -> Option<String> {
    let shown: Vec<String> = ranked(entries).into_iter().take(SHOWN_MAX).map(|(text, _)| text).collect();
    (!shown.is_empty()).then(|| format!("{title}: {}", shown.join(", ")))
}

/// Returns the field `summary` of a fragment.
pub(super) fn of(load: &Load) -> Value {
    let gaps = skipped(load).into_iter().chain(load.gaps.iter().cloned());
    let gaps: Value = gaps.map(|(subject, reason)| value!({"subject": subject, "reason": reason})).collect();
    value!({
        "perSecond": load.all_requests() / load.seconds, "usedCores": load.server.used_cores,
        "simulatedPercent": simulated_percent(load), "failedPercent": 100.0 * load.failed / load.all_requests(),
        "lines": lines(load), "gaps": gaps,
    })
}

fn simulated_percent(load: &Load) -> f64 {
    (100.0 * load.simulated_requests() / load.all_requests()).floor()
}

fn lines(load: &Load) -> Vec<String> {
    let rate = |count: f64| number(count / load.seconds);
    let overview = format!(
        "{} requests per second and {} watches, from {} over {}; {}% of the requests are simulated",
        rate(load.all_requests()),
        number(load.watches.values().fold(0.0, |sum, watches| sum + watches.open)),
        load.source,
        minutes_and_seconds(Duration::from_secs(load.seconds.round() as u64)),
        simulated_percent(load)
    );

    let busiest = |title: &str, key: &dyn Fn(&Requests) -> Option<String>| {
        let mut counts: BTreeMap<String, f64> = BTreeMap::new();
        for (key, count) in load.requests.iter().filter_map(|requests| Some((key(requests)?, requests.count)))
        {
            *counts.entry(key).or_default() += count;
        }
        line(title, counts.into_iter().map(|(key, count)| (format!("{key} {}/s", rate(count)), count)))
    };
    let requests = busiest("Requests", &|it| Some(format!("{} {}", it.verb.as_str(), short(&it.resource))));
    let clients = busiest("Clients", &|it| it.client.as_ref().map(|client| client.name.clone()));

    let lists = load.requests.iter().filter(|it| it.verb == Verb::List && it.returned >= 2.0).map(|it| {
        (
            format!("{} {} {}/s", number(it.returned.round()), short(&it.resource), rate(it.count)),
            it.count * it.returned,
        )
    });

    let objects =
        load.objects.iter().filter(|(_, objects)| objects.count > 0.0).filter_map(|(resource, objects)| {
            let bytes = objects.bytes?;
            let size = quantity((bytes / 102.4).round() / 10.0, "KiB");
            Some((format!("{} {} of {size}", number(objects.count), short(resource)), objects.count * bytes))
        });

    [Some(overview), requests, clients, line("Lists", lists), line("Objects", objects)]
        .into_iter()
        .flatten()
        .collect()
}

/// Returns a subject and a reason for the requests that are not simulated.
fn skipped(load: &Load) -> Vec<(String, String)> {
    let percent = |count: f64| quantity(100.0 * count / load.all_requests(), "%");
    let mut named = ranked(load.skipped.iter().map(|(description, count)| (description, *count)));
    let others = if named.len() > GAPS_MAX + 1 { named.split_off(GAPS_MAX) } else { Vec::new() };

    let own = |(description, count): (&String, f64)| {
        (description.clone(), format!("{} of the requests", percent(count)))
    };
    let mut gaps: Vec<(String, String)> = named.into_iter().map(own).collect();

    if !others.is_empty() {
        let total = percent(others.iter().map(|(_, count)| count).sum());
        let each = others.iter().map(|(description, count)| format!("{description} {}", percent(*count)));
        let reason = format!("{total} of the requests: {}", abbreviate(each, OTHERS_MAX));
        gaps.push((format!("{} other kinds of requests", others.len()), reason));
    }
    gaps
}
