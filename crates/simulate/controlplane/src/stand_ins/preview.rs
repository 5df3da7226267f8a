//! What the API servers and kubelets of a copy would do with an object, without running the copy.

use super::StandIns;
use crate::behaviour::{Behaviour, Behaviours, ExitBehaviour};
use crate::kinds::{DEPLOYMENTS, PODS, REPLICASETS, group_resource};
use crate::kubelet::{PULL_MAX, name_error};
use crate::service_account;
use apiserver::{AdmissionPlugin, MemoryDriver, Request, Server, ServerOptions};
use object::{ObjectExt, Time, Value, value};
use schema::KubernetesVersion;
use std::sync::Arc;
use std::time::Duration;
use store::{Indexes, Limits, Snapshot, Store};
use view::PodSpec;

const BINDINGS: &str = "validatingadmissionpolicybindings.admissionregistration.k8s.io";
const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// Answers for a copy in several versions of Kubernetes. It calls no webhook and applies no mutating policy.
pub struct Preview {
    /// The version that stored the objects.
    version: KubernetesVersion,
    servers: Vec<Server>,
    driver: MemoryDriver,
    has_policies: bool,
    behaviours: Behaviours,
    stand_ins: Arc<StandIns>,
    now: Time,
}

impl Preview {
    pub fn new(
        stored: &Snapshot,
        stand_ins: Arc<StandIns>,
        version: KubernetesVersion,
        versions: &[KubernetesVersion],
        now: Time,
    ) -> Self {
        let options = ServerOptions {
            assumes_service_accounts: stand_ins.assumes_service_accounts,
            without_plugins: [
                AdmissionPlugin::MutatingAdmissionPolicy,
                AdmissionPlugin::MutatingAdmissionWebhook,
                AdmissionPlugin::ValidatingAdmissionWebhook,
            ]
            .into(),
            ..ServerOptions::for_models()
        };
        let store =
            Store::from_snapshot(for_admission(stored, &stand_ins), Indexes::kubernetes(), Limits::default());

        Self {
            version,
            servers: versions.iter().map(|it| Server::new(*it).with_options(options.clone())).collect(),
            driver: MemoryDriver::over(store, now),
            has_policies: stored.count(BINDINGS) > 0,
            behaviours: stand_ins.behaviours(stored),
            stand_ins,
            now,
        }
    }

    pub fn has_policies(&self) -> bool {
        self.has_policies
    }

    /// Returns a new pod of a ReplicaSet as each version stores it, or `None` if one rejects it.
    pub fn create_pod(&self, pod: &Value) -> Option<Vec<Value>> {
        let create =
            |server| self.dry_run(server, "replicaset-controller", Request::create(&PODS, pod.clone()));
        self.servers.iter().map(create).collect()
    }

    /// Returns whether the policies let the controller annotate a Deployment or its ReplicaSet.
    pub fn admits_update(&self, object: &Value) -> bool {
        if !self.has_policies {
            return true;
        }

        let resource = if object.kind() == "Deployment" { &*DEPLOYMENTS } else { &*REPLICASETS };
        let annotated =
            object.clone().with(&["metadata", "annotations", "deployment.kubernetes.io/revision"], "0");
        self.servers.iter().all(|server| {
            self.dry_run(server, "deployment-controller", Request::update(resource, annotated.clone()))
                .is_some()
        })
    }

    /// Returns whether a stored object keeps its fields and its pod template in every version, and in a rollback.
    pub fn survives_conversion(&self, object: &Value) -> bool {
        self.servers.iter().filter(|server| server.version() != self.version).all(|server| {
            let Ok(converted) = server.restored_after(object.clone(), &Value::Null, self.now) else {
                return false;
            };

            converted == *object
                || converted["spec"]["template"] == object["spec"]["template"]
                    && self.knows_fields(object)
                    && self.knows_fields(&converted)
        })
    }

    /// Returns whether every version knows the fields of an object, apart from the status, which controllers write again.
    pub fn knows_fields(&self, object: &Value) -> bool {
        let mut unknown = self.servers.iter().flat_map(|server| server.unknown_fields(object));
        unknown.all(|field| field.starts_with("status"))
    }

    /// Returns how long a new pod may need for its images and init containers, or `None` unless it then runs and is Ready.
    pub fn preparation_time(&self, pod: &Value) -> Option<Duration> {
        let spec = PodSpec::of_pod(pod);
        let init = spec.init_containers().iter().map(|container| (container, true));
        let mut time = Duration::ZERO;

        for (container, is_init) in init.chain(spec.containers().iter().map(|container| (container, false))) {
            let image = container["image"].str();
            if !self.stand_ins.has_started_image(image) && name_error(image).is_some() {
                return None;
            }

            let mut behaviour = self.behaviours.of(pod, container, is_init);
            if is_init && container["restartPolicy"] != "Always" {
                let ExitBehaviour::Exits { after, code: 0 } = behaviour.course else { return None };
                time = time.saturating_add(after.max);
                behaviour.course = ExitBehaviour::Forever;
            } else if is_init {
                let delay_s = container["readinessProbe"]["initialDelaySeconds"].int().unsigned_abs();
                time = time.saturating_add(Duration::from_secs(delay_s));
            }

            if behaviour != Behaviour::default() {
                return None;
            }
            time = time.saturating_add(PULL_MAX);
        }
        Some(time)
    }

    fn dry_run(&self, server: &Server, controller: &str, request: Request) -> Option<Value> {
        let mut request = request.with(|options| options.dry_run = vec!["All".into()]);
        if self.has_policies {
            request.user = service_account("kube-system", controller).authenticated();
        }

        let response = self.driver.handle(server, request);
        response.is_success().then(|| response.value().clone())
    }
}

/// Returns the objects that admission would see in a running copy.
fn for_admission(stored: &Snapshot, stand_ins: &StandIns) -> Snapshot {
    let mut state = stored.clone();

    // The driver would examine every CRD after every request.
    for definition in stored.list(DEFINITIONS, None) {
        state.remove(DEFINITIONS, "", definition.name());
    }
    for binding in stored.list(BINDINGS, None).filter(|binding| stand_ins.skips_binding(binding, true)) {
        state.remove(BINDINGS, "", binding.name());
    }

    let accounts = group_resource("serviceaccounts");
    let indexes = Indexes::kubernetes();
    for namespace in stored.list("namespaces", None).map(ObjectExt::name) {
        if !stand_ins.assumes_service_accounts && stored.get(&accounts, namespace, "default").is_none() {
            let metadata = value!({"namespace": namespace, "name": "default"});
            let account = value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata});

            // If this fails, the pods of the namespace count as rejected.
            let _ = state.insert(&accounts, account, &indexes);
        }
    }
    state
}
