//! Collects the files of a chart and its dependencies, and copies them for Helm.

use super::download::RemoteChart;
use super::manifests::settings;
use super::scalar_text;
use super::staging::Staging;
use super::tree::{Tree, file_name, has_extension, is_hidden, join, parent};
use super::unit::UnitError;
use crate::render::ChartArchive;
use object::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) const CHART_FILE: &str = "Chart.yaml";

/// The limit for the nesting of dependencies, symbolic links and archives.
const DEPTH_MAX: usize = 10;
const FILES_MAX: usize = 100_000;

#[derive(Clone, Default)]
pub(super) struct ChartFiles {
    /// The file of the repository for each path within the chart.
    pub sources: BTreeMap<PathBuf, PathBuf>,
    /// The dependencies that the repository lacks, by their directories within the chart.
    pub missing: BTreeMap<PathBuf, RemoteChart>,
}

impl ChartFiles {
    /// Adds the chart in `directory` at the path `target`.
    pub(super) fn add_chart(
        &mut self,
        tree: &Tree,
        directory: &Path,
        target: &Path,
        depth: usize,
    ) -> Result<(), UnitError> {
        self.add_directory(tree, directory, target, depth)?;

        let optional = |name: &str| settings(tree, &directory.join(name)).unwrap_or_default();
        let metadata = settings(tree, &directory.join(CHART_FILE))?;
        let requirements = optional("requirements.yaml");
        let lock = optional("Chart.lock");
        let vendored = tree.list(&directory.join("charts"), &|_| false).unwrap_or_default();

        for dependency in metadata["dependencies"].items().iter().chain(requirements["dependencies"].items())
        {
            let name = dependency["name"].str();
            let url = dependency["repository"].str();
            if url.is_empty() || vendored.iter().any(|path| is_chart_named(tree, path, name)) {
                continue;
            }

            let place = join(&target.join("charts"), name)?;
            if let Some(path) = url.strip_prefix("file://") {
                self.add_chart(tree, &tree.resolve(&join(directory, path)?)?, &place, depth + 1)?;
                continue;
            }

            let mut version = scalar_text(&dependency["version"]);
            let is_range = version.contains(['^', '~', '<', '>', '*', 'x', ' ']);
            if is_range
                && let Some(locked) = lock["dependencies"].items().iter().find(|it| it["name"] == name)
            {
                version = scalar_text(&locked["version"]);
            }
            self.missing.insert(place, RemoteChart::new(url, name, &version));
        }
        Ok(())
    }

    fn add_directory(
        &mut self,
        tree: &Tree,
        directory: &Path,
        target: &Path,
        depth: usize,
    ) -> Result<(), UnitError> {
        if depth > DEPTH_MAX || self.sources.len() > FILES_MAX {
            return Err(too_large());
        }

        for path in tree.list(directory, &|path| !is_hidden(path))? {
            if file_name(&path) == ".git" || is_hidden(&path) && tree.is_directory(&path) {
                continue;
            }

            let place = target.join(path.strip_prefix(directory).unwrap_or(&path));
            let real = tree.resolve(&path)?;
            if tree.is_directory(&real) {
                self.add_directory(tree, &real, &place, depth + 1)?;
            } else {
                self.sources.insert(place, real);
            }
        }
        Ok(())
    }
}

fn is_chart_named(tree: &Tree, path: &Path, name: &str) -> bool {
    if !has_extension(path, &["tgz"]) {
        return settings(tree, &path.join(CHART_FILE)).is_ok_and(|metadata| metadata["name"] == name);
    }

    let rest = file_name(path).strip_prefix(name).unwrap_or_default();
    rest.trim_start_matches(['-', 'v']).starts_with(|first: char| first.is_ascii_digit() || first == '.')
}

/// A chart in a temporary directory, with all archives unpacked.
pub(super) struct ChartCopy {
    pub staging: Staging,
    pub skips_schema: bool,
    /// Whether a `values.schema.json` was omitted, because Helm would follow its references to any file or URL.
    pub lacks_schema: bool,
}

impl ChartCopy {
    pub(super) fn add_file(&mut self, path: &Path, bytes: &[u8], depth: usize) -> Result<(), UnitError> {
        if has_extension(path, &["tgz"]) && file_name(parent(path)) == "charts" {
            return self.add_archive(&path.with_extension("unpacked"), bytes, depth + 1);
        }

        let is_schema = file_name(path).eq_ignore_ascii_case("values.schema.json");
        if is_schema && self.skips_schema {
            return Ok(());
        }
        if is_schema && !object::json::parse(bytes).is_ok_and(|schema| is_self_contained(&schema)) {
            self.lacks_schema = true;
            return Ok(());
        }
        self.staging.write(path, bytes)
    }

    pub(super) fn add_archive(&mut self, target: &Path, bytes: &[u8], depth: usize) -> Result<(), UnitError> {
        if depth > DEPTH_MAX {
            return Err(too_large());
        }

        let archive = ChartArchive::unpack(bytes)
            .map_err(|error| UnitError::Unknown(format!("cannot unpack a chart archive: {error}")))?;
        self.staging.reserve(archive.bytes as usize)?;

        for (path, content) in archive.files {
            self.add_file(&target.join(path), &content, depth)?;
        }
        Ok(())
    }
}

fn is_self_contained(schema: &Value) -> bool {
    let are_fields_local = schema.entries().all(|(key, field)| match (key.as_str(), field.as_str()) {
        ("$ref" | "$dynamicRef" | "$recursiveRef", Some(target)) => target.starts_with('#'),
        ("$schema", Some(url)) => {
            ["http://json-schema.org/", "https://json-schema.org/"].iter().any(|it| url.starts_with(it))
        }
        _ => is_self_contained(field),
    });
    are_fields_local && schema.items().iter().all(is_self_contained)
}

fn too_large() -> UnitError {
    UnitError::Unknown(
        "the chart has too many files, or its dependencies or links are nested too deeply".to_owned(),
    )
}
