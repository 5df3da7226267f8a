//! The table of descriptions: what the published API documents say beyond what `types.txt` holds.
//!
//! Types and fields are described in the Go source that the server publishes its documents from, since
//! `api/openapi-spec` is recorded without the sentences about possible values (see [`super::enums`]).
//!
//! Line formats (fields are separated by spaces):
//! - `text N "…"`: a description that several fields share, as a JSON string.
//! - `type RELEASES NAME [required=A,B] [unions=JSON] [DESCRIPTION]`: `required` holds the order of the required fields
//!   where it is not that of their names, `unions` is the type's `x-kubernetes-unions`.
//! - ` FIELD MARK… [DESCRIPTION]`, below its type and indented by one space; `@RELEASES ` before it when not all releases
//!   of the type have it. Marks: `{}` is a struct and no pointer, so that its default is empty; `atomic` and `granular`
//!   are stated explicitly although they are the default; `ref=TYPE` names the type of an opaque value.
//! - `parameter RELEASES USE PLACE NAME TYPE DESCRIPTION`: a parameter of requests. `USE` is `*`, or what it belongs to:
//!   the kind of a connection's options, `log` or `patch`.
//!
//! - `everywhere RELEASES GV…`: the group-versions that have kinds such as `DeleteOptions`, also those no longer served.
//!
//! A description is a JSON string or `#N`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::releases::{Release, Variants};
use super::types::{self, WORKING_DIRECTORY};
use super::{Outcome, table};

const SOURCE: &str = "pkg/generated/openapi/zz_generated.openapi.go";

/// How far the description of a type, a field's name and a field's description are indented.
const TYPE_INDENT: usize = 4;
const FIELD_INDENT: usize = 5;
const TEXT_INDENT: usize = 7;

/// A text that occurs this often is written once.
const SHARED_AT_LEAST: usize = 3;

/// Descriptions by the type's short name and the field's name, which is empty for the type itself; as JSON strings.
type Descriptions = BTreeMap<(String, String), String>;

/// One type over all releases: its own line, and one line for each field.
#[derive(Default)]
struct Rows {
    own: Variants,
    fields: BTreeMap<String, Variants>,
}

pub fn table(releases: &[Release]) -> Outcome<String> {
    let mut rows: BTreeMap<String, Rows> = BTreeMap::new();
    for release in releases {
        let described = read(&release.text(SOURCE)?)
            .map_err(|line| format!("1.{} {SOURCE}: not a description: {line}", release.minor))?;
        for (name, schema) in types::schemas(release)? {
            note_type(release, &types::short(&name)?, &schema, &described, &mut rows)?;
        }
    }

    let mut parameters = Variants::default();
    let mut everywhere = Variants::default();
    for release in releases {
        note_parameters(release, &mut parameters)?;
        let document = release.json("api/openapi-spec/swagger.json")?;
        let kinds = &document["definitions"]["io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"];
        let kinds = types::group_version_kinds(&kinds["x-kubernetes-group-version-kind"])?;
        everywhere.note(release.minor, kinds.replace("/DeleteOptions", "").replace(',', " "));
    }

    // Descriptions that occur often are written once, and referred to by number.
    let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
    let type_variants = rows.values().flat_map(|rows| rows.fields.values().chain([&rows.own]));
    let lines = type_variants.chain([&parameters]).flat_map(Variants::iter);
    for text in lines.filter_map(|(line, _)| description(line)) {
        *uses.entry(text).or_default() += 1;
    }
    let shared: BTreeMap<&str, usize> = uses
        .into_iter()
        .filter(|(_, uses)| *uses >= SHARED_AT_LEAST)
        .map(|(text, _)| text)
        .zip(0..)
        .collect();

    let shorten = |line: &str| match description(line).and_then(|text| Some((text, shared.get(text)?))) {
        Some((text, number)) => format!("{}#{number}", &line[..line.len() - text.len()]),
        None => line.to_owned(),
    };

    let mut content: String = shared.iter().map(|(text, number)| format!("text {number} {text}\n")).collect();
    for (name, rows) in &rows {
        for (line, releases) in rows.own.iter() {
            content.push_str(&format!("type {releases} {name}{}\n", shorten(line)));
            for (line, field_releases) in rows.fields.values().flat_map(Variants::iter) {
                match releases.and(field_releases) {
                    Some(both) if both == releases => content.push_str(&format!(" {}\n", shorten(line))),
                    Some(both) => content.push_str(&format!(" @{both} {}\n", shorten(line))),
                    None => {}
                }
            }
        }
    }

    for (line, releases) in parameters.iter() {
        content.push_str(&format!("parameter {releases} {}\n", shorten(line)));
    }
    for (line, releases) in everywhere.iter() {
        content.push_str(&format!("everywhere {releases} {line}\n"));
    }

    Ok(table::with_head(
        "The descriptions of the types of the Kubernetes API.",
        &[WORKING_DIRECTORY, SOURCE],
        &content,
    ))
}

fn note_type(
    release: &Release,
    name: &str,
    schema: &Value,
    described: &Descriptions,
    rows: &mut BTreeMap<String, Rows>,
) -> Outcome<()> {
    let description = |field: &str| {
        described.get(&(name.to_owned(), field.to_owned())).map(|text| format!(" {text}")).unwrap_or_default()
    };

    let row = rows.entry(name.to_owned()).or_default();
    let mut own = String::new();
    let required = types::words(&schema["required"]);
    if !required.is_sorted() {
        own.push_str(&format!(" required={}", required.join(",")));
    }
    if let Some(unions) = schema.get("x-kubernetes-unions") {
        own.push_str(&format!(" unions={unions}"));
    }
    row.own.note(release.minor, own + &description(""));

    for (field, property) in schema["properties"].as_object().into_iter().flatten() {
        let mut line = field.clone();
        if property["default"] == serde_json::json!({}) {
            line.push_str(" {}");
        }
        if property["x-kubernetes-list-type"] == "atomic" {
            line.push_str(" atomic");
        }
        if property["x-kubernetes-map-type"] == "granular" {
            line.push_str(" granular");
        }
        if let Some(target) = kept_type(property) {
            line.push_str(&format!(" ref={}", types::short(target)?));
        }
        line.push_str(&description(field));
        // A field without marks or a description needs no line.
        if line != *field {
            row.fields.entry(field.clone()).or_default().note(release.minor, line);
        }
    }
    Ok(())
}

/// Returns the type that a property or its items refer to, if `types.txt` treats it as opaque.
fn kept_type(schema: &Value) -> Option<&str> {
    let target = [&schema["$ref"], &schema["allOf"][0]["$ref"]].into_iter().find_map(Value::as_str);
    match target.map(|target| target.trim_start_matches("#/components/schemas/")) {
        Some(name) => matches!(types::scalar_of(name), Some("raw" | "any")).then_some(name),
        None => [&schema["items"], &schema["additionalProperties"]]
            .into_iter()
            .filter(|it| it.is_object())
            .find_map(kept_type),
    }
}

/// Collects the parameters of all operations in a release. It skips `name`, whose description contains the
/// kind.
fn note_parameters(release: &Release, parameters: &mut Variants) -> Outcome<()> {
    for file in release.files(WORKING_DIRECTORY)? {
        let document = release.json(&format!("{WORKING_DIRECTORY}/{file}"))?;
        for (path, item) in document["paths"].as_object().into_iter().flatten() {
            let common = item["parameters"].as_array().map(Vec::as_slice).unwrap_or_default();
            for operation in
                item.as_object().into_iter().flat_map(|item| item.values()).filter(|it| it.is_object())
            {
                let action = operation["x-kubernetes-action"].as_str();
                let of_operation = match action {
                    Some("connect") => operation["x-kubernetes-group-version-kind"]["kind"].as_str(),
                    _ if path.ends_with("/log") => Some("log"),
                    _ => None,
                };
                let own = operation["parameters"].as_array().map(Vec::as_slice).unwrap_or_default();
                for parameter in common.iter().chain(own) {
                    let name = parameter["name"].as_str();
                    let place = parameter["in"].as_str();
                    let use_of = match (name, place, action) {
                        (Some("name"), Some("path"), _) => continue,
                        (_, Some("path"), _) | (Some("pretty"), ..) => "*",
                        (Some("fieldManager"), _, Some("patch")) => "patch",
                        _ => of_operation.unwrap_or("*"),
                    };
                    let (Some(name), Some(place), Some(of_type)) =
                        (name, place, parameter["schema"]["type"].as_str())
                    else {
                        return Err(format!("1.{} {file} {path}: {parameter}", release.minor));
                    };
                    let line = format!("{use_of} {place} {name} {of_type} {}", parameter["description"]);
                    parameters.note(release.minor, line);
                }
            }
        }
    }
    Ok(())
}

/// Returns the description at the end of a line, which is the only part with a double quote after a space.
fn description(line: &str) -> Option<&str> {
    line.find(" \"").map(|start| &line[start + 1..])
}

/// Reads the descriptions from the generated Go source. The error is the line that has no valid JSON string.
fn read(source: &str) -> Result<Descriptions, String> {
    let mut described = Descriptions::new();
    let mut owner = None;
    let mut field = String::new();
    for line in source.lines() {
        let code = line.trim_start_matches('\t');
        let indent = line.len() - code.len();
        if let Some(rest) = line.strip_prefix("func schema_") {
            owner = rest.split_once('(').and_then(|(function, _)| short_name(function));
            field.clear();
        } else if indent == FIELD_INDENT && code.starts_with('"') && code.ends_with(": {") {
            field = super::gotext::quoted(code).unwrap_or_default().to_owned();
        } else if let Some(text) = code.strip_prefix("Description:") {
            let expected = if field.is_empty() { TYPE_INDENT } else { TEXT_INDENT };
            if let Some(owner) = owner.as_ref().filter(|_| indent == expected) {
                let text: String =
                    serde_json::from_str(text.trim().trim_end_matches(',')).map_err(|_| line.to_owned())?;
                described.insert((owner.clone(), field.clone()), Value::String(text).to_string());
            }
        }
    }
    Ok(described)
}

/// Turns the name of a type's function into the type's short name, also for types outside the API groups.
fn short_name(function: &str) -> Option<String> {
    let outside = function.strip_prefix("k8sio_").unwrap_or(function).strip_prefix("apimachinery_pkg_");
    super::enums::short_name(function).or_else(|| outside.map(|path| path.replace('_', ".")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_of_types_and_fields_are_distinguished() {
        let source = "func schema_k8sio_api_core_v1_Pod(ref common.ReferenceCallback) common.OpenAPIDefinition {\n\
            \t\t\t\tDescription: \"Pod is \\\"it\\\".\",\n\t\t\t\t\t\"spec\": {\n\t\t\t\t\t\t\tDescription: \"What\\nis wanted.\",\n";
        let read = read(source).expect("it is Go as it is generated");
        let of = |field: &str| read.get(&("core.v1.Pod".to_owned(), field.to_owned())).map(String::as_str);
        assert_eq!(of(""), Some(r#""Pod is \"it\".""#));
        assert_eq!(of("spec"), Some(r#""What\nis wanted.""#));
        assert_eq!(description("spec {} \"a b\""), Some("\"a b\""));
    }
}
