//! The tables and the gaps of the losses.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::findings::{Damage, about};
use super::loss::Kind;
use super::search::{Basis, LossResult};
use object::OrderBy;
use report::{Gap, GapKind, Table, abbreviate, plural};
use std::collections::BTreeMap;

const ROWS_MAX: usize = 50;
/// The most names in a cell.
const NAMED_MAX: usize = 3;

/// Counts losses by kind: `3 nodes and 1 zone`.
pub(super) fn count<'a>(results: impl Iterator<Item = &'a LossResult<'a>>) -> String {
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
        // Screening still counts the pods that each workload keeps.
        let subject = format!("the loss of {}", count(left_out()));
        gaps.push(Gap::new(GapKind::NotSimulated, subject, reason).affecting_no_claim());
    }

    let mut unverified = BTreeMap::new();
    for effect in results.iter().flat_map(|result| &result.effects) {
        let Some(reason) = &effect.unverified else { continue };
        let workload = &cluster.workloads.all[effect.workload];
        let gap = Gap::new(GapKind::NotVerified, format!("the recovery of {}", workload.name), reason);

        // A workload that keeps enough pods stays up whether or not the others are replaced.
        if effect.goes_down(workload) || effect.in_the_end < workload.needed {
            unverified.insert(effect.workload, gap.about(workload.name.clone()));
        } else {
            unverified.entry(effect.workload).or_insert_with(|| gap.affecting_no_claim());
        }
    }
    gaps.extend(unverified.into_values());
    gaps
}
