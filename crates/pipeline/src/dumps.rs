//! What the contents of a dump mean for a decision.

use object::{GroupResource, OrderBy};
use report::claims::Assumption;
use report::{Draft, Gap, GapKind, abbreviate, plural};
use source::Loaded;
use std::collections::BTreeSet;

/// How many resources get a gap of their own. With more, the user can accept all of them under one name.
const NAMED_MAX: usize = 3;
/// These are named first, because their objects can stop a drain without a sign in any pod.
const FIRST_GROUPS: [&str; 2] = ["policy", "admissionregistration.k8s.io"];

const REST: &str = "the rest of the cluster";
const REMEDY: &str = "test the cluster itself, or an archive of `seaworthy copy take`";

/// Returns the gap of a report without claims, whose input may lack any object.
pub(crate) fn rest_of_the_cluster() -> Gap {
    Gap::new(GapKind::NotInInput, REST, format!("files may lack objects; {REMEDY}"))
}

/// Makes the claims depend on the resources that the input does not cover.
pub(crate) fn record(uncovered: &BTreeSet<&GroupResource>, loaded: &Loaded, draft: &mut Draft) {
    let gap = |subject: &str, reason: &str| Gap::new(GapKind::NotInInput, subject, reason).remedy(REMEDY);

    if loaded.is_assumed_complete && loaded.record.is_some() {
        draft.gaps.push(gap(REST, "objects were removed from the archive after it was taken"));
    } else if loaded.is_assumed_complete {
        // Only a tool that lists every resource writes what such a dump has, but it may have been edited since.
        for claims in draft.chapters.iter_mut().filter_map(|chapter| chapter.claims.as_mut()) {
            claims.assumptions.insert(Assumption::new("the dump lacks no PDB, policy or other object", ""));
        }
    }

    // Events expire, so a quiet cluster has none, and nothing in a simulation reacts to them.
    let mut missing: Vec<&GroupResource> =
        uncovered.iter().copied().filter(|it| &*it.resource != "events").collect();
    missing
        .order_by_key(|it| FIRST_GROUPS.iter().position(|group| **group == *it.group).unwrap_or(usize::MAX));
    let names: Vec<&str> = missing.iter().map(|it| &*it.resource).collect();

    if names.len() <= NAMED_MAX {
        draft.gaps.extend(names.iter().map(|name| gap(name, "the files do not show whether there are more")));
        return;
    }
    draft.gaps.push(gap(REST, &format!("the files may lack {}", abbreviate(&names, NAMED_MAX))));

    // This only completes the list, for `-v` and JSON.
    let all = Gap::new(GapKind::NotInInput, plural(names.len(), "resource"), names.join(", "));
    draft.gaps.push(all.affecting_no_claim());
}
