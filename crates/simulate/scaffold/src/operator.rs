//! Translates an operator's Deployment into a scenario component and the objects that it needs.

use crate::error::ScaffoldError;
use crate::inputs::Options;
use crate::{manifests, samples};
use base64ct::{Base64, Encoding};
use controlplane::Component;
use object::{CollectMap, ObjectExt, Value, value};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const CRD_KIND: &str = "CustomResourceDefinition";
/// The kinds that are copied into the scenario, namespaced and cluster-scoped.
const NAMESPACED: [&str; 6] = ["ServiceAccount", "Role", "RoleBinding", "ConfigMap", "Secret", "Service"];
const CLUSTER_SCOPED: [&str; 8] = [
    "Namespace",
    CRD_KIND,
    "ClusterRole",
    "ClusterRoleBinding",
    "PriorityClass",
    "StorageClass",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];
/// The maximum length of a process name, leaving room for a replica suffix.
const NAME_BYTES_MAX: usize = 60;
const EXAMPLE_IMAGE: &str = "registry.example/operator:1";

pub(crate) struct Operator<'a> {
    manifests: &'a [Value],
    /// Null if the manifests contain no Deployment, as are `template` and `container`.
    deployment: &'a Value,
    template: &'a Value,
    container: &'a Value,
    namespace: &'a str,
    /// The operator's ServiceAccount, if the manifests contain it.
    account: Option<&'a Value>,
    /// The component name in the scenario.
    pub(crate) name: String,
}

/// Returns the default container. Containers without an image belong to patches and are ignored.
pub(crate) fn main_container(deployment: &Value) -> Option<&Value> {
    let template = &deployment["spec"]["template"];
    let default = template.annotation("kubectl.kubernetes.io/default-container").unwrap_or("manager");
    let containers = template["spec"]["containers"].items().iter().filter(|it| !it["image"].is_null());
    containers.min_by_key(|it| (it["name"] != *default, it["name"] == "kube-rbac-proxy"))
}

/// Returns the Service references of a webhook configuration or a CRD; null for a webhook with a URL.
fn webhook_services(object: &Value) -> impl Iterator<Item = &Value> {
    let hooks = object["webhooks"].items().iter().chain(object["spec"]["conversion"].get("webhook"));
    hooks.map(|hook| &hook["clientConfig"]["service"])
}

/// Returns whether the subject of a binding has the name of a ServiceAccount.
fn is_subject(subject: &Value, account: Option<&Value>) -> bool {
    subject["kind"] == "ServiceAccount" && account.is_some_and(|account| subject["name"] == *account.name())
}

/// Returns whether an RBAC rule allows one of the verbs on a CRD's resource, or on a subresource such as `/status`.
pub(crate) fn allows(rule: &Value, verbs: &[&str], crd: &Value, subresource: &str) -> bool {
    let has = |list: &str, wanted: &str| rule[list].items().iter().any(|it| *it == wanted || *it == "*");
    let resource = format!("{}{subresource}", crd["spec"]["names"]["plural"].str());
    has("apiGroups", crd["spec"]["group"].str())
        && has("resources", &resource)
        && verbs.iter().any(|it| has("verbs", it))
}

impl<'a> Operator<'a> {
    /// Finds the Deployment that the options name, or else the only one that may update the status of a custom resource.
    /// Manifests without a Deployment give an operator too.
    pub(crate) fn find(manifests: &'a [Value], options: &'a Options) -> Result<Self, ScaffoldError> {
        let workloads = manifests.iter().filter(|it| matches!(it.kind(), "Deployment" | "StatefulSet"));
        let new = |deployment| Self::new(manifests, deployment, options.namespace.as_deref());
        let mut found: Vec<_> = workloads.filter(|it| main_container(it).is_some()).map(new).collect();
        found.dedup_by(|one, other| one.deployment.name() == other.deployment.name());
        let path = options.manifests.clone();
        let names: Vec<_> = found.iter().map(|it| it.deployment.name().to_owned()).collect();
        if let Some(name) = options.deployment.clone() {
            let named = found.into_iter().find(|it| it.deployment.name() == name);
            return named.ok_or(ScaffoldError::NoDeployment { path, name, names });
        }
        if names.len() > 1 {
            let crds = || manifests.iter().filter(|it| it.kind() == CRD_KIND);
            let reconciles =
                |rule: &&Value| crds().any(|crd| allows(rule, &["update", "patch"], crd, "/status"));
            found.retain(|it| it.rules().iter().any(reconciles));
            if found.len() != 1 {
                return Err(ScaffoldError::AmbiguousDeployment { path, names });
            }
        }
        Ok(found.pop().unwrap_or_else(|| new(&Value::Null)))
    }

    fn new(manifests: &'a [Value], deployment: &'a Value, namespace: Option<&'a str>) -> Self {
        let container = main_container(deployment).unwrap_or(&Value::Null);
        // Kubebuilder names every operator controller-manager, which in a scenario means the Kubernetes
        // component.
        let own = deployment.name().trim_end_matches("-controller-manager");
        let is_taken = own.is_empty()
            || own == "user"
            || own == "etcd"
            || Component::of(&format!("kube-{own}")).or(Component::of(own)).is_some();
        let name = if is_taken || own.len() > NAME_BYTES_MAX { "operator" } else { own }.to_owned();
        let template = &deployment["spec"]["template"];
        let accounts: Vec<_> = manifests.iter().filter(|it| it.kind() == "ServiceAccount").collect();
        let wanted =
            template["spec"].get("serviceAccountName").unwrap_or(&template["spec"]["serviceAccount"]);
        let account = match accounts[..] {
            [only] if deployment.is_null() => Some(only),
            _ => accounts.into_iter().find(|it| it.name() == wanted.str()),
        };
        // Manifests without namespaces still name one in their ClusterRoleBindings.
        let subjects = manifests.iter().flat_map(|it| it["subjects"].items());
        let bound = subjects.filter(|it| is_subject(it, account)).map(|it| it["namespace"].str());
        let bound = bound.filter(|placeholder| object::names::dns1123_label_errors(placeholder).is_empty());
        let given = [deployment.namespace(), account.map_or("", ObjectExt::namespace)].into_iter();
        let mut namespaces = given.chain(namespace).chain(bound);
        let namespace = namespaces.find(|it| !it.is_empty()).unwrap_or("default");
        Self { manifests, deployment, template, container, namespace, account, name }
    }

    /// Returns the bindings of the operator's ServiceAccount.
    fn bindings(&self) -> impl Iterator<Item = &'a Value> {
        self.manifests
            .iter()
            .filter(|it| it["subjects"].items().iter().any(|it| is_subject(it, self.account)))
    }

    /// Returns the RBAC rules of the operator's ServiceAccount.
    pub(crate) fn rules(&self) -> Vec<&'a Value> {
        let roles =
            self.bindings().filter_map(|it| self.named(it["roleRef"]["kind"].str(), &it["roleRef"]["name"]));
        roles.flat_map(|role| role["rules"].items()).collect()
    }

    /// Returns whether it may change Deployments but not create them, and so acts on those of its users.
    pub(crate) fn acts_on_deployments(&self) -> bool {
        let deployments = value!({"spec": {"group": "apps", "names": {"plural": "deployments"}}});
        let may = |verbs: &[&str]| self.rules().iter().any(|rule| allows(rule, verbs, &deployments, ""));

        may(&["update", "patch"]) && !may(&["create"])
    }

    /// Returns the namespace of the operator's RoleBindings, if it has no permissions in other namespaces.
    pub(crate) fn only_namespace(&self) -> Option<&'a str> {
        let namespace = |binding: &'a Value| {
            Some(binding.namespace()).filter(|it| !it.is_empty()).unwrap_or(self.namespace)
        };
        let first = namespace(self.bindings().next()?);
        self.bindings().all(|it| it.kind() == "RoleBinding" && namespace(it) == first).then_some(first)
    }

    /// Returns its own namespace, and those in which it has a RoleBinding.
    pub(crate) fn namespaces(&self) -> BTreeSet<&'a str> {
        let bound = self.bindings().filter(|it| it.kind() == "RoleBinding").map(ObjectExt::namespace);
        bound.chain([self.namespace]).filter(|it| !it.is_empty() && *it != "kube-system").collect()
    }

    /// Returns the process name of each replica.
    pub(crate) fn processes(&self) -> Vec<String> {
        match self.deployment["spec"]["replicas"].int().min(scenario::REPLICAS_MAX.into()) {
            ..=1 => vec![self.name.clone()],
            replicas => (0..replicas).map(|number| format!("{}-{number}", self.name)).collect(),
        }
    }

    /// Returns its entry under `components`.
    pub(crate) fn component(&self, program: &str, notes: &mut Vec<String>) -> Value {
        // At time 0 the API server is still starting, and would refuse the operator's first request.
        let mut component = value!({"program": program, "startAt": "1s"});
        if self.deployment.is_null() {
            notes.push(
                "the manifests contain no Deployment, so the operator runs without arguments and environment variables"
                    .to_owned(),
            );
        }
        component.set_or_omit(&["args"], self.arguments(notes));
        if let replicas @ 2.. = self.processes().len() {
            component.set(&["replicas"], replicas as i64);
        }
        match self.account {
            Some(account) => component.set(&["account"], format!("{}/{}", self.namespace, account.name())),
            None => notes.push(
                "the operator's ServiceAccount is not in the manifests, so it runs without RBAC restrictions"
                    .to_owned(),
            ),
        }
        if let Some(service) = self.service() {
            component.set(&["service"], format!("{}/{}", service["namespace"].str(), service["name"].str()));
        }
        for (name, text) in self.environment(notes) {
            component.set(&["env", &name], text);
        }
        for mount in self.container["volumeMounts"].items() {
            self.mount(mount, &mut component, notes);
        }
        component
    }

    /// Returns its arguments, except the options that name a file which an init container would have supplied.
    fn arguments(&self, notes: &mut Vec<String>) -> Vec<Value> {
        let mut words: Vec<Value> = self.container["command"]
            .items()
            .iter()
            .skip(1)
            .chain(self.container["args"].items())
            .cloned()
            .collect();

        let pod = &self.template["spec"];
        for mount in self.container["volumeMounts"].items() {
            let is_mounted = |it: &Value| it["name"] == mount["name"];
            let is_empty = pod["volumes"]
                .items()
                .iter()
                .any(|volume| is_mounted(volume) && volume.get("emptyDir").is_some());
            let writer = pod["initContainers"]
                .items()
                .iter()
                .find(|it| it["volumeMounts"].items().iter().any(is_mounted));
            let Some(writer) = writer.filter(|_| is_empty) else { continue };

            let directory = mount["mountPath"].str().trim_end_matches('/');
            let needs_file =
                |word: &Value| word.str().starts_with('-') && word.str().contains(&format!("={directory}/"));
            let dropped: String = words
                .extract_if(.., |word| needs_file(word))
                .map(|word| format!(", and {} is left out", word.str()))
                .collect();
            notes.push(format!(
                "init container {} does not run, so {directory} is empty{dropped}; if the operator needs a file there, add it under `files` in the scenario",
                writer["name"].str()
            ));
        }
        words
    }

    /// Returns the objects that the operator needs, and the `included` ones. Operators often look up their own Pod and
    /// Deployment, so these exist too.
    pub(crate) fn objects(&self, included: &[Value], notes: &mut Vec<String>) -> Vec<Value> {
        let mut objects = Vec::new();
        let mut known = BTreeSet::new();
        let own = self.service().map(|service| &service["name"]);
        let of_kind = |kind| self.manifests.iter().filter(move |object| object.kind() == kind);
        let needed = CLUSTER_SCOPED.into_iter().chain(NAMESPACED).flat_map(of_kind);
        for object in needed.chain(included.iter().filter(|it| *it != self.deployment)) {
            let mut object = self.placed(object);
            let kind = object.kind().to_owned();
            if known.insert((kind.clone(), object.full_name())) {
                if webhook_services(&object).any(|service| Some(&service["name"]) != own) {
                    notes.push(format!(
                        "the webhooks of {kind} {} are not called, because the operator does not serve them",
                        object.name()
                    ));
                    object.set(&["metadata", "annotations", apiserver::ANSWER_ANNOTATION], "allow");
                }
                objects.push(object);
            }
        }
        if self.deployment.is_null() {
            return objects;
        }
        let placed = |object: Value| object.with(&["metadata", "namespace"], self.namespace);
        objects.push(placed(self.deployment.clone().with(&["spec", "replicas"], 0)));

        // Some operators give their own image to the pods that they create, which a placeholder would keep from starting.
        let image = &self.container["image"];
        let image = if samples::placeholder(image).is_some() { &Value::from(EXAMPLE_IMAGE) } else { image };
        let mut container = value!({"name": &self.container["name"], "image": image});
        container.set_or_omit(&["ports"], &self.container["ports"]);
        container.set_or_omit(&["securityContext"], &self.container["securityContext"]);
        let mut spec = value!({"containers": [container]});
        spec.set_or_omit(&["securityContext"], &self.template["spec"]["securityContext"]);
        objects.extend(self.processes().into_iter().map(|name| {
            let metadata = value!({"name": name, "labels": self.template.labels()});
            placed(value!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": &spec}))
        }));
        objects
    }

    /// Puts an object without a namespace into the operator's namespace, and makes bindings follow their ServiceAccounts.
    fn placed(&self, object: &Value) -> Value {
        let mut placed = object.clone();
        if !manifests::is_namespaced(object, self.manifests) {
            placed.remove(&["metadata", "namespace"]);
        } else if object.namespace().is_empty() {
            placed.set(&["metadata", "namespace"], self.namespace);
        }
        let subjects = object["subjects"].items().iter().map(|subject| {
            let account = self
                .named("ServiceAccount", &subject["name"])
                .filter(|_| subject["kind"] == "ServiceAccount");
            match account.map(ObjectExt::namespace) {
                Some("") => subject.clone().with(&["namespace"], self.namespace),
                Some(namespace) if subject["namespace"].is_empty() => {
                    subject.clone().with(&["namespace"], namespace)
                }
                _ => subject.clone(),
            }
        });
        if !object["subjects"].is_empty() {
            placed.set(&["subjects"], subjects.collect::<Value>());
        }
        placed
    }

    fn named(&self, kind: &str, name: &Value) -> Option<&'a Value> {
        self.manifests.iter().find(|object| object.kind() == kind && object["metadata"]["name"] == *name)
    }

    /// Returns the reference by which webhooks reach its Service.
    fn service(&self) -> Option<&'a Value> {
        let selects = |service: &Value| {
            service["spec"]["selector"]
                .entries()
                .all(|(key, value)| self.template.labels()[key.as_str()] == *value)
        };
        self.manifests
            .iter()
            .flat_map(webhook_services)
            .find(|it| self.named("Service", &it["name"]).is_some_and(selects))
    }

    /// Returns the decoded data of a ConfigMap or Secret in the manifests.
    fn data(&self, kind: &str, name: &Value) -> BTreeMap<String, String> {
        let object = self.named(kind, name).unwrap_or(&Value::Null);
        let (encoded, plain) = if kind == "Secret" { ("data", "stringData") } else { ("binaryData", "data") };
        let decoded = |text: &Value| String::from_utf8(Base64::decode_vec(text.str()).ok()?).ok();
        let encoded = object[encoded].entries().filter_map(|(key, text)| Some((key, decoded(text)?)));
        let plain = object[plain].entries().map(|(key, text)| (key, text.str().to_owned()));
        encoded.chain(plain).map(|(key, text)| (key.as_str().to_owned(), text)).collect_map()
    }

    fn environment(&self, notes: &mut Vec<String>) -> BTreeMap<String, String> {
        let mut environment = BTreeMap::new();
        for from in self.container["envFrom"].items() {
            let all = self.data("ConfigMap", &from["configMapRef"]["name"]).into_iter();
            let all = all.chain(self.data("Secret", &from["secretRef"]["name"]));
            environment.extend(all.map(|(name, text)| (format!("{}{name}", from["prefix"].str()), text)));
        }
        for variable in self.container["env"].items() {
            let name = variable["name"].str();
            let from = &variable["valueFrom"];
            let keyed =
                |kind, field: &str| self.data(kind, &from[field]["name"]).remove(from[field]["key"].str());
            let text = match from["fieldRef"]["fieldPath"].str() {
                _ if from.is_null() => Some(variable["value"].str().to_owned()),
                "" => keyed("ConfigMap", "configMapKeyRef").or_else(|| keyed("Secret", "secretKeyRef")),
                path => self.field(path).map(str::to_owned),
            };
            match text {
                Some(text) => drop(environment.insert(name.to_owned(), text)),
                None => notes.push(format!(
                    "the manifests have no value for environment variable {name}; if the operator needs it, set it under `env` in the scenario"
                )),
            }
        }
        environment
    }

    /// Resolves a downward API field path.
    fn field(&self, path: &str) -> Option<&str> {
        match path {
            "metadata.namespace" => Some(self.namespace),
            "metadata.name" => Some("$(HOSTNAME)"),
            "spec.serviceAccountName" => self.template["spec"]["serviceAccountName"].as_str(),
            "status.podIP" => Some("127.0.0.1"),
            _ => {
                let (map, key) = path.strip_prefix("metadata.")?.strip_suffix("']")?.split_once("['")?;
                Some(self.template["metadata"][map][key].str())
            }
        }
    }

    /// Adds the files of a volume. A Secret without values is assumed to be a certificate that is issued
    /// later.
    fn mount(&self, mount: &Value, component: &mut Value, notes: &mut Vec<String>) {
        let path = mount["mountPath"].str().trim_end_matches('/');
        let volume =
            self.template["spec"]["volumes"].items().iter().find(|volume| volume["name"] == mount["name"]);
        let volume = volume.unwrap_or(&Value::Null);
        let (source, mut files) = match volume.get("secret") {
            Some(secret) => (secret, self.data("Secret", &secret["secretName"])),
            None => (&volume["configMap"], self.data("ConfigMap", &volume["configMap"]["name"])),
        };
        if files.values().all(String::is_empty) {
            match (volume.get("secret"), volume.get("emptyDir")) {
                (Some(_), _) => component.push(&["certificates"], path),
                (_, Some(_)) => component.push(&["folders"], path),
                _ => notes.push(format!(
                    "the manifests have no content for the volume at {path}; if the operator needs it, add it under `files` in the scenario"
                )),
            }
            return;
        }
        if !source["items"].is_empty() {
            let moved =
                |item: &Value| Some((item["path"].str().to_owned(), files.get(item["key"].str())?.clone()));
            files = source["items"].items().iter().filter_map(moved).collect();
        }
        for (name, text) in files {
            match mount["subPath"].str() {
                "" => component.set(&["files", &format!("{path}/{name}")], text),
                only if only == name => component.set(&["files", path], text),
                _ => {}
            }
        }
    }
}
