//! Creates the probe pods, reads their results, and deletes them.

use super::agent::{self, Response};
use super::plan::{Plan, Probe, Visit};
use crate::error::ActiveCheckError;
use crate::pod::CONTAINER;
use crate::resources::{PODS, TestResources};
use crate::{LABEL, Options};
use futures_util::{StreamExt, stream};
use kubeclient::Client;
use kubeclient::pods::{self, PodError, Until, lacks_image};
use object::{CollectMap, ObjectExt, Value, value};
use probe::caller::CallResult;
use report::Gap;
use rules::calls::{Caller, UnreadVariables};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;
use view::externally_managed::PROBE_POD_LABEL;

/// The number of probe pods that exist at the same time.
const PODS_AT_ONCE: usize = 8;
/// The time for all pods together. It leaves room within the 15 minutes of the chart's CronJob.
const DURATION_MAX: Duration = Duration::from_mins(10);

/// What the pods of a run have found out.
#[derive(Default)]
pub(super) struct Visited<'a> {
    pub results: Vec<(Probe<'a>, CallResult)>,
    pub gaps: Vec<Gap>,
    /// The workloads for which each error occurred.
    pub errors: BTreeMap<String, Vec<String>>,
}

struct Runner<'r, 'a> {
    plan: &'r Plan<'a>,
    resources: TestResources<'r>,
    options: Options<'r>,
    created: Cell<usize>,
}

/// Visits every caller until the process gets SIGINT or SIGTERM, and always cleans up.
pub(super) async fn run<'a>(client: &Client, plan: &Plan<'a>, options: Options<'_>) -> Visited<'a> {
    let runner =
        Runner { plan, resources: TestResources::new(client, options), options, created: Cell::new(0) };
    let stop = tokio::time::timeout(DURATION_MAX, host::shutdown::requested());

    let visits = stream::iter(plan.visits.iter().enumerate()).map(async |(at, visit)| {
        let mut visited = Visited::default();
        let error = runner.visit(visit, &mut visited).await.err();
        (at, (visited, error))
    });
    let mut finished: BTreeMap<_, _> =
        visits.buffer_unordered(PODS_AT_ONCE).take_until(pin!(stop)).collect().await;

    let mut all = Visited::default();
    for (at, visit) in plan.visits.iter().enumerate() {
        let stopped = || (Visited::default(), Some(ActiveCheckError::ProbesStopped { limit: DURATION_MAX }));
        let (visited, error) = finished.remove(&at).unwrap_or_else(stopped);

        all.results.extend(visited.results);
        all.gaps.extend(visited.gaps);
        if let Some(error) = error {
            all.errors
                .entry(runner.without_pod_name(&error))
                .or_default()
                .push(visit.caller.workload.to_string());
        }
    }

    if let Err(error) = runner.clean_up().await {
        all.errors.entry(error.to_string()).or_default();
    }
    all
}

impl<'a> Runner<'_, 'a> {
    async fn visit(&self, visit: &Visit<'a>, visited: &mut Visited<'a>) -> Result<(), ActiveCheckError> {
        let first = self.run_pod(visit, &visit.probes, &visit.unread).await?;
        visited.results.extend(visit.probes.iter().cloned().zip(first.results).map(masked));

        // The pod cannot tell a Service from a server outside the cluster, so it only reports the addresses in Secrets.
        let found = visit.unread.iter().zip(first.found).flat_map(|(unread, found)| {
            found.into_iter().filter_map(|found| self.plan.graph.found_later(unread, found))
        });
        let further = self.plan.probes(found.collect(), &visit.probes, &mut visited.gaps);

        if !further.is_empty() {
            let second = self.run_pod(visit, &further, &[]).await?;
            visited.results.extend(further.into_iter().zip(second.results).map(masked));
        }
        Ok(())
    }

    async fn run_pod(
        &self,
        visit: &Visit<'a>,
        probes: &[Probe<'a>],
        unread: &[UnreadVariables<'a>],
    ) -> Result<Response, ActiveCheckError> {
        let pod = self.pod(visit, probes, unread);

        // The caller's node has its routes and firewall rules, and needs no scheduling, which the caller's anti-affinity may
        // forbid. If the node is full or runs Windows, or a policy rejects `nodeName`, any other node will do.
        let log = match &visit.template.node {
            Some(node) => match self.log_of(pod.clone().with(&["spec", "nodeName"], node.as_str())).await {
                Err(ActiveCheckError::Create { .. } | ActiveCheckError::ProbePodRejected { .. }) => {
                    self.log_of(pod).await
                }
                log => log,
            },
            None => self.log_of(pod).await,
        }?;

        let is_complete = |response: &Response| {
            response.results.len() == probes.len() && response.found.len() == unread.len()
        };
        let image = self.options.image.to_owned();
        agent::read_response(&log).filter(is_complete).ok_or(ActiveCheckError::NoProbeResult { image })
    }

    fn pod(&self, visit: &Visit<'a>, probes: &[Probe<'a>], unread: &[UnreadVariables<'a>]) -> Value {
        let prefix = |container: &Value| prefix(&visit.caller, container);
        let callees: Vec<_> =
            probes.iter().map(|probe| (&probe.callee, prefix(probe.call.container))).collect();
        let searched: Vec<String> = unread.iter().map(|unread| prefix(unread.container)).collect();

        // A pod that has no use for the caller's Secrets does not get them.
        let logging_in =
            probes.iter().filter(|probe| probe.callee.may_log_in()).map(|probe| probe.call.container);
        let containers = logging_in.chain(unread.iter().map(|unread| unread.container));
        let sources: BTreeMap<String, &Value> =
            containers.map(|container| (prefix(container), container)).collect_map();

        let request = agent::request(&callees, &searched);
        let mut pod = visit.template.pod(
            self.options.image,
            &request,
            &Vec::from_iter(sources),
            self.resources.lifetime(),
        );
        pod.set(&["metadata", "labels", PROBE_POD_LABEL], "true");
        for name in self.options.pull_secrets {
            if !pod["spec"]["imagePullSecrets"].items().iter().any(|known| known["name"] == name.as_str()) {
                pod.push(&["spec", "imagePullSecrets"], value!({"name": name.as_str()}));
            }
        }
        pod
    }

    /// Runs a pod until its own container has exited, because an injected sidecar keeps running.
    async fn log_of(&self, mut pod: Value) -> Result<String, ActiveCheckError> {
        let number = self.created.replace(self.created.get() + 1);
        let name = format!("{}{number:04}", self.name_prefix());
        let namespace = pod.namespace().to_owned();
        pod.set(&["metadata", "name"], name.as_str());

        let created = self.resources.create(PODS, &namespace, pod).await?;
        let exited =
            self.resources.runner().wait(&pods::named(&namespace, &name), Until::Exited(CONTAINER)).await;
        let log = match exited {
            Ok(_) => self.resources.log(&namespace, &name).await,
            Err(PodError::Failed { pod }) if lacks_image(&pod) => {
                Err(ActiveCheckError::ProbeImagePull { image: self.options.image.to_owned() })
            }
            Err(PodError::Failed { pod }) => Err(ActiveCheckError::ProbePodRejected { pod }),
            Err(PodError::TimedOut { pod }) => Err(ActiveCheckError::ProbePodTimeout { pod }),
            Err(error) => Err(error.into()),
        };

        // The cleanup tries again, and reports an error.
        drop(self.resources.delete(PODS, &created).await);
        log
    }

    /// Deletes the remaining pods of this run, and those of killed runs that have passed their deadline.
    async fn clean_up(&self) -> Result<(), ActiveCheckError> {
        let is_own = |pod: &Value| pod.label(LABEL) == Some(self.resources.run_id());

        let namespaces: BTreeSet<&str> =
            self.plan.visits.iter().map(|visit| visit.caller.namespace()).collect();
        for namespace in namespaces {
            let deleted = self.resources.runner().delete_leftovers(namespace, PROBE_POD_LABEL, is_own).await;
            deleted.map_err(|error| ActiveCheckError::RemoveProbePods {
                namespace: namespace.to_owned(),
                source: error.into(),
            })?;
        }
        Ok(())
    }

    fn name_prefix(&self) -> String {
        format!("seaworthy-probe-{}-", self.resources.run_id())
    }

    /// Formats an error so that it is the same for all pods and runs. `serve` would otherwise take it for a new one each time.
    fn without_pod_name(&self, error: &ActiveCheckError) -> String {
        let text = error.to_string();
        let prefix = self.name_prefix();
        let parts =
            text.split(&prefix).map(|part| part.trim_start_matches(|digit: char| digit.is_ascii_digit()));

        parts.collect::<Vec<_>>().join("seaworthy-probe")
    }
}

/// Masks a secret host in the texts of a result.
fn masked((probe, mut result): (Probe<'_>, CallResult)) -> (Probe<'_>, CallResult) {
    for text in result.findings.iter_mut().map(|found| &mut found.title).chain(&mut result.untested) {
        *text = text.replace(&probe.callee.host, probe.shown_host());
    }
    (probe, result)
}

/// Returns the prefix for the variables of one of the caller's containers.
fn prefix(caller: &Caller<'_>, container: &Value) -> String {
    let mut all = caller.spec["containers"].items().iter().chain(caller.spec["initContainers"].items());

    format!("CALLER{}_", all.position(|own| own["name"] == container["name"]).unwrap_or_default())
}
