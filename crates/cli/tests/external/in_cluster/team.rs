//! The API, manual runs, step logs and routed notifications of `seaworthy serve`.

use super::{ADMIN, BROKEN, Cluster, Daemon, INGRESS, READER, cli, curl, parsed, write_tasks};
use object::{Value, value};
use testkit::{HttpReply, HttpServer, poll};

#[test]
#[ignore = "needs real servers"]
fn the_api_pages_through_runs_and_trends_count_runs_that_are_no_longer_kept() {
    let cli = cli();
    cli.write("in.yaml", BROKEN);
    let daemon = Daemon::start(&cli, "keep: 2\ntasks: [{name: t, run: [check, -f, in.yaml]}]");
    let states: Vec<Value> = (0..5).map(|_| daemon.run("task=t")["state"].clone()).collect();
    let mut ids = Vec::new();
    let mut next = Some(String::new());
    while let Some(token) = next {
        let page = daemon.api(&format!("runs?task=t&limit=1&continue={token}"));
        ids.extend(page["items"].items().iter().map(|run| run["id"].int()));
        next = page["continue"].as_str().map(str::to_owned);
    }
    assert!(ids.starts_with(&[5, 4]) && !ids.contains(&3), "{ids:?}");
    let passed = states.iter().filter(|state| ["pass", "warn"].contains(&state.str())).count() as i64;
    let total = daemon.api("trends?task=t")["total"].clone();
    assert_eq!([total["runs"].int(), total["passed"].int()], [5, passed]);
    assert_eq!(daemon.api("tasks")["items"][0]["last_7_days"], total);
    for (path, status) in [
        ("runs?limit=501", 400),
        ("runs?tsak=t", 400),
        ("findings?state=x", 400),
        ("trends?task=x", 404),
        ("runs/9", 404),
    ] {
        let (code, body) = daemon.get(&format!("/api/v1/{path}"));
        assert!(code == status && !parsed(&body)["error"].str().is_empty(), "{path}: {code} {body}");
    }
    let url = format!("{}/api/v1/runs", daemon.url);
    assert_eq!([curl(&url, &[]).0, curl(&url, &["--oauth2-bearer", ADMIN, "-dtask=t"]).0], [401, 405]);
}

#[test]
#[ignore = "needs real servers"]
fn each_step_has_its_own_log_with_colors_and_without_secrets() {
    let cli = cli().with_env("WORD", "opensesame42");
    cli.write(
        "w.yaml",
        r#"
apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata: {name: w}
spec:
  config: {word: {type: string}}
  steps:
  - {name: first, shell: 'printf "\033[32m<i>green</i>\033[0m\n< first failed\nopen\033[1msesame42\n"'}
  - {name: second, shell: 'echo two; exit 1'}
  - {name: third, shell: 'echo never'}
"#,
    );
    let task = "{name: t, run: [workflow, run, w.yaml, --config-from, 'word=env:WORD']}";
    let daemon = Daemon::start(&cli, &format!("tasks: [{task}]"));
    let run = daemon.run("task=t");
    let steps: Vec<_> =
        run["steps"].items().iter().map(|step| [step["name"].str(), step["status"].str()]).collect();
    assert_eq!(steps, [["first", "passed"], ["second", "failed"], ["third", "skipped"]]);
    assert_eq!(daemon.get(run["steps"][0]["log"].str()).1, "<i>green</i>\n< first failed\n*****\n");
    let page = daemon.get("/runs/1").1;
    assert!(page.contains("<span class=\"c2\">&#60;i&#62;green"), "{page}");
    assert!(!(page + &cli.read("seaworthy-state/runs/1/output.txt")).contains("sesame"));
    assert!(daemon.get("/runs/1/output.txt").1.contains("\n  <i>green</i>\n"));
}

#[test]
#[ignore = "needs real servers"]
fn a_task_of_a_trigger_is_started_for_an_object_that_the_trigger_selects() {
    let cli = cli();
    let cluster = Cluster::start(&cli);
    for (name, labels) in [("web", "{app: web}"), ("other", "{}")] {
        let manifest =
            format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, labels: {labels}}}}}");
        cluster.apply(&format!("/api/v1/namespaces/default/configmaps/{name}"), &manifest);
    }
    let target = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let run = format!("[probe, '{}/$(NAMESPACE)/$(NAME)']", target.url());
    let trigger = "{event: modified, apiVersion: v1, kind: ConfigMap, selector: app=web}";
    let tasks =
        format!("tasks: [{{name: t, run: {run}, triggers: [{trigger}]}}, {{name: free, run: {run}}}]");
    let daemon = Daemon::start(&cli, &tasks);
    for (form, error) in [
        ("task=t", "needs the name"),
        ("task=t&name=web", "needs the namespace"),
        ("task=t&namespace=default&name=absent", "does not exist"),
        ("task=t&namespace=default&name=other", "no trigger of the task selects"),
        ("task=t&namespace=default&name=web&kind=Secret", "one of: ConfigMap"),
        ("task=free&namespace=default&name=--help", "is not a valid name"),
        ("task=free&namespace=a/b&name=web", "is not a valid namespace"),
    ] {
        let (status, page) = curl(&format!("{}/runs", daemon.url), &["--oauth2-bearer", ADMIN, "-d", form]);
        assert!(status >= 400 && page.contains(error), "{form}: {page}");
    }
    assert_eq!(
        daemon.run("task=t&namespace=default&name=web")["cause"],
        "started manually for ConfigMap default/web"
    );
    daemon.run("task=free&namespace=a&name=b");
    assert_eq!(
        target.requests().iter().map(|request| request.path()).collect::<Vec<_>>(),
        ["/default/web", "/a/b"]
    );
}

/// Returns the receiver in the manual's example that has these words.
fn example(words: &str) -> &'static str {
    let manual = include_str!("../../../../../docs/guides/notify.md");
    manual
        .split("```")
        .filter_map(|part| part.strip_prefix("yaml\nnotifications:\n"))
        .find(|part| part.contains(words))
        .unwrap()
}

#[test]
#[ignore = "needs real servers"]
fn the_examples_for_pagerduty_and_teams_get_their_alerts_and_resolutions() {
    const KEY: &str = "0123456789abcdef0123456789abcdef";
    const TITLE: &str = r#"a "quote" \ {{ secrets.routingKey }}"#;
    let [pager, teams, other] = [(); 3].map(|()| HttpServer::start(|_| HttpReply::json(202, "{}")));
    let cli = cli().with_env("PAGERDUTY_KEY", KEY).with_env("TEAMS_URL", &teams.url());

    let write_rule = |severity: &str, require: &str| {
        let rule = value!({"code": "TEAM_MISSING", "kinds": ["Namespace"], "severity": severity, "require": require,
                           "message": "has no team", "remedy": "add the label team"});
        let rules = value!({"apiVersion": "seaworthy.dev/v1alpha1", "kind": "RuleSet", "rules": [rule]});
        cli.write("rules.yaml", object::json::to_string(&rules));
    };
    write_rule("fail", "false");
    cli.write("shop.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");

    let pagerduty = example("routing_key").replace("https://events.pagerduty.com", &pager.url());
    assert!(!pagerduty.contains("https:"), "the test must not reach the real service");
    let run = "[check, -f, shop.yaml, --only=TEAM_MISSING]";
    let tasks = format!(
        "cluster: '{TITLE}'\nurl: http://ui.test\ntasks: [{{name: nightly, run: {run}}}, {{name: idle, run: {run}}}]\n\
         notifications:\n{pagerduty}{}- {{webhook: '{}', tasks: ['id*']}}",
        example("AdaptiveCard"),
        other.url()
    );
    let daemon = Daemon::start_with(&cli, &tasks, &["--rules=rules.yaml"]);

    for (severity, require) in
        [("warn", "false"), ("fail", "false"), ("warn", "false"), ("fail", "false"), ("fail", "true")]
    {
        write_rule(severity, require);
        daemon.run("task=nightly");
    }
    daemon.shows("/metrics", "seaworthy_waiting{queue=\"notifications\"} 0");

    let bodies = |server: &HttpServer| {
        server.requests().iter().map(|request| parsed(&request.body)).collect::<Vec<_>>()
    };
    let events = bodies(&pager);
    let cards = bodies(&teams);
    let actions: Vec<&str> = events.iter().map(|event| event["event_action"].str()).collect();
    assert_eq!(actions, ["trigger", "resolve", "trigger", "resolve"]);
    assert!(
        events
            .iter()
            .all(|event| event["routing_key"] == KEY && event["dedup_key"] == events[0]["dedup_key"])
    );
    assert_eq!(["source", "severity"].map(|field| events[0]["payload"][field].str()), [TITLE, "critical"]);
    assert!(
        events[0]["payload"]["summary"].str().contains("has no team")
            && events[0]["dedup_key"].str().len() == 20
    );
    assert_eq!((cards.len(), other.requests().len()), (5, 0));

    let card = &cards[4]["attachments"][0]["content"];
    assert!(card["body"][0]["inlines"][0]["text"].str().contains("[resolved]"), "{card}");
    assert_eq!(card["actions"][0]["url"], "http://ui.test/runs/5");

    // The routing key is a secret, so it must not be stored.
    let log = std::fs::read(cli.directory().join("seaworthy-state/state.db-wal")).unwrap();
    assert!(!String::from_utf8_lossy(&log).contains(KEY));
}

/// Returns a pod of the Deployment `cart` that has been waiting for this reason since a time of day.
fn waiting_pod(name: &str, reason: &str, since: &str) -> String {
    let time = format!("'2026-01-15T{since}:00Z'");
    format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: cart-5d8f7c9b4-{name}, namespace: shop, creationTimestamp: {time},
           labels: {{pod-template-hash: 5d8f7c9b4}},
           ownerReferences: [{{apiVersion: apps/v1, kind: ReplicaSet, name: cart-5d8f7c9b4, uid: a, controller: true}}]}},
          spec: {{nodeName: a, containers: [{{name: app, image: cart}}]}},
          status: {{phase: Pending, startTime: {time}, conditions: [{{type: Ready, status: 'False', lastTransitionTime: {time}}}],
            containerStatuses: [{{name: app, ready: false, state: {{waiting: {{reason: {reason}}}}}}}]}}}}"
    )
}

/// The server recognizes a grace period by the words of a note, so this test uses the real check.
#[test]
#[ignore = "needs real servers"]
fn the_grace_period_of_a_replaced_pod_does_not_resolve_its_incident() {
    let cli = cli();
    let run = "[check, -f, pod.yaml, --only=pod-health, --at=2026-01-15T10:00:00Z]";
    let daemon = Daemon::start(&cli, &format!("tasks: [{{name: t, run: {run}}}]"));

    for (pod, result, state) in [
        (waiting_pod("x2x7k", "ImagePullBackOff", "09:00"), "fail", "firing"),
        (waiting_pod("q9z4m", "ImagePullBackOff", "09:59"), "warn", "firing"),
        (waiting_pod("q9z4m", "CreateContainerError", "09:00"), "fail", "firing"),
        (waiting_pod("q9z4m", "Completed", "09:00").replace("Pending", "Succeeded"), "pass", "resolved"),
    ] {
        cli.write("pod.yaml", pod);
        assert_eq!(daemon.run("task=t")["state"], result);

        let incidents = daemon.api("incidents")["items"].clone();
        let incidents: Vec<_> =
            incidents.items().iter().map(|of| [of["object"].str(), of["state"].str()]).collect();
        assert_eq!(incidents, [["Deployment shop/cart", state]]);
    }

    assert_eq!(daemon.api("incidents/1")["findings"].items().len(), 2);
    daemon.shows("/incidents/1", "POD_IMAGE_PULL");
}

#[test]
#[ignore = "needs real servers"]
fn the_overview_passes_only_the_namespaces_that_a_task_has_checked() {
    let cli = cli();
    let _cluster = Cluster::start(&cli);
    let tasks = "tasks: [{name: one, run: [check, -n, default]}, {name: most, run: [check, --exclude-namespace=kube-public]}]";
    let daemon = Daemon::start(&cli, tasks);
    let passes = |namespace: &str| daemon.get(&format!("/?namespace={namespace}")).1.contains(">passed</a>");

    daemon.run("task=one");
    assert_eq!(["", "kube-system"].map(passes), [false, false]);

    daemon.run("task=most");
    assert_eq!(["", "kube-system", "kube-public", "typo"].map(passes), [true, true, false, false]);

    assert!(!daemon.shows("/?namespace=%3Ci%3E", "Nothing was tested").contains("<i>"));
    assert_eq!(daemon.get("/?layer=compute&stage=typo").0, 404);
}

#[test]
#[ignore = "needs real servers"]
fn the_overview_shows_an_unreachable_api_server_once() {
    let cli = cli();
    drop(Cluster::start(&cli));
    let tasks = "tasks: [{name: a, run: [check], triggers: [{event: rolled-out}]}, {name: b, run: [probe, --ingresses]}]";
    let daemon = Daemon::start(&cli, tasks);

    assert_eq!(daemon.shows("/", "Server errors").matches("connection refused").count(), 1);
    daemon.run("task=a");
    daemon.run("task=b");

    let page = daemon.get("/").1;
    let (top, _) = page.split_once("Recent runs").unwrap();
    assert_eq!(top.matches("connection refused").count(), 1, "{top}");
    daemon.shows("/metrics", "seaworthy_incidents{severity=\"error\",state=\"firing\"} 1");
}

#[test]
#[ignore = "needs real servers"]
fn mistakes_in_a_receiver_are_reported_by_a_dry_run() {
    let cli = cli();
    for (fields, error) in [
        ("tasks: [nightyl]", "did you mean \"nightly\""),
        ("severities: [critical]", "unknown severity"),
        ("severities: []", "would get nothing"),
        ("body: {a: ['{{ finding.titel }}']}", "did you mean \"finding.title\""),
        ("body: {a: '{{ true ? task : secrets.other }}'}", "unknown variable"),
        ("body: {a: '{{ task '}", "closing braces"),
        ("body: {a: '{{ shout(task) }}'}", "shout"),
        ("body: {a: b}, secrets: {a: 'env:UNSET'}", "UNSET"),
    ] {
        let receiver = format!("{{webhook: 'http://receiver.test', {fields}}}");
        write_tasks(&cli, &format!("notifications: [{receiver}]\ntasks: [{{name: nightly, run: [check]}}]"));
        let ran = cli.run(["serve", "tasks.yaml", "--dry-run"]);
        assert!(
            ran.code == Some(2) && ran.stderr.contains("tasks.yaml:3:") && ran.stderr.contains(error),
            "{}",
            ran.transcript()
        );
    }
}

#[test]
#[ignore = "needs real servers"]
fn a_testkube_trigger_is_started_with_the_fields_of_the_named_object() {
    let cli = cli();
    let cluster = Cluster::start(&cli);
    let steps = "config: {missing: {type: string}}, steps: [{shell: 'echo {{ config.missing }} $WATCHER_EVENT_NAME'}]";
    let trigger = "resource: ingress, event: deleted, resourceSelector: {name: shop}, testSelector: {name: t}, \
                   actionParameters: {config: {missing: 'jsonpath={.spec.defaultBackend.service.name}'}}";
    for (group, kind, spec) in [
        ("testworkflows.testkube.io", "TestWorkflow", steps),
        ("testworkflows.testkube.io", "TestWorkflowTemplate", ""),
        ("tests.testkube.io", "TestTrigger", trigger),
    ] {
        let plural = kind.to_lowercase() + "s";
        let definition = format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: {plural}.{group}}}, \
             spec: {{group: {group}, scope: Namespaced, names: {{plural: {plural}, kind: {kind}}}, versions: [{{name: v1, served: true, \
             storage: true, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}]}}}}"
        );
        cluster.apply(
            &format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.{group}"),
            &definition,
        );
        let path = format!("/apis/{group}/v1/namespaces/default/{plural}");
        poll(|| cluster.request("GET", &path), |list| list.get("items").is_some());
        let manifest =
            format!("{{apiVersion: {group}/v1, kind: {kind}, metadata: {{name: t}}, spec: {{{spec}}}}}");
        cluster.apply(&format!("{path}/t"), &manifest);
    }
    cluster.apply(INGRESS, BROKEN);
    let daemon = Daemon::start_with(&cli, "tasks: []", &["--testkube=default", "--runner=process"]);
    daemon.shows("/tasks", "testtrigger/default/t");
    let form = "task=testtrigger/default/t&name=shop";
    assert_eq!(curl(&format!("{}/runs", daemon.url), &["--oauth2-bearer", READER, "-d", form]).0, 403);
    let run = daemon.run(form);
    assert_eq!(daemon.get(run["steps"][0]["log"].str()).1, "missing shop\n", "{run}");
}
