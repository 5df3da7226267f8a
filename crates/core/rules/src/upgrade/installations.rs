//! Finds the installed add-ons, with their versions and settings.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, OrderBy, Value};
use view::View;

use crate::rule_file::upgrade_data::AddOn;
use crate::rule_file::upgrade_data::version_range::Version;
use crate::workload::{DesiredState, Template, templates};

/// A workload, with the fields that are compared with each add-on.
pub(super) struct Running<'a> {
    pub(super) template: Template<'a>,
    images: Vec<Image<'a>>,
    chart: Option<&'a str>,
}

struct Image<'a> {
    /// Has no suffix for an architecture.
    repository: &'a str,
    tag: &'a str,
}

impl<'a> Running<'a> {
    fn of(template: Template<'a>) -> Self {
        let containers = template.spec["containers"].items().iter();
        let images = containers.map(|container| Image::parse(container["image"].str())).collect();
        Self { template, images, chart: chart(&template) }
    }
}

impl<'a> Image<'a> {
    fn parse(image: &'a str) -> Self {
        let image = image.split('@').next().unwrap_or(image);
        let (repository, tag) =
            image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""));

        let without_architecture =
            ["-amd64", "-arm64"].iter().find_map(|suffix| repository.strip_suffix(suffix));
        Self { repository: without_architecture.unwrap_or(repository), tag }
    }
}

/// Returns the workloads that should have pods, in the order that [`installations`] needs.
pub(super) fn running(view: &View) -> Vec<Running<'_>> {
    let mut running: Vec<Template<'_>> =
        templates(view).filter(|of| of.wants == DesiredState::Pods).collect();

    // An add-on often has several workloads with one image. Its finding is about the one with the shortest name.
    running.order_by_key(|template| template.workload.name().len());
    running.into_iter().map(Running::of).collect()
}

/// Returns the version, the arguments, the variables and the ConfigMap keys of an add-on, each on a line of its own.
pub(super) fn settings(view: &View, template: &Template<'_>, version: Option<&Version>) -> String {
    let mut lines = Vec::from_iter(version.map(|version| format!("version={version}")));

    let volumes = template.spec["volumes"].items().iter();
    let mut config_maps: BTreeSet<&str> = volumes.map(|volume| volume["configMap"]["name"].str()).collect();
    config_maps.insert(template.workload.name());

    for container in template.spec["containers"].items() {
        for argument in container["command"].items().iter().chain(container["args"].items()).map(Value::str) {
            // ingress-nginx has `--configmap=NAMESPACE/NAME`.
            config_maps.extend(argument.rsplit(['/', '=']).next());
            lines.push(argument.to_owned());
        }

        lines.extend(
            container["env"].items().iter().map(|of| format!("{}={}", of["name"].str(), of["value"].str())),
        );
        config_maps
            .extend(container["envFrom"].items().iter().map(|source| source["configMapRef"]["name"].str()));
    }

    for config_map in
        config_maps.into_iter().filter_map(|name| view.get("configmaps", template.workload.namespace(), name))
    {
        lines.extend(
            config_map["data"].entries().map(|(key, value)| format!("{}={}", key.as_str(), value.str())),
        );
    }

    lines.join("\n") + "\n"
}

/// Returns the first workload for each namespace and version of an add-on.
pub(super) fn installations<'a>(
    running: &[Running<'a>],
    add_on: &AddOn,
) -> BTreeMap<(&'a str, Option<Version>), Template<'a>> {
    let mut found = BTreeMap::new();
    for Running { template, images, .. } in running {
        if let Some(tag) = images.iter().find_map(|image| tag_if_add_on(image, add_on)) {
            let version = Version::find(tag).or_else(|| version_in_labels(template, add_on));
            found.entry((template.workload.namespace(), version)).or_insert(*template);
        }
    }
    // A chart's other workloads, such as a default backend, have the same labels as the add-on itself.
    let by_image: BTreeSet<&str> = found.keys().map(|(namespace, _)| *namespace).collect();
    for Running { template, chart, .. } in running {
        if chart.is_some_and(|chart| version_if_add_on(chart, add_on).is_some())
            && !by_image.contains(template.workload.namespace())
        {
            let key = (template.workload.namespace(), version_in_labels(template, add_on));
            found.entry(key).or_insert(*template);
        }
    }
    found
}

/// Returns the tag of an image of the add-on, which may be empty.
fn tag_if_add_on<'a>(&Image { repository, tag }: &Image<'a>, add_on: &AddOn) -> Option<&'a str> {
    let is_match = |name: &String| {
        let Some((prefix, end)) =
            repository.len().checked_sub(name.len()).and_then(|at| repository.split_at_checked(at))
        else {
            return false;
        };
        // A registry without nested paths has `calico/node` as `calico-node`.
        let is_same = |(own, known)| own == known || known == '/' && matches!(own, '-' | '_');
        (prefix.is_empty() || prefix.ends_with('/') || prefix.ends_with("/mirrored-"))
            && end.chars().zip(name.chars()).all(is_same)
    };
    add_on.images.iter().any(is_match).then_some(tag)
}

fn label<'a>(template: &Template<'a>, key: &str) -> Option<&'a str> {
    template.workload.label(key).or_else(|| template.labels[key].as_str())
}

fn chart<'a>(template: &Template<'a>) -> Option<&'a str> {
    label(template, "helm.sh/chart").or_else(|| label(template, "chart"))
}

/// Returns the version in a label such as `istiod-1.22.3`, if the chart is the add-on's.
fn version_if_add_on<'a>(chart: &'a str, add_on: &AddOn) -> Option<&'a str> {
    let versions = add_on.charts.iter().filter_map(|name| chart.strip_prefix(name)?.strip_prefix('-'));
    versions.into_iter().find(|rest| rest.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()))
}

fn version_in_labels(template: &Template<'_>, add_on: &AddOn) -> Option<Version> {
    let chart_version = match chart(template) {
        // The labels of another chart have the version of that chart's application.
        Some(chart) => Some(version_if_add_on(chart, add_on)?),
        None => None,
    };
    let stated = label(template, "app.kubernetes.io/version").and_then(Version::find);
    stated.or_else(|| Version::find(chart_version.filter(|_| add_on.has_chart_version)?))
}
