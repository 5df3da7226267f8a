//! Defaulting and validation of `PodSpec`, in Pods and templates.

use super::container::{self, PodContext};
use super::{resources, scheduling, security, volume};
use crate::edit::{canonical_quantities, default_to, each, omit_zeros, try_each};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::resource_lists::{self, AllowedResources};
use crate::kinds::{addresses, rules};
use object::{QuantityError, Value, names, value};

const HOST_NAME_LENGTH_MAX: usize = 64;
const NAMESERVERS_MAX: usize = 3;
const SEARCHES_MAX: usize = 32;
const SEARCH_LETTERS_MAX: usize = 2_048;

pub fn default(spec: &mut Value) -> Result<(), QuantityError> {
    for list in security::VISITED {
        try_each(spec, &[list], container::default)?;
    }
    try_each(spec, &["volumes"], volume::default)?;
    canonical_quantities(spec, &["overhead"])?;
    canonical_quantities(spec, &["resources", "requests"])?;
    canonical_quantities(spec, &["resources", "limits"])?;
    for (field, text) in
        [("dnsPolicy", "ClusterFirst"), ("restartPolicy", "Always"), ("schedulerName", "default-scheduler")]
    {
        if spec[field].is_empty() {
            spec.set(&[field], text);
        }
    }
    default_to(spec, &["terminationGracePeriodSeconds"], 30);
    default_to(spec, &["securityContext"], value!({}));
    // The deprecated `serviceAccount` field is kept in sync with `serviceAccountName`.
    if spec["serviceAccountName"].is_empty() && !spec["serviceAccount"].is_empty() {
        let account = spec["serviceAccount"].clone();
        spec.set(&["serviceAccountName"], account);
    }
    if !spec["serviceAccountName"].is_empty() && spec["serviceAccount"] != spec["serviceAccountName"] {
        let account = spec["serviceAccountName"].clone();
        spec.set(&["serviceAccount"], account);
    }
    each(spec, &["imagePullSecrets"], |secret| omit_zeros(secret, &["name"]));
    omit_zeros(
        spec,
        &["nodeName", "hostname", "subdomain", "priorityClassName", "hostNetwork", "hostPID", "hostIPC"],
    );
    Ok(())
}

/// With `hostNetwork`, defaults each host port to its container port. Templates are exempt.
pub fn publish_ports(spec: &mut Value) {
    if !spec["hostNetwork"].bool() {
        return;
    }
    for list in ["initContainers", "containers"] {
        each(spec, &[list], |item| {
            each(item, &["ports"], |port| {
                if port["hostPort"].int() == 0 {
                    let number = port["containerPort"].clone();
                    port.set(&["hostPort"], number);
                }
            });
        });
    }
}

/// Sets requests from limits in all containers.
pub fn requests_from_limits(spec: &mut Value) {
    for list in ["initContainers", "containers"] {
        let lacking = |item: &Value| {
            let resources = &item["resources"];
            resources["limits"].entries().any(|(name, _)| resources["requests"][name.as_str()].is_null())
        };
        if spec[list].items().iter().any(lacking) {
            each(spec, &[list], container::requests_from_limits);
        }
    }
}

/// Drops the fields of feature gates that are disabled by default.
///
/// Upstream: `DropDisabledPodFields` of `pkg/api/pod/util.go`, for the gates of 1.36.
pub fn drop_disabled(spec: &mut Value) {
    spec.remove(&["schedulingGroup"]);
    for list in security::VISITED {
        let signals = |item: &Value| !item["lifecycle"]["stopSignal"].is_null();
        if spec[list].items().iter().any(signals) {
            each(spec, &[list], |item| {
                item.remove(&["lifecycle", "stopSignal"]);
                if item["lifecycle"].is_empty() {
                    item.remove(&["lifecycle"]);
                }
            });
        }
    }
    let off =
        |source: &Value| !(source["clusterTrustBundle"].is_null() && source["podCertificate"].is_null());
    let concerned = |volume: &Value| volume["projected"]["sources"].items().iter().any(off);
    if spec["volumes"].items().iter().any(concerned) {
        each(spec, &["volumes"], |volume| {
            each(volume, &["projected", "sources"], |source| {
                source.remove(&["clusterTrustBundle"]);
                source.remove(&["podCertificate"]);
            });
        });
    }
}

/// Validates a pod spec. `pod` is the pod's name, if it has one.
///
/// Upstream: `ValidatePodSpec`, in its order.
pub fn validate(spec: &Value, pod: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if spec["terminationGracePeriodSeconds"].is_null() {
        at.field("terminationGracePeriodSeconds").required(errors, "");
    }

    let volumes = volume::validate(&spec["volumes"], pod, &at.field("volumes"), errors);
    resources::claims(&spec["resourceClaims"], &at.field("resourceClaims"), errors);
    let context = PodContext { spec, volumes };
    container::validate(&context, &at.field("containers"), errors);
    container::validate_init(&context, &at.field("initContainers"), errors);
    container::validate_ephemeral(&context, &at.field("ephemeralContainers"), errors);
    resources::pod(spec, at, errors);
    host_ports(spec, !pod.is_empty(), &at.field("containers"), errors);

    let policies = ["Always", "OnFailure", "Never"];
    rules::given_one_of(&spec["restartPolicy"], &policies, &at.field("restartPolicy"), errors);
    let policies = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];
    rules::given_one_of(&spec["dnsPolicy"], &policies, &at.field("dnsPolicy"), errors);
    rules::labels(&spec["nodeSelector"], &at.field("nodeSelector"), errors);
    security::pod(spec, &at.field("securityContext"), errors);
    scheduling::affinity(&spec["affinity"], &at.field("affinity"), errors);
    dns(spec, &at.field("dnsConfig"), errors);

    let gates = at.field("readinessGates");
    for (index, gate) in spec["readinessGates"].items().iter().enumerate() {
        let at = gates.index(index);
        rules::qualified(gate["conditionType"].str(), &at.field("conditionType"), errors);
    }

    let gates = spec["schedulingGates"].items();
    let gates_at = at.field("schedulingGates");
    for (index, gate) in gates.iter().enumerate() {
        let name = gate["name"].str();
        let at = gates_at.index(index);
        rules::qualified(name, &at, errors);
        if gates[..index].iter().any(|other| other["name"].str() == name) {
            at.duplicate(errors, name);
        }
    }

    let spread_at = at.field("topologySpreadConstraints");
    scheduling::spread(&spec["topologySpreadConstraints"], &spread_at, errors);
    host_users(spec, at, errors);
    host_name(spec, &at.field("hostnameOverride"), errors);
    validate_rest(spec, at, errors);
}

fn validate_rest(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for field in ["serviceAccountName", "nodeName"] {
        rules::any_subdomain(spec[field].str(), &at.field(field), errors);
    }
    let deadline = &spec["activeDeadlineSeconds"];
    if !deadline.is_null() && !(1..=i64::from(i32::MAX)).contains(&deadline.int()) {
        let detail = "must be between 1 and 2147483647, inclusive";
        at.field("activeDeadlineSeconds").invalid(errors, deadline.int(), detail);
    }
    for field in ["hostname", "subdomain"] {
        let text = spec[field].str();
        if !text.is_empty() {
            rules::label(text, &at.field(field), errors);
        }
    }

    scheduling::tolerations(&spec["tolerations"], &at.field("tolerations"), errors);
    let aliases = at.field("hostAliases");
    for (index, alias) in spec["hostAliases"].items().iter().enumerate() {
        let at = aliases.index(index);
        addresses::address(alias["ip"].str(), &at.field("ip"), errors);
        let names_at = at.field("hostnames");
        for (index, name) in alias["hostnames"].items().iter().enumerate() {
            rules::subdomain(name.str(), &names_at.index(index), errors);
        }
    }

    rules::any_subdomain(spec["priorityClassName"].str(), &at.field("priorityClassName"), errors);
    if !spec["runtimeClassName"].is_null() {
        rules::subdomain(spec["runtimeClassName"].str(), &at.field("runtimeClassName"), errors);
    }
    let policy = &spec["preemptionPolicy"];
    if !policy.is_null() {
        let policies = ["PreemptLowerPriority", "Never"];
        rules::given_one_of(policy, &policies, &at.field("preemptionPolicy"), errors);
    }

    if !spec["overhead"].is_null() {
        let as_limits = value!({"limits": spec["overhead"].clone()});
        resource_lists::requirements(&as_limits, AllowedResources::Container, &at.field("overhead"), errors);
    }

    security::system(spec, at, errors);
    file_references(spec, at, errors);
}

fn host_ports(spec: &Value, is_pod: bool, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !spec["hostNetwork"].bool() {
        return;
    }
    for (index, container) in spec["containers"].items().iter().enumerate() {
        let at = at.index(index);
        let at = at.field("ports");
        for (index, port) in container["ports"].items().iter().enumerate() {
            let outer = port["hostPort"].int();
            let inner = port["containerPort"].int();
            if outer != inner && (is_pod || outer != 0) {
                let detail = "must match `containerPort` when `hostNetwork` is true";
                at.index(index).field("hostPort").invalid(errors, outer, detail);
            }
        }
    }
}

fn host_users(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if spec["hostUsers"].as_bool() != Some(false) {
        return;
    }
    for (field, shown) in [("hostNetwork", "hostNetwork"), ("hostPID", "HostPID"), ("hostIPC", "HostIPC")] {
        if spec[field].bool() {
            at.field(shown).forbidden(errors, "when `hostUsers` is false");
        }
    }
    for list in security::VISITED {
        let list_at = at.field(list);
        for (index, container) in spec[list].items().iter().enumerate() {
            if !container["volumeDevices"].is_empty() {
                let at = list_at.index(index);
                at.field("volumeDevices").forbidden(errors, "when `hostUsers` is false");
            }
        }
    }
}

fn host_name(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let Some(name) = spec["hostnameOverride"].as_str() else { return };
    for field in ["setHostnameAsFQDN", "hostNetwork"].into_iter().filter(|field| spec[*field].bool()) {
        at.forbidden(errors, &format!("may not be specified when {field} is true"));
    }
    if name.len() > HOST_NAME_LENGTH_MAX {
        errors.push(FieldError::too_long(at, HOST_NAME_LENGTH_MAX));
    }
    rules::subdomain(name, at, errors);
}

fn dns(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let config = &spec["dnsConfig"];
    let servers_at = at.field("nameservers");
    let servers = config["nameservers"].items();

    if spec["dnsPolicy"] == "None" {
        if config.is_null() {
            return at.required(errors, "must provide `dnsConfig` when `dnsPolicy` is None");
        }
        if servers.is_empty() {
            let detail = "must provide at least one DNS nameserver when `dnsPolicy` is None";
            return servers_at.required(errors, detail);
        }
    }

    if servers.len() > NAMESERVERS_MAX {
        let detail = format!("must not have more than {NAMESERVERS_MAX} nameservers");
        servers_at.invalid(errors, &config["nameservers"], &detail);
    }
    for (index, server) in servers.iter().enumerate() {
        addresses::address(server.str(), &servers_at.index(index), errors);
    }

    let searches = config["searches"].items();
    let searches_at = at.field("searches");
    if searches.len() > SEARCHES_MAX {
        let detail = format!("must not have more than {SEARCHES_MAX} search paths");
        searches_at.invalid(errors, &config["searches"], &detail);
    }
    // Each path is counted with a following space, which is one space too many.
    let length: usize = searches.iter().map(|search| search.str().len() + 1).sum();
    if length > SEARCH_LETTERS_MAX + 1 {
        let detail = format!(
            "must not have more than {SEARCH_LETTERS_MAX} characters (including spaces) in the search list"
        );
        searches_at.invalid(errors, &config["searches"], &detail);
    }

    for (index, search) in searches.iter().enumerate().filter(|(_, search)| **search != ".") {
        let text = search.str().strip_suffix('.').unwrap_or(search.str());
        // An underscore is allowed in place of a letter, except at the end of a label.
        let plain: String = text.split('.').map(without_underscores).collect::<Vec<_>>().join(".");
        if !names::dns1123_subdomain_errors(&plain).is_empty() {
            let part = "_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?";
            let detail = format!(
                "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', \
                 and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation \
                 is '{part}(\\.{part})*')"
            );
            searches_at.index(index).invalid(errors, text, &detail);
        }
    }

    let options = at.field("options");
    for (index, option) in config["options"].items().iter().enumerate() {
        if option["name"].is_empty() {
            options.index(index).required(errors, "must not be empty");
        }
    }
}

fn without_underscores(part: &str) -> String {
    part.strip_prefix('_').unwrap_or(part).replace('_', "-")
}

/// Checks that environment files are in volumes that containers can write to.
fn file_references(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for list in security::VISITED {
        let list_at = at.field(list);
        for (index, container) in spec[list].items().iter().enumerate() {
            let at = list_at.index(index);
            let at = at.field("env");
            for (index, variable) in container["env"].items().iter().enumerate() {
                let reference = &variable["valueFrom"]["fileKeyRef"];
                if reference.is_null() {
                    continue;
                }
                let name = reference["volumeName"].str();
                let at = at.index(index);
                let at = at.field("valueFrom");
                let at = at.field("fileKeyRef");
                let at = at.field("volumeName");
                match spec["volumes"].items().iter().find(|volume| volume["name"].str() == name) {
                    None => errors.push(FieldError::not_found(&at, name)),
                    Some(volume) if volume["emptyDir"].is_null() => {
                        at.invalid(errors, name, "referenced volume must be of type emptyDir");
                    }
                    Some(_) => {}
                }
            }
        }
    }
}
