//! Validation of affinity, tolerations and topology spread constraints.

use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use object::{Value, names};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
/// The taint effects.
const EFFECTS: [&str; 3] = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

/// Checks all affinities of a pod.
pub fn affinity(affinity: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let node = &affinity["nodeAffinity"];
    let node_at = at.field("nodeAffinity");
    if !node[REQUIRED].is_null() {
        node_selector(&node[REQUIRED], &node_at.field(REQUIRED), errors);
    }
    let preferred_at = node_at.field(PREFERRED);
    for (index, term) in node[PREFERRED].items().iter().enumerate() {
        let at = preferred_at.index(index);
        weight(term, &at, errors);
        // The values of preferred terms are not validated.
        node_term(&term["preference"], false, &at.field("preference"), errors);
    }
    for kind in ["podAffinity", "podAntiAffinity"] {
        let terms = &affinity[kind];
        let at = at.field(kind);
        let required = at.field(REQUIRED);
        let preferred = at.field(PREFERRED);
        for (index, term) in terms[REQUIRED].items().iter().enumerate() {
            pod_term(term, &required.index(index), errors);
        }
        for (index, term) in terms[PREFERRED].items().iter().enumerate() {
            let at = preferred.index(index);
            weight(term, &at, errors);
            pod_term(&term["podAffinityTerm"], &at.field("podAffinityTerm"), errors);
        }
    }
}

fn weight(term: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !(1..=100).contains(&term["weight"].int()) {
        at.field("weight").invalid(errors, term["weight"].int(), "must be in the range 1-100");
    }
}

/// Validates a node selector.
pub fn node_selector(selector: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let terms = selector["nodeSelectorTerms"].items();
    let at = at.field("nodeSelectorTerms");
    if terms.is_empty() {
        at.required(errors, "must have at least one node selector term");
    }
    for (index, term) in terms.iter().enumerate() {
        node_term(term, true, &at.index(index), errors);
    }
}

fn node_term(term: &Value, with_values: bool, at: &PathRef<'_>, errors: &mut ErrorList) {
    let expressions = at.field("matchExpressions");
    for (index, rule) in term["matchExpressions"].items().iter().enumerate() {
        node_rule(rule, with_values, &expressions.index(index), errors);
    }
    let fields = at.field("matchFields");
    for (index, rule) in term["matchFields"].items().iter().enumerate() {
        let at = fields.index(index);
        let values = rule["values"].items();
        match rule["operator"].str() {
            "In" | "NotIn" if values.len() != 1 => {
                let detail =
                    "must be only one value when `operator` is 'In' or 'NotIn' for node field selector";
                at.field("values").required(errors, detail);
            }
            "In" | "NotIn" => {}
            other => at.field("operator").invalid(errors, other, "not a valid selector operator"),
        }
        if rule["key"] == "metadata.name" {
            for (index, name) in values.iter().enumerate() {
                rules::subdomain(name.str(), &at.field("values").index(index), errors);
            }
        } else {
            at.field("key").invalid(errors, rule["key"].str(), "not a valid field selector key");
        }
    }
}

fn node_rule(rule: &Value, with_values: bool, at: &PathRef<'_>, errors: &mut ErrorList) {
    let values = rule["values"].items();
    let values_at = at.field("values");
    match rule["operator"].str() {
        "In" | "NotIn" => {
            if values.is_empty() {
                values_at.required(errors, "must be specified when `operator` is 'In' or 'NotIn'");
            }
        }
        "Exists" | "DoesNotExist" => {
            if !values.is_empty() {
                let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
                values_at.forbidden(errors, detail);
            }
        }
        "Gt" | "Lt" => {
            if values.len() != 1 {
                values_at.required(errors, "must be specified single value when `operator` is 'Lt' or 'Gt'");
            }
        }
        other => at.field("operator").invalid(errors, other, "not a valid selector operator"),
    }
    rules::qualified(rule["key"].str(), &at.field("key"), errors);
    if with_values {
        for (index, text) in values.iter().enumerate() {
            values_at.index(index).messages(errors, text.str(), names::label_value_errors(text.str()));
        }
    }
}

fn pod_term(term: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for field in ["labelSelector", "namespaceSelector"] {
        rules::selector(&term[field], &at.field(field), errors);
    }
    for name in term["namespaces"].items() {
        rules::label(name.str(), &at.field("namespace"), errors);
    }
    label_keys(term, at, errors);
    let key = term["topologyKey"].str();
    if key.is_empty() {
        at.field("topologyKey").required(errors, "can not be empty");
    }
    rules::qualified(key, &at.field("topologyKey"), errors);
}

/// Validates `matchLabelKeys` and `mismatchLabelKeys`.
fn label_keys(term: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let selector = &term["labelSelector"];
    for field in ["matchLabelKeys", "mismatchLabelKeys"] {
        let keys = term[field].items();
        let at = at.field(field);
        if !keys.is_empty() && selector.is_null() {
            at.forbidden(errors, "must not be specified when labelSelector is not set");
            continue;
        }
        for (index, key) in keys.iter().enumerate() {
            rules::qualified(key.str(), &at.index(index), errors);
        }
    }
    let keys = term["matchLabelKeys"].items();
    let mut selected: Vec<&str> = selector["matchLabels"].entries().map(|(key, _)| key.as_str()).collect();
    for rule in selector["matchExpressions"].items() {
        let key = rule["key"].str();
        if let Some(index) = keys.iter().rposition(|other| *other == key).filter(|_| selected.contains(&key))
        {
            let detail = "exists in both matchLabelKeys and labelSelector";
            at.index(index).invalid(errors, key, detail);
        }
        selected.push(key);
    }
    for (index, key) in keys.iter().enumerate() {
        if term["mismatchLabelKeys"].items().contains(key) {
            let detail = "exists in both matchLabelKeys and mismatchLabelKeys";
            at.field("matchLabelKeys").index(index).invalid(errors, key.str(), detail);
        }
    }
}

/// Validates tolerations.
pub fn tolerations(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for (index, toleration) in list.items().iter().enumerate() {
        let at = at.index(index);
        let text = |field: &str| toleration[field].str();
        let key = text("key");
        let operator = text("operator");
        let value = text("value");
        let effect = text("effect");
        let operator_at = at.field("operator");

        if !key.is_empty() {
            rules::qualified(key, &at.field("key"), errors);
        } else if operator != "Exists" {
            let detail =
                "operator must be Exists when `key` is empty, which means \"match all values and all keys\"";
            operator_at.invalid(errors, operator, detail);
        }
        if !toleration["tolerationSeconds"].is_null() && effect != "NoExecute" {
            let detail = "effect must be 'NoExecute' when `tolerationSeconds` is set";
            at.field("effect").invalid(errors, effect, detail);
        }

        match operator {
            "Equal" | "" => {
                let messages = names::label_value_errors(value);
                if !messages.is_empty() {
                    operator_at.invalid(errors, value, &messages.join(";"));
                }
            }
            "Exists" => {
                if !value.is_empty() {
                    operator_at.invalid(errors, value, "value must be empty when `operator` is 'Exists'");
                }
            }
            "Lt" | "Gt" => operator_at.unsupported(errors, operator, &["Equal", "Exists", "Lt", "Gt"]),
            _ => operator_at.unsupported(errors, operator, &["Equal", "Exists"]),
        }

        if !effect.is_empty() {
            rules::one_of(&toleration["effect"], &EFFECTS, &at.field("effect"), errors);
        }
    }
}

/// Checks the taints of a node.
pub fn taints(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let items = list.items();
    for (index, taint) in items.iter().enumerate() {
        let at = at.index(index);
        rules::qualified(taint["key"].str(), &at.field("key"), errors);
        let messages = names::label_value_errors(taint["value"].str());
        if !messages.is_empty() {
            at.field("value").invalid(errors, taint["value"].str(), &messages.join(";"));
        }
        rules::given_one_of(&taint["effect"], &EFFECTS, &at.field("effect"), errors);
        let same = |other: &Value| {
            other["key"].str() == taint["key"].str() && other["effect"].str() == taint["effect"].str()
        };
        if items[..index].iter().any(same) {
            let shown = crate::kinds::go_format::shown("core.Taint", taint);
            let error = crate::field_error::FieldError::duplicate_shown(&at, &shown);
            errors.push(error.with_detail("taints must be unique by key and effect pair"));
        }
    }
}

/// Validates topology spread constraints.
pub fn spread(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let items = list.items();
    let actions = ["DoNotSchedule", "ScheduleAnyway"];
    for (index, rule) in items.iter().enumerate() {
        let at = at.index(index);
        positive(&rule["maxSkew"], &at.field("maxSkew"), errors);
        let key = rule["topologyKey"].str();
        let action = rule["whenUnsatisfiable"].str();
        if key.is_empty() {
            at.field("topologyKey").required(errors, "can not be empty");
        }
        rules::one_of(&rule["whenUnsatisfiable"], &actions, &at.field("whenUnsatisfiable"), errors);
        let same =
            |other: &Value| other["topologyKey"].str() == key && other["whenUnsatisfiable"].str() == action;
        if items[index + 1..].iter().any(same) {
            let both = format!("{{{key}, {action}}}");
            at.field("{topologyKey, whenUnsatisfiable}").duplicate(errors, &*both);
        }
        let domains = &rule["minDomains"];
        let domains_at = at.field("minDomains");
        if !domains.is_null() {
            positive(domains, &domains_at, errors);
            if action != "DoNotSchedule" {
                let detail =
                    format!("can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {action}");
                domains_at.invalid(errors, domains, &detail);
            }
        }
        for field in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
            rules::any_one_of(&rule[field], &["Honor", "Ignore"], &at.field(field), errors);
        }
        label_keys(rule, &at, errors);
        rules::selector(&rule["labelSelector"], &at.field("labelSelector"), errors);
    }
}

fn positive(number: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if number.int() <= 0 {
        at.invalid(errors, number.int(), "must be greater than zero");
    }
}

/// Merges the pod's own values for `matchLabelKeys` and `mismatchLabelKeys` into its selectors.
///
/// Upstream: `mutatePodAffinity` and `mutateTopologySpreadConstraints` of the pod's strategy.
pub fn take_own_labels(pod: &mut Value) {
    let labels = pod["metadata"]["labels"].clone();
    let has_label_keys = |term: &Value| {
        let has_keys = !term["matchLabelKeys"].is_empty() || !term["mismatchLabelKeys"].is_empty();
        has_keys && !term["labelSelector"].is_null()
    };
    let add = |term: &mut Value| {
        for (field, operator) in [("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")] {
            for key in term[field].clone().items() {
                if let Some(label) = labels.get(key.str()) {
                    let rule = object::value!({"key": key, "operator": operator, "values": [label]});
                    term.push(&["labelSelector", "matchExpressions"], rule);
                }
            }
        }
    };

    for kind in ["podAffinity", "podAntiAffinity"] {
        let terms = &pod["spec"]["affinity"][kind];
        if terms[REQUIRED].items().iter().any(has_label_keys) {
            crate::edit::each(pod, &["spec", "affinity", kind, REQUIRED], |term| {
                if has_label_keys(term) {
                    add(term);
                }
            });
        }

        let terms = &pod["spec"]["affinity"][kind];
        if terms[PREFERRED].items().iter().any(|term| has_label_keys(&term["podAffinityTerm"])) {
            crate::edit::each(pod, &["spec", "affinity", kind, PREFERRED], |term| {
                if has_label_keys(&term["podAffinityTerm"]) {
                    add(term.slot(&["podAffinityTerm"]));
                }
            });
        }
    }

    if pod["spec"]["topologySpreadConstraints"].items().iter().any(has_label_keys) {
        crate::edit::each(pod, &["spec", "topologySpreadConstraints"], |term| {
            if has_label_keys(term) {
                add(term);
            }
        });
    }
}
