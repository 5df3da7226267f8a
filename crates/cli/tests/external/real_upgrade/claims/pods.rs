//! Follows every change of every pod with `kubectl get --watch`. It shares no code with Seaworthy's own observer.

use crate::external::real_cluster::RealCluster;
use crate::external::real_upgrade::json::{items, text};
use crate::external::real_upgrade::outcome::{Names, condition, is_unschedulable};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::BufReader;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// Longer than the retry intervals of the scheduler, the operator and `kubectl drain`.
const QUIET_PERIOD: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_mins(15);

#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    /// Ready, and not terminating.
    Ready,
    /// Starting or stopping, which ends by itself, however busy the host is.
    Changing,
    /// Waiting for a node, an image or the removal of a finalizer.
    Stuck,
}

impl State {
    fn of(pod: &Value) -> Self {
        let metadata = &pod["metadata"];
        if !metadata["deletionTimestamp"].is_null() {
            let has_stopped = metadata["deletionGracePeriodSeconds"] == 0;
            return if has_stopped && !items(&metadata["finalizers"]).is_empty() {
                Self::Stuck
            } else {
                Self::Changing
            };
        }

        match text(&pod["status"]["containerStatuses"][0]["state"]["waiting"]["reason"]) {
            "ErrImageNeverPull" | "ErrImagePull" | "ImagePullBackOff" => Self::Stuck,
            _ if is_unschedulable(pod) => Self::Stuck,
            _ if condition(pod, "Ready")["status"] == "True" => Self::Ready,
            _ => Self::Changing,
        }
    }
}

#[derive(Debug, PartialEq)]
struct Pod {
    namespace: String,
    node: String,
    state: State,
}

pub struct Pods {
    kubectl: Child,
    events: Receiver<Value>,
    by_uid: BTreeMap<String, Pod>,
    last_change: Instant,
    /// The lowest number of Ready pods in each namespace, since [`Self::start_measuring`].
    fewest_ready: BTreeMap<String, usize>,
}

impl Pods {
    pub fn watch(cluster: &RealCluster) -> Self {
        let mut command =
            cluster.kubectl_command("get pods --all-namespaces --watch --output-watch-events --output json");
        let mut kubectl = command.stdout(Stdio::piped()).spawn().expect("kubectl starts");
        let output = BufReader::new(kubectl.stdout.take().expect("it is piped"));

        let (sender, events) = channel();
        std::thread::spawn(move || {
            let stream = serde_json::Deserializer::from_reader(output).into_iter::<Value>();
            stream.map_while(Result::ok).try_for_each(|event| sender.send(event))
        });

        Self {
            kubectl,
            events,
            by_uid: BTreeMap::new(),
            last_change: Instant::now(),
            fewest_ready: BTreeMap::new(),
        }
    }

    pub fn ready(&self, namespace: &str) -> usize {
        self.by_uid.values().filter(|pod| pod.namespace == namespace && pod.state == State::Ready).count()
    }

    pub fn start_measuring(&mut self) {
        self.fewest_ready.clear();
    }

    pub fn fewest_ready(&self, namespace: &str) -> usize {
        self.fewest_ready.get(namespace).copied().unwrap_or_else(|| self.ready(namespace))
    }

    pub fn namespaces_on(&self, node: &str) -> Names {
        self.by_uid.values().filter(|pod| pod.node == node).map(|pod| pod.namespace.clone()).collect()
    }

    /// Returns whether nothing more will happen without another step.
    pub fn are_settled(&self) -> bool {
        self.last_change.elapsed() > QUIET_PERIOD
            && self.by_uid.values().all(|pod| pod.state != State::Changing)
    }

    #[track_caller]
    pub fn wait_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let began = Instant::now();
        self.last_change = began;

        loop {
            match self.events.recv_timeout(Duration::from_secs(1)) {
                Ok(event) => self.record(&event),
                Err(RecvTimeoutError::Timeout) if is_done(self) => return,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => panic!("the watch of pods has ended"),
            }
            assert!(began.elapsed() < TIMEOUT, "timed out with these pods: {:?}", self.by_uid.values());
        }
    }

    fn record(&mut self, event: &Value) {
        let object = &event["object"];
        let uid = text(&object["metadata"]["uid"]);
        let namespace = text(&object["metadata"]["namespace"]);
        let pod = Pod {
            namespace: namespace.into(),
            node: text(&object["spec"]["nodeName"]).into(),
            state: State::of(object),
        };

        if event["type"] == "DELETED" {
            self.by_uid.remove(uid);
        } else if self.by_uid.get(uid) != Some(&pod) {
            self.by_uid.insert(uid.to_owned(), pod);
        } else {
            return;
        }

        self.last_change = Instant::now();
        let fewest = self.fewest_ready(namespace).min(self.ready(namespace));
        self.fewest_ready.insert(namespace.to_owned(), fewest);
    }
}

impl Drop for Pods {
    fn drop(&mut self) {
        drop(self.kubectl.kill());
        drop(self.kubectl.wait());
    }
}
