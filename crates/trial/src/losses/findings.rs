//! Turns the effects of the losses into findings: one for each loss that lasts, and one for each workload that is down for a while.

use super::Cluster;
use super::effect::{Effect, Obstacle};
use super::loss::{Kind, Loss};
use super::roles::Role;
use super::search::LossResult;
use super::workloads::{Workload, WorkloadId};
use crate::codes;
use object::{OrderBy, Value};
use report::duration::minutes_and_seconds;
use report::{Evidence, Finding, Impact, Observation, ObservationKind, Outcome, abbreviate, plural};
use rules::calls::CallGraph;
use rules::harm::{Harm, host_data};
use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most workloads that a finding describes. It lists all as affected.
const DESCRIBED_MAX: usize = 4;

/// What one loss does to one workload.
#[derive(Clone, Copy)]
pub(super) struct Damage<'a> {
    pub(super) result: &'a LossResult<'a>,
    pub(super) effect: &'a Effect,
    pub(super) workload: &'a Workload<'a>,
}

impl Damage<'_> {
    pub(super) fn is_lasting(&self) -> bool {
        self.effect.stays_down(self.workload) || self.effect.stays_short(self.workload)
    }

    /// Returns the state of the workload, such as `is down`.
    pub(super) fn state(&self) -> String {
        let Self { effect, workload, .. } = self;
        let left = if self.is_lasting() { effect.in_the_end } else { effect.remaining };
        let count = format!("{left} of {}", plural(workload.pods.len(), "pod"));

        match Harm::of(left, workload.needed) {
            Some(Harm::Down) => "is down".to_owned(),
            Some(Harm::BelowMajority) => format!("loses its majority ({count})"),
            None => format!("keeps only {count}"),
        }
    }

    pub(super) fn duration(&self) -> String {
        match self.effect.unverified {
            _ if self.is_lasting() => "never recovers".to_owned(),
            Some(_) => "for an unknown time".to_owned(),
            None => format!("for {}", about(self.effect.up_after)),
        }
    }

    pub(super) fn cause(&self) -> String {
        let Self { result, effect, workload } = self;
        if let Some(obstacle) = effect.obstacle.as_ref().filter(|_| self.is_lasting()) {
            let cause = obstacle.describe(&result.loss, effect.workload);
            return match effect.autoscaler.as_ref().filter(|_| *obstacle == Obstacle::Capacity) {
                Some(pool) => format!("{cause}, and {pool} can add no more nodes for them"),
                None => cause,
            };
        }

        let place = if result.loss.kind == Kind::Zone { "in that zone" } else { "on that node" };
        if let Some(operator) = &effect.waits_for {
            return format!("its primary runs {place}, and so does {operator}, which must promote a replica");
        }

        let mut cause = match workload.pods.len() {
            1 => format!("its only Ready pod runs {place}"),
            all if effect.remaining == 0 => format!("all its {all} Ready pods run {place}"),
            all => format!("{} of its {all} Ready pods run {place}", all - effect.remaining),
        };

        if let Some(reason) = &effect.unverified {
            cause += &format!("; its recovery is not verified, because {reason}");
        } else if let Some(autoscaler) = &effect.autoscaler {
            cause += &format!(", and it waits for a new node from {autoscaler}");
        }
        if result.loss.eviction_spread() >= Duration::from_mins(1) {
            let spread = about(result.loss.eviction_spread());
            cause += &format!("; its nodes are tainted one by one in any order, which takes {spread}");
        }

        let pod = workload.pods[0];
        if let Some(path) = pod["spec"]["volumes"].items().iter().find_map(|volume| host_data(pod, volume)) {
            cause += &format!("; the new pod lacks the files in the hostPath {path}");
        }
        cause
    }
}

/// Returns what takes a workload down or leaves it short, without repeating for a zone what one of its nodes does alone.
pub(super) fn harms<'a>(cluster: &'a Cluster<'a>, results: &'a [LossResult<'a>]) -> Vec<Vec<Damage<'a>>> {
    let mut by_one_node = BTreeSet::new();

    let of_result = |result: &'a LossResult<'a>| {
        let mut harms = Vec::new();
        for effect in &result.effects {
            let harm = Damage { result, effect, workload: &cluster.workloads.all[effect.workload] };
            let is_down = effect.goes_down(harm.workload);
            // A zone needs more spare room than a node.
            let is_same_anywhere = is_down || effect.obstacle != Some(Obstacle::Capacity);
            let key = (effect.workload, is_down, harm.is_lasting().then_some(&effect.obstacle));

            let is_reported = match result.loss.kind {
                // A webhook is down by the definition of its loss.
                Kind::Webhook => harm.is_lasting(),
                Kind::Zone if is_same_anywhere && by_one_node.contains(&key) => false,
                Kind::Zone | Kind::Node => is_down || harm.is_lasting(),
            };
            if is_reported && result.loss.kind == Kind::Node {
                by_one_node.insert(key);
            }
            harms.extend(is_reported.then_some(harm));
        }

        harms.order_by_key(|harm| (!harm.effect.stays_down(harm.workload), harm.workload.role.is_none()));
        harms
    };
    results.iter().map(of_result).collect()
}

pub(super) struct Findings<'a> {
    cluster: &'a Cluster<'a>,
    graph: OnceCell<CallGraph<'a>>,
}

impl<'a> Findings<'a> {
    /// Returns the findings of all losses. `harms` has those of each result.
    pub(super) fn of(
        cluster: &'a Cluster<'a>,
        results: &[LossResult<'_>],
        harms: &[Vec<Damage<'_>>],
    ) -> Vec<Finding> {
        let builder = Self { cluster, graph: OnceCell::new() };

        let mut findings = builder.lasting(results, harms);
        findings.extend(builder.outages(harms));
        findings
    }

    fn lasting(&self, results: &[LossResult<'_>], harms: &[Vec<Damage<'_>>]) -> Vec<Finding> {
        let mut findings = Vec::new();
        let mut short_of_room: BTreeMap<Kind, Vec<Vec<Damage<'_>>>> = BTreeMap::new();

        for (result, harms) in results.iter().zip(harms) {
            let lasting: Vec<Damage<'_>> = harms.iter().copied().filter(Damage::is_lasting).collect();
            let is_short = |harm: &Damage<'_>| {
                harm.effect.stays_short(harm.workload) && harm.effect.obstacle == Some(Obstacle::Capacity)
            };

            // One of the zone's nodes already has this finding.
            let stops_alone = |node: &&Value| self.cluster.control_plane.stops_without(&[*node]).is_some();
            if result.loss.kind == Kind::Zone
                && lasting.is_empty()
                && result.loss.nodes.iter().any(stops_alone)
            {
                continue;
            }

            if result.control_plane.is_none() && lasting.iter().all(is_short) {
                short_of_room
                    .entry(result.loss.kind)
                    .or_default()
                    .extend((!lasting.is_empty()).then_some(lasting));
            } else {
                findings.push(self.not_survived(result, &lasting));
            }
        }

        // A full cluster is one problem, whichever node it loses.
        for (kind, losses) in short_of_room {
            let busiest = losses.iter().min_by_key(|harms| Reverse(harms[0].result.loss.pod_count()));
            let Some(busiest) = busiest else { continue };

            let mut finding = self.not_survived(busiest[0].result, busiest);
            let affected: BTreeSet<_> =
                losses.iter().flatten().map(|harm| harm.workload.name.clone()).collect();
            finding.affected = affected.into_iter().collect();
            if losses.len() > 1 {
                let others = plural(losses.len() - 1, &format!("other {}", kind.noun()));
                finding.title += &format!("; the same goes for {others}");
            }
            findings.push(finding);
        }

        // A zone has the identity of its first Node, unless that Node has a finding of its own.
        let of_nodes: BTreeSet<String> =
            findings.iter().filter(|it| it.shown_as.is_none()).map(|it| it.identity.clone()).collect();
        let separate = |finding: Finding| match finding.shown_as.clone() {
            Some(zone) if of_nodes.contains(&finding.identity) => finding.about([zone.as_str()]),
            _ => finding,
        };
        findings.into_iter().map(separate).collect()
    }

    fn not_survived(&self, result: &LossResult<'_>, harms: &[Damage<'_>]) -> Finding {
        let loss = &result.loss;
        let mut finding =
            Finding::new(report::codes::LOSS_NOT_SURVIVED, Outcome::Warn, loss.object.clone(), "")
                .because("Kubernetes cannot repair this, so it lasts until an operator intervenes")
                .affecting(harms.iter().map(|harm| harm.workload.name.clone()));
        finding.impact = Some(Impact::AtRisk);
        finding.shown_as = (loss.kind == Kind::Zone).then(|| format!("Zone {}", loss.name));

        if let Some(reason) = &result.control_plane {
            finding.title = format!("if {loss} is lost, the control plane stops and never recovers");
            finding.diagnosis.push(Observation::new(ObservationKind::Cause, reason));
            finding.consequences.push(
                "pods on other nodes keep running, but nothing is rescheduled, scaled or deployed".to_owned(),
            );
            finding.remedy.push(Obstacle::ControlPlane.remedy(loss.kind));
        } else {
            let first = &harms[0];
            finding.title =
                format!("if {loss} is lost, {} {} and never recovers", first.workload.name, first.state());
            if harms.len() > 1 {
                let others = harms[1..].iter().map(|harm| harm.workload.name.full_name());
                finding.title += &format!(", like {}", abbreviate(others, DESCRIBED_MAX - 1));
            }
        }

        for harm in harms.iter().take(DESCRIBED_MAX) {
            let name = &harm.workload.name;
            finding.evidence.push(evidence(harm));
            if harm.effect.stays_down(harm.workload) {
                let consequence = self.consequence(&mut finding, harm);
                finding.consequences.push(
                    consequence.unwrap_or_else(|| format!("{name} is unavailable until someone intervenes")),
                );
            }

            if result.control_plane.is_none() {
                let cause =
                    if harms.len() == 1 { harm.cause() } else { format!("{}: {}", name.name, harm.cause()) };
                finding.diagnosis.push(Observation::new(ObservationKind::Cause, cause));

                let remedy = harm.effect.obstacle.as_ref().map(|obstacle| obstacle.remedy(loss.kind));
                let remedy = remedy.filter(|remedy| !finding.remedy.contains(remedy));
                finding.remedy.extend(remedy);
            }
        }
        finding
    }

    fn outages(&self, harms: &[Vec<Damage<'_>>]) -> Vec<Finding> {
        // Nodes come before zones, so this keeps the smaller failure.
        let mut by_workload: BTreeMap<WorkloadId, &Damage<'_>> = BTreeMap::new();
        for harm in harms.iter().flatten().filter(|harm| !harm.is_lasting()) {
            by_workload.entry(harm.effect.workload).or_insert(harm);
        }

        // One replica that nothing calls is usually a controller, and can be away for some minutes. Those of the provider
        // must not share a finding with the user's.
        let is_minor = |harm: &&Damage<'_>| {
            harm.workload.pods.len() == 1
                && harm.workload.role.is_none()
                && !harm.workload.may_be_down
                && !harm.workload.has_clients(self.cluster.view)
        };
        let (minor, others): (Vec<&Damage<'_>>, Vec<&Damage<'_>>) =
            by_workload.into_values().partition(is_minor);

        let mut findings: Vec<Finding> = others.into_iter().map(|harm| self.outage(harm)).collect();
        findings.extend(minor.first().map(|first| {
            let mut finding = self.outage(first).about(["controllers and workers with one replica", "node"]);
            finding.impact = None;
            finding.affected = minor.iter().map(|harm| harm.workload.name.clone()).collect();
            if minor.len() > 1 {
                finding.title +=
                    &format!("; the same goes for {}", plural(minor.len() - 1, "other single replica"));
            }
            finding
        }));
        findings
    }

    fn outage(&self, harm: &Damage<'_>) -> Finding {
        let name = &harm.workload.name;
        let loss = &harm.result.loss;
        let state = harm.state();
        let title = format!("{} {} if {loss} is lost", state.trim_start_matches("is "), harm.duration());

        let mut finding = Finding::new(codes::LOSS_CAUSES_OUTAGE, Outcome::Warn, name.clone(), title)
            .about([name.to_string().as_str(), loss.kind.noun()])
            .affecting([name.clone()])
            .because(why_late(loss))
            .evidence(evidence(harm))
            .remedy(match &harm.effect.waits_for {
                Some(operator) => Obstacle::Operator(operator.clone()).remedy(loss.kind),
                None if harm.workload.pods.len() == 1 => "run a second replica on another node; a workload with state needs its own replication for that".to_owned(),
                None => format!("spread the replicas over {}s with topologySpreadConstraints", loss.kind.noun()),
            });

        finding.impact = Some(Impact::AtRisk);
        finding.diagnosis.push(Observation::new(ObservationKind::Cause, harm.cause()));
        let consequence = self.consequence(&mut finding, harm);
        finding.consequences.extend(consequence);
        finding
    }

    /// Returns what depends on a workload that is down, and adds the paths of its callers to the finding.
    fn consequence(&self, finding: &mut Finding, harm: &Damage<'_>) -> Option<String> {
        let name = &harm.workload.name;
        let role = &harm.workload.role;
        if let Some(role) =
            role.as_ref().filter(|role| **role != Role::Dns || self.is_all_dns_down(harm.result))
        {
            return Some(role.consequence());
        }

        let graph = self.graph.get_or_init(|| CallGraph::of(self.cluster.view));
        let affected = graph.affected_by_workload(name);
        let callers = affected.names(&name.namespace)?;

        let is_lasting = harm.is_lasting();
        let lost = is_lasting.then(|| finding.shown_object());
        affected.add_paths(finding, lost.as_slice());
        Some(format!("{name} {}, which affects {callers}", if is_lasting { "stays down" } else { "is down" }))
    }

    fn is_all_dns_down(&self, result: &LossResult<'_>) -> bool {
        let all = self.cluster.workloads.all.iter().enumerate();
        let mut servers = all.filter(|(_, workload)| workload.role == Some(Role::Dns));
        servers
            .all(|(id, _)| result.effects.iter().any(|effect| effect.workload == id && effect.remaining == 0))
    }
}

fn evidence(harm: &Damage<'_>) -> Evidence {
    let basis = harm.result.basis.words();
    let observed = match harm.effect.unverified {
        None if !harm.is_lasting() => format!("up again after {}", minutes_and_seconds(harm.effect.up_after)),
        _ => format!("{}, {}", harm.state(), harm.duration()),
    };
    Evidence::new("", format!("{observed} ({basis})")).on(harm.workload.name.clone())
}

fn why_late(loss: &Loss<'_>) -> &'static str {
    match loss.kind {
        _ if loss.deletes_nodes() => {
            "its pods are replaced only after the cloud controller manager has deleted the Node"
        }
        Kind::Zone => {
            "Kubernetes taints one node of a lost zone every 10 seconds, and by default evicts its pods 5 minutes later"
        }
        _ => {
            "a silent node is marked unreachable after 50 seconds, and by default its pods are evicted 5 minutes later"
        }
    }
}

/// Formats a duration no more exactly than a real cluster keeps it.
pub(super) fn about(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ 0..95 => format!("about {} seconds", ((seconds + 5) / 10 * 10).max(10)),
        seconds => format!("about {} minutes", (seconds + 30) / 60),
    }
}
