//! The routes as tests of an upgrade, which are compared with their results from before it.

use super::internal::InternalAddresses;
use super::{RouteAddress, Routes, target};
use crate::spec::{ProbeSpec, SpecError};
use crate::target::Target;
use report::Outcome;
use rules::comparison::{Behavior, Observed, Subject};
use std::time::Duration;
use view::View;

/// Why there is no target for a load test.
#[derive(Debug, thiserror::Error)]
pub enum LoadTargetError {
    #[error(transparent)]
    Invalid(#[from] SpecError),
    #[error("{0} has no load balancer address, and its host name may lead to another cluster")]
    NoAddress(String),
    #[error("the address of {0} exists only inside the cluster")]
    InternalAddress(String),
}

impl Routes {
    /// Probes every route.
    ///
    /// A 404 is a problem here. One probe cannot tell an application's 404 from an ingress controller's, but a comparison can.
    pub async fn observe(&self, limit: Duration) -> Result<Vec<Observed>, SpecError> {
        let targets = self.probes.iter().map(|route| target(&route.spec));
        let targets: Vec<Target> = targets.collect::<Result<_, _>>()?;
        let results = crate::probe_all(&targets, limit).await;

        let probed = self.probes.iter().zip(results).map(|(route, result)| {
            let failure = result.findings.iter().find(|finding| finding.outcome == Outcome::Fail);
            let subject = Subject::Call(format!("route {} of {}", route.stable_url(), route.object));

            match (failure, result.http_status, result.unknown.first()) {
                (Some(failure), ..) => Observed::failed(subject, &failure.title),
                (None, Some(404), _) => Observed::failed(subject, "HTTP 404"),
                (None, _, Some(unknown)) => Observed::failed(subject, unknown),
                (None, status, None) => {
                    Observed::new(subject, status.map_or(Behavior::Works, Behavior::HttpStatus))
                        .with_body(result.body)
                }
            }
        });

        let unverified = self
            .unverified
            .iter()
            .map(|route| Observed::failed(Subject::Call(route.name.clone()), &route.reason));
        Ok(probed.chain(unverified).collect())
    }

    /// Returns the target of a load test on a cluster.
    ///
    /// If a route has the URL's host, the requests go to that route's load balancer. A staging cluster often has the host names
    /// of production, so DNS would send the load there.
    pub fn load_target(view: &View, url: &str, is_in_cluster: bool) -> Result<Target, LoadTargetError> {
        let mut spec = ProbeSpec { url: url.to_owned(), ..ProbeSpec::default() };
        let given = target(&spec)?;
        let host = given.hosts.first().map_or("", |address| address.host.as_str()).to_ascii_lowercase();

        // A wildcard host is probed as `any.DOMAIN`.
        let routes = Self::find(view, view, RouteAddress::StatusOrDns);
        let exact = routes.probes.iter().find(|route| route.host == host);
        let wildcard = || {
            let mut probes = routes.probes.iter();
            probes.find(|route| {
                route.host.strip_prefix("any.").is_some_and(|domain| host.ends_with(&format!(".{domain}")))
            })
        };
        let Some(route) = exact.or_else(wildcard) else { return Ok(given) };

        if !is_in_cluster && InternalAddresses::of(view).contains(route.address()) {
            return Err(LoadTargetError::InternalAddress(route.object.to_string()));
        }

        let no_address = || LoadTargetError::NoAddress(route.object.to_string());
        spec.connect_to = Some(route.spec.connect_to.clone().ok_or_else(no_address)?);
        // Staging seldom has production's certificates.
        spec.insecure = true;
        Ok(target(&spec)?)
    }
}
