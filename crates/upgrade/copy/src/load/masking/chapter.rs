//! The part of the report of `copy load` about masks.

use super::search::{KINDS, MaskResult, Survivors};
use crate::codes;
use crate::summary::LISTED_MAX;
use report::{Chapter, Finding, ObjectRef, Outcome, Table, abbreviate, plural};

/// How many places one sentence names.
const NAMED_MAX: usize = 3;

/// The tests of the masks of one load.
#[derive(Debug, Default)]
pub struct Masking {
    /// The PVCs whose masked data was searched.
    pub(in crate::load) tested: Vec<(String, MaskResult)>,
    /// The PVCs with a mask that have data which was not searched.
    pub(in crate::load) untested: Vec<(String, Untested)>,
    /// Sentences with the redacted errors of commands that succeeded.
    pub(in crate::load) notes: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
pub(in crate::load) enum Untested {
    /// An earlier run has filled the volume with the same mask.
    Kept,
    /// An earlier release has filled the volume.
    UnknownMask,
    /// A dump is loaded into a volume that already exists.
    EarlierData,
}

impl Untested {
    fn warning(self, claim: &str) -> Finding {
        let refresh = "pass --refresh to copy, mask and search it again";
        let (reason, remedy) = match self {
            Self::Kept => {
                ("an earlier run applied the same mask, and the files were not searched again", refresh)
            }
            Self::UnknownMask => {
                ("an earlier release filled it, without recording or testing its mask", refresh)
            }
            Self::EarlierData => (
                "the PVC already existed, and only the new dump was searched",
                "if it may hold original values, delete the PVC and its workload, and load the archive again",
            ),
        };

        unverified(claim, "earlier data", reason).remedy(remedy)
    }
}

impl Masking {
    /// Counts the PVCs whose mask left values that the user has not accepted.
    pub fn failures(&self) -> usize {
        self.tested.iter().filter(|(_, result)| result.has_failed()).count()
    }

    pub(in crate::load) fn describe(&self, chapter: &mut Chapter) {
        chapter.findings.extend(self.untested.iter().map(|(claim, untested)| untested.warning(claim)));
        chapter.prose.extend_from_slice(&self.notes);
        if self.tested.is_empty() {
            return;
        }

        let mut totals = Table::new("Masking", ["PVC", "kind", "sampled", "found after masking"]);
        let mut places =
            Table::new("Original values after masking", ["PVC", "place", "kind", "found", "accepted"]);

        for (claim, result) in &self.tested {
            for (kind, sampled) in &result.sampled {
                let of_kind = result.survivors.iter().filter(|(survivors, _)| survivors.kind == *kind);
                let found: usize = of_kind.map(|(_, count)| count).sum();
                totals.row([claim, kind, &sampled.to_string(), &found.to_string()]);
            }

            for (Survivors { accepted, place, kind }, count) in result.survivors.iter().take(LISTED_MAX) {
                places.row([
                    claim.as_str(),
                    place,
                    kind,
                    &count.to_string(),
                    accepted.as_deref().unwrap_or("no"),
                ]);
            }
            if result.survivors.len() > LISTED_MAX {
                places.row([claim, &format!("and {} more", result.survivors.len() - LISTED_MAX)]);
            }

            chapter.findings.extend(result.has_failed().then(|| failure(claim, result)));
            chapter.findings.extend(warnings(claim, result));
        }

        chapter.tables.push(totals);
        chapter.tables.extend((!places.rows.is_empty()).then_some(places));
        chapter.prose.push(
            "The masked data was searched only for the sampled values. Names, postal addresses and encoded values may remain."
                .to_owned(),
        );
    }
}

fn claim_ref(claim: &str) -> ObjectRef {
    let (namespace, name) = claim.split_once('/').unwrap_or_default();

    ObjectRef::new("v1", "PersistentVolumeClaim", namespace, name)
}

fn failure(claim: &str, result: &MaskResult) -> Finding {
    let mut places = Vec::new();
    let mut total = 0;
    for (survivors, count) in result.survivors.iter().filter(|(it, _)| it.accepted.is_none()) {
        places.push(&survivors.place);
        total += count;
    }
    places.dedup();

    let title =
        format!("the mask left {} in {}", plural(total, "original value"), abbreviate(places, NAMED_MAX));
    Finding::new(codes::COPY_MASK_INCOMPLETE, Outcome::Fail, claim_ref(claim), title)
        .because("anyone with access to the target cluster could read them, so the load was stopped")
        .remedy("extend `mask` in the --data file, or list the harmless places under `accept`")
}

/// `subject` tells the warnings about one PVC apart.
fn unverified(claim: &str, subject: &str, title: &str) -> Finding {
    Finding::new(codes::COPY_MASK_UNVERIFIED, Outcome::Warn, claim_ref(claim), title)
        .about([subject])
        .because("original values may remain in the target cluster")
}

fn warnings(claim: &str, result: &MaskResult) -> Vec<Finding> {
    let mut warnings = Vec::new();

    if result.sampled.values().all(|&count| count == 0) {
        let title = "the original data has no value of a known form, so the mask was not tested";
        let remedy = "describe the sensitive values under `patterns` in the --data file";
        warnings.push(unverified(claim, "empty sample", title).remedy(remedy));
    }

    for (kind, &count) in &result.sampled {
        if count == 0 && !KINDS.contains(&kind.as_str()) {
            let title = format!("the pattern {kind} matches nothing in the original data");
            warnings.push(unverified(claim, kind, &title).remedy("correct or remove it in the --data file"));
        }
    }

    if !result.unreadable.is_empty() {
        let places = abbreviate(&result.unreadable, NAMED_MAX);
        let title = format!("compressed or encrypted data cannot be searched: {places}");
        let remedy = "pass plain text through `mask`, or let it delete those files";
        warnings.push(unverified(claim, "compressed data", &title).remedy(remedy));
    }

    if result.lacks_column_names {
        let title = "the dump does not name all columns, so numbers without a known form were not sampled";
        let remedy = "dump with `pg_dump --column-inserts` or `mariadb-dump --complete-insert`";
        warnings.push(unverified(claim, "unnamed columns", title).remedy(remedy));
    }

    if result.is_sample_full {
        let title = "the sample was full before all files or columns were read";
        warnings.push(unverified(claim, "full sample", title).remedy("search the copied data yourself"));
    }
    warnings
}
