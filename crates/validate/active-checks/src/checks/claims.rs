//! Checks that the PVCs in use are readable on their nodes and have free space.

use super::{Check, CheckResults, parse_lines};
use crate::codes;
use crate::error::ActiveCheckError;
use crate::pod::CanaryPod;
use crate::resources::{CLAIMS, PODS, TestResources};
use futures_util::future::join_all;
use kubeclient::pods::{PodError, is_running_normally};
use object::{CollectMap, ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeMap;

pub(super) static CHECK: Check = Check {
    name: "claims",
    layer: "storage",
    proves: "every PVC in use can be read on its node and has free space",
    makes: "pods with read-only mounts of your PVCs, on the nodes and in the namespaces that use the PVCs",
    rules: codes::claims::RULES,
    run: |resources, results| Box::pin(run(resources, results)),
};

const PODS_MAX: usize = 200;
const CLAIMS_PER_POD_MAX: usize = 10;
/// The threshold of `KubePersistentVolumeFillingUp` in kubernetes-mixin.
const FREE_PERCENT_MIN: u64 = 3;

/// The namespace, node and user of the pod that mounts a PVC.
type MountGroup = (String, String, Option<i64>);

async fn run(resources: &TestResources<'_>, mut results: CheckResults) -> CheckResults {
    let listed = async {
        Ok::<_, ActiveCheckError>((resources.list(PODS, "").await?, resources.list(CLAIMS, "").await?))
    };
    let (pods, claims) = match listed.await {
        Ok(listed) => listed,
        Err(error) => return results.fail(&error),
    };

    let (mounts, skipped) = mounted(&pods, &claims, &resources.non_linux_nodes());
    results.notes.extend(skipped);
    let count: usize = mounts.values().map(Vec::len).sum();
    if count == 0 {
        return results.skip("no running pod uses a PVC that a second pod can mount");
    }

    let mut groups: Vec<(&MountGroup, &[String])> = Vec::new();
    for (mount, claims) in &mounts {
        groups.extend(claims.chunks(CLAIMS_PER_POD_MAX).map(|claims| (mount, claims)));
    }
    groups.truncate(PODS_MAX);
    let checked: usize = groups.iter().map(|(_, claims)| claims.len()).sum();
    if checked < count {
        results.errors.push(format!("checked only {checked} of {count} PVCs in use"));
    }

    let test_pods = (0..).zip(groups).map(async |(nth, (mount, claims))| {
        let (namespace, node, user) = mount;
        let directories: Vec<String> = claims.iter().map(|claim| format!("/volumes/{claim}")).collect();
        let args: Vec<&str> = ["look"].into_iter().chain(directories.iter().map(String::as_str)).collect();
        let name = format!("{}-{nth}", resources.namespace);
        let claims = claims.iter().map(|claim| (claim.as_str(), true)).collect();
        let pod = CanaryPod { node: Some(node), user: *user, claims, ..CanaryPod::new(&name, &args) };
        (namespace, directories.clone(), resources.run_pod(namespace, &pod).await)
    });

    for (namespace, directories, output_of_pod) in join_all(test_pods).await {
        match output_of_pod {
            // The pod has mounted all of its PVCs, and hangs while reading one.
            Err(ActiveCheckError::Pod(PodError::TimedOut { pod })) if is_running_normally(&pod) => {
                for directory in &directories {
                    evaluate(&mut results, namespace, directory, "the read timed out");
                }
            }
            Ok(text) => parse_lines(&text)
                .for_each(|(directory, output)| evaluate(&mut results, namespace, directory, output)),
            Err(error) => results.errors.push(format!(
                "cannot check the PVCs in namespace {namespace}, because the test pod did not run: {error}"
            )),
        }
    }

    results
}

fn evaluate(results: &mut CheckResults, namespace: &str, directory: &str, output: &str) {
    let name = directory.trim_start_matches("/volumes/");
    let claim = ObjectRef::new("v1", "PersistentVolumeClaim", namespace, name);
    let numbers = output
        .split_once(' ')
        .and_then(|(free, all)| Some((free.parse::<u64>().ok()?, all.parse::<u64>().ok()?)));
    match numbers {
        // A file system that reports no size is not considered full.
        Some((free, all)) if all > 0 && free.saturating_mul(100) < all.saturating_mul(FREE_PERCENT_MIN) => {
            let title = format!("the volume is almost full ({} of {} MiB free)", free >> 20, all >> 20);
            results.add_finding(codes::ACTIVE_CLAIM_FULL, claim, title);
        }
        Some(_) => {}
        // The volume is mounted, but belongs to another user.
        None if output.contains("Permission denied") => {}
        None => results.add_finding(
            codes::ACTIVE_CLAIM_UNREADABLE,
            claim,
            format!("the volume is mounted but cannot be read: {output}"),
        ),
    }
}

/// Returns the PVCs that running pods have mounted, and a note for each PVC that a second pod cannot mount.
fn mounted(
    pods: &[Value],
    claims: &[Value],
    non_linux_nodes: &[&str],
) -> (BTreeMap<MountGroup, Vec<String>>, Vec<String>) {
    let known: BTreeMap<(&str, &str), &Value> =
        claims.iter().map(|claim| ((claim.namespace(), claim.name()), claim)).collect_map();
    let mut mounts = BTreeMap::<MountGroup, Vec<String>>::new();
    let mut left_out = Vec::new();
    let mut seen = Vec::new();
    for pod in pods.iter().filter(|pod| pod.phase() == "Running" && !pod.is_deleting()) {
        let namespace = pod.namespace();
        for name in view::mounted_claims(pod).map(String::from) {
            let Some(claim) = known.get(&(namespace, name.as_str())).filter(|claim| claim.phase() == "Bound")
            else {
                continue;
            };
            let modes = claim["spec"]["accessModes"].items();
            if claim["spec"]["volumeMode"] == "Block" || modes.iter().any(|mode| mode == "ReadWriteOncePod") {
                left_out.push(format!("skipped PVC {namespace}/{name}, because it has volumeMode Block or access mode ReadWriteOncePod"));
            } else if non_linux_nodes.contains(&pod.node_name()) {
                left_out.push(format!(
                    "skipped PVC {namespace}/{name} on node {}, because test pods need Linux",
                    pod.node_name()
                ));
            } else if !seen.contains(&(namespace, name.clone())) {
                seen.push((namespace, name.clone()));
                let user = pod["spec"]["securityContext"]["runAsUser"].as_i64();
                let mount =
                    (namespace.to_owned(), pod.node_name().to_owned(), user.filter(|user| *user != 0));
                mounts.entry(mount).or_default().push(name);
            }
        }
    }
    (mounts, left_out)
}
