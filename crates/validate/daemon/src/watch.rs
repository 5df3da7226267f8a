//! Lists and watches: one for each kind and namespace that a trigger names, and no other. Objects are not kept.

use crate::engine::Engine;
use crate::platform::Refused;
use crate::trigger::{Target, Trigger};
use futures::{FutureExt, StreamExt};
use object::{ObjectExt, Value, json};
use source::{PAGE_OBJECTS, escape};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

const REQUEST_MAX: Duration = Duration::from_secs(60);
const WATCH: Duration = Duration::from_mins(5);
/// After etcd was restored, a watch may wait for a revision that never comes. A list finds out.
const LIST_EVERY: Duration = Duration::from_hours(1);
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The API server stores no object of more than 3 MiB.
const LINE_BYTES_MAX: usize = 16 << 20;
/// So much of what has already arrived goes into one transaction.
const BATCH_BYTES_MAX: usize = 1 << 20;

fn refused(code: u16, reason: impl Into<String>) -> Refused {
    Refused { code, reason: reason.into() }
}

impl Target {
    /// Gives what its watch is called where it has a problem.
    pub(crate) fn part(&self) -> String {
        let within = if self.namespace.is_empty() { "" } else { " in " };
        format!("the watch of {} {}{within}{}", self.api_version, self.kind, self.namespace)
    }
}

impl Engine {
    pub(crate) async fn get(&self, path: &str) -> Result<Value, Refused> {
        timeout(REQUEST_MAX, self.host.get(path)).await.unwrap_or_else(|_| Err(refused(0, "no answer")))
    }

    /// Tells triggers of the objects of a kind, for ever.
    pub(crate) async fn follow(self: Rc<Self>, target: Target, keys: Vec<String>) {
        self.listed.borrow_mut().remove(&target);
        let watch = Watch { engine: &self, target: &target, keys: &keys };
        let (mut place, mut pause) = (None, PAUSE_MIN);
        loop {
            let began = Instant::now();
            match watch.go_on(&mut place).await {
                Ok(()) => pause = PAUSE_MIN,
                Err(Refused { code: 410, .. }) => place = None,
                Err(Refused { code, reason }) => {
                    // Where the server was only away, the watch goes on: it shows objects that came and went meanwhile.
                    place = place.filter(|_| code == 0);
                    pause = (pause * 2).min(PAUSE_MAX);
                    self.listed.borrow_mut().remove(&target);
                    self.note::<()>(&target.part(), Err(reason));
                }
            }
            sleep_until(began + pause).await;
        }
    }
}

struct Watch<'a> {
    engine: &'a Engine,
    target: &'a Target,
    keys: &'a [String],
}

/// How far a watch has come.
struct Place {
    path: String,
    revision: String,
    listed: Instant,
}

impl Watch<'_> {
    /// Gives its triggers as they are now: one may change and keep its key.
    fn triggers(&self) -> impl Iterator<Item = Rc<Trigger>> {
        self.keys
            .iter()
            .filter_map(|key| Some(self.engine.trigger(key)?.1))
            .filter(|trigger| !trigger.is_upgrade())
    }

    async fn go_on(&self, place: &mut Option<Place>) -> Result<(), Refused> {
        let known = match place.take().filter(|place| place.listed.elapsed() < LIST_EVERY) {
            Some(known) => known,
            None => self.list(self.find().await?).await?,
        };
        self.watch(place.insert(known)).await
    }

    /// Asks where the kind is served.
    async fn find(&self) -> Result<String, Refused> {
        let Target { api_version, kind, namespace } = self.target;
        let root = format!("/{}/{api_version}", if api_version.contains('/') { "apis" } else { "api" });
        let served = match self.engine.get(&root).await {
            Err(Refused { code: 404, .. }) => Value::Null,
            answer => answer?,
        };
        let is_it =
            |of: &&Value| of["kind"].str().eq_ignore_ascii_case(kind) && !of["name"].str().contains('/');
        let Some(resource) = served["resources"].items().iter().find(is_it) else {
            // There are none, so those that come with the kind are new. Records stay: a server that starts may not know all kinds.
            self.engine
                .insist(&mut || self.triggers().try_for_each(|trigger| self.engine.begin(&trigger)))
                .await;
            self.engine.keep_testkube(self.target, |_| {}, Some(false));
            return Err(refused(
                404,
                "the cluster does not serve this kind; it is watched as soon as it does",
            ));
        };
        let is_narrow = resource["namespaced"].bool() && !namespace.is_empty();
        let within = if is_narrow { format!("/namespaces/{}", escape(namespace)) } else { String::new() };
        Ok(format!("{root}{within}/{}", escape(resource["name"].str())))
    }

    /// Lists without a `resourceVersion`, so that no lagging server turns a record back.
    async fn list(&self, path: String) -> Result<Place, Refused> {
        let (engine, mut uids, mut next) = (self.engine, BTreeSet::new(), String::new());
        loop {
            let page = engine.get(&format!("{path}?limit={PAGE_OBJECTS}{next}")).await?;
            let revision = page["metadata"]["resourceVersion"].as_str();
            let revision = revision.ok_or_else(|| refused(0, "the answer is no list"))?.to_owned();
            uids.extend(page["items"].items().iter().map(|object| object.uid().to_owned()));
            self.take(page["items"].items().iter().map(|object| (object.clone(), false)).collect()).await;
            if let Some(token) = page["metadata"]["continue"].as_str().filter(|token| !token.is_empty()) {
                next = format!("&continue={}", escape(token));
                continue;
            }
            engine
                .insist(&mut || self.triggers().try_for_each(|trigger| engine.observe_all(&trigger, &uids)))
                .await;
            if self.is_of_nodes() {
                engine.kubelets.borrow_mut().retain(|uid, _| uids.contains(uid));
            }
            engine.keep_testkube(
                self.target,
                |objects| objects.retain(|_, of| uids.contains(of.uid())),
                Some(true),
            );
            return Ok(Place { path, revision, listed: Instant::now() });
        }
    }

    async fn watch(&self, place: &mut Place) -> Result<(), Refused> {
        let (engine, seconds, from) = (self.engine, WATCH.as_secs(), escape(&place.revision));
        let path = format!(
            "{}?watch=true&allowWatchBookmarks=true&timeoutSeconds={seconds}&resourceVersion={from}",
            place.path
        );
        let silent = |_| refused(0, "no answer");
        let mut chunks = timeout(REQUEST_MAX, engine.host.watch(&path)).await.map_err(silent)??.fuse();
        engine.note(&self.target.part(), Ok(()));
        engine.listed.borrow_mut().entry(self.target.clone()).or_insert_with(Instant::now);
        engine.wake.notify_one();
        let (end, mut bytes) = (Instant::now() + WATCH + PAUSE_MAX, Vec::new());
        while let Some(chunk) = timeout_at(end, chunks.next()).await.map_err(silent)? {
            bytes.extend_from_slice(&chunk);
            while bytes.len() < BATCH_BYTES_MAX
                && let Some(Some(more)) = chunks.next().now_or_never()
            {
                bytes.extend_from_slice(&more);
            }
            let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            let rest = bytes.split_off(whole);
            self.take_lines(&std::mem::replace(&mut bytes, rest), place).await?;
            if bytes.len() > LINE_BYTES_MAX {
                return Err(refused(500, format!("an event has more than {LINE_BYTES_MAX} bytes")));
            }
        }
        Ok(())
    }

    async fn take_lines(&self, lines: &[u8], place: &mut Place) -> Result<(), Refused> {
        let (mut objects, mut ended) = (Vec::new(), Ok(()));
        for line in lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let event = json::parse(line).unwrap_or_default();
            let object = &event["object"];
            match event["type"].str() {
                kind @ ("ADDED" | "MODIFIED" | "DELETED") => {
                    objects.push((object.clone(), kind == "DELETED"))
                }
                "BOOKMARK" => {}
                _ => {
                    let reason = object["message"].as_str().unwrap_or("an event cannot be read");
                    ended = Err(refused(object["code"].as_i64().unwrap_or(500) as u16, reason));
                    break;
                }
            }
            place.revision = object["metadata"]["resourceVersion"].str().to_owned();
        }
        self.take(objects).await;
        ended
    }

    fn is_of_nodes(&self) -> bool {
        *self.target == Target::new(("v1", "Node"), "")
    }

    /// Takes objects, each with whether it is gone.
    async fn take(&self, mut objects: Vec<(Value, bool)>) {
        let engine = self.engine;
        for (object, is_gone) in &mut objects {
            // Items of a list do not say what they are.
            object.set(&["apiVersion"], Value::from(&self.target.api_version));
            object.set(&["kind"], Value::from(&self.target.kind));
            if self.is_of_nodes() {
                let version =
                    if *is_gone { "" } else { object["status"]["nodeInfo"]["kubeletVersion"].str() };
                engine.kubelets.borrow_mut().insert(object.uid().to_owned(), version.to_owned());
            }
            engine.take_testkube(self.target, object, *is_gone);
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
        engine.insist(&mut observe).await;
    }
}
