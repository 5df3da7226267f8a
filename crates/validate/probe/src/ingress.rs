//! Probes for the routes of Ingresses, and the memory of which targets have responded before.

use crate::{ProbeResult, ProbeSpec};
use object::Value;
use report::Outcome;
use std::collections::BTreeSet;

impl ProbeSpec {
    /// Returns a spec for each route of an Ingress, connecting to its load balancer address. A path is cut
    /// off at the first pattern character.
    pub fn from_ingress(ingress: &Value) -> Vec<Self> {
        let spec = &ingress["spec"];
        let at = &ingress["status"]["loadBalancer"]["ingress"].items().first().cloned().unwrap_or_default();
        let at = at["ip"].as_str().or(at["hostname"].as_str());
        let encrypted = |host: &str| {
            let hosts = spec["tls"].items().iter().flat_map(|tls| tls["hosts"].items());
            hosts.into_iter().any(|known| known == host)
        };
        let route = |rule: &Value, path: &Value| {
            // Any name matches a wildcard host.
            let host = rule["host"].as_str().map(|host| host.replacen('*', "any", 1));
            let scheme = if rule["host"].as_str().is_some_and(encrypted) { "https" } else { "http" };
            let plain = path["path"]
                .str()
                .split(['(', '[', '*', '^', '$', '?', '\\'])
                .next()
                .unwrap_or_default()
                .to_owned();
            let path = if plain.starts_with('/') { plain } else { "/".to_owned() };
            let host = host.or(at.map(str::to_owned))?;
            let connect_to = at.filter(|at| *at != host).map(str::to_owned);
            Some(Self {
                url: format!("{scheme}://{host}{path}"),
                connect_to,
                is_untrusted: true,
                ..Self::default()
            })
        };
        let rules = spec["rules"].items().iter();
        rules
            .flat_map(|rule| {
                rule["http"]["paths"].items().iter().filter_map(|path| route(rule, path)).collect::<Vec<_>>()
            })
            .collect()
    }
}

/// Keeps failures of servers that responded before, and downgrades other failures to warnings. Returns the
/// names of all servers that have ever responded.
pub fn remember(
    names: &[String],
    results: &mut [ProbeResult],
    before: &BTreeSet<String>,
) -> BTreeSet<String> {
    let mut answered = before.clone();
    for (name, result) in names.iter().zip(results) {
        if result.findings.iter().all(|found| found.outcome < Outcome::Fail) && result.unknown.is_empty() {
            answered.insert(name.clone());
        }
        let has_answered = before.contains(name);
        for found in result.findings.iter_mut().filter(|found| found.outcome == Outcome::Fail) {
            if has_answered {
                found.title = format!("{} (this target passed in an earlier run)", found.title);
            } else {
                found.outcome = Outcome::Warn;
            }
        }
    }
    answered
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn routes_are_probed_at_the_address_of_their_ingress() {
        let path = |path: &str| value!({"path": path});
        let ingress = value!({
            "spec": {
                "tls": [{"hosts": ["shop.example"]}],
                "rules": [
                    {"host": "shop.example", "http": {"paths": [path("/"), path("/api/(.*)")]}},
                    {"host": "*.example", "http": {"paths": [path("/x")]}},
                    {"http": {"paths": [path("")]}},
                ],
            },
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}},
        });
        let probes = ProbeSpec::from_ingress(&ingress);
        let urls: Vec<&str> = probes.iter().map(|request| request.url.as_str()).collect();
        assert_eq!(
            urls,
            [
                "https://shop.example/",
                "https://shop.example/api/",
                "http://any.example/x",
                "http://192.0.2.7/"
            ]
        );
        assert_eq!(probes[0].connect_to.as_deref(), Some("192.0.2.7"));
    }
}
