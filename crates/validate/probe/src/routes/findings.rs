//! Turns the findings of route probes into findings on Ingresses and HTTPRoutes, with one entry for each cause.

use super::{RouteProbe, Routes, UnverifiedRoute};
use crate::chapter::LAYER;
use crate::codes;
use report::{Chapter, CheckResult, Code, Family, Finding, Impact, ObjectRef, Outcome, Rule, plural};
use std::collections::{BTreeMap, BTreeSet};

/// Its placeholders are those of the Service.
const BACKEND: Rule = Rule {
    why: "users of this route get errors or timeouts, even if the pods behind it are Ready",
    remedy: &[
        "check that the Service has ready endpoints, and that its targetPort is the port on which the pods listen",
        "kubectl describe service -n {namespace} {name}",
        "read the logs of those pods and of the ingress controller, and check that NetworkPolicies admit the controller",
    ],
    ..Rule::new(codes::SERVER_ANSWER, Family::Probe, Outcome::Fail)
};

const CONTROLLER: Rule = Rule {
    why: "no route at this address works while its ingress controller or load balancer does not respond",
    remedy: &[
        "check the pods and the Service of the ingress controller",
        "if only this machine cannot reach the address, run `seaworthy probe --ingresses` with --connect-to or --from",
    ],
    ..Rule::new(codes::SERVER_UNREACHABLE, Family::Probe, Outcome::Fail)
};

/// What several findings can have in common.
enum Cause<'a> {
    /// The ingress controller at an address.
    Controller(&'a str),
    Backend(&'a [ObjectRef]),
    /// The certificate or the TLS settings of a host.
    Host(&'a str, String),
}

impl Cause<'_> {
    fn name(&self) -> String {
        match self {
            Self::Controller(address) => format!("controller at {address}"),
            Self::Backend(services) => format!("backends {services:?}"),
            Self::Host(host, code) => format!("{code} of {host}"),
        }
    }
}

impl RouteProbe {
    pub(super) fn address(&self) -> &str {
        self.spec.connect_to.as_deref().unwrap_or(&self.host)
    }

    fn cause(&self, finding: &Finding, silent_addresses: &BTreeSet<&str>) -> Option<Cause<'_>> {
        let is_one_of = |codes: &[Code]| codes.iter().any(|code| finding.code == *code);

        if is_one_of(&[codes::SERVER_NAME_UNKNOWN, codes::SERVER_UNREACHABLE, codes::SERVER_ADDRESS_DEAD])
            || silent_addresses.contains(self.address())
        {
            Some(Cause::Controller(self.address()))
        } else if is_one_of(&[codes::SERVER_ANSWER, codes::SERVER_SILENT]) {
            (!self.services.is_empty()).then_some(Cause::Backend(&self.services))
        } else {
            Some(Cause::Host(&self.host, finding.code.clone()))
        }
    }

    /// Moves a finding from the URL to the route. Its subject stays the URL, and so its identity does not change.
    fn adopt(&self, finding: &mut Finding, url: &str, cause: Option<&Cause<'_>>) {
        let services: Vec<String> = self.services.iter().map(ObjectRef::to_string).collect();
        let backend =
            if services.is_empty() { String::new() } else { format!(" to {}", services.join(" and ")) };
        let controller = match (cause, &self.spec.connect_to) {
            (Some(Cause::Controller(_)), Some(address)) => {
                format!(", through the ingress controller at {address}")
            }
            _ => String::new(),
        };

        finding.title = format!("route {url}{backend}{controller}: {}", finding.title);
        finding.object = self.object.clone();
        finding.affected = [&self.object].into_iter().chain(&self.services).cloned().collect();

        let advice = match cause {
            Some(Cause::Controller(_))
                if finding.outcome == Outcome::Fail && finding.code != codes::SERVER_NAME_UNKNOWN =>
            {
                CONTROLLER.finding(self.object.clone(), "")
            }
            Some(Cause::Backend([service, ..])) => BACKEND.finding(service.clone(), ""),
            _ => return,
        };
        finding.why = advice.why;
        finding.remedy = advice.remedy;
        finding.impact = (finding.outcome == Outcome::Fail).then_some(Impact::Outage);
    }
}

impl Routes {
    /// Makes the routes the objects of their findings, and adds a check for each route that is not verified.
    ///
    /// The last checks of `chapter` must be those of [`Self::probes`], in order. It may come from another process.
    pub fn attribute(&self, chapter: &mut Chapter) {
        let Some(first) = chapter.checks.len().checked_sub(self.probes.len()) else {
            chapter.errors.push("the report does not have a result for every route".to_owned());
            return chapter.judge();
        };
        let checks = &mut chapter.checks[first..];
        let silent_addresses = self.silent_addresses(checks);

        for (route, check) in self.probes.iter().zip(checks.iter_mut()) {
            for finding in &mut check.findings {
                let cause = route.cause(finding, &silent_addresses);
                route.adopt(finding, &check.name, cause.as_ref());
                finding.shared_cause = cause.as_ref().map(Cause::name);
            }
        }
        report::group_by_shared_cause(checks.iter_mut().flat_map(|check| &mut check.findings).collect());

        let mut by_name: BTreeMap<&str, Vec<&UnverifiedRoute>> = BTreeMap::new();
        for route in &self.unverified {
            by_name.entry(&route.name).or_default().push(route);
        }
        chapter.checks.extend(by_name.iter().map(|(name, routes)| unverified_check(name, routes)));

        if !self.unverified.is_empty() {
            chapter.headline += &format!("; {} not verified", plural(self.unverified.len(), "route"));
        }
        chapter.judge();
    }

    /// Returns the addresses at which every route timed out. If they lead to different Services, the controller hangs.
    fn silent_addresses(&self, checks: &[CheckResult]) -> BTreeSet<&str> {
        let mut responding = BTreeSet::new();
        let mut backends: BTreeMap<&str, BTreeSet<&[ObjectRef]>> = BTreeMap::new();

        for (route, check) in self.probes.iter().zip(checks) {
            if check.findings.iter().any(|finding| finding.code == codes::SERVER_SILENT) {
                backends.entry(route.address()).or_default().insert(&route.services);
            } else {
                responding.insert(route.address());
            }
        }

        backends.retain(|address, backends| backends.len() > 1 && !responding.contains(address));
        backends.into_keys().collect()
    }
}

fn unverified_check(name: &str, routes: &[&UnverifiedRoute]) -> CheckResult {
    let check = CheckResult::new(name, LAYER, "its routes respond");
    let reasons: Vec<&str> = routes.iter().map(|route| route.reason.as_str()).collect();
    let text = format!("not verified: {}", reasons.join("; "));

    if routes.iter().any(|route| route.is_error) {
        check.with_errors([text])
    } else {
        check.with_skipped(text)
    }
}
