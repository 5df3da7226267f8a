//! Parses `descriptions.txt`, the type and parameter descriptions of the published OpenAPI documents.
//!
//! `xtask/src/codegen/descriptions.rs` documents the format.

use object::{Text, Value, json};

use crate::resource::split_api_version;
use crate::table::{TableError, lines};
use crate::version::{KubernetesVersion, ReleaseSet};

/// A release's descriptions of types and request parameters. Only the OpenAPI documents need them.
#[derive(Debug, Default)]
pub struct Descriptions {
    /// Sorted by name.
    types: Vec<TypeDescription>,
    /// In table order: by use, location and name.
    parameters: Vec<Parameter>,
    /// Group and version.
    group_versions: Vec<[Text; 2]>,
}

#[derive(Debug, Default)]
pub struct TypeDescription {
    /// The type's name, as [`crate::TypeRef::name`] returns it.
    pub name: Text,
    /// The description, or empty if upstream has none.
    pub text: Text,
    /// The required fields in upstream's order, or empty if that order is alphabetical.
    pub required: Vec<Text>,
    /// The type's `x-kubernetes-unions`, null without any.
    pub unions: Value,
    /// Sorted by name. Fields without any information are omitted.
    fields: Vec<FieldDescription>,
}

#[derive(Debug, Default)]
pub struct FieldDescription {
    pub name: Text,
    /// The description, or empty if upstream has none.
    pub text: Text,
    /// Whether it is a struct that is never absent, so that its default is `{}`.
    pub defaults_to_empty: bool,
    /// Whether it is explicitly declared an atomic list, which is the default.
    pub declared_atomic: bool,
    /// Whether it is explicitly declared a granular map, which is the default.
    pub declared_granular: bool,
    /// The name of its type, if values of that type are stored verbatim.
    pub kept_as: Option<Text>,
}

/// A request parameter.
#[derive(Debug)]
pub struct Parameter {
    /// Where the parameter is used: `*`, `patch`, `log`, or the kind of a connect request's options.
    pub use_of: Text,
    /// Whether it is a part of the path rather than of the query.
    pub in_path: bool,
    pub name: Text,
    /// Its type as OpenAPI names it: `string`, `integer` or `boolean`.
    pub type_name: Text,
    /// The description.
    pub text: Text,
}

impl Descriptions {
    /// Looks up a type's description by its short name.
    pub fn of_type(&self, name: &str) -> Option<&TypeDescription> {
        let found = self.types.binary_search_by(|known| (*known.name).cmp(name)).ok()?;
        Some(&self.types[found])
    }

    /// Lists every group and version that the release's binaries register, including those no longer served.
    /// Each has kinds such as `DeleteOptions`.
    pub fn group_versions(&self) -> impl Iterator<Item = [&str; 2]> {
        self.group_versions.iter().map(|[group, version]| [&**group, &**version])
    }

    /// Lists the parameters of a use, in the order of their names.
    pub fn parameters<'a>(&'a self, use_of: &'a str) -> impl Iterator<Item = &'a Parameter> {
        self.parameters.iter().filter(move |parameter| *parameter.use_of == *use_of)
    }
}

impl TypeDescription {
    pub fn field(&self, name: &str) -> Option<&FieldDescription> {
        let found = self.fields.binary_search_by(|known| (*known.name).cmp(name)).ok()?;
        Some(&self.fields[found])
    }
}

/// Parses the descriptions of one release.
pub(crate) fn read_descriptions(text: &str, version: KubernetesVersion) -> Result<Descriptions, TableError> {
    let mut read = Descriptions::default();
    let mut shared: Vec<Text> = Vec::new();
    let mut here = false;
    for (number, line) in lines(text) {
        let invalid = || TableError::new("descriptions.txt", number, line);
        if let Some(rest) = line.strip_prefix("text ") {
            let (_, text) = rest.split_once(' ').ok_or_else(invalid)?;
            shared.push(description(text, &shared).ok_or_else(invalid)?);
        } else if let Some(rest) = line.strip_prefix("type ") {
            here = read_type(rest, version, &shared, &mut read).ok_or_else(invalid)?;
        } else if let Some(rest) = line.strip_prefix("parameter ") {
            read_parameter(rest, version, &shared, &mut read).ok_or_else(invalid)?;
        } else if let Some(rest) = line.strip_prefix("everywhere ") {
            let (releases, rest) = rest.split_once(' ').ok_or_else(invalid)?;
            if ReleaseSet::parse(releases).ok_or_else(invalid)?.contains(version) {
                let split = |word| <[&str; 2]>::from(split_api_version(word)).map(Text::from);
                read.group_versions = rest.split(' ').map(split).collect();
            }
        } else if let (true, Some(field), Some(owner)) = (here, line.strip_prefix(' '), read.types.last_mut())
        {
            read_field(field, version, &shared, &mut owner.fields).ok_or_else(invalid)?;
        }
    }
    Ok(read)
}

/// Reads `RELEASES NAME …` and returns whether the release has the type.
fn read_type(
    rest: &str,
    version: KubernetesVersion,
    shared: &[Text],
    read: &mut Descriptions,
) -> Option<bool> {
    let (releases, rest) = rest.split_once(' ')?;
    if !ReleaseSet::parse(releases)?.contains(version) {
        return Some(false);
    }
    let (marks, text) = split_description(rest, shared)?;
    let mut marks = marks.split(' ');
    let mut found = TypeDescription { name: marks.next()?.into(), text, ..TypeDescription::default() };
    for mark in marks {
        match mark.split_once('=')? {
            ("required", names) => found.required = names.split(',').map(Text::from).collect(),
            ("unions", unions) => found.unions = json::parse(unions.as_bytes()).ok()?,
            _ => return None,
        }
    }
    read.types.push(found);
    Some(true)
}

/// Reads `[@RELEASES] NAME MARK… [DESCRIPTION]`, unless the line is for other releases.
fn read_field(
    line: &str,
    version: KubernetesVersion,
    shared: &[Text],
    fields: &mut Vec<FieldDescription>,
) -> Option<()> {
    let rest = match line.strip_prefix('@') {
        Some(rest) => {
            let (releases, rest) = rest.split_once(' ')?;
            if !ReleaseSet::parse(releases)?.contains(version) {
                return Some(());
            }
            rest
        }
        None => line,
    };
    let (marks, text) = split_description(rest, shared)?;
    let mut marks = marks.split(' ');
    let mut field = FieldDescription { name: marks.next()?.into(), text, ..FieldDescription::default() };
    for mark in marks {
        match mark.split_once('=') {
            None if mark == "{}" => field.defaults_to_empty = true,
            None if mark == "atomic" => field.declared_atomic = true,
            None if mark == "granular" => field.declared_granular = true,
            Some(("ref", name)) => field.kept_as = Some(name.into()),
            _ => return None,
        }
    }
    fields.push(field);
    Some(())
}

/// Reads `RELEASES USE PLACE NAME TYPE DESCRIPTION`.
fn read_parameter(
    rest: &str,
    version: KubernetesVersion,
    shared: &[Text],
    read: &mut Descriptions,
) -> Option<()> {
    let (releases, rest) = rest.split_once(' ')?;
    if !ReleaseSet::parse(releases)?.contains(version) {
        return Some(());
    }
    let (words, text) = split_description(rest, shared)?;
    let words: Vec<&str> = words.split(' ').collect();
    let [use_of, place, name, type_name] = words[..] else { return None };
    let in_path = place == "path";
    let use_of = use_of.into();
    let name = name.into();
    let type_name = type_name.into();
    read.parameters.push(Parameter { use_of, in_path, name, type_name, text });
    Some(())
}

/// Splits a line into its words and the description at its end, which is empty if there is none.
fn split_description<'a>(line: &'a str, shared: &[Text]) -> Option<(&'a str, Text)> {
    match line.find(" \"").or_else(|| line.find(" #")) {
        Some(end) => Some((&line[..end], description(&line[end + 1..], shared)?)),
        None => Some((line, Text::from(""))),
    }
}

/// Reads a JSON string or `#N`.
fn description(written: &str, shared: &[Text]) -> Option<Text> {
    match written.strip_prefix('#') {
        Some(number) => shared.get(number.parse::<usize>().ok()?).cloned(),
        None => match json::parse(written.as_bytes()).ok()? {
            Value::Str(text) => Some(text),
            _ => None,
        },
    }
}
