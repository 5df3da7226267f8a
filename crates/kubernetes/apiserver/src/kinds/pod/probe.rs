//! Container probes and lifecycle hooks.

use crate::edit::{default_to, inside, omit_zeros};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::rules;
use object::Value;

pub const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

pub fn default(probe: &mut Value) {
    inside(probe, &["httpGet"], default_http);
    inside(probe, &["grpc"], |grpc| default_to(grpc, &["service"], ""));
    for (field, seconds) in
        [("timeoutSeconds", 1), ("periodSeconds", 10), ("successThreshold", 1), ("failureThreshold", 3)]
    {
        if probe[field].int() == 0 {
            probe.set(&[field], seconds);
        }
    }
    omit_zeros(probe, &["initialDelaySeconds"]);
}

/// Defaults an `httpGet` action.
pub fn default_http(get: &mut Value) {
    for (field, text) in [("path", "/"), ("scheme", "HTTP")] {
        if get[field].is_empty() {
            get.set(&[field], text);
        }
    }
}

/// Validates the probes of a regular container or sidecar.
pub fn probes(container: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for name in PROBES {
        let probe = &container[name];
        if probe.is_null() {
            continue;
        }
        let at = at.field(name);
        handler(probe, &["exec", "httpGet", "tcpSocket", "grpc"], &Value::Null, &at, errors);
        let numbers = [
            "initialDelaySeconds",
            "timeoutSeconds",
            "periodSeconds",
            "successThreshold",
            "failureThreshold",
        ];
        rules::none_negative(probe, &numbers, &at, errors);
        let grace = &probe["terminationGracePeriodSeconds"];
        let grace_at = at.field("terminationGracePeriodSeconds");
        if !grace.is_null() && grace.int() <= 0 {
            grace_at.invalid(errors, grace, "must be greater than 0");
        }
        if name == "readinessProbe" {
            if !grace.is_null() {
                grace_at.invalid(errors, grace, "must not be set for readinessProbes");
            }
        } else if probe["successThreshold"].int() != 1 {
            at.field("successThreshold").invalid(errors, probe["successThreshold"].int(), "must be 1");
        }
    }
}

/// Validates the `postStart` and `preStop` hooks.
pub fn lifecycle(lifecycle: &Value, pod: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for hook in ["postStart", "preStop"] {
        if !lifecycle[hook].is_null() {
            let grace = &pod["terminationGracePeriodSeconds"];
            let handlers = ["exec", "httpGet", "tcpSocket", "sleep"];
            handler(&lifecycle[hook], &handlers, grace, &at.field(hook), errors);
        }
    }
}

/// Checks that a handler has exactly one action, and validates it.
fn handler(handler: &Value, actions: &[&str], grace: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let mut count = 0;
    for name in actions.iter().filter(|name| !handler[**name].is_null()) {
        count += 1;
        let at = at.field(name);
        if count > 1 {
            at.forbidden(errors, "may not specify more than 1 handler type");
            continue;
        }
        let action = &handler[*name];
        match *name {
            "exec" if action["command"].items().is_empty() => at.field("command").required(errors, ""),
            "exec" => {}
            "httpGet" => http(action, &at, errors),
            "tcpSocket" => rules::port(&action["port"], &at.field("port"), errors),
            "grpc" => rules::port_number(&action["port"], &at.field("port"), errors),
            _ => {
                let seconds = action["seconds"].int();
                if !grace.is_null() && !(0..=grace.int()).contains(&seconds) {
                    let detail = format!(
                        "must be non-negative and less than terminationGracePeriodSeconds ({})",
                        grace.int()
                    );
                    at.invalid(errors, seconds, &detail);
                }
            }
        }
    }
    if count == 0 {
        at.required(errors, "must specify a handler type");
    }
}

fn http(get: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if get["path"].str().is_empty() {
        at.field("path").required(errors, "");
    }
    rules::port(&get["port"], &at.field("port"), errors);
    rules::one_of(&get["scheme"], &["HTTP", "HTTPS"], &at.field("scheme"), errors);
    for header in get["httpHeaders"].items() {
        let name = header["name"].str();
        if name.is_empty() || !name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') {
            let detail = "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', \
                         regex used for validation is '[-A-Za-z0-9]+')";
            errors.push(FieldError::invalid(&at.field("httpHeaders"), name, detail));
        }
    }
}
