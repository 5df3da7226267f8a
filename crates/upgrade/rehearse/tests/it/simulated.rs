//! Tests simulated upgrades: restarts, blocked drains, rollbacks and plans.

use object::{Time, Value, value, yaml};
use rehearse::{ClusterPart, Plan, PlanError, Release, rehearse};
use report::{Chapter, Finding, Outcome};
use scenario::simulation::RealControllerManager;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use view::View;

const KUBEADM: &str = "kubeadm.alpha.kubernetes.io/cri-socket";

/// Two kubeadm nodes and a StatefulSet of two pods, as kube-controller-manager 1.33 leaves it: its ControllerRevision
/// has `null` for unset fields.
pub(crate) fn cluster() -> Vec<Value> {
    let template = value!({
        "metadata": {"labels": {"app": "db"}},
        "spec": {
            "containers": [{
                "name": "db", "image": "db:1", "resources": {}, "imagePullPolicy": "IfNotPresent",
                "terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File",
            }],
            "restartPolicy": "Always", "terminationGracePeriodSeconds": 30, "dnsPolicy": "ClusterFirst",
            "securityContext": {}, "schedulerName": "default-scheduler",
        },
    });

    let mut objects = yaml::parse_all(
        "\
apiVersion: v1
kind: Namespace
metadata: {name: shop, uid: shop}
status: {phase: Active}
",
    )
    .unwrap();

    for name in ["n1", "n2"] {
        let resources = value!({"cpu": "4", "memory": "16Gi", "pods": "110"});
        objects.push(value!({
            "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "uid": name, "annotations": {KUBEADM: "unix:///run/cri.sock"}},
            "status": {
                "allocatable": &resources, "capacity": &resources, "conditions": [{"type": "Ready", "status": "True"}],
                "nodeInfo": {"kubeletVersion": "v1.33.1"},
            },
        }));
    }

    objects.push(value!({
        "apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": "db", "namespace": "shop", "uid": "db", "generation": 1},
        "spec": {
            "replicas": 2, "serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": &template,
            "podManagementPolicy": "OrderedReady", "revisionHistoryLimit": 10,
            "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}},
        },
        "status": {
            "observedGeneration": 1, "replicas": 2, "readyReplicas": 2, "currentReplicas": 2, "updatedReplicas": 2,
            "availableReplicas": 2, "currentRevision": "db-1", "updateRevision": "db-1", "collisionCount": 0,
        },
    }));

    let owner = value!([{
        "apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "db", "controller": true,
        "blockOwnerDeletion": true,
    }]);
    let revision_template =
        template.clone().with(&["$patch"], "replace").with(&["metadata", "creationTimestamp"], Value::Null);
    objects.push(value!({
        "apiVersion": "apps/v1", "kind": "ControllerRevision",
        "metadata": {
            "name": "db-1", "namespace": "shop", "uid": "db-1", "ownerReferences": &owner,
            "labels": {"app": "db", "controller.kubernetes.io/hash": "1"},
        },
        "revision": 1, "data": {"spec": {"template": revision_template}},
    }));

    for (name, node) in [("db-0", "n1"), ("db-1", "n2")] {
        let condition = |kind: &str| value!({"type": kind, "status": "True"});
        let mut pod = value!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {
                "name": name, "namespace": "shop", "uid": format!("pod-{name}"), "ownerReferences": &owner,
                "generateName": "db-", "creationTimestamp": "2026-02-01T11:00:00Z",
                "labels": {
                    "app": "db", "controller-revision-hash": "db-1", "statefulset.kubernetes.io/pod-name": name,
                    "apps.kubernetes.io/pod-index": &name[3..],
                },
            },
            "spec": &template["spec"],
            "status": {
                "phase": "Running", "startTime": "2026-02-01T11:00:00Z", "podIP": format!("10.0.0.{}", &name[3..]),
                "conditions": [condition("Ready"), condition("ContainersReady"), condition("Initialized"), condition("PodScheduled")],
                "containerStatuses": [{
                    "name": "db", "image": "db:1", "ready": true, "restartCount": 0, "started": true,
                    "state": {"running": {"startedAt": "2026-02-01T11:00:00Z"}},
                }],
            },
        });

        pod.set(&["spec", "nodeName"], node);
        pod.set(&["spec", "hostname"], name);
        pod.set(&["spec", "subdomain"], "db");
        objects.push(pod);
    }

    objects
}

pub(crate) fn view(objects: Vec<Value>) -> View {
    View::from_objects(objects, Time::parse("2026-02-01T12:00:00Z").unwrap())
}

pub(crate) fn play(objects: Vec<Value>, from: &str, to: &str) -> Result<Vec<Chapter>, PlanError> {
    let view = view(objects);
    let plan = Plan::new(&view, Some(from), to)?;
    Ok(rehearse(&view, &plan, 1..2, &|_| None, &|_| {})?.chapters)
}

pub(crate) fn conclude(chapters: Vec<Chapter>) -> report::Report {
    let mut draft = report::Draft::new("rehearse", report::Source::default());
    draft.chapters = chapters;
    draft.records_coverage = true;
    draft.conclude()
}

/// Rehearses an upgrade, and returns the code and object of each finding with this outcome.
pub(crate) fn found(objects: Vec<Value>, from: &str, to: &str, outcome: Outcome) -> Vec<(String, String)> {
    let chapters = play(objects, from, to).unwrap();
    assert!(chapters.iter().all(|chapter| chapter.errors.is_empty()), "{chapters:?}");
    let found = chapters.iter().flat_map(Chapter::all_findings).filter(|finding| finding.outcome == outcome);
    found.map(|finding| (finding.code.clone(), finding.object.to_string())).collect()
}

#[test]
#[ignore = "slow"]
fn only_the_affected_patch_version_restarts_statefulsets() {
    let restarted = ("UPGRADE_RESTARTS_PODS".to_owned(), "StatefulSet shop/db".to_owned());
    let failures = |from, to| found(cluster(), from, to, Outcome::Fail);
    assert_eq!(failures("1.33", "1.34.0"), [restarted]);
    assert_eq!(failures("1.33", "1.34.2"), []);
    let idle = play(cluster(), "1.33", "1.33").unwrap();
    assert_eq!(idle.len(), 1, "nothing to go back from");
    assert_eq!(idle[0].all_findings().len(), 0, "the same release on both sides: {idle:?}");
}

#[test]
#[ignore = "slow"]
fn moving_a_pod_with_a_device_claim_is_not_verified() {
    let gaps = |objects| {
        let gaps = conclude(play(objects, "1.34.3", "1.35").unwrap()).coverage.unwrap().gaps;
        gaps.into_iter().filter(|gap| gap.reason.contains("DRA")).collect::<Vec<_>>()
    };
    assert_eq!(gaps(cluster()), []);

    let mut objects = cluster();
    let claims = value!([{"name": "gpu", "resourceClaimName": "gpu"}]);
    objects.last_mut().unwrap().set(&["spec", "resourceClaims"], claims);
    let found = gaps(objects);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].kind == report::GapKind::NotVerified && found[0].is_decisive(), "{found:?}");
    assert!(found[0].subject.ends_with("StatefulSet shop/db"), "{found:?}");
}

/// A controller manager that crashes on a Service from before dual-stack, as 1.36.1 does (kubernetes#138735).
struct CrashingManager;

impl controlplane::Program for CrashingManager {
    fn run(&self, ctx: sim::Ctx, place: controlplane::ProgramContext) -> Pin<Box<dyn Future<Output = ()>>> {
        Box::pin(async move {
            let state = place.world.snapshot();
            if state.list("services", None).all(|service| !service["spec"]["ipFamilies"].is_empty()) {
                return std::future::pending().await;
            }
            let process = ctx.process_name().to_string();
            let why = "exited with code 2".to_owned();
            let log = vec!["panic: index out of range [0] with length 0".to_owned()];
            place.world.failures.borrow_mut().push(controlplane::ProgramFailure {
                process,
                at: ctx.now(),
                why,
                log,
                is_crash: true,
            });
        })
    }

    fn remembering(&self, _: sim::Instant) -> Option<Arc<dyn controlplane::Program>> {
        None
    }
}

#[test]
fn a_component_that_crashes_on_stored_objects_is_reported_with_its_log() {
    let managers = |release: Release| {
        let is_next = release.to_string() == "1.36.1";
        is_next.then(|| RealControllerManager {
            release: release.to_string(),
            program: Arc::new(CrashingManager),
        })
    };
    let found = |families: Value| {
        let mut objects = cluster();
        objects.push(value!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": "db", "namespace": "shop", "uid": "service"},
            "spec": {"selector": {"app": "db"}, "clusterIP": "None", "clusterIPs": ["None"], "ports": [{"port": 80}]},
        }));
        objects.last_mut().expect("a Service").set(&["spec", "ipFamilies"], families);
        let view = view(objects);
        let mut plan = Plan::new(&view, Some("1.36"), "1.36.1").unwrap();
        plan.tests.clear();
        // Other steps would fail without controllers, which this test is not about.
        plan.steps.retain(|step| step.part == ClusterPart::Controllers);
        let chapters = rehearse(&view, &plan, 1..2, &managers, &|_| {}).unwrap().chapters;
        chapters.into_iter().flat_map(|chapter| chapter.findings).collect::<Vec<_>>()
    };
    let dies = found(Value::Null);
    let codes: Vec<&str> = dies.iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!(codes, ["UPGRADE_PROGRAM_FAILS"]);
    let title = "crashes in Kubernetes 1.36.1 because of Service shop/db: panic: index out of range [0] with length 0";
    assert_eq!(dies[0].title, title);
    assert_eq!(dies[0].affected.len(), 1);
    assert_eq!(found(value!(["IPv4"])), []);
}

/// A controller manager that only counts how often it is started.
struct CountingManager(Arc<AtomicUsize>);

impl controlplane::Program for CountingManager {
    fn run(&self, _: sim::Ctx, _: controlplane::ProgramContext) -> Pin<Box<dyn Future<Output = ()>>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Box::pin(std::future::pending())
    }

    fn remembering(&self, _: sim::Instant) -> Option<Arc<dyn controlplane::Program>> {
        None
    }
}

#[test]
fn the_waves_of_nodes_share_one_control_plane() {
    let starts = Arc::new(AtomicUsize::new(0));
    let managers = |release: Release| {
        let program = Arc::new(CountingManager(starts.clone()));
        (release.to_string() == "1.36.2")
            .then(|| RealControllerManager { release: release.to_string(), program })
    };
    let view = view(cluster());
    let mut plan = Plan::new(&view, Some("1.36.1"), "1.36.2").unwrap();
    plan.tests.clear();
    assert_eq!(plan.steps.iter().filter(|step| matches!(step.part, ClusterPart::Nodes(_))).count(), 2);
    rehearse(&view, &plan, 1..2, &managers, &|_| {}).unwrap();
    assert_eq!(starts.load(Ordering::Relaxed), 1);
}

#[test]
#[ignore = "slow"]
fn the_progress_counts_every_part_of_every_seed() {
    let view = view(cluster());
    let plan = Plan::new(&view, Some("1.35"), "1.37").unwrap();
    let begun = AtomicUsize::new(0);
    let total = AtomicUsize::new(0);
    let progress = |stage: &rehearse::Stage<'_>| {
        assert!(stage.done <= begun.fetch_add(1, Ordering::SeqCst), "{}", stage.name);
        total.store(stage.total, Ordering::SeqCst);
    };
    rehearse(&view, &plan, 1..3, &|_| None, &progress).unwrap();
    assert!(total.load(Ordering::SeqCst) > 2 * plan.steps.len());
    assert_eq!(begun.into_inner(), total.into_inner());
}

#[test]
#[ignore = "slow"]
fn a_pdb_that_allows_no_disruption_blocks_the_drain() {
    let mut objects = cluster();
    objects.push(value!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": "db", "namespace": "shop", "uid": "pdb"},
        "spec": {"minAvailable": 2, "selector": {"matchLabels": {"app": "db"}}},
    }));
    let blocked = ("UPGRADE_DRAIN_BLOCKED".to_owned(), "StatefulSet shop/db".to_owned());
    let chapters = conclude(play(objects, "1.35", "1.37").unwrap()).chapters;
    let failures = chapters.iter().flat_map(Chapter::all_findings).filter(|of| of.outcome == Outcome::Fail);
    let failures: Vec<_> = failures.map(|of| ((of.code.clone(), of.object.to_string()), of.impact)).collect();
    assert_eq!(
        failures,
        [(blocked, Some(report::Impact::AtRisk))],
        "one cause, whatever the number of nodes"
    );
    let rollback = &chapters[1].headline;
    assert!(rollback.ends_with("also block the rollback of nodes"), "{rollback}");
    let second_upgrade = &chapters[2].headline;
    assert!(second_upgrade.contains("1 of 1 workload blocks the drain"), "{second_upgrade}");
}

#[test]
#[ignore = "slow"]
fn evicting_the_only_pod_of_a_service_causes_an_outage() {
    let mut objects = cluster();
    let selector = |name: &str| value!({"statefulset.kubernetes.io/pod-name": name});
    for (name, selector) in [("one", selector("db-0")), ("both", value!({"app": "db"}))] {
        objects.push(value!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop", "uid": name},
            "spec": {"selector": selector, "clusterIP": "None", "ports": [{"port": 80}]},
        }));
    }
    let chapters = play(objects, "1.35", "1.36").unwrap();
    let found: Vec<&Finding> = chapters.iter().flat_map(Chapter::all_findings).collect();
    let [finding] = found.as_slice() else { panic!("{found:?}") };
    assert_eq!((finding.code.as_str(), finding.outcome), ("UPGRADE_SERVICE_SILENT", Outcome::Warn));
    // Both pods are on one node after the first drain, so the second drain affects both Services.
    assert!(
        finding.title.contains("shop/one for") && finding.title.contains("shop/both for"),
        "{}",
        finding.title
    );
}

#[test]
#[ignore = "slow"]
fn an_upgrade_advances_one_minor_version_at_a_time() {
    let titles = |from: &str, to: &str| -> Vec<String> {
        play(cluster(), from, to).unwrap().into_iter().map(|chapter| chapter.title).collect()
    };
    let there = ["Upgrade from 1.34 to 1.35", "Upgrade from 1.35 to 1.36"];
    let back = ["Rollback from 1.35 to 1.34", "Rollback from 1.36 to 1.35"];
    assert_eq!(titles("1.34", "1.36"), [there[0], back[0], there[1], back[1]]);
    let error = play(cluster(), "1.36", "1.35").unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot upgrade from 1.36 to 1.35: the target version is older than the cluster's current version"
    );
}

/// Rehearses a plan with these steps, and returns the findings.
fn follow(objects: Vec<Value>, steps: &str) -> Vec<Finding> {
    let head = "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradePlan\nfrom: 1.35\nsoak: 2m\nsteps:\n";
    let plan = Plan::parse("plan.yaml", &format!("{head}{steps}")).unwrap();
    let chapters = rehearse(&view(objects), &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters;
    assert!(chapters.iter().all(|chapter| chapter.errors.is_empty()), "{chapters:?}");
    chapters.into_iter().flat_map(|chapter| chapter.findings).collect()
}

#[test]
fn a_rollback_loses_new_fields_unless_they_are_undone_first() {
    let policy = "{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicy, metadata: {name: new}, spec: {\
        reinvocationPolicy: Never, mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: 'Object{}'}}], \
        matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], resources: [pods], operations: [CREATE]}]}}}";
    let driver = "{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: new}, spec: {preventPodSchedulingIfMissing: true}}";
    let upgrade = |back: &str| {
        format!(
            "- {{upgrade: apiServers, to: 1.36}}\n- {{upgrade: addOns, to: 1.36, steps: [{{apply: [{policy}, {driver}]}}]{back}}}\n"
        )
    };
    let lost = follow(cluster(), &upgrade(""));
    let reported: Vec<(&str, String)> =
        lost.iter().map(|of| (of.code.as_str(), of.object.to_string())).collect();
    let [(field, driver), (kind, policies)] = &reported[..] else { panic!("{reported:?}") };
    assert_eq!((*kind, *field), ("UPGRADE_NO_WAY_BACK", "UPGRADE_NO_WAY_BACK"));
    assert!(policies.starts_with("MutatingAdmissionPolicy (admissionregistration"), "{policies}");
    assert_eq!(driver, "CSIDriver new");
    assert!(
        lost[0].title.ends_with("drops the field spec.preventPodSchedulingIfMissing"),
        "{}",
        lost[0].title
    );

    let undone = ", back: [{delete: {kind: CSIDriver, name: new}}, {delete: {kind: MutatingAdmissionPolicy, name: new}}]";
    assert_eq!(follow(cluster(), &upgrade(undone)), []);
}

#[test]
fn a_failed_add_on_step_is_reported() {
    let scale = "{scale: {kind: Deployment, namespace: shop, name: nowhere, replicas: 2}}";
    let found = follow(cluster(), &format!("- {{upgrade: addOns, to: 1.35, steps: [{scale}]}}\n"));
    let [failed] = &found[..] else { panic!("{found:?}") };
    assert_eq!((failed.code.as_str(), failed.object.name.as_str()), ("UPGRADE_STEP_FAILED", "addOns"));
    assert!(failed.title.contains("\"nowhere\" not found"), "{}", failed.title);
}

#[test]
fn a_patch_of_an_unknown_field_fails_its_step() {
    let patch = |field: &str| {
        let patch =
            format!("{{kind: StatefulSet, namespace: shop, name: db, merge: {{spec: {{{field}: 3}}}}}}");
        follow(cluster(), &format!("- {{upgrade: addOns, to: 1.35, steps: [{{patch: {patch}}}]}}\n"))
    };
    assert_eq!(patch("replicas"), []);

    let found = patch("replics");
    assert!(
        found[0].outcome == Outcome::Fail && found[0].title.contains("no field \"replics\""),
        "{found:?}"
    );
}

#[test]
fn two_pods_with_one_name_violate_an_invariant() {
    // The node of db-0 is partitioned, and a user forces the pod to be recreated elsewhere.
    let step = "- upgrade: addOns
  to: 1.35
  faults: [{name: n1 is cut off, at: 1s, for: 1m, isolate: {process: kubelet-n1}}]
  steps: [{at: 5s, delete: {kind: Pod, namespace: shop, name: db-0, gracePeriodSeconds: 0}}]
";
    let found = follow(cluster(), step);
    let broken: Vec<_> = found.iter().filter(|of| of.code == "UPGRADE_BREAKS_RULE").collect();
    let [broken] = &broken[..] else { panic!("{found:?}") };
    assert!(
        broken.title.starts_with("property one-pod-per-statefulset-identity is violated"),
        "{}",
        broken.title
    );
}

#[test]
#[ignore = "slow"]
fn the_old_apis_can_be_emulated_until_the_last_step() {
    let view = view(cluster());
    let plan = Plan::new(&view, Some("1.34"), "1.36").unwrap().emulating();
    assert_eq!(Plan::parse("plan.yaml", &plan.to_yaml()).as_ref(), Ok(&plan));
    let steps = plan.steps.iter().filter(|step| !matches!(step.part, ClusterPart::Nodes(_)));
    let steps: Vec<String> = steps
        .map(|step| {
            let emulated = step.emulate.map_or(String::new(), |emulated| format!(" as {emulated}"));
            format!("{} {}{emulated}", step.part.name(), step.to)
        })
        .collect();
    let of = |old, new| {
        [format!("apiServers {new} as {old}"), format!("controllers {new}"), format!("apis {new}")]
    };
    assert_eq!(steps, [of("1.34", "1.35"), of("1.35", "1.36")].concat());
    let chapters = rehearse(&view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters;

    // The StatefulSet has no PDB, so a drain evicts both its pods.
    let findings = chapters.iter().flat_map(Chapter::all_findings);
    let found: Vec<_> = findings.map(|finding| (finding.code.as_str(), finding.outcome)).collect();
    assert_eq!(found, [("UPGRADE_WORKLOAD_DOWN", Outcome::Warn)]);

    let restored = chapters[1].prose.iter().find(|paragraph| paragraph.contains("etcd was restored"));
    assert!(
        restored.is_some_and(|paragraph| paragraph.contains("every Service kept its ready endpoints")),
        "{:?}",
        chapters[1].prose
    );
}

#[test]
fn an_add_on_with_the_version_of_the_cluster_is_upgraded_with_it() {
    let mut objects = cluster();
    let daemons = |name: &str, image: &str| {
        let labels = value!({"app": name});
        value!({
            "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name, "namespace": "kube-system", "uid": name},
            "spec": {
                "selector": {"matchLabels": &labels},
                "template": {"metadata": {"labels": &labels}, "spec": {"containers": [{"name": "c", "image": image}]}},
            },
        })
    };
    objects.push(daemons("kube-proxy", "registry.k8s.io/kube-proxy:v1.35.2"));
    objects.push(daemons("logs", "fluent/fluent-bit:1.35.2"));
    let plan = Plan::new(&view(objects), Some("1.35.2"), "1.36.3").unwrap();
    let step =
        plan.steps.iter().find(|step| step.part == ClusterPart::AddOns).expect("a step for kube-proxy");
    let images = |steps: &Value| -> Vec<String> {
        let applied =
            steps.items().iter().map(|step| &step["apply"]["spec"]["template"]["spec"]["containers"]);
        applied.flat_map(|containers| containers.items()).map(|of| of["image"].str().to_owned()).collect()
    };
    assert_eq!(images(&step.steps), ["registry.k8s.io/kube-proxy:v1.36.3"]);
    assert_eq!(images(&step.back), ["registry.k8s.io/kube-proxy:v1.35.2"]);
}

#[test]
#[ignore = "slow"]
fn findings_count_the_seeds_that_produced_them() {
    let view = view(cluster());
    let mut plan = Plan::new(&view, Some("1.33"), "1.34.0").unwrap();
    plan.tests.clear();
    let chapters = rehearse(&view, &plan, 1..4, &|_| None, &|_| {}).unwrap().chapters;
    let seen = chapters[0].findings[0].evidence.last().map(|evidence| evidence.observed.clone());
    assert_eq!(seen.as_deref(), Some("3 of 3 rehearsals"));
}

#[test]
fn a_plan_is_printed_edited_and_read_again() {
    let view = view(cluster());
    let plan = Plan::new(&view, Some("1.34.2"), "1.36.3").unwrap();
    let text = plan.to_yaml();
    assert_eq!(Plan::parse("plan.yaml", &text).as_ref(), Ok(&plan), "{text}");

    let head = "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradePlan\nfrom: 1.34\n";
    for (steps, wrong) in [
        (
            "steps: [{upgrade: apiServers, to: 1.36}]",
            "4:35: API servers on 1.34 can only be upgraded by one minor version at a time",
        ),
        (
            "steps: [{upgrade: controllers, to: 1.35}]",
            "4:36: controllers cannot be older than 1.34 or newer than the API servers (1.34 at this step)",
        ),
        (
            "steps: [{upgrade: nodes, to: 1.34}]",
            "4:19: `upgrade: nodes` needs a list of nodes: `nodes: [NAME, …]`",
        ),
        (
            "steps: [{upgrade: apiServer, to: 1.35}]",
            "4:19: unknown upgrade \"apiServer\"; did you mean \"apiServers\"?",
        ),
        ("soak: 0s\nsteps: []", "4:7: the duration must be between 1s and 24h"),
        ("steps: []", "4:8: the plan needs at least one step"),
        (
            "steps: [{upgrade: apiServers, to: 1.35, faults: [{name: x, crush: {}}]}]",
            "4:50: unknown kind of fault \"crush\"; did you mean \"crash\"?",
        ),
    ] {
        let error = Plan::parse("plan.yaml", &format!("{head}{steps}\n")).unwrap_err();
        assert_eq!(error.to_string(), format!("plan.yaml:{wrong}"));
    }

    let mut elsewhere = plan;
    elsewhere.steps[2].part = ClusterPart::Nodes(vec!["n9".to_owned()]);
    let error = rehearse(&view, &elsewhere, 1..2, &|_| None, &|_| {}).unwrap_err();
    assert_eq!(error.to_string(), "the upgrade plan names node n9, which does not exist in the cluster");
}

#[test]
fn unreadable_objects_are_distinguished_from_those_in_a_removed_api_version() {
    let mut objects = cluster();
    for (api_version, kind) in [
        ("storage.k8s.io/v1beta1", "VolumeAttributesClass"),
        ("networking.k8s.io/v1beta1", "ServiceCIDR"),
        ("scheduling.k8s.io/v1alpha2", "Workload"),
    ] {
        let metadata = value!({"name": "old", "namespace": "shop", "uid": kind});
        objects.push(value!({"apiVersion": api_version, "kind": kind, "metadata": metadata}));
    }
    let mut failures = found(objects, "1.36", "1.37", Outcome::Fail);
    failures.retain(|(code, _)| code == "UPGRADE_OBJECTS_LOST");
    assert_eq!(failures, [("UPGRADE_OBJECTS_LOST".to_owned(), "Workload shop/old".to_owned())]);
}

#[test]
fn a_fault_without_effect_is_reported() {
    let view = view(cluster());
    let mut plan = Plan::new(&view, Some("1.35"), "1.36").unwrap();
    plan.tests.clear();
    plan.steps.truncate(1);
    let fault = |details: Value| {
        value!([{"name": "x", "at": "1s", "for": "1m"}]).items()[0].clone().with(&["refuse"], details)
    };
    let client = "kube-controller-manager-0";
    plan.steps[0].faults = value!([fault(
        value!({"client": client, "resource": "ingresses.networking.k8s.io", "verb": "delete", "code": 500})
    )]);
    let chapters = rehearse(&view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters;
    let errors = &chapters[0].errors;
    assert!(errors.iter().any(|error| error.contains("had no effect")), "{errors:?}");
}

#[test]
fn an_old_cluster_is_upgraded_through_each_minor_version() {
    let view = view(cluster()).with_kubernetes_version("v1.30.14-eks-113cf36");
    let plan = Plan::new(&view, None, "1.33").unwrap().emulating();
    let servers = plan.steps.iter().filter(|step| step.part == ClusterPart::ApiServers);
    let steps: Vec<String> = servers.map(|step| format!("{} {}", step.to, step.emulate.is_some())).collect();
    assert_eq!(plan.from.to_string(), "1.30.14");
    assert_eq!(steps, ["1.31 false", "1.32 true", "1.33 true"]);
    let text = format!(
        "apiVersion: {}\nkind: UpgradePlan\nfrom: 1.29\nsteps: [{{upgrade: apiServers, to: 1.30}}]\n",
        scenario::API_VERSION
    );
    assert_eq!(Plan::parse("plan.yaml", &text).unwrap().steps[0].to.to_string(), "1.30");
}

#[test]
fn no_upgrade_is_planned_from_an_unknown_version() {
    assert_eq!(Plan::new(&view(Vec::new()), None, "1.37"), Err(PlanError::UnknownVersion));
}

#[test]
fn a_row_of_the_user_replaces_the_built_in_row_with_its_name() {
    let file = "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradeData\nregressions:\n\
        - {name: statefulset-restart, versions: '1.34.5', fixedIn: '1.34.6', effect: restarts, source: s, checked: 2027-01-01}\n";
    let rules = rules::RuleSet::parse("data.yaml", file).unwrap();
    let is_affected = |release: &str| {
        let rows = rules::UpgradeData::of(&rules).regressions_of(release);
        rows.iter().any(|row| row.name == "statefulset-restart")
    };
    assert!(is_affected("1.34.5") && !is_affected("1.34.0"));
    let Err(error) = rules::RuleSet::parse("data.yaml", &file.replace("2027-01-01", "soon")) else {
        panic!("the date is invalid");
    };
    assert!(error.to_string().contains("checked must be a date"), "{error}");
}
