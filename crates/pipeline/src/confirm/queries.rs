//! Which objects a finding compares. This follows from the objects that it names and from those that its check has
//! not found, whatever its code.

use object::{ObjectExt, Selector, Value, value};
use report::{Finding, ObjectRef};
use rules::AbsentObject;
use source::{Filter, PAGE_OBJECTS, Query, Rereader};
use std::collections::BTreeSet;
use view::View;

/// An Event records the past, and a Lease is compared with the time of its own list.
const NEVER_REREAD: [&str; 2] = ["Event", "Lease"];

/// Returns the objects of other kinds that a finding compares its object with.
pub(super) fn counterparts(finding: &Finding, view: &View) -> Vec<ObjectRef> {
    let object = &finding.object;
    let in_evidence = finding.evidence.iter().filter_map(|evidence| evidence.object.as_ref());
    let is_other = |other: &&ObjectRef| other.kind != object.kind && !NEVER_REREAD.contains(&&*other.kind);
    let mut others: Vec<ObjectRef> = in_evidence.chain(&finding.affected).filter(is_other).cloned().collect();

    // A node may have joined or left between the lists.
    let snapshot = view.snapshot();
    if object.kind == "Pod"
        && let Some(pod) = snapshot.get("pods", &object.namespace, &object.name)
        && !pod.node_name().is_empty()
        && snapshot.count("nodes") > 0
        && snapshot.get("nodes", "", pod.node_name()).is_none()
    {
        others.push(ObjectRef::new("v1", "Node", "", pod.node_name()));
    }
    others
}

/// Returns the queries for the objects that a finding names, and for those that they select.
pub(super) fn of(finding: &Finding, view: &View, rereader: &Rereader) -> Vec<Query> {
    let counterparts = counterparts(finding, view);
    let in_evidence = finding.evidence.iter().filter_map(|evidence| evidence.object.as_ref());

    let mut named = BTreeSet::from([&finding.object]);
    named.extend(finding.owner.iter().chain(&finding.affected).chain(in_evidence).chain(&counterparts));
    named.retain(|object| !NEVER_REREAD.contains(&&*object.kind));

    let mut by_name = Vec::new();
    for object in named {
        let group = schema::split_api_version(&object.api_version).0;
        by_name.extend(rereader.query(
            group,
            &object.kind,
            &object.namespace,
            Filter::Name(object.name.clone()),
        ));
    }

    // Without these, a deleted pod would be noticed but its equally broken replacement would not.
    let by_labels = of_selected(&by_name, view, rereader);

    by_name.retain(|query| {
        let Some(object) = query.select(view).pop() else { return true };
        !by_labels.iter().any(|wider| wider.resource == query.resource && wider.matches(object))
    });
    [by_name, by_labels].concat()
}

/// How far the rounds have followed the objects that checks have not found.
#[derive(Default)]
pub(super) struct MissingObjects {
    requested: BTreeSet<AbsentObject>,
    appeared: BTreeSet<AbsentObject>,
}

impl MissingObjects {
    /// Asks once for each object, and once for what it selects if it has appeared. Without the latter, a new Service
    /// would seem to have no endpoints.
    pub(super) fn next_queries(
        &mut self,
        objects: &BTreeSet<AbsentObject>,
        view: &View,
        rereader: &Rereader,
    ) -> Vec<Query> {
        let mut queries = Vec::new();

        for object in objects {
            let Some(query) = of_absent(object, view, rereader) else { continue };
            let exists = !query.select(view).is_empty();

            if exists && self.appeared.insert(object.clone()) {
                queries.extend(of_selected(&[query], view, rereader));
            } else if !exists && self.requested.insert(object.clone()) {
                queries.push(query);
            }
        }
        queries
    }
}

fn of_absent(object: &AbsentObject, view: &View, rereader: &Rereader) -> Option<Query> {
    // A reference can hold any text, and the namespace becomes part of a URL.
    if !object.namespace.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
        return None;
    }

    let known = view.known_kinds().find(|known| known.resource == object.resource)?;
    rereader.query(&object.resource.group, &known.kind, &object.namespace, Filter::Name(object.name.clone()))
}

/// Returns the queries for what the objects of other queries select.
fn of_selected(by_name: &[Query], view: &View, rereader: &Rereader) -> Vec<Query> {
    let mut by_labels: Vec<Query> = Vec::new();
    for object in by_name.iter().flat_map(|query| query.select(view)) {
        for query in selected_by(object, rereader) {
            if !by_labels.contains(&query) && query.select(view).len() <= PAGE_OBJECTS {
                by_labels.push(query);
            }
        }
    }
    by_labels
}

/// Returns the queries for the pods that an object selects, and for the objects between it and them.
fn selected_by(object: &Value, rereader: &Rereader) -> Vec<Query> {
    let mut queries = Vec::new();
    let mut add =
        |group, kind, filter| queries.extend(rereader.query(group, kind, object.namespace(), filter));

    let selector = &object["spec"]["selector"];
    let selector = if object.api_version() == "v1" && object.kind() == "Service" {
        let of_slices = Selector::from_map(&value!({"kubernetes.io/service-name": object.name()}));
        add("discovery.k8s.io", "EndpointSlice", Filter::Labels(of_slices));
        add("", "Endpoints", Filter::Name(object.name().to_owned()));
        Selector::from_map(selector)
    } else {
        Selector::from_label_selector(selector).unwrap_or_else(|_| Selector::nothing())
    };

    if !selector.requirements().is_empty() && !object.namespace().is_empty() {
        if object.kind() == "Deployment" {
            add("apps", "ReplicaSet", Filter::Labels(selector.clone()));
        }
        add("", "Pod", Filter::Labels(selector));
    }
    queries
}
