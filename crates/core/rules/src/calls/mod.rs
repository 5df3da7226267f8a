//! The calls that workloads are configured to make, and what an outage therefore affects.
//!
//! A call is inferred from an address in a container's configuration, so the program may never make it. Where an address is
//! in doubt, it is left out.

mod address;
mod affected;
mod configuration;
mod container;
mod file_cache;
mod resolve;
mod table;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, OrderBy, Value};
use report::ObjectRef;
use view::View;

use crate::workload::{self, DesiredState, is_live};
pub use address::Address;
pub use affected::Affected;
pub use configuration::{
    Configuration, Connection, Found, Settings, Source, addresses_in_fields, addresses_only, is_placeholder,
};
use container::{Addresses, Reader};
pub use container::{Holder, Origin, holders};
pub(crate) use resolve::uses_cluster_dns;
pub use resolve::{Resolver, Server};

/// The annotation of a workload or its pods that lists further addresses.
pub const CALLS: &str = "seaworthy.dev/calls";
/// The annotation that lists the hosts, addresses or variables that a workload does not use. `*` stands for all.
pub const IGNORE_CALLS: &str = "seaworthy.dev/ignore-calls";

/// A key with one of these parts configures telemetry, without which a program still serves its requests.
const TELEMETRY: [&str; 12] = [
    "collector",
    "datadog",
    "jaeger",
    "metrics",
    "otel",
    "otlp",
    "sentry",
    "statsd",
    "telemetry",
    "trace",
    "tracing",
    "zipkin",
];

/// A workload that runs pods, or a pod that stands for an owner without a pod template.
#[derive(Clone, Debug)]
pub struct Caller<'a> {
    pub workload: ObjectRef,
    /// The workload itself, or the pod.
    pub object: &'a Value,
    /// The `metadata` of its pods.
    pub metadata: &'a Value,
    /// The `spec` of its pods.
    pub spec: &'a Value,
}

impl<'a> Caller<'a> {
    pub fn namespace(&self) -> &'a str {
        self.object.namespace()
    }

    pub fn labels(&self) -> &'a Value {
        &self.metadata["labels"]
    }

    /// Returns its containers, and then its init containers.
    pub fn containers(&self) -> impl Iterator<Item = &'a Value> + use<'a> {
        self.spec["containers"].items().iter().chain(self.spec["initContainers"].items())
    }

    /// Returns whether a Service sends its traffic to the caller's pods.
    pub fn is_behind(&self, service: &Value) -> bool {
        let selector = &service["spec"]["selector"];

        service.namespace() == self.namespace()
            && !selector.is_empty()
            && selector.entries().all(|(key, value)| self.labels()[key.as_str()] == *value)
    }

    /// Returns whether [`IGNORE_CALLS`] excludes an address, which was read from the variable or flag `key`.
    pub fn ignores(&self, address: &Address, key: &str) -> bool {
        let is_meant = |entry: &str| {
            let is_address = |listed: &Address| {
                let is_host = format!("{}.", address.host).starts_with(&format!("{}.", listed.host));
                is_host && listed.port.is_none_or(|port| address.effective_port() == Some(port))
            };
            entry == "*" || entry == key || address::in_entry(entry).iter().any(is_address)
        };

        self.annotated(IGNORE_CALLS).any(is_meant)
    }

    /// Returns the entries of an annotation, which commas or spaces separate.
    pub fn annotated(&self, annotation: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let texts = [&self.object["metadata"], self.metadata]
            .map(|metadata| metadata["annotations"][annotation].str());
        let entries = texts
            .into_iter()
            .flat_map(|text| text.split(|letter: char| letter == ',' || letter.is_whitespace()));

        entries.filter(|entry| !entry.is_empty())
    }
}

/// One edge of the graph.
#[derive(Clone, Debug)]
pub struct Call<'a> {
    pub caller: Caller<'a>,
    /// The container's entry in the pod's spec.
    pub container: &'a Value,
    pub address: Address,
    pub origin: Origin<'a>,
    pub server: Server<'a>,
    /// Whether the caller's requests depend on it. Those of an init container and telemetry do not count.
    pub is_needed: bool,
    /// The port that the name of the variable suggests, if the address has none and the Service lacks it.
    pub(crate) unlisted_port: Option<u16>,
    /// Whether the host comes from a Secret.
    has_secret: bool,
}

impl<'a> Call<'a> {
    /// Returns a call to a Service in the caller's namespace, as if the annotation [`CALLS`] declared it.
    pub fn to_service(caller: &Caller<'a>, service: &'a Value, port: u16) -> Self {
        Self {
            caller: caller.clone(),
            container: &caller.spec["containers"][0],
            address: Address { scheme: None, host: service.name().to_owned(), port: Some(port) },
            origin: Origin::Annotation,
            server: Server::Service(service),
            is_needed: false,
            unlisted_port: None,
            has_secret: false,
        }
    }

    /// Returns the Service that is called, whether or not it exists.
    pub fn service(&self) -> Option<ObjectRef> {
        match &self.server {
            Server::Service(service) => Some(ObjectRef::of(service)),
            Server::Missing { namespace, name } => Some(ObjectRef::new("v1", "Service", namespace, name)),
            Server::External => None,
        }
    }

    /// Returns the namespace in which the server may be, if `--namespace` has left that out.
    pub(crate) fn unread_namespace(&self, view: &View) -> Option<&str> {
        let namespace = match &self.server {
            Server::Service(_) => return None,
            Server::Missing { namespace, .. } => namespace,
            Server::External => resolve::possible_namespace(&self.address.host)?,
        };

        (!view.has_namespace(namespace)).then_some(namespace)
    }

    /// Returns `namespace/name` for a Service, and else the host, unless that is known only from a Secret.
    pub fn server_name(&self) -> String {
        match &self.server {
            Server::Service(service) => service.full_name(),
            _ if self.has_secret => redact::MASK.to_owned(),
            _ => self.address.host.clone(),
        }
    }

    /// Returns whether a variable of the container's own names a database, cache or queue, which is rarely optional.
    pub fn is_of_store(&self) -> bool {
        let is_own_variable = matches!(self.origin, Origin::Variable { is_imported: false, .. });
        is_own_variable
            && self.address.effective_port().and_then(view::ports::find).is_some_and(|port| port.is_essential)
    }

    pub fn shown_address(&self) -> String {
        if self.has_secret { redact::MASK.to_owned() } else { self.address.to_string() }
    }
}

/// A container whose variables or files may have addresses that are not in the view, usually because Secrets were not read.
#[derive(Clone, Debug)]
pub struct UnreadVariables<'a> {
    pub caller: Caller<'a>,
    pub container: &'a Value,
    /// The objects of its variables.
    pub holders: BTreeSet<Holder<'a>>,
    /// The Secrets that it mounts.
    pub mounted: BTreeSet<Holder<'a>>,
}

/// The calls of all workloads in a view.
pub struct CallGraph<'a> {
    view: &'a View,
    resolver: Resolver<'a>,
    callers: Vec<Caller<'a>>,
    /// The index of each caller.
    by_workload: BTreeMap<ObjectRef, usize>,
    calls: Vec<Call<'a>>,
    unread: Vec<UnreadVariables<'a>>,
    invalid: BTreeSet<ObjectRef>,
    reverse: OnceCell<affected::ReverseIndex<'a>>,
}

impl<'a> CallGraph<'a> {
    pub fn of(view: &'a View) -> Self {
        let mut graph = Self {
            view,
            resolver: Resolver::of(view),
            callers: Vec::new(),
            by_workload: BTreeMap::new(),
            calls: Vec::new(),
            unread: Vec::new(),
            invalid: BTreeSet::new(),
            reverse: OnceCell::new(),
        };

        let reader = Reader::new(view);
        for caller in callers(view) {
            graph.add(&reader, &caller);
            graph.by_workload.insert(caller.workload.clone(), graph.callers.len());
            graph.callers.push(caller);
        }

        graph
    }

    pub fn callers(&self) -> &[Caller<'a>] {
        &self.callers
    }

    /// Returns one call for each caller, server and port. Those of one caller are adjacent.
    pub fn calls(&self) -> &[Call<'a>] {
        &self.calls
    }

    pub fn unread(&self) -> &[UnreadVariables<'a>] {
        &self.unread
    }

    pub fn resolver(&self) -> &Resolver<'a> {
        &self.resolver
    }

    /// Returns the workloads whose annotation [`CALLS`] has an entry that is no address.
    pub(crate) fn with_invalid_annotation(&self) -> &BTreeSet<ObjectRef> {
        &self.invalid
    }

    /// Returns the call to an address that a probe pod has found in what the view does not have.
    pub fn found_later(
        &self,
        caller: &Caller<'a>,
        container: &'a Value,
        source: &Source,
        found: &Found,
    ) -> Option<Call<'a>> {
        let name = found.key.clone();
        let origin = match source {
            Source::Variables => {
                Origin::Variable { name, port_variable: None, holder: None, is_imported: false }
            }
            Source::Command => Origin::Argument { flag: name },
            Source::File(path) => container::origin_of_file(caller.spec, container, path)?,
        };

        let call = self.call_to(caller, container, found, origin)?;
        Some(Call { has_secret: true, ..call })
    }

    /// Returns the call to an address of a container, or `None` if that is ignored, is the workload's own address, or only looks like one.
    fn call_to(
        &self,
        caller: &Caller<'a>,
        container: &'a Value,
        found: &Found,
        origin: Origin<'a>,
    ) -> Option<Call<'a>> {
        let key = &found.key;
        let mut address = found.address.clone();

        // In a file without sections, a port beside a host may belong to something else.
        let is_port_guessed = found.port_key.is_some() && matches!(origin, Origin::File { .. });
        if is_port_guessed && self.resolver.lacks_port(caller.namespace(), caller.spec, &address) {
            address.port = None;
        }

        // A URL without a port in a file or an imported object is often only the start of an address.
        let may_be_start = address.port.is_none() && address.is_http() && origin.imported_from().is_some();
        if may_be_start && self.resolver.lacks_port(caller.namespace(), caller.spec, &address) {
            address.scheme = None;
        }

        let is_init =
            caller.spec["initContainers"].items().iter().any(|init| init["name"] == container["name"]);

        let letters = configuration::letters(key);
        let mut unlisted_port = None;
        if let Some(port) = address::usual_port(&letters).filter(|_| address.effective_port().is_none()) {
            let usual = Address { port: Some(port), ..address.clone() };

            // The port may be set in a way that is not recognized, so the usual one is assumed only if the server can have it.
            if self.resolver.lacks_port(caller.namespace(), caller.spec, &usual) {
                unlisted_port = Some(port);
            } else {
                address = usual;
            }
        }

        let call = Call {
            caller: caller.clone(),
            container,
            server: self.resolver.resolve(caller.namespace(), caller.spec, &address.host),
            is_needed: (!is_init || container["restartPolicy"] == "Always")
                && !TELEMETRY.iter().any(|part| letters.contains(part)),
            unlisted_port,
            has_secret: origin.holder().is_some_and(|holder| holder.is_secret),
            address,
            origin,
        };

        let is_declared = call.origin == Origin::Annotation;
        (is_declared || is_plausible(&call, found) && !caller.ignores(&call.address, key)).then_some(call)
    }

    fn add(&mut self, reader: &Reader<'a>, caller: &Caller<'a>) {
        let spec = caller.spec;
        let Some(first) = caller.containers().next() else { return };
        let mut calls = Vec::new();

        for entry in caller.annotated(CALLS) {
            let addresses = address::in_entry(entry);
            self.invalid.extend(addresses.is_empty().then(|| caller.workload.clone()));

            for address in addresses {
                let found = Found { address, key: String::new(), port_key: None, is_expected: true };
                calls.extend(self.call_to(caller, first, &found, Origin::Annotation));
            }
        }

        for container in
            caller.containers().filter(|_| caller.annotated(IGNORE_CALLS).all(|entry| entry != "*"))
        {
            let Addresses { found, unread, unread_files } = reader.read(caller.namespace(), spec, container);

            for (found, origin) in found {
                calls.extend(self.call_to(caller, container, &found, origin));
            }

            if !unread.is_empty() || !unread_files.is_empty() {
                self.unread.push(UnreadVariables {
                    caller: caller.clone(),
                    container,
                    holders: unread,
                    mounted: unread_files,
                });
            }
        }

        self.calls.extend(distinct(calls));
    }
}

/// Returns false for a word that only looks like an address, and for the workload's own address.
fn is_plausible(call: &Call<'_>, found: &Found) -> bool {
    let address = &call.address;
    let is_in_file = matches!(call.origin, Origin::File { .. });
    let is_expected = address.scheme.is_some() || found.is_expected;
    let is_for_browser = found.address.is_http()
        && matches!(&call.origin, Origin::File { key, .. } if key.rsplit('.').next() == Some("js"));

    match &call.server {
        _ if is_for_browser => false,
        Server::Service(service) => !call.caller.is_behind(service),
        Server::Missing { .. } if address.names_service() => true,
        // Files are full of links, and of names that the file itself defines, such as an upstream of nginx.
        Server::Missing { .. } => is_expected && (!is_in_file || address.port.is_some()),
        Server::External => is_expected && !(is_in_file && address.is_http()),
    }
}

/// Keeps the first call to each server and port. One without a port adds nothing to one with a port.
fn distinct(mut calls: Vec<Call<'_>>) -> Vec<Call<'_>> {
    let server = |call: &Call<'_>| match &call.server {
        Server::Service(service) => service.full_name(),
        Server::Missing { namespace, name } => format!("{namespace}/{name}"),
        Server::External => call.address.host.clone(),
    };

    // The call that is kept should be one that the container makes, and whose protocol is known.
    calls.order_by_key(|call| {
        (!call.is_needed, call.address.effective_port().is_none(), call.address.scheme.is_none())
    });

    let mut ports: BTreeMap<String, BTreeSet<Option<u16>>> = BTreeMap::new();
    calls.retain(|call| {
        let known = ports.entry(server(call)).or_default();
        let port = call.address.effective_port();

        (port.is_some() || known.is_empty()) && known.insert(port)
    });
    calls
}

fn callers(view: &View) -> Vec<Caller<'_>> {
    let mut known = BTreeSet::new();
    let mut callers = Vec::new();

    for template in workload::templates(view) {
        let workload = ObjectRef::of(template.workload);
        known.insert(workload.clone());

        if matches!(template.wants, DesiredState::Pods | DesiredState::Sometimes)
            && !template.workload.is_deleting()
        {
            let object = template.workload;
            callers.push(Caller { workload, object, metadata: template.metadata, spec: template.spec });
        }
    }

    // The pods of one owner are alike, so only the first needs its workload looked up.
    let mut owners = BTreeSet::new();
    for pod in view.list("pods").filter(|pod| is_live(pod, false)) {
        let is_first =
            pod.controller_of().is_none_or(|owner| owners.insert((pod.namespace(), owner.kind, owner.name)));
        let has_template = || {
            let direct = pod
                .controller_of()
                .map(|owner| ObjectRef::new(owner.api_version, owner.kind, pod.namespace(), owner.name));
            direct.is_some_and(|direct| known.contains(&direct))
        };

        if is_first && !has_template() {
            let workload = workload::of_pod(view, pod);
            if known.insert(workload.clone()) {
                callers.push(Caller {
                    workload,
                    object: pod,
                    metadata: &pod["metadata"],
                    spec: &pod["spec"],
                });
            }
        }
    }

    callers
}
