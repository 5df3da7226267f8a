//! Loads a copy into an API server whose controllers are not running.
//!
//! The API server assigns new UIDs, so owners are created before their dependents. Each object then gets its status, so that
//! the controllers find the cluster as it was.

use crate::api::{Api, Kind, ListedVersions, ObjectKey, Response, for_each};
use crate::error::Result;
use crate::prepare::{CRDS, Exclusion, exclusion, for_creation, has_conversion_webhook, placeholders};
use crate::processes::POLL;
use object::{CollectMap, ObjectExt, OrderBy, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use view::View;

/// The longest chain of owners that is followed. It also ends a cycle.
const OWNERS_MAX: usize = 16;
const CRD_TIMEOUT: Duration = Duration::from_secs(60);

/// The objects that were not tested, by reason.
pub(crate) type NotTested = BTreeMap<String, BTreeSet<String>>;

pub(crate) struct Loader<'a> {
    view: &'a View,
    /// Maps each UID in the copy to the UID of the loaded object.
    uids: BTreeMap<String, String>,
    /// The objects of the copy that were loaded.
    pub loaded: BTreeSet<ObjectKey>,
    /// The objects whose kind or API version no API server has served so far.
    pub unserved: Vec<Value>,
    /// The objects that the API server rejected, with its message.
    pub rejected: BTreeMap<ObjectKey, String>,
    pub not_tested: NotTested,
    /// The API version of each kind in the copy.
    pub versions: ListedVersions,
}

/// Waits until an API server serves its CRDs. A CRD that stays unserved shows up as objects that are not served.
pub(crate) async fn wait_for_crds(api: &mut Api) -> Result<()> {
    let began = Instant::now();
    while !api.serves_all_crds().await? && began.elapsed() < CRD_TIMEOUT {
        sleep(5 * POLL).await;
        api.refresh().await?;
    }
    Ok(())
}

impl<'a> Loader<'a> {
    pub(crate) async fn load(view: &'a View, api: &mut Api) -> Result<Self> {
        let mut loader = Self {
            view,
            uids: BTreeMap::new(),
            loaded: BTreeSet::new(),
            unserved: Vec::new(),
            rejected: BTreeMap::new(),
            not_tested: NotTested::new(),
            versions: ListedVersions::new(),
        };
        let mut objects = Vec::new();
        for (_, object) in view.snapshot().iter() {
            match exclusion(object) {
                None => objects.push(object.clone()),
                Some(Exclusion::NotTested(reason)) => loader.skip(reason, object),
                Some(Exclusion::Irrelevant) => {}
            }
        }
        for crd in view.list(CRDS).filter(|crd| has_conversion_webhook(crd)) {
            loader.skip("conversion webhooks are not called", crd);
        }
        let placeholders = placeholders(&objects);
        for_each(&placeholders, async |object| api.create(object, "").await).await?;
        let (crds, others) =
            objects.into_iter().partition(|object| object.kind() == "CustomResourceDefinition");
        loader.create_all(api, crds).await?;
        wait_for_crds(api).await?;
        loader.create_all(api, others).await?;
        Ok(loader)
    }

    /// Loads the objects that earlier versions did not serve. Returns how many this version accepted.
    pub(crate) async fn load_unserved(&mut self, api: &Api) -> Result<usize> {
        let objects = std::mem::take(&mut self.unserved);
        let before = self.loaded.len();
        self.create_all(api, objects).await?;
        Ok(self.loaded.len() - before)
    }

    pub(crate) fn skip(&mut self, reason: &str, object: &Value) {
        self.not_tested.entry(reason.to_owned()).or_default().insert(ObjectKey::of(object).to_string());
    }

    async fn create_all(&mut self, api: &Api, objects: Vec<Value>) -> Result<()> {
        let (mut objects, unserved): (Vec<Value>, _) = objects.into_iter().partition(|it| api.serves(it));
        self.unserved.extend::<Vec<Value>>(unserved);
        // Controllers prefer the older of two equal revisions.
        objects.order_by_key(|object| object["metadata"]["creationTimestamp"].as_time());
        let by_uid: BTreeMap<&str, &Value> =
            objects.iter().map(|object| (object.uid(), object)).collect_map();
        let mut levels: BTreeMap<usize, Vec<&Value>> = BTreeMap::new();
        for object in &objects {
            let owners = std::iter::successors(Some(object), |object| {
                by_uid.get(object.controller_of().or_else(|| object.owners().next())?.uid).copied()
            });
            levels.entry(owners.take(OWNERS_MAX).count()).or_default().push(object);
        }
        for level in levels.into_values() {
            let results = for_each(&level, async |object| self.create(api, object).await).await?;
            for (object, (response, status)) in level.into_iter().zip(results) {
                match response {
                    Response::Accepted(new) => {
                        if !object.uid().is_empty() {
                            self.uids.insert(object.uid().to_owned(), new.uid().to_owned());
                        }
                        self.versions.insert(Kind::of(object), object.api_version().to_owned());
                        self.loaded.insert(ObjectKey::of(&new));
                    }
                    Response::Rejected { message, .. } => {
                        self.rejected.insert(ObjectKey::of(object), message);
                    }
                }
                if let Some(Response::Rejected { message, .. }) = status {
                    tracing::debug!(object = %ObjectKey::of(object), message, "the status was rejected");
                    self.skip(
                        "the API server rejected the status, so the object was loaded without it",
                        object,
                    );
                }
            }
        }
        Ok(())
    }

    /// Returns the responses for the object and for its status.
    async fn create(&self, api: &Api, object: &Value) -> Result<(Response, Option<Response>)> {
        let new = for_creation(self.view, object, &self.uids);
        let response = match api.create(&new, "").await? {
            // The API server creates default roles and namespaces itself, but the cluster may have changed them.
            Response::Rejected { code: 409, .. } => api.replace(&new, "").await?,
            other => other,
        };
        let Response::Accepted(created) = &response else { return Ok((response, None)) };
        let is_written_by_server = Kind::of(object).group == "flowcontrol.apiserver.k8s.io";
        let has_status = new["status"].as_map().is_some() && new["status"] != created["status"];
        if !has_status || !api.has_status(object) || is_written_by_server {
            return Ok((response, None));
        }
        let mut status = new["status"].clone();
        if status["observedGeneration"].as_i64().is_some() {
            status.set(&["observedGeneration"], created.generation());
        }
        let status = api.replace(&created.clone().with(&["status"], status), "/status").await?;
        Ok((response, Some(status)))
    }
}
