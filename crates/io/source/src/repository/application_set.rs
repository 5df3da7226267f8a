//! Expands the ApplicationSets whose generators need nothing but the repository.

use super::argo::glob;
use super::catalog::Definition;
use super::manifests::settings;
use super::tree::{file_name, is_hidden, parent, shown};
use super::unit::UnitError;
use super::{Repository, scalar_text};
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const APPLICATIONS_MAX: usize = 10_000;

/// What a generator yields for one Application.
#[derive(Clone, Default)]
struct Parameters {
    /// Nested names are joined with dots.
    values: BTreeMap<String, String>,
    files: Vec<PathBuf>,
}

pub(super) fn applications(
    repository: &Repository<'_>,
    set: &Definition,
) -> Result<Vec<Definition>, UnitError> {
    let spec = &set.object["spec"];
    if !spec["templatePatch"].is_empty() {
        return Err(unsupported("templatePatch"));
    }

    let mut applications = Vec::new();
    for generator in spec["generators"].items() {
        for parameters in generate(repository, generator)? {
            let mut application = set.clone();
            application.object = parameters
                .fill(&spec["template"])?
                .with(&["apiVersion"], set.object.api_version())
                .with(&["kind"], "Application")
                .with(&["metadata", "namespace"], set.object.namespace());
            application.own_files.extend(parameters.files);
            applications.push(application);
        }
    }
    Ok(applications)
}

fn generate(repository: &Repository<'_>, generator: &Value) -> Result<Vec<Parameters>, UnitError> {
    let mut generated = Vec::new();

    for (kind, fields) in generator.entries() {
        if let Some(field) =
            ["template", "elementsYaml", "pathParamPrefix"].into_iter().find(|it| !fields[*it].is_empty())
        {
            return Err(unsupported(&format!("{field} in a generator")));
        }

        match (kind.as_str(), fields["generators"].items()) {
            ("list", _) => generated.extend(fields["elements"].items().iter().map(Parameters::of)),
            ("git", _) => generated.extend(from_git(repository, fields)?),
            ("matrix", [first, second]) => {
                for outer in generate(repository, first)? {
                    for mut inner in generate(repository, &outer.fill(second)?)? {
                        inner.values.extend(outer.values.clone());
                        inner.files.extend_from_slice(&outer.files);
                        generated.push(inner);
                    }
                    if generated.len() > APPLICATIONS_MAX {
                        return Err(unsupported(&format!(
                            "a matrix of more than {APPLICATIONS_MAX} Applications"
                        )));
                    }
                }
            }
            (other, _) => return Err(unsupported(&format!("{other:?} in its generators"))),
        }
    }
    Ok(generated)
}

fn from_git(repository: &Repository<'_>, generator: &Value) -> Result<Vec<Parameters>, UnitError> {
    let Repository { tree, layout, .. } = repository;
    let wants_files = generator["directories"].is_empty();

    let mut matching = BTreeSet::new();
    let mut exclusions = Vec::new();
    for entry in generator[if wants_files { "files" } else { "directories" }].items() {
        let text = entry["path"].str();
        let pattern = glob(text, wants_files)?;
        if entry["exclude"].bool() {
            exclusions.push(pattern);
            continue;
        }

        let start: PathBuf = parent(Path::new(text))
            .iter()
            .take_while(|it| !it.to_string_lossy().contains(['*', '?', '[', '{']))
            .collect();
        for file in tree.list(&start, &|path| !is_hidden(path)).unwrap_or_default() {
            let candidates =
                if wants_files { vec![file.as_path()] } else { file.ancestors().skip(1).collect() };
            let found =
                candidates.into_iter().filter(|path| path.file_name().is_some() && pattern.is_match(path));
            matching.extend(found.map(Path::to_owned));
        }
    }
    matching.retain(|path| !exclusions.iter().any(|pattern| pattern.is_match(path)));
    layout.require_own(
        tree,
        generator["repoURL"].str(),
        &matching.first().map(|path| shown(path)).unwrap_or_default(),
    )?;

    let mut generated = Vec::new();
    for path in matching {
        let content = if wants_files { settings(tree, &path)? } else { Value::map() };
        for element in content.as_list().map_or(std::slice::from_ref(&content), |list| list.as_slice()) {
            let mut parameters = Parameters::of(element);
            parameters.add_directory(if wants_files { parent(&path) } else { &path });
            if wants_files {
                parameters.add_name("path.filename", file_name(&path));
                parameters.files.push(path.clone());
            }

            let values = parameters.fill(&generator["values"])?;
            parameters.add("values", &values);
            generated.push(parameters);
        }
    }
    Ok(generated)
}

impl Parameters {
    fn of(element: &Value) -> Self {
        let mut parameters = Self::default();
        for (key, value) in element.entries() {
            parameters.add(key.as_str(), value);
        }
        parameters
    }

    fn add(&mut self, name: &str, value: &Value) {
        if value.as_map().is_none() {
            self.values.insert(name.to_owned(), scalar_text(value));
        }
        for (key, field) in value.entries() {
            self.add(&format!("{name}.{}", key.as_str()), field);
        }
    }

    /// Adds the parameters for a path, as both Go templates and the older templates spell them.
    fn add_directory(&mut self, directory: &Path) {
        let path = shown(directory);
        for (index, segment) in path.split('/').enumerate() {
            self.values.insert(format!("path[{index}]"), segment.to_owned());
            self.values.insert(format!("index .path.segments {index}"), segment.to_owned());
        }

        self.add_name("path.basename", file_name(directory));
        self.values.insert("path.path".to_owned(), path.clone());
        self.values.insert("path".to_owned(), path);
    }

    fn add_name(&mut self, parameter: &str, name: &str) {
        let normalized =
            name.to_lowercase().replace(|it: char| !it.is_ascii_alphanumeric() && it != '.', "-");
        self.values.insert(parameter.to_owned(), name.to_owned());
        self.values.insert(format!("{parameter}Normalized"), normalized.trim_matches(['-', '.']).to_owned());
    }

    fn fill(&self, template: &Value) -> Result<Value, UnitError> {
        match template {
            Value::List(items) => items.iter().map(|item| self.fill(item)).collect(),
            Value::Map(fields) => {
                fields.iter().map(|(key, field)| Ok((key.clone(), self.fill(field)?))).collect()
            }
            Value::Str(_) => self.fill_text(template.str()).map(Value::from),
            _ => Ok(template.clone()),
        }
    }

    fn fill_text(&self, mut rest: &str) -> Result<String, UnitError> {
        let mut text = String::new();
        while let Some((before, inner)) = rest.split_once("{{")
            && let Some((expression, after)) = inner.split_once("}}")
        {
            let value = self.values.get(expression.trim().trim_start_matches('.'));
            text.push_str(before);
            text.push_str(value.ok_or_else(|| unsupported("a template expression other than a parameter"))?);
            rest = after;
        }
        Ok(text + rest)
    }
}

fn unsupported(what: &str) -> UnitError {
    UnitError::Unknown(format!("it uses {what}, which only Argo CD can evaluate"))
}
