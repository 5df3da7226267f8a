//! Validation of security contexts.

use crate::field_error::{Exemption, FieldError};
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::{go_format, rules};
use object::{Value, names};

/// The maximum length of a sysctl name.
const SYSCTL_LENGTH_MAX: usize = 253;
/// The maximum length of a localhost profile path.
const PROFILE_LENGTH_MAX: usize = 4_095;

/// The container lists of a pod, in the order in which upstream visits them.
pub const VISITED: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// Validates the pod's security context.
pub fn pod(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let context = &spec["securityContext"];
    for field in ["fsGroup", "runAsUser", "runAsGroup"] {
        id(&context[field], &at.field(field), errors);
    }
    let groups = at.field("supplementalGroups");
    for (index, group) in context["supplementalGroups"].items().iter().enumerate() {
        id(group, &groups.index(index), errors);
    }
    if spec["shareProcessNamespace"].bool() && spec["hostPID"].bool() {
        let detail = "ShareProcessNamespace and HostPID cannot both be enabled";
        at.field("shareProcessNamespace").invalid(errors, &Value::Bool(true), detail);
    }
    sysctls(spec, &at.field("sysctls"), errors);
    let policy_at = at.field("fsGroupChangePolicy");
    rules::any_one_of(&context["fsGroupChangePolicy"], &["Always", "OnRootMismatch"], &policy_at, errors);
    seccomp(&context["seccompProfile"], &at.field("seccompProfile"), errors);
    windows(&context["windowsOptions"], &at.field("windowsOptions"), errors);
    app_armor(&context["appArmorProfile"], &at.field("appArmorProfile"), errors);
    let policy_at = at.field("supplementalGroupsPolicy");
    rules::any_one_of(&context["supplementalGroupsPolicy"], &["Merge", "Strict"], &policy_at, errors);
    rules::any_one_of(
        &context["seLinuxChangePolicy"],
        &["Recursive"],
        &at.field("seLinuxChangePolicy"),
        errors,
    );
}

/// Validates a container's security context.
pub fn container(container: &Value, pod: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let context = &container["securityContext"];
    if context.is_null() {
        return;
    }
    if context["privileged"].bool() {
        let error = FieldError::forbidden(&at.field("privileged"), "disallowed by cluster policy");
        errors.push(error.with_exemption(Exemption::PrivilegedContainer));
    }
    id(&context["runAsUser"], &at.field("runAsUser"), errors);
    id(&context["runAsGroup"], &at.field("runAsGroup"), errors);
    let mount = &context["procMount"];
    let mount_at = at.field("procMount");
    rules::any_one_of(mount, &["Default", "Unmasked"], &mount_at, errors);
    if *mount == "Unmasked" && pod["hostUsers"].as_bool() != Some(false) {
        mount_at.invalid(errors, "Unmasked", "`hostUsers` must be false to use `Unmasked`");
    }
    seccomp(&context["seccompProfile"], &at.field("seccompProfile"), errors);
    if context["allowPrivilegeEscalation"].as_bool() == Some(false) {
        let shown = || go_format::shown("core.SecurityContext", context);
        let mut refuse = |what: &str| {
            let detail = format!("cannot set `allowPrivilegeEscalation` to false and {what}");
            errors.push(FieldError::invalid_shown(at, &shown(), &detail));
        };
        if context["privileged"].bool() {
            refuse("`privileged` to true");
        }
        for _ in context["capabilities"]["add"].items().iter().filter(|name| **name == "CAP_SYS_ADMIN") {
            refuse("`capabilities.Add` CAP_SYS_ADMIN");
        }
    }
    windows(&context["windowsOptions"], &at.field("windowsOptions"), errors);
    app_armor(&context["appArmorProfile"], &at.field("appArmorProfile"), errors);
}

/// Validates a user or group ID.
fn id(number: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !number.is_null() && !(0..=i64::from(i32::MAX)).contains(&number.int()) {
        at.invalid(errors, number.int(), "must be between 0 and 2147483647, inclusive");
    }
}

fn seccomp(profile: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if profile.is_null() {
        return;
    }
    let kinds = ["Localhost", "RuntimeDefault", "Unconfined"];
    let kind = &profile["type"];
    let path = &profile["localhostProfile"];
    let path_at = at.field("localhostProfile");
    if kind.str().is_empty() {
        at.field("type").required(errors, "type is required when seccompProfile is set");
    } else {
        rules::one_of(kind, &kinds, &at.field("type"), errors);
    }
    if *kind == "Localhost" {
        if path.is_null() {
            path_at.required(errors, "must be set when seccomp type is Localhost");
        } else {
            rules::descending_path(path.str(), &path_at, errors);
        }
    } else if !path.is_null() {
        let shown = go_format::shown("core.SeccompProfile", profile);
        let detail = "can only be set when seccomp type is Localhost";
        errors.push(FieldError::invalid_shown(&path_at, &shown, detail));
    }
}

fn app_armor(profile: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if profile.is_null() {
        return;
    }
    let path = &profile["localhostProfile"];
    let path_at = at.field("localhostProfile");
    let lacking = "must be set when AppArmor type is Localhost";
    match profile["type"].str() {
        "Localhost" if path.is_null() => path_at.required(errors, lacking),
        "Localhost" => {
            if path.str().trim() != path.str() {
                path_at.invalid(errors, path.str(), "must not be padded with whitespace");
            } else if path.str().is_empty() {
                path_at.required(errors, lacking);
            }
            if path.str().len() > PROFILE_LENGTH_MAX {
                errors.push(FieldError::too_long(&path_at, PROFILE_LENGTH_MAX));
            }
        }
        "RuntimeDefault" | "Unconfined" => {
            if !path.is_null() {
                path_at.invalid(errors, path, "can only be set when AppArmor type is Localhost");
            }
        }
        "" => at.field("type").required(errors, "type is required when appArmorProfile is set"),
        other => {
            at.field("type").unsupported(errors, other, &["Localhost", "RuntimeDefault", "Unconfined"]);
        }
    }
}

fn sysctls(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let list = spec["securityContext"]["sysctls"].items();
    for (index, sysctl) in list.iter().enumerate() {
        let name = sysctl["name"].str();
        let at = at.index(index);
        let at = at.field("name");
        if name.is_empty() {
            at.required(errors, "");
        } else if !is_sysctl(name) {
            let detail = format!(
                "must have at most {SYSCTL_LENGTH_MAX} characters and match regex \
                 ^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$"
            );
            at.invalid(errors, name, &detail);
        } else if list[..index].iter().any(|other| other["name"] == name) {
            at.duplicate(errors, name);
        }
        let name_dotted = name.replace('/', ".");
        if spec["hostNetwork"].bool() && name_dotted.starts_with("net.") {
            at.invalid(errors, name, "may not be specified when 'hostNetwork' is true");
        } else if spec["hostIPC"].bool() && is_ipc(&name_dotted) {
            at.invalid(errors, name, "may not be specified when 'hostIPC' is true");
        }
    }
}

fn is_sysctl(name: &str) -> bool {
    let edge = |b: Option<&u8>| b.is_some_and(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
    let segment = |text: &str| {
        let bytes = text.as_bytes();
        let inner = |b: &u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-_".contains(b);
        edge(bytes.first()) && edge(bytes.last()) && bytes.iter().all(inner)
    };
    name.len() <= SYSCTL_LENGTH_MAX && name.split(['.', '/']).all(segment)
}

/// Returns whether a sysctl belongs to the IPC namespace.
fn is_ipc(name: &str) -> bool {
    ["kernel.shm", "kernel.msg", "fs.mqueue."].iter().any(|prefix| name.starts_with(prefix))
        || name == "kernel.sem"
}

fn windows(options: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let spec = &options["gmsaCredentialSpecName"];
    if !spec.is_null() {
        let at = at.field("gmsaCredentialSpecName");
        at.messages(errors, spec.str(), names::dns1123_subdomain_errors(spec.str()));
    }
    let user = &options["runAsUserName"];
    if user.is_null() {
        return;
    }
    let at = at.field("runAsUserName");
    let text = user.str();
    if text.is_empty() {
        return at.invalid(errors, text, "runAsUserName cannot be an empty string");
    }
    if text.chars().any(|letter| letter.is_ascii_control()) {
        return at.invalid(errors, text, "runAsUserName cannot contain control characters");
    }
    if text.matches('\\').count() > 1 {
        return at.invalid(errors, text, "runAsUserName cannot contain more than one backslash");
    }
    let name = text.rsplit('\\').next().unwrap_or(text);
    if name.is_empty() {
        at.invalid(errors, text, "runAsUserName's User cannot be empty");
    } else if name.bytes().all(|b| b". ".contains(&b)) {
        at.invalid(errors, text, "runAsUserName's User cannot contain only periods or spaces");
    }
    if name.bytes().any(|b| b"\"/\\:;|=,+*?<>@[]".contains(&b)) {
        let detail = "runAsUserName's User cannot contain the following characters: \"/\\:;|=,+*?<>@[]";
        at.invalid(errors, text, detail);
    }
}

/// The pod fields that are forbidden on Windows, in upstream's order. A leading dot marks a field of the
/// security context.
const NOT_ON_WINDOWS: [&str; 15] = [
    ".appArmorProfile",
    ".seLinuxOptions",
    "hostUsers",
    "hostPID",
    "hostIPC",
    ".seccompProfile",
    ".fsGroup",
    ".fsGroupChangePolicy",
    ".sysctls",
    "shareProcessNamespace",
    ".runAsUser",
    ".runAsGroup",
    ".supplementalGroups",
    ".supplementalGroupsPolicy",
    ".seLinuxChangePolicy",
];

/// The container security context fields that are forbidden on Windows.
const NOT_IN_WINDOWS_CONTAINERS: [&str; 10] = [
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "capabilities",
    "readOnlyRootFilesystem",
    "privileged",
    "allowPrivilegeEscalation",
    "procMount",
    "runAsUser",
    "runAsGroup",
];

/// Checks that the fields are compatible with `spec.os`.
pub fn system(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let os_at = at.field("os");
    match spec["os"]["name"].str() {
        _ if spec["os"].is_null() => {}
        "" => os_at.field("name").required(errors, ""),
        "linux" => {
            let detail = "windows options cannot be set for a linux pod";
            refuse(spec, &[".windowsOptions"], &["windowsOptions"], detail, at, errors);
        }
        "windows" => {
            let detail = "cannot be set for a windows pod";
            refuse(spec, &NOT_ON_WINDOWS, &NOT_IN_WINDOWS_CONTAINERS, detail, at, errors);
        }
        other => os_at.unsupported(errors, other, &["linux", "windows"]),
    }
}

fn refuse(
    spec: &Value,
    of_pod: &[&str],
    of_containers: &[&str],
    detail: &str,
    at: &PathRef<'_>,
    errors: &mut ErrorList,
) {
    let context_at = at.field("securityContext");
    for field in of_pod {
        let (owner, at, field) = match field.strip_prefix('.') {
            Some(field) => (&spec["securityContext"], &context_at, field),
            None => (spec, at, *field),
        };
        // Two of these are not pointers in Go, so `false` equals unset.
        let found = &owner[field];
        if !found.is_null() && (found.bool() || !matches!(field, "hostPID" | "hostIPC")) {
            at.field(field).forbidden(errors, detail);
        }
    }
    for list in VISITED {
        let list_at = at.field(list);
        for (index, container) in spec[list].items().iter().enumerate() {
            let at = list_at.index(index);
            let at = at.field("securityContext");
            let given = |field: &&&str| !container["securityContext"][**field].is_null();
            for field in of_containers.iter().filter(given) {
                at.field(field).forbidden(errors, detail);
            }
        }
    }
}
