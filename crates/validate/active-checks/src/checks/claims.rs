//! Whether the claims that pods use can be read where they are mounted.

use super::{Check, Look, answers};
use crate::pod::Pod;
use crate::resources::{CLAIMS, PODS, Scratch};
use futures_util::future::join_all;
use object::{ObjectExt, Value};
use probe::fails;
use report::ObjectRef;
use std::collections::BTreeMap;

pub(super) static CHECK: Check = Check {
    name: "claims",
    layer: "storage",
    proves: "every claim that a pod uses, and another may mount beside it, can be read on its node and has room left",
    makes: "a pod beside those that use claims, for each node and namespace, which only reads",
    rules: &[
        fails(
            "ACTIVE_CLAIM_UNREADABLE",
            "a claim that is bound and mounted cannot be read",
            "the pod runs, and its data are out of reach",
            "look at the storage behind it and at the driver on the node; the pod may need a new mount, by a restart",
        ),
        fails(
            "ACTIVE_CLAIM_FULL",
            "a claim has hardly any room left",
            "the next write fails, and databases stop there",
            "enlarge the claim, if its class allows that (allowVolumeExpansion), or delete what is not needed",
        ),
    ],
    run: |scratch, look| Box::pin(run(scratch, look)),
};

/// So many claims are read.
const CLAIMS_MAX: usize = 200;
/// So many of them in one pod.
const TOGETHER_MAX: usize = 10;
/// The room that must be left, in hundredths (`KubePersistentVolumeFillingUp` of kubernetes-mixin).
const ROOM_MIN: u64 = 3;

/// What is said of a pod that runs and does not end.
const HANGS: &str = "it is Running";

/// Where claims are mounted: a namespace, a node and the user of the pod that has them.
type Place = (String, String, Option<i64>);

async fn run(scratch: &Scratch<'_>, mut look: Look) -> Look {
    let listed = async { Ok::<_, String>((scratch.list(PODS, "").await?, scratch.list(CLAIMS, "").await?)) };
    let (pods, claims) = match listed.await {
        Ok(listed) => listed,
        Err(reason) => return look.miss(reason),
    };
    let (places, left_out) = mounted(&pods, &claims);
    look.notes.extend(left_out);
    let count: usize = places.values().map(Vec::len).sum();
    if count == 0 {
        return look.skip("no pod uses a claim that another may mount beside it");
    }
    if count > CLAIMS_MAX {
        look.errors.push(format!("of {count} claims in use, {} were not read", count - CLAIMS_MAX));
    }
    let mut groups: Vec<(&Place, &[String])> = Vec::new();
    for (place, claims) in &places {
        groups.extend(claims.chunks(TOGETHER_MAX).map(|claims| (place, claims)));
    }
    groups.truncate(CLAIMS_MAX);
    let asked = (0..).zip(groups).map(async |(nth, (place, claims))| {
        let (namespace, node, user) = place;
        let folders: Vec<String> = claims.iter().map(|claim| format!("/volumes/{claim}")).collect();
        let words: Vec<&str> = ["look"].into_iter().chain(folders.iter().map(String::as_str)).collect();
        let name = format!("{}-{nth}", scratch.namespace);
        let claims = claims.iter().map(|claim| (claim.as_str(), true)).collect();
        let pod = Pod { node: Some(node), user: *user, claims, ..Pod::new(&name, &words) };
        (namespace, folders.clone(), scratch.answer(namespace, &pod).await)
    });
    for (namespace, folders, answer) in join_all(asked).await {
        match answer {
            // It has started with all of them, and hangs in one.
            Err(why) if why == HANGS => {
                for folder in &folders {
                    judge(&mut look, namespace, folder, "reading does not end");
                }
            }
            Ok(text) => answers(&text).for_each(|(folder, said)| judge(&mut look, namespace, folder, said)),
            Err(why) => {
                look.errors.push(format!("claims of namespace {namespace}: no pod beside them runs: {why}"))
            }
        }
    }
    look
}

fn judge(look: &mut Look, namespace: &str, folder: &str, said: &str) {
    let name = folder.trim_start_matches("/volumes/");
    let claim = ObjectRef::new("v1", "PersistentVolumeClaim", namespace, name);
    let numbers = said
        .split_once(' ')
        .and_then(|(free, all)| Some((free.parse::<u64>().ok()?, all.parse::<u64>().ok()?)));
    match numbers {
        // A file system that knows no size says nothing of its room.
        Some((free, all)) if all > 0 && free.saturating_mul(100) < all.saturating_mul(ROOM_MIN) => {
            let title = format!("{} of {} MiB are free", free >> 20, all >> 20);
            look.find("ACTIVE_CLAIM_FULL", claim, title);
        }
        Some(_) => {}
        // The folder is there, and belongs to somebody else.
        None if said.contains("Permission denied") => {}
        None => {
            look.find("ACTIVE_CLAIM_UNREADABLE", claim, format!("it is mounted and cannot be read: {said}"))
        }
    }
}

/// Gives the claims that running pods have mounted, by place, and says which of them can have no second pod.
fn mounted(pods: &[Value], claims: &[Value]) -> (BTreeMap<Place, Vec<String>>, Vec<String>) {
    let known: BTreeMap<(&str, &str), &Value> =
        claims.iter().map(|claim| ((claim.namespace(), claim.name()), claim)).collect();
    let (mut places, mut left_out, mut seen) =
        (BTreeMap::<Place, Vec<String>>::new(), Vec::new(), Vec::new());
    for pod in pods.iter().filter(|pod| pod.phase() == "Running" && !pod.is_deleting()) {
        let namespace = pod.namespace();
        let named = pod["spec"]["volumes"].items().iter().filter_map(|volume| {
            let ephemeral = || {
                (!volume["ephemeral"].is_null()).then(|| format!("{}-{}", pod.name(), volume["name"].str()))
            };
            volume["persistentVolumeClaim"]["claimName"].as_str().map(str::to_owned).or_else(ephemeral)
        });
        for name in named {
            let Some(claim) = known.get(&(namespace, name.as_str())).filter(|claim| claim.phase() == "Bound")
            else {
                continue;
            };
            let modes = claim["spec"]["accessModes"].items();
            if claim["spec"]["volumeMode"] == "Block" || modes.iter().any(|mode| mode == "ReadWriteOncePod") {
                left_out.push(format!("{namespace}/{name} is a disk or for one pod alone, and was not read"));
            } else if !seen.contains(&(namespace, name.clone())) {
                seen.push((namespace, name.clone()));
                let user = pod["spec"]["securityContext"]["runAsUser"].as_i64();
                let place =
                    (namespace.to_owned(), pod.node_name().to_owned(), user.filter(|user| *user != 0));
                places.entry(place).or_default().push(name);
            }
        }
    }
    (places, left_out)
}
