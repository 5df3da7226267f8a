//! The headline, the tables and the gaps of the losses.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::findings::{Damage, about};
use super::loss::Kind;
use super::search::{Basis, LossResult};
use object::{CollectMap, OrderBy};
use report::{Gap, GapKind, Table, abbreviate, plural};
use std::collections::BTreeMap;

const ROWS_MAX: usize = 50;
/// The most single points of failure in the headline, and the most names in a cell.
const NAMED_MAX: usize = 3;

/// Counts the single points of failure, and names the worst.
pub(super) fn headline(results: &[LossResult<'_>], harms: &[Vec<Damage<'_>>]) -> String {
    let mut lasting = Vec::new();
    let mut brief = Vec::new();
    for (result, harms) in results.iter().zip(harms) {
        let name = format!("{} {}", result.loss.kind.noun(), result.loss.name);
        if result.control_plane.is_some() || harms.iter().any(Damage::is_lasting) {
            lasting.push(name);
        } else if !harms.is_empty() {
            brief.push(name);
        }
    }

    let tested = count(results.iter());
    let is_verified =
        results.iter().flat_map(|result| &result.effects).all(|effect| effect.unverified.is_none());
    let points = plural(lasting.len() + brief.len(), "single point");
    let mut headline = match (lasting.is_empty(), brief.is_empty()) {
        (true, true) => format!("no single point of failure among {tested}"),
        (true, false) if is_verified => {
            format!("{points} of failure among {tested}; each outage ends by itself")
        }
        (true, false) => format!("{points} of failure among {tested}"),
        (false, _) => {
            format!(
                "{points} of failure among {tested}; no recovery without {}",
                abbreviate(lasting, NAMED_MAX)
            )
        }
    };

    if !is_verified {
        headline += "; recovery is not fully verified";
    }
    headline
}

/// Counts losses by kind: `3 nodes and 1 zone`.
fn count<'a>(results: impl Iterator<Item = &'a LossResult<'a>>) -> String {
    let mut counts: BTreeMap<Kind, usize> = BTreeMap::new();
    for result in results {
        *counts.entry(result.loss.kind).or_default() += 1;
    }

    let counts: Vec<String> = counts.into_iter().map(|(kind, count)| plural(count, kind.noun())).collect();
    match counts.split_last() {
        Some((last, first @ [_, ..])) => format!("{} and {last}", first.join(", ")),
        _ => counts.concat(),
    }
}

/// Lists what goes down, for how long and why, beginning with what never recovers.
pub(super) fn single_points(results: &[LossResult<'_>], harms: &[Vec<Damage<'_>>]) -> Table {
    let mut rows: Vec<[String; 4]> = Vec::new();
    for LossResult { loss, control_plane, .. } in results {
        if let Some(reason) = control_plane {
            rows.push([
                loss.to_string(),
                "the control plane stops".to_owned(),
                "never recovers".to_owned(),
                reason.clone(),
            ]);
        }
    }

    let mut harms: Vec<&Damage<'_>> = harms.iter().flatten().collect();
    harms
        .order_by_key(|harm| (!harm.effect.stays_down(harm.workload), !harm.effect.goes_down(harm.workload)));
    let total = rows.len() + harms.len();
    rows.extend(harms.into_iter().take(ROWS_MAX).map(|harm| {
        let what = format!("{} {}", harm.workload.name, harm.state());
        [harm.result.loss.to_string(), what, harm.duration(), harm.cause()]
    }));

    table("Single points of failure", ["loss", "what happens", "how long", "why"], rows, total)
}

/// Lists the groups of equivalent losses, with the outcome of the first.
pub(super) fn groups(cluster: &Cluster<'_>, results: &[LossResult<'_>]) -> Table {
    let mut groups: BTreeMap<_, Vec<&LossResult<'_>>> = BTreeMap::new();
    for (at, result) in results.iter().enumerate() {
        let class = (result.loss.kind, result.control_plane.is_some());
        match result.basis {
            Basis::Simulated => groups.entry((Basis::Like(at), None)).or_default().insert(0, result),
            Basis::Like(_) => groups.entry((result.basis, None)).or_default().push(result),
            basis => groups.entry((basis, Some(class))).or_default().push(result),
        }
    }

    let total = groups.len();
    let rows = groups.into_iter().map(|((basis, _), members)| {
        let how = if matches!(basis, Basis::Like(_)) { "simulated" } else { "screened" };
        let others = abbreviate(members[1..].iter().map(|result| result.loss.name), NAMED_MAX);
        [members[0].loss.to_string(), how.to_owned(), outcome(cluster, members[0]), others]
    });
    table("Losses that were tested", ["loss", "how", "in the end", "also stands for"], rows.collect(), total)
}

fn outcome(cluster: &Cluster<'_>, result: &LossResult<'_>) -> String {
    let name = |id: usize| &cluster.workloads.all[id].name;
    let is_short = |effect: &Effect| {
        effect.obstacle.as_ref().is_some_and(|it| *it != Obstacle::PerNode || effect.remaining == 0)
    };

    let short = result.effects.iter().filter(|effect| is_short(effect));
    let short: Vec<String> = short
        .map(|effect| {
            let all = plural(cluster.workloads.all[effect.workload].pods.len(), "pod");
            format!("{} has {} of {all}", name(effect.workload), effect.in_the_end)
        })
        .collect();

    match result.effects.iter().map(|effect| effect.settled_after).max() {
        _ if result.control_plane.is_some() => "the control plane stops".to_owned(),
        _ if result.effects.iter().any(|effect| effect.unverified.is_some()) => "not verified".to_owned(),
        _ if !short.is_empty() => abbreviate(short, NAMED_MAX),
        Some(settled) if !settled.is_zero() => format!("all pods are back after {}", about(settled)),
        _ => "no pod has to move".to_owned(),
    }
}

fn table(title: &str, columns: [&str; 4], rows: Vec<[String; 4]>, total: usize) -> Table {
    let mut table = Table::new(title, columns);
    rows.into_iter().take(ROWS_MAX).for_each(|row| table.row(row));

    if total > ROWS_MAX {
        table.row([format!("and {} more", total - ROWS_MAX)]);
    }
    table
}

/// Returns what the budget left out, and the workloads whose recovery is unknown.
pub(super) fn gaps(cluster: &Cluster<'_>, results: &[LossResult<'_>]) -> Vec<Gap> {
    let mut gaps = Vec::new();

    let left_out = || results.iter().filter(|result| result.basis == Basis::Screened);
    if left_out().next().is_some() {
        let names = abbreviate(left_out().map(|result| result.loss.name), NAMED_MAX);
        let reason = format!("screened only, because the budget for simulations was used up: {names}");
        gaps.push(Gap::new(GapKind::NotSimulated, format!("the loss of {}", count(left_out())), reason));
    }

    let effects = results.iter().flat_map(|result| &result.effects);
    let unverified: BTreeMap<usize, &String> =
        effects.filter_map(|effect| Some((effect.workload, effect.unverified.as_ref()?))).collect_map();
    for (id, reason) in unverified {
        let name = &cluster.workloads.all[id].name;
        gaps.push(
            Gap::new(GapKind::NotVerified, format!("the recovery of {name}"), reason).about(name.clone()),
        );
    }
    gaps
}
