//! A live upgrade changes only the cluster that it is meant for, and loses no history.

use super::{cli, parsed, run, up};
use testkit::Cli;

const SHOP: &str = "
{apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {selector: {app: shop}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: shop}, spec: {selector: {matchLabels: {app: shop}},
  template: {metadata: {labels: {app: shop}}, spec: {containers: [{name: shop, image: shop}]}}}}
";
const LIVE: &str = "rehearse --quiet --context seaworthy --plan plan.yaml --live";

/// Writes a plan with the `cluster` of a generated one. Its test and its step leave a file.
fn write_plan(cli: &Cli, arguments: &str) {
    let generated = run(cli, &format!("rehearse --plan-only {arguments}"));
    let cluster = object::json::to_string(&object::yaml::parse(generated.exits(0)).unwrap()["cluster"]);

    let plan = format!(
        "{{apiVersion: seaworthy.dev/v1alpha1, kind: UpgradePlan, from: 1.36, soak: 1s, cluster: {cluster}, \
         tests: [{{name: it, run: touch ran}}], steps: [{{upgrade: addOns, to: 1.36, run: touch ran && test ! -e fails}}]}}"
    );
    cli.write("plan.yaml", plan);
}

#[test]
#[ignore = "slow"]
fn a_plan_for_a_copy_is_refused_on_production_unless_a_flag_names_it() {
    let cli = cli();
    let _production = up(&cli, SHOP, &[]);
    cli.write("staging.yaml", super::OTHER_CLUSTER);
    let _staging = crate::support::up(&cli, &["-f", "staging.yaml"]);
    let staging = "--kubeconfig ship.yaml --context seaworthy";
    run(&cli, "copy take --context seaworthy -o prod.tar.gz").exits(0);
    run(&cli, &format!("copy load prod.tar.gz {staging}")).exits(0);
    run(&cli, &format!("copy take {staging} -o staging.tar.gz")).exits(0);

    for source in [staging, &format!("{staging} --with cluster.yaml -n default"), "-f staging.tar.gz"] {
        write_plan(&cli, source);

        for flags in ["--yes", "--back-from 1", "--allow-cluster staging"] {
            let refused = run(&cli, &format!("{LIVE} {flags}"));
            refused.exits(2);
            assert!(refused.stderr.contains("--allow-cluster"), "{source}: {}", refused.transcript());
            assert!(!cli.directory().join("ran").exists(), "{source} {flags}");
        }
    }

    let on_staging = format!("{LIVE} --kubeconfig ship.yaml");
    let own = run(&cli, &on_staging);
    own.exits(0);
    assert!(own.stderr.contains("The plan was made for this cluster"), "{}", own.transcript());

    cli.write("fails", "");
    let allowed = run(&cli, &format!("{LIVE} --allow-cluster seaworthy"));
    assert!(allowed.exits(1).contains("--allow-cluster seaworthy --start-at 1"), "{}", allowed.transcript());

    write_plan(&cli, "-f prod.tar.gz");
    let of_production = run(&cli, &on_staging);
    assert!(
        of_production.stderr.contains("of which this cluster is a copy"),
        "{}",
        of_production.transcript()
    );
}

#[test]
#[ignore = "slow"]
fn an_outage_is_remembered_after_a_kill_and_a_state_without_history_is_continued() {
    let cli = cli();
    let _cluster = up(&cli, SHOP, &[]);
    cli.write(
        "plan.yaml",
        "
apiVersion: seaworthy.dev/v1alpha1
kind: UpgradePlan
from: 1.36
soak: 1s
steps:
- upgrade: addOns
  to: 1.36
  steps:
  - scale: {kind: Deployment, name: shop, replicas: 0}
  - run: until grep -q hasEnded plan.seaworthy.state.json; do sleep 1; done; kill -9 $PPID
  back:
  - scale: {kind: Deployment, name: shop, replicas: 1}
  - waitFor: {kind: Deployment, name: shop, field: status.readyReplicas, equals: 1}
",
    );

    let killed = run(&cli, LIVE);
    assert!(killed.stderr.contains("does not say which cluster it was made for"), "{}", killed.transcript());

    let roll_back = || run(&cli, &format!("{LIVE} --back-from 1")).exits(0).to_owned();
    let report = roll_back();
    assert!(report.contains("down for at least") && report.contains("and repaired 1 failure"), "{report}");

    let mut state = parsed(&cli.read("plan.seaworthy.state.json"));
    state.remove(&["history"]);
    cli.write("plan.seaworthy.state.json", object::json::to_string(&state));
    let report = roll_back();
    assert!(report.contains("compared with its saved state") && !report.contains("repaired"), "{report}");
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_test_is_not_verified_if_its_workflow_is_not() {
    if !crate::workflow::can_run_steps() {
        return;
    }

    let cli = cli();
    let _cluster = up(&cli, SHOP, &[]);

    for (name, script) in [("sound", "test 1 = 1"), ("piped", "test 1 = 2 | cat")] {
        let workflow = format!(
            "{{apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {{name: {name}}}, \
             spec: {{steps: [{{shell: {script}}}]}}}}"
        );
        cli.write(&format!("{name}.yaml"), workflow);
    }

    for (workflow, result, gaps) in [("sound.yaml", "proven", 0), ("piped.yaml", "nothing_wrong", 3)] {
        let plan = format!(
            "
apiVersion: seaworthy.dev/v1alpha1
kind: UpgradePlan
from: 1.36
soak: 1s
steps:
- {{upgrade: addOns, to: 1.36, run: $SEAWORTHY workflow run piped.yaml}}
tests:
- {{name: as a workflow, workflow: {workflow}}}
- {{name: in a command, run: $SEAWORTHY workflow run {workflow}}}
- {{name: in a step, steps: [{{run: $SEAWORTHY workflow run {workflow}}}]}}
- {{name: always sound, workflow: sound.yaml}}
"
        );
        cli.write("plan.yaml", plan);

        let ran = run(&cli, &format!("{LIVE} --format json"));
        let report = parsed(ran.exits(0));

        let is_of_test = |gap: &&object::Value| gap["subject"].str().starts_with("test ");
        assert_eq!(
            report["coverage"]["gaps"].items().iter().filter(is_of_test).count(),
            gaps,
            "{}",
            ran.stdout
        );
        assert_eq!(report["verdict"]["result"].str(), result, "{}", ran.stdout);
        std::fs::remove_file(cli.directory().join("plan.seaworthy.state.json")).unwrap();
    }
}

#[test]
#[ignore = "slow"]
fn an_upgrade_is_proven_only_if_it_has_tests_and_even_the_generated_ones_pass() {
    let cli = cli();
    let _cluster = up(&cli, SHOP, &[]);

    let rollout = |name: &str| {
        format!(
            "{{name: Deployment default/{name} rolls out, steps: [{{restart: {{kind: Deployment, namespace: default, name: {name}}}}}]}}"
        )
    };
    let cases =
        [(rollout("shop"), "proven"), (rollout("gone"), "nothing_wrong"), (String::new(), "nothing_wrong")];

    for (test, result) in cases {
        let plan = format!(
            "{{apiVersion: seaworthy.dev/v1alpha1, kind: UpgradePlan, from: 1.36, soak: 1s, tests: [{test}], \
             steps: [{{upgrade: addOns, to: 1.36, run: echo}}]}}"
        );
        cli.write("plan.yaml", plan);

        let ran = run(&cli, &format!("{LIVE} --format json"));

        assert_eq!(parsed(ran.exits(0))["verdict"]["result"].str(), result, "{}", ran.stdout);
        std::fs::remove_file(cli.directory().join("plan.seaworthy.state.json")).unwrap();
    }
}
