//! Manifest validation: each object that never was in a cluster is sent to an API server as a dry-run create.
//!
//! The server runs without admission plugins, so an absent Namespace, ServiceAccount or PriorityClass rejects nothing. Field
//! validation is strict, as in `kubectl apply`.

use apiserver::{AdmissionPlugin, MemoryDriver, Request, Server, ServerOptions, was_stored};
use object::{GroupVersionResource, ObjectExt, Value, value};
use report::{CheckResult, Evidence, Finding, NotGiven, Note, ObjectRef, Outcome, ResourceCount};
use rules::manifests::CHECK;
use schema::{KubernetesVersion, Resource, Schema, Verb, split_api_version};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use view::View;

const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// OpenShift's aggregated APIs and Backstage's catalog look like custom resources, but allow other names.
const GROUPS_WITHOUT_CRDS: [&str; 2] = [".openshift.io", "backstage.io"];

/// The server's messages are truncated to this length, because they may quote a whole pod template.
const MESSAGE_CHARS_MAX: usize = 1_000;

/// The server's placeholder for a Secret's value. The text after it describes the masked value, not the real
/// one.
const REDACTED: &str = "\"<secret contents redacted>\"";

/// Why a manifest is not accepted.
#[derive(Debug, thiserror::Error)]
enum Rejection {
    #[error("no matches for kind {kind:?} in version {api_version:?}")]
    NotServed { kind: String, api_version: String, instead: Vec<String> },
    #[error("the request is larger than the limit of 3 MiB")]
    TooLarge,
    /// The API server's message, redacted and truncated.
    #[error("{message}")]
    Invalid { message: String },
}

/// The result of validating one manifest.
enum Validation {
    Accepted,
    /// It is accepted only by a server on which its alpha or beta API is enabled.
    OffByDefault,
    Rejected(Rejection),
    /// The input has no CRD for its kind.
    NoCrd,
    /// It could not be validated, for this reason.
    Skipped(&'static str),
}

/// Validates manifests, each with its source location, for the cluster of a view. Returns `None` if there are
/// none.
///
/// Objects with a status are ignored. The values of Secrets must already be masked.
pub fn validate_manifests<'a>(
    manifests: impl IntoIterator<Item = (&'a Value, &'a str)>,
    view: &View,
) -> Option<CheckResult> {
    // The API server computes ComponentStatuses, so in a dump they look like manifests.
    let is_manifest = |object: &Value| !was_stored(object) && object.kind() != "ComponentStatus";
    let mut manifests = manifests.into_iter().filter(|(object, _)| is_manifest(object)).peekable();
    manifests.peek()?;

    let mut validator = Validator::new(view);
    let mut findings = Vec::new();
    let mut notes = Vec::new();
    let mut without_crd = BTreeSet::new();
    let mut validated = 0;
    for (object, location) in manifests {
        match validator.validate(object) {
            Validation::NoCrd => _ = without_crd.insert(object.kind().to_owned()),
            Validation::Skipped(reason) => {
                let text = format!("{} was not validated: {reason}", ObjectRef::of(object));
                notes.push(Note::about([ObjectRef::of(object)], text));
            }
            Validation::Accepted => validated += 1,
            Validation::OffByDefault => {
                validated += 1;
                let api = object.api_version();
                let version = validator.version;
                let title = format!("Kubernetes {version} does not serve {api} by default");
                let remedy = format!("check that kubectl api-versions lists {api}");
                findings.push(finding(object, location, Outcome::Warn, title).remedy(remedy));
            }
            Validation::Rejected(rejection) => {
                validated += 1;
                let finding = validator.rejected(object, location, &rejection);
                findings.push(match rejection {
                    Rejection::Invalid { message } => finding.at_rejected_field(message),
                    Rejection::NotServed { .. } => finding.at_field("/apiVersion"),
                    Rejection::TooLarge => finding,
                });
            }
        }
    }

    let unmatched = crate::references::unmatched_selectors(view, &|object| !was_stored(object));
    findings.extend(unmatched.findings);

    // A manifest may be in the input twice.
    let mut identities = BTreeSet::new();
    findings.retain(|finding| identities.insert((finding.object.clone(), finding.title.clone())));

    let not_given = (!without_crd.is_empty()).then(|| NotGiven::new(CRDS, without_crd));
    let is_partial = not_given.is_some() || view.unread().iter().any(|unread| unread.is_not_given);
    let mut result = CheckResult::new(CHECK.name, CHECK.layer.as_str(), CHECK.description)
        .with_stages(CHECK.stages.iter().map(|stage| stage.as_str()))
        .with_looked_at([ResourceCount::new("manifests", validated).judged()])
        .with_not_given(is_partial, not_given)
        .with_notes(notes)
        .with_findings(findings);
    result.gaps = unmatched.gaps;

    Some(if validated == 0 {
        result.with_skipped("none of the manifests could be validated")
    } else {
        result
    })
}

/// Returns for each manifest why an API server with the CRDs of a view would not create it.
pub(crate) fn rejections(view: &View, manifests: &[Value]) -> Vec<Option<String>> {
    let mut validator = Validator::new(view);
    let rejection = |manifest| match validator.validate(manifest) {
        Validation::Rejected(rejection) => Some(rejection.to_string()),
        _ => None,
    };
    manifests.iter().map(rejection).collect()
}

fn finding(object: &Value, location: &str, outcome: Outcome, title: String) -> Finding {
    let rule = CHECK.rule(rules::codes::MANIFEST_INVALID.as_str()).expect("a rule of the check");
    let mut named = ObjectRef::of(object);
    if named.name.is_empty() {
        object["metadata"]["generateName"].str().clone_into(&mut named.name);
    }
    let mut finding = Finding::new(rule.code, outcome, named, title)
        .because(rule.why)
        .evidence(Evidence::new("", location));
    finding.stages = CHECK.stages.iter().map(|stage| stage.as_str().to_owned()).collect();
    finding
}

/// An API server without admission and without the objects of the cluster.
struct Validator<'a> {
    view: &'a View,
    /// The version of the cluster, or the latest one.
    version: KubernetesVersion,
    server: Server,
    driver: MemoryDriver,
    /// The CRDs that a manifest needed, by name, and whether the server accepted them.
    installed: BTreeMap<&'a str, bool>,
}

impl<'a> Validator<'a> {
    fn new(view: &'a View) -> Self {
        let version = rules::release_of(view).unwrap_or(KubernetesVersion::LATEST);
        let driver = MemoryDriver::new(view.now());
        Self { view, version, server: server(version), driver, installed: BTreeMap::new() }
    }

    fn validate(&mut self, object: &Value) -> Validation {
        if !object["sops"].is_null() {
            return Validation::Skipped("the manifest is encrypted with SOPS");
        }
        let (group, version) = split_api_version(object.api_version());
        let schema = self.server.schema();
        if let Some(resource) = schema.resource_for_kind(group, version, object.kind()) {
            if !resource.verbs.contains(Verb::Create) || !resource.verbs.contains(Verb::List) {
                return Validation::Skipped("the API server does not store objects of this kind");
            }
            return match self.create_built_in(&self.server, resource, object) {
                Ok(()) if schema.served_by_default(group, version) => Validation::Accepted,
                Ok(()) => Validation::OffByDefault,
                Err(rejection) => Validation::Rejected(rejection),
            };
        }
        let defines =
            |crd: &&Value| crd["spec"]["group"] == group && crd["spec"]["names"]["kind"] == object.kind();
        if let Some(crd) = self.view.list(CRDS).find(defines) {
            return self.validate_custom(crd, object);
        }
        let of_kind = schema.resources_by_default().filter(|resource| *resource.kind == *object.kind());
        let instead: Vec<String> = of_kind.map(Resource::api_version).collect();
        if instead.is_empty() && schema.type_for_kind(group, version, object.kind()).is_some() {
            Validation::Skipped("the API server does not store objects of this kind")
        } else if !is_meant_as_built_in(group, object.kind()) {
            self.validate_metadata(group, object).map_or_else(Validation::Rejected, |()| Validation::NoCrd)
        } else if self.has_version() && rules::release_of(self.view).is_none() {
            Validation::Skipped("the API versions of the cluster's Kubernetes version are not known")
        } else {
            Validation::Rejected(not_served(object, instead))
        }
    }

    /// Validates the part of a custom resource that no CRD can change. It has the same rules as in a ConfigMap.
    fn validate_metadata(&self, group: &str, object: &Value) -> Result<(), Rejection> {
        let is_aggregated =
            |service: &Value| service["spec"]["group"] == group && !service["spec"]["service"].is_null();
        let has_other_rules = !group.contains('.')
            || GROUPS_WITHOUT_CRDS.iter().any(|suffix| group.ends_with(suffix))
            || object.annotation("config.kubernetes.io/local-config").is_some();
        if has_other_rules {
            return Ok(());
        }

        let mut config_map = value!({"apiVersion": "v1", "kind": "ConfigMap"});
        for (field, value) in object["metadata"].entries() {
            if ["name", "generateName", "namespace", "labels", "annotations"].contains(&field.as_str()) {
                config_map.set(&["metadata", field.as_str()], value.clone());
            }
        }

        match self.create(&self.server, &GroupVersionResource::new("", "v1", "configmaps"), true, config_map)
        {
            Err(_) if self.view.list("apiservices.apiregistration.k8s.io").any(is_aggregated) => Ok(()),
            Err(Rejection::Invalid { message }) => {
                let reason = message.split_once(": ").map_or(message.as_str(), |(_, reason)| reason);
                let message = format!("{}.{group} {:?} is invalid: {reason}", object.kind(), object.name());
                Err(Rejection::Invalid { message })
            }
            other => other,
        }
    }

    fn validate_custom(&mut self, crd: &'a Value, object: &Value) -> Validation {
        let install = || {
            let crds = GroupVersionResource::new("apiextensions.k8s.io", "v1", "customresourcedefinitions");
            let mut spec = crd["spec"].clone();
            // No conversion webhook runs here.
            spec.remove(&["conversion"]);
            let metadata =
                value!({"name": crd.name(), "annotations": crd["metadata"]["annotations"].clone()});
            let request = Request::create(&crds, value!({"metadata": metadata, "spec": spec}));
            self.driver.handle(&self.server, request).is_success()
        };
        if !*self.installed.entry(crd.name()).or_insert_with(install) {
            return Validation::Skipped("its CRD is not a valid apiextensions.k8s.io/v1 object");
        }
        let (group, version) = split_api_version(object.api_version());
        let spec = &crd["spec"];
        let served =
            || spec["versions"].items().iter().filter(|of| of["served"].bool()).map(|of| of["name"].str());
        if !served().any(|served| served == version) {
            let instead = served().map(|served| schema::api_version(group, served)).collect();
            return Validation::Rejected(not_served(object, instead));
        }
        let resource = GroupVersionResource::new(group, version, spec["names"]["plural"].str());
        let created = self.create(&self.server, &resource, spec["scope"] == "Namespaced", object.clone());
        created.map_or_else(Validation::Rejected, |()| Validation::Accepted)
    }

    fn create_built_in(&self, server: &Server, resource: &Resource, object: &Value) -> Result<(), Rejection> {
        let mut object = object.clone();
        if &*resource.plural == "services" {
            ignore_service_network(&mut object);
        }
        self.create(server, &resource.group_version_resource(), resource.namespaced, object)
    }

    fn create(
        &self,
        server: &Server,
        resource: &GroupVersionResource,
        is_namespaced: bool,
        mut object: Value,
    ) -> Result<(), Rejection> {
        if !has_few_nodes(&object, &mut { REQUEST_NODES_MAX }) {
            return Err(Rejection::TooLarge);
        }
        if !is_namespaced {
            object.remove(&["metadata", "namespace"]);
        } else if object["metadata"]["namespace"].is_empty() {
            object.set(&["metadata", "namespace"], "default");
        }
        let request = Request::create(resource, object).with(|options| {
            options.dry_run = vec!["All".into()];
            options.field_validation = "Strict".into();
        });
        let response = self.driver.handle(server, request);
        // A CRD that was installed for an earlier manifest exists already, which is checked after validation.
        if response.is_success() || response.reason() == "AlreadyExists" {
            return Ok(());
        }
        let message = response.value()["message"].str();
        let message = match message.split_once(REDACTED) {
            Some((before, _)) => format!("{before}{REDACTED}: not valid JSON"),
            None => redact::free_text(message),
        };
        let message = match message.char_indices().nth(MESSAGE_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &message[..end]),
            None => message,
        };
        Err(Rejection::Invalid { message })
    }

    /// Returns whether the input reports the cluster's Kubernetes version.
    fn has_version(&self) -> bool {
        let has_version = |node: &Value| !node["status"]["nodeInfo"]["kubeletVersion"].is_empty();
        self.view.kubernetes_version().is_some() || self.view.list("nodes").any(has_version)
    }

    /// Finds the newest older version that accepts a built-in object, if the version of the cluster is not known.
    fn accepted_earlier(&self, object: &Value) -> Option<KubernetesVersion> {
        let (group, api) = split_api_version(object.api_version());
        let accepts = |version: &KubernetesVersion| {
            let resource = Schema::for_version(*version).resource_for_kind(group, api, object.kind());
            resource.is_some_and(|resource| self.create_built_in(&server(*version), resource, object).is_ok())
        };
        let older =
            KubernetesVersion::SUPPORTED.iter().copied().rev().filter(|version| *version < self.version);
        older.filter(|_| rules::release_of(self.view).is_none()).find(accepts)
    }

    fn rejected(&self, object: &Value, location: &str, rejection: &Rejection) -> Finding {
        let version = self.version;
        let title = format!("the API server of Kubernetes {version} would reject this manifest: {rejection}");
        match rejection {
            Rejection::NotServed { instead, .. } => {
                let remedy = match instead.first() {
                    Some(instead) => format!("use apiVersion {instead} in {location}"),
                    None => format!("check apiVersion and kind in {location} against kubectl api-resources"),
                };
                finding(object, location, Outcome::Fail, title).remedy(remedy)
            }
            Rejection::TooLarge | Rejection::Invalid { .. } => match self.accepted_earlier(object) {
                Some(older) => finding(object, location, Outcome::Warn, title)
                    .remedy(format!("correct {location} before you use it with a version after {older}")),
                None => finding(object, location, Outcome::Fail, title).remedy(format!("correct {location}")),
            },
        }
    }
}

/// Creates a server without admission plugins that also serves the APIs that are off by default.
fn server(version: KubernetesVersion) -> Server {
    let without_plugins = AdmissionPlugin::ALL.into_iter().collect();
    let server =
        Server::new(version).with_options(ServerOptions { without_plugins, ..ServerOptions::for_models() });
    server
        .schema()
        .group_versions()
        .fold(server.clone(), |server, (group, api, _)| server.serving(group, api))
}

fn not_served(object: &Value, instead: Vec<String>) -> Rejection {
    Rejection::NotServed {
        kind: object.kind().to_owned(),
        api_version: object.api_version().to_owned(),
        instead,
    }
}

/// Distinguishes a removed or misspelt built-in API from a custom resource whose CRD is not in the input.
fn is_meant_as_built_in(group: &str, kind: &str) -> bool {
    let schema = Schema::for_version(KubernetesVersion::OLDEST);
    if group == "extensions" || schema.group_versions().any(|(built_in, ..)| built_in == group) {
        return true;
    }
    // The group of a CRD contains a dot. Other projects reuse kinds such as Service and Ingress, in groups of their own.
    schema.resources_by_default().filter(|resource| *resource.kind == *kind).any(|resource| {
        let is_similar = document::nearest(group, &[&resource.group]).is_some();
        let is_kubernetes = [".k8", "kubernetes"].iter().any(|part| group.contains(part));
        !group.contains('.') || group.ends_with(".k8s.io") || is_similar && is_kubernetes
    })
}

/// Removes the valid settings of a Service that depend on the cluster's service CIDRs, which are unknown.
fn ignore_service_network(service: &mut Value) {
    if service["spec"]["type"] == "ExternalName" {
        return;
    }
    let is_address = |value: &Value| value.str().parse::<IpAddr>().is_ok();
    let is_family = |value: &Value| matches!(value.str(), "IPv4" | "IPv6");
    let spec = service["spec"].clone();
    let all = |field: &str, is_valid: &dyn Fn(&Value) -> bool| {
        spec[field].as_list().is_some_and(|list| list.iter().all(is_valid))
    };
    let removed = [
        ("clusterIP", is_address(&spec["clusterIP"])),
        ("clusterIPs", all("clusterIPs", &is_address)),
        ("ipFamilies", all("ipFamilies", &is_family)),
        ("ipFamilyPolicy", spec["ipFamilyPolicy"] == "RequireDualStack"),
    ];
    for (field, _) in removed.into_iter().filter(|(_, is_removed)| *is_removed) {
        service.remove(&["spec", field]);
    }
}

/// The API server takes 3 MiB (`MaxRequestBodyBytes` in `k8s.io/apiserver`), and each node takes at least two bytes of JSON.
const REQUEST_NODES_MAX: usize = (3 << 20) / 2;

/// Returns whether a tree has at most `left` nodes. YAML aliases can make a huge tree of a few lines.
fn has_few_nodes(value: &Value, left: &mut usize) -> bool {
    let Some(rest) = left.checked_sub(1) else { return false };
    *left = rest;
    value
        .items()
        .iter()
        .chain(value.entries().map(|(_, field)| field))
        .all(|below| has_few_nodes(below, left))
}
