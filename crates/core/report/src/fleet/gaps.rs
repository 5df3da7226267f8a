//! Groups the gaps, assumptions and notes of many clusters.

use super::{ClusterRow, one_line, spread};
use crate::{Gap, GapKind, first_items, plural};
use object::OrderBy;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The number of different gaps of one kind that are listed.
const GAPS_MAX: usize = 200;

/// The number of different assumptions or notes that are listed.
const TEXTS_MAX: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Class {
    kind: GapKind,
    is_decisive: bool,
    is_accepted: bool,
}

struct SharedGap {
    /// The gap of the first cluster, with the findings that all of them hide.
    gap: Gap,
    clusters: Vec<usize>,
}

/// The gaps so far, by class and subject.
#[derive(Default)]
pub(super) struct Gaps(BTreeMap<Class, BTreeMap<String, SharedGap>>);

impl Gaps {
    pub(super) fn add(&mut self, cluster: usize, mut gap: Gap) {
        let class =
            Class { kind: gap.kind, is_decisive: gap.is_decisive, is_accepted: gap.accepted.is_some() };
        let alike = self.0.entry(class).or_default();

        if alike.len() >= GAPS_MAX && !alike.contains_key(&gap.subject) {
            gap.subject = "further gaps".to_owned();
            gap.reason = format!("only {} of each kind are listed", plural(GAPS_MAX, "gap"));
            gap.remedy = None;
        }

        match alike.get_mut(&gap.subject) {
            Some(shared) => {
                shared.gap.failures += gap.failures;
                shared.gap.warnings += gap.warnings;
                add_once(&mut shared.clusters, cluster);
            }
            None => _ = alike.insert(gap.subject.clone(), SharedGap { gap, clusters: vec![cluster] }),
        }
    }

    pub(super) fn finish(self, rows: &[ClusterRow]) -> Vec<Gap> {
        let mut gaps = Vec::new();

        for SharedGap { mut gap, clusters } in self.0.into_values().flat_map(BTreeMap::into_values) {
            // The subject stays, because users accept a gap by it.
            gap.reason = format!("{}: {}", spread(&clusters, rows), gap.reason);
            gap.remedy = gap.remedy.as_deref().map(one_line);
            gaps.push(gap);
        }
        gaps
    }
}

/// Sentences, each with the clusters whose reports have it.
#[derive(Default)]
pub(super) struct Texts(BTreeMap<String, Vec<usize>>);

impl Texts {
    pub(super) fn add(&mut self, cluster: usize, texts: &[String]) {
        for text in texts {
            add_once(self.0.entry(one_line(text)).or_default(), cluster);
        }
    }

    /// Returns the most widespread first.
    fn sorted(self, rows: &[ClusterRow]) -> Vec<String> {
        let mut texts = Vec::from_iter(self.0);
        texts.order_by_key(|(_, clusters)| Reverse(clusters.len()));
        texts.iter().map(|(text, clusters)| format!("{text}, {}", spread(clusters, rows))).collect()
    }

    pub(super) fn into_notes(self, rows: &[ClusterRow]) -> Vec<String> {
        first_items(self.sorted(rows), TEXTS_MAX)
    }

    pub(super) fn into_assumptions(self, rows: &[ClusterRow]) -> Vec<String> {
        let mut clauses = self.sorted(rows);
        if clauses.len() > TEXTS_MAX {
            let omitted = clauses.split_off(TEXTS_MAX - 1).len();
            clauses
                .push(format!("{} in the reports of the clusters hold", plural(omitted, "more assumption")));
        }
        clauses
    }
}

fn add_once(clusters: &mut Vec<usize>, cluster: usize) {
    if clusters.last() != Some(&cluster) {
        clusters.push(cluster);
    }
}
