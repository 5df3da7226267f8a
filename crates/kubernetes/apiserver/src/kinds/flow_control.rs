//! API Priority and Fairness: FlowSchemas and PriorityLevelConfigurations.
//!
//! Upstream: `pkg/apis/flowcontrol/validation`.

use super::path::{ErrorList, PathRef};
use super::strategy::{Strategy, differs_outside_metadata};
use super::{go_format, rules};
use crate::edit::{default_to, inside};
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const VERBS: [&str; 9] =
    ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];
const PRECEDENCE_MAX: i64 = 10_000;
const QUEUES_MAX: i64 = 10_000_000;
/// The number of hash bits available for shuffle sharding.
const HASH_BITS: i64 = 60;

pub(super) struct FlowSchema;

impl Strategy for FlowSchema {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        if object["spec"]["matchingPrecedence"].int() == 0 {
            object.set(&["spec", "matchingPrecedence"], 1_000);
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let precedence = spec["matchingPrecedence"].int();
        let at = SPEC.field("matchingPrecedence");
        if precedence <= 0 {
            at.invalid(errors, precedence, "must be a positive value");
        }
        if precedence > PRECEDENCE_MAX {
            at.invalid(errors, precedence, &format!("must not be greater than {PRECEDENCE_MAX}"));
        }
        if precedence == 1 && object.name() != "exempt" {
            at.invalid(errors, 1, "only the schema named 'exempt' may have matchingPrecedence 1");
        }
        let method = &spec["distinguisherMethod"];
        let kinds = ["ByNamespace", "ByUser"];
        if !method.is_null() && !kinds.contains(&method["type"].str()) {
            let shown = go_format::shown("flowcontrol.FlowDistinguisherMethod", method);
            let at = SPEC.field("distinguisherMethod");
            errors.push(FieldError::not_supported_shown(&at.field("type"), &shown, &kinds));
        }
        let level = spec["priorityLevelConfiguration"]["name"].str();
        let at = SPEC.field("priorityLevelConfiguration");
        if level.is_empty() {
            at.field("name").required(errors, "must reference a priority level");
        } else {
            rules::subdomain(level, &at.field("name"), errors);
        }
        let rules_at = SPEC.field("rules");
        for (index, rule) in spec["rules"].items().iter().enumerate() {
            flow_rule(rule, &rules_at.index(index), errors);
        }
        condition_types(&object["status"], errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        condition_types(&new["status"], errors);
    }
}

fn condition_types(status: &Value, errors: &mut ErrorList) {
    let list = status["conditions"].items();
    let root = PathRef::root("status");
    let root = root.field("conditions");
    for (index, condition) in list.iter().enumerate() {
        let kind = condition["type"].str();
        let at = root.index(index);
        if list[..index].iter().any(|other| other["type"].str() == kind) {
            at.field("type").duplicate(errors, kind);
        }
        if kind.is_empty() {
            at.field("type").required(errors, "");
        }
    }
}

fn flow_rule(rule: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let subjects_at = at.field("subjects");
    for (index, found) in rule["subjects"].items().iter().enumerate() {
        subject(found, &subjects_at.index(index), errors);
    }
    if rule["subjects"].is_empty() {
        subjects_at.required(errors, "subjects must contain at least one value");
    }
    if rule["resourceRules"].is_empty() && rule["nonResourceRules"].is_empty() {
        at.required(errors, "at least one of resourceRules and nonResourceRules has to be non-empty");
    }
    let rules_at = at.field("resourceRules");
    for (index, found) in rule["resourceRules"].items().iter().enumerate() {
        resource_rule(found, &rules_at.index(index), errors);
    }
    let rules_at = at.field("nonResourceRules");
    for (index, found) in rule["nonResourceRules"].items().iter().enumerate() {
        let at = rules_at.index(index);
        verbs(&found["verbs"], &at.field("verbs"), errors);
        let paths = &found["nonResourceURLs"];
        let at = at.field("nonResourceURLs");
        if paths.is_empty() {
            at.required(errors, "nonResourceURLs must contain at least one value");
        } else if !has_star(paths) {
            for (index, path) in paths.items().iter().enumerate() {
                non_resource_url(path.str(), &at.index(index), errors);
            }
        } else if paths.items().len() > 1 {
            at.invalid(errors, paths, "if '*' is present, must not specify other non-resource URLs");
        }
    }
}

fn has_star(list: &Value) -> bool {
    list.items().iter().any(|item| *item == "*")
}

fn subject(subject: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let kinds = [("ServiceAccount", "serviceAccount"), ("User", "user"), ("Group", "group")];
    let Some((kind, own)) = kinds.into_iter().find(|(kind, _)| subject["kind"] == *kind) else {
        return at.field("kind").unsupported(
            errors,
            subject["kind"].str(),
            &["Group", "ServiceAccount", "User"],
        );
    };
    let found = &subject[own];
    let own_at = at.field(own);
    let name = found["name"].str();
    if found.is_null() {
        own_at.required(errors, &format!("{own} is required when subject kind is '{kind}'"));
    } else if name.is_empty() {
        own_at.field("name").required(errors, "");
    } else if own == "serviceAccount" && name != "*" {
        rules::subdomain(name, &own_at.field("name"), errors);
    }
    if own == "serviceAccount" && !found.is_null() {
        let namespace = found["namespace"].str();
        let at = own_at.field("namespace");
        if namespace.is_empty() {
            at.required(errors, "must specify namespace for service account");
        } else {
            rules::label(namespace, &at, errors);
        }
    }
    // Upstream checks the inapplicable fields in an order that depends on the subject kind.
    let others: &[&str] = match own {
        "serviceAccount" => &["user", "group"],
        "user" => &["serviceAccount", "group"],
        _ => &["serviceAccount", "user"],
    };
    for other in others.iter().filter(|other| !subject[**other].is_null()) {
        let kind = kinds.iter().find(|(_, field)| field == other).map_or("", |(kind, _)| kind);
        at.field(other).forbidden(errors, &format!("{other} is forbidden when subject kind is not '{kind}'"));
    }
}

fn verbs(verbs: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if verbs.is_empty() {
        at.required(errors, "verbs must contain at least one value");
    } else if has_star(verbs) {
        if verbs.items().len() > 1 {
            at.invalid(errors, verbs, "if '*' is present, must not specify other verbs");
        }
    } else if !verbs.items().iter().all(|verb| VERBS.contains(&verb.str())) {
        at.unsupported(errors, verbs, &VERBS);
    }
}

fn resource_rule(rule: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    verbs(&rule["verbs"], &at.field("verbs"), errors);
    for (field, one, many) in
        [("apiGroups", "api group", "api groups"), ("resources", "resource", "resources")]
    {
        let list = &rule[field];
        let at = at.field(field);
        if list.is_empty() {
            at.required(errors, &format!("resource rules must supply at least one {one}"));
        } else if list.items().len() > 1 && has_star(list) {
            at.invalid(errors, list, &format!("if '*' is present, must not specify other {many}"));
        }
    }
    let namespaces = &rule["namespaces"];
    let at = at.field("namespaces");
    if namespaces.is_empty() && !rule["clusterScope"].bool() {
        let detail = "resource rules that are not cluster scoped must supply at least one namespace";
        at.required(errors, detail);
    } else if has_star(namespaces) {
        if namespaces.items().len() > 1 {
            at.invalid(errors, namespaces, "if '*' is present, must not specify other namespaces");
        }
    } else {
        for (index, name) in namespaces.items().iter().enumerate() {
            for detail in names::dns1123_label_errors(name.str()) {
                let detail = format!("each member of this list must be '*' or a DNS-1123 label; {detail}");
                at.index(index).invalid(errors, name.str(), &detail);
            }
        }
    }
}

fn non_resource_url(path: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let rules = [
        (path.is_empty(), "must not be empty"),
        (!path.starts_with('/'), "must start with slash"),
        (path.contains(' '), "must not contain white-space"),
        (path.contains("//"), "must not contain double slash"),
        (
            path.matches('*').count() > 1 || (path.contains('*') && !path.ends_with("/*")),
            "wildcard can only do suffix matching",
        ),
    ];
    if let Some((_, detail)) = rules.iter().find(|(broken, _)| *broken) {
        at.invalid(errors, path, detail);
    }
}

pub(super) struct PriorityLevel;

impl Strategy for PriorityLevel {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        for (kind, shares) in [("exempt", 0), ("limited", 30)] {
            inside(object, &["spec", kind], |level| {
                default_to(level, &["nominalConcurrencyShares"], shares);
                default_to(level, &["lendablePercent"], 0);
            });
        }
        inside(object, &["spec", "limited", "limitResponse", "queuing"], |queuing| {
            for (field, number) in [("handSize", 8), ("queues", 64), ("queueLengthLimit", 50)] {
                if queuing[field].int() == 0 {
                    queuing.set(&[field], number);
                }
            }
        });
        inside(object, &["spec", "limited"], |level| default_to(level, &["limitResponse", "type"], ""));
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let kind = object["spec"]["type"].str();
        let type_at = SPEC.field("type");
        if (object.name() == "exempt") != (kind == "Exempt") {
            type_at.invalid(errors, kind, "must be 'Exempt' if and only if `name` is 'exempt'");
        }
        let limited = &spec["limited"];
        let exempt = &spec["exempt"];
        match kind {
            "Exempt" => {
                if !limited.is_null() {
                    SPEC.field("limited").forbidden(errors, "must be nil if the type is not Limited");
                }
                if !exempt.is_null() {
                    shares(exempt, &SPEC.field("exempt"), errors);
                }
            }
            "Limited" => {
                if !exempt.is_null() {
                    SPEC.field("exempt").forbidden(errors, "must be nil if the type is Limited");
                }
                if limited.is_null() {
                    SPEC.field("limited").required(errors, "must not be empty when type is Limited");
                } else {
                    limits(limited, &SPEC.field("limited"), errors);
                }
            }
            _ => rules::given_one_of(&spec["type"], &["Exempt", "Limited"], &type_at, errors),
        }
        condition_types(&object["status"], errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        condition_types(&new["status"], errors);
    }
}

fn shares(level: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let shares = level["nominalConcurrencyShares"].int();
    if shares < 0 {
        at.field("nominalConcurrencyShares").invalid(errors, shares, "must be a non-negative integer");
    }
}

fn lendable(level: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let percent = level["lendablePercent"].int();
    if !(0..=100).contains(&percent) {
        at.field("lendablePercent").invalid(errors, percent, "must be between 0 and 100, inclusive");
    }
}

fn limits(level: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    shares(level, at, errors);
    let response = &level["limitResponse"];
    let response_at = at.field("limitResponse");
    let queuing = &response["queuing"];
    let queuing_at = response_at.field("queuing");
    match response["type"].str() {
        "Reject" if !queuing.is_null() => {
            queuing_at.forbidden(errors, "must be nil if limited.limitResponse.type is not Limited");
        }
        "Reject" => {}
        "Queue" if queuing.is_null() => {
            queuing_at.required(errors, "must not be empty if limited.limitResponse.type is Limited");
        }
        "Queue" => queues(queuing, &queuing_at, errors),
        _ => rules::given_one_of(&response["type"], &["Queue", "Reject"], &response_at.field("type"), errors),
    }
    lendable(level, at, errors);
    let borrowed = level["borrowingLimitPercent"].int();
    if borrowed < 0 {
        let detail = "if specified, must be a non-negative integer";
        at.field("borrowingLimitPercent").invalid(errors, borrowed, detail);
    }
}

fn queues(queuing: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let [length, queues, hand] = ["queueLengthLimit", "queues", "handSize"].map(|field| queuing[field].int());
    let queues_at = at.field("queues");
    let hand_at = at.field("handSize");
    if length <= 0 {
        at.field("queueLengthLimit").invalid(errors, length, "must be positive");
    }
    if queues <= 0 {
        queues_at.invalid(errors, queues, "must be positive");
    } else if queues > QUEUES_MAX {
        queues_at.invalid(errors, queues, &format!("must not be greater than {QUEUES_MAX}"));
    }
    if hand <= 0 {
        hand_at.invalid(errors, hand, "must be positive");
    } else if hand > queues {
        hand_at.invalid(errors, hand, &format!("should not be greater than queues ({queues})"));
    } else if needs_more_bits(queues, hand) {
        let detail = format!(
            "required entropy bits of deckSize {queues} and handSize {hand} should not be greater than {HASH_BITS}"
        );
        hand_at.invalid(errors, hand, &detail);
    }
}

/// Returns whether `queues` to the power of `hand` needs more bits than the hash has.
fn needs_more_bits(queues: i64, hand: i64) -> bool {
    let power = u32::try_from(hand).ok().and_then(|hand| i128::from(queues).checked_pow(hand));
    power.is_none_or(|power| power > 1 << HASH_BITS)
}

#[cfg(test)]
mod tests {
    use super::needs_more_bits;

    #[test]
    fn hand_size_is_limited_by_hash_bits() {
        assert!(!needs_more_bits(64, 8));
        assert!(!needs_more_bits(64, 10));
        assert!(needs_more_bits(64, 11));
        assert!(needs_more_bits(10_000_000, 9_999_999));
    }
}
