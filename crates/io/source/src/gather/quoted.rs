//! Restores the numbers and booleans of exported objects that another tool has put in quotes.

use super::{ParsedObject, is_stored, named};
use crate::parallel::map_chunks;
use object::{ObjectExt, Value};
use schema::{CustomType, Form, KubernetesVersion, Scalar, Schema, TypeRef};
use std::collections::{BTreeMap, HashSet};

/// Gives quoted values the type that their schema requires, and returns the names of the changed objects.
/// Manifests stay as they are, because an API server would reject them.
pub(super) fn restore(objects: &mut [ParsedObject]) -> Vec<String> {
    let [.., newest] = KubernetesVersion::ALL;
    let schema = Schema::for_version(newest);
    let custom_types = custom_types(objects, schema);

    // The type of each exported object, and whether that is built in.
    let type_of = |object: &Value| {
        if !is_stored(object) && object["status"].is_empty() {
            return None;
        }

        let (group, version) = schema::split_api_version(object.api_version());
        match schema.type_for_kind(group, version, object.kind()) {
            Some(built_in) => Some((built_in, true)),
            None => Some((custom_types.get(object.api_version())?.get(object.kind())?.ty(), false)),
        }
    };

    let names = map_chunks(objects, |part| {
        let mut names = Vec::new();
        let mut last_of_type = BTreeMap::new();

        for ParsedObject { object, .. } in part {
            let Some((ty, is_built_in)) = type_of(object) else { continue };
            let previous = last_of_type.get(&(object.kind(), object.api_version())).copied();

            if let Some(restored) = unquoted(object, previous.unwrap_or(&Value::Null), ty, is_built_in) {
                *object = restored;
                names.push(named(object));
            }

            let object = &*object;
            last_of_type.insert((object.kind(), object.api_version()), object);
        }
        names
    });
    names.concat()
}

/// Returns the types of the CRDs that have objects, by API version and kind.
fn custom_types(objects: &[ParsedObject], schema: &Schema) -> BTreeMap<String, BTreeMap<String, CustomType>> {
    let objects = objects.iter().map(|given| &given.object);
    let used: HashSet<_> = objects.clone().map(|object| (object.api_version(), object.kind())).collect();
    let mut types = BTreeMap::<_, BTreeMap<_, _>>::new();

    for definition in objects.filter(|object| object.kind() == "CustomResourceDefinition") {
        let spec = &definition["spec"];
        let kind = spec["names"]["kind"].str();
        let metadata = schema.type_for_kind("", "v1", "Pod").and_then(|pod| pod.at(&["metadata"]));

        for version in spec["versions"].items() {
            let api_version = format!("{}/{}", spec["group"].str(), version["name"].str());
            if used.contains(&(api_version.as_str(), kind)) {
                let custom = CustomType::read(kind, &version["schema"]["openAPIV3Schema"], metadata);
                types.entry(api_version).or_default().insert(kind.to_owned(), custom);
            }
        }
    }

    types
}

/// Returns the corrected value, or `None` if nothing in it is wrongly quoted. `correct` is a value of the same type that needs no
/// change. The parsers limit the depth.
fn unquoted(value: &Value, correct: &Value, ty: TypeRef<'_>, is_built_in: bool) -> Option<Value> {
    let mut corrected = None;

    match ty.form() {
        Form::Scalar(scalar) => return parse(value.as_str()?, scalar, is_built_in),
        Form::List(item_type) => {
            for (index, item, correct) in value.items_unlike(correct) {
                if let Some(item) = unquoted(item, correct, item_type, is_built_in) {
                    corrected.get_or_insert_with(|| value.clone()).items_mut()?[index] = item;
                }
            }
        }
        Form::Object | Form::Map(_) => {
            for (key, item, correct) in
                value.entries_unlike(correct).filter(|(_, item, _)| may_be_quoted(item))
            {
                let item_type = ty.field(key.as_str()).map(schema::Field::ty).or_else(|| ty.values());
                if let Some(item) = item_type.and_then(|ty| unquoted(item, correct, ty, is_built_in)) {
                    corrected.get_or_insert_with(|| value.clone()).set(&[key.as_str()], item);
                }
            }
        }
    }

    corrected
}

/// Rules out most fields without looking up their type.
fn may_be_quoted(value: &Value) -> bool {
    match value.as_str() {
        Some(text) => text.ends_with(|last: char| last.is_ascii_digit()) || matches!(text, "true" | "false"),
        None => matches!(value, Value::List(_) | Value::Map(_)),
    }
}

fn parse(text: &str, scalar: Scalar, is_built_in: bool) -> Option<Value> {
    let integer = || text.parse::<i64>().ok().map(Value::from);

    match scalar {
        Scalar::Int32 | Scalar::Int64 => integer(),
        // Neither a port name nor a percentage has only digits. In a CRD, this is also the type of quantities.
        Scalar::IntOrString if is_built_in => integer(),
        Scalar::Double => integer()
            .or_else(|| text.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::Float)),
        Scalar::Boolean => text.parse::<bool>().ok().map(Value::from),
        _ => None,
    }
}
