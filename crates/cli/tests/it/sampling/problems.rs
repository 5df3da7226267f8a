//! Problems that leave a Deployment running, and show when its pods are replaced.

use super::cluster::{App, Cluster};
use object::{Value, value, yaml};

const ADMISSION: &str = "admissionregistration.k8s.io/v1";
const RULE_CODE: &str = "POD_WAS_REPLACED";

#[derive(Clone, Copy, Debug)]
pub(super) enum Problem {
    BlockingBudget,
    TwoBudgets,
    TooLarge,
    Pinned,
    MissingAccount,
    MissingSecret,
    PodSecurity,
    AdmissionPolicy,
    TightQuota,
    SingleReplica,
    WebhookWithOnePod,
    SlowStart,
    SlowStop,
    ViolatedRule,
}

impl Problem {
    pub(super) const ALL: [Self; 14] = [
        Self::BlockingBudget,
        Self::TwoBudgets,
        Self::TooLarge,
        Self::Pinned,
        Self::MissingAccount,
        Self::MissingSecret,
        Self::PodSecurity,
        Self::AdmissionPolicy,
        Self::TightQuota,
        Self::SingleReplica,
        Self::WebhookWithOnePod,
        Self::SlowStart,
        Self::SlowStop,
        Self::ViolatedRule,
    ];

    /// Returns the code of a finding about the problem, if it has one in every shape.
    pub(super) fn code(self) -> Option<&'static str> {
        Some(match self {
            Self::BlockingBudget | Self::TwoBudgets | Self::SlowStop => "UPGRADE_DRAIN_BLOCKED",
            Self::TooLarge | Self::Pinned => "LOSS_NOT_SURVIVED",
            Self::SingleReplica | Self::WebhookWithOnePod => "UPGRADE_SERVICE_SILENT",
            Self::ViolatedRule => RULE_CODE,
            Self::MissingAccount => "WORKLOAD_ACCOUNT_MISSING",
            Self::MissingSecret => "POD_CONFIG_MISSING",
            Self::PodSecurity => "WORKLOAD_REFUSED_BY_SECURITY",
            Self::AdmissionPolicy => "WORKLOAD_REFUSED_BY_POLICY",
            Self::TightQuota => "WORKLOAD_OVER_QUOTA",
            // It blocks a drain only if one wave has several of its pods.
            Self::SlowStart => return None,
        })
    }

    /// Gives `app` the problem. If that is a webhook, it admits the pods of `other`.
    pub(super) fn plant(self, cluster: &mut Cluster, app: &App, other: &App) {
        match self {
            Self::BlockingBudget => cluster.set_budgets(app, &[0]),
            Self::TwoBudgets => cluster.set_budgets(app, &[1, 1]),
            Self::TooLarge => {
                let node = cluster.scale_down(app, 1);
                node.set(&["status", "allocatable", "memory"], "600Gi");
                node.set(&["status", "capacity", "memory"], "600Gi");
                cluster.set_in_container(
                    app,
                    &["resources"],
                    value!({"requests": {"cpu": "100m", "memory": "400Gi"}}),
                );
            }
            Self::Pinned => {
                cluster.scale_down(app, 1).set(&["metadata", "labels", "example.com/license"], "yes");
                cluster.edit_pods(app, |spec| spec.set(&["nodeSelector", "example.com/license"], "yes"));
            }
            Self::MissingAccount => {
                cluster.namespace(&app.namespace);
                cluster.complete_kinds.push("ServiceAccount");
                for field in ["serviceAccount", "serviceAccountName"] {
                    cluster.edit_pods(app, |spec| spec.set(&[field], "deleted"));
                }
            }
            Self::MissingSecret => {
                cluster.complete_kinds.push("Secret");
                cluster.set_in_container(app, &["envFrom"], value!([{"secretRef": {"name": "deleted"}}]));
            }
            Self::PodSecurity => {
                let namespace = cluster.namespace(&app.namespace);
                namespace.set(&["metadata", "labels", "pod-security.kubernetes.io/enforce"], "baseline");
                cluster.edit_pods(app, |spec| spec.set(&["hostPID"], true));
            }
            Self::AdmissionPolicy => cluster.objects.extend(policy_against_image(app)),
            Self::TightQuota => {
                // Some shapes have only one namespace, whose quota would concern every pod.
                cluster.move_to_namespace(app, "limited");
                cluster.objects.push(exceeded_quota(app, "limited"));
            }
            Self::SingleReplica => _ = cluster.scale_down(app, 1),
            Self::WebhookWithOnePod => {
                cluster.scale_down(app, 1);
                cluster.objects.push(webhook(app, other));
            }
            Self::SlowStart => {
                cluster.set_budgets(app, &[1]);
                cluster.set_in_container(app, &["readinessProbe", "initialDelaySeconds"], value!(900));
            }
            Self::SlowStop => {
                cluster.edit_pods(app, |spec| spec.set(&["terminationGracePeriodSeconds"], 600));
                cluster.set_in_container(
                    app,
                    &["lifecycle"],
                    value!({"preStop": {"sleep": {"seconds": 400}}}),
                );
            }
            Self::ViolatedRule => {
                let rule = rule_against_new_pods(app, cluster.first(app, "Pod").unwrap());
                cluster.rules.push(yaml::to_string(&rule));
            }
        }
    }
}

fn new_pods() -> Value {
    value!([{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}])
}

/// Returns a policy for all pods, and its binding. Only its expression tells the app from the others.
fn policy_against_image(app: &App) -> [Value; 2] {
    let expression = format!("object.spec.containers.all(c, !c.image.contains('/{}:'))", app.name);
    [
        value!({
            "apiVersion": ADMISSION, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": "images"},
            "spec": {"matchConstraints": {"resourceRules": new_pods()}, "validations": [{"expression": expression}]},
        }),
        value!({
            "apiVersion": ADMISSION, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": "images"},
            "spec": {"policyName": "images", "validationActions": ["Deny"]},
        }),
    ]
}

fn exceeded_quota(app: &App, namespace: &str) -> Value {
    let hard = value!({"pods": (app.replicas - 1).to_string()});
    value!({
        "apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "pods", "namespace": namespace},
        "spec": {"hard": hard.clone()}, "status": {"hard": hard, "used": {"pods": app.replicas.to_string()}},
    })
}

fn webhook(server: &App, admitted: &App) -> Value {
    value!({
        "apiVersion": ADMISSION, "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "guard"},
        "webhooks": [{
            "name": "guard.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "failurePolicy": "Fail",
            "clientConfig": {"service": {"namespace": server.namespace.as_str(), "name": server.name.as_str(), "port": 80}},
            "rules": new_pods(), "objectSelector": {"matchLabels": admitted.labels.clone()},
        }],
    })
}

fn rule_against_new_pods(app: &App, pod: &Value) -> Value {
    let labels: Vec<String> =
        app.labels.entries().map(|(key, value)| format!("{key}={}", value.str())).collect();
    let created = pod["metadata"]["creationTimestamp"].str();

    value!({
        "apiVersion": "seaworthy.dev/v1alpha1", "kind": "RuleSet",
        "rules": [{
            "code": RULE_CODE, "kinds": "Pod", "selector": labels.join(","),
            "require": format!("object.metadata.creationTimestamp == '{created}'"),
            "message": "it has lost its session", "remedy": "log in again",
        }],
    })
}
