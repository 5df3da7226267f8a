//! False-positive tests: healthy objects in the demo cluster that look broken.

use super::defects::discover;
use super::objects::{self, Pool, of_app};
use super::{RELEASES, SNAPSHOT_AT, Shop, minutes};
use crate::demo::actions::{PlannedAction, ScheduledAction};
use controlplane::behaviour::{Behaviour, DurationRange, ExitBehaviour};
use controlplane::kinds;
use object::{ObjectExt, Value, value};
use report::ObjectRef;
use std::rc::Rc;
use std::time::Duration;
use view::View;

/// Returns the symptom that an object shows in a view, if any.
type SymptomCheck = Rc<dyn Fn(&View) -> Option<String>>;

/// A healthy object that looks broken.
#[derive(Clone)]
pub struct Lookalike {
    /// A name such as `restarts-long-ago`.
    pub name: &'static str,
    /// The object that no finding may name.
    pub object: ObjectRef,
    /// Why it is harmless.
    pub why: &'static str,
    pub(crate) actions: Vec<ScheduledAction>,
    shows: SymptomCheck,
}

impl Lookalike {
    /// Describes the misleading symptom. `None` if it did not appear, in which case the test proves nothing.
    pub fn shows(&self, view: &View) -> Option<String> {
        (self.shows)(view)
    }
}

type Constructor = fn(&Shop) -> Lookalike;

/// The lookalikes of every seed.
pub(super) const ALL: [Constructor; 13] = [
    restarts_long_ago,
    job_tried_again,
    claim_of_finished_job,
    claim_waits,
    scaled_to_zero,
    claim_of_no_replica,
    name_elsewhere,
    newborn,
    paused,
    volume_in_stock,
    egress_but_names,
    config_optional,
    gpu_in_parts,
];

fn object(shop: &Shop, api_version: &str, kind: &str, name: &str) -> ObjectRef {
    ObjectRef::new(api_version, kind, shop.namespace, name)
}

fn lookalike(
    name: &'static str,
    object: ObjectRef,
    why: &'static str,
    actions: Vec<ScheduledAction>,
    shows: impl Fn(&View) -> Option<String> + 'static,
) -> Lookalike {
    Lookalike { name, object, why, actions, shows: Rc::new(shows) }
}

fn pods<'a>(view: &'a View, namespace: &'a str, app: &'a str) -> impl Iterator<Item = &'a Value> {
    view.list_in("pods", namespace).filter(move |pod| pod.label("app") == Some(app))
}

fn restarts(pod: &Value) -> i64 {
    pod["status"]["containerStatuses"].items().iter().map(|status| status["restartCount"].int()).sum()
}

fn restarts_long_ago(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.mailer;
    let ends = ExitBehaviour::Exits { after: DurationRange::secs(15, 30), code: 1 };
    let crashes = Behaviour { course: ends, ..Behaviour::default() };
    let deployment = objects::deployment(namespace, name, 1, objects::template(name, Pool::Files));
    let actions = vec![
        ScheduledAction::at(
            Duration::ZERO,
            PlannedAction::Behave { target: of_app(name), behaviour: crashes },
        ),
        ScheduledAction::at(Duration::from_secs(9), PlannedAction::Create(vec![deployment])),
        ScheduledAction::at(
            minutes(13),
            PlannedAction::Behave { target: of_app(name), behaviour: Behaviour::default() },
        ),
    ];
    lookalike(
        "restarts-long-ago",
        object(shop, "apps/v1", "Deployment", name),
        "the last restart was more than an hour ago",
        actions,
        move |view| {
            let most = pods(view, namespace, name).map(restarts).max()?;
            (most >= 5).then(|| format!("{most} restarts"))
        },
    )
}

fn job_tried_again(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.reindex;
    let ends = |code| Behaviour {
        course: ExitBehaviour::Exits { after: DurationRange::secs(3, 8), code },
        ..Behaviour::default()
    };
    let begins = minutes(20);
    let job = objects::job(namespace, name, 6, objects::template(name, Pool::Files));
    let actions = vec![
        ScheduledAction::at(
            Duration::ZERO,
            PlannedAction::Behave { target: of_app(name), behaviour: ends(1) },
        ),
        ScheduledAction::at(begins, PlannedAction::Create(vec![job])),
        ScheduledAction::at(
            begins + Duration::from_secs(25),
            PlannedAction::Behave { target: of_app(name), behaviour: ends(0) },
        ),
    ];
    lookalike(
        "job-tried-again",
        object(shop, "batch/v1", "Job", name),
        "the Job succeeded on a retry",
        actions,
        move |view| {
            let failed = pods(view, namespace, name).filter(|pod| pod.phase() == "Failed").count();
            (failed > 0).then(|| report::plural(failed, "failed pod"))
        },
    )
}

fn claim_of_finished_job(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.dump;
    let template = objects::mounting(objects::template(name, Pool::Files), name);
    let made = vec![
        objects::claim(namespace, name, objects::DISK_CLASS),
        objects::job(namespace, name, 2, template),
    ];
    lookalike(
        "claim-of-finished-job",
        object(shop, "v1", "PersistentVolumeClaim", name),
        "the Job that uses the PVC has completed",
        vec![ScheduledAction::at(Duration::from_secs(5), PlannedAction::Create(made))],
        move |view| {
            let pod = pods(view, namespace, name).next()?;
            let claim = view.get("persistentvolumeclaims", namespace, name)?;
            let looks = pod.phase() == "Succeeded" && claim.phase() == "Bound";
            looks.then(|| "Bound, but not used by a running pod".to_owned())
        },
    )
}

fn claim_waits(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.scratch;
    let made = objects::claim(namespace, name, objects::DISK_CLASS);
    lookalike(
        "claim-waits",
        object(shop, "v1", "PersistentVolumeClaim", name),
        "the StorageClass uses WaitForFirstConsumer",
        vec![ScheduledAction::at(Duration::from_secs(6), PlannedAction::Create(vec![made]))],
        move |view| {
            let claim = view.get("persistentvolumeclaims", namespace, name)?;
            (claim.phase() == "Pending").then(|| "Pending since its creation".to_owned())
        },
    )
}

fn scaled_to_zero(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.backoffice;
    let made = vec![
        objects::deployment(namespace, name, 0, objects::template(name, Pool::General)),
        objects::service(namespace, name),
    ];
    lookalike(
        "scaled-to-zero",
        object(shop, "apps/v1", "Deployment", name),
        "the Deployment is scaled to zero, and no Ingress routes to it",
        vec![ScheduledAction::at(Duration::from_secs(7), PlannedAction::Create(made))],
        move |view| {
            let deployment = view.get("deployments.apps", namespace, name)?;
            let is_idle = deployment["spec"]["replicas"] == 0 && pods(view, namespace, name).next().is_none();
            is_idle.then(|| "a Service without endpoints".to_owned())
        },
    )
}

/// A StatefulSet whose name starts with another's, so the name of a PVC does not identify its owner.
fn claim_of_no_replica(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = format!("{}-archive", shop.database);
    let set = objects::stateful_set(namespace, &name, 1, Pool::Files);
    let none = value!({"spec": {"replicas": 0}});
    let scale = PlannedAction::patch(&kinds::STATEFULSETS, namespace, &name, none);
    let claim = format!("data-{name}-0");
    lookalike(
        "claim-of-no-replica",
        object(shop, "v1", "PersistentVolumeClaim", &claim),
        "the StatefulSet is scaled to zero and reuses the PVC later",
        vec![
            ScheduledAction::at(
                Duration::from_secs(8),
                PlannedAction::Create(vec![objects::service(namespace, &name), set]),
            ),
            ScheduledAction::at(RELEASES, scale),
        ],
        move |view| {
            let found = view.get("persistentvolumeclaims", namespace, &claim)?;
            let is_idle = found.phase() == "Bound" && pods(view, namespace, &name).next().is_none();
            is_idle.then(|| "Bound, but not used by a pod".to_owned())
        },
    )
}

fn name_elsewhere(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.erp;
    lookalike(
        "name-elsewhere",
        object(shop, "v1", "Service", name),
        "an ExternalName Service has no endpoints by design",
        Vec::new(),
        move |view| {
            let service = view.get("services", namespace, name)?;
            let slices =
                view.with_label("endpointslices.discovery.k8s.io", "kubernetes.io/service-name", name);
            let is_bare = service["spec"]["type"] == "ExternalName" && slices.count() == 0;
            is_bare.then(|| "a route to a Service without endpoints".to_owned())
        },
    )
}

fn newborn(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.newcomer;
    let deployment = objects::deployment(namespace, name, 1, objects::template(name, Pool::General));
    let slow = Behaviour { ready_after: Some(DurationRange::secs(20, 40)), ..Behaviour::default() };
    lookalike(
        "newborn",
        object(shop, "apps/v1", "Deployment", name),
        "the pod was created seconds ago",
        vec![
            ScheduledAction::at(
                Duration::ZERO,
                PlannedAction::Behave { target: of_app(name), behaviour: slow },
            ),
            ScheduledAction::at(SNAPSHOT_AT, PlannedAction::Create(vec![deployment])),
        ],
        move |view| {
            let pod = pods(view, namespace, name).next()?;
            (!pod.is_ready()).then(|| "a pod that is not ready".to_owned())
        },
    )
}

fn paused(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = format!("{}-next", shop.backoffice);
    let deployment = objects::deployment(namespace, &name, 1, objects::template(&name, Pool::Files));
    let release = value!({"spec": {"paused": true, "template": {"metadata": {"annotations": {
        "example.com/release": "2"}}}}});
    let patch = PlannedAction::patch(&kinds::DEPLOYMENTS, namespace, &name, release);
    lookalike(
        "paused",
        object(shop, "apps/v1", "Deployment", &name),
        "the rollout was paused on purpose",
        vec![
            ScheduledAction::at(Duration::from_secs(10), PlannedAction::Create(vec![deployment])),
            ScheduledAction::at(RELEASES, patch),
        ],
        move |view| {
            let deployment = view.get("deployments.apps", namespace, &name)?;
            (view::Replicas::of(deployment).updated == 0).then(|| "no updated replicas".to_owned())
        },
    )
}

fn volume_in_stock(_: &Shop) -> Lookalike {
    let name = "stock-1";
    let volume = value!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
        "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "by-hand",
            "persistentVolumeReclaimPolicy": "Retain", "nfs": {"server": "files.example.net", "path": "/stock"},
        },
    });
    lookalike(
        "volume-in-stock",
        ObjectRef::new("v1", "PersistentVolume", "", name),
        "the PV was provisioned statically for a future PVC",
        vec![ScheduledAction::at(Duration::from_secs(11), PlannedAction::Create(vec![volume]))],
        move |view| {
            let volume = view.get("persistentvolumes", "", name)?;
            (volume.phase() == "Available").then(|| "a PV without a PVC".to_owned())
        },
    )
}

fn egress_but_names(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = shop.mailer;
    let policy = value!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "podSelector": {"matchLabels": {"app": name}}, "policyTypes": ["Egress"],
            "egress": [{"ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}]}],
        },
    });
    lookalike(
        "egress-but-names",
        object(shop, "networking.k8s.io/v1", "NetworkPolicy", name),
        "the NetworkPolicy allows DNS",
        vec![ScheduledAction::at(Duration::from_secs(12), PlannedAction::Create(vec![policy]))],
        move |view| {
            let policy = view.get("networkpolicies.networking.k8s.io", namespace, name)?;
            (policy["spec"]["egress"].items().len() == 1).then(|| "almost all egress is denied".to_owned())
        },
    )
}

fn config_optional(shop: &Shop) -> Lookalike {
    let namespace = shop.namespace;
    let name = format!("{}-beta", shop.chat);
    let mut template = objects::template(&name, Pool::Files);
    let container = template["spec"]["containers"].items()[0]
        .clone()
        .with(&["envFrom"], value!([{"configMapRef": {"name": "overrides", "optional": true}}]));
    template.set(&["spec", "containers"], value!([container]));
    lookalike(
        "config-optional",
        object(shop, "apps/v1", "Deployment", &name),
        "the ConfigMap reference is optional",
        vec![ScheduledAction::at(
            Duration::from_secs(13),
            PlannedAction::Create(vec![objects::deployment(namespace, &name, 1, template)]),
        )],
        move |view| {
            let is_missing = view.get("configmaps", namespace, "overrides").is_none();
            let runs = pods(view, namespace, &name).any(|pod| pod.phase() == "Running");
            (is_missing && runs).then(|| "a ConfigMap that does not exist".to_owned())
        },
    )
}

fn gpu_in_parts(_: &Shop) -> Lookalike {
    let node = "files-0";
    let labels = value!({"nvidia.com/gpu.count": "1", "nvidia.com/mig.strategy": "mixed"});
    lookalike(
        "gpu-in-parts",
        ObjectRef::new("v1", "Node", "", node),
        "the GPU is advertised as MIG devices",
        vec![ScheduledAction::at(minutes(10), discover(node, labels))],
        move |view| {
            let node = view.get("nodes", "", node)?;
            let is_whole = !node["status"]["capacity"]["nvidia.com/gpu"].is_null();
            (!is_whole).then(|| "a GPU, but no nvidia.com/gpu capacity".to_owned())
        },
    )
}
