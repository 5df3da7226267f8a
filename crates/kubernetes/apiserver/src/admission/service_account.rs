//! The ServiceAccount admission plugin, which assigns a ServiceAccount to each pod and mounts its token.

use crate::call::{AdmissionRequest, Call};
use crate::driver::{Driver, ReadAt};
use crate::edit::each;
use crate::resources::SERVICE_ACCOUNTS;
use crate::status::StatusError;
use object::{ObjectExt, Value, value};
use std::sync::LazyLock;
use std::time::Duration;

const DEFAULT: &str = "default";

/// The mount path of the token.
const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// How often to look for the default ServiceAccount, which a controller creates shortly after the namespace.
const ATTEMPTS_MAX: usize = 10;

/// The delay between attempts. Upstream uses a random 100 to 200 ms.
const RETRY_AFTER: Duration = Duration::from_millis(150);

const MIRROR: &str = "kubernetes.io/config.mirror";

impl<D: Driver> Call<'_, D> {
    /// Sets the ServiceAccount, token volume and image pull secrets of a new pod.
    pub(super) async fn set_service_account(
        &self,
        admission: AdmissionRequest<'_>,
        pod: &mut Value,
    ) -> Result<(), StatusError> {
        if !admission.creates() || !self.is_for_resource("", "pods") {
            return Ok(());
        }
        if pod.annotation(MIRROR).is_some() {
            return self.check_mirror(pod);
        }
        if pod["spec"]["serviceAccountName"].is_empty() {
            pod.set(&["spec", "serviceAccountName"], DEFAULT);
        }
        let name = pod["spec"]["serviceAccountName"].clone();
        // The stored object also has the value in the deprecated field.
        pod.set(&["spec", "serviceAccount"], &name);
        let account = self.service_account(pod, name.str()).await?;
        let field = "automountServiceAccountToken";
        let mounts = pod["spec"][field].as_bool().or(account[field].as_bool()).unwrap_or(true);
        if mounts {
            self.mount_token(pod);
        }
        if pod["spec"]["imagePullSecrets"].is_empty() {
            let names = account["imagePullSecrets"].items().iter();
            let secrets: Value = names.map(|secret| value!({"name": secret["name"].clone()})).collect();
            pod.set_or_omit(&["spec", "imagePullSecrets"], secrets);
        }
        let enforced = account.annotation("kubernetes.io/enforce-mountable-secrets");
        if matches!(enforced, Some("1" | "t" | "T" | "true" | "TRUE" | "True"))
            && let Some(message) = unlisted_secret(&account, pod)
        {
            return Err(self.forbidden(pod, &message));
        }
        Ok(())
    }

    async fn service_account(&self, pod: &Value, name: &str) -> Result<Value, StatusError> {
        let accounts = &*SERVICE_ACCOUNTS;
        let namespace = &*self.request.namespace;
        let held = self.read_other(accounts, namespace, name, ReadAt::Any).await?;
        if let Some(held) = held {
            return Ok(held);
        }
        let assumed = self.server.options().assumes_service_accounts;
        let attempts = if name == DEFAULT && !assumed { ATTEMPTS_MAX } else { 1 };
        for attempt in 0..attempts {
            if attempt > 0 {
                self.driver.sleep(RETRY_AFTER).await;
            }
            if let Some(found) = self.read_other(accounts, namespace, name, ReadAt::Latest).await? {
                return Ok(found);
            }
        }
        if assumed {
            return Ok(value!({"metadata": {"name": name, "namespace": namespace}}));
        }
        let message =
            format!("error looking up service account {namespace}/{name}: serviceaccount {name:?} not found");
        Err(self.forbidden(pod, &message))
    }

    /// Validates a mirror pod.
    fn check_mirror(&self, pod: &Value) -> Result<(), StatusError> {
        let sources = pod["spec"]["volumes"].items().iter().flat_map(|v| v["projected"]["sources"].items());
        let mut sources = sources.map(|source| &source["serviceAccountToken"]);
        let message = if !pod["spec"]["serviceAccountName"].is_empty() {
            "a mirror pod may not reference service accounts"
        } else if has_secrets(pod) {
            "a mirror pod may not reference secrets"
        } else if sources.any(|token| !token.is_null()) {
            "a mirror pod may not use ServiceAccountToken volume projections"
        } else {
            return Ok(());
        };
        Err(self.forbidden(pod, message))
    }

    /// Adds the token volume and mounts it in every container that has no mount at that path.
    fn mount_token(&self, pod: &mut Value) {
        let has_prefix = |volume: &&Value| volume["name"].str().starts_with("kube-api-access-");
        let existing = pod["spec"]["volumes"].items().iter().find(has_prefix);
        let existing = existing.map(|volume| volume["name"].clone());
        let name = existing
            .clone()
            .unwrap_or_else(|| ["kube-api-access-", &*self.driver.name_suffix()].concat().into());
        let mount = TOKEN_MOUNT.clone().with(&["name"], &name);
        let mut is_needed = false;
        for list in ["initContainers", "containers"] {
            each(pod, &["spec", list], |container| {
                let mut mounts = container["volumeMounts"].items().iter();
                if !mounts.any(|mount| mount["mountPath"] == MOUNT_PATH) {
                    container.push(&["volumeMounts"], mount.clone());
                    is_needed = true;
                }
            });
        }
        if is_needed && existing.is_none() {
            pod.push(&["spec", "volumes"], TOKEN_VOLUME.clone().with(&["name"], name));
        }
    }
}

static TOKEN_MOUNT: LazyLock<Value> =
    LazyLock::new(|| value!({"name": "", "readOnly": true, "mountPath": MOUNT_PATH}));

/// The token volume without its name. All pods share its source.
static TOKEN_VOLUME: LazyLock<Value> = LazyLock::new(|| {
    value!({"name": "", "projected": {"defaultMode": 420, "sources": [
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [
            {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}},
        ]}},
    ]}})
});

/// Returns whether a pod references a Secret in its volumes, environment or image pull secrets.
fn has_secrets(pod: &Value) -> bool {
    let spec = &pod["spec"];
    let in_volume = |volume: &Value| {
        let projected = volume["projected"]["sources"].items().iter().any(|s| !s["secret"].is_null());
        projected || !volume["secret"].is_null()
    };
    let containers = ["initContainers", "containers", "ephemeralContainers"];
    let in_container = |container: &Value| {
        container["env"].items().iter().any(|env| !env["valueFrom"]["secretKeyRef"].is_null())
            || container["envFrom"].items().iter().any(|from| !from["secretRef"].is_null())
    };
    !spec["imagePullSecrets"].is_empty()
        || spec["volumes"].items().iter().any(in_volume)
        || containers.iter().any(|list| spec[*list].items().iter().any(in_container))
}

/// Returns the error message for the first Secret that a pod uses and its ServiceAccount does not list.
fn unlisted_secret(account: &Value, pod: &Value) -> Option<String> {
    let owner = account.name();
    let is_listed =
        |list: &str, name: &str| account[list].items().iter().any(|secret| secret["name"] == name);
    let not_allowed = format!("is not allowed because service account {owner} does not reference that");

    for volume in pod["spec"]["volumes"].items().iter().filter(|volume| !volume["secret"].is_null()) {
        let name = volume["secret"]["secretName"].str();
        if !is_listed("secrets", name) {
            return Some(format!("volume with secret.secretName=\"{name}\" {not_allowed} secret"));
        }
    }

    for (list, description) in [("initContainers", "init container"), ("containers", "container")] {
        for container in pod["spec"][list].items() {
            let container_name = container["name"].str();
            for env in container["env"].items() {
                let secret = &env["valueFrom"]["secretKeyRef"];
                let name = secret["name"].str();
                if !secret.is_null() && !is_listed("secrets", name) {
                    return Some(format!(
                        "{description} {container_name} with envVar {} referencing secret.secretName=\"{name}\" {not_allowed} secret",
                        env["name"].str()
                    ));
                }
            }
            for from in container["envFrom"].items() {
                let name = from["secretRef"]["name"].str();
                if !from["secretRef"].is_null() && !is_listed("secrets", name) {
                    return Some(format!(
                        "{description} {container_name} with envFrom referencing secret.secretName=\"{name}\" {not_allowed} secret"
                    ));
                }
            }
        }
    }

    let pulls = pod["spec"]["imagePullSecrets"].items().iter().enumerate();
    let mut unlisted = pulls.filter(|(_, secret)| !is_listed("imagePullSecrets", secret["name"].str()));
    unlisted.next().map(|(at, secret)| {
        format!("imagePullSecrets[{at}].name=\"{}\" {not_allowed} imagePullSecret", secret["name"].str())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_account_limits_mountable_secrets() {
        let account = value!({"metadata": {"name": "a"}, "secrets": [{"name": "s"}], "imagePullSecrets": [{"name": "i"}]});
        let check = |spec: Value, expected: Option<&str>| {
            assert_eq!(unlisted_secret(&account, &value!({"spec": spec})).as_deref(), expected);
        };
        let env =
            |name: &str| value!([{"name": "E", "valueFrom": {"secretKeyRef": {"name": name, "key": "k"}}}]);
        check(
            value!({
                "volumes": [{"name": "v", "secret": {"secretName": "s"}}], "imagePullSecrets": [{"name": "i"}],
                "containers": [{"name": "c", "env": env("s")}],
            }),
            None,
        );
        check(
            value!({"containers": [{"name": "c", "env": env("t")}]}),
            Some(
                "container c with envVar E referencing secret.secretName=\"t\" is not allowed because service account a \
                 does not reference that secret",
            ),
        );
        check(
            value!({"imagePullSecrets": [{"name": "i"}, {"name": "s"}]}),
            Some(
                "imagePullSecrets[1].name=\"s\" is not allowed because service account a does not reference that \
                 imagePullSecret",
            ),
        );
    }
}
