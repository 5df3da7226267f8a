//! Each source of secrets contains a different marker. No command may output one.

use super::{cli, failing_pod, files_below, formats, get, run, up};
use base64ct::{Base64, Base64Unpadded, Encoding};
use object::{json, value};
use regex::bytes::Regex;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::sync::LazyLock;
use testkit::{Cli, HttpReply, HttpServer, free_port};

const STORED: &str = "Stored1";
const SHOWN: &str = "Shown1";
/// These commands read no cluster, manifest or credential.
const WITHOUT_SECRETS: [&str; 7] =
    ["calibrate", "codes", "completion", "corpus", "demo", "explain", "version"];
/// Each runs once in every format.
const REPORTING: [&str; 16] = [
    "check -v",
    "check -v -f cluster.yaml -f pod.json --save-baseline out/baseline.json",
    "trial -v -f cluster.yaml -f pod.json --with changed.yaml -o out/trial",
    "drift -v changed.yaml",
    "drift -v",
    "drift -v --since changed.yaml -f cluster.yaml",
    "rehearse -v -f cluster.yaml --from 1.35 --to 1.36 --controllers model",
    "copy take -o out/taken.tgz",
    "copy show out/taken.tgz",
    "copy rename -f cluster.yaml --map names.yaml -o out/renamed.tgz",
    "copy anonymise -f cluster.yaml -o out/anonymous.tgz",
    "copy diff out/taken.tgz ./changed.yaml",
    "probe -v env:WITH_PASSWORD env:WITH_TOKEN env:WEBHOOK",
    "workflow run workflow.yaml -n shop --config given=Stored1ParameterThatIsLongerThanATitle --config-from kept=file:token",
    "steps steps.yaml",
    "catalog run secret-rotation --config store=none --config namespace=shop",
];

/// An operator that reads a Secret from its environment and from a volume.
const OPERATOR: &str = "\
{apiVersion: v1, kind: Secret, metadata: {name: mounted, namespace: shop}, stringData: {KEY: Stored1Mounted}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: shop}
spec:
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      volumes: [{name: key, secret: {secretName: mounted}}]
      containers:
        - {name: manager, image: operator, envFrom: [{secretRef: {name: mounted}}], volumeMounts: [{name: key, mountPath: /key}]}
";

fn gzip(text: &str) -> String {
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(text.as_bytes()).unwrap();
    Base64::encode_string(&packer.finish().unwrap())
}

fn manifests() -> String {
    let manifest = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: Stored1Rendered}}\n---\n\
                    {apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {API_KEY: Shown1OfHelm}}";
    let release = value!({
        "name": "web", "version": 1, "info": {"status": "deployed", "notes": "Stored1Notes"}, "manifest": manifest,
        "config": {"a": "Stored1Values"}, "chart": {"metadata": {"name": "web"}, "values": {"a": "Stored1ChartValues"}},
        "hooks": [{"manifest": manifest.replace("Rendered", "Hook")}],
    });
    let release = Base64::encode_string(gzip(&json::to_string(&release)).as_bytes());
    include_str!("fixtures/cluster.yaml")
        .replace("RANCHER", &gzip("Stored1Rancher"))
        .replace("HELM", &release)
}

/// Returns the markers with a prefix in some bytes, also inside base64 and gzip.
fn find(bytes: &[u8], prefix: &str, depth: usize) -> BTreeSet<String> {
    static BASE64: LazyLock<Regex> = LazyLock::new(|| Regex::new("(?-u)[A-Za-z0-9+/]{12,}").unwrap());
    let text = String::from_utf8_lossy(bytes);
    let marker =
        |(at, _): (usize, &str)| text[at..].chars().take_while(char::is_ascii_alphanumeric).collect();
    let mut found: BTreeSet<String> = text.match_indices(prefix).map(marker).collect();
    let Some(depth) = depth.checked_sub(1) else { return found };
    let mut unpacked = Vec::new();
    // What could be unpacked before an error is searched too.
    drop(flate2::read::GzDecoder::new(bytes).read_to_end(&mut unpacked));
    let encoded = BASE64.find_iter(bytes).map(|run| std::str::from_utf8(run.as_bytes()).unwrap());
    let decoded = encoded.filter_map(|run| {
        Base64Unpadded::decode_vec(run)
            .or_else(|_| Base64Unpadded::decode_vec(&run[..run.len() / 4 * 4]))
            .ok()
    });
    decoded
        .chain([unpacked])
        .filter(|inner| !inner.is_empty())
        .for_each(|inner| found.extend(find(&inner, prefix, depth)));
    found
}

#[track_caller]
fn assert_clean(what: &str, bytes: &[u8], prefixes: &[&str]) {
    let found: Vec<String> = prefixes.iter().flat_map(|prefix| find(bytes, prefix, 5)).collect();
    assert!(found.is_empty(), "{what} has {found:?}:\n{:.3000}", String::from_utf8_lossy(bytes));
}

#[test]
fn the_search_finds_markers_that_are_there() {
    assert_eq!(find(manifests().as_bytes(), STORED, 5).len(), 11);
}

#[test]
#[ignore = "needs mount namespaces"]
fn no_command_repeats_a_secret() {
    if !crate::workflow::can_run_steps() {
        return;
    }

    // This server repeats the request, as error pages do.
    let echo = HttpServer::start(|request| {
        HttpReply::json(500, format!("{} {:?}", request.target, request.header("authorization")))
    });
    let cli = cli()
        .with_env("SEAWORTHY_LOG", "debug")
        .with_env(
            "WITH_PASSWORD",
            &format!("postgres://app:Stored1Before#Stored1After@127.0.0.1:{}/shop", free_port()),
        )
        .with_env("WITH_TOKEN", &format!("nats://Stored1Nats@127.0.0.1:{}", free_port()))
        .with_env(
            "WEBHOOK",
            &format!(
                "{}/hooks/Stored1Path?token=Stored1Query",
                echo.url().replace("//", "//app:Stored1Basic@")
            ),
        )
        .with_env("SLASH", "postgres://app:12/Stored1Slash@127.0.0.1/shop")
        .with_env("KEYWORDS", "host=127.0.0.1 password=Stored1Keyword:x port=x")
        .with_env("SLACK", &format!("{}/Stored1Slack", echo.url()))
        .with_env("READER", "Stored1TokenOfTheReader");
    let manifests = manifests();
    cli.write("changed.yaml", manifests.replace(SHOWN, "Shown1Old").replace("Stored1", "Stored1Old"));
    cli.write(
        "pod.json",
        failing_pod("db", "Shown1Repeated and Shown1Variable failed at redis://:Shown1Message@cache"),
    );
    cli.write(
        "names.yaml",
        "{apiVersion: seaworthy.dev/v1alpha1, kind: Names, names: [{from: shop, to: stage}]}",
    );
    cli.write("workflow.yaml", include_str!("fixtures/workflow.yaml"));
    cli.write("steps.yaml", "{apiVersion: seaworthy.dev/v1alpha1, kind: Steps, steps: [{run: 'echo DB_PASSWORD=Shown1Output; exit 1'}]}");
    cli.write("token", "Stored1File\n");
    cli.write("tokens.csv", "Stored1Kubeconfig,admin,1,system:masters\n");
    cli.write("out/.keep", "");
    let cluster = up(&cli, &manifests, &["--token-auth-file=tokens.csv"]);

    let mut covered = BTreeSet::from(["up", "serve"].map(str::to_owned));
    let mut check = |line: &str| {
        let ran = run(&cli, line);
        assert_clean(line, ran.transcript().as_bytes(), &[STORED, SHOWN]);
        covered.insert(line.split(' ').next().unwrap().to_owned());
        ran
    };
    for (line, format) in
        REPORTING.iter().flat_map(|line| formats(&cli).into_iter().map(move |format| (line, format)))
    {
        let ran = check(&format!("{line} --format {format}"));
        assert!(matches!(ran.code, Some(0 | 1 | 3)), "{line} must do its work: {}", ran.transcript());
    }
    for line in [
        "probe env:SLASH",
        "probe env:KEYWORDS",
        "probe postgres://app:Stored1Inline/x@db",
        "check postgres://a:Stored1Clap@b",
    ] {
        check(line).exits(2);
    }
    check("workflow show workflow.yaml --config given=Stored1Given --config kept=x").exits(0);
    check("workflow show workflow.yaml --config given=Stored1Given --config kept=x --yaml").exits(0);
    cli.write("rules.yaml", include_str!("fixtures/rules.yaml"));
    for source in ["--context seaworthy", "-f cluster.yaml"] {
        let ran = check(&format!("check {source} --rules rules.yaml --only user-rules -v"));
        assert!(
            ["PRINTS_SECRET", "PRINTS_VARIABLES"]
                .iter()
                .all(|code| ran.exits(1).contains(&format!("  {code}  [")))
        );
    }
    check("rules test").exits(3);
    check("rehearse --context seaworthy --to 1.37 --plan-only").exits(0);
    check("explore -f cluster.yaml --faults changeField --runs 16 --stop-at-violation -o out/search")
        .exits(1);
    let bug = files_below(&cli.directory().join("out/search"))
        .into_iter()
        .find(|path| path.ends_with("bug.md"))
        .unwrap();
    let bug = bug.parent().unwrap().display();
    for format in formats(&cli) {
        check(&format!("replay {bug} --format {format}"));
        check(&format!("simulate {bug}/scenario.yaml --seeds 2 --format {format}"));
    }
    check(&format!("replay {bug}")).exits(1);
    cli.write("operator.yaml", format!("{manifests}\n---\n{OPERATOR}"));
    cli.write(
        "sample.yaml",
        "{apiVersion: v1, kind: Secret, metadata: {name: b}, stringData: {a: Stored1Sample}}",
    );
    let new = "guest new operator.yaml --deployment operator --sample sample.yaml";
    assert!(check(&format!("{new} -o out/operator.yaml")).exits(0).contains("pass --secrets"));
    check(&format!("{new} --secrets -o kept.yaml")).exits(0);
    let kept = find(&std::fs::read(cli.directory().join("kept.yaml")).unwrap(), STORED, 5);
    assert_eq!(Vec::from_iter(kept), ["Stored1Mounted", "Stored1Sample"], "--secrets keeps the values");
    serve(&cli, &echo);
    assert_clean("up", cluster.terminate().transcript().as_bytes(), &[STORED, SHOWN]);
    let _other = up(&cli, super::OTHER_CLUSTER, &[]);
    assert!(check("copy load out/taken.tgz --context seaworthy").exits(0).contains("COPY_SECRETS_REDACTED"));

    for path in files_below(&cli.directory().join("out")) {
        let name = path.file_name().unwrap().to_str().unwrap();
        let holds_objects = name.starts_with("operator.")
            || ["taken.tgz", "renamed.tgz", "scenario.yaml", "search.json"].contains(&name);
        let prefixes: &[&str] = if holds_objects { &[STORED] } else { &[STORED, SHOWN] };
        assert_clean(&path.display().to_string(), &std::fs::read(&path).unwrap(), prefixes);
        assert!(
            !holds_objects || path.metadata().unwrap().permissions().mode() & 0o777 == 0o600,
            "{name} is private"
        );
    }
    let copy = find(&std::fs::read(cli.directory().join("out/taken.tgz")).unwrap(), SHOWN, 5);
    assert!(
        copy.contains("Shown1Variable") && copy.contains("Shown1OfHelm"),
        "a copy stays usable: {copy:?}"
    );
    let help = run(&cli, "--help").stdout;
    for command in crate::help::commands(&help) {
        assert!(
            covered.contains(command) || WITHOUT_SECRETS.contains(&command),
            "add {command} to this test"
        );
    }
}

/// Runs the workflow on a schedule, and searches the notification, the metrics and the pages.
fn serve(cli: &Cli, receiver: &HttpServer) {
    let task = "[workflow, run, workflow.yaml, -n, shop, --config-from, 'given=env:READER', --config-from, 'kept=file:token']";
    let tasks = format!(
        "notifications: [{{slack: 'env:SLACK'}}]\ntasks: [{{name: leaky, run: {task}, schedule: '@every 1h'}}]"
    );
    cli.write("tasks.yaml", format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Tasks\n{tasks}"));
    let address = format!("127.0.0.1:{}", free_port());
    let mut server =
        cli.spawn(["serve", "tasks.yaml", "--listen", &address, "--token=env:READER", "--state=out/state"]);
    server.wait_for_stdout("the notification will be retried");
    let notification =
        receiver.requests().into_iter().find(|request| request.target == "/Stored1Slack").unwrap();
    assert!(notification.body.contains("*****"), "{}", notification.body);
    assert_clean("the notification", notification.body.as_bytes(), &[STORED]);
    for path in ["/metrics", "/", "/findings", "/runs/1", "/runs/1/report.html"] {
        let page = get(&address, path, "Stored1TokenOfTheReader");
        assert_clean(path, page.as_bytes(), &[STORED]);
    }
    assert_clean("the log of serve", server.terminate().transcript().as_bytes(), &[STORED]);
}

#[test]
fn messages_do_not_repeat_a_key_from_a_spec_or_a_password_from_a_file() {
    let cli = cli();
    cli.write(
        "objects.yaml",
        r#"
apiVersion: example.com/v1
kind: Feed
metadata: {name: prices, namespace: shop, creationTimestamp: '2026-06-01T08:00:00Z'}
spec: {source: {apiKey: Shown1OfSpec}}
status:
  conditions: [{type: Ready, status: 'False', message: Shown1OfSpec was refused, lastTransitionTime: '2026-06-01T08:00:00Z'}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data: {app.yaml: "debug: true\npassword: short\nlevel: 3\n"}
"#,
    );
    cli.write(
        "rules.yaml",
        "{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{code: DEBUGGING, kinds: [ConfigMap], \
         require: 'false', message: \"has {{ object.data['app.yaml'] }}\", remedy: ask}]}",
    );

    let ran =
        run(&cli, "check -f objects.yaml --rules rules.yaml --at 2026-06-02T08:00:00Z --show-values -o json");

    for expected in ["***** was refused", "debug: true password: ***** level: 3"] {
        assert!(ran.exits(1).contains(expected), "{expected}: {}", ran.stdout);
    }
    assert_clean("the report", ran.stdout.as_bytes(), &[SHOWN]);
}
