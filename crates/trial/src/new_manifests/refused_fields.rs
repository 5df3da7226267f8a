//! Finds the field behind a refusal whose message has no path, by comparing the manifest with its earlier revision.

use super::plan::Plan;
use crate::codes;
use object::{FieldPath, ObjectExt, OrderBy, Pointer, Value};
use report::{FieldRef, Finding, ObjectRef};
use view::PodTemplate;

/// Points the findings about immutable fields of a StatefulSet and about Pod Security at their fields.
pub(super) fn mark(plan: &Plan<'_>, findings: &mut [Finding]) {
    for finding in findings {
        if let Some(field) = field_of(plan, finding) {
            finding.field = Some(FieldRef::Pointer(Pointer::from_tokens(field).to_string()));
        }
    }
}

fn field_of(plan: &Plan<'_>, finding: &Finding) -> Option<Vec<String>> {
    if finding.code != codes::ARRIVAL_REFUSED && finding.code != rules::codes::WORKLOAD_REFUSED_BY_SECURITY {
        return None;
    }

    let new = plan.given.iter().chain(&plan.context).find(|it| ObjectRef::of(it) == finding.object)?;
    let old = plan.in_base(new).or_else(|| rules::harm::object_of(plan.cluster, &finding.object));

    // A field that the manifest lacks may only be a default of the stored object, so it comes last.
    let mut changed = FieldPath::default().differences(old.unwrap_or(&Value::Null), new);
    changed.order_by_key(|field| field.get(new).is_null());
    let mut changed = changed.into_iter().map(|field| field.0);

    // The title quotes the API server, which lists the fields that may change.
    if let Some((_, mutable)) = finding.title.split_once("updates to statefulset spec for fields other than")
    {
        return changed.find(
            |field| matches!(&field[..], [spec, key, ..] if spec == "spec" && !has_word(mutable, key)),
        );
    }

    let (_, violations) = finding.title.split_once("violates PodSecurity")?;
    let template = if new.kind() == "Pod" { "" } else { PodTemplate::of(new)?.pointer };
    let pod_spec = Pointer::parse(&format!("{template}/spec")).ok()?.tokens().to_vec();

    let is_named = |field: &Vec<String>| {
        let mut keys = field.iter().filter(|key| key.parse::<usize>().is_err());
        field.starts_with(&pod_spec) && keys.next_back().is_some_and(|key| has_word(violations, key))
    };
    let named = changed.find(is_named);
    Some(named.unwrap_or(pod_spec))
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|letter: char| !letter.is_alphanumeric()).any(|other| other == word)
}
