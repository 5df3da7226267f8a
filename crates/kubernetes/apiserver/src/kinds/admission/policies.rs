//! ValidatingAdmissionPolicies, MutatingAdmissionPolicies and their bindings.

use super::{matching, mutation_environment};
use crate::edit::{default_to, inside, keep};
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use crate::kinds::strategy::{Strategy, differs_outside_metadata};
use cel::Type;
use object::{GroupVersion, ObjectExt, QuantityError, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const ANNOTATIONS_MAX: usize = 20;

pub(in crate::kinds) struct ValidatingPolicy;

impl Strategy for ValidatingPolicy {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "failurePolicy"], "Fail");
        inside(object, &["spec", "matchConstraints"], matching::default);
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn prepare_status(&self, new: &mut Value, old: &Value, _: Time) {
        keep_metadata(new, old);
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        common(spec, errors);
        variables(&spec["variables"], errors);
        let checks = &spec["validations"];
        let notes = &spec["auditAnnotations"];
        let checks_at = SPEC.field("validations");
        let notes_at = SPEC.field("auditAnnotations");
        if checks.is_empty() && notes.is_empty() {
            for at in [checks_at, notes_at] {
                at.required(errors, "validations or auditAnnotations must contain at least one item");
            }
            return;
        }
        for (index, check) in checks.items().iter().enumerate() {
            validate_check(check, &checks_at.index(index), errors);
        }
        let list = notes.items();
        if list.len() > ANNOTATIONS_MAX {
            notes_at.invalid(errors, notes, "must not have more than 20 auditAnnotations");
        }
        for (index, note) in list.iter().enumerate() {
            let key = note["key"].str();
            let at = notes_at.index(index);
            let full = format!("{}/{key}", object.name());
            at.field("key").messages(errors, &full, names::qualified_name_errors(&full));
            let missing = "valueExpression is not specified";
            matching::expression(note, "valueExpression", missing, &[Type::String, Type::Null], &at, errors);
            if list[..index].iter().any(|other| other["key"] == key) {
                at.field("key").duplicate(errors, key);
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        rules::conditions(&new["status"]["conditions"], &PathRef::root("status").field("conditions"), errors);
    }
}

fn keep_metadata(new: &mut Value, old: &Value) {
    keep(new, old, &["spec"]);
    for field in ["labels", "annotations", "finalizers", "ownerReferences"] {
        keep(new, old, &["metadata", field]);
    }
}

/// Validates the fields that both kinds of policy have.
fn common(spec: &Value, errors: &mut ErrorList) {
    rules::one_of(&spec["failurePolicy"], &["Fail", "Ignore"], &SPEC.field("failurePolicy"), errors);
    if !spec["paramKind"].is_null() {
        parameter_kind(&spec["paramKind"], &SPEC.field("paramKind"), errors);
    }
    let constraints = &spec["matchConstraints"];
    let at = SPEC.field("matchConstraints");
    if constraints.is_null() {
        at.required(errors, "");
    } else {
        matching::resources(constraints, &at, errors);
        if constraints["resourceRules"].is_empty() {
            at.field("resourceRules").required(errors, "");
        }
    }
    matching::conditions(&spec["matchConditions"], &SPEC.field("matchConditions"), errors);
}

fn parameter_kind(kind: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let text = kind["apiVersion"].str();
    let version_at = at.field("apiVersion");
    if text.is_empty() {
        version_at.required(errors, "");
    } else if let Ok(version) = GroupVersion::parse(text) {
        let group = names::dns1123_subdomain_errors(&version.group);
        if !version.group.is_empty() && !group.is_empty() {
            version_at.invalid(errors, &*version.group, &group.join(","));
        }
        let label = names::dns1035_label_errors(&version.version);
        if version.version.is_empty() {
            version_at.invalid(errors, text, "version must be specified");
        } else if !label.is_empty() {
            version_at.invalid(errors, &*version.version, &label.join(","));
        }
    } else {
        version_at.invalid(errors, text, &format!("unexpected GroupVersion string: {text}"));
    }
    let name = kind["kind"].str();
    let at = at.field("kind");
    let messages = names::dns1035_label_errors(&name.to_lowercase());
    if name.is_empty() {
        at.required(errors, "");
    } else if !messages.is_empty() {
        let detail = format!("may have mixed case, but should otherwise match: {}", messages.join(","));
        at.invalid(errors, name, &detail);
    }
}

fn variables(list: &Value, errors: &mut ErrorList) {
    let root = SPEC.field("variables");
    for (index, variable) in list.items().iter().enumerate() {
        let name = variable["name"].str();
        let at = root.index(index);
        let good = name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
        if name.trim().is_empty() {
            at.field("name").required(errors, "name is not specified");
        } else if !good || name.starts_with(|first: char| first.is_ascii_digit()) || cel::is_reserved(name) {
            at.field("name").invalid(errors, name, "must be a valid CEL identifier");
        }
        matching::expression(variable, "expression", "expression is not specified", &[], &at, errors);
    }
}

fn validate_check(check: &Value, check_at: &PathRef<'_>, errors: &mut ErrorList) {
    matching::expression(check, "expression", "expression is not specified", &[Type::Bool], check_at, errors);
    for field in ["messageExpression", "message"] {
        let text = check[field].str();
        let at = check_at.field(field);
        if !text.is_empty() && text.trim().is_empty() {
            at.invalid(errors, text, "must be non-empty if specified");
        } else if field == "messageExpression" && !text.is_empty() {
            matching::expression(check, field, "", &[Type::String], check_at, errors);
        } else if field == "message" && text.trim().contains(['\n', '\r']) {
            at.invalid(errors, text, "must not contain line breaks");
        }
    }
    let reasons = ["Forbidden", "Invalid", "RequestEntityTooLarge", "Unauthorized"];
    rules::any_one_of(&check["reason"], &reasons, &check_at.field("reason"), errors);
}

pub(in crate::kinds) struct MutatingPolicy;

impl Strategy for MutatingPolicy {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "failurePolicy"], "Fail");
        inside(object, &["spec", "matchConstraints"], matching::default);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        common(spec, errors);
        operations(&spec["matchConstraints"], &SPEC.field("matchConstraints"), errors);
        variables(&spec["variables"], errors);
        let mutations = spec["mutations"].items();
        let mutations_at = SPEC.field("mutations");
        if mutations.is_empty() {
            mutations_at.required(errors, "mutations must contain at least one item");
        }
        for (index, mutation) in mutations.iter().enumerate() {
            validate_mutation(mutation, &mutations_at.index(index), errors);
        }
        let at = SPEC.field("reinvocationPolicy");
        rules::given_one_of(&spec["reinvocationPolicy"], &["IfNeeded", "Never"], &at, errors);
    }
}

fn operations(matching: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let at = at.field("resourceRules");
    let at = at.field("operations");
    for rule in matching["resourceRules"].items() {
        for operation in rule["operations"].items() {
            rules::one_of(operation, &["*", "CONNECT", "CREATE", "UPDATE"], &at, errors);
        }
    }
}

fn validate_mutation(mutation: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let (own, other, result) = match mutation["patchType"].str() {
        "JSONPatch" => ("jsonPatch", "applyConfiguration", Type::List(Type::opaque("JSONPatch").into())),
        "ApplyConfiguration" => ("applyConfiguration", "jsonPatch", Type::opaque("Object")),
        _ => {
            let kinds = ["ApplyConfiguration", "JSONPatch"];
            return rules::given_one_of(&mutation["patchType"], &kinds, &at.field("patchType"), errors);
        }
    };
    let kind = mutation["patchType"].str();
    let source = mutation[own]["expression"].str().trim();
    if mutation[own].is_null() {
        at.field(own).required(errors, &format!("must be specified when patchType is {kind}"));
    } else if source.is_empty() {
        at.field(own).field("expression").required(errors, "");
    } else {
        matching::compile(
            &mutation_environment(),
            source,
            &[result],
            &at.field(own).field("expression"),
            errors,
        );
    }
    if !mutation[other].is_null() {
        let shown = format!("{{{other}}}");
        let detail = format!("must not be specified when patchType is {kind}");
        at.field(other).invalid(errors, &*shown, &detail);
    }
}

/// The strategy of both kinds of policy binding.
pub(in crate::kinds) struct Binding {
    pub is_mutating: bool,
}

impl Strategy for Binding {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        inside(object, &["spec", "matchResources"], matching::default);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        rules::given_subdomain(spec["policyName"].str(), &SPEC.field("policyName"), errors);
        if !spec["paramRef"].is_null() {
            parameters(&spec["paramRef"], &SPEC.field("paramRef"), errors);
        }
        let matched = &spec["matchResources"];
        let at = SPEC.field("matchResources");
        if !matched.is_null() {
            matching::resources(matched, &at, errors);
        }
        if self.is_mutating {
            return operations(matched, &at, errors);
        }
        let actions = &spec["validationActions"];
        let at = SPEC.field("validationActions");
        let list = actions.items();
        for (index, action) in list.iter().enumerate() {
            rules::one_of(action, &["Audit", "Deny", "Warn"], &at.index(index), errors);
            if list[..index].contains(action) {
                at.index(index).duplicate(errors, action.str());
            }
        }
        let has = |name: &str| list.iter().any(|action| *action == name);
        if has("Deny") && has("Warn") {
            let detail = "must not contain both Deny and Warn (repeating the same validation failure information in the \
                         API response and headers serves no purpose)";
            at.invalid(errors, actions, detail);
        }
        if list.is_empty() {
            at.required(errors, "at least one validation action is required");
        }
    }
}

fn parameters(reference: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let name = reference["name"].str();
    let selector = &reference["selector"];
    let exclusive = "name and selector are mutually exclusive";
    if !name.is_empty() {
        at.field("name").messages(errors, name, rules::path_segment_errors(name));
        if !selector.is_null() {
            at.field("name").forbidden(errors, exclusive);
        }
    }
    if !selector.is_null() {
        rules::selector(selector, &at.field("selector"), errors);
        if !name.is_empty() {
            at.field("selector").forbidden(errors, exclusive);
        }
    }
    if name.is_empty() && selector.is_null() {
        at.required(errors, "one of name or selector must be specified");
    }
    let action = &reference["parameterNotFoundAction"];
    let at = at.field("parameterNotFoundAction");
    rules::given_one_of(action, &["Deny", "Allow"], &at, errors);
}
