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
    let uncovered: BTreeSet<String> = uncovered.iter().map(ToString::to_string).collect();

    if loaded.is_assumed_complete && loaded.record.is_some() {
        draft.gaps.push(gap(REST, "objects were removed from the archive after it was taken"));
    } else if loaded.is_assumed_complete {
        assume_empty(&uncovered, loaded, draft);
    }

    let names = short_names(&uncovered);
    if names.len() <= NAMED_MAX {
        draft.gaps.extend(names.iter().map(|name| gap(name, "the files may lack them")));
    } else {
        draft.gaps.push(gap(REST, &format!("the files may lack {}", abbreviate(&names, NAMED_MAX))));
        draft.gaps.push(whole_list(&names, "resource"));
    }
}

/// Only a tool that lists every resource writes a full dump, which supports the assumption that the absent ones are empty.
fn assume_empty(uncovered: &BTreeSet<String>, loaded: &Loaded, draft: &mut Draft) {
    let mut absent = crate::rbac::built_in_resources();
    absent.retain(|resource| loaded.view.count(resource.as_str()) == 0 && !uncovered.contains(resource));
    let names = short_names(&absent);

    let assumption = Assumption::new("the cluster, like the dump, has no", abbreviate(&names, NAMED_MAX));
    for claims in draft.chapters.iter_mut().filter_map(|chapter| chapter.claims.as_mut()) {
        claims.assumptions.insert(assumption.clone());
    }
    draft.gaps.push(whole_list(&names, "absent resource"));
}

/// Completes an abbreviated list, for `-v` and JSON.
fn whole_list(names: &[&str], noun: &str) -> Gap {
    Gap::new(GapKind::NotInInput, plural(names.len(), noun), names.join(", ")).affecting_no_claim()
}

/// Returns the names of resources without their groups, the most important first.
fn short_names(resources: &BTreeSet<String>) -> Vec<&str> {
    let mut sorted: Vec<&String> = resources.iter().collect();
    sorted.order_by_key(|it| FIRST_GROUPS.iter().position(|group| it.ends_with(group)).unwrap_or(usize::MAX));

    // Events expire, so a quiet cluster has none, and nothing in a simulation reacts to them.
    sorted.into_iter().filter_map(|it| it.split('.').next()).filter(|name| *name != "events").collect()
}
