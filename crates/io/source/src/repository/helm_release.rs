//! Flux HelmReleases (fluxcd/helm-controller, `docs/spec/v2/helmreleases.md`).

use super::catalog::{Catalog, Definition, describe};
use super::chart::{Chart, escaped};
use super::download::RemoteChart;
use super::kustomization::KUSTOMIZATIONS;
use super::placeholders::{UNKNOWN_VALUE, has_unknown_value, placeholder};
use super::recipe::{Content, Recipe};
use super::tree::file_name;
use super::unit::{CrdPolicy, Tool, UnitError};
use super::{Repository, flux, non_empty, scalar_text};
use crate::render::ValuesFile;
use object::{ObjectExt, Value};
use std::path::Path;

const RELEASE_NAME_MAX: usize = 53;

pub(super) fn prepare(
    repository: &Repository<'_>,
    catalog: &Catalog,
    declared: &Definition,
    recipe: &mut Recipe,
) -> Result<(), UnitError> {
    let object = &declared.object;
    let spec = &object["spec"];
    let namespace = non_empty(&spec["targetNamespace"]).or(non_empty(&object["metadata"]["namespace"]));
    let release = release_name(object);

    recipe.unit.tool = Tool::Helm;
    recipe.unit.prunes = true;
    recipe.unit.namespace = namespace.map(str::to_owned);
    recipe.unit.release = Some(release.clone());
    recipe.unit.crds = crd_policy(spec);
    flux::read_common_fields(spec, recipe);

    // The values are inputs even if the chart is not found.
    for definition in spec["valuesFrom"].items().iter().filter_map(|reference| catalog.get(object, reference))
    {
        recipe.outer_files.extend(definition.files());
    }

    let mut chart = find_chart(repository, catalog, declared, recipe)?;
    chart.install_as(&release, namespace);
    for reference in spec["valuesFrom"].items() {
        add_referenced_values(catalog, declared, reference, &mut chart, recipe)?;
    }

    chart.add_inline_values(&spec["values"], &declared.file);
    if !spec["values"].is_empty() {
        recipe.unit.values_files.insert(0, declared.file.clone());
    }
    if has_unknown_value(&spec["values"]) {
        recipe.unit.assumptions.push("some of its values are encrypted or not in the repository".to_owned());
    }

    chart.post_renderers =
        spec["postRenderers"].items().iter().map(|it| flux::patches_and_images(&it["kustomize"])).collect();
    recipe.add(&repository.tree, Content::Chart(Box::new(chart)));
    Ok(())
}

fn release_name(object: &Value) -> String {
    let name =
        match (non_empty(&object["spec"]["releaseName"]), non_empty(&object["spec"]["targetNamespace"])) {
            (Some(name), _) => name.to_owned(),
            (None, Some(namespace)) => format!("{namespace}-{}", object.name()),
            (None, None) => object.name().to_owned(),
        };

    if name.len() <= RELEASE_NAME_MAX {
        return name;
    }
    format!("{name:.40}-{:.12}", object::sha256::sha256_hex(name.as_bytes()))
}

fn crd_policy(spec: &Value) -> CrdPolicy {
    if spec["upgrade"]["crds"] == "CreateReplace" {
        CrdPolicy::Replace
    } else if spec["install"]["crds"] == "Skip" || spec["install"]["skipCRDs"].bool() {
        CrdPolicy::Skip
    } else {
        CrdPolicy::Create
    }
}

fn find_chart(
    repository: &Repository<'_>,
    catalog: &Catalog,
    declared: &Definition,
    recipe: &mut Recipe,
) -> Result<Chart, UnitError> {
    let Repository { tree, layout, .. } = repository;
    let undefined =
        |reference: &Value| UnitError::Unknown(format!("{} is not in the repository", describe(reference)));

    // `template` is an OCIRepository or a HelmChart, and `owner` is the object that contains it.
    let mut owner = &declared.object;
    let mut template = &owner["spec"]["chart"];
    if let Some(reference) = owner["spec"].get("chartRef") {
        owner = &flux::source(repository, catalog, owner, reference, recipe)
            .ok_or_else(|| undefined(reference))?
            .object;
        template = owner;
    }

    let spec = &template["spec"];
    if template.kind() == "OCIRepository" {
        return Ok(oci_chart(spec, &declared.file));
    }

    let reference = &spec["sourceRef"];
    let source = flux::source(repository, catalog, owner, reference, recipe);
    let mut chart = if reference["kind"] == "HelmRepository" {
        let url = source.ok_or_else(|| undefined(reference))?.object["spec"]["url"].str();
        Chart::of_remote(
            RemoteChart::new(url, spec["chart"].str(), &scalar_text(&spec["version"])),
            &declared.file,
        )
    } else {
        recipe.unit.directory =
            flux::local_path(repository, source, reference, spec["chart"].str(), &declared.file)?;
        Chart::open(tree, &recipe.unit.directory)?
    };

    chart.ignores_missing_values = spec["ignoreMissingValuesFiles"].bool();
    for file in spec["valuesFiles"].items() {
        if chart.remote().is_some() {
            chart.packaged_values.push(file.str().to_owned());
        } else {
            chart.add_values_file(tree, &layout.locate(tree, file.str())?)?;
        }
    }
    Ok(chart)
}

fn oci_chart(spec: &Value, declared_in: &Path) -> Chart {
    let url = spec["url"].str();
    let revision = &spec["ref"];
    let remote = match non_empty(&revision["digest"]) {
        Some(digest) => RemoteChart::at(&format!("{url}@{digest}"), ""),
        None => RemoteChart::at(url, &scalar_text(revision.get("semver").unwrap_or(&revision["tag"]))),
    };
    Chart::of_remote(remote, declared_in)
}

/// Adds one entry of `valuesFrom`.
fn add_referenced_values(
    catalog: &Catalog,
    declared: &Definition,
    reference: &Value,
    chart: &mut Chart,
    recipe: &mut Recipe,
) -> Result<(), UnitError> {
    let name = describe(reference);
    let key = non_empty(&reference["valuesKey"]).unwrap_or("values.yaml");

    chart.input.hides_all_values |= reference["kind"] == "Secret";

    let text = match catalog.get(&declared.object, reference) {
        Some(definition) => {
            let files = definition.own_files.iter().filter(|file| !KUSTOMIZATIONS.contains(&file_name(file)));
            recipe.unit.values_files.splice(0..0, files.cloned());

            let missing =
                || UnitError::failed(&declared.file, format!("valuesFrom: {name} has no key {key}"));
            definition.data().remove(key).ok_or_else(missing)?
        }
        None => placeholder(&format!("{name}/{key}")),
    };
    if text.contains(UNKNOWN_VALUE) {
        recipe
            .unit
            .assumptions
            .push(format!("the values in key {key} of {name} are encrypted or not in the repository"));
    }

    // A value with a target path overrides even the inline values, as `--set` does.
    let unquoted = ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    match (non_empty(&reference["targetPath"]), unquoted) {
        (Some(path), _) if reference["literal"].bool() => {
            chart.input.set_string.push(format!("{path}={}", escaped(&text)))
        }
        (Some(path), Some(unquoted)) => chart.input.set_string.push(format!("{path}={unquoted}")),
        (Some(path), None) => chart.input.set.push(format!("{path}={text}")),
        (None, _) if text.starts_with(UNKNOWN_VALUE) => {}
        (None, _) => chart.input.values.push(ValuesFile { name, text }),
    }
    Ok(())
}
