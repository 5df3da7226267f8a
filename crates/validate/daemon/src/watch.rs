//! One list and watch for each kind and namespace that a trigger names. Objects are not cached.

use crate::engine::Engine;
use crate::platform::ClusterError;
use crate::trigger::{Trigger, WatchTarget};
use futures::{FutureExt, StreamExt};
use kubeclient::{escape, expect_discovery, expect_list};
use object::{ObjectExt, Value, json};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
const WATCH: Duration = Duration::from_mins(5);
/// After an etcd restore, a watch may wait forever for its resourceVersion. A periodic list recovers from
/// that.
const LIST_EVERY: Duration = Duration::from_hours(1);
/// The page size of kubectl.
const PAGE_OBJECTS: usize = 500;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The API server stores no object larger than 3 MiB.
const LINE_BYTES_MAX: usize = 16 << 20;
/// Events that have already arrived are batched into one transaction up to this size.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// The start of the name of each watch in the list of problems.
pub(crate) const COMPONENT_PREFIX: &str = "watch of ";

impl WatchTarget {
    /// Returns the watch's name in the list of problems.
    pub(crate) fn component(&self) -> String {
        let within = if self.namespace.is_empty() { "" } else { " in namespace " };
        format!("{COMPONENT_PREFIX}{} {}{within}{}", self.api_version, self.kind, self.namespace)
    }
}

impl Engine {
    pub(crate) async fn get(&self, path: &str) -> Result<Value, ClusterError> {
        timeout(REQUEST_TIMEOUT, self.platform.get(path)).await.unwrap_or(Err(ClusterError::Timeout))
    }

    /// Returns the path of a target's objects and whether they are namespaced, or `None` if the kind is not served.
    pub(crate) async fn discover(
        &self,
        target: &WatchTarget,
    ) -> Result<Option<(String, bool)>, ClusterError> {
        let WatchTarget { api_version, kind, namespace } = target;
        let root = format!("/{}/{api_version}", if api_version.contains('/') { "apis" } else { "api" });
        let served = match self.get(&root).await {
            Err(error) if error.status() == Some(404) => Value::Null,
            answer => expect_discovery(answer?, "APIResourceList", "resources")?,
        };
        let is_it =
            |of: &&Value| of["kind"].str().eq_ignore_ascii_case(kind) && !of["name"].str().contains('/');
        let Some(resource) = served["resources"].items().iter().find(is_it) else { return Ok(None) };
        let is_namespaced = resource["namespaced"].bool();
        let is_narrow = is_namespaced && !namespace.is_empty();
        let within = if is_narrow { format!("/namespaces/{}", escape(namespace)) } else { String::new() };
        Ok(Some((format!("{root}{within}/{}", escape(resource["name"].str())), is_namespaced)))
    }

    /// Lists and watches a target, and passes its objects to the triggers.
    pub(crate) async fn watch_forever(self: Rc<Self>, target: WatchTarget, keys: Vec<String>) {
        self.listed.borrow_mut().remove(&target);
        let watch = Watch { engine: &self, target: &target, keys: &keys };
        let mut cursor = None;
        let mut pause = PAUSE_MIN;
        loop {
            let began = Instant::now();
            match watch.resume(&mut cursor).await {
                Ok(()) => pause = PAUSE_MIN,
                Err(error) if error.status() == Some(410) => cursor = None,
                Err(error) => {
                    // After a connection failure the watch resumes, so it still sees objects that were
                    // created and deleted meanwhile.
                    cursor = cursor.filter(|_| error.status().is_none());
                    pause = (pause * 2).min(PAUSE_MAX);
                    self.listed.borrow_mut().remove(&target);
                    self.track_problem(&target.component(), Err::<(), _>(error));
                }
            }
            sleep_until(began + pause).await;
        }
    }
}

struct Watch<'a> {
    engine: &'a Engine,
    target: &'a WatchTarget,
    keys: &'a [String],
}

/// The position from which a watch resumes.
struct WatchCursor {
    path: String,
    revision: String,
    listed: Instant,
}

impl Watch<'_> {
    /// Returns the current triggers. A trigger may change and keep its key.
    fn triggers(&self) -> impl Iterator<Item = Rc<Trigger>> {
        self.keys
            .iter()
            .filter_map(|key| Some(self.engine.trigger(key)?.1))
            .filter(|trigger| !trigger.is_upgrade())
    }

    async fn resume(&self, cursor: &mut Option<WatchCursor>) -> Result<(), ClusterError> {
        let known = match cursor.take().filter(|cursor| cursor.listed.elapsed() < LIST_EVERY) {
            Some(known) => known,
            None => self.list(self.find().await?).await?,
        };
        self.watch(cursor.insert(known)).await
    }

    /// Returns the resource's path, using discovery.
    async fn find(&self) -> Result<String, ClusterError> {
        let Some((path, _)) = self.engine.discover(self.target).await? else {
            // No objects exist yet, so those that appear with the kind are new. Records are kept, because a
            // starting API server may not serve all kinds yet.
            self.engine
                .write_with_retry(&mut || self.triggers().try_for_each(|trigger| self.engine.begin(&trigger)))
                .await;
            self.engine.update_testkube_cache(self.target, |_| {}, Some(false));
            return Err(ClusterError::KindNotServed);
        };
        Ok(path)
    }

    /// Lists without a `resourceVersion`, so that a lagging API server cannot revert a record.
    async fn list(&self, path: String) -> Result<WatchCursor, ClusterError> {
        let engine = self.engine;
        let mut uids = BTreeSet::new();
        let mut next = String::new();
        loop {
            let page = expect_list(engine.get(&format!("{path}?limit={PAGE_OBJECTS}{next}")).await?)?;
            let revision = page["metadata"]["resourceVersion"].as_str();
            let revision = revision.ok_or(ClusterError::NotAList)?.to_owned();
            uids.extend(page["items"].items().iter().map(|object| object.uid().to_owned()));
            self.take(page["items"].items().iter().map(|object| (object.clone(), false)).collect()).await;
            if let Some(token) = page["metadata"]["continue"].as_str().filter(|token| !token.is_empty()) {
                next = format!("&continue={}", escape(token));
                continue;
            }
            engine
                .write_with_retry(&mut || {
                    self.triggers().try_for_each(|trigger| engine.observe_all(&trigger, &uids))
                })
                .await;
            if self.is_of_nodes() {
                engine.kubelets.borrow_mut().retain(|uid, _| uids.contains(uid));
            }
            engine.update_testkube_cache(
                self.target,
                |objects| objects.retain(|_, of| uids.contains(of.uid())),
                Some(true),
            );
            return Ok(WatchCursor { path, revision, listed: Instant::now() });
        }
    }

    async fn watch(&self, cursor: &mut WatchCursor) -> Result<(), ClusterError> {
        let engine = self.engine;
        let seconds = WATCH.as_secs();
        let from = escape(&cursor.revision);
        let path = format!(
            "{}?watch=true&allowWatchBookmarks=true&timeoutSeconds={seconds}&resourceVersion={from}",
            cursor.path
        );
        let timed_out = |_| ClusterError::Timeout;
        let mut chunks =
            timeout(REQUEST_TIMEOUT, engine.platform.watch(&path)).await.map_err(timed_out)??.fuse();
        engine.track_problem(&self.target.component(), Ok::<_, ClusterError>(()));
        engine.listed.borrow_mut().entry(self.target.clone()).or_insert_with(Instant::now);
        engine.wake.notify_one();
        let end = Instant::now() + WATCH + PAUSE_MAX;
        let mut bytes = Vec::new();
        while let Some(chunk) = timeout_at(end, chunks.next()).await.map_err(timed_out)? {
            bytes.extend_from_slice(&chunk);
            while bytes.len() < BATCH_BYTES_MAX
                && let Some(Some(more)) = chunks.next().now_or_never()
            {
                bytes.extend_from_slice(&more);
            }
            let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            let rest = bytes.split_off(whole);
            self.take_lines(&std::mem::replace(&mut bytes, rest), cursor).await?;
            if bytes.len() > LINE_BYTES_MAX {
                return Err(ClusterError::EventTooLarge { bytes_max: LINE_BYTES_MAX });
            }
        }
        Ok(())
    }

    async fn take_lines(&self, lines: &[u8], cursor: &mut WatchCursor) -> Result<(), ClusterError> {
        let mut objects = Vec::new();
        let mut ended = Ok(());
        for line in lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let event = json::parse(line).unwrap_or_default();
            let object = &event["object"];
            match event["type"].str() {
                kind @ ("ADDED" | "MODIFIED" | "DELETED") => {
                    objects.push((object.clone(), kind == "DELETED"))
                }
                "BOOKMARK" => {}
                _ => {
                    let message = object["message"].as_str().map(str::to_owned);
                    ended = Err(ClusterError::WatchEvent {
                        code: object["code"].as_i64().unwrap_or(500) as u16,
                        message,
                    });
                    break;
                }
            }
            cursor.revision = object["metadata"]["resourceVersion"].str().to_owned();
        }
        self.take(objects).await;
        ended
    }

    fn is_of_nodes(&self) -> bool {
        *self.target == WatchTarget::new(("v1", "Node"), "")
    }

    /// Processes objects, each with whether it was deleted.
    async fn take(&self, mut objects: Vec<(Value, bool)>) {
        let engine = self.engine;
        for (object, is_gone) in &mut objects {
            // List items have no `apiVersion` or `kind`.
            object.set(&["apiVersion"], Value::from(&self.target.api_version));
            object.set(&["kind"], Value::from(&self.target.kind));
            if self.is_of_nodes() {
                let version =
                    if *is_gone { "" } else { object["status"]["nodeInfo"]["kubeletVersion"].str() };
                engine.kubelets.borrow_mut().insert(object.uid().to_owned(), version.to_owned());
            }
            engine.observe_testkube(self.target, object, *is_gone);
        }
        let mut observe = || {
            for (object, is_gone) in &objects {
                for trigger in self.triggers() {
                    engine.observe(&trigger, object)?;
                    if *is_gone {
                        engine.observe_gone(&trigger, object.uid())?;
                    }
                }
            }
            Ok(())
        };
        engine.write_with_retry(&mut observe).await;
    }
}
