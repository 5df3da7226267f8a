//! kubectl's conventions: selecting objects, namespaces and clusters, `--as`, flags before the command, and `-o`.

use crate::common::cli;
use crate::support::{FakeCluster, json, kubeconfig, well_formed};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use testkit::{Cli, CratePath, HttpReply, HttpServer, RunOutput};

static HARBOR: CratePath = CratePath::new("../core/rules/tests/fixtures/harbor");

/// Runs a command line whose words contain no spaces. `HARBOR` stands for the recorded broken cluster.
fn run(cli: &Cli, line: &str) -> RunOutput {
    cli.run(line.split_whitespace().map(|word| if word == "HARBOR" { HARBOR.as_str() } else { word }))
}

#[track_caller]
fn assert_refused(cli: &Cli, line: &str, code: i32, fragments: &[&str]) {
    let ran = run(cli, line);
    let has_message =
        ran.stderr.starts_with("error: ") && fragments.iter().all(|words| ran.stderr.contains(words));
    assert!(ran.code == Some(code) && has_message, "{line}: {}", ran.transcript());
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn findings(report: &Value) -> impl Iterator<Item = &Value> {
    let checks = items(&report["chapters"]).flat_map(|chapter| items(&chapter["checks"]));
    checks.flat_map(|check| items(&check["findings"]))
}

/// Checks the recorded cluster, and returns `CODE NAME` for each finding.
fn found(selection: &str) -> BTreeSet<String> {
    let report = json(&run(&cli(), &format!("check -f HARBOR -o json {selection}")).stdout);
    assert_eq!(report["problems"], serde_json::json!([]), "{selection}");
    let describe = |finding: &Value| {
        let object = finding.get("owner").unwrap_or(&finding["object"]);
        format!("{} {}", finding["code"].as_str().unwrap(), object["name"].as_str().unwrap())
    };
    findings(&report).map(describe).collect()
}

/// A pod in CrashLoopBackOff, with the label `app: NAME`.
fn crashing(namespace: &str, name: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: {name}, namespace: {namespace}, labels: {{app: {name}}}, \
         creationTimestamp: '2026-01-31T08:00:00Z'}}, spec: {{nodeName: worker-1, containers: [{{name: app, image: a}}]}}, \
         status: {{phase: Running, conditions: [{{type: Ready, status: 'False', lastTransitionTime: '2026-01-31T09:29:00Z'}}], \
         containerStatuses: [{{name: app, ready: false, restartCount: 40, state: {{waiting: {{reason: CrashLoopBackOff}}}}}}]}}}}\n"
    )
}

#[test]
#[ignore = "slow"]
fn objects_are_named_as_in_kubectl() {
    let cart = found("deploy/cart");
    assert_eq!(Vec::from_iter(&cart), ["POD_OOM_KILLED cart"]);
    for same in ["deployment cart -n shop", "Deployment.apps/cart", "-l app=cart", "deploy -l app=cart -A"] {
        assert_eq!(found(same), cart, "{same}");
    }
    let both = &cart | &found("deploy/search");
    assert_eq!(
        (both.len(), &found("deploy cart search"), &found("deploy/cart deploy/search")),
        (2, &both, &both)
    );
    assert!(found("deploy,sts").is_superset(&(&both | &found("sts/postgres"))));
    assert!(found("ns/shop").is_superset(&both) && !found("ns/shop").contains("CLAIM_UNUSED data-postgres"));
    assert!(found("bgppeer/reflectors").contains("LABEL_GONE reflectors"), "a custom resource");
    assert!(found("deploy/ledger").contains("VOLUME_ATTACH_FAILED ledger"), "a volume that it uses");
    assert!(found("ing/front").contains("POD_NOT_READY checkout"), "the cause of its outage");
    assert!(found("all").is_subset(&found("")), "a selection never adds findings");
}

#[test]
#[ignore = "slow"]
fn a_selection_that_matches_nothing_is_not_a_pass() {
    for (selection, code, fragments) in [
        ("deploy/carts", 3, &["\"carts\" not found", "help: did you mean cart?"][..]),
        ("deploy/cart deploy/nonesuch", 3, &["\"nonesuch\" not found", "existing deployments.apps: "]),
        ("deploy/cart -n data", 3, &["not found in namespace data"]),
        ("-l app=crat", 3, &["no objects match -l 'app=crat'", "did you mean app=cart?"]),
        ("limitranges", 3, &["no objects match limitranges"]),
        ("clusterrole/admin", 3, &["none of the checks applies"]),
        ("-n shop --exclude-namespace shop", 3, &["excludes every namespace"]),
        ("-n shopp", 3, &["shopp", "did you mean shop?"]),
        ("-n data,shopp", 3, &["shopp", "did you mean shop?"]),
        ("deplyment/cart", 2, &["unknown resource type", "did you mean deployment?"]),
        ("cart", 2, &["did you mean deployment/cart?"]),
        ("deploy/cart svc", 2, &["as a list of Kubernetes objects"]),
        ("deploy/shop/cart", 2, &["-n NAMESPACE"]),
        ("deploy/cart -l app=cart", 2, &["--selector cannot be used"]),
        ("-l app=(", 2, &["--selector"]),
    ] {
        assert_refused(&cli(), &format!("check -f HARBOR {selection}"), code, fragments);
    }
}

#[test]
fn a_path_without_f_gets_a_hint() {
    let cli = cli();
    cli.write("dump/pod.yaml", crashing("shop", "cart"));
    cli.write("deploy/pod.yaml", crashing("shop", "cart"));
    for path in ["dump", "dump/pod.yaml", "deploy", "deploy/", "deploy/pod.yaml", "missing.yaml"] {
        assert_refused(&cli, &format!("check {path}"), 2, &[&format!("check -f {path}")]);
    }
    run(&cli, "check --filename dump").exits(1);
}

#[test]
#[ignore = "slow"]
fn namespaces_are_combined_and_excluded() {
    let shop = found("-n shop");
    let data = found("-n data");
    let all = found("");
    assert_eq!(found("-n shop -n data"), &shop | &data);
    assert_eq!(found("-n shop,data,shop"), &shop | &data);
    assert_eq!(found("-n shop -A"), all, "as in kubectl");
    let rest = found("--exclude-namespace shop,edge");
    assert!(
        rest.is_subset(&all)
            && rest.contains("DEVICES_LOST gpu-1")
            && rest.contains("CLAIM_UNUSED data-postgres")
    );
    assert!(!rest.contains("POD_OOM_KILLED cart") && !rest.contains("WORKLOAD_OVER_QUOTA proxy"), "{rest:?}");
    assert!(
        run(&cli(), "check -f HARBOR --exclude-namespace shopp -o json")
            .exits(1)
            .contains("did you mean shop?")
    );
    assert_refused(&cli(), "trial -f HARBOR -n shop,data", 2, &["only one namespace"]);
    assert_refused(&cli(), "trial -f HARBOR -n shop -n data", 2, &["cannot be used multiple times"]);

    let piped = cli().with_input(["a", "b", "c"].map(|namespace| crashing(namespace, "web")).concat());
    assert_eq!(findings(&json(run(&piped, "check -f - -n a -n b -o json").exits(1))).count(), 2);
}

#[test]
fn each_namespace_is_listed_on_its_own() {
    let cluster = FakeCluster::start();
    let cli = cli();
    cli.write("config", kubeconfig(&cluster.url()));
    let report =
        json(run(&cli, "check --kubeconfig config -n shop -n bank --only pod-health -o json").exits(3));
    let paths: BTreeSet<String> =
        cluster.requests().iter().map(|request| request.path().to_owned()).collect();
    let pods: Vec<&String> = paths.iter().filter(|path| path.ends_with("/pods")).collect();
    assert_eq!(pods, ["/api/v1/namespaces/bank/pods", "/api/v1/namespaces/shop/pods"]);
    let errors = report["chapters"][0]["checks"][0]["errors"].to_string();
    assert!(errors.contains("shop") && errors.contains("bank"), "{errors}");
}

#[test]
fn a_baseline_does_not_count_unselected_findings_as_resolved() {
    let cli = cli();
    let pods = [
        crashing("shop", "cart"),
        crashing("shop", "search"),
        crashing("bank", "web"),
        crashing("ml", "infer"),
    ];
    cli.write("pods.yaml", pods.concat());
    run(&cli, "check -f pods.yaml --save-baseline base.json").exits(1);
    let compare = |selection: &str| {
        let ran = run(&cli, &format!("check -f pods.yaml --baseline base.json -o json {selection}"));
        json(ran.exits(0))["chapters"][0]["headline"].as_str().unwrap().to_owned()
    };
    for (selection, unchanged) in
        [("pod/cart", 1), ("-l app=web", 1), ("--exclude-namespace shop", 2), ("-n shop -n ml", 3)]
    {
        assert_eq!(
            compare(selection),
            format!("0 new, 0 worse, 0 gone, {unchanged} unchanged"),
            "{selection}"
        );
    }
    let fixed =
        pods[0].replace("40, state: {waiting: {reason: CrashLoopBackOff}}", "0, state: {running: {}}");
    cli.write("pods.yaml", fixed.replace("false", "true").replace("False", "True") + &pods[1]);
    assert_eq!(compare("pod/cart"), "0 new, 0 worse, 1 gone, 0 unchanged");
}

#[test]
#[ignore = "slow"]
fn only_takes_kubernetes_reasons_and_suggests_near_matches() {
    assert!(found("--only CrashLoopBackOff").contains("POD_CRASH_LOOP search"));
    assert!(found("--only oomkilled").contains("POD_OOM_KILLED cart"));
    assert_refused(&cli(), "check --only POD_CRASHLOOP", 2, &["did you mean POD_CRASH_LOOP"]);
    assert_refused(&cli(), "check --only pod-helth", 2, &["did you mean pod-health?"]);
    assert_refused(&cli(), "check --only STEP_FAILED", 2, &["no health check reports it"]);
}

#[test]
fn impersonation_reaches_every_request_and_flags_may_come_first() {
    for line in [
        "--kubeconfig config --as jane --as-group dev --context=other --as-group ops check",
        "--kubeconfig config copy --as jane take --as-group dev --as-group ops -o copy.tgz",
        "copy diff play other --kubeconfig config --as jane --as-group dev --as-group ops",
    ] {
        let cluster = FakeCluster::start();
        let cli = cli();
        let user = "users: [{name: u, user: {as: joe, as-groups: [admins]}}]";
        cli.write(
            "config",
            kubeconfig(&cluster.url())
                .replace("users: []", user)
                .replace("cluster: c}", "cluster: c, user: u}"),
        );
        let ran = run(&cli, line);
        assert!(!cluster.requests().is_empty(), "{line}: {}", ran.transcript());
        for request in cluster.requests() {
            let sent =
                request.headers.iter().filter(|(name, _)| name.to_lowercase().starts_with("impersonate-"));
            assert_eq!(sent.map(|(_, value)| value).collect::<Vec<_>>(), ["jane", "dev", "ops"], "{line}");
        }
    }
    assert_refused(&cli(), "check --as-group dev", 2, &["--as <USER>"]);
    assert_refused(&cli(), "check -f HARBOR --as jane", 2, &["cannot be used with"]);
    assert_refused(&cli(), "--as jane workflow run w.yaml", 2, &["--as"]);
}

#[test]
fn a_leading_kubeconfig_is_not_overwritten_by_up() {
    let cli = cli();
    let config = kubeconfig("http://127.0.0.1:9");
    cli.write("config", &config);
    assert_refused(&cli, "--kubeconfig config up", 2, &["seaworthy up --kubeconfig FILE"]);
    assert_eq!(cli.read("config"), config);
    run(&cli, "--kubeconfig config version").exits(0);
}

fn files_in(cli: &Cli) -> BTreeSet<String> {
    let entries = std::fs::read_dir(cli.directory()).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
#[ignore = "slow"]
fn o_selects_a_format_unless_it_is_a_path() {
    let cli = cli();
    cli.write("pod.yaml", crashing("shop", "cart"));
    let check = |output: &str| run(&cli, &format!("check -f pod.yaml {output}"));
    for format in ["text", "compact", "json", "yaml", "junit", "html", "markdown", "sarif", "prometheus"] {
        assert_eq!(check(&format!("-o {format}")).exits(1), check(&format!("--format {format}")).exits(1));
    }
    let yaml = check("-oyaml").stdout;
    assert!(yaml.lines().any(|line| line == "command: check"), "{yaml}");
    assert_eq!(
        json(&object::json::to_string(&object::yaml::parse(&yaml).unwrap())),
        json(&check("-o json").stdout)
    );
    assert!(check("--list -o yaml").exits(0).starts_with("checks:\n"));
    for (output, message) in [
        ("-o wide", "unsupported output format \"wide\""),
        ("-o jsonpath={.items}", "unsupported output format"),
        ("-o a.html -o name", "unsupported output format"),
        ("-o json -o markdown", "both print to stdout"),
        ("-o json --format html", "different formats"),
        ("-o a.txt -o b.txt --format json", "more than one -o"),
        ("-o a.html -o pod.yaml", "would be overwritten"),
    ] {
        assert_refused(&cli, &format!("check -f pod.yaml {output}"), 2, &[message]);
    }
    assert_refused(&cli, "trial -f pod.yaml -o wide", 2, &["unsupported output format"]);
    assert_refused(&cli, "copy anonymize -f pod.yaml -o json", 2, &["--format json", "-o ./json"]);
    assert_eq!(Vec::from_iter(files_in(&cli)), ["pod.yaml"]);

    check("-o ./json").exits(1);
    assert!(cli.read("json").contains("POD_CRASH_LOOP"));
    cli.write("json", crashing("shop", "cart"));
    run(&cli, "check -f json -o json").exits(1);
    assert_refused(&cli, "check -f json -o ./json", 2, &["would be overwritten"]);
}

#[test]
fn one_run_writes_several_formats() {
    let cli = cli();
    cli.write("pod.yaml", crashing("shop", "cart"));
    let check = |output: &str| run(&cli, &format!("check -f pod.yaml {output}"));
    let ran = check("-o report.html -o junit.xml -o markdown");
    assert_eq!(
        (ran.exits(1), &*ran.stderr),
        (check("-o markdown").exits(1), "Wrote report.html\nWrote junit.xml\n")
    );
    assert!(cli.read("report.html").starts_with("<!doctype html>"));
    well_formed(&cli.read("junit.xml"));

    let text = check("-o a.json -o a.yaml").stdout;
    let last = json(&cli.read("a.json"))["verdict"]["words"].as_str().unwrap().to_owned();
    assert!(text.ends_with(&format!("\nWrote a.json\nWrote a.yaml\n{last}\n")), "{text}");
    let partly = check("-o no/such/a.json -o b.json");
    assert!(
        partly.exits(2).contains("Wrote b.json") && !partly.stdout.contains("Wrote no/"),
        "{}",
        partly.transcript()
    );
}

#[test]
fn o_selects_a_format_in_the_other_commands_too() {
    let cli = cli();
    cli.write("pod.yaml", crashing("shop", "cart"));
    assert_eq!(json(&run(&cli, "trial -f pod.yaml -o json").stdout)["command"], "trial");
    assert_eq!(json(&run(&cli, "drift pod.yaml -f pod.yaml -o json").stdout)["command"], "drift");
    assert_eq!(Vec::from_iter(files_in(&cli)), ["pod.yaml", "seaworthy-report"]);
}

/// Writes a kubeconfig with one context for each server, and returns the command that checks all of them.
fn clusters(cli: &Cli, servers: &[(&str, String)]) -> String {
    let list = |entry: &dyn Fn(&str, &str) -> String| {
        servers.iter().map(|(name, url)| entry(name, url)).collect::<String>()
    };
    let contexts = list(&|name, _| format!("{{name: {name}, context: {{cluster: {name}}}}}, "));
    let clusters = list(&|name, url| format!("{{name: {name}, cluster: {{server: '{url}'}}}}, "));
    cli.write("config", format!("{{contexts: [{contexts}], clusters: [{clusters}]}}"));
    format!("check --kubeconfig config --only pod-health{}", list(&|name, _| format!(" --context {name}")))
}

#[test]
#[ignore = "slow"]
fn several_clusters_give_one_report() {
    let cluster = FakeCluster::start();
    let cli = cli();
    let check = clusters(&cli, &[("east", cluster.url()), ("west", cluster.url())]);
    let report = json(run(&cli, &format!("{check} -o json")).exits(1));
    let of_chapters =
        |field: &str| items(&report["chapters"]).map(|it| it[field].as_str().unwrap()).collect::<Vec<_>>();
    assert_eq!([of_chapters("id"), of_chapters("cluster")], [["check/east", "check/west"], ["east", "west"]]);
    let identities: BTreeSet<String> =
        findings(&report).map(|finding| finding["identity"].to_string()).collect();
    assert_eq!(identities.len(), 2);
    let text = run(&cli, &format!("{check} -v")).stdout;
    for expected in [
        "cluster east: 1 failure",
        "cluster west: 1 failure",
        "kubectl --kubeconfig config --context west -n shop logs",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    for format in ["text", "compact", "json", "yaml", "junit", "html", "markdown", "sarif"] {
        let written = run(&cli, &format!("{check} -o {format}")).stdout;
        assert!(written.contains("pod-700 in 2 of 2 clusters (east, west)"), "{written}");

        // Programs match the findings of each cluster by their identities.
        let is_for_programs = ["json", "yaml", "junit", "sarif"].contains(&format);
        for finding in ["pod-700 in cluster east", "pod-700 in cluster west"] {
            assert_eq!(written.contains(finding), is_for_programs, "{written}");
        }
    }
    let metrics = run(&cli, &format!("{check} -o prometheus")).stdout;
    assert_eq!(metrics.lines().count(), metrics.lines().collect::<BTreeSet<_>>().len(), "{metrics}");
    assert!(metrics.contains("cluster=\"west\""), "{metrics}");

    let one = "check --kubeconfig config --only pod-health -o json --context east";
    assert_eq!(run(&cli, &format!("{one} --context east")).stdout, run(&cli, one).stdout);
    assert_eq!(json(&run(&cli, one).stdout)["chapters"][0]["id"], "check");
    for flag in ["--watch", "--active", "--previous config", "--reports a"] {
        assert_refused(&cli, &format!("{check} {flag}"), 2, &["cannot be used with more than one --context"]);
    }
    let misspelled = run(&cli, &format!("{check} --context wets"));
    assert!(misspelled.exits(2).contains("did you mean west?") && misspelled.stdout.contains("2 failed"));
}

#[test]
fn clusters_have_their_own_baselines_and_errors() {
    let cluster = FakeCluster::start();
    let cli = cli();
    let down = HttpServer::start(|_| HttpReply::json(401, "{}"));
    let first = clusters(&cli, &[("east", cluster.url()), ("west", cluster.url())]);
    run(&cli, &format!("{first} --save-baseline base.json")).exits(1);
    let baseline = cli.read("base.json");

    let grown = clusters(&cli, &[("east", cluster.url()), ("north", cluster.url())]);
    let report = json(run(&cli, &format!("{grown} --baseline base.json -o json")).exits(1));
    assert_eq!(report["chapters"][0]["headline"], "0 new, 0 worse, 0 gone, 1 unchanged");
    assert_eq!(report["chapters"][1]["headline"], "1 new, 0 worse, 0 gone, 0 unchanged");

    let broken = clusters(&cli, &[("west", down.url()), ("east", cluster.url())]);
    let report =
        json(run(&cli, &format!("{broken} --baseline base.json --save-baseline base.json -o json")).exits(3));
    assert_eq!(report["chapters"][0]["outcome"], "error");
    assert_eq!(findings(&report).count(), 1);
    assert_eq!(cli.read("base.json"), baseline, "the findings of the unreachable cluster are kept");
}

#[test]
fn clusters_are_read_in_parallel() {
    // Each server responds only when the other one has a request, too.
    let arrived = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
    let met = Arc::new(AtomicUsize::new(0));
    let servers = [0, 1].map(|own: usize| {
        let arrived = arrived.clone();
        let met = met.clone();
        HttpServer::start(move |_| {
            let is_first = arrived[own].fetch_add(1, Ordering::SeqCst) == 0;
            let began = Instant::now();
            while arrived[1 - own].load(Ordering::SeqCst) == 0 && began.elapsed() < Duration::from_secs(20) {
                std::thread::sleep(Duration::from_millis(5));
            }
            met.fetch_add(
                usize::from(is_first && arrived[1 - own].load(Ordering::SeqCst) > 0),
                Ordering::SeqCst,
            );
            HttpReply::json(401, "{}")
        })
    });
    let cli = cli();
    run(&cli, &clusters(&cli, &[("east", servers[0].url()), ("west", servers[1].url())])).exits(3);
    assert_eq!(met.load(Ordering::SeqCst), 2);
}
