//! Classifies manifests into objects to restore, objects to create, and objects that no API server would
//! store.

use apiserver::{ANSWER_ANNOTATION, RestoreError, Server, StorageLocator};
use object::{ObjectExt, Text, Time, Value, value};
use schema::{KubernetesVersion, Schema, split_api_version};
use source::{Caveats, PlacedObject};
use std::collections::{BTreeMap, BTreeSet};
use url::{Host, Url};
use view::{newest_time, shift_times};

/// The maximum number of skipped kinds to name in the note.
const KINDS_NAMED_MAX: usize = 8;
/// The suffix of the metrics API groups, which are always served by aggregated servers.
const METRICS: &str = "metrics.k8s.io";

fn namespaces_of<'a>(objects: impl IntoIterator<Item = &'a Value>) -> BTreeSet<String> {
    objects.into_iter().map(ObjectExt::namespace).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// The classified manifests.
#[derive(Clone, Default)]
pub struct Manifests {
    /// Objects that were exported from a cluster. They are written to etcd directly.
    pub restored: Vec<Value>,
    /// The objects to create through the API.
    pub to_create: Vec<PlacedObject>,
    /// One sentence for each unit of a repository that is left out.
    pub unrendered: Vec<String>,
    /// The number of skipped objects by kind.
    skipped: BTreeMap<String, usize>,
}

impl Manifests {
    /// Classifies objects for a cluster of the given version.
    pub(super) fn of(version: KubernetesVersion, given: Vec<PlacedObject>) -> Self {
        let server = Server::new(version);
        let exports = StorageLocator::of(server.schema(), given.iter().map(|given| &given.object));
        let now = newest_time(given.iter().map(|given| &given.object)).unwrap_or_default();
        let aggregated = aggregated_groups(&given);
        let mut manifests = Self::default();
        for one in given {
            let object = &one.object;
            let (group, _) = split_api_version(object.api_version());
            // Only a server sets these. An unknown object that never came from a server is a mistake, which
            // must be reported.
            let was_served = !object.uid().is_empty() || !object["metadata"]["creationTimestamp"].is_null();
            let is_elsewhere = aggregated.contains(group) || group.ends_with(METRICS);
            let is_exported = !object.uid().is_empty();
            // Fields that an older server lacked get their defaults, and removed API versions are converted.
            let restored = is_exported.then(|| server.restored(object.clone(), now));
            match (restored, exports.place(object)) {
                (Some(Ok(restored)), _) if exports.place(&restored).is_some() => {
                    manifests.restored.push(restored)
                }
                (Some(Err(RestoreError::NotServed(_))), Some(_)) => manifests.restored.push(one.object),
                (None, Some(_)) => manifests.to_create.push(one),
                (None, None) if !was_served && !is_elsewhere && !exports.is_built_in(object) => {
                    manifests.to_create.push(one);
                }
                _ => {
                    let what = format!("{} ({})", object.kind(), object.api_version());
                    *manifests.skipped.entry(what).or_default() += 1;
                }
            }
        }
        manifests.add_namespaces(namespaces_of(&manifests.restored));
        manifests.stub_external_webhooks();
        manifests
    }

    /// Lets a repository start without the namespaces and CRDs that its real cluster gets from elsewhere.
    pub(super) fn assume_prerequisites(&mut self, version: KubernetesVersion, caveats: &Caveats) {
        let given = std::mem::take(&mut self.to_create);
        let objects = self.restored.iter().chain(given.iter().map(|given| &given.object));
        let locator = StorageLocator::of(Schema::for_version(version), objects);

        for one in &given {
            let object = &one.object;
            let (group, _) = split_api_version(object.api_version());

            if source::is_custom_group(group) && locator.place(object).is_none() {
                *self.skipped.entry(format!("{} ({})", object.kind(), object.api_version())).or_default() +=
                    1;
            } else {
                self.to_create.push(one.clone());
            }
        }
        self.add_namespaces(namespaces_of(given.iter().map(|given| &given.object)));

        for gap in &caveats.unrendered {
            self.unrendered.push(format!("cannot render {}: {}", gap.subject, gap.reason));
        }
    }

    /// Stubs out the webhooks outside the copied cluster, which would mistake the copy for the original.
    fn stub_external_webhooks(&mut self) {
        let is_external = |service: &&Value| {
            service["spec"]["type"] == "ExternalName" || service["spec"]["selector"].is_empty()
        };
        let services = self.restored.iter().filter(|object| object.kind() == "Service").filter(is_external);
        let outside: BTreeSet<String> = services.map(ObjectExt::full_name).collect();
        let is_outside = |hook: &Value| {
            let client = &hook["clientConfig"];
            let service = &hook["clientConfig"]["service"];
            match client["url"].as_str() {
                Some(url) => !is_loopback(url),
                None => {
                    outside.contains(&format!("{}/{}", service["namespace"].str(), service["name"].str()))
                }
            }
        };
        for object in &mut self.restored {
            let hooks = match object.kind() {
                "CustomResourceDefinition" => std::slice::from_ref(&object["spec"]["conversion"]["webhook"]),
                kind if kind.ends_with("WebhookConfiguration") => object["webhooks"].items(),
                _ => continue,
            };
            if hooks.iter().any(is_outside) {
                object.set(&["metadata", "annotations", ANSWER_ANNOTATION], "allow");
            }
        }
    }

    /// Adds those of the `used` namespaces that are not among the objects.
    fn add_namespaces(&mut self, used: BTreeSet<String>) {
        let created = self.to_create.iter().map(|given| &given.object);
        let is_namespace = |object: &&Value| object.kind() == "Namespace";
        let given = self.restored.iter().chain(created).filter(is_namespace).map(ObjectExt::name);
        let given: BTreeSet<&str> = given.chain(controlplane::SYSTEM_NAMESPACES.iter().copied()).collect();
        let missing: BTreeSet<String> =
            used.into_iter().filter(|name| !given.contains(name.as_str())).collect();
        let make = |name: String| PlacedObject {
            place: format!("namespace {name}"),
            object: value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
        };
        self.to_create.extend(missing.into_iter().map(make));
    }

    /// Describes the objects that are skipped or will not work, if there are any.
    pub fn note(&self) -> Option<String> {
        let notes: Vec<String> = self.skipped_note().into_iter().chain(self.new_nodes_note()).collect();
        (!notes.is_empty()).then(|| notes.join("; "))
    }

    fn new_nodes_note(&self) -> Option<String> {
        let node = self.to_create.iter().find(|given| given.object.kind() == "Node")?;
        Some(format!(
            "a Node without a UID, such as {}, gets no simulated kubelet; to get one, set metadata.uid and the condition Ready",
            node.object.name()
        ))
    }

    fn skipped_note(&self) -> Option<String> {
        let total: usize = self.skipped.values().sum();
        if total == 0 {
            return None;
        }
        let named = self.skipped.iter().take(KINDS_NAMED_MAX).map(|(kind, count)| format!("{count} {kind}"));
        let more = self.skipped.len().saturating_sub(KINDS_NAMED_MAX);
        let more = if more > 0 { format!(" and {more} other kinds") } else { String::new() };
        let objects = if total == 1 { "object was" } else { "objects were" };
        let named = named.collect::<Vec<_>>().join(", ");
        Some(format!(
            "{total} {objects} skipped because the simulated API server does not store these kinds: {named}{more}"
        ))
    }

    /// Returns the time of the export, if there are exported objects.
    pub(super) fn moment(&self) -> Option<Time> {
        newest_time(&self.restored)
    }

    /// Shifts the timestamps of exported objects so that their age at `now` equals their age at the export.
    pub(super) fn move_to(&mut self, now: Time) {
        let Some(moment) = self.moment() else { return };
        let seconds = now.unix_seconds() - moment.unix_seconds();
        self.restored.iter_mut().for_each(|object| shift_times(object, seconds));
    }
}

/// Returns whether a URL points to this machine.
fn is_loopback(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    })
}

/// Returns the UIDs of owners that are not among the objects, as after a partial export. Their dependents
/// must not be garbage-collected.
pub(super) fn owners_elsewhere(objects: &[&Value]) -> BTreeSet<Text> {
    let known: BTreeSet<&str> = objects.iter().map(|object| object.uid()).collect();
    let owners = objects.iter().flat_map(|object| object.owners()).map(|owner| owner.uid);
    owners.filter(|uid| !known.contains(uid)).map(Text::from).collect()
}

/// Returns whether there are pods without the nodes that they run on.
pub(super) fn lacks_nodes(objects: &[&Value]) -> bool {
    let of_kind = |kind: &'static str| objects.iter().filter(move |object| object.kind() == kind);
    let nodes: BTreeSet<&str> = of_kind("Node").map(|node| node.name()).collect();
    let mut used = of_kind("Pod").map(|pod| pod.node_name());
    used.any(|node| !node.is_empty() && !nodes.contains(node))
}

/// Returns the API groups that aggregated servers serve, according to the APIServices among the objects.
fn aggregated_groups(given: &[PlacedObject]) -> BTreeSet<String> {
    let services = given.iter().map(|given| &given.object).filter(|object| object.kind() == "APIService");
    let aggregated = services.filter(|service| !service["spec"]["service"].is_null());
    aggregated.map(|service| service["spec"]["group"].str().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classified(objects: Vec<Value>) -> Manifests {
        let given =
            objects.into_iter().map(|object| PlacedObject { object, place: "dump".to_owned() }).collect();
        Manifests::of(KubernetesVersion::V1_36, given)
    }

    fn object(api_version: &str, kind: &str, metadata: Value) -> Value {
        value!({"apiVersion": api_version, "kind": kind, "metadata": metadata})
    }

    #[test]
    fn objects_that_are_never_stored_are_skipped_and_reported_once() {
        let manifests = classified(vec![
            object("v1", "ComponentStatus", value!({"name": "etcd-0"})),
            object("metrics.k8s.io/v1beta1", "NodeMetrics", value!({"name": "n"})),
            object("metrics.k8s.io/v1beta1", "NodeMetrics", value!({"name": "m"})),
            object("sea.io/v1", "Ship", value!({"name": "s", "uid": "1"})),
            object("v1", "ConfigMap", value!({"name": "kept", "namespace": "a", "uid": "2"})),
            object("v1", "ConfigMap", value!({"name": "new", "namespace": "a"})),
            // A typo must be reported and not skipped.
            object("apps/v1", "Deploymnet", value!({"name": "new", "namespace": "a"})),
        ]);
        assert_eq!(
            manifests.note().as_deref(),
            Some(
                "4 objects were skipped because the simulated API server does not store these kinds: 1 ComponentStatus (v1), \
                 2 NodeMetrics (metrics.k8s.io/v1beta1), 1 Ship (sea.io/v1)"
            )
        );
        let names = |objects: &mut dyn Iterator<Item = &Value>| -> Vec<String> {
            objects.map(|object| format!("{} {}", object.kind(), object.full_name())).collect()
        };
        assert_eq!(names(&mut manifests.restored.iter()), ["ConfigMap a/kept"]);
        let created = names(&mut manifests.to_create.iter().map(|given| &given.object));
        assert_eq!(created, ["ConfigMap a/new", "Deploymnet a/new", "Namespace a"]);
    }

    #[test]
    fn a_copy_never_calls_the_backends_of_the_original_cluster() {
        let configuration = |client: Value| {
            let mut object = object(
                "admissionregistration.k8s.io/v1",
                "ValidatingWebhookConfiguration",
                value!({"name": "policy", "uid": "1"}),
            );
            let hook = value!({
                "name": "policy.sea.io", "clientConfig": client, "sideEffects": "None", "admissionReviewVersions": ["v1"],
            });
            object.set(&["webhooks"], value!([hook]));
            object
        };
        let mut service = object("v1", "Service", value!({"name": "away", "namespace": "a", "uid": "2"}));
        service.set(&["spec"], value!({"type": "ExternalName", "externalName": "policy.sea.io"}));
        let answers = |client: Value| {
            let manifests = classified(vec![configuration(client), service.clone()]);
            let copied =
                manifests.restored.iter().find(|object| object.name() == "policy").expect("it is there");
            copied.annotation(ANSWER_ANNOTATION).map(str::to_owned)
        };
        assert_eq!(answers(value!({"url": "https://policy.sea.io/judge"})).as_deref(), Some("allow"));
        let service = |name: &str| value!({"service": {"namespace": "a", "name": name}});
        assert_eq!(answers(service("away")).as_deref(), Some("allow"));
        assert_eq!(answers(service("inside")), None);
        assert_eq!(answers(value!({"url": "https://127.0.0.1:9443/judge"})), None);
        let named = value!({"name": "ships.sea.io", "uid": "3"});
        let definition = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", named)
            .with(&["spec", "conversion", "webhook", "clientConfig", "url"], "https://policy.sea.io/convert");
        let mut manifests = classified(Vec::new());
        manifests.restored = vec![definition];
        manifests.stub_external_webhooks();
        assert_eq!(manifests.restored[0].annotation(ANSWER_ANNOTATION), Some("allow"));
    }

    #[test]
    fn a_node_without_a_kubelet_is_mentioned() {
        let note = |metadata| classified(vec![object("v1", "Node", metadata)]).note();

        assert!(
            note(value!({"name": "n1"})).is_some_and(|text| text.contains("n1, gets no simulated kubelet"))
        );
        assert_eq!(note(value!({"name": "n1", "uid": "1"})), None);
    }

    #[test]
    fn only_loopback_urls_are_local() {
        assert!(
            ["https://localhost/a", "https://127.0.0.2:9443", "https://[::1]:9443/a"]
                .into_iter()
                .all(is_loopback)
        );
        assert!(
            !["https://localhost.sea.io", "https://localhost:1@sea.io/", "nonsense"]
                .into_iter()
                .any(is_loopback)
        );
    }

    #[test]
    fn a_partial_cluster_reports_what_it_lacks() {
        let mut pod = object(
            "v1",
            "Pod",
            value!({
                "name": "p", "namespace": "default", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z",
                "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "uid": "gone"}],
            }),
        );
        pod.set(&["spec", "nodeName"], "n");
        let mut manifests = classified(vec![pod]);
        let restored: Vec<&Value> = manifests.restored.iter().collect();
        assert!(lacks_nodes(&restored) && owners_elsewhere(&restored).contains("gone"));
        manifests.move_to(Time::parse("2026-02-01T00:00:00Z").expect("a time"));
        assert_eq!(manifests.restored[0]["metadata"]["creationTimestamp"], "2026-02-01T00:00:00Z");
    }
}
