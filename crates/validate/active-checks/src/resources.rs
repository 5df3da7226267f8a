//! What active checks make in a cluster, and that nothing of it is left.

use crate::pod::{Pod, lacks_image, why};
use crate::{Options, Say};
use http::Method;
use object::{GroupVersionResource, ObjectExt, Time, Value, value};
use ring::rand::{SecureRandom, SystemRandom};
use source::{Connection, Refusal, clock, escape, path_of};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The label of everything that is made; its value names the run.
pub const LABEL: &str = "canary.seaworthy.dev/run";
/// The annotation in which a run says again and again that it goes on.
const ALIVE: &str = "canary.seaworthy.dev/alive";

/// How often a run says so, and after how long without a word it is taken for dead.
const RENEWAL: Duration = Duration::from_secs(5);
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// How often something is looked at that is waited for.
const POLL: Duration = Duration::from_millis(300);
/// How long the end of a namespace may take.
const CLEARING_MAX: Duration = Duration::from_secs(120);

/// The kinds of which something is made.
pub(crate) const NAMESPACES: (&str, &str, &str) = ("", "v1", "namespaces");
pub(crate) const PODS: (&str, &str, &str) = ("", "v1", "pods");
pub(crate) const NODES: (&str, &str, &str) = ("", "v1", "nodes");
pub(crate) const SERVICES: (&str, &str, &str) = ("", "v1", "services");
pub(crate) const CLAIMS: (&str, &str, &str) = ("", "v1", "persistentvolumeclaims");
pub(crate) const VOLUMES: (&str, &str, &str) = ("", "v1", "persistentvolumes");
pub(crate) const CLASSES: (&str, &str, &str) = ("storage.k8s.io", "v1", "storageclasses");
pub(crate) const DEPLOYMENTS: (&str, &str, &str) = ("apps", "v1", "deployments");
pub(crate) const SECRETS: (&str, &str, &str) = ("", "v1", "secrets");
pub(crate) const JOBS: (&str, &str, &str) = ("batch", "v1", "jobs");
pub(crate) const POLICIES: (&str, &str, &str) = ("networking.k8s.io", "v1", "networkpolicies");

type Kind = (&'static str, &'static str, &'static str);

/// One run, and what it has made.
pub(crate) struct Scratch<'a> {
    connection: &'a Connection,
    options: Options<'a>,
    run: String,
    pub namespace: String,
    made: Cell<usize>,
}

fn path(kind: Kind, namespace: &str, name: Option<&str>) -> String {
    path_of(&GroupVersionResource::new(kind.0, kind.1, kind.2), namespace, name)
}

impl<'a> Scratch<'a> {
    pub(crate) fn new(connection: &'a Connection, options: Options<'a>) -> Self {
        let mut random = [0; 4];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        let run: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        let namespace = namespace_of(&run);
        Self { connection, options, run, namespace, made: Cell::new(0) }
    }

    // ----- requests -----

    /// Lists objects; `namespace` is empty for all.
    pub(crate) async fn list(&self, kind: Kind, namespace: &str) -> Result<Vec<Value>, String> {
        let answer = self.connection.send(Method::GET, &path(kind, namespace, None), None).await;
        let answer =
            answer.map_err(|refusal| format!("{} could not be listed: {}", kind.2, refusal.reason))?;
        Ok(answer["items"].items().to_vec())
    }

    /// Makes an object in a namespace; it gets the label by which it is found again.
    pub(crate) async fn create(
        &self,
        kind: Kind,
        namespace: &str,
        mut object: Value,
    ) -> Result<Value, String> {
        object.set(&["metadata", "labels", LABEL], self.run.as_str());
        let body = Some(("application/json", &object));
        let made = self.connection.send(Method::POST, &path(kind, namespace, None), body).await;
        self.made.set(self.made.get() + usize::from(made.is_ok()));
        made.map_err(|refusal| {
            format!("{} {} could not be made: {}", object.kind(), object.name(), refusal.reason)
        })
    }

    /// Makes an object in the namespace of this run.
    pub(crate) async fn make(&self, kind: Kind, object: Value) -> Result<Value, String> {
        self.create(kind, &self.namespace, object).await
    }

    /// Changes an object of this run.
    pub(crate) async fn change(
        &self,
        kind: Kind,
        namespace: &str,
        name: &str,
        patch: &Value,
    ) -> Result<Value, String> {
        let path = path(kind, namespace, Some(name));
        let body = Some(("application/merge-patch+json", patch));
        let changed = self.connection.send(Method::PATCH, &path, body).await;
        changed.map_err(|refusal| format!("{name} could not be changed: {}", refusal.reason))
    }

    /// Deletes this very object, and no other that has taken its name.
    pub(crate) async fn delete(&self, kind: Kind, object: &Value) -> Result<(), Refusal> {
        let options = value!({"gracePeriodSeconds": 0, "propagationPolicy": "Background", "preconditions": {"uid": object.uid()}});
        let path = path(kind, object.namespace(), Some(object.name()));
        match self.connection.send(Method::DELETE, &path, Some(("application/json", &options))).await {
            Err(refusal) if !matches!(refusal.code, 404 | 409) => Err(refusal),
            _ => Ok(()),
        }
    }

    /// Looks at an object until something is found in it, for as long as a step may take. The error is the object as it was
    /// seen last.
    pub(crate) async fn wait<T>(
        &self,
        (kind, namespace, name): (Kind, &str, &str),
        look: impl Fn(&Value) -> Option<T>,
    ) -> Result<T, Value> {
        let began = Instant::now();
        let mut last = Value::Null;
        loop {
            if let Ok(object) =
                self.connection.send(Method::GET, &path(kind, namespace, Some(name)), None).await
            {
                if let Some(found) = look(&object) {
                    return Ok(found);
                }
                last = object;
            }
            if began.elapsed() > self.options.limit {
                return Err(last);
            }
            sleep(POLL).await;
        }
    }

    // ----- pods -----

    /// Starts a pod in a namespace.
    pub(crate) async fn start(&self, namespace: &str, pod: &Pod<'_>) -> Result<Value, String> {
        let mut pod = pod.object(self.options.image);
        // It ends by itself should nobody be there to end it.
        pod.set(&["spec", "activeDeadlineSeconds"], self.seconds());
        self.create(PODS, namespace, pod).await
    }

    /// Gives a pod as a controller makes it.
    pub(crate) fn template(&self, pod: &Pod<'_>) -> Value {
        let mut template = pod.object(self.options.image);
        for field in ["apiVersion", "kind"] {
            template.remove(&[field]);
        }
        template.remove(&["metadata", "name"]);
        template.set(&["spec", "restartPolicy"], "Always");
        template
    }

    /// Starts a pod that goes on, and waits until it is ready. The error says why it is not.
    pub(crate) async fn serve(&self, pod: &Pod<'_>) -> Result<Value, String> {
        self.start(&self.namespace, pod).await?;
        let is_ready = |pod: &Value| {
            let is_ready = pod.condition("Ready")["status"] == "True";
            (is_ready && !pod["status"]["podIP"].is_null()).then(|| pod.clone())
        };
        self.wait((PODS, &self.namespace, pod.name), is_ready).await.map_err(|pod| why(&pod))
    }

    /// Starts a pod that ends, and gives what it wrote. The error says why it did not end.
    pub(crate) async fn answer(&self, namespace: &str, pod: &Pod<'_>) -> Result<String, String> {
        self.start(namespace, pod).await?;
        let has_ended = |pod: &Value| pod.is_finished().then_some(());
        self.wait((PODS, namespace, pod.name), has_ended).await.map_err(|pod| why(&pod))?;
        let log = self.connection.log(namespace, pod.name).await;
        log.map_err(|refusal| format!("what the pod wrote could not be read: {}", refusal.reason))
    }

    /// Waits for the end of the only pod of this run, whatever its name, and gives what it wrote.
    pub(crate) async fn answer_of_any(&self, namespace: &str) -> Result<String, String> {
        let has_ended = |pod: &Value| pod.is_finished();
        let began = Instant::now();
        loop {
            let pods = self.list(PODS, namespace).await?;
            let own = pods.iter().find(|pod| pod["metadata"]["labels"][LABEL] == self.run.as_str());
            if let Some(pod) = own.filter(|pod| has_ended(pod)) {
                let log = self.connection.log(namespace, pod.name()).await;
                return log
                    .map_err(|refusal| format!("what the pod wrote could not be read: {}", refusal.reason));
            }
            if began.elapsed() > self.options.limit || own.is_some_and(lacks_image) {
                let why =
                    own.map_or_else(|| "its Job makes no pod: is there a quota or a policy?".to_owned(), why);
                return Err(format!("no pod runs in namespace {namespace}: {why}"));
            }
            sleep(POLL).await;
        }
    }

    /// Gives the value of the label of this run.
    pub(crate) fn run(&self) -> &str {
        &self.run
    }

    /// Gives how many seconds something may last that nobody ends.
    pub(crate) fn seconds(&self) -> i64 {
        i32::try_from(self.options.limit.as_secs().saturating_mul(4)).unwrap_or(i32::MAX).into()
    }

    // ----- beginning and end -----

    /// Makes the namespace, and sees that the program can be had there at all.
    pub(crate) async fn begin(&self) -> Result<(), String> {
        let namespace = value!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": self.namespace.as_str(), "annotations": {ALIVE: clock().rfc3339()}},
        });
        self.create(NAMESPACES, "", namespace).await?;
        let first = Pod::new("first", &["ask"]);
        self.start(&self.namespace, &first).await?;
        let is_known = |pod: &Value| {
            let has_run = pod.is_finished();
            (has_run || lacks_image(pod)).then(|| pod.clone())
        };
        let pod = self.wait((PODS, &self.namespace, first.name), is_known).await;
        let pod = pod.map_err(|pod| format!("no pod starts: {}", why(&pod)))?;
        let image = self.options.image;
        match pod.phase() {
            "Succeeded" => Ok(()),
            "Failed" => Err(format!("the image {image} does not run: {}", why(&pod))),
            _ => Err(format!(
                "the image {image} cannot be had on the cluster's nodes: push it to a registry that they reach, and name it by --image ({})",
                why(&pod)
            )),
        }
    }

    /// Says again and again that this run goes on, so that no other takes its things for left behind.
    pub(crate) async fn renew(&self) {
        loop {
            sleep(RENEWAL).await;
            let patch = value!({"metadata": {"annotations": {ALIVE: clock().rfc3339()}}});
            let path = path(NAMESPACES, "", Some(&self.namespace));
            // One that is lost is made up for by the next.
            let body = Some(("application/merge-patch+json", &patch));
            drop(self.connection.send(Method::PATCH, &path, body).await);
        }
    }

    /// Removes what earlier runs left behind that were killed.
    pub(crate) async fn clear_old(&self, say: Say<'_>) -> Result<(), String> {
        let run = |object: &Value| object["metadata"]["labels"][LABEL].str().to_owned();
        let alive = |namespace: &Value| namespace["metadata"]["annotations"][ALIVE].str().to_owned();
        let mut old: BTreeMap<String, String> = self
            .labelled(NAMESPACES, LABEL)
            .await?
            .iter()
            .map(|namespace| (run(namespace), alive(namespace)))
            .collect();
        // Pods outside of the namespace may outlast it. Those of a Job belong to an errand, which ends by itself.
        let pods = self.labelled(PODS, LABEL).await?;
        for pod in pods.iter().filter(|pod| pod["metadata"]["ownerReferences"].items().is_empty()) {
            old.entry(run(pod)).or_default();
        }
        let is_young = |last: &String| clock().since(Time::parse(last).unwrap_or_default()) < SILENCE_MAX;
        if old.values().any(is_young) {
            say("waiting whether an earlier run goes on");
            sleep(SILENCE_MAX).await;
        }
        for (run, last) in old {
            let name = namespace_of(&run);
            let now = self.connection.send(Method::GET, &path(NAMESPACES, "", Some(&name)), None).await;
            if now.is_ok_and(|now| alive(&now) != last) {
                say(&format!("another run goes on in {name}, and is left alone"));
                continue;
            }
            say(&format!("removing what an earlier run left behind in {name}"));
            self.remove(&run, &name).await?;
        }
        Ok(())
    }

    /// Removes everything, and says that nothing is left.
    pub(crate) async fn clear(&self) -> Result<String, String> {
        self.remove(&self.run, &self.namespace).await?;
        let made = self.made.get();
        Ok(format!("{made} objects were made with the label {LABEL}={}, and none of them is left.", self.run))
    }

    /// Lets a volume be deleted by whoever provided it, with what it stands for; deleted by us, it would leave a disk behind.
    pub(crate) async fn give_back(&self, volume: &Value) -> Result<(), Refusal> {
        if volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete" {
            return Ok(());
        }
        let patch = value!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}});
        let body = Some(("application/merge-patch+json", &patch));
        self.connection.send(Method::PATCH, &path(VOLUMES, "", Some(volume.name())), body).await.map(drop)
    }

    /// Deletes what a run made, and waits until it is gone.
    async fn remove(&self, run: &str, namespace: &str) -> Result<(), String> {
        let began = Instant::now();
        loop {
            let mut left = Vec::new();
            // The namespace takes along what lies in it. Pods that read claims lie beside those who use them, and volumes
            // of classes that keep them outlast their claims.
            for (kind, object) in self.left(run, namespace).await? {
                left.push(format!("{} {}", kind.2, object.full_name()));
                let ended = if kind == VOLUMES {
                    self.give_back(&object).await
                } else if object["metadata"]["deletionTimestamp"].is_null() {
                    self.delete(kind, &object).await
                } else {
                    Ok(())
                };
                ended.map_err(|refusal| {
                    format!("{} could not be removed: {}", object.full_name(), refusal.reason)
                })?;
            }
            if left.is_empty() {
                return Ok(());
            }
            if began.elapsed() > CLEARING_MAX {
                return Err(format!(
                    "still there after {} s, to be deleted by hand: {}",
                    CLEARING_MAX.as_secs(),
                    left.join(", ")
                ));
            }
            sleep(POLL).await;
        }
    }

    /// Lists objects of all namespaces that a selector chooses by their labels.
    async fn labelled(&self, kind: Kind, selector: &str) -> Result<Vec<Value>, String> {
        let path = format!("{}?labelSelector={}", path(kind, "", None), escape(selector));
        let answer = self.connection.send(Method::GET, &path, None).await;
        let answer =
            answer.map_err(|refusal| format!("what is left could not be listed: {}", refusal.reason))?;
        // What does not know selectors would otherwise have everything deleted.
        let is_labelled = |object: &&Value| object["metadata"]["labels"].get(LABEL).is_some();
        Ok(answer["items"].items().iter().filter(is_labelled).cloned().collect())
    }

    /// Gives what of a run is still there.
    async fn left(&self, run: &str, namespace: &str) -> Result<Vec<(Kind, Value)>, String> {
        let mut left = Vec::new();
        for kind in [NAMESPACES, PODS] {
            let labelled = self.labelled(kind, &format!("{LABEL}={run}")).await?;
            let own = labelled.into_iter().filter(|object| object["metadata"]["labels"][LABEL] == run);
            left.extend(own.map(|object| (kind, object)));
        }
        let volumes = self.list(VOLUMES, "").await?;
        let was_ours = |volume: &Value| volume["spec"]["claimRef"]["namespace"] == namespace;
        left.extend(volumes.into_iter().filter(was_ours).map(|volume| (VOLUMES, volume)));
        Ok(left)
    }
}

/// Gives the namespace of a run.
fn namespace_of(run: &str) -> String {
    format!("seaworthy-canary-{run}")
}
