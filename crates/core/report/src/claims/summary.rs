//! Claims in words: "31 of 34 workloads stay up, 2 are down for up to 40 s, 1 blocks the drain".

use super::{Claim, ClaimResult, Claims, Status};
use crate::duration::rounded_up;
use crate::figure::number;
use crate::phrase::plural;
use std::collections::BTreeMap;

impl Claim {
    /// Returns the result to show. It is `None` if there is none, or if a gap about this very object puts it in doubt.
    pub fn shown_result(&self) -> Option<ClaimResult> {
        self.result.filter(|result| result.is_lasting() || self.gaps.is_empty())
    }

    /// Returns whether a summary counts it. An unknown workload of the provider does, because it leaves the decision open.
    pub(crate) fn is_counted(&self) -> bool {
        self.provider.is_none() || self.shown_result().is_none()
    }

    /// Returns what happens to the object, such as `is down for up to 40 s`.
    pub fn words(&self) -> String {
        predicate(self.shown_result(), &[self])
    }
}

impl Claims {
    /// Counts the claims by their result.
    pub fn summary(&self) -> String {
        let (counted, managed): (Vec<&Claim>, Vec<&Claim>) =
            self.iter().partition(|claim| claim.is_counted());
        let (workloads, others): (Vec<&Claim>, Vec<&Claim>) =
            counted.into_iter().partition(|claim| claim.is_workload);

        let mut parts = Vec::new();
        parts.extend(tally(&workloads, "workload", ClaimResult::StaysUp));
        parts.extend(tally(&others, "other object", ClaimResult::Applied));
        if let Some(provider) = managed.first().and_then(|claim| claim.provider.as_ref()) {
            parts.push(format!("not counted: {} of {provider}", plural(managed.len(), "workload")));
        }
        if parts.is_empty() {
            return "there are no workloads".to_owned();
        }

        let has_results = self.iter().any(|claim| claim.shown_result().is_some());
        let caveat = if has_results && !self.gaps.is_empty() { "as far as tested, " } else { "" };
        format!("{caveat}{}", parts.join("; "))
    }
}

/// Counts one kind of claim. `harmless` stands for all results in which nothing stops.
fn tally(claims: &[&Claim], noun: &str, harmless: ClaimResult) -> Option<String> {
    let mut by_result: BTreeMap<Option<ClaimResult>, Vec<&Claim>> = BTreeMap::new();
    for claim in claims {
        let result = claim.shown_result().map(|it| if it < ClaimResult::Stopped { harmless } else { it });
        by_result.entry(result).or_default().push(claim);
    }
    let unknown = by_result.remove_entry(&None);

    let mut clauses = Vec::new();
    for (result, alike) in by_result.into_iter().chain(unknown) {
        let total =
            if clauses.is_empty() { format!(" of {}", plural(claims.len(), noun)) } else { String::new() };
        clauses.push(format!("{}{total} {}", number(alike.len() as f64), predicate(result, &alike)));
    }
    (!clauses.is_empty()).then(|| clauses.join(", "))
}

/// Returns the end of a sentence about claims with one result.
pub(crate) fn predicate(result: Option<ClaimResult>, claims: &[&Claim]) -> String {
    let [of_one, of_several] = match result {
        None => ["is unknown", "are unknown"],
        Some(ClaimResult::Untouched) => ["is not affected", "are not affected"],
        Some(ClaimResult::Applied) => ["is applied", "are applied"],
        Some(ClaimResult::StaysUp) => ["stays up", "stay up"],
        Some(ClaimResult::Stopped) => ["is stopped", "are stopped"],
        Some(ClaimResult::BelowMajority) => ["loses its majority", "lose their majority"],
        Some(ClaimResult::Down) => ["is down", "are down"],
        Some(ClaimResult::Fails) => ["fails", "fail"],
        Some(ClaimResult::BlocksDrain) => ["blocks the drain", "block the drain"],
        Some(ClaimResult::NeverRecovers) => ["never recovers", "never recover"],
        Some(ClaimResult::LosesData) => ["loses data", "lose data"],
    };
    let mut text = if claims.len() == 1 { of_one } else { of_several }.to_owned();

    if matches!(result, Some(ClaimResult::BelowMajority | ClaimResult::Down))
        && let Some(longest) = claims.iter().filter_map(|claim| claim.downtime()).max()
    {
        text += &format!(" for up to {}", rounded_up(longest));

        if let count @ 1.. = claims.iter().filter(|claim| claim.downtime().is_none()).count() {
            text += &format!(" ({count} of them without a known end)");
        }
    }

    let provider = claims.first().and_then(|claim| claim.provider.as_ref());
    if let Some(provider) = provider.filter(|_| !claims.iter().any(|claim| claim.is_counted())) {
        text += &format!(" (managed by {provider})");
    } else if result.is_none_or(ClaimResult::is_harm) {
        match claims.iter().filter(|claim| claim.status == Status::Accepted).count() {
            0 => {}
            count if count == claims.len() => text += " (accepted)",
            count => text += &format!(" ({count} accepted)"),
        }
    }
    text
}
