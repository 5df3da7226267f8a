//! The addresses outside the cluster that the objects of a copy are configured to call.

use super::egress::AllExemptions;
use super::objects::is_system_namespace;
use super::{HeldBack, custom};
use crate::codes;
use object::{ObjectExt, Value};
use report::{Finding, ObjectRef, Outcome, Table};
use rules::calls::{Call, CallGraph, Caller, Resolver, Server};
use rules::isolation::DNS_PORT;
use std::collections::{BTreeMap, BTreeSet};
use view::{PodSpec, ReferenceKind, View};

/// The most addresses that the title of a finding lists.
const LISTED_MAX: usize = 3;

/// An address outside the cluster that an object of the copy uses.
#[derive(Clone, Debug)]
pub struct OutsideCall {
    pub caller: ObjectRef,
    /// The address, unless only a Secret has it.
    pub address: String,
    /// Where the address is configured.
    pub origin: String,
    /// Why `--block-egress` does not block it, or may not.
    pub exemption: Option<String>,
}

/// Lists the calls of a copy that leave the cluster. They are inferred from its configuration, so there may be others.
pub fn outside_calls(copy: &View, held_back: &HeldBack) -> Vec<OutsideCall> {
    with_policies(copy, held_back, None)
}

/// Lists the calls, and also notes those that a policy of the `target` cluster would still allow.
pub(super) fn with_policies(copy: &View, held_back: &HeldBack, target: Option<&View>) -> Vec<OutsideCall> {
    let exemptions = AllExemptions::new(copy, target);
    let graph = CallGraph::of(copy);
    let is_loaded = |object: &Value| {
        !is_system_namespace(object.namespace()) && object.kind() != "Job" && !held_back.contains(object)
    };
    let mut calls = Vec::new();

    let external = graph.calls().iter().filter(|call| matches!(call.server, Server::External));
    for call in external.filter(|call| is_loaded(call.caller.object)) {
        let caller = &call.caller;
        let exemption = if call.address.effective_port() == Some(DNS_PORT) {
            Some(format!("port {DNS_PORT} stays open for DNS"))
        } else {
            exemptions.find(caller.namespace(), caller.metadata, caller.spec).map(|reason| reason.to_string())
        };

        calls.push(OutsideCall {
            caller: caller.workload.clone(),
            address: address_of(copy, call),
            origin: call.origin.to_string(),
            exemption,
        });
    }

    let resolver = Resolver::of(copy);
    for caller in graph.callers().iter().filter(|caller| is_loaded(caller.object)) {
        for config_map in named_config_maps(copy, caller) {
            let exemption = exemptions.find(caller.namespace(), caller.metadata, caller.spec);

            for target in custom::outside_targets(config_map, &resolver) {
                calls.push(OutsideCall {
                    caller: caller.workload.clone(),
                    address: target.address,
                    origin: format!("{} of ConfigMap {}", target.field, config_map.name()),
                    exemption: exemption.as_ref().map(ToString::to_string),
                });
            }
        }

        for volume in caller.spec["volumes"].items().iter().filter(|volume| !volume["nfs"].is_empty()) {
            calls.push(OutsideCall {
                caller: caller.workload.clone(),
                address: format!("nfs://{}", volume["nfs"]["server"].str()),
                origin: format!("volume {}", volume["name"].str()),
                exemption: Some("the node mounts it".to_owned()),
            });
        }
    }

    for resource in ["mutating", "validating"]
        .map(|kind| format!("{kind}webhookconfigurations.admissionregistration.k8s.io"))
    {
        for configuration in copy.list(resource.as_str()) {
            for webhook in configuration["webhooks"].items() {
                let Some(host) = webhook["clientConfig"]["url"].str().split('/').nth(2) else { continue };
                calls.push(OutsideCall {
                    caller: ObjectRef::of(configuration),
                    address: format!("https://{host}"),
                    origin: format!("webhook {}", webhook["name"].str()),
                    exemption: Some("the API server calls it".to_owned()),
                });
            }
        }
    }

    add_custom_resources(copy, held_back, &mut calls);
    calls
}

/// Returns the ConfigMaps that a workload may read from the API, because a variable or an argument has their name.
fn named_config_maps<'a>(copy: &'a View, caller: &Caller<'_>) -> Vec<&'a Value> {
    let spec = PodSpec::new(caller.spec);

    let mut names = BTreeSet::new();
    for container in spec.containers() {
        let variables = container["env"].items().iter().map(|variable| &variable["value"]);

        for word in variables.chain(container["command"].items()).chain(container["args"].items()) {
            names.extend(word.str().rsplit(['=', '/']).next());
        }
    }

    // The call graph has those that the pod mounts or imports.
    for reference in spec.references().iter().filter(|it| it.kind == ReferenceKind::ConfigMap) {
        names.remove(reference.name);
    }
    copy.list_in("configmaps", caller.namespace()).filter(|it| names.contains(it.name())).collect()
}

fn add_custom_resources(copy: &View, held_back: &HeldBack, calls: &mut Vec<OutsideCall>) {
    let resolver = Resolver::of(copy);

    for (_, object) in custom::resources(copy).filter(|(_, object)| !held_back.contains(object)) {
        let caller = ObjectRef::of(object);

        for target in custom::outside_targets(object, &resolver) {
            // The call graph has the calls of a custom workload's pods.
            if target.is_in_pod
                && calls.iter().any(|call| call.caller == caller && call.address == target.address)
            {
                continue;
            }

            calls.push(OutsideCall {
                caller: caller.clone(),
                address: target.address,
                origin: target.field,
                exemption: Some("its operator can run outside the isolated namespaces".to_owned()),
            });
        }
    }
}

/// Returns the address of a call, with the name that it stands for if it is that of an ExternalName Service.
fn address_of(copy: &View, call: &Call<'_>) -> String {
    let address = call.shown_address();

    let mut labels = call.address.host.split('.');
    let name = labels.next().unwrap_or_default();
    let namespace = labels.next().unwrap_or(call.caller.namespace());

    match copy.get("services", namespace, name).and_then(|service| service["spec"]["externalName"].as_str()) {
        Some(external) => format!("{address} ({external})"),
        None => address,
    }
}

/// Returns the table of calls. If enforcement was proven, it says for each whether the NetworkPolicy is known to deny it.
pub(crate) fn table(calls: &[OutsideCall], is_blocking: bool) -> Table {
    let columns = ["caller", "address", "found in"].into_iter().chain(is_blocking.then_some("denied"));
    let mut table = Table::new("Addresses outside the cluster", columns);

    for call in calls {
        let denied = if call.exemption.is_some() { "no" } else { "yes" };
        table.row([call.caller.to_string().as_str(), &call.address, &call.origin, denied]);
    }
    table
}

/// Returns one warning for each caller whose calls are not all blocked.
pub(crate) fn findings(calls: &[OutsideCall], is_blocking: bool) -> Vec<Finding> {
    let mut by_caller: BTreeMap<&ObjectRef, Vec<&OutsideCall>> = BTreeMap::new();
    for call in calls.iter().filter(|call| !is_blocking || call.exemption.is_some()) {
        by_caller.entry(&call.caller).or_default().push(call);
    }

    let finding = |(caller, calls): (&ObjectRef, Vec<&OutsideCall>)| {
        let addresses = report::abbreviate(calls.iter().map(|call| &call.address), LISTED_MAX);
        let mut title = format!("calls {addresses} outside the cluster");
        let mut remedy = "replace the address with `seaworthy copy rename`".to_owned();

        match calls.iter().find_map(|call| call.exemption.as_ref()) {
            Some(reason) => {
                title.push_str(&format!("; --block-egress may not prevent that, because {reason}"))
            }
            None => remedy.push_str(", or load the archive with --block-egress"),
        }

        Finding::new(codes::COPY_CALLS_OUTSIDE, Outcome::Warn, caller.clone(), title)
            .because("the copy can change the original cluster's data, or send mail to real users")
            .remedy(remedy)
    };
    by_caller.into_iter().map(finding).collect()
}
