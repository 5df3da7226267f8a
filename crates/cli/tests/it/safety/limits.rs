//! Input past a limit is refused, and a command past its time limit is killed.

use super::{cli, failing_pod, run, up};
use crate::real_control_plane::is_running;

#[test]
fn a_duplicate_key_among_waivers_is_an_error() {
    let cli = cli();
    cli.write("pod.json", failing_pod("web", "no"));
    let waiver =
        "{code: POD_START_ERROR, object: 'Pod a/b', object: '*', reason: a, owner: b, until: 2099-01-01}";
    cli.write("waivers.yaml", format!("waivers:\n- {waiver}\n"));
    let ran = run(&cli, "check -f pod.json --waivers waivers.yaml");
    assert!(
        ran.code == Some(2) && ran.stderr.contains("waivers.yaml:2:46: duplicate field \"object\""),
        "{}",
        ran.transcript()
    );
}

#[test]
#[ignore = "slow"]
fn the_alias_limit_and_the_number_of_errors_apply_to_a_whole_file() {
    let cli = cli();
    let levels: String =
        (1..7).map(|at| format!("a{at}: &a{at} [{}]\n", format!("*a{},", at - 1).repeat(10))).collect();
    let document = format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\na0: &a0 [{}]\n{levels}",
        "x,".repeat(10)
    );

    cli.write("one.yaml", &document);
    assert!(run(&cli, "check -f one.yaml --format json").exits(1).contains("larger than the limit of 3 MiB"));

    cli.write("aliases.yaml", document.repeat(100));
    let ran = run(&cli, "check -f aliases.yaml");
    assert!(
        ran.exits(3).contains("(document 3): YAML aliases") && !ran.stdout.contains("document 4"),
        "{}",
        ran.stdout
    );

    cli.write("broken.yaml", failing_pod("web", "no") + &"\n---\napiVersion: v1\nkind: [Pod".repeat(3000));
    assert!(run(&cli, "check -f broken.yaml").stdout.contains("2900 more errors not shown"));
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_matrix_that_overflows_or_is_empty_does_not_pass() {
    if !crate::workflow::can_run_steps() {
        return;
    }

    let cli = cli();
    let huge: String = (0..64).map(|at| format!("a{at}: [1, 2], ")).collect();
    for (copies, code, message) in [
        (format!("matrix: {{{huge}}}"), 3, "the limit is 1000"),
        ("matrix: {region: []}".to_owned(), 3, "`matrix.region` is empty"),
        ("shards: {file: []}".to_owned(), 3, "`shards.file` is empty"),
        ("count: 0".to_owned(), 0, ""),
    ] {
        let spec = format!("{{steps: [{{parallel: {{{copies}, shell: exit 1}}}}]}}");
        cli.write("w.yaml", format!("{{apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {{name: w}}, spec: {spec}}}"));
        let ran = run(&cli, "workflow run w.yaml");
        assert!(ran.code == Some(code) && ran.stderr.contains(message), "{}", ran.transcript());
    }
}

#[test]
#[ignore = "slow"]
fn an_upgrade_command_is_killed_with_its_children() {
    let cli = cli();
    let _cluster = up(
        &cli,
        "{apiVersion: v1, kind: Pod, metadata: {name: bare}, spec: {containers: [{name: a, image: a}]}}",
        &["--nodes=1"],
    );
    let plan = "apiVersion: seaworthy.dev/v1alpha1\nkind: UpgradePlan\nfrom: 1.36.3\nsoak: 1s\ncommandTimeout: 1s\n\
                steps: [{upgrade: nodes, nodes: [node-1], to: 1.36.9, run: 'sleep 170 & echo $! > pid; wait'}]";
    cli.write("plan.yaml", plan);

    let announcement = "Pod default/bare on node node-1: the pod has no controller";
    let planned = run(&cli, "rehearse --context seaworthy --plan plan.yaml --plan-only");
    assert!(planned.exits(0).contains(&format!("#   {announcement}")), "{}", planned.stdout);

    cli.write("plan.yaml", planned.stdout);
    let ran = run(&cli, "rehearse -q --context seaworthy --plan plan.yaml --live");
    assert!(ran.stderr.contains(announcement), "{}", ran.transcript());
    assert!(
        ran.exits(1).contains("timed out after 1 s") && ran.stdout.contains("UPGRADE_POD_LOST"),
        "{}",
        ran.stdout
    );
    assert!(!is_running(&cli.read("pid")));
}
