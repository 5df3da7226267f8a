//! Validation and preparation of `ObjectMeta` for all kinds.
//!
//! Upstream: `rest.BeforeCreate`, `rest.BeforeUpdate`, `ValidateObjectMeta` and `ValidateObjectMetaUpdate`.

use crate::edit::keep;
use crate::field_error::{Exemption, FieldError};
use crate::kinds::annotation_key_errors;
use crate::resource_traits::{MetadataChecks, NameRule};
use object::{Value, names, value};
use std::fmt::{self, Display};

/// The maximum total size of an object's annotations.
const ANNOTATION_BYTES_MAX: usize = 256 * 1024;

/// The finalizer of the `Orphan` propagation policy.
pub const ORPHAN: &str = "orphan";
/// The finalizer of the `Foreground` propagation policy.
pub const FOREGROUND: &str = "foregroundDeletion";

/// The path of a field below another path. It is formatted only for an error.
struct Child<'a, P>(&'a P, &'a str);

impl<P: Display> Display for Child<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

/// Validates the metadata of a new object.
pub fn validate(object: &Value, rule: NameRule, errors: &mut Vec<FieldError>) {
    let path = &"metadata";
    let metadata = &object["metadata"];
    let base = &metadata["generateName"];
    if !base.is_empty() {
        for detail in rule.prefix_errors(base.str()) {
            errors.push(FieldError::invalid(&Child(path, "generateName"), base, &detail));
        }
    }
    let name = &metadata["name"];
    if name.is_empty() {
        errors.push(FieldError::required(&Child(path, "name"), "name or generateName is required"));
    } else {
        for detail in rule.messages(name.str()) {
            errors.push(FieldError::invalid(&Child(path, "name"), name, &detail));
        }
    }
    validate_maps(metadata, &Value::Null, path, errors);
}

/// Validates the metadata of an embedded object.
pub fn validate_embedded(metadata: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    let name = &metadata["name"];
    if matches!(name.str(), "." | "..") {
        errors.push(FieldError::invalid(&Child(path, "name"), name, &format!("may not be '{}'", name.str())));
    }
    for sign in ["/", "%"] {
        if name.str().contains(sign) {
            errors.push(FieldError::invalid(
                &Child(path, "name"),
                name,
                &format!("may not contain '{sign}'"),
            ));
        }
    }
    validate_maps(metadata, &Value::Null, path, errors);
}

/// Validates labels, annotations, owner references and finalizers, skipping those unchanged from `old`.
fn validate_maps(new: &Value, old: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    let is_new = |field: &str| !new[field].is_null() && !new[field].same(&old[field]);
    if is_new("labels") {
        validate_labels(&new["labels"], &Child(path, "labels"), errors);
    }
    if is_new("annotations") {
        validate_annotations(&new["annotations"], &Child(path, "annotations"), errors);
    }
    if is_new("ownerReferences") {
        validate_owners(&new["ownerReferences"], &Child(path, "ownerReferences"), errors);
    }
    if is_new("finalizers") {
        validate_finalizers(&new["finalizers"], &Child(path, "finalizers"), errors);
    }
}

fn validate_labels(labels: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    for (key, text) in labels.entries() {
        for detail in names::qualified_name_errors(key.as_str()) {
            errors.push(FieldError::invalid(path, key.as_str(), &detail));
        }
        for detail in names::label_value_errors(text.str()) {
            errors.push(FieldError::invalid(path, text, &detail));
        }
    }
}

pub(crate) fn validate_annotations(annotations: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    let mut bytes = 0;
    for (key, text) in annotations.entries() {
        bytes += key.as_str().len() + text.str().len();
        for detail in annotation_key_errors(key.as_str()) {
            errors.push(FieldError::invalid(path, key.as_str(), &detail));
        }
    }
    if bytes > ANNOTATION_BYTES_MAX {
        errors.push(FieldError::too_long(path, ANNOTATION_BYTES_MAX));
    }
}

fn validate_owners(owners: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    let mut controller: Option<&Value> = None;
    for owner in owners.items() {
        let (_, version) = schema::split_api_version(owner["apiVersion"].str());
        if version.is_empty() || version.contains('/') {
            let path = Child(path, "apiVersion");
            errors.push(FieldError::invalid(&path, &text(&owner["apiVersion"]), "version must not be empty"));
        }
        for (field, detail) in
            [("kind", "must not be empty"), ("name", "must not be empty"), ("uid", "must not be empty")]
        {
            if owner[field].is_empty() {
                errors.push(FieldError::invalid(&Child(path, field), &text(&owner[field]), detail));
            }
        }
        if !owner["controller"].bool() {
            continue;
        }
        if let Some(first) = controller {
            let detail = format!(
                "Only one reference can have Controller set to true. Found \"true\" in references for {} and {}",
                first["name"].str(),
                owner["name"].str()
            );
            errors.push(FieldError::invalid(path, owners, &detail));
        }
        controller = Some(owner);
    }
}

/// Treats an absent string as empty.
fn text(value: &Value) -> Value {
    value!(value.str())
}

/// Removes the errors that do not apply to custom resources.
pub fn drop_errors_exempt_for_custom_resources(errors: &mut Vec<FieldError>) {
    errors.retain(|error| !error.has_exemption(Exemption::UnqualifiedFinalizer));
}

fn validate_finalizers(finalizers: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    let has = |name: &str| finalizers.items().iter().any(|finalizer| *finalizer == name);
    for finalizer in finalizers.items() {
        for detail in names::qualified_name_errors(finalizer.str()) {
            errors.push(FieldError::invalid(path, finalizer, &detail));
        }
        let standard = matches!(finalizer.str(), ORPHAN | FOREGROUND | "kubernetes");
        if !finalizer.str().contains('/') && !standard {
            let detail = "name is neither a standard finalizer name nor is it fully qualified";
            errors.push(
                FieldError::invalid(path, finalizer, detail).with_exemption(Exemption::UnqualifiedFinalizer),
            );
        }
    }
    if has(ORPHAN) && has(FOREGROUND) {
        let detail = format!("finalizer {ORPHAN} and {FOREGROUND} cannot be both set");
        errors.push(FieldError::invalid(path, finalizers, &detail));
    }
}

/// Restores the metadata fields that a client cannot change.
pub fn keep_system_fields(new: &mut Value, old: &Value) {
    if new["metadata"].same(&old["metadata"]) {
        return;
    }
    if new["metadata"]["uid"].is_empty() {
        keep(new, old, &["metadata", "uid"]);
    }
    for field in ["creationTimestamp", "generation", "selfLink"] {
        keep(new, old, &["metadata", field]);
    }
    // A deletion cannot be undone.
    if !old["metadata"]["deletionTimestamp"].is_null() {
        keep(new, old, &["metadata", "deletionTimestamp"]);
    }
    if new["metadata"]["deletionGracePeriodSeconds"].is_null() {
        keep(new, old, &["metadata", "deletionGracePeriodSeconds"]);
    }
}

/// Validates a metadata update, repeating errors as often as the real server does.
pub fn validate_update(new: &Value, old: &Value, checks: MetadataChecks, errors: &mut Vec<FieldError>) {
    let now = &new["metadata"];
    let before = &old["metadata"];
    if now.same(before) {
        return;
    }
    let path = &"metadata";
    let first = errors.len();
    validate_change(now, before, path, errors);
    if errors.len() == first {
        return;
    }
    for _ in 1..checks.of_change {
        validate_change(now, before, path, errors);
    }
    for _ in 0..checks.of_whole {
        validate_maps(now, before, path, errors);
    }
}

fn validate_change(now: &Value, before: &Value, path: &impl Display, errors: &mut Vec<FieldError>) {
    for field in ["name", "namespace", "uid", "deletionTimestamp"] {
        if now[field] != before[field] {
            errors.push(FieldError::invalid(&Child(path, field), &now[field], "field is immutable"));
        }
    }
    let grace = "deletionGracePeriodSeconds";
    if now[grace] != before[grace] {
        let detail = "field is immutable; may only be changed via deletion";
        errors.push(FieldError::invalid(&Child(path, grace), &now[grace], detail));
    }
    if !before["deletionTimestamp"].is_null() {
        validate_no_new_finalizers(now, before, path, errors);
    }
    validate_maps(now, before, path, errors);
}

fn validate_no_new_finalizers(
    now: &Value,
    before: &Value,
    path: &impl Display,
    errors: &mut Vec<FieldError>,
) {
    let known = before["finalizers"].items();
    let mut added: Vec<&str> = now["finalizers"]
        .items()
        .iter()
        .filter(|finalizer| !known.contains(finalizer))
        .map(Value::str)
        .collect();
    added.sort_unstable();
    if added.is_empty() {
        return;
    }
    let list = added.iter().map(|finalizer| format!("{finalizer:?}")).collect::<Vec<_>>().join(", ");
    let detail = format!(
        "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{list}}}"
    );
    errors.push(FieldError::forbidden(&Child(path, "finalizers"), &detail));
}

/// Truncates a `generateName` if necessary and appends the suffix.
pub fn generated_name(base: &str, suffix: &str) -> String {
    const BASE_BYTES_MAX: usize = 63 - 5;
    let end =
        base.char_indices().map(|(at, c)| at + c.len_utf8()).take_while(|end| *end <= BASE_BYTES_MAX).last();
    format!("{}{suffix}", &base[..end.unwrap_or(0)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_fit_into_a_label() {
        assert_eq!(generated_name("web-", "x2x2x"), "web-x2x2x");
        let long = generated_name(&"a".repeat(80), "x2x2x");
        assert_eq!((long.len(), long.ends_with("ax2x2x")), (63, true));
    }

    #[test]
    fn a_deleting_object_gets_no_new_finalizers() {
        let old = value!({"metadata": {"name": "a", "deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": ["x.io/a"]}});
        let mut errors = Vec::new();
        let twice = MetadataChecks { of_change: 2, of_whole: 0 };
        validate_update(&old.clone().with(&["metadata", "finalizers"], value!([])), &old, twice, &mut errors);
        assert_eq!(errors, []);
        let new = old.clone().with(&["metadata", "finalizers"], value!(["x.io/a", "x.io/c", "x.io/b"]));
        validate_update(&new, &old, twice, &mut errors);
        assert_eq!(errors.len(), 2);
        assert!(errors[0].to_string().ends_with("[]string{\"x.io/b\", \"x.io/c\"}"), "{}", errors[0]);
    }

    #[test]
    fn owners_and_finalizers_follow_their_rules() {
        let check = |metadata: Value, expected: &[&str]| {
            let mut errors = Vec::new();
            validate(&value!({"metadata": metadata}), NameRule::Subdomain, &mut errors);
            let found: Vec<String> = errors.iter().map(ToString::to_string).collect();
            assert_eq!(found, expected);
        };
        let owner = |uid: &str| value!({"apiVersion": "v1", "kind": "Pod", "name": uid, "uid": uid, "controller": true});
        check(
            value!({"name": "a", "ownerReferences": [owner("u")], "finalizers": ["x.io/y", "orphan"]}),
            &[],
        );
        check(
            value!({"name": "a", "finalizers": ["mine"]}),
            &[
                "metadata.finalizers: Invalid value: \"mine\": name is neither a standard finalizer name nor is it fully \
               qualified",
            ],
        );
        check(
            value!({"name": "a", "ownerReferences": [{"kind": "Pod", "name": "p", "uid": "u"}]}),
            &["metadata.ownerReferences.apiVersion: Invalid value: \"\": version must not be empty"],
        );
        check(value!({}), &["metadata.name: Required value: name or generateName is required"]);
    }
}
