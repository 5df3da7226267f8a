//! One rule file in `trial`, `rehearse`, `simulate`, `explore` and `replay`.

use crate::common::cli;
use crate::support::json;
use testkit::Cli;

const RULES: &str = r#"apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
rules:
- code: ONE_ZONE
  kinds: [Deployment]
  namespaces: [prod-*]
  variables:
    ready: object.owned('Pod').filter(pod, pod.condition('Ready').status == 'True')
    in_zones: ready.map(pod, lookup('Node', pod.spec.nodeName).label('topology.kubernetes.io/zone'))
  when: object.field('status.observedGeneration', 0) > 0
  require: in_zones.exists(zone, zone != in_zones[0])
  message: has Ready pods in fewer than two zones
  remedy: echo "${HOME}"
"#;
const ONE_ZONE: &str = "has Ready pods in fewer than two zones";

/// A rule that can be evaluated only once the Deployment has a status, and then fails.
const BROKEN: &str = "apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
rules:
- {code: BROKEN, kinds: [Deployment], when: \"object.field('status.replicas', 0) > 0\", require: dyn(object).spec.absent > 0,
   message: m, remedy: r}
";

/// Two nodes in different zones, and a Deployment with a pod on each.
fn objects() -> Vec<String> {
    let node = |zone: &str| {
        format!(
            "{{apiVersion: v1, kind: Node, metadata: {{name: {zone}, labels: {{topology.kubernetes.io/zone: {zone}, \
             kubernetes.io/hostname: {zone}}}}}, status: {{allocatable: {{cpu: '4', memory: 8Gi, pods: '110'}}, \
             nodeInfo: {{kubeletVersion: v1.35.2}}, conditions: [{{type: Ready, status: 'True'}}]}}}}"
        )
    };
    let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: prod-shop}, spec: {replicas: 2, \
               selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: \
               [{name: web, image: 'web:1', resources: {requests: {cpu: '1'}}}]}}}}";
    vec![
        node("a"),
        node("b"),
        "{apiVersion: v1, kind: Namespace, metadata: {name: prod-shop}}".to_owned(),
        web.to_owned(),
    ]
}

fn with_files(scenario: &str) -> Cli {
    let cli = cli();
    cli.write("rules.yaml", RULES);
    cli.write("broken.yaml", BROKEN);
    cli.write("cluster.yaml", objects().join("\n---\n"));
    let head = "apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {name: zones}\ntopology: {kubelets: true}\n\
                objects: [{file: cluster.yaml}]\n";
    cli.write("zones.yaml", format!("{head}{scenario}"));
    cli
}

fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split_whitespace().map(|word| word.trim_matches('\''))
}

/// Returns the outcome and title of each finding with a code.
fn findings(report: &str, code: &str) -> Vec<String> {
    let report = json(report);
    let mut found = Vec::new();
    for chapter in report["chapters"].as_array().expect("chapters") {
        let parts = chapter["checks"].as_array().into_iter().flatten().chain([chapter]);
        let all = parts.flat_map(|part| part["findings"].as_array().into_iter().flatten());
        let text = |value: &serde_json::Value| value.as_str().expect("text").to_owned();
        found.extend(
            all.filter(|it| it["code"] == code).map(|it| text(&it["outcome"]) + " " + &text(&it["title"])),
        );
    }
    found
}

const DRAIN: &str = "steps: [{at: 30s, drain: {node: a}}]\n";
const REHEARSE: &str = "rehearse --from 1.35 --to 1.36 -f cluster.yaml --controllers model -o json";

/// The input has no pods, so the violation is only a warning.
const PARTIAL: &str = "(the input may lack some pods and replicasets.apps)";
const AFTER_CANARY: &str = "after upgrade step \"canary node a\"";

#[test]
#[ignore = "slow"]
fn a_trial_reports_what_a_loss_and_a_drain_violate() {
    let cli = with_files("");
    let ready = "- {code: NODE_DOWN, kinds: [Node], require: \"object.condition('Ready').status == 'True'\", message: m, remedy: r}";
    cli.write("rules.yaml", format!("{RULES}{ready}"));
    let run = cli.run(words("trial -f cluster.yaml --rules rules.yaml -o json"));
    let expected =
        ["if node a is lost", AFTER_CANARY].map(|when| format!("warn {when}: {ONE_ZONE} {PARTIAL}"));
    assert_eq!(findings(run.exits(0), "ONE_ZONE"), expected);
    assert_eq!(findings(run.exits(0), "NODE_DOWN"), [""; 0]);
}

#[test]
#[ignore = "slow"]
fn a_rehearsal_keeps_the_severity_and_blames_the_upgrade_only_for_what_is_new() {
    let cli = with_files("");
    let more = "- {code: OLD, kinds: [Deployment], severity: warn, require: 'false', message: is old, remedy: r}
- {code: NEW, kinds: [Node], require: \"object.status.nodeInfo.kubeletVersion.startsWith('v1.35')\", message: m, remedy: r}";
    cli.write("rules.yaml", format!("{RULES}{more}"));
    let run = cli.run(words(&format!("{REHEARSE} --rules rules.yaml")));
    assert_eq!(findings(run.exits(1), "OLD"), ["warn is old"]);
    assert_eq!(findings(run.exits(1), "ONE_ZONE"), [format!("warn {AFTER_CANARY}: {ONE_ZONE} {PARTIAL}")]);
    assert!(findings(run.exits(1), "NEW").contains(&format!("fail {AFTER_CANARY}: m")));
    cli.run(words(&format!("{REHEARSE} --rules rules.yaml --waive NEW=known"))).exits(0);
}

#[test]
#[ignore = "slow"]
fn a_rule_that_fails_in_a_simulated_state_is_an_error() {
    let cli = with_files("");
    for command in [
        REHEARSE,
        "simulate zones.yaml --seeds 2",
        "simulate zones.yaml --seeds 1 -o junit",
        "replay zones@1 --file zones.yaml",
    ] {
        let run = cli.run(words(&format!("{command} --rules broken.yaml")));
        assert!(
            run.exits(3).contains("could not be evaluated on Deployment prod-shop/web"),
            "{}",
            run.transcript()
        );
    }
    cli.run(words("explore zones.yaml --runs 1 --rules broken.yaml")).exits(2);
}

#[test]
#[ignore = "slow"]
fn a_scenario_checks_the_rules_of_the_command_line_and_prints_how_to_replay_them() {
    let healthy = with_files("");
    healthy.write("idle.yaml", BROKEN.replace("[Deployment]", "[StatefulSet]"));
    let both = "simulate zones.yaml --seeds 2 --rules rules.yaml --rules idle.yaml";
    assert!(healthy.run(words(both)).exits(0).contains("SKIP BROKEN"));
    healthy.run(words(&format!("{both} -o junit"))).exits(0);
    healthy.run(words("simulate zones.yaml --seeds 1 --rules idle.yaml -o junit")).exits(1);
    let cli = with_files(DRAIN);
    let run = cli.run(words("simulate zones.yaml --seeds 1 --rules rules.yaml"));
    let replay = run.exits(1).lines().find_map(|line| line.strip_prefix("  seaworthy ")).expect("a command");
    assert!(cli.run(words(replay)).exits(1).contains(ONE_ZONE));
    cli.run(words(replay.trim_end_matches("--rules rules.yaml"))).exits(2);
}

#[test]
#[ignore = "slow"]
fn a_bug_directory_contains_its_rules() {
    for (section, option) in [("", "--rules rules.yaml"), ("rules: [rules.yaml]", "")] {
        let cli = with_files(&format!("{DRAIN}{section}"));
        cli.run(words(&format!("explore zones.yaml --runs 1 --stop-at-violation -o out {option}"))).exits(1);
        cli.write("rules.yaml", "");
        assert!(cli.run(words("replay out/1-one-zone-violated")).exits(1).contains(ONE_ZONE));
    }
}

#[test]
fn properties_and_check_steps_name_the_codes_of_rules() {
    let simulate = |scenario: &str, code: i32| {
        let run = with_files(&format!("rules: [rules.yaml]\n{scenario}"))
            .run(words("simulate zones.yaml --seeds 1"));
        run.exits(code);
        run.transcript()
    };
    let healed = "steps:\n- {at: 30s, drain: {node: a}}\n- {at: 1m, uncordon: a}\n\
                  - scale: {kind: Deployment, namespace: prod-shop, name: web, replicas: 4}\n- check: {rules: [ONE_ZONE]}\n";
    simulate(healed, 1);
    simulate(&format!("{healed}properties: [{{rule: ONE_ZONE, kind: eventually, within: 2m}}]"), 0);
    assert!(
        simulate("properties: [{rule: ONE_ZONE, parameters: {namespace: other}}]", 1)
            .contains("was not tested")
    );
    assert!(simulate("properties: [{rule: ONE_ZONES}]", 2).contains("did you mean \"ONE_ZONE\""));
}

#[test]
#[ignore = "slow"]
fn a_problem_within_its_grace_period_leaves_a_property_undecided() {
    let simulate = |cpus: u32, created: &str, length: &str, kind: &str, code: i32| {
        let cli = cli();
        cli.write(
            "pod.yaml",
            format!(
                "{{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {{name: pod}}, topology: {{nodes: 1, nodesRest: true}},
                  steps: [{{at: {created}, create: {{apiVersion: v1, kind: Pod, metadata: {{name: web}},
                    spec: {{containers: [{{name: web, image: web, resources: {{requests: {{cpu: {cpus}}}}}}}]}}}}}}],
                  deadlines: {{runLength: {length}, liveness: {length}}}, properties: [{{rule: POD_UNSCHEDULABLE, kind: {kind}}}]}}"
            ),
        );
        cli.run(words("simulate pod.yaml --seeds 1")).exits(code).to_owned()
    };

    for kind in ["always", "never", "eventually"] {
        assert!(simulate(100, "10s", "2m", kind, 1).contains("undecided"), "{kind}");
        assert!(simulate(100, "10s", "7m", kind, 1).contains("violated"), "{kind}");
        simulate(1, "10s", "2m", kind, 0);
    }

    // A problem that has only just begun may be part of an ordinary start.
    simulate(100, "110s", "2m", "always", 0);
}
