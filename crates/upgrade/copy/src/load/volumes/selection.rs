//! Decides which PVCs are copied, and refuses what cannot work or is not safe. It only reads both clusters.

use super::error::SelectionError;
use super::{MASK_ANNOTATION, STATE_ANNOTATION, State, refresh};
use crate::load::consumer::Consumer;
use crate::load::data::{DataPlan, FileCopy, TIMEOUT};
use crate::load::masking::{MaskTest, Settings, Untested};
use crate::load::{CONCURRENCY, RETRY, objects, ready};
use futures_util::{StreamExt, stream};
use kubeclient::{Client, Request, RequestError, escape};
use object::sha256::sha256_hex;
use object::{CollectMap, GroupResource, ObjectExt, Value};
use rules::glob;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use view::View;

const CLAIMS: &str = "persistentvolumeclaims";

/// Older API servers cannot close the standard input of `exec` over a WebSocket (KEP-4006), so `tar` would never end.
const TARGET_MINOR_MIN: u32 = 30;

/// The API path and the resource of pods, and of the workloads that create them.
const CONSUMERS: [(&str, &str); 5] = [
    ("/api/v1", "pods"),
    ("/apis/apps/v1", "daemonsets"),
    ("/apis/apps/v1", "deployments"),
    ("/apis/apps/v1", "statefulsets"),
    ("/apis/batch/v1", "cronjobs"),
];

/// A PVC whose files are to be copied.
#[derive(Debug)]
pub(in crate::load) struct Volume {
    /// The PVC in the archive.
    pub claim: Value,
    /// The PVC in the source cluster, which has another name if the archive was renamed.
    pub(super) original: Value,
    /// What will use it in the target cluster.
    pub(super) consumer: Option<Consumer>,
    /// The pod that has mounted it in the source cluster.
    pub(super) source_consumer: Option<Consumer>,
    /// The matching entries of the `Data` document that have a `mask`.
    pub(super) masks: Vec<FileCopy>,
    /// The test of those masks.
    pub(super) test: Option<Arc<MaskTest>>,
    pub(super) timeout: Duration,
    /// Whether an earlier run may have left files in it.
    pub(super) has_copied_files: bool,
    /// For a refresh, the API paths of its users in the target cluster, which are deleted first.
    pub(super) users: Vec<String>,
    /// Whether those files are incomplete or unmasked, and nothing uses them.
    pub(super) is_unfinished: bool,
}

/// The selected PVCs.
#[derive(Debug, Default)]
pub(in crate::load) struct Selection {
    pub volumes: Vec<Volume>,
    /// The PVCs that need no copying, each with the reason.
    pub skipped: Vec<(String, &'static str)>,
    pub untested: Vec<(String, Untested)>,
}

/// Selects the PVCs of a copy. Without a source there are none, but an unfinished earlier run is still refused.
pub(in crate::load) async fn select(
    copy: &View,
    data: &DataPlan,
    source: Option<&Client>,
    target: &Client,
) -> Result<Selection, SelectionError> {
    if data.refreshes && source.is_none() && data.claims.is_empty() {
        return Err(SelectionError::NothingToRefresh);
    }

    let resource = GroupResource::new("", CLAIMS);
    let claims: Vec<&Value> =
        copy.list(CLAIMS).filter(|claim| objects::skipped(copy, &resource, claim).is_none()).collect();
    let wanted = wanted(&claims, data, source.is_some())?;

    let read_existing = async |claim: &&Value| read_claim(target, claim).await;
    let existing: Vec<_> = stream::iter(&claims).map(read_existing).buffered(CONCURRENCY).collect().await;

    let mut selection = Selection::default();
    let mut clusters = match source {
        Some(source) => Some(Clusters::read(copy, source, target).await?),
        None => None,
    };

    for (claim, existing) in claims.into_iter().zip(existing) {
        let name = claim.full_name();
        let entries = wanted.get(&name);
        let masks: Vec<FileCopy> =
            entries.into_iter().flatten().filter(|entry| entry.mask.is_some()).cloned().collect();

        let existing = match existing {
            // Loading only objects needs no permission to read them.
            Err(error) if entries.is_none() && error.code() == Some(403) => Value::Null,
            existing => existing.map_err(unreadable(&format!("PVC {name}"), target))?,
        };

        if !existing.is_null()
            && data.claims.iter().any(|dumped| dumped.name == name && dumped.mask.is_some())
        {
            selection.untested.push((name.clone(), Untested::EarlierData));
        }

        let state = existing.annotation(STATE_ANNOTATION).and_then(State::parse);
        let is_finished = matches!(state, Some(State::Copied | State::Masked));
        match state {
            Some(State::Unmasked) if masks.is_empty() => return Err(SelectionError::UnfinishedMask(name)),
            Some(State::Incomplete) if entries.is_none() => return Err(SelectionError::UnfinishedCopy(name)),
            Some(State::Masked) if data.refreshes && entries.is_some() && masks.is_empty() => {
                return Err(SelectionError::MaskRemoved(name));
            }
            _ => {}
        }

        let Some((entries, clusters)) = entries.zip(clusters.as_mut()) else { continue };
        if is_finished && !data.refreshes {
            if !masks.is_empty() {
                let untested = match existing.annotation(MASK_ANNOTATION) {
                    _ if state == Some(State::Copied) => return Err(SelectionError::CopiedUnmasked(name)),
                    Some(hash) if hash != mask_hash(&masks) => return Err(SelectionError::MaskChanged(name)),
                    Some(_) => Untested::Kept,
                    None => Untested::UnknownMask,
                };
                selection.untested.push((name.clone(), untested));
            }
            selection.skipped.push((name, "an earlier run has filled it"));
            continue;
        }

        let original = clusters.original_of(claim)?;
        if original.phase() != "Bound" {
            if state.is_some() {
                return Err(SelectionError::GoneFromSource(name));
            }
            selection.skipped.push((name, "it has no volume in the source cluster"));
            continue;
        }

        let users = clusters.users_in_target(claim).await?;
        if let Some(user) = users.first().filter(|_| !(data.refreshes && state.is_some())) {
            return Err(SelectionError::InUse { claim: name, user: user.name() });
        }

        let in_namespace = copy
            .snapshot()
            .iter()
            .map(|(_, object)| object)
            .filter(|object| object.namespace() == claim.namespace());
        selection.volumes.push(Volume {
            consumer: Consumer::find(in_namespace, claim.name()),
            source_consumer: clusters.user_in_source(claim, &original).await?,
            claim: claim.clone(),
            original,
            test: test_of(&masks),
            masks,
            timeout: entries.iter().map(|entry| entry.timeout).max().unwrap_or(TIMEOUT),
            has_copied_files: state.is_some(),
            users: refresh::paths_to_delete(copy, claim, &users)?,
            is_unfinished: state.is_some() && !is_finished && users.is_empty(),
        });
    }

    Ok(selection)
}

fn test_of(masks: &[FileCopy]) -> Option<Arc<MaskTest>> {
    let mut settings = Settings::default();
    for entry in masks {
        settings.extend(&entry.settings);
    }

    (!masks.is_empty()).then(|| Arc::new(MaskTest::new(settings)))
}

/// Returns a hash of all that decides how a PVC is masked and tested. Later releases must compute the same.
pub(super) fn mask_hash(masks: &[FileCopy]) -> String {
    let mut texts = Vec::new();
    for entry in masks {
        texts.extend([&entry.mask, &entry.image].map(|text| text.as_deref().unwrap_or_default()));
        texts.extend(entry.settings.texts());
    }

    sha256_hex(texts.join("\0").as_bytes())[..16].to_owned()
}

/// Returns the PVCs whose files the user wants, each with the entries that match it.
fn wanted(
    claims: &[&Value],
    data: &DataPlan,
    has_source: bool,
) -> Result<BTreeMap<String, Vec<FileCopy>>, SelectionError> {
    if !has_source {
        return data
            .files
            .first()
            .map_or(Ok(BTreeMap::new()), |entry| Err(SelectionError::NoSource(entry.pattern.clone())));
    }

    // The PVC of an ephemeral volume lives only as long as its pod.
    let is_ephemeral = |claim: &Value| view::is_controlled_by(claim, "Pod");
    let is_dumped = |name: &String| data.claims.iter().any(|dumped| dumped.name == *name);
    let names = claims.iter().filter(|claim| !is_ephemeral(claim)).map(|claim| claim.full_name());

    let mut wanted: BTreeMap<String, Vec<FileCopy>> =
        names.filter(|name| !is_dumped(name)).map(|name| (name, Vec::new())).collect_map();
    for entry in &data.files {
        let mut matching =
            wanted.iter_mut().filter(|(name, _)| glob::matches(&entry.pattern, name)).peekable();

        // A misspelled name must not leave a PVC unmasked that another entry selects.
        if matching.peek().is_none() {
            return Err(SelectionError::NoMatch(entry.pattern.clone()));
        }
        matching.for_each(|(_, entries)| entries.push(entry.clone()));
    }

    if data.is_from_file {
        wanted.retain(|_, entries| !entries.is_empty());
    }

    if wanted.is_empty() {
        let reason = if data.is_from_file {
            "the --data file has no entry without `dump`"
        } else {
            "the archive has no PVCs"
        };
        return Err(SelectionError::NothingSelected(reason));
    }
    Ok(wanted)
}

/// Returns the path of a PVC.
pub(super) fn claim_path(claim: &Value) -> String {
    format!("/api/v1/namespaces/{}/{CLAIMS}/{}", escape(claim.namespace()), escape(claim.name()))
}

/// Reads a PVC of the target cluster, which is null if it does not exist.
async fn read_claim(target: &Client, claim: &Value) -> Result<Value, RequestError> {
    match target.request(Request::get(&claim_path(claim)).retry(RETRY)).await {
        Err(error) if error.code() == Some(404) => Ok(Value::Null),
        read => read,
    }
}

fn unreadable(what: &str, client: &Client) -> impl FnOnce(RequestError) -> SelectionError + use<> {
    let what = what.to_owned();
    let context = client.context().to_owned();

    move |error| SelectionError::Unreadable { what, context, source: Box::new(error) }
}

/// What the two clusters have now, as opposed to the archive.
struct Clusters<'a> {
    source: &'a Client,
    target: &'a Client,
    source_claims: Vec<Value>,
    /// The objects of each list that was read, by whether it is of the source and by its path.
    lists: BTreeMap<(bool, String), Vec<Value>>,
}

impl<'a> Clusters<'a> {
    async fn read(copy: &View, source: &'a Client, target: &'a Client) -> Result<Self, SelectionError> {
        let system = source.get("/api/v1/namespaces/kube-system").await;
        let system = system.map_err(unreadable("namespace kube-system", source))?;
        if copy.get("namespaces", "", "kube-system").map(ObjectExt::uid) != Some(system.uid()) {
            return Err(SelectionError::OtherSource(source.context().to_owned()));
        }

        let version = target.get("/version").await.map_err(unreadable("the version", target))?;
        if version["minor"]
            .str()
            .trim_end_matches('+')
            .parse::<u32>()
            .is_ok_and(|minor| minor < TARGET_MINOR_MIN)
        {
            return Err(SelectionError::OldTarget(version["gitVersion"].str().to_owned()));
        }

        let source_claims =
            source.list(&format!("/api/v1/{CLAIMS}")).await.map_err(unreadable("PVCs", source))?;
        Ok(Self { source, target, source_claims, lists: BTreeMap::new() })
    }

    /// Returns the PVC of the source cluster that a PVC of the archive stands for. Renaming keeps the UID.
    fn original_of(&self, claim: &Value) -> Result<Value, SelectionError> {
        let by_uid = self.source_claims.iter().find(|original| original.uid() == claim.uid());
        let by_name = || self.source_claims.iter().find(|original| original.full_name() == claim.full_name());

        match by_uid.or_else(by_name) {
            None => Err(SelectionError::GoneFromSource(claim.full_name())),
            Some(original) if original["spec"]["volumeMode"] == "Block" => {
                Err(SelectionError::Block(claim.full_name()))
            }
            Some(original) => Ok(original.clone()),
        }
    }

    async fn users_in_target(&mut self, claim: &Value) -> Result<Vec<Consumer>, SelectionError> {
        let mut users = Vec::new();
        for resource in CONSUMERS {
            users.extend(Consumer::all(self.list(false, resource, claim).await?, claim.name()));
        }
        Ok(users)
    }

    /// Returns the pod that has mounted a PVC in the source cluster.
    async fn user_in_source(
        &mut self,
        claim: &Value,
        original: &Value,
    ) -> Result<Option<Consumer>, SelectionError> {
        let pods = self.list(true, CONSUMERS[0], original).await?;
        let is_exclusive =
            original["spec"]["accessModes"].items().iter().any(|mode| *mode == "ReadWriteOncePod");
        match Consumer::find(pods, original.name()).filter(|user| user.node().is_some()) {
            Some(user) if is_exclusive => {
                Err(SelectionError::Exclusive { claim: claim.full_name(), user: user.name() })
            }
            user => Ok(user),
        }
    }

    /// Lists a resource in the namespace of a PVC, once.
    async fn list(
        &mut self,
        is_source: bool,
        (root, resource): (&str, &str),
        claim: &Value,
    ) -> Result<&[Value], SelectionError> {
        let client = if is_source { self.source } else { self.target };
        let key = (is_source, format!("{root}/namespaces/{}/{resource}", escape(claim.namespace())));

        if !self.lists.contains_key(&key) {
            let list = ready::list(client, &key.1).await.map_err(unreadable(resource, client))?;
            self.lists.insert(key.clone(), list["items"].items().to_vec());
        }
        Ok(self.lists[&key].as_slice())
    }
}
