//! Tests which patches are proposed and proven.

use object::{ObjectExt, Time, Value};
use report::{Chapter, Decision, Draft, Examined, Finding, Fixes, ObjectRef, Outcome, Source, UnfixedStatus};
use rules::Parameters;
use scenario::{InitialState, simulation};
use std::time::Duration;
use trial::{FixSearch, Retrial, TrialRun, UpgradeTest};
use view::View;

type Trial<'a> = &'a dyn Fn(&View, &InitialState) -> TrialRun;

fn objects(manifests: &str) -> Vec<Value> {
    object::yaml::parse_all(manifests).expect("manifests")
}

fn node(name: &str, zone: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Node, metadata: {{name: {name}, labels: {{kubernetes.io/hostname: {name}, \
         topology.kubernetes.io/zone: {zone}}}}}, status: {{capacity: {{cpu: 8, memory: 8Gi, pods: 110}}, nodeInfo: \
         {{kubeletVersion: v1.34.3}}, conditions: [{{type: Ready, status: 'True'}}]}}}}\n"
    )
}

/// Runs a cluster for ten minutes.
fn settled(objects: impl IntoIterator<Item = Value>, now: Time) -> View {
    let view = View::from_objects(objects, now).with_kubernetes_version("v1.34.3");
    simulation::run_idle(&simulation::import(&view), Duration::from_mins(10), 1).expect("a run").view()
}

/// Starts `manifests` on the nodes of zone a, and then adds a node in zone b and the objects of `late`.
fn cluster(nodes: usize, manifests: &str, late: &str) -> View {
    let first: String = (0..nodes).map(|at| node(&format!("a{at}"), "a")).collect();
    let view = settled(objects(&(first + manifests)), Time::parse("2026-03-02T12:00:00Z").expect("a time"));

    let running = view.snapshot().iter().map(|(_, object)| object.clone());
    settled(running.chain(objects(&(node("b0", "b") + late))), view.now())
}

fn health(view: &View, _copy: &InitialState) -> TrialRun {
    TrialRun {
        chapters: vec![trial::validate(view, &Parameters::default(), None)],
        runbook: None,
        hidden: Vec::new(),
    }
}

fn whole_trial(view: &View, copy: &InitialState) -> TrialRun {
    let parameters = &Parameters::default();
    let managers = &|_| None;
    let mut run = health(view, copy);
    run.chapters.push(trial::test_resilience(view, copy, parameters, 1, managers, false));

    let test = UpgradeTest { view, copy, seeds: &(1..2), context: None, managers, progress: &|_| {} };
    let (chapters, runbook) = test.next_version(parameters, false);
    run.chapters.extend(chapters);
    run.runbook = runbook;

    trial::merge_repeats(view, &mut run.chapters);
    run
}

/// Searches for patches. The selection leaves out the objects named `excluded`.
fn check(view: &View, trial: Trial<'_>, trials_max: usize) -> Fixes {
    let run = trial(view, &simulation::import(view));
    let mut draft = Draft::new("trial", Source::new("manifests", "test"));
    draft.chapters = run.chapters;
    draft.runbook = run.runbook;

    let repeat = |view: &View, copy: &InitialState| Ok(trial(view, copy));
    let search = FixSearch {
        view,
        draft: &draft,
        is_selected: &|object| object.name() != "excluded",
        trial: Retrial::Cluster(&repeat),
        trials_max,
        destination: None,
        seed: 1,
    };
    search.run().0
}

/// Lists the patches, with a question mark before those that need a decision.
fn patches(fixes: &Fixes) -> Vec<String> {
    let line = |patch: &report::Patch| {
        let mark = if patch.needs_decision.is_some() { "? " } else { "" };
        format!("{mark}{} {}: {}", patch.object.kind, patch.object.name, patch.title)
    };
    fixes.patches.iter().map(line).collect()
}

#[track_caller]
fn assert_unfixed(fixes: &Fixes, name: &str, status: UnfixedStatus, reason: &str) {
    let mut unfixed = fixes.unfixed.iter().filter(|it| it.finding.object.name == name && it.status == status);
    assert!(unfixed.any(|it| it.reason.contains(reason)), "{name}, {reason}: {:#?}", fixes.unfixed);
}

fn object(api_version: &str, kind: &str, name: &str, fields: &str) -> String {
    format!(
        "---\n{{apiVersion: {api_version}, kind: {kind}, metadata: {{namespace: shop, name: {name}}}, {fields}}}\n"
    )
}

fn deployment(name: &str, replicas: u32) -> String {
    let template = format!(
        "{{metadata: {{labels: {{app: {name}, team: a}}}}, spec: {{containers: [{{name: app, image: '{name}:1', ports: [{{name: \
         http, containerPort: 8080}}]}}]}}}}"
    );
    let spec = format!(
        "spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: {name}}}}}, template: {template}}}"
    );
    object("apps/v1", "Deployment", name, &spec)
}

fn service(name: &str, app: &str, target: &str) -> String {
    object(
        "v1",
        "Service",
        name,
        &format!("spec: {{selector: {{app: {app}}}, ports: [{{port: 80, targetPort: {target}}}]}}"),
    )
}

fn served(name: &str, replicas: u32) -> String {
    deployment(name, replicas) + &service(name, name, "http")
}

fn budget(name: &str, rule: &str, labels: &str) -> String {
    let spec = format!("spec: {{{rule}, selector: {{matchLabels: {{{labels}}}}}}}");
    object("policy/v1", "PodDisruptionBudget", name, &spec)
}

#[test]
fn a_healthy_cluster_needs_no_further_trial() {
    let fixes = check(
        &cluster(1, &(served("web", 2) + &budget("web", "maxUnavailable: 1", "app: web")), ""),
        &health,
        10,
    );
    assert_eq!((fixes.trials, fixes.patches.len(), fixes.unfixed.len()), (0, 0, 0));
}

#[test]
#[ignore = "slow"]
fn a_port_or_a_selector_is_corrected_only_if_there_is_one_candidate() {
    let ingress = |name: &str| {
        let backend = format!("{{service: {{name: {name}, port: {{number: 81}}}}}}");
        object("networking.k8s.io/v1", "Ingress", name, &format!("spec: {{defaultBackend: {backend}}}"))
    };
    let manifests = [
        deployment("named", 1) + &service("named", "named", "web"),
        deployment("number", 1) + &service("number", "number", "8000"),
        deployment("dual", 1).replace("8080}", "8080}, {name: grpc, containerPort: 9090}")
            + &service("dual", "dual", "web"),
        deployment("reviews", 1) + &service("reviews", "review", "http"),
        deployment("pay-a", 1) + &deployment("pay-b", 1) + &service("pay", "pay", "http"),
        served("front", 1) + &ingress("front"),
        served("both", 1)
            .replace("[{port: 80,", "[{name: a, port: 90, targetPort: http}, {name: b, port: 80,")
            + &ingress("both"),
    ];
    let route = "spec: {rules: [{backendRefs: [{name: front, port: 80}, {name: front, port: 81}]}]}";
    let route = object("gateway.networking.k8s.io/v1", "HTTPRoute", "front", route);

    let fixes = check(&cluster(1, &manifests.concat(), &route), &health, 10);
    assert_eq!(
        patches(&fixes),
        [
            "HTTPRoute front: use port 80 of Service front",
            "Ingress front: use port 80 of Service front",
            "Service named: set the targetPort of port 80 to http",
            "? Service number: set the targetPort of port 80 to 8080",
            "Service reviews: select the pods of Deployment shop/reviews",
        ]
    );
    assert_eq!(
        fixes.patches[2].diff,
        " spec:\n   ports:\n   - port: 80\n-    targetPort: web\n+    targetPort: http\n"
    );
    assert_eq!(fixes.trials, 1);

    assert_unfixed(&fixes, "dual", UnfixedStatus::NoPatch, "several ports may be meant: 8080, 9090");
    assert_unfixed(&fixes, "pay", UnfixedStatus::NoPatch, "several workloads may be meant");
    assert_unfixed(&fixes, "both", UnfixedStatus::NoPatch, "any of the 2 ports");
}

#[test]
#[ignore = "slow"]
fn missing_rules_are_added_to_one_policy_in_one_patch() {
    let caller = |name: &str| {
        deployment(name, 1).replace("ports:", "env: [{name: CART_URL, value: 'http://cart'}], ports:")
    };
    let policy = |name: &str, kind: &str| {
        let spec = format!("spec: {{podSelector: {{matchLabels: {{app: {name}}}}}, policyTypes: [{kind}]}}");
        object("networking.k8s.io/v1", "NetworkPolicy", name, &spec)
    };
    let manifests =
        [served("cart", 1), policy("cart", "Ingress"), caller("web"), caller("api"), policy("api", "Egress")];

    let fixes = check(&cluster(1, &manifests.concat(), ""), &health, 10);
    assert_eq!(
        patches(&fixes),
        [
            "? NetworkPolicy api: allow calls from shop/api to shop/cart; allow DNS lookups",
            "? NetworkPolicy cart: allow calls from shop/api to shop/cart; allow calls from shop/web to shop/cart",
        ]
    );
}

#[test]
#[ignore = "slow"]
fn overlapping_budgets_are_narrowed_or_deleted_unless_an_operator_owns_them() {
    let owned = "name: queue, labels: {app.kubernetes.io/managed-by: queue-operator}}";
    let manifests = [
        deployment("web", 2) + &budget("web", "maxUnavailable: 1", "app: web"),
        deployment("api", 2) + &budget("team", "minAvailable: 3", "team: a"),
        deployment("cart", 2).replace("team: a", "team: b")
            + &budget("cart", "maxUnavailable: 1", "app: cart"),
        budget("cart-2", "minAvailable: 1", "app: cart"),
        deployment("queue", 2).replace("team: a", "team: c")
            + &budget("queue", "minAvailable: 2", "app: queue").replace("name: queue}", owned),
    ];

    let fixes = check(&cluster(1, &manifests.concat(), ""), &health, 10);
    assert_eq!(
        patches(&fixes),
        [
            "? PodDisruptionBudget cart-2: delete it, because PDB cart selects all its pods",
            "? PodDisruptionBudget team: exclude the pods of PDB web; allow the eviction of one pod",
        ]
    );
    assert_unfixed(&fixes, "queue", UnfixedStatus::NoPatch, "queue-operator manages");
}

#[test]
#[ignore = "slow"]
fn replicas_are_added_and_spread_but_never_to_a_workload_with_state() {
    let autoscaler =
        "spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: scaled}, maxReplicas: 5}";
    let on_disk = "spec: {volumes: [{name: data, hostPath: {path: /data}}], containers";
    let manifests = [
        served("checkout", 1) + &budget("checkout", "maxUnavailable: 0", "app: checkout"),
        served("cart", 2),
        served("scaled", 1) + &object("autoscaling/v2", "HorizontalPodAutoscaler", "scaled", autoscaler),
        served("files", 1).replace("spec: {containers", on_disk)
            + &budget("files", "minAvailable: 1", "app: files"),
        served("redis", 1),
        served("excluded", 1),
    ];

    let fixes = check(&cluster(1, &manifests.concat(), &node("b1", "b")), &whole_trial, 10);
    assert_eq!(
        patches(&fixes),
        [
            "Deployment cart: spread the pods over nodes and zones",
            "? Deployment checkout: run 2 replicas",
            "? HorizontalPodAutoscaler scaled: run at least 2 replicas",
            "? PodDisruptionBudget checkout: allow the eviction of one pod",
        ]
    );
    assert!(fixes.patches[0].diff.contains("ScheduleAnyway"));
    assert_eq!(fixes.decision, Some(Decision::NoGo));

    assert_unfixed(&fixes, "files", UnfixedStatus::NoPatch, "keeps state in volume");
    assert_unfixed(
        &fixes,
        "files",
        UnfixedStatus::Rejected,
        "it causes UPGRADE_SERVICE_SILENT on Service shop/files",
    );
    assert_unfixed(&fixes, "redis", UnfixedStatus::NoPatch, "redis keeps state");
}

#[test]
#[ignore = "slow"]
fn on_two_nodes_only_a_new_budget_prevents_the_downtime() {
    let fixes = check(&cluster(1, &served("web", 1), ""), &whole_trial, 10);
    assert_eq!(
        patches(&fixes),
        [
            "? Deployment web: run 2 replicas",
            "? PodDisruptionBudget web: create it, to evict one pod at a time"
        ]
    );
    assert_eq!(fixes.downtimes, []);
}

#[test]
#[ignore = "slow"]
fn a_failure_that_only_time_causes_in_the_copy_does_not_change_the_decision() {
    let view = cluster(1, &served("web", 1), &node("b1", "b"));
    let pending = object("v1", "Service", "public", "spec: {type: LoadBalancer, ports: [{port: 80}]}");
    let pending = objects(&pending).remove(0).with(&["metadata", "uid"], "public");
    let pending = pending.with(&["metadata", "creationTimestamp"], view.now().rfc3339());

    let all = view.snapshot().iter().map(|(_, object)| object.clone()).chain([pending]);
    let view = View::from_objects(all, view.now()).with_kubernetes_version("v1.34.3");
    assert_eq!(check(&view, &whole_trial, 10).decision, Some(Decision::Go));
}

#[test]
#[ignore = "slow"]
fn a_webhook_is_exempted_from_its_own_pods() {
    let webhook = "---\n{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: gate}, \
        webhooks: [{name: gate.example.com, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: {namespace: \
        shop, name: gate, port: 80}}, rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}]}";

    let fixes = check(&cluster(1, &served("gate", 1), &(node("b1", "b") + webhook)), &whole_trial, 10);
    assert_eq!(
        patches(&fixes),
        [
            "? ValidatingWebhookConfiguration gate: exempt namespace shop from webhook gate.example.com",
            "? Deployment gate: run 2 replicas",
        ]
    );
    assert_eq!(fixes.summary, "With these 2 patches the upgrade is Go, and shop/gate has no downtime.");
}

#[test]
#[ignore = "slow"]
fn a_patch_that_breaks_an_unrelated_object_is_found_within_the_limit_or_not_written() {
    let manifests = ["a", "b", "c", "d"].map(|name| deployment(name, 1) + &service(name, name, "web"));
    let view = cluster(1, &manifests.concat(), "");

    let with_side_effect = |view: &View, copy: &InitialState| {
        let mut chapter = Chapter::new("other", "Other", Examined::NOTHING);
        if view.get("services", "shop", "c").is_some_and(|it| it["spec"]["ports"][0]["targetPort"] == "http")
        {
            let node = ObjectRef::new("v1", "Node", "", "b0");
            chapter.findings.push(Finding::new(rules::codes::NODE_SILENT, Outcome::Warn, node, "is silent"));
        }

        let mut run = health(view, copy);
        run.chapters.push(chapter);
        run
    };
    let names =
        |fixes: &Fixes| fixes.patches.iter().map(|patch| patch.object.name.clone()).collect::<Vec<_>>();

    let fixes = check(&view, &with_side_effect, 10);
    assert_eq!(names(&fixes), ["a", "b", "d"]);
    assert_unfixed(&fixes, "c", UnfixedStatus::Rejected, "it causes NODE_SILENT on Node b0");

    let fixes = check(&view, &with_side_effect, 2);
    assert_eq!(names(&fixes), ["a", "b"]);
    assert_unfixed(&fixes, "d", UnfixedStatus::NotTested, "the limit of 2 trials was reached");
}
