//! Repeated `--namespace`. Each namespace is read and checked alone, which needs only namespace-scoped RBAC, and the
//! results are merged.

use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::{Input, namespace_hint, namespaces_of};
use object::{CollectMap, GroupResource, GroupVersion, ObjectExt, Value};
use report::CheckResult;
use source::Loaded;
use std::collections::{BTreeMap, BTreeSet};
use view::{Plurals, Unread, View};

/// Reads the source. Returns everything that was read, and the views on which the rules run.
pub(crate) fn read(
    source: &Input,
    options: &source::Options<'_>,
    frontend: &dyn Frontend,
) -> Result<(Loaded, Vec<View>), Failure> {
    let namespaces = source.namespaces();
    let (mut loaded, views) = match &namespaces[..] {
        [] | [_] => {
            let loaded = source.read(frontend, options)?;
            let view = loaded.view.clone();
            return Ok((loaded, vec![view]));
        }
        _ if source.live().is_some() => {
            let mut others = source.read_namespaces(frontend, options)?;
            let mut loaded = others.remove(0);
            let mut views = vec![loaded.view.clone()];
            for other in others {
                append_new(&mut loaded.notes, other.notes);
                append_new(&mut loaded.problems, other.problems);
                views.push(other.view);
                if let (Some(rereader), Some(other)) = (&mut loaded.rereader, other.rereader) {
                    rereader.merge(other);
                }
            }
            (loaded, views)
        }
        // Files are read only once, because they may be a pipe.
        several => {
            let mut loaded = source.in_namespace(None).read(frontend, options)?;
            let views = several.iter().map(|namespace| restrict(&loaded.view, namespace));
            let views = views.collect::<Result<Vec<View>, Failure>>()?;
            let is_selected = |namespace: &str| namespace.is_empty() || several.contains(&namespace);
            loaded.manifests.retain(|placed| is_selected(placed.object.namespace()));
            (loaded, views)
        }
    };

    // Cluster-scoped objects are in every view.
    let mut seen = BTreeSet::new();
    let objects = views.iter().flat_map(|view| view.snapshot().iter());
    let objects =
        objects.filter(|(resource, object)| seen.insert((*resource, object.namespace(), object.name())));
    let unread: BTreeSet<&Unread> = views.iter().flat_map(View::unread).collect();
    loaded.view = view_like(&loaded.view, objects, unread).with_namespaces(&namespaces);
    loaded.objects = seen.len();
    Ok((loaded, views))
}

/// Returns the view of one namespace and all cluster-scoped objects.
pub(super) fn restrict(all: &View, namespace: &str) -> Result<View, Failure> {
    if !namespaces_of(all).contains(namespace) {
        let failure = Failure::unchecked(format!("namespace {namespace:?} not found in the input"));
        return Err(failure.with_hints(namespace_hint(namespace, all)));
    }
    let is_within = |(resource, object): &(&GroupResource, &Value)| match object.namespace() {
        "" if resource.group.is_empty() && &*resource.resource == "namespaces" => object.name() == namespace,
        own => own.is_empty() || own == namespace,
    };
    let converted =
        all.converted_manifests().iter().filter(|(_, of)| ["", namespace].contains(&of.namespace()));
    let requested = all.requested_deprecated_apis().map(<[_]>::to_vec).map_err(Into::into);
    Ok(view_like(all, all.snapshot().iter().filter(is_within), all.unread())
        .with_namespace(namespace)
        .with_converted_manifests(converted.cloned().collect())
        .with_requested_deprecated_apis(requested))
}

/// Builds a view with the time, source and version of `model`.
fn view_like<'a>(
    model: &View,
    objects: impl Iterator<Item = (&'a GroupResource, &'a Value)>,
    unread: impl IntoIterator<Item = &'a Unread>,
) -> View {
    let mut plurals = Plurals::new();
    let mut values = Vec::new();
    let mut last = None;
    for (resource, object) in objects {
        if last.replace(resource) != Some(resource)
            && let Ok(served) = GroupVersion::parse(object.api_version())
        {
            plurals = plurals.with(&served.group, object.kind(), &resource.resource);
        }
        values.push(object.clone());
    }
    let view = View::from_objects_with(values, model.now(), plurals)
        .up_to(model.latest())
        .with_served_kinds(model.known_kinds().collect())
        .with_source(model.source());
    let view = model.kubernetes_version().into_iter().fold(view, View::with_kubernetes_version);
    let view = model.logs().into_iter().cloned().fold(view, View::with_logs);
    unread.into_iter().cloned().fold(view, View::with_unread)
}

/// Merges the results of the same checks on several namespaces. `all` has the objects of all of them.
pub(crate) fn merge(mut results: impl Iterator<Item = Vec<CheckResult>>, all: &View) -> Vec<CheckResult> {
    let mut merged = results.next().unwrap_or_default();
    for others in results {
        merged
            .iter_mut()
            .zip(others)
            .for_each(|(result, other)| absorb(result, other, &|resource| all.count(resource)));
    }
    merged
}

/// Merges two results of one check. Both may count the same objects, so `count_max` limits the sum for each resource.
pub(crate) fn absorb(result: &mut CheckResult, other: CheckResult, count_max: &dyn Fn(&str) -> usize) {
    let known: BTreeMap<String, usize> =
        result.findings.iter().enumerate().map(|(at, finding)| (finding.identity.clone(), at)).collect_map();
    for finding in other.findings {
        // A node or a StorageClass can be reported for each namespace that uses it.
        let Some(same) = known.get(&finding.identity).map(|at| &mut result.findings[*at]) else {
            result.findings.push(finding);
            continue;
        };
        same.outcome = same.outcome.max(finding.outcome);
        same.too_new &= finding.too_new;
        same.impact = same.impact.into_iter().chain(finding.impact).min();
        append_new(&mut same.affected, finding.affected);
        append_new(&mut same.consequences, finding.consequences);
        append_new(&mut same.paths, finding.paths);
    }
    for read in other.looked_at {
        match result.looked_at.iter_mut().find(|known| known.resource == read.resource) {
            Some(known) => known.count = (known.count + read.count).min(count_max(&read.resource)),
            None => result.looked_at.push(read),
        }
    }
    append_new(&mut result.too_new, other.too_new);
    append_new(&mut result.errors, other.errors);
    append_new(&mut result.notes, other.notes);
    append_new(&mut result.not_given, other.not_given);
    append_new(&mut result.unknown, other.unknown);
    if rules::find(&result.name).is_some() {
        append_new(&mut result.gaps, other.gaps);
    } else {
        // A user's rule is unmatched only if it matches nothing in any of the namespaces.
        result.gaps.retain(|gap| other.gaps.iter().any(|same| same.subject == gap.subject));
    }
    result.partial |= other.partial;
    result.skipped = result.skipped.take().and(other.skipped);
    result.judge();
}

pub(crate) fn append_new<T: PartialEq>(list: &mut Vec<T>, mut more: Vec<T>) {
    more.retain(|item| !list.contains(item));
    list.append(&mut more);
}
