//! Names in a scenario that match nothing, which are usually typing errors.

use super::Survey;
use super::objects::{InputObject, fields_at};
use crate::FigureKind;
use controlplane::World;
use controlplane::behaviour::ContainerSelector;
use object::{ObjectExt, Value};
use schema::{Schema, TypeRef};
use std::collections::BTreeSet;

/// The namespaces that every API server creates.
const SYSTEM_NAMESPACES: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];

/// Names the fields that a built-in kind does not have.
pub(super) fn fields(survey: &Survey<'_>) -> BTreeSet<String> {
    let schema = Schema::for_version(survey.scenario.version);
    let describe = |object: &InputObject| {
        let resource = object.resource?;
        let declared = schema.type_for_kind(&resource.group, &resource.version, &resource.kind)?;
        let field = unknown_field(&object.value, declared)?;
        Some(format!("{} of {}", field.escape_debug(), object.describe()))
    };
    survey.objects.iter().filter_map(describe).collect()
}

/// Returns the name of the first field, at any depth, that a type does not have.
pub fn unknown_field<'a>(value: &'a Value, declared: TypeRef<'_>) -> Option<&'a str> {
    if let Some(item) = declared.items() {
        return value.items().iter().find_map(|value| unknown_field(value, item));
    }
    if let Some(entry) = declared.values() {
        return value.entries().find_map(|(_, value)| unknown_field(value, entry));
    }
    if declared.preserves_unknown_fields() || declared.scalar().is_some() {
        return None;
    }

    value.entries().find_map(|(name, value)| match declared.field(name.as_str()) {
        Some(field) => unknown_field(value, field.ty()),
        None => Some(name.as_str()),
    })
}

/// Names the rules under `behaviours` that select no container. Labels are not compared, because controllers add some.
pub(super) fn behaviours(survey: &Survey<'_>) -> BTreeSet<String> {
    let selects = |selector: &ContainerSelector, object: &InputObject| {
        let Some(pod) = object.as_kind("Pod") else { return false };
        let fits = |wanted: &str, is: &str| wanted.is_empty() || wanted == is;

        // The name of a workload's pod begins with that of the workload.
        let name = object.value.name();
        let has_name = name.starts_with(&*selector.name_prefix) || selector.name_prefix.starts_with(name);
        let containers = fields_at(pod, "spec.containers|initContainers|ephemeralContainers.*");

        has_name
            && fits(&selector.namespace, object.value.namespace())
            && containers.iter().any(|(_, container)| {
                fits(&selector.image, container["image"].str())
                    && fits(&selector.container, container["name"].str())
            })
    };

    let rules = survey.scenario.behaviours.iter().zip(1..);
    let unused = rules.filter(|(rule, _)| !survey.objects.iter().any(|object| selects(&rule.target, object)));
    unused.map(|(_, number)| format!("rule {number} of behaviours")).collect()
}

/// Names the properties that are limited to a namespace which is never created.
pub(super) fn namespaces(survey: &Survey<'_>) -> BTreeSet<String> {
    let created =
        survey.objects.iter().filter(|object| object.is("Namespace")).map(|object| object.value.name());
    let used = survey.objects.iter().map(|object| object.value.namespace());
    let known: BTreeSet<&str> = created.chain(used).chain(SYSTEM_NAMESPACES).chain([""]).collect();

    let properties = survey.scenario.properties.iter();
    let unknown = properties.filter(|property| !known.contains(property.parameters["namespace"].str()));
    unknown.map(|property| format!("the namespace of property {}", property.name)).collect()
}

/// Names the figures that count the writes of a resource which does not exist.
pub(super) fn resources(survey: &Survey<'_>) -> BTreeSet<String> {
    let built_in = Schema::for_version(survey.scenario.version).resources().iter();
    let custom = survey.objects.iter().filter(|object| object.is("CustomResourceDefinition"));

    let mut known: BTreeSet<String> =
        built_in.map(|resource| resource.group_resource().to_string()).collect();
    known.extend(custom.map(|definition| definition.value.name().to_owned()));

    figures(
        survey,
        |kind| matches!(kind, FigureKind::Writes { resource, .. } if !resource.is_empty() && !known.contains(resource)),
    )
}

/// Names the figures that read a counter which no simulated component has.
pub(super) fn counters(survey: &Survey<'_>) -> BTreeSet<String> {
    let is_known = |suffix: &str| World::COUNTERS.iter().any(|name| name.ends_with(suffix));
    figures(survey, |kind| matches!(kind, FigureKind::Counter(suffix) if !is_known(suffix)))
}

fn figures(survey: &Survey<'_>, is_meant: impl Fn(&FigureKind) -> bool) -> BTreeSet<String> {
    let meant = survey.scenario.figures.iter().filter(|figure| is_meant(&figure.of));
    meant.map(|figure| format!("figure {}", figure.name)).collect()
}
