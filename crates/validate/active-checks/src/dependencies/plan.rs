//! Decides which calls are probed, and in which protocol.

use super::Reach;
use super::pod::Template;
use object::{CollectMap, ObjectExt, OrderBy, Value};
use probe::caller::{Callee, known_scheme, scheme_of_port};
use report::{Gap, GapKind, ObjectRef, plural};
use rules::calls::{Call, CallGraph, Caller, Origin, Server, UnreadVariables};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// The number of workloads that get a pod in one run.
const CALLERS_MAX: usize = 500;
/// The number of probes in one pod, which runs them all at once.
const PROBES_MAX: usize = 64;

/// The probe of one call.
#[derive(Clone)]
pub(super) struct Probe<'a> {
    pub call: Call<'a>,
    pub callee: Callee,
}

impl Probe<'_> {
    /// Returns the address for output.
    pub(super) fn url(&self) -> String {
        format!("{}://{}:{}", self.callee.scheme, self.shown_host(), self.callee.port)
    }

    /// Masks a host that is known only from a Secret. The name of a Service is no secret.
    pub(super) fn shown_host(&self) -> &str {
        if self.call.server_name() == redact::MASK { redact::MASK } else { &self.callee.host }
    }

    /// Returns the Service, or else a stand-in for the server.
    pub(super) fn server(&self) -> ObjectRef {
        let stand_in = || ObjectRef::new("", "Server", "", &server_name(&self.call));

        self.call.service().filter(|_| self.shown_host() != redact::MASK).unwrap_or_else(stand_in)
    }

    pub(super) fn has_address_of(&self, other: &Self) -> bool {
        let service = self.call.service();
        let is_same_host = service.is_some() || self.callee.host == other.callee.host;

        self.callee.port == other.callee.port && service == other.call.service() && is_same_host
    }
}

/// The work for one caller.
pub(super) struct Visit<'a> {
    pub caller: Caller<'a>,
    pub template: Template,
    pub probes: Vec<Probe<'a>>,
    /// The containers in whose variables the pod looks for further addresses.
    pub unread: Vec<UnreadVariables<'a>>,
}

pub(super) struct Plan<'a> {
    pub view: &'a View,
    pub graph: CallGraph<'a>,
    reach: Reach,
    /// Whether the view has only some namespaces.
    pub is_partial: bool,
    pub visits: Vec<Visit<'a>>,
    pub gaps: Vec<Gap>,
    pub errors: Vec<String>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(
        view: &'a View,
        graph: CallGraph<'a>,
        reach: Reach,
        is_partial: bool,
        is_covered: &dyn Fn(&Value) -> bool,
    ) -> Self {
        let unread = super::READS.into_iter().filter_map(|resource| view.listed(resource).err());
        let errors = unread.filter(|unread| !unread.is_not_given).map(ToString::to_string).collect();
        let mut plan = Self { view, graph, reach, is_partial, visits: Vec::new(), gaps: Vec::new(), errors };

        // Without all Services, a probe pod might receive the traffic of one.
        if plan.errors.is_empty() {
            plan.add_visits(is_covered);
        }

        if plan.visits.len() > CALLERS_MAX {
            let workloads = plural(plan.visits.split_off(CALLERS_MAX).len(), "workload");
            plan.errors.push(format!(
                "{workloads} beyond the limit of {CALLERS_MAX} got no probe pod; select fewer with --namespace"
            ));
        }
        plan
    }

    fn add_visits(&mut self, is_covered: &dyn Fn(&Value) -> bool) {
        let mut work: BTreeMap<&ObjectRef, (Vec<Call<'a>>, Vec<UnreadVariables<'a>>)> = BTreeMap::new();
        for call in self.graph.calls() {
            work.entry(&call.caller.workload).or_default().0.push(call.clone());
        }
        for unread in self.graph.unread() {
            work.entry(&unread.caller.workload).or_default().1.push(unread.clone());
        }

        let pods = running_pods(self.view);
        let mut gaps = Vec::new();
        for caller in self.graph.callers().iter().filter(|caller| is_covered(caller.object)) {
            let (calls, unread) = work.remove(&caller.workload).unwrap_or_default();
            let probes = self.probes(calls, &[], &mut gaps);
            if probes.is_empty() && unread.is_empty() {
                continue;
            }

            match Template::new(self.view, caller, pods.get(&caller.workload).copied()) {
                Ok(template) => self.visits.push(Visit { caller: caller.clone(), template, probes, unread }),
                Err(obstacle) => {
                    let subject = format!("probes from {}", caller.workload);
                    gaps.push(Gap::new(GapKind::NotVerified, subject, obstacle.to_string()));
                }
            }
        }
        self.gaps = gaps;
    }

    /// Returns the probes for the calls of one caller, except for addresses that `done` has. The others become gaps.
    pub(super) fn probes(
        &self,
        calls: Vec<Call<'a>>,
        done: &[Probe<'a>],
        gaps: &mut Vec<Gap>,
    ) -> Vec<Probe<'a>> {
        let mut probes: Vec<Probe<'a>> = Vec::new();

        // Servers that are not probed count too.
        let schemes: Vec<String> = calls.iter().filter_map(|call| Some(callee(call).ok()?.scheme)).collect();
        let is_only = |scheme: &String| {
            let others = schemes.iter().chain(done.iter().map(|probe| &probe.callee.scheme));
            others.filter(|other| *other == scheme).count() == 1
        };

        for mut call in calls {
            // `db.data` may be a Service in a namespace that was not read, so it is probed as one.
            if let [name, namespace] = call.address.host.split('.').collect::<Vec<_>>()[..]
                && matches!(call.server, Server::External)
                && self.is_partial
                && self.reach == Reach::Cluster
            {
                call.server = Server::Missing { namespace: namespace.to_owned(), name: name.to_owned() };
            }

            let subject = format!("probe of {}", server_name(&call));
            let callee = match callee(&call) {
                _ if matches!(call.server, Server::External) && self.reach == Reach::Cluster => {
                    Err("an address outside the cluster needs --probe=external".to_owned())
                }
                _ if probes.len() == PROBES_MAX => Err(format!("a pod runs at most {PROBES_MAX} probes")),
                callee => callee.map_err(str::to_owned),
            };

            let callee = callee.map(|callee| Callee {
                is_only: is_only(&callee.scheme),
                endpoints: ready_endpoints(self.view, &call),
                ..callee
            });

            match callee.map(|callee| Probe { call, callee }) {
                Ok(probe) if done.iter().chain(&probes).any(|known| known.has_address_of(&probe)) => {}
                Ok(probe) => probes.push(probe),
                Err(reason) => gaps.push(Gap::new(GapKind::Excluded, subject, reason)),
            }
        }
        probes
    }
}

/// Names a server, if its host is secret by the place that has it.
pub(super) fn server_name(call: &Call<'_>) -> String {
    let name = call.server_name();
    let place = match &call.origin {
        Origin::Variable { name, .. } => name.clone(),
        origin => origin.to_string(),
    };

    if name == redact::MASK { format!("{place} of {}", call.caller.workload.full_name()) } else { name }
}

/// Chooses the port and the protocol of a call. The error says why it cannot be probed.
fn callee(call: &Call<'_>) -> Result<Callee, &'static str> {
    let ports = match call.server {
        Server::Service(service) => service["spec"]["ports"].items(),
        _ => &[],
    };
    let only_port = if let [only] = ports { u16::try_from(only["port"].int()).ok() } else { None };
    let port = call.address.effective_port().or(only_port).ok_or("its port is unknown")?;

    let is_tcp = |declared: &&Value| declared["protocol"].as_str().is_none_or(|protocol| protocol == "TCP");
    let with_number = || ports.iter().filter(|declared| declared["port"].int() == i64::from(port));
    let declared = with_number().find(is_tcp).or(with_number().next()).unwrap_or(&Value::Null);

    // StatsD and Jaeger's agent use these ports, which a server outside the cluster does not declare.
    let written = call.address.scheme.as_deref();
    let is_usually_udp = declared.is_null() && [6831, 6832, 8125].contains(&port);
    if !is_tcp(&declared) || is_usually_udp || written.is_some_and(|scheme| scheme.starts_with("udp")) {
        return Err("only TCP ports can be probed");
    }

    let guess = scheme_of_port(declared["appProtocol"].str(), declared["name"].str(), port);
    let (scheme, is_guess) = match written.and_then(known_scheme) {
        // The clients of gRPC are often configured with an HTTP URL.
        Some("http") if guess == "grpc" => (guess, true),
        Some(scheme) => (scheme, false),
        None => (guess, true),
    };

    let variable = match &call.origin {
        Origin::Variable { name, .. } => name.clone(),
        _ => String::new(),
    };
    let via = match &call.server {
        // The search domains of the node could lead a short name out of the cluster.
        Server::Missing { namespace, name } if !call.address.names_service() => {
            format!("{name}.{namespace}.svc")
        }
        _ => String::new(),
    };

    let host = call.address.host.clone();
    Ok(Callee { scheme: scheme.to_owned(), is_guess, host, via, port, variable, ..Callee::default() })
}

/// Counts the endpoints among which kube-proxy spreads a call. A client of a headless Service chooses for itself.
fn ready_endpoints(view: &View, call: &Call<'_>) -> usize {
    let Server::Service(service) = call.server else { return 0 };
    if service["spec"]["clusterIP"] == "None" {
        return 0;
    }

    let slices =
        view.with_label("endpointslices.discovery.k8s.io", "kubernetes.io/service-name", service.name());
    let slices = slices.filter(|slice| slice.namespace() == service.namespace());
    let endpoints = slices.flat_map(|slice| slice["endpoints"].items());

    // A dual-stack Service lists each pod twice.
    let ready = endpoints.filter(|endpoint| endpoint["conditions"]["ready"] != false);
    ready.map(|endpoint| endpoint["targetRef"]["name"].str()).collect::<BTreeSet<_>>().len()
}

/// Returns one running pod of each workload, a ready one if there is any.
fn running_pods(view: &View) -> BTreeMap<ObjectRef, &Value> {
    let mut pods: Vec<&Value> =
        view.list("pods").filter(|pod| pod.phase() == "Running" && !pod.is_deleting()).collect();
    pods.order_by_key(|pod| pod.is_ready());

    pods.into_iter().map(|pod| (rules::workload_of(view, pod), pod)).collect_map()
}
