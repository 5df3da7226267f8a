//! The failing child of a custom resource. An operator often reports only that it waits for an object that it has created.

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, ObservationKind};

use super::{Diagnoser, observe};
use crate::age::created_at;
use crate::format::{cause, kubectl};
use crate::operators::{is_custom, state_of};

/// How many descendants are looked at.
const VISITED_MAX: usize = 500;

pub(super) fn explain(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding) {
    let view = diagnoser.view;
    let own = &finding.object;
    let group = schema::split_api_version(&own.api_version).0;
    if !is_custom(group) {
        return;
    }

    let parent = view.get(&view.resource_of(group, &own.kind), &own.namespace, &own.name);
    let Some((child, state)) = parent.and_then(|parent| deepest_failure(diagnoser, parent)) else { return };

    let named = ObjectRef::of(child);
    observe(finding, ObservationKind::Cause, format!("it owns {named}: {}", cause(&state)));

    if let Some(reported) = diagnoser.findings.get(&named) {
        Diagnoser::link(finding, reported);
    } else {
        let resource = view.resource_of(schema::split_api_version(child.api_version()).0, child.kind());
        let named = ObjectRef::new("", &resource.to_string(), &named.namespace, &named.name);
        finding.remedy.insert(0, kubectl("describe", &named));
    }
}

/// Returns the most distant descendant with a problem, and of those the newest, because earlier attempts may remain.
fn deepest_failure<'a>(diagnoser: &Diagnoser<'a, '_>, parent: &'a Value) -> Option<(&'a Value, String)> {
    let state = |object: &'a Value| {
        let reported = diagnoser.findings.get(&ObjectRef::of(object)).map(|finding| finding.title.clone());
        let is_custom = is_custom(schema::split_api_version(object.api_version()).0);

        reported.or_else(|| state_of(object).filter(|_| is_custom)).map(|state| (object, state))
    };

    let mut visited = BTreeSet::from([parent.uid()]);
    let mut generation = vec![parent];
    let mut deepest = None;

    while !generation.is_empty() && visited.len() < VISITED_MAX {
        let owners = generation.iter().filter(|owner| !owner.uid().is_empty());
        let children = owners.flat_map(|owner| diagnoser.view.owned_by(owner.uid())).map(|(_, child)| child);
        generation = children.filter(|child| visited.insert(child.uid())).take(VISITED_MAX).collect();

        let failing = generation.iter().copied().filter_map(state);
        deepest = failing.max_by_key(|(child, _)| created_at(child)).or(deepest);
    }
    deepest
}
