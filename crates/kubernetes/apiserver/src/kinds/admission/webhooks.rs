//! Mutating and validating webhook configurations.

use super::matching;
use crate::edit::{default_to, each, inside};
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use crate::kinds::strategy::{Strategy, differs_outside_metadata};
use object::{QuantityError, Value, names};

/// The maximum `timeoutSeconds`.
const TIMEOUT_S_MAX: i64 = 30;

/// The strategy of both kinds of webhook configuration.
pub(in crate::kinds) struct Webhooks {
    pub is_mutating: bool,
}

impl Strategy for Webhooks {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        each(object, &["webhooks"], |hook| {
            default_to(hook, &["failurePolicy"], "Fail");
            default_to(hook, &["timeoutSeconds"], 10);
            if self.is_mutating {
                default_to(hook, &["reinvocationPolicy"], "Never");
            }
            matching::default(hook);
            inside(hook, &["clientConfig", "service"], |service| default_to(service, &["port"], 443));
        });
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let hooks = object["webhooks"].items();
        let root = PathRef::root("webhooks");
        for (index, hook) in hooks.iter().enumerate() {
            let at = root.index(index);
            let name = hook["name"].str();
            self.validate_hook(hook, &at, errors);
            review_versions(&hook["admissionReviewVersions"], &at.field("admissionReviewVersions"), errors);
            if !name.is_empty() && hooks[..index].iter().any(|other| other["name"] == name) {
                at.field("name").duplicate(errors, name);
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }
}

impl Webhooks {
    fn validate_hook(&self, hook: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
        let name = hook["name"].str();
        let name_at = at.field("name");
        let messages = names::dns1123_subdomain_errors(name);
        if name.is_empty() {
            name_at.required(errors, "");
        } else if !messages.is_empty() {
            name_at.invalid(errors, name, &messages.join(","));
        } else if name.split('.').count() < 3 {
            let detail = "should be a domain with at least three segments separated by dots";
            name_at.invalid(errors, name, detail);
        }

        let rules_at = at.field("rules");
        for (index, rule) in hook["rules"].items().iter().enumerate() {
            matching::rule(rule, &rules_at.index(index), errors);
        }

        let any = |field: &str, choices: &[&str], errors: &mut ErrorList| {
            rules::any_one_of(&hook[field], choices, &at.field(field), errors);
        };
        any("failurePolicy", &["Fail", "Ignore"], errors);
        any("matchPolicy", &["Equivalent", "Exact"], errors);
        if hook["sideEffects"].is_null() {
            at.field("sideEffects").required(errors, "must specify one of None, NoneOnDryRun");
        }
        any("sideEffects", &["None", "NoneOnDryRun"], errors);

        let timeout = &hook["timeoutSeconds"];
        if !timeout.is_null() && !(1..=TIMEOUT_S_MAX).contains(&timeout.int()) {
            let detail = "the timeout value must be between 1 and 30 seconds";
            at.field("timeoutSeconds").invalid(errors, timeout.int(), detail);
        }

        for selector in ["namespaceSelector", "objectSelector"] {
            rules::selector(&hook[selector], &at.field(selector), errors);
        }
        if self.is_mutating {
            any("reinvocationPolicy", &["IfNeeded", "Never"], errors);
        }

        let client = &hook["clientConfig"];
        let client_at = at.field("clientConfig");
        match (client["url"].as_str(), client["service"].is_null()) {
            (Some(url), true) => validate_url(url, &client_at.field("url"), errors),
            (None, false) => service(&client["service"], &client_at.field("service"), errors),
            _ => client_at.required(errors, "exactly one of url or service is required"),
        }

        matching::conditions(&hook["matchConditions"], &at.field("matchConditions"), errors);
    }
}

fn review_versions(versions: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let list = versions.items();
    if list.is_empty() {
        return at.required(errors, "must specify one of v1, v1beta1");
    }
    for (index, version) in list.iter().enumerate() {
        let text = version.str();
        let at = at.index(index);
        if list[..index].contains(version) {
            at.invalid(errors, text, "duplicate version");
        } else {
            at.messages(errors, text, names::dns1035_label_errors(text));
        }
    }
    if !list.iter().any(|version| matches!(version.str(), "v1" | "v1beta1")) {
        at.invalid(errors, versions, "must include at least one of v1, v1beta1");
    }
}

/// Validates `clientConfig.url`.
///
/// Upstream: `k8s.io/apiserver/pkg/util/webhook/validation.go`.
fn validate_url(url: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let form = "; desired format: https://host[/path]";
    let (rest, fragment) = url.split_once('#').unwrap_or((url, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (scheme, rest) = rest.split_once(':').unwrap_or(("", rest));
    let authority = rest.strip_prefix("//").map_or("", |rest| rest.split('/').next().unwrap_or(""));
    let (user, host) =
        authority.rsplit_once('@').map_or((None, authority), |(user, host)| (Some(user), host));
    if scheme != "https" {
        at.invalid(errors, scheme, &format!("'https' is the only allowed URL scheme{form}"));
    }
    if host.is_empty() {
        at.invalid(errors, host, &format!("host must be specified{form}"));
    }
    if let Some(user) = user {
        at.invalid(errors, user, "user information is not permitted in the URL");
    }
    if !fragment.is_empty() {
        at.invalid(errors, fragment, "fragments are not permitted in the URL");
    }
    if !query.is_empty() {
        at.invalid(errors, query, "query parameters are not permitted in the URL");
    }
}

/// Validates `clientConfig.service`.
pub(in crate::kinds) fn service(service: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    // Upstream swaps these two field names in its errors.
    for (field, shown) in [("namespace", "name"), ("name", "namespace")] {
        if service[field].is_empty() {
            at.field(shown).required(errors, "");
        }
    }
    let port = service["port"].int();
    if !(1..=65_535).contains(&port) {
        let detail = "port is not valid: must be between 1 and 65535, inclusive";
        at.field("port").invalid(errors, port, detail);
    }
    let path = service["path"].str();
    let at = at.field("path");
    if matches!(path, "" | "/") {
        return;
    }
    if path == "//" {
        return at.invalid(errors, path, "segment[0] may not be empty");
    }
    if !path.starts_with('/') {
        at.invalid(errors, path, "must start with a '/'");
    }
    let steps = path.get(1..).unwrap_or("");
    for (index, step) in steps.strip_suffix('/').unwrap_or(steps).split('/').enumerate() {
        if step.is_empty() {
            at.invalid(errors, path, &format!("segment[{index}] may not be empty"));
            continue;
        }
        for detail in names::dns1123_subdomain_errors(step) {
            at.invalid(errors, path, &format!("segment[{index}]: {detail}"));
        }
    }
}
