//! Defaulting and validation of containers.

use super::{environment, mount, probe, security};
use crate::edit::{canonical_quantities, default_to, each, inside, omit_zeros};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::resource_lists::{self, AllowedResources};
use crate::kinds::rules;
use object::{QuantityError, Value, value};

/// The maximum number of `restartPolicyRules`.
const RESTART_RULES_MAX: usize = 20;
const EXIT_CODES_MAX: usize = 255;

pub fn default(container: &mut Value) -> Result<(), QuantityError> {
    each(container, &["ports"], |port| default_to(port, &["protocol"], "TCP"));
    if container["imagePullPolicy"].is_empty() {
        container.set(&["imagePullPolicy"], pull_policy(container["image"].str()));
    }
    for (field, text) in
        [("terminationMessagePath", "/dev/termination-log"), ("terminationMessagePolicy", "File")]
    {
        if container[field].is_empty() {
            container.set(&[field], text);
        }
    }
    default_to(container, &["resources"], value!({}));
    for list in ["limits", "requests"] {
        canonical_quantities(container, &["resources", list])?;
    }
    each(container, &["env"], |variable| {
        omit_zeros(variable, &["value"]);
        inside(variable, &["valueFrom", "fieldRef"], |reference| {
            default_to(reference, &["apiVersion"], "v1");
        });
        inside(variable, &["valueFrom", "resourceFieldRef"], |reference| {
            default_to(reference, &["divisor"], "0");
        });
        inside(variable, &["valueFrom", "fileKeyRef"], |reference| {
            default_to(reference, &["optional"], false);
        });
    });
    for name in probe::PROBES {
        inside(container, &[name], probe::default);
    }
    for hook in ["postStart", "preStop"] {
        inside(container, &["lifecycle", hook, "httpGet"], probe::default_http);
    }
    omit_zeros(container, &["stdin", "stdinOnce", "tty", "workingDir"]);
    Ok(())
}

/// Sets requests from limits, which is done for Pods but not for templates.
pub fn requests_from_limits(container: &mut Value) {
    let missing: Vec<_> = container["resources"]["limits"]
        .entries()
        .filter(|(name, _)| container["resources"]["requests"][name.as_str()].is_null())
        .map(|(name, limit)| (name.clone(), limit.clone()))
        .collect();
    for (name, limit) in missing {
        container.set(&["resources", "requests", name.as_str()], limit);
    }
}

/// Returns the default pull policy, which is `Always` for an image that is untagged or tagged `latest`.
pub fn pull_policy(image: &str) -> &'static str {
    let (name, has_digest) = match image.split_once('@') {
        Some((name, _)) => (name, true),
        None => (image, false),
    };
    let tag = name.rsplit('/').next().and_then(|last| last.split_once(':')).map(|(_, tag)| tag);
    match tag {
        Some("latest") => "Always",
        None if !has_digest && !image.is_empty() => "Always",
        _ => "IfNotPresent",
    }
}

/// The parts of a pod that its containers can reference.
pub struct PodContext<'a> {
    pub spec: &'a Value,
    /// The volumes that passed validation.
    pub volumes: Vec<&'a Value>,
}

/// Validates the regular containers.
pub fn validate(context: &PodContext<'_>, at: &PathRef<'_>, errors: &mut ErrorList) {
    let containers = context.spec["containers"].items();
    if containers.is_empty() {
        return at.required(errors, "");
    }
    for (index, container) in containers.iter().enumerate() {
        let at = at.index(index);
        common(container, context, &at, errors);
        if containers[..index].iter().any(|other| other["name"].str() == container["name"].str()) {
            at.field("name").duplicate(errors, container["name"].str());
        }
        running(container, context, &at, errors);
        restarts(container, &at, errors);
    }
    host_ports(containers, at, errors);
}

/// Validates the init containers.
pub fn validate_init(context: &PodContext<'_>, at: &PathRef<'_>, errors: &mut ErrorList) {
    let containers = context.spec["initContainers"].items();
    for (index, container) in containers.iter().enumerate() {
        let item = at.index(index);
        common(container, context, &item, errors);
        restarts(container, &item, errors);
        let name = container["name"].str();
        let mut others = context.spec["containers"].items().iter().chain(&containers[..index]);
        if others.any(|other| other["name"].str() == name) {
            item.field("name").duplicate(errors, name);
        }
        host_ports(std::slice::from_ref(container), at, errors);
        if container["restartPolicy"] == "Always" {
            running(container, context, &item, errors);
            continue;
        }
        for field in ["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"] {
            if !container[field].is_null() {
                let detail = "may not be set for init containers without restartPolicy=Always";
                item.field(field).forbidden(errors, detail);
            }
        }
        let policies = item.field("resizePolicy");
        for (index, policy) in container["resizePolicy"].items().iter().enumerate() {
            if policy["restartPolicy"] == "RestartContainer" {
                let detail = "must not be set to 'RestartContainer' for non-sidecar initContainers";
                policies.index(index).field("restartPolicy").invalid(errors, "RestartContainer", detail);
            }
        }
    }
}

/// Validates the ephemeral containers.
pub fn validate_ephemeral(context: &PodContext<'_>, at: &PathRef<'_>, errors: &mut ErrorList) {
    let containers = context.spec["ephemeralContainers"].items();
    let others = || context.spec["containers"].items().iter().chain(context.spec["initContainers"].items());

    for (index, container) in containers.iter().enumerate() {
        let at = at.index(index);
        common(container, context, &at, errors);
        image_blanks(container, &at, errors);

        let name = container["name"].str();
        let target = container["targetContainerName"].str();
        if others().chain(&containers[..index]).any(|other| other["name"].str() == name) {
            at.field("name").duplicate(errors, name);
        }
        if !target.is_empty() && !others().any(|other| other["name"] == target) {
            errors.push(FieldError::not_found(&at.field("targetContainerName"), target));
        }

        let forbidden = [
            "ports",
            "resources",
            "resizePolicy",
            "restartPolicy",
            "restartPolicyRules",
            "livenessProbe",
            "readinessProbe",
            "startupProbe",
            "lifecycle",
        ];
        for field in forbidden.into_iter().filter(|field| !container[*field].is_empty()) {
            at.field(field).forbidden(errors, "cannot be set for an Ephemeral Container");
        }

        let mounts = at.field("volumeMounts");
        for (index, mount) in container["volumeMounts"].items().iter().enumerate() {
            for field in ["subPath", "subPathExpr"] {
                if !mount[field].is_empty() {
                    let detail = "cannot be set for an Ephemeral Container";
                    mounts.index(index).field(field).forbidden(errors, detail);
                }
            }
        }
    }
}

/// Checks that an image name has no surrounding whitespace. Templates are exempt.
pub fn image_blanks(container: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let image = container["image"].str();
    if image.trim() != image {
        at.field("image").invalid(errors, image, "must not have leading or trailing whitespace");
    }
}

/// Validates the fields common to all container types.
fn common(container: &Value, context: &PodContext<'_>, at: &PathRef<'_>, errors: &mut ErrorList) {
    rules::given_label(container["name"].str(), &at.field("name"), errors);
    if container["image"].str().is_empty() {
        at.field("image").required(errors, "");
    }
    let policies = ["File", "FallbackToLogsOnError"];
    let policy_at = at.field("terminationMessagePolicy");
    rules::given_one_of(&container["terminationMessagePolicy"], &policies, &policy_at, errors);
    ports(&container["ports"], &at.field("ports"), errors);
    environment::variables(&container["env"], &at.field("env"), errors);
    environment::whole_sources(&container["envFrom"], &at.field("envFrom"), errors);
    mount::mounts(container, &context.volumes, &at.field("volumeMounts"), errors);
    mount::devices(container, &context.volumes, &at.field("volumeDevices"), errors);
    let pulls = ["Always", "IfNotPresent", "Never"];
    rules::given_one_of(&container["imagePullPolicy"], &pulls, &at.field("imagePullPolicy"), errors);
    let resources = &container["resources"];
    let resources_at = at.field("resources");
    resource_lists::requirements(resources, AllowedResources::Container, &resources_at, errors);
    let claims = &context.spec["resourceClaims"];
    resource_lists::claims(&resources["claims"], claims, &resources_at.field("claims"), errors);
    resize_policies(container, context.spec, &at.field("resizePolicy"), errors);
    security::container(container, context.spec, &at.field("securityContext"), errors);
}

/// Validates the fields that only regular containers and sidecars may have.
fn running(container: &Value, context: &PodContext<'_>, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !container["lifecycle"].is_null() {
        probe::lifecycle(&container["lifecycle"], context.spec, &at.field("lifecycle"), errors);
    }
    probe::probes(container, at, errors);
}

fn ports(ports: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let mut names: Vec<&str> = Vec::new();
    for (index, port) in ports.items().iter().enumerate() {
        let at = at.index(index);
        let name = port["name"].str();
        if !name.is_empty() {
            let messages = rules::port_name_errors(name);
            if !messages.is_empty() {
                at.field("name").messages(errors, name, messages);
            } else if names.contains(&name) {
                at.field("name").duplicate(errors, name);
            } else {
                names.push(name);
            }
        }
        if port["containerPort"].int() == 0 {
            at.field("containerPort").required(errors, "");
        } else {
            rules::port_number(&port["containerPort"], &at.field("containerPort"), errors);
        }
        if port["hostPort"].int() != 0 {
            rules::port_number(&port["hostPort"], &at.field("hostPort"), errors);
        }
        rules::given_one_of(&port["protocol"], &["SCTP", "TCP", "UDP"], &at.field("protocol"), errors);
    }
}

/// Checks that host ports are unique.
fn host_ports(containers: &[Value], at: &PathRef<'_>, errors: &mut ErrorList) {
    let mut seen: Vec<String> = Vec::new();
    for (index, container) in containers.iter().enumerate() {
        let at = at.index(index);
        let at = at.field("ports");
        for (index, port) in container["ports"].items().iter().enumerate() {
            let number = port["hostPort"].int();
            if number == 0 {
                continue;
            }
            let shown = format!("{}/{}/{number}", port["protocol"].str(), port["hostIP"].str());
            if seen.contains(&shown) {
                at.index(index).field("hostPort").duplicate(errors, &*shown);
            } else {
                seen.push(shown);
            }
        }
    }
}

fn resize_policies(container: &Value, pod: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let policies = container["resizePolicy"].items();
    for (index, policy) in policies.iter().enumerate() {
        let resource = &policy["resourceName"];
        let restart = &policy["restartPolicy"];
        if policies[..index].iter().any(|other| other["resourceName"] == *resource) {
            at.index(index).duplicate(errors, resource.str());
        }
        rules::given_one_of(resource, &["cpu", "memory"], at, errors);
        rules::given_one_of(restart, &["NotRequired", "RestartContainer"], at, errors);
        if pod["restartPolicy"] == "Never" && *restart != "NotRequired" {
            let detail = "must be 'NotRequired' when pod `restartPolicy` is 'Never'";
            at.invalid(errors, restart.str(), detail);
        }
    }
}

/// Validates a container's own restart policy and rules.
fn restarts(container: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let policy = &container["restartPolicy"];
    let policies = ["Always", "Never", "OnFailure"];
    let rules = container["restartPolicyRules"].items();
    if policy.is_null() {
        if rules.is_empty() {
            return;
        }
        at.field("restartPolicy").required(errors, "must specify restartPolicy when restart rules are used");
    } else {
        rules::one_of(policy, &policies, &at.field("restartPolicy"), errors);
    }
    let rules_at = at.field("restartPolicyRules");
    if rules.len() > RESTART_RULES_MAX {
        errors.push(FieldError::too_many(&rules_at, rules.len(), RESTART_RULES_MAX));
    }
    for (index, rule) in rules.iter().enumerate() {
        let at = rules_at.index(index);
        rules::one_of(&rule["action"], &["Restart", "RestartAllContainers"], &at.field("action"), errors);
        let codes = &rule["exitCodes"];
        let at = at.field("exitCodes");
        if codes.is_null() {
            at.required(errors, "must be specified");
            continue;
        }
        rules::one_of(&codes["operator"], &["In", "NotIn"], &at.field("operator"), errors);
        let count = codes["values"].items().len();
        if count > EXIT_CODES_MAX {
            errors.push(FieldError::too_many(&at.field("values"), count, EXIT_CODES_MAX));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::pull_policy;

    #[test]
    fn images_that_may_change_are_always_pulled() {
        for (image, expected) in [
            ("nginx", "Always"),
            ("nginx:latest", "Always"),
            ("nginx:1.27", "IfNotPresent"),
            ("reg.io:5000/a", "Always"),
            ("reg.io:5000/a:v1", "IfNotPresent"),
            ("x@sha256:aaaa", "IfNotPresent"),
            ("x:latest@sha256:aaaa", "Always"),
        ] {
            assert_eq!(pull_policy(image), expected, "{image}");
        }
    }
}
