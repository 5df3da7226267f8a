//! Whether a volume of each class can be made, written, and read by the next pod.

use super::{Check, Look};
use crate::canary::OK;
use crate::pod::Pod;
use crate::resources::{CLAIMS, CLASSES, Scratch, VOLUMES};
use futures_util::future::join_all;
use object::{ObjectExt, Value, value};
use probe::fails;
use report::ObjectRef;

pub(super) static CHECK: Check = Check {
    name: "volumes",
    layer: "storage",
    proves: "a volume of each class is made, takes what a pod writes, and gives it to the next one",
    makes: "a claim of 1 GiB and two pods for each StorageClass, of at most 5",
    rules: &[
        fails(
            "ACTIVE_VOLUME_NOT_MADE",
            "a claim gets no volume, or a pod cannot mount it",
            "the next pod with a new claim waits for ever",
            "look at the class's provisioner and at the driver on the node; kubectl get csinodes shows which drivers are there",
        ),
        fails(
            "ACTIVE_VOLUME_NOT_WRITTEN",
            "a new volume takes no data",
            "databases stop when their disk does",
            "free or enlarge the disk behind the class",
        ),
        fails(
            "ACTIVE_VOLUME_LOST",
            "the next pod does not find what was written",
            "a restart loses data",
            "do not use the class for anything that must last, and look at how its driver mounts",
        ),
    ],
    run: |scratch, look| Box::pin(run(scratch, look)),
};

const CLASSES_MAX: usize = 5;

async fn run(scratch: &Scratch<'_>, mut look: Look) -> Look {
    let classes = match scratch.list(CLASSES, "").await {
        Ok(classes) => classes,
        Err(reason) => return look.miss(reason),
    };
    // Who has no provisioner waits for volumes that people make.
    let is_made = |class: &&Value| class["provisioner"] != "kubernetes.io/no-provisioner";
    let classes: Vec<&str> = classes.iter().filter(is_made).map(ObjectExt::name).collect();
    if classes.is_empty() {
        return look.skip("no StorageClass makes volumes");
    }
    if classes.len() > CLASSES_MAX {
        look.errors.push(format!(
            "{} of {} classes were not tried",
            classes.len() - CLASSES_MAX,
            classes.len()
        ));
    }
    let tried = (0..)
        .zip(classes.into_iter().take(CLASSES_MAX))
        .map(async |(nth, class)| (class, keep(scratch, nth, class).await));
    for (class, kept) in join_all(tried).await {
        match kept {
            Ok(()) => {}
            Err(("", reason)) => look.errors.push(reason),
            Err((code, reason)) => {
                let object = ObjectRef::new("storage.k8s.io/v1", "StorageClass", "", class);
                look.find(code, object, reason);
            }
        }
    }
    look
}

/// Writes into a new volume and reads it in another pod; gives the code of what is wrong, or none if that is unknown.
async fn keep(scratch: &Scratch<'_>, nth: usize, class: &str) -> Result<(), (&'static str, String)> {
    let unknown = |reason: String| ("", reason);
    let claim = format!("volume-{nth}");
    let object = value!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": claim.as_str()},
        "spec": {
            "storageClassName": class, "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}},
        },
    });
    scratch.make(CLAIMS, object).await.map_err(unknown)?;
    let (folder, text) = (format!("/volumes/{claim}"), format!("{} {class}", scratch.namespace));
    let ran = async |name: &str, words: &[&str]| {
        let name = format!("{name}-{nth}");
        let pod = Pod { claims: vec![(&claim, false)], ..Pod::new(&name, words) };
        scratch.answer(&scratch.namespace, &pod).await
    };
    let written = ran("writes", &["write", &folder, &text]).await;
    // Of a class that keeps volumes, this one is not to be kept.
    if let Ok(volumes) = scratch.list(VOLUMES, "").await {
        let is_own = |volume: &&Value| {
            let of = &volume["spec"]["claimRef"];
            of["namespace"] == scratch.namespace.as_str() && of["name"] == claim.as_str()
        };
        if let Some(volume) = volumes.iter().find(is_own) {
            let given = scratch.give_back(volume).await;
            given.map_err(|refusal| {
                unknown(format!("volume {} would be kept: {}", volume.name(), refusal.reason))
            })?;
        }
    }
    match written.as_deref().map(str::trim) {
        Ok(OK) => {}
        Ok(said) => return Err(("ACTIVE_VOLUME_NOT_WRITTEN", format!("a new volume takes no data: {said}"))),
        Err(why) => {
            return Err(("ACTIVE_VOLUME_NOT_MADE", format!("a pod with a new claim does not run: {why}")));
        }
    }
    match ran("reads", &["read", &folder]).await.as_deref().map(str::trim) {
        Ok(said) if said == text => Ok(()),
        Ok(said) => Err(("ACTIVE_VOLUME_LOST", format!("the next pod reads {said:?}, not {text:?}"))),
        Err(why) => Err(("ACTIVE_VOLUME_LOST", format!("the next pod does not run with the claim: {why}"))),
    }
}
