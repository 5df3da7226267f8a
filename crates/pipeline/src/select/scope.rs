//! Limits a report to selected objects.
//!
//! The rules always see the whole view, and their findings are filtered afterwards. Removing objects from the view
//! instead would make everything that refers to them look broken.

use super::dependencies::Dependencies;
use crate::failure::Failure;
use object::{CollectMap, ObjectExt, Selector, Value};
use report::claims::{ClaimEvidence, ClaimResult};
use report::{Chapter, CheckResult, Finding, Gap, GapKind, Impact, Note, ObjectRef, Outcome};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// A kind, a namespace and a name.
type Key = (String, String, String);

fn key(kind: &str, namespace: &str, name: &str) -> Key {
    (kind.to_owned(), namespace.to_owned(), name.to_owned())
}

fn key_of(object: &Value) -> Key {
    key(object.kind(), object.namespace(), object.name())
}

fn key_of_reference(object: &ObjectRef) -> Key {
    key(&object.kind, &object.namespace, &object.name)
}

/// The objects that a report covers.
pub(crate) struct Scope<'a> {
    view: &'a View,
    /// `None` covers all objects.
    objects: Option<BTreeSet<Key>>,
    dependencies: Dependencies,
    /// The namespaces of the selected objects and of the servers that they call.
    namespaces: BTreeSet<String>,
    excluded_namespaces: &'a BTreeSet<String>,
    /// Whether it covers the problems of other objects that stop an upgrade for all.
    pub(crate) covers_blockers: bool,
}

impl<'a> Scope<'a> {
    pub(crate) fn everything(view: &'a View, excluded_namespaces: &'a BTreeSet<String>) -> Self {
        Self {
            view,
            objects: None,
            dependencies: Dependencies::default(),
            namespaces: BTreeSet::new(),
            excluded_namespaces,
            covers_blockers: false,
        }
    }

    /// Covers `roots`, and recursively the objects that they own or use.
    pub(crate) fn from_roots(
        view: &'a View,
        roots: Vec<&Value>,
        excluded_namespaces: &'a BTreeSet<String>,
    ) -> Self {
        let all = || view.snapshot().iter().map(|(_, object)| object);
        let by_key: BTreeMap<Key, &Value> = all().map(|object| (key_of(object), object)).collect_map();
        let mut children: BTreeMap<Key, Vec<Key>> = BTreeMap::new();
        for object in all() {
            let namespace = object.namespace();
            // An owner is in the same namespace or cluster-scoped. A pod's ReplicaSet may be missing from a dump.
            let owners =
                object.owners().flat_map(|it| [key(it.kind, namespace, it.name), key(it.kind, "", it.name)]);
            let workload =
                (object.kind() == "Pod").then(|| key_of_reference(&rules::workload_of(view, object)));
            for parent in owners.chain(workload).chain([key("Namespace", "", namespace)]) {
                children.entry(parent).or_default().push(key_of(object));
            }
        }

        let dependencies = Dependencies::of(view, &roots);
        let namespaces = dependencies.servers.iter().map(|server| server.namespace.clone()).collect();

        let mut objects = BTreeSet::new();
        let mut pending = roots.into_iter().map(key_of).collect::<Vec<_>>();
        while let Some(next) = pending.pop() {
            if !objects.insert(next.clone()) {
                continue;
            }
            pending.extend(by_key.get(&next).into_iter().flat_map(|object| used_by(object, view)));
            pending.extend(children.remove(&next).unwrap_or_default());
        }
        Self {
            view,
            objects: Some(objects),
            dependencies,
            namespaces,
            excluded_namespaces,
            covers_blockers: false,
        }
    }

    fn contains(&self, object: &Key) -> bool {
        !self.excluded_namespaces.contains(&object.1)
            && self.objects.as_ref().is_none_or(|all| all.contains(object))
    }

    pub(crate) fn has_object(&self, object: &Value) -> bool {
        self.contains(&key_of(object))
    }

    pub(crate) fn dependencies(&self) -> &Dependencies {
        &self.dependencies
    }

    /// Returns whether a problem of this object could be the cause of a problem of the selected ones.
    pub(crate) fn depends_on(&self, object: &Value) -> bool {
        !self.excluded_namespaces.contains(object.namespace())
            && self.dependencies.all.contains(&ObjectRef::of(object))
    }

    /// Returns whether a log could name an object as a server without its namespace.
    pub(crate) fn is_neighbor(&self, object: &Value) -> bool {
        !self.excluded_namespaces.contains(object.namespace()) && self.namespaces.contains(object.namespace())
    }

    /// Returns whether a pod calls a selected workload.
    pub(crate) fn is_caller(&self, pod: &Value) -> bool {
        self.is_neighbor(pod) && self.dependencies.callers.contains(&rules::workload_of(self.view, pod))
    }

    /// Returns whether a caller logs errors about a selected workload, which may not notice that its responses are wrong.
    fn is_error_of_caller(&self, finding: &Finding) -> bool {
        if self.logging_caller(finding).is_none() {
            return false;
        }

        let view = self.view.recording();
        let quoted = finding.diagnosis.iter().filter(|line| line.kind.is_from_application());
        let mut named =
            quoted.flat_map(|line| rules::services_in_errors(&view, &finding.object.namespace, &line.text));
        named.any(|service| self.dependencies.entrances.contains(&service))
    }

    fn is_excluded(&self, finding: &Finding) -> bool {
        super::exclusion::is_excluded(finding, self.excluded_namespaces)
    }

    /// Returns whether a finding is about a covered object.
    pub(crate) fn covers(&self, finding: &Finding) -> bool {
        let mut concerned = [&finding.object].into_iter().chain(&finding.owner).chain(&finding.affected);
        let is_selected =
            self.objects.is_none() || concerned.any(|object| self.contains(&key_of_reference(object)));
        let is_blocker = self.covers_blockers && super::exclusion::is_cluster_wide(finding);

        // An Ingress may also have the backends of other workloads.
        let entrances = &self.dependencies.entrances;
        let mut backends = finding.affected.iter().filter(|object| object.kind == "Service");
        let is_unreachable = !self.covers_blockers
            && entrances.contains(&finding.object)
            && (finding.object.kind == "Service" || finding.impact != Some(Impact::AtRisk))
            && backends.all(|service| entrances.contains(service));

        (is_selected || is_unreachable || is_blocker || finding.concerns_all_objects())
            && !self.is_excluded(finding)
    }

    /// Returns whether a finding says that a server of the selected objects does not work as it should now.
    fn is_about_server(&self, finding: &Finding) -> bool {
        let mut concerned = [&finding.object].into_iter().chain(&finding.owner);

        // The findings of a simulation are not about now.
        !self.covers_blockers
            && (finding.impact.is_some_and(|impact| impact < Impact::AtRisk) || !finding.paths.is_empty())
            && concerned.any(|object| self.dependencies.servers.contains(object))
    }

    /// A selection keeps the notes about its objects. An exclusion alone also keeps the notes about no object.
    fn covers_note(&self, note: &Note) -> bool {
        let is_covered = |object| self.contains(&key_of_reference(object));
        let mut subjects = note.subjects.iter();
        if self.objects.is_some() { subjects.any(is_covered) } else { subjects.all(is_covered) }
    }

    fn is_everything(&self) -> bool {
        self.objects.is_none() && self.excluded_namespaces.is_empty()
    }

    /// Keeps the covered findings and their causes, and returns the others.
    pub(crate) fn filter(&self, chapter: &mut Chapter) -> Vec<Finding> {
        let mut hidden = Vec::new();
        if self.is_everything() {
            return hidden;
        }

        let linked = self.kept_identities(chapter, &|finding| self.covers(finding));
        let is_related =
            |finding: &Finding| self.is_about_server(finding) || self.is_error_of_caller(finding);
        let kept = &linked | &self.kept_identities(chapter, &is_related);
        self.doubt_callers(chapter, &kept);
        self.filter_claims(chapter, &kept);

        for findings in
            chapter.checks.iter_mut().map(|check| &mut check.findings).chain([&mut chapter.findings])
        {
            hidden.extend(findings.extract_if(.., |finding| !kept.contains(&finding.identity)));
            for finding in findings {
                // Nothing shows that the problem reaches the selected objects, so it does not fail them.
                if !linked.contains(&finding.identity) {
                    finding.outcome = Outcome::Warn;
                }
                finding.caused_by.take_if(|cause| !kept.contains(cause));
            }
        }
        hidden
    }

    /// The errors of a caller may be about a selected workload, even if they do not name it.
    fn doubt_callers(&self, chapter: &mut Chapter, kept: &BTreeSet<String>) {
        for check in &mut chapter.checks {
            for finding in check.findings.iter().filter(|finding| !kept.contains(&finding.identity)) {
                let Some(caller) = self.logging_caller(finding) else { continue };

                let reason = "it calls a selected workload, and its errors may be about that";
                let gap = Gap::new(GapKind::NotVerified, format!("the errors of {caller}"), reason);
                check.gaps.push(gap.about(finding.object.clone()).remedy("check the whole namespace"));
            }
        }
    }

    fn logging_caller<'f>(&self, finding: &'f Finding) -> Option<&'f ObjectRef> {
        let owner = finding.owner.as_ref().filter(|_| finding.code == rules::codes::POD_LOGS_ERRORS);
        owner.filter(|owner| self.dependencies.callers.contains(owner))
    }

    /// Keeps the claims and the gaps of the covered objects. Another workload stays if it may block the drain for all.
    fn filter_claims(&self, chapter: &mut Chapter, kept: &BTreeSet<String>) {
        let is_covered = |object: &ObjectRef| self.contains(&key_of_reference(object));

        if let Some(claims) = &mut chapter.claims {
            let blocks_drain = |seen: &ClaimEvidence| {
                seen.result == ClaimResult::BlocksDrain
                    && seen.identity.as_ref().is_none_or(|it| kept.contains(it))
            };
            claims.retain(&|claim| is_covered(&claim.object) || claim.evidence().iter().any(blocks_drain));
        }

        chapter.gaps.retain_mut(|gap| gap.select(&is_covered));

        // The logs of callers and servers are evidence about the selection too.
        let view = self.view.recording();
        let is_related = |object: &ObjectRef| {
            let pod = view.get("pods", &object.namespace, &object.name).filter(|_| object.kind == "Pod");
            is_covered(object)
                || pod.is_some_and(|pod| self.is_caller(pod) || self.dependencies.servers.contains(object))
        };
        for check in &mut chapter.checks {
            check.gaps.retain_mut(|gap| gap.select(&is_related));
        }
    }

    /// Limits the counts and the notes of filtered checks to the covered objects.
    ///
    /// # Errors
    /// If no check applies to the selected objects, because the result would look like a pass.
    pub(crate) fn recount(&self, results: &mut [CheckResult]) -> Result<(), Failure> {
        if self.is_everything() {
            return Ok(());
        }

        let covered = self.view.snapshot().iter().filter(|(_, object)| self.contains(&key_of(object)));
        let mut counts = BTreeMap::<String, usize>::new();
        for (resource, _) in covered {
            *counts.entry(resource.to_string()).or_default() += 1;
        }
        for result in results.iter_mut() {
            for read in &mut result.looked_at {
                read.count = read.count.min(counts.get(&read.resource).copied().unwrap_or_default());
            }
            result.too_new.retain(|state| self.covers(&state.to_finding()));
            result.notes.retain(|note| self.covers_note(note));
            if self.objects.is_some() && !applies(result, &counts) {
                result.skipped = Some("this check does not apply to the selected objects".to_owned());
            }
        }
        if self.objects.is_some() && results.iter().all(|result| result.skipped.is_some()) {
            return Err(Failure::unchecked("none of the checks applies to the selected objects")
                .hint("`seaworthy check --list` shows the resources that each check reads"));
        }
        Ok(())
    }

    fn kept_identities(&self, chapter: &Chapter, is_kept: &dyn Fn(&Finding) -> bool) -> BTreeSet<String> {
        let findings = || chapter.unranked_findings();
        let by_identity: BTreeMap<&str, &Finding> =
            findings().map(|finding| (&*finding.identity, finding)).collect_map();
        let mut kept = BTreeSet::new();
        let mut pending: Vec<&Finding> = findings().filter(|finding| is_kept(finding)).collect();
        while let Some(finding) = pending.pop() {
            if !self.is_excluded(finding) && kept.insert(finding.identity.clone()) {
                pending
                    .extend(finding.caused_by.as_deref().and_then(|cause| by_identity.get(cause).copied()));
            }
        }
        kept
    }
}

/// Returns whether a check has evaluated one of the covered resources, whose objects `counts` counts.
fn applies(result: &CheckResult, counts: &BTreeMap<String, usize>) -> bool {
    let reads = rules::find(&result.name).map_or(&[][..], |check| check.reads);
    let is_custom = |resource: &String| super::built_in(resource).is_none();
    !result.findings.is_empty()
        || !result.too_new.is_empty()
        || !result.errors.is_empty()
        || result.name == rules::manifests::CHECK.name
        || result.looked_at.iter().any(|read| read.judged && read.count > 0)
        || reads.contains(&source::CUSTOM) && counts.keys().any(is_custom)
}

/// The fields that name another object: the last field of the path to a map, the field in that map, and the kind.
///
/// Nodes are not among them. Most findings on a node do not concern its pods, and the others are causes.
const REFERENCES: [(&str, &str, &str); 15] = [
    ("spec", "serviceAccountName", "ServiceAccount"),
    ("spec", "volumeName", "PersistentVolume"),
    ("spec", "storageClassName", "StorageClass"),
    ("persistentVolumeClaim", "claimName", "PersistentVolumeClaim"),
    ("configMap", "name", "ConfigMap"),
    ("configMapRef", "name", "ConfigMap"),
    ("configMapKeyRef", "name", "ConfigMap"),
    ("secret", "name", "Secret"),
    ("secret", "secretName", "Secret"),
    ("secretRef", "name", "Secret"),
    ("secretKeyRef", "name", "Secret"),
    ("imagePullSecrets", "name", "Secret"),
    ("tls", "secretName", "Secret"),
    ("service", "name", "Service"),
    ("backendRefs", "name", "Service"),
];

const CLUSTER_SCOPED: [&str; 2] = ["PersistentVolume", "StorageClass"];

/// Returns the objects that an object's spec refers to.
pub(crate) fn references(object: &Value) -> Vec<Key> {
    let mut used = Vec::new();
    let mut pending = vec![("spec", &object["spec"])];
    while let Some((field, value)) = pending.pop() {
        for (_, name, kind) in REFERENCES.iter().filter(|(parent, ..)| *parent == field) {
            let namespace = value["namespace"].as_str().unwrap_or(object.namespace());
            let namespace = if CLUSTER_SCOPED.contains(kind) { "" } else { namespace };
            used.extend(value[*name].as_str().map(|name| key(kind, namespace, name)));
        }
        pending.extend(value.items().iter().map(|item| (field, item)));
        pending.extend(value.entries().map(|(field, inner)| (field.as_str(), inner)));
    }
    used
}

/// Returns the objects that an object's spec refers to, and for a Service its pods.
fn used_by(object: &Value, view: &View) -> Vec<Key> {
    let mut used = references(object);
    if object.kind() == "Service" && !object["spec"]["selector"].is_empty() {
        let selector = Selector::from_map(&object["spec"]["selector"]);
        used.extend(view.pods_matching(object.namespace(), &selector).map(key_of));
    }
    used
}
