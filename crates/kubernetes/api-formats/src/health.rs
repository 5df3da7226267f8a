//! The checks that the health endpoints of `kube-apiserver` 1.36 list.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HealthEndpoint {
    Healthz,
    Livez,
    Readyz,
}

/// The checks listed before [`HOOKS`].
const ALIVE: [&str; 4] = ["ping", "log", "loopback-serving-certificate", "etcd"];
const READY: [&str; 5] = ["ping", "log", "etcd", "etcd-readiness", "informer-sync"];

/// The post-start hooks, in the order of the listing.
const HOOKS: [&str; 30] = [
    "poststarthook/start-apiserver-admission-initializer",
    "poststarthook/generic-apiserver-start-informers",
    "poststarthook/priority-and-fairness-config-consumer",
    "poststarthook/priority-and-fairness-filter",
    "poststarthook/storage-object-count-tracker-hook",
    "poststarthook/start-apiextensions-informers",
    "poststarthook/start-apiextensions-controllers",
    "poststarthook/crd-informer-synced",
    "poststarthook/start-system-namespaces-controller",
    "poststarthook/peer-endpoint-reconciler-controller",
    "poststarthook/start-cluster-authentication-info-controller",
    "poststarthook/start-kube-apiserver-identity-lease-controller",
    "poststarthook/start-kube-apiserver-identity-lease-garbage-collector",
    "poststarthook/storage-readiness",
    "poststarthook/start-legacy-token-tracking-controller",
    "poststarthook/start-service-ip-repair-controllers",
    "poststarthook/rbac/bootstrap-roles",
    "poststarthook/scheduling/bootstrap-system-priority-classes",
    "poststarthook/priority-and-fairness-config-producer",
    "poststarthook/bootstrap-controller",
    "poststarthook/start-kubernetes-service-cidr-controller",
    "poststarthook/start-kube-aggregator-informers",
    "poststarthook/apiservice-status-local-available-controller",
    "poststarthook/apiservice-status-remote-available-controller",
    "poststarthook/apiservice-registration-controller",
    "poststarthook/apiservice-discovery-controller",
    "poststarthook/kube-apiserver-autoregistration",
    "autoregister-completion",
    "poststarthook/apiservice-openapi-controller",
    "poststarthook/apiservice-openapiv3-controller",
];

impl HealthEndpoint {
    pub(crate) const ALL: [Self; 3] = [Self::Healthz, Self::Livez, Self::Readyz];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Healthz => "healthz",
            Self::Livez => "livez",
            Self::Readyz => "readyz",
        }
    }

    pub(crate) fn checks(self) -> impl Iterator<Item = &'static str> {
        let (first, last) = match self {
            Self::Readyz => (&READY[..], Some("shutdown")),
            Self::Healthz | Self::Livez => (&ALIVE[..], None),
        };
        first.iter().chain(&HOOKS).copied().chain(last)
    }

    /// Formats the result of each check except the excluded ones (upstream: `pkg/server/healthz/healthz.go`).
    pub(crate) fn verbose(self, excluded: &[String]) -> String {
        let mut text = String::new();
        for check in self.checks() {
            let word = if excluded.iter().any(|name| name == check) { "excluded: " } else { "" };
            text.push_str(&format!("[+]{check} {word}ok\n"));
        }
        let mut unknown: Vec<String> = excluded
            .iter()
            .filter(|name| self.checks().all(|check| check != **name))
            .map(|name| format!("{name:?}"))
            .collect();
        if !unknown.is_empty() {
            unknown.sort_unstable();
            unknown.dedup();
            let names = unknown.join(",");
            text.push_str(&format!("warn: some health checks cannot be excluded: no matches for {names}\n"));
        }
        text + &format!("{} check passed\n", self.name())
    }
}
