//! The findings for Services and workloads that are harmed during a simulated or live upgrade.

use crate::{Downtime, DurationRange, codes};
use object::OrderBy;
use report::{Basis, Code, Finding, Impact, ObjectRef, Outcome};
use rules::ProviderObjects;
use rules::calls::CallGraph;
use rules::harm::{Availability, Harm, Outage, Recovery, Subject};
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use view::View;

pub(crate) const CODES: [Code; 2] = [codes::UPGRADE_SERVICE_SILENT, codes::UPGRADE_WORKLOAD_DOWN];

/// The maximum number of names in a title. The finding lists all as affected.
const NAMED_MAX: usize = 4;

/// The downtimes that share a finding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    is_workload: bool,
    is_lasting: bool,
    harm: Harm,
    is_of_provider: bool,
}

/// The pods of a DaemonSet are meant to stop with their nodes, so only its Services count.
pub(crate) fn must_stay_up(subject: &Subject) -> bool {
    subject.object.kind != "DaemonSet"
}

pub(crate) fn is_reported(outage: &Outage) -> bool {
    must_stay_up(&outage.subject) && !outage.is_shown_by_service
}

/// Returns the longest measured downtime of each Service and workload, the longest first.
pub(crate) fn longest(measured: &[Downtime], end: &View) -> Vec<Downtime> {
    let mut longest: BTreeMap<&ObjectRef, Downtime> = BTreeMap::new();
    for downtime in measured {
        longest.entry(&downtime.subject.object).or_insert_with(|| downtime.clone()).worsen(downtime);
    }

    let mut end = Availability::of(end);
    let mut downtimes: Vec<Downtime> = longest.into_values().collect();
    downtimes.retain_mut(|downtime| settle(downtime, &mut end));
    downtimes.order_by_key(|downtime| Reverse(downtime.duration.longest.as_secs() / 10));
    downtimes
}

/// Records whether a downtime is over in the `end`. Returns false if its workload was stopped on purpose.
pub(crate) fn settle(downtime: &mut Downtime, end: &mut Availability<'_>) -> bool {
    let recovery = end.recovery(&downtime.subject);

    downtime.recovers = recovery == Recovery::Up;
    if let Recovery::Lasting(harm) = recovery {
        downtime.harm = harm;
    }
    recovery != Recovery::Stopped
}

/// Returns a downtime of unknown length for each of these Services and workloads that is harmed now.
pub(crate) fn lasting(subjects: impl Iterator<Item = Subject>, now: &View) -> Vec<Downtime> {
    let mut availability = Availability::of(now);
    let mut downtimes = Vec::new();
    for subject in subjects {
        if let Recovery::Lasting(harm) = availability.recovery(&subject) {
            downtimes.push(Downtime { subject, harm, duration: DurationRange::default(), recovers: false });
        }
    }
    downtimes
}

/// Returns the findings for some downtimes. A workload that stays down is left out if a failure among `others` says why.
pub(crate) fn findings(downtimes: Vec<Downtime>, others: &[Finding], view: &View) -> Vec<Finding> {
    findings_of_sample(downtimes, others, view, view)
}

/// Like [`findings`], if `view` may lack some workloads of the `whole` cluster.
pub(crate) fn findings_of_sample(
    downtimes: Vec<Downtime>,
    others: &[Finding],
    view: &View,
    whole: &View,
) -> Vec<Finding> {
    // A blocked drain says nothing about the pods that were evicted.
    let failures =
        others.iter().filter(|it| it.outcome == Outcome::Fail && it.code != codes::UPGRADE_DRAIN_BLOCKED);
    let mut explained: BTreeSet<ObjectRef> =
        failures.flat_map(|failure| scenario::simulation::affected_objects(view, failure)).collect();

    // One failure is enough for a Service and its workload, even if they were harmed in different steps.
    let mut availability = Availability::of(view);
    for service in downtimes.iter().filter(|downtime| downtime.subject.is_service() && !downtime.recovers) {
        let pods = availability.pods(&service.subject);
        explained.extend(pods.into_iter().map(|pod| rules::workload_of(view, pod)));
    }

    let provider = LazyCell::new(|| ProviderObjects::of(whole));
    let mut groups: BTreeMap<Group, Vec<Downtime>> = BTreeMap::new();
    for downtime in downtimes {
        let group = Group::of(&downtime, &provider);
        if !(group.is_workload && group.is_lasting && explained.contains(&downtime.subject.object)) {
            groups.entry(group).or_default().push(downtime);
        }
    }

    let graph = LazyCell::new(|| CallGraph::of(whole));
    let mut findings = Vec::new();
    for (group, downtimes) in groups {
        let mut finding = group.finding(&downtimes);

        // The Services of a workload that is down either have their own finding, or are still served by other pods.
        if !group.is_workload || group.harm == Harm::BelowMajority {
            add_callers(&mut finding, &downtimes, &graph);
        }
        findings.push(finding);
    }
    findings
}

/// Returns the findings for downtimes that can happen, but that no simulation has shown.
pub(crate) fn possible_findings(downtimes: Vec<Downtime>, provider: &ProviderObjects) -> Vec<Finding> {
    let mut groups: BTreeMap<Group, Vec<Downtime>> = BTreeMap::new();
    for downtime in downtimes {
        groups.entry(Group::of(&downtime, provider)).or_default().push(downtime);
    }

    groups.into_iter().map(|(group, downtimes)| group.possible_finding(&downtimes)).collect()
}

impl Group {
    fn of(downtime: &Downtime, provider: &ProviderObjects) -> Self {
        Self {
            is_workload: !downtime.subject.is_service(),
            is_lasting: !downtime.recovers,
            harm: downtime.harm,
            is_of_provider: downtime.recovers && provider.may_be_down(&downtime.subject.object),
        }
    }

    fn possible_finding(self, downtimes: &[Downtime]) -> Finding {
        let mut finding = self.finding(downtimes);

        let state = if self.harm == Harm::Down { "be down" } else { "lose its majority" };
        let names = downtimes.iter().map(|downtime| downtime.subject.object.full_name());
        finding.title = format!(
            "can {state} during the upgrade, if its pods are evicted together: {}",
            report::first_items(names, NAMED_MAX).join(", ")
        );
        finding.remedy = vec!["add a PDB with maxUnavailable: 1, and run at least 2 replicas".to_owned()];
        finding.impact = finding.impact.and(Some(Impact::AtRisk));
        finding.basis = Some(Basis::LookedUp);

        let subject = finding.subject.clone();
        finding.about(["possible", subject.as_str()]).because(
            "no PDB keeps enough pods running, and new pods may land on nodes that are drained together later; \
             this depends on the scheduler and was not simulated",
        )
    }

    fn finding(self, downtimes: &[Downtime]) -> Finding {
        let outcome = if self.is_lasting { Outcome::Fail } else { Outcome::Warn };
        let new = |code, state| {
            Finding::new(code, outcome, downtimes[0].subject.object.clone(), self.title(state, downtimes))
        };

        let owner = if self.is_of_provider { ProviderObjects::SUBJECT } else { "" };
        let mut finding = match self.harm {
            _ if !self.is_workload => new(codes::UPGRADE_SERVICE_SILENT, "no ready endpoints")
                .about([outcome.as_str(), owner])
                .because("requests to a Service fail while it has no ready endpoints"),
            Harm::Down => new(codes::UPGRADE_WORKLOAD_DOWN, "no Ready pod")
                .about([outcome.as_str(), "down", owner])
                .because("a workload does no work while it has no Ready pod"),
            Harm::BelowMajority => new(codes::UPGRADE_WORKLOAD_DOWN, "no majority of Ready pods")
                .about([outcome.as_str(), "majority", owner])
                .because("members that vote cannot elect a leader or accept writes without a majority"),
        };

        // One replica whose absence no Service shows is usually a controller or a worker, and can be away for a while.
        let is_minor = downtimes.iter().all(|downtime| downtime.subject.is_single);
        finding.impact =
            if self.is_lasting { Some(Impact::Outage) } else { (!is_minor).then_some(Impact::AtRisk) };

        let objects = || downtimes.iter().map(|downtime| &downtime.subject.object);
        if let Some(dns) = objects().find(|object| !self.is_workload && rules::is_cluster_dns(object)) {
            finding.consequences.push(format!("while {} is down, no pod can resolve names", dns.full_name()));
            finding.impact = Some(Impact::Outage);
        }

        finding.affecting(objects().cloned()).remedy(match self.harm {
            _ if self.is_lasting => {
                "check that evicted pods can start on another node (capacity, volumes, webhooks)"
            }
            Harm::Down => "run at least 2 replicas on different nodes, and add a PDB with maxUnavailable: 1",
            Harm::BelowMajority => "add a PDB with maxUnavailable: 1, and run each member on its own node",
        })
    }

    fn title(self, state: &str, downtimes: &[Downtime]) -> String {
        let named = downtimes.iter().map(|Downtime { subject, duration, .. }| {
            let name = subject.object.full_name();
            if self.is_lasting { name } else { format!("{name} for {duration}") }
        });

        let afterwards = if self.is_lasting { ", and no recovery after it" } else { "" };
        format!(
            "{state} during the upgrade{afterwards}: {}",
            report::first_items(named, NAMED_MAX).join(", ")
        )
    }
}

/// Adds the workloads and routes that each downtime affects, for as many as a title names.
fn add_callers(finding: &mut Finding, downtimes: &[Downtime], graph: &CallGraph<'_>) {
    let with_callers = downtimes.iter().filter_map(|downtime| {
        let object = &downtime.subject.object;
        let affected = if downtime.subject.is_service() {
            graph.affected_by_services(std::slice::from_ref(object))
        } else {
            graph.affected_by_workload(object)
        };
        Some((downtime, affected.names(&object.namespace)?, affected))
    });

    for (Downtime { subject, duration, recovers, .. }, names, affected) in with_callers.take(NAMED_MAX) {
        let state = if *recovers { format!("is down for {duration}") } else { "stays down".to_owned() };
        finding.consequences.push(format!("{} {state}, which affects {names}", subject.object.full_name()));
        affected.add_paths(finding, &[]);
    }
}
