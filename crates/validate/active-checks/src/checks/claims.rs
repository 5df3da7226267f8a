//! Checks that the PVCs in use are readable on their nodes and have free space.

use super::{Check, CheckResults, parse_lines};
use crate::canary::DENIED;
use crate::codes;
use crate::error::ActiveCheckError;
use crate::identity::Identity;
use crate::pod::CanaryPod;
use crate::resources::{CLAIMS, PODS, TestResources};
use futures_util::future::join_all;
use kubeclient::pods::{PodError, is_running_normally};
use object::{CollectMap, ObjectExt, Value};
use report::{Gap, GapKind, ObjectRef, Outcome};
use std::collections::BTreeMap;
use view::PodSpec;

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

/// Where and how an application mounts a PVC.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MountGroup {
    namespace: String,
    node: String,
    identity: Identity,
    /// Without this, it has only a `subPath`, and needs no access to the top directory.
    mounts_top: bool,
}

impl MountGroup {
    fn of(pod: &Value, claim: &str) -> Self {
        let spec = PodSpec::of_pod(pod);
        let is_of_claim = |mount: &&Value| {
            let mut volumes = spec.volumes().iter().filter(|volume| volume["name"] == mount["name"]);
            volumes.any(|volume| view::mounted_claim(pod, volume).is_some_and(|name| name == claim))
        };

        let mut group = Self {
            namespace: pod.namespace().to_owned(),
            node: pod.node_name().to_owned(),
            identity: Identity::of(pod, &Value::Null),
            mounts_top: false,
        };
        for container in spec.containers() {
            if let Some(mount) = container["volumeMounts"].items().iter().find(is_of_claim) {
                group.identity = Identity::of(pod, container);
                group.mounts_top = mount["subPath"].str().is_empty() && mount["subPathExpr"].str().is_empty();
                break;
            }
        }
        group
    }
}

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
        let MountGroup { namespace, node, identity, .. } = mount;
        let directories: Vec<String> = claims.iter().map(|claim| format!("/volumes/{claim}")).collect();
        let args: Vec<&str> = ["look"].into_iter().chain(directories.iter().map(String::as_str)).collect();
        let name = format!("{}-{nth}", resources.namespace);
        let claims = claims.iter().map(|claim| (claim.as_str(), true)).collect();
        let pod = CanaryPod {
            node: Some(node),
            identity: identity.clone(),
            claims,
            ..CanaryPod::new(&name, &args)
        };
        (mount, directories.clone(), resources.run_pod(namespace, &pod).await)
    });

    for (mount, directories, output_of_pod) in join_all(test_pods).await {
        let namespace = &mount.namespace;
        match output_of_pod {
            // The pod has mounted all of its PVCs, and hangs while reading one.
            Err(ActiveCheckError::Pod(PodError::TimedOut { pod })) if is_running_normally(&pod) => {
                for directory in &directories {
                    evaluate(&mut results, mount, directory, "the read timed out");
                }
            }
            Ok(text) => parse_lines(&text)
                .for_each(|(directory, output)| evaluate(&mut results, mount, directory, output)),
            Err(error) => results.errors.push(format!(
                "cannot check the PVCs in namespace {namespace}, because the test pod did not run: {error}"
            )),
        }
    }

    if results.gaps.len() == count {
        return results.skip("the test pods may read none of the PVCs");
    }
    results
}

fn evaluate(results: &mut CheckResults, mount: &MountGroup, directory: &str, output: &str) {
    let name = directory.trim_start_matches("/volumes/");
    let claim = ObjectRef::new("v1", "PersistentVolumeClaim", &mount.namespace, name);
    if let Some(mode) = output.strip_prefix(DENIED) {
        return evaluate_denial(results, mount, claim, u32::from_str_radix(mode.trim(), 8).ok());
    }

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
        None => results.add_finding(
            codes::ACTIVE_CLAIM_UNREADABLE,
            claim,
            format!("the volume is mounted but cannot be read: {output}"),
        ),
    }
}

/// Decides whether the application is denied too, or has permissions that the test pod lacks.
fn evaluate_denial(results: &mut CheckResults, mount: &MountGroup, claim: ObjectRef, mode: Option<u32>) {
    match mode.filter(|_| mount.mounts_top) {
        Some(mode) if mount.identity.is_denied_too(mode) => {
            let title = format!(
                "the volume is mounted, but its pod's user cannot read it: permission denied (mode {mode:03o})"
            );
            results.add_finding(codes::ACTIVE_CLAIM_UNREADABLE, claim, title);
        }
        // The application may run as root.
        Some(mode) if mode & 0o111 == 0 => {
            let title = format!(
                "the volume is mounted, but only root can read it: permission denied (mode {mode:03o})"
            );
            let mut finding = codes::ACTIVE_CLAIM_UNREADABLE.finding(claim, title);
            finding.outcome = Outcome::Warn;
            results.findings.push(finding);
        }
        _ => {
            let reason =
                "the test pod may not read it, but the application may have another user or a subPath";
            results.gaps.push(Gap::new(GapKind::NotVerified, claim.to_string(), reason).about(claim));
        }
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
                mounts.entry(MountGroup::of(pod, &name)).or_default().push(name);
            }
        }
    }
    (mounts, left_out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn a_denied_read_is_a_finding_or_a_gap() {
        let cases = [
            (value!({"runAsUser": 1000}), "", "0", Some(Outcome::Fail)),
            (value!({"runAsUser": 1000}), "", "700", Some(Outcome::Fail)),
            (value!({"runAsUser": 1000, "runAsGroup": 1000}), "", "770", Some(Outcome::Fail)),
            (value!({}), "", "0", Some(Outcome::Warn)),
            (value!({}), "", "700", None),
            (value!({"runAsUser": 0}), "", "700", None),
            (value!({"runAsUser": 1000}), "", "770", None),
            (value!({"runAsUser": 1000}), "files", "700", None),
            (value!({"runAsUser": 1000}), "", "(os error 13)", None),
        ];

        for (security, sub_path, mode, expected) in cases {
            let pod = value!({"spec": {
                "containers": [
                    {"name": "proxy", "securityContext": {"runAsUser": 1337}},
                    {"name": "app", "securityContext": security, "volumeMounts": [{"name": "data", "subPath": sub_path}]},
                ],
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}],
            }});

            let mut results = CheckResults::default();
            evaluate(
                &mut results,
                &MountGroup::of(&pod, "files"),
                "/volumes/files",
                &format!("{DENIED} {mode}"),
            );

            assert_eq!(results.findings.first().map(|finding| finding.outcome), expected, "{mode}: {pod}");
            assert_eq!(results.gaps.is_empty(), expected.is_some(), "{mode}: {pod}");
        }
    }
}
