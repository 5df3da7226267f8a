//! The faults that are injected into the demo cluster, and the findings that each must cause.

use super::objects::{self, Pool, container, of_app};
use super::{ExpectedFinding, PLATFORM, RELEASES, Shop, minutes};
use crate::demo::actions::{PlannedAction, ScheduledAction};
use controlplane::behaviour::{Behaviour, ContainerSelector, DurationRange, ExitBehaviour};
use controlplane::{NodeConfig, kinds};
use object::{Value, value};
use report::Code;
use rules::codes;
use std::time::Duration;

/// An injected fault with the findings that it must cause.
#[derive(Clone, Debug)]
pub struct Defect {
    /// The name that `--without` takes.
    pub name: &'static str,
    /// What happens, in one sentence.
    pub description: String,
    pub expected: Vec<ExpectedFinding>,
    pub(crate) actions: Vec<ScheduledAction>,
}

type Constructor = fn(&Shop) -> Defect;

/// The faults of every seed.
pub(super) const ALWAYS: [Constructor; 3] = [memory_leak, node_replaced, readiness_lost];

/// The faults of which each seed selects a random subset.
pub(super) const SOMETIMES: [Constructor; 13] = [
    image_misspelt,
    crash_loop,
    request_too_large,
    driver_removed,
    service_deleted,
    port_renamed,
    node_lost,
    job_fails,
    target_renamed,
    class_missing,
    selector_misspelt,
    webhook_left,
    plugin_missing,
];

/// Rolls out a new version of a Deployment.
fn release(namespace: &str, name: &str, container: Value) -> PlannedAction {
    let merge = value!({"spec": {"template": {"spec": {"containers": [container]}}}});
    PlannedAction::patch(&kinds::DEPLOYMENTS, namespace, name, merge)
}

fn of_image(name: &str, version: &str) -> ContainerSelector {
    ContainerSelector { image: objects::image(name, version).into(), ..ContainerSelector::default() }
}

fn behave(target: ContainerSelector, behaviour: Behaviour) -> PlannedAction {
    PlannedAction::Behave { target, behaviour }
}

/// A new version leaks memory. It is OOMKilled repeatedly, and is Running and Ready in between.
fn memory_leak(shop: &Shop) -> Defect {
    let name = shop.cart;
    let leaks = Behaviour {
        course: ExitBehaviour::OomKilled { after: DurationRange::secs(88, 104) },
        ..Behaviour::default()
    };
    Defect {
        name: "memory-leak",
        description: format!(
            "{name} 1.1.0 leaks memory: its container is OOMKilled every few minutes and is Running in \
             between"
        ),
        expected: vec![ExpectedFinding::of_deployment(codes::POD_OOM_KILLED, shop, name)],
        actions: vec![
            ScheduledAction::at(Duration::ZERO, behave(of_image(name, "1.1.0"), leaks)),
            ScheduledAction::at(RELEASES, release(shop.namespace, name, container(name, "1.1.0"))),
        ],
    }
}

/// A node is replaced, and the local volume of one replica is lost with it.
fn node_replaced(shop: &Shop) -> Defect {
    let pod = format!("{}-{}", shop.database, shop.replica_lost);
    let claim = format!("data-{pod}");
    let next = NodeConfig { labels: Pool::Data.labels(), ..shop.machine("data-new") };
    Defect {
        name: "node-replaced",
        description: format!(
            "the node of {pod} was replaced, and PVC {claim} is on the disk of the old node"
        ),
        expected: vec![ExpectedFinding {
            code: codes::VOLUME_NODE_GONE,
            kind: "PersistentVolumeClaim",
            namespace: shop.namespace.to_owned(),
            name: claim,
        }],
        actions: vec![ScheduledAction::at(
            minutes(16),
            PlannedAction::ReplaceMachine { namespace: shop.namespace.into(), pod, next },
        )],
    }
}

/// A controller's upgrade rolls out a configuration with which pods never become ready.
fn readiness_lost(shop: &Shop) -> Defect {
    let name = shop.checkout;
    let controller = shop.controller;
    let never = Behaviour { ready_after: None, ..Behaviour::default() };
    let restart = value!({"spec": {"template": {"metadata": {"annotations": {
        "sessions.example.com/config-version": "2"}}}}});
    Defect {
        name: "readiness-lost",
        description: format!(
            "{controller} was upgraded to 2.0.0 and restarted {name}, whose pods have not been ready since"
        ),
        expected: vec![
            ExpectedFinding::of_deployment(codes::POD_NOT_READY, shop, name),
            ExpectedFinding::of_service(codes::ROUTE_NO_ENDPOINTS, shop, name),
        ],
        actions: vec![
            ScheduledAction::at(
                RELEASES + minutes(2),
                release(PLATFORM, controller, container(controller, "2.0.0")),
            ),
            ScheduledAction::at(RELEASES + minutes(3), behave(of_app(name), never)),
            ScheduledAction::at(
                RELEASES + minutes(3),
                PlannedAction::patch(&kinds::DEPLOYMENTS, shop.namespace, name, restart),
            ),
        ],
    }
}

fn image_misspelt(shop: &Shop) -> Defect {
    let name = shop.promotions;
    let version = "1.1.O";
    let missing = Behaviour { image_missing: true, ..Behaviour::default() };
    Defect {
        name: "image-misspelt",
        description: format!("the image tag of {name} is {version}, with the letter O instead of a zero"),
        expected: vec![ExpectedFinding::of_deployment(codes::POD_IMAGE_PULL, shop, name)],
        actions: vec![
            ScheduledAction::at(Duration::ZERO, behave(of_image(name, version), missing)),
            ScheduledAction::at(
                RELEASES + minutes(4),
                release(shop.namespace, name, container(name, version)),
            ),
        ],
    }
}

fn crash_loop(shop: &Shop) -> Defect {
    let name = shop.search;
    let ends = ExitBehaviour::Exits { after: DurationRange::secs(1, 4), code: 1 };
    let crashes = Behaviour { course: ends, ready_after: None, ..Behaviour::default() };
    Defect {
        name: "crash-loop",
        description: format!("{name} 1.1.0 crashes seconds after it starts"),
        expected: vec![ExpectedFinding::of_deployment(codes::POD_CRASH_LOOP, shop, name)],
        actions: vec![
            ScheduledAction::at(Duration::ZERO, behave(of_image(name, "1.1.0"), crashes)),
            ScheduledAction::at(
                RELEASES + minutes(5),
                release(shop.namespace, name, container(name, "1.1.0")),
            ),
        ],
    }
}

fn request_too_large(shop: &Shop) -> Defect {
    let name = shop.recommender;
    let oversized = container(name, "1.1.0").with(&["resources", "requests", "cpu"], "64");
    Defect {
        name: "request-too-large",
        description: format!("{name} 1.1.0 requests 64 CPUs, which no node has"),
        expected: vec![ExpectedFinding::of_deployment(codes::POD_UNSCHEDULABLE, shop, name)],
        actions: vec![ScheduledAction::at(RELEASES + minutes(6), release(shop.namespace, name, oversized))],
    }
}

fn driver_removed(shop: &Shop) -> Defect {
    let driver = objects::ARCHIVE_DRIVER;
    Defect {
        name: "driver-removed",
        description: format!("CSI driver {driver} was removed before PVC {} was created", shop.exporter),
        expected: vec![ExpectedFinding {
            code: codes::CLAIM_DRIVER_MISSING,
            kind: "StorageClass",
            namespace: String::new(),
            name: objects::ARCHIVE_CLASS.to_owned(),
        }],
        actions: vec![ScheduledAction::at(
            minutes(18),
            PlannedAction::delete(&kinds::CSIDRIVERS, "", driver),
        )],
    }
}

fn service_deleted(shop: &Shop) -> Defect {
    let name = shop.returns;
    Defect {
        name: "service-deleted",
        description: format!("Service {name} was deleted, but the Ingress still routes to it"),
        expected: vec![ExpectedFinding::of_service(codes::ROUTE_SERVICE_MISSING, shop, name)],
        actions: vec![ScheduledAction::at(
            RELEASES + minutes(7),
            PlannedAction::delete(&kinds::SERVICES, shop.namespace, name),
        )],
    }
}

fn port_renamed(shop: &Shop) -> Defect {
    let name = shop.api;
    let ports = value!({"spec": {"ports": [{"name": "web", "port": 80, "targetPort": "http"}]}});
    Defect {
        name: "port-renamed",
        description: format!(
            "the port of Service {name} was renamed to web, but the Ingress still uses http"
        ),
        expected: vec![ExpectedFinding::of_service(codes::ROUTE_PORT_MISSING, shop, name)],
        actions: vec![ScheduledAction::at(
            RELEASES + minutes(8),
            PlannedAction::patch(&kinds::SERVICES, shop.namespace, name, ports),
        )],
    }
}

fn node_lost(shop: &Shop) -> Defect {
    let node = shop.node_lost.clone();
    let of_node = |code| ExpectedFinding { code, kind: "Node", namespace: String::new(), name: node.clone() };

    Defect {
        name: "node-lost",
        description: format!("the machine of node {node} failed and was not replaced"),
        expected: vec![of_node(codes::NODE_SILENT), of_node(codes::POD_NODE_LOST)],
        actions: vec![ScheduledAction::at(minutes(14), PlannedAction::LoseMachine { node })],
    }
}

fn job_fails(shop: &Shop) -> Defect {
    let name = shop.import;
    let fails = Behaviour {
        course: ExitBehaviour::Exits { after: DurationRange::secs(2, 6), code: 2 },
        ..Behaviour::default()
    };
    Defect {
        name: "job-fails",
        description: format!("the input of Job {name} is missing, so the Job reached its backoffLimit"),
        expected: vec![ExpectedFinding {
            code: codes::POD_JOB_FAILED,
            kind: "Job",
            namespace: shop.namespace.to_owned(),
            name: name.to_owned(),
        }],
        actions: vec![ScheduledAction::at(minutes(19), behave(of_app(name), fails))],
    }
}

/// Expects one finding about an object in the shop's namespace.
fn expected(code: Code, kind: &'static str, shop: &Shop, name: &str) -> Vec<ExpectedFinding> {
    vec![ExpectedFinding { code, kind, namespace: shop.namespace.to_owned(), name: name.to_owned() }]
}

fn target_renamed(shop: &Shop) -> Defect {
    let name = shop.tracking;
    let autoscaler = value!({
        "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name, "namespace": shop.namespace},
        "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}, "maxReplicas": 4},
    });
    Defect {
        name: "target-renamed",
        description: format!("Deployment {name} was renamed, but its HPA still targets the old name"),
        expected: expected(codes::AUTOSCALER_TARGET_MISSING, "HorizontalPodAutoscaler", shop, name),
        actions: vec![ScheduledAction::at(minutes(22), PlannedAction::Create(vec![autoscaler]))],
    }
}

fn class_missing(shop: &Shop) -> Defect {
    let name = shop.thumbnails;
    let template = objects::mounting(objects::template(name, Pool::Files), name);
    let made = vec![
        objects::claim(shop.namespace, name, "fast"),
        objects::deployment(shop.namespace, name, 1, template),
    ];
    Defect {
        name: "class-missing",
        description: format!("PVC {name} requests StorageClass fast, which does not exist"),
        expected: expected(codes::CLAIM_CLASS_MISSING, "PersistentVolumeClaim", shop, name),
        actions: vec![ScheduledAction::at(minutes(22), PlannedAction::Create(made))],
    }
}

fn selector_misspelt(shop: &Shop) -> Defect {
    let name = shop.chat;
    let service =
        objects::service(shop.namespace, name).with(&["spec", "selector", "app"], format!("{name}s"));
    let made =
        vec![objects::deployment(shop.namespace, name, 1, objects::template(name, Pool::Files)), service];
    Defect {
        name: "selector-misspelt",
        description: format!("Service {name} selects app={name}s, but the pods have app={name}"),
        expected: expected(codes::SERVICE_SELECTS_NOTHING, "Service", shop, name),
        actions: vec![ScheduledAction::at(minutes(23), PlannedAction::Create(made))],
    }
}

fn webhook_left(_: &Shop) -> Defect {
    let name = "secret-policy";
    let webhook = value!({
        "name": "secrets.policy.example", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "clientConfig": {"service": {"namespace": PLATFORM, "name": name}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["secrets"], "operations": ["CREATE"]}],
    });
    let configuration = value!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": name}, "webhooks": [webhook],
    });
    Defect {
        name: "webhook-left",
        description: format!("{name} was uninstalled but its webhook remains, so no Secret can be created"),
        expected: vec![ExpectedFinding {
            code: codes::WEBHOOK_DOWN,
            kind: "ValidatingWebhookConfiguration",
            namespace: String::new(),
            name: name.to_owned(),
        }],
        actions: vec![ScheduledAction::at(minutes(23), PlannedAction::Create(vec![configuration]))],
    }
}

/// Sets the labels that Node Feature Discovery sets on a node with a GPU.
pub(super) fn discover(node: &str, labels: Value) -> PlannedAction {
    PlannedAction::patch(&kinds::NODES, "", node, value!({"metadata": {"labels": labels}}))
}

fn plugin_missing(_: &Shop) -> Defect {
    let node = "files-1";
    Defect {
        name: "plugin-missing",
        description: format!("node {node} has a GPU, but no device plugin advertises it"),
        expected: vec![ExpectedFinding {
            code: codes::DEVICES_NOT_ADVERTISED,
            kind: "Node",
            namespace: String::new(),
            name: node.to_owned(),
        }],
        actions: vec![ScheduledAction::at(
            minutes(10),
            discover(node, value!({"nvidia.com/gpu.count": "1"})),
        )],
    }
}
