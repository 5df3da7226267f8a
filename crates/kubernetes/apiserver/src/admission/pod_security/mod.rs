//! The PodSecurity admission plugin, which enforces the level set by a namespace's labels.
//!
//! Upstream: `k8s.io/pod-security-admission`. The `audit` mode does not affect responses and is not
//! evaluated.

mod baseline;
mod checks;
mod policy;
mod restricted;

use self::checks::Violation;
use self::policy::{Level, LevelVersion, Policy};
use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::resources::NAMESPACES;
use crate::status::StatusError;
use object::{GroupResource, ObjectExt, Value};
use std::collections::BTreeMap;

/// The maximum number of existing pods to check when a namespace's level is raised.
const PODS_MAX: usize = 3_000;

/// The pod subresources that cannot change the pod's spec.
const IGNORED: [&str; 8] = ["exec", "attach", "binding", "eviction", "log", "portforward", "proxy", "status"];

impl<D: Driver> Call<'_, D> {
    /// Rejects pods that violate the enforced level, and warns about pods and workloads that violate the
    /// `warn` level.
    pub(super) async fn validate_pod_security(
        &self,
        admission: AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        if !(admission.creates() || admission.updates()) {
            return Ok(());
        }

        let resource = &*self.storage.resource;
        let template = match (&*self.storage.group, resource) {
            ("", "namespaces") => return Box::pin(self.validate_namespace_labels(admission, object)).await,
            ("", "pods") => object,
            ("", "podtemplates") => &object["template"],
            ("", "replicationcontrollers")
            | ("apps", "replicasets" | "deployments" | "statefulsets" | "daemonsets")
            | ("batch", "jobs") => &object["spec"]["template"],
            ("batch", "cronjobs") => &object["spec"]["jobTemplate"]["spec"]["template"],
            _ => return Ok(()),
        };

        let subresource = &*self.request.subresource;
        let is_pod = resource == "pods";
        let is_ignored = if is_pod { IGNORED.contains(&subresource) } else { !subresource.is_empty() };
        if is_ignored || template.is_null() {
            return Ok(());
        }

        let namespaces = &*NAMESPACES;
        let name = &*self.request.namespace;
        let namespace = self.read_other(namespaces, "", name, ReadAt::Any).await?.unwrap_or_default();
        let (policy, _) = Policy::of(namespace.labels());
        let is_unrestricted =
            policy.warn.level == Level::Privileged && (!is_pod || policy.enforce.level == Level::Privileged);
        if is_unrestricted || (is_pod && admission.updates() && !changes_images(object, admission.old)) {
            return Ok(());
        }

        let check = |level: LevelVersion| checks::run(level, self.server.version(), template);
        // Only pods are rejected. The template of a workload gets at most a warning.
        let violations = if is_pod { check(policy.enforce) } else { Vec::new() };
        if !violations.is_empty() {
            let message = format!("violates PodSecurity \"{}\": {}", policy.enforce, detailed(&violations));
            return Err(StatusError::forbidden(&self.storage, object.name(), &message));
        }

        let warnings = if is_pod && policy.warn == policy.enforce { violations } else { check(policy.warn) };
        if !warnings.is_empty() {
            self.warn(format!("would violate PodSecurity \"{}\": {}", policy.warn, detailed(&warnings)));
        }
        Ok(())
    }

    /// Rejects invalid Pod Security labels, and warns about existing pods that violate a new level.
    async fn validate_namespace_labels(
        &self,
        admission: AdmissionRequest<'_>,
        namespace: &Value,
    ) -> Result<(), StatusError> {
        if !self.request.subresource.is_empty() || namespace.labels().same(admission.old.labels()) {
            return Ok(());
        }
        let (policy, errors) = Policy::of(namespace.labels());
        let (before, known_errors) = Policy::of(admission.old.labels());
        if !errors.is_empty() && (admission.creates() || errors != known_errors) {
            return Err(StatusError::invalid(&self.group_kind(), namespace.name(), &errors));
        }
        let new = policy.enforce;
        let old = before.enforce;
        let is_laxer = new.version == old.version && new.level <= old.level;
        if admission.creates() || new == old || new.level == Level::Privileged || is_laxer {
            return Ok(());
        }
        for warning in self.violating_pods(namespace.name(), new).await? {
            self.warn(warning);
        }
        Ok(())
    }

    async fn violating_pods(&self, namespace: &str, level: LevelVersion) -> Result<Vec<String>, StatusError> {
        let pods = GroupResource::new("", "pods");
        let snapshot = self.list_other(&pods, ReadAt::Any).await?;
        let pods = prioritized(snapshot.list(&pods, Some(namespace)));
        let mut found: BTreeMap<String, (&str, usize)> = BTreeMap::new();
        for pod in pods.iter().take(PODS_MAX) {
            let violations = checks::run(level, self.server.version(), pod);
            if !violations.is_empty() {
                let reasons: Vec<&str> = violations.iter().map(|finding| finding.reason).collect();
                let (first, count) = found.entry(reasons.join(", ")).or_insert((pod.name(), 0));
                *first = (*first).min(pod.name());
                *count += 1;
            }
        }
        let mut warnings = Vec::new();
        if pods.len() > PODS_MAX {
            warnings.push(format!(
                "new PodSecurity enforce level only checked against the first {PODS_MAX} of {} existing pods",
                pods.len()
            ));
        }
        if !found.is_empty() {
            warnings.push(format!(
                "existing pods in namespace {namespace:?} violate the new PodSecurity enforce level \"{level}\""
            ));
        }
        let mut messages: Vec<String> = found
            .into_iter()
            .map(|(reasons, (first, count))| match count {
                1 => format!("{first}: {reasons}"),
                2 => format!("{first} (and 1 other pod): {reasons}"),
                _ => format!("{first} (and {} other pods): {reasons}", count - 1),
            })
            .collect();
        messages.sort_unstable();
        warnings.extend(messages);
        Ok(warnings)
    }
}

/// Orders the first pod of each controller before its replicas.
fn prioritized<'a>(pods: impl Iterator<Item = &'a Value>) -> Vec<&'a Value> {
    let mut seen: Vec<&str> = Vec::new();
    let mut first = Vec::new();
    let mut rest = Vec::new();
    for pod in pods {
        match pod.controller_of() {
            Some(owner) if seen.contains(&owner.uid) => rest.push(pod),
            Some(owner) => {
                seen.push(owner.uid);
                first.push(pod);
            }
            None => first.push(pod),
        }
    }
    first.extend(rest);
    first
}

/// Returns whether an update changes the pod's images, the only mutable fields that are relevant here.
fn changes_images(new: &Value, old: &Value) -> bool {
    let same_list = |list: &str| {
        let new = new["spec"][list].items();
        let old = old["spec"][list].items();
        new.len() == old.len() && new.iter().zip(old).all(|(new, old)| new["image"] == old["image"])
    };
    let before = old["spec"]["ephemeralContainers"].items();
    let is_known = |container: &Value| {
        let mut before = before.iter();
        let found = before.find(|old| old["name"] == container["name"]);
        found.is_some_and(|old| old["image"] == container["image"])
    };
    let ephemeral = new["spec"]["ephemeralContainers"].items();
    !(same_list("containers") && same_list("initContainers") && ephemeral.iter().all(is_known))
}

fn detailed(findings: &[Violation]) -> String {
    let one = |finding: &Violation| match finding.detail.as_str() {
        "" => finding.reason.to_owned(),
        detail => format!("{} ({detail})", finding.reason),
    };
    findings.iter().map(one).collect::<Vec<_>>().join(", ")
}
