//! The IP families of a Service, for an IPv4-only cluster.
//!
//! Upstream: `initIPFamilyFields` in `pkg/registry/core/service/storage/alloc.go`.

use super::{SPEC, is_headless};
use crate::kinds::path::ErrorList;
use crate::kinds::{addresses, rules};
use object::{Value, value};

const POLICIES: [&str; 3] = ["PreferDualStack", "RequireDualStack", "SingleStack"];
const ONCE: &str = "may not change once set";

/// Defaults and validates `ipFamilies` and `ipFamilyPolicy`.
pub fn settle(service: &mut Value, old: Option<&Value>, errors: &mut ErrorList) {
    if service["spec"]["clusterIPs"].is_empty() && !service["spec"]["clusterIP"].is_empty() {
        let first = value!([service["spec"]["clusterIP"].clone()]);
        service.set(&["spec", "clusterIPs"], first);
    }
    let spec = &service["spec"];
    if spec["type"] == "ExternalName" {
        return;
    }

    // A headless Service without a selector can have manually managed endpoints of any family.
    let is_manual = spec["clusterIP"] == "None" && spec["selector"].is_empty();
    if spec["ipFamilyPolicy"].is_null() {
        let before = old.map_or(Value::Null, |old| old["spec"]["ipFamilyPolicy"].clone());
        let policy = match (before.is_null(), is_manual) {
            (false, _) => before,
            (true, true) => "RequireDualStack".into(),
            (true, false) => "SingleStack".into(),
        };
        service.set(&["spec", "ipFamilyPolicy"], policy);
    }

    validate(&service["spec"], old.map_or(&Value::Null, |old| &old["spec"]), errors);
    if !errors.is_empty() {
        return;
    }

    let policy = service["spec"]["ipFamilyPolicy"].str().to_owned();
    let policy_at = SPEC.field("ipFamilyPolicy");
    let families_at = SPEC.field("ipFamilies");
    if policy == "SingleStack" {
        for (field, what) in [("clusterIPs", "cluster IPs"), ("ipFamilies", "IP families")] {
            if service["spec"][field].items().len() == 2 {
                let detail = format!(
                    "must be 'RequireDualStack' or 'PreferDualStack' when multiple {what} are specified"
                );
                policy_at.invalid(errors, &*policy, &detail);
            }
        }
    }

    let spec = &service["spec"];
    for (index, ip) in spec["clusterIPs"].items().iter().enumerate().skip(spec["ipFamilies"].items().len()) {
        if ip.str().contains(':') {
            let detail = "IPv6 is not configured on this cluster";
            SPEC.field("clusterIPs").index(index).invalid(errors, &spec["clusterIPs"], detail);
        }
    }
    if !errors.is_empty() {
        return;
    }

    if is_manual {
        let first = &service["spec"]["ipFamilies"][0];
        let other = if *first == "IPv6" { "IPv4" } else { "IPv6" };
        let first = if first.is_null() { "IPv4".into() } else { first.clone() };
        if service["spec"]["ipFamilies"].items().len() < 2 {
            let both = if policy == "SingleStack" { value!([first]) } else { value!([first, other]) };
            service.set(&["spec", "ipFamilies"], both);
        }
        return;
    }

    // The simulated cluster is single-stack IPv4.
    if policy == "RequireDualStack" {
        policy_at.invalid(errors, &*policy, "this cluster is not configured for dual-stack services");
    }
    for (index, family) in service["spec"]["ipFamilies"].items().iter().enumerate() {
        if *family != "IPv4" {
            families_at.index(index).invalid(errors, family.str(), "not configured on this cluster");
        }
    }

    if service["spec"]["ipFamilies"].is_empty() {
        service.set(&["spec", "ipFamilies"], value!(["IPv4"]));
    }
}

/// Checks that cluster IPs and IP families are consistent.
///
/// Upstream: `ValidateServiceClusterIPsRelatedFields`.
pub fn validate(spec: &Value, old: &Value, errors: &mut ErrorList) {
    if spec["type"] == "ExternalName" {
        return;
    }

    let first = &spec["clusterIP"];
    let list = &spec["clusterIPs"];
    let at = SPEC.field("clusterIPs");
    let ips = list.items();
    if first.is_empty() {
        if !ips.is_empty() {
            at.invalid(errors, list, "must be empty when `clusterIP` is not specified");
        }
    } else if ips.is_empty() {
        at.required(errors, "");
    } else if ips[0] != *first {
        at.invalid(errors, list, "first value must match `clusterIP`");
    }

    let families = spec["ipFamilies"].items();
    let families_at = SPEC.field("ipFamilies");
    for (index, family) in families.iter().enumerate() {
        let at = families_at.index(index);
        rules::one_of(family, &["IPv4", "IPv6"], &at, errors);
        if families[..index].contains(family) {
            at.duplicate(errors, family.str());
        }
    }
    rules::any_one_of(&spec["ipFamilyPolicy"], &POLICIES, &SPEC.field("ipFamilyPolicy"), errors);

    let before = errors.len();
    for (index, ip) in ips.iter().enumerate() {
        if index == 0 && *ip == "None" {
            if ips.len() > 1 {
                at.invalid(errors, list, "'None' must be the first and only value");
            }
        } else if !old["clusterIPs"].items().contains(ip) {
            addresses::address(ip.str(), &at.index(index), errors);
        }
    }
    let broken = errors.len() > before;
    if ips.len() > 2 {
        at.invalid(errors, list, "may only hold up to 2 values");
    }

    // Families can be compared only for addresses that parse.
    if broken {
        return;
    }
    let is_v6 = |ip: &Value| ip.str().contains(':');
    if ips.len() > 1 && ips.iter().all(is_v6) | !ips.iter().any(is_v6) {
        at.invalid(errors, list, "may specify no more than one IP for each IP family");
    }

    if is_headless(spec) {
        return;
    }
    for (index, (ip, family)) in ips.iter().zip(families).enumerate() {
        let is_other = (*family == "IPv4" && is_v6(ip)) || (*family == "IPv6" && !is_v6(ip));
        if is_other {
            let detail = format!("expected an {} value as indicated by `ipFamilies[{index}]`", family.str());
            at.index(index).invalid(errors, ip.str(), &detail);
        }
    }
}

/// Checks that an update keeps the cluster IPs.
///
/// Upstream: `validateUpgradeDowngradeClusterIPs` and `validateUpgradeDowngradeIPFamilies`.
pub fn validate_change(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now_headless = is_headless(new);
    let was_headless = is_headless(old);
    if new["type"] == "ExternalName" || old["type"] == "ExternalName" || now_headless && was_headless {
        return;
    }
    for field in ["clusterIPs", "ipFamilies"] {
        if field == "ipFamilies" && now_headless != was_headless {
            return;
        }
        let list = &new[field];
        let at = SPEC.field(field);
        let now = list.items();
        let before = old[field].items();
        if now.len() == before.len() {
            for (index, _) in before.iter().zip(now).enumerate().filter(|(_, (a, b))| a != b) {
                let index = if field == "clusterIPs" { index } else { 0 };
                at.index(index).invalid(errors, list, ONCE);
            }
        } else if now.is_empty() {
            let what = if field == "clusterIPs" { "clusterIP" } else { "ipFamily" };
            at.index(0).invalid(errors, list, &format!("primary {what} can not be unset"));
        } else if before.first().is_some_and(|first| *first != now[0]) {
            at.index(0).invalid(errors, list, ONCE);
        }
    }
}
