//! What the contents of a dump mean for a decision.

use object::{GroupResource, OrderBy};
use report::claims::Assumption;
use report::{Draft, Gap, GapKind, abbreviate, plural};
use source::Loaded;
use std::collections::BTreeSet;

/// How many resources get a gap of their own. With more, the user can accept all of them under one name.
const NAMED_MAX: usize = 3;
/// These are named first, because their objects can stop a drain without a sign in any pod.
const FIRST_GROUPS: [&str; 2] = ["policy", ADMISSION];
const ADMISSION: &str = "admissionregistration.k8s.io";

/// What the claims are about, and what can refuse an eviction, a new pod or its traffic.
const DECISIVE: [&str; 12] = [
    "nodes",
    "pods",
    "deployments",
    "replicasets",
    "poddisruptionbudgets",
    "resourcequotas",
    "limitranges",
    "networkpolicies",
    "validatingwebhookconfigurations",
    "mutatingwebhookconfigurations",
    "validatingadmissionpolicies",
    "mutatingadmissionpolicies",
];

const REST: &str = "the rest of the cluster";
const REMEDY: &str = "test the cluster itself, or an archive of `seaworthy copy take`";

/// Returns the gap of a report without claims, whose input may lack any object.
pub(crate) fn rest_of_the_cluster() -> Gap {
    Gap::new(GapKind::NotInInput, REST, format!("files may lack objects; {REMEDY}"))
}

/// Returns the gap of a change that was tested without a cluster.
pub(crate) fn beyond_the_repository() -> Gap {
    Gap::new(GapKind::NotInInput, REST, "its nodes, policies and other workloads were not simulated")
        .remedy("add --context NAME, or -f with an archive of `seaworthy copy take`")
}

/// Makes the claims depend on the resources that the input does not cover.
pub(crate) fn record(uncovered: &BTreeSet<&GroupResource>, loaded: &Loaded, draft: &mut Draft) {
    let gap = |subject: &str, reason: &str| Gap::new(GapKind::NotInInput, subject, reason).remedy(REMEDY);
    let uncovered: BTreeSet<String> = uncovered.iter().map(ToString::to_string).collect();

    if loaded.is_assumed_complete && loaded.record.is_some() {
        draft.gaps.push(gap(REST, "objects were removed from the archive after it was taken"));
    } else if loaded.is_assumed_complete {
        record_unlisted(loaded, draft);
    }

    let names = short_names(&uncovered);
    if names.len() <= NAMED_MAX {
        draft.gaps.extend(names.iter().map(|name| gap(name, "the files may lack them")));
    } else {
        draft.gaps.push(gap(REST, &format!("the files may lack {}", abbreviate(&names, NAMED_MAX))));
        draft.gaps.push(whole_list(&names, "resource"));
    }
}

/// Records the resources of which a full dump has neither objects nor a List: as gaps if they decide claims, else as an assumption.
fn record_unlisted(loaded: &Loaded, draft: &mut Draft) {
    let mut absent = BTreeSet::new();

    for resource in &loaded.assumed_empty {
        if decides_claims(&resource.resource, loaded) {
            let gap = Gap::new(
                GapKind::NotInInput,
                &*resource.resource,
                "the dump does not show that they were listed",
            );
            draft.gaps.push(gap.remedy(format!(
                "add to the dump: kubectl get {0} -A -o json > {0}.json",
                resource.resource
            )));
        } else {
            absent.insert(resource.to_string());
        }
    }

    let names = short_names(&absent);
    if names.is_empty() {
        return;
    }

    let assumption = Assumption::new("the cluster, like the dump, has no", abbreviate(&names, NAMED_MAX));
    for claims in draft.chapters.iter_mut().filter_map(|chapter| chapter.claims.as_mut()) {
        claims.assumptions.insert(assumption.clone());
    }
    draft.gaps.push(whole_list(&names, "absent resource"));
}

/// Returns whether a resource can change the result of a drain while no other object shows that it is missing.
fn decides_claims(plural: &str, loaded: &Loaded) -> bool {
    let has = |plural: &str| loaded.view.count(&GroupResource::new(ADMISSION, plural)) > 0;

    match plural {
        // A policy acts only with a binding, so one half is enough to ask for.
        "validatingadmissionpolicybindings" => has("validatingadmissionpolicies"),
        "mutatingadmissionpolicybindings" => has("mutatingadmissionpolicies"),
        _ => DECISIVE.contains(&plural),
    }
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
