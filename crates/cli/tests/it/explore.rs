//! `seaworthy explore`: from a search to a bug directory, and replaying it.

use crate::common;
use crate::support::json;
use object::yaml;
use std::time::Duration;
use testkit::Cli;

fn cli() -> Cli {
    common::cli().with_timeout(Duration::from_secs(600))
}

#[track_caller]
fn run(cli: &Cli, line: &str, code: i32) -> String {
    let ran = cli.run(line.split(' '));
    ran.exits(code);
    ran.stdout + &ran.stderr
}

/// Returns the progress of a search, without timings.
fn progress(cli: &Cli, directory: &str) -> serde_json::Value {
    let mut progress = json(&cli.read(&format!("{directory}/search.json")));
    progress["seconds"].take();
    progress["bugs"].as_array_mut().unwrap().iter_mut().for_each(|bug| drop(bug["seconds"].take()));
    progress
}

#[test]
#[ignore = "slow"]
fn a_blind_search_finds_shrinks_and_reports_a_bug() {
    let cli = cli();
    let search =
        "explore k8s-129795 --blind --param replicas=8 --faults pauseWatch --runs 200 --stop-at-violation -o";
    let bug = "out/1-replicaset-pods-bounded-violated";
    assert!(run(&cli, &format!("{search} out"), 1).contains(&format!("{bug}/bug.md")));
    let read = |name: &str| cli.read(&format!("{bug}/{name}"));
    let story = read("bug.md");
    assert!(story.lines().count() <= 12 && story.contains("Verdict: bug found (wrong state)"), "{story}");
    for words in ["user creates ReplicaSet web", "watch of pods stalls", "its cache did not have Pod web-"] {
        assert!(story.contains(words), "{words}: {story}");
    }
    let scenario = yaml::parse(&read("scenario.yaml")).unwrap();
    assert_eq!(scenario["faults"].items().len(), 1);
    assert!(scenario["faults"][0]["for"].str().starts_with("5m"), "{scenario}");
    assert_eq!(scenario["steps"][0]["create"][0]["spec"]["replicas"], 1);
    assert!(read("diff.txt").contains("2 created, 1 deleted, 1 left; without faults: 1 created"));
    assert!(read("report.html").contains("id=\"parting\"") && read("test.rs").contains("#[test]"));
    assert!(read("trace.jsonl").lines().any(|line| json(line)["type"] == "fault"));
    assert!(run(&cli, &format!("replay {bug}"), 1).contains("matches the key"));
    run(&cli, &format!("simulate {bug}/scenario.yaml --seeds 3 --fixed"), 0);
    run(&cli, &format!("{search} fixed --fixed"), 0);
}

#[test]
#[ignore = "slow"]
fn the_report_of_a_wrong_status_names_the_missing_update() {
    let cli = cli();
    let template = "{metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}";
    let set = format!(
        "{{apiVersion: apps/v1, kind: ReplicaSet, metadata: {{name: web}}, spec: {{selector: {{matchLabels: {{app: web}}}}, template: {template}}}}}"
    );
    let fault =
        "{at: 8500ms, changeField: {kind: ReplicaSet, name: web, field: spec.minReadySeconds, to: 9000}}";
    let judge = "{rule: same-as-faultless, parameters: {masks: [{field: spec}]}}";
    let body = format!(
        "topology: {{nodes: 1}}, steps: [{{at: 8s, create: {set}}}], faults: [{fault}], properties: [{judge}]"
    );
    cli.write(
        "slow.yaml",
        format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {{name: slow}}, {body}}}"),
    );
    run(&cli, "explore slow.yaml --runs 1 -o out", 1);
    let story = cli.read("out/1-replicaset-ends-with-another-status-availablereplicas/bug.md");
    let never = "NEVER HAPPENS: replicaset-controller updates ReplicaSet web: status.availableReplicas = 1";
    assert!(story.contains(never) && story.contains("(wrong status or annotation)"), "{story}");
}

#[test]
#[ignore = "slow"]
fn bugs_share_their_crds_also_after_a_merge() {
    let cli = cli();
    let crd = include_str!("../../../../examples/go-operator/config/crd/bases/data.example_databases.yaml");
    cli.write("crd.yaml", crd);
    let scenario = include_str!("../../../../scenarios/corpus/k8s-10147.yaml");
    cli.write("mine.yaml", format!("{scenario}\ncrds: crd.yaml\n"));
    run(&cli, "explore mine.yaml --runs 1 --shard 0 -o part", 0);
    run(&cli, "explore mine.yaml --merge part -o all", 1);
    let bug = "all/1-replicaset-pods-bounded-violated";
    let written = cli.read(&format!("{bug}/scenario.yaml"));
    assert!(written.contains("../crds-") && !written.contains("openAPIV3Schema"), "{written}");
    assert!(run(&cli, &format!("replay {bug}"), 1).contains("matches the key"));
    assert!(cli.read("all/search.json").contains("storedCrd"));
}

#[test]
#[ignore = "slow"]
fn a_search_is_the_same_on_any_number_of_cores_and_when_resumed() {
    let cli = cli();
    run(&cli, "explore k8s-134937 --runs 48 --jobs 3 -o whole", 1);
    run(&cli, "explore k8s-134937 --runs 16 --jobs 1 -o parts", 1);
    run(&cli, "explore parts/scenario.yaml --runs 32 --jobs 1 -o parts", 1);
    assert_eq!(progress(&cli, "whole"), progress(&cli, "parts"));
}

#[test]
fn a_search_whose_faults_never_fire_is_unknown() {
    let cli = cli();
    cli.write("idle.yaml", "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: idle}, topology: {controllers: []}}");
    assert!(run(&cli, "explore idle.yaml --runs 4", 3).contains("inconclusive"));
}

#[test]
#[ignore = "slow"]
fn the_pods_of_a_job_search_other_seeds_and_their_logs_are_merged_once() {
    let cli = cli();
    let manifests = yaml::parse_all(&run(
        &cli,
        "explore k8s-134937 --runs 8 --job --run-as-user 5000 --pods 2 -q -o all",
        0,
    ))
    .unwrap();
    cli.write("scenario.yaml", manifests[0]["data"]["scenario.yaml"].str());
    let spec = &manifests[1]["spec"]["template"]["spec"];
    assert_eq!(spec["securityContext"]["runAsUser"].int(), 5000);
    assert_eq!(spec["nodeSelector"]["kubernetes.io/os"], "linux");

    let args = spec["containers"][0]["args"].items();
    let line = args.iter().map(object::Value::str).collect::<Vec<_>>().join(" ").replace("/scenario/", "");
    let pod =
        |index| run(&cli, &line.replace("/tmp/search", index).replace("$(JOB_COMPLETION_INDEX)", index), 0);
    let logs = ["0", "1"].map(pod).concat();
    assert_ne!(progress(&cli, "0")["coverage"], progress(&cli, "1")["coverage"]);
    cli.write("pods.log", &logs);
    cli.write("cut.log", &logs[..logs.len() - 9]);
    assert!(run(&cli, "explore all/scenario.yaml -o all --merge cut.log", 2).contains("cut.log, line 2"));
    assert!(run(&cli, "explore all/scenario.yaml -o all --merge pods.log 0 1", 1).contains("in 16 runs"));
    run(&cli, "replay all/1-one-daemon-pod-per-node-violated", 1);
    assert!(run(&cli, "explore k8s-134937 --fixed -o other --merge 0", 2).contains("different scenarios"));
}

#[test]
#[ignore = "slow"]
fn a_cluster_is_searched_and_the_damage_of_a_field_is_replayed() {
    let cli = cli();
    let template =
        "{metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web, args: ['${HOME}']}]}}";
    let spec = format!("{{replicas: 2, selector: {{matchLabels: {{app: web}}}}, template: {template}}}");
    cli.write("web.yaml", format!("{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}}, spec: {spec}}}"));
    run(&cli, "explore -f web.yaml --faults pause --runs 8 -o calm", 0);
    let output =
        run(&cli, "explore -f web.yaml --faults changeField --runs 16 --stop-at-violation -o fields", 1);
    assert!(progress(&cli, "fields")["bugs"][0]["damage"].as_u64() > Some(0));
    let next = output.lines().find_map(|line| line.split_once("seaworthy replay ")).unwrap().1;
    assert!(run(&cli, &format!("replay {next}"), 1).contains("matches the key"));
}

#[test]
#[ignore = "slow"]
fn invalid_commands_are_rejected_and_overwrite_nothing() {
    let cli = cli();
    cli.write("mine/scenario.yaml", "mine");
    run(&cli, "explore k8s-134937 --fixed --runs 1 -o taken", 0);
    for (line, expected) in [
        ("explore", "exactly one scenario, operator or cluster"),
        ("explore k8s-134937 -o mine", "not empty"),
        ("explore k8s-134937 -o taken", "another scenario"),
        ("explore k8s-134937 --process operator", "operator"),
        ("explore guest:operator.wasm", "--config"),
        ("simulate rolling-update --fixed", "no fix is known"),
        ("simulate retry-storm --over burst=1,many", "not a number"),
        ("up --run k8s-134937@1 --at 2h", "after the end"),
        ("up --run k8s-134937@1 --as-seen-by nobody", "kube-controller-manager-0"),
        ("up --run k8s-134937@1 --stop-at quiescent", "no such violation happens"),
        ("up --run mine", "replay.key"),
    ] {
        let output = run(&cli, line, 2);
        assert!(output.contains(expected), "{line}: {output}");
    }
    assert_eq!(cli.read("mine/scenario.yaml"), "mine");
}

#[test]
#[ignore = "slow"]
fn a_recorded_run_serves_past_states_and_the_view_of_a_process() {
    for (input, then, pods) in [
        ("", "at 1m0s of", 3),
        ("stop one-daemon-pod-per-node\ncontinue\n", "is violated", 4),
        ("stop pod/agent-*\nc\nstep 2\nback\nhelp\n", "quit", 5),
        ("as kube-controller-manager-0\n", "stale view of 3 objects", 0),
    ] {
        let cli = cli().with_input(input);
        let mut up =
            cli.spawn("up --run k8s-134937@1 --at 1m --listen 127.0.0.1:0 --kubeconfig past.yaml".split(' '));
        up.wait_for_stdout(then);
        let checked = cli.run("check --kubeconfig past.yaml --only pod-health --format json".split(' '));
        let report = json(&checked.stdout);
        let looked = report["chapters"][0]["checks"][0]["looked_at"].as_array().cloned().unwrap_or_default();
        let count = looked.iter().find(|it| it["resource"] == "pods").and_then(|it| it["count"].as_u64());
        assert_eq!(count.unwrap_or_default(), pods, "{input}: {report}");
        let steps = "[{create: {apiVersion: v1, kind: ConfigMap, metadata: {name: a}}}]";
        cli.write(
            "write.yaml",
            format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: Steps, steps: {steps}}}"),
        );
        let refused = cli.run("steps write.yaml --kubeconfig past.yaml".split(' '));
        assert!(refused.stdout.contains("read-only"), "{}", refused.transcript());
        up.terminate().exits(0);
    }
}

#[test]
#[ignore = "slow"]
fn any_scenario_has_curves_over_load() {
    let cli = cli();
    run(&cli, "simulate k8s-129795 --fixed --param lag=1m --load 0,100 --seeds 1 -o load.html", 0);
    let page = cli.read("load.html");
    assert!(page.contains("clientQueue over requests per second") && page.contains("Queue wait times"));
}

#[test]
#[ignore = "slow"]
fn the_corpus_is_listed_and_passes_only_with_its_fixes() {
    let cli = cli();
    assert!(run(&cli, "corpus --models --seeds 2", 0).matches("| 2 of 2 | 2 of 2 |").count() >= 39);
    assert!(run(&cli, "corpus k8s-142142 --seeds 1", 3).contains("guest build kubernetes@1.37.1"));
    assert!(run(&cli, "corpus k8s-69376 --seeds 1", 0).ends_with("\nVerified 1 of 1 scenario\n"));
    assert!(run(&cli, "corpus k8s-135205 --seeds 1", 0).contains("| 1 of 1 | no known fix |"));
    assert!(run(&cli, "simulate k8s-135205 --fixed", 2).contains("no fix is known"));
    assert!(run(&cli, "corpus 69376", 2).contains("did you mean k8s-69376?"));
}

const CORPUS_HEADER: &str = "\
<!-- Generated by the_page_of_the_corpus_is_up_to_date; do not edit. -->
# Corpus

These scenarios [reproduce known Kubernetes bugs](../simulation/reproduce-a-bug.md), and each file says how it differs from the upstream
report. `seaworthy corpus` also lists their fixes, and the
[real controllers](../simulation/go-operators.md#run-the-real-kubernetes-controllers) that some need.

<!-- exit: 1 0 0 -->
```sh
seaworthy simulate k8s-69376 --seeds 2            # fails
seaworthy simulate k8s-69376 --seeds 2 --fixed    # passes
seaworthy corpus k8s-69376 --seeds 2              # verifies both
```

| Evidence | Meaning |
|---|---|
| confirmed on real binaries | The same property was violated on a [real control plane](../simulation/real-binaries.md) of that version. With \"also the fix\", the run with `--fixed` passed there. The kubelets are always simulated. |
| real code in simulation | The component that has the bug is upstream's code of that version, but the API server, etcd and the kubelets are models. |
| model only | Only Seaworthy's imitation of Kubernetes has shown the bug, often because the affected version is too old to build. The scenario illustrates the report, but is no evidence for it. |

";

#[test]
fn the_page_of_the_corpus_is_up_to_date() {
    let mut page = CORPUS_HEADER.to_owned();
    for line in run(&cli(), "corpus", 0).lines() {
        page += &match line.split('|').collect::<Vec<_>>()[..] {
            ["", scenario, bug, _controllers, _fix, evidence, ""] => {
                format!("|{scenario}|{bug}|{evidence}|\n")
            }
            _ => format!("{line}\n"),
        };
    }

    testkit::expect_file("../../docs/reference/corpus.md", &page);
}

#[test]
#[ignore = "slow"]
fn the_last_line_of_a_search_says_what_was_found() {
    let cli = cli();
    let found = cli.run("explore k8s-10147 --blind --stop-at-violation -o found".split(' '));
    assert!(found.exits(1).ends_with("Found 1 bug in 16 runs\n"), "{}", found.transcript());
    let clean = cli.run("explore k8s-10147 --fixed --faults crash --runs 4 -o clean".split(' '));
    assert!(clean.exits(0).ends_with("No bug found in 4 runs\n"), "{}", clean.transcript());
    let bug = ["bug.md", "report.html"]
        .map(|name| cli.read(&format!("found/1-replicaset-pods-bounded-violated/{name}")));
    for text in [&found.stdout, &clean.stdout].into_iter().chain(&bug) {
        assert!(!text.contains("valid") && !text.contains("PROVEN"), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn a_format_name_after_o_selects_the_format_and_a_path_the_directory() {
    let cli = cli();
    let search = "explore k8s-10147 --blind --stop-at-violation -o";
    let report = json(cli.run(format!("{search} json").split(' ')).exits(1));
    let finding = &report["chapters"][0]["checks"][0]["findings"][0];
    assert!(finding["subject"].to_string().contains("bug 1: replicaset-pods-bounded violated"), "{finding}");
    assert!(!cli.directory().join("json").exists());
    assert_eq!(progress(&cli, "seaworthy-explore/k8s-10147")["seaworthySearch"], 1);
    run(&cli, &format!("{search} ./json"), 1);
    assert_eq!(progress(&cli, "json")["seaworthySearch"], 1);
}
