//! What logs add to findings.

use std::fmt::Write;
use std::ops::Range;

use crate::objects::{object, with};
use crate::shop::{Shop, owner, ready_pod};

const REFUSED: &str = "dial tcp 10.96.0.7:80: connect: connection refused";

/// Returns a line every ten seconds in some minutes after 11:00, with the kubelet's timestamps.
pub(crate) fn repeated(line: &str, minutes: Range<u32>) -> String {
    let mut log = String::new();
    for second in (minutes.start * 60..minutes.end * 60).step_by(10) {
        writeln!(log, "2026-03-02T11:{:02}:{:02}Z {line}", second / 60, second % 60).unwrap();
    }
    log
}

/// Adds a Ready client that keeps logging a line.
pub(crate) fn with_client(shop: Shop, line: &str, changes: &[(&str, &str)]) -> Shop {
    let own = [("metadata.labels", "{}"), ("metadata.ownerReferences", &*owner("StatefulSet", "client"))];
    let client = with(&with(&ready_pod("client-0", "10.8.0.3"), &own), changes);

    shop.and(client).log("client-0", false, &repeated(line, 57..60))
}

#[test]
fn a_crash_quotes_the_log_of_its_last_run() {
    let log = "starting\nFATAL cannot log in to postgres://app:hunter2@db\n";

    Shop::new()
        .crashing("@11:00", "exitCode: 1")
        .log("web-1-a", true, log)
        .says("log: FATAL cannot log in to postgres://app:*****@db");
}

#[test]
fn only_errors_that_go_on_are_reported() {
    let logging = |log: &str| Shop::new().log("web-1-a", false, log);
    let full = "write /data/wal: no space left on device";

    let sustained = logging(&repeated(full, 57..60));
    assert_eq!(sustained.codes(), ["warn POD_LOGS_ERRORS"]);
    assert!(!sustained.findings()[0].title.contains("/data"), "a title reaches notifications");

    logging("2026-03-02T11:55:00Z java.lang.OutOfMemoryError: Java heap space")
        .says("has logged out-of-memory errors");

    logging("2026-02-27T10:00:00Z java.lang.OutOfMemoryError: Java heap space").is_quiet();
    logging(&repeated(full, 50..55)).is_quiet();
    logging(&repeated(full, 59..60)).is_quiet();
    logging(&repeated("GET /health 200", 50..60)).is_quiet();
}

/// Merges logs by their timestamps.
fn interleaved(logs: &[String]) -> Shop {
    let mut lines: Vec<&str> = logs.iter().flat_map(|log| log.lines()).collect();
    lines.sort_unstable();

    Shop::new().log("web-1-a", false, &lines.join("\n"))
}

#[test]
fn an_error_is_reported_if_it_is_new_or_dominates_whatever_its_words() {
    let work = || repeated("INFO order stored", 54..60).repeat(4);
    let sealed = "\u{1b}[31mERR\u{1b}[0m the ledger is sealed";

    interleaved(&[work(), repeated(sealed, 58..60)])
        .says("a new error")
        .says("log: ERR the ledger is sealed");
    interleaved(&[repeated(sealed, 54..60)]).says("keeps logging errors");

    interleaved(&[work(), repeated(sealed, 54..60)]).is_quiet();
    interleaved(&[work(), repeated(REFUSED, 54..60)]).is_quiet();
    interleaved(&[repeated(&format!("level=info result={REFUSED:?}"), 54..60)]).is_quiet();
}

#[test]
fn a_message_without_a_level_is_reported_if_it_replaces_the_usual_one() {
    let stored = |minutes| repeated("Bestellung gespeichert", minutes);
    let sealed = || repeated("das Hauptbuch ist gesperrt", 57..60);
    let request =
        |status, minutes| repeated(&format!(r#"10.8.0.3 - - "GET / HTTP/1.1" {status} 5"#), minutes);

    interleaved(&[stored(50..57), sealed()]).says("instead of its usual one").says("log: das Hauptbuch");
    interleaved(&[request(200, 50..57), request(404, 57..60)]).says("instead of its usual one");

    interleaved(&[stored(50..60), sealed()]).is_quiet();
    interleaved(&[request(200, 50..60), request(404, 57..60)]).is_quiet();
    interleaved(&[repeated("loading", 56..57), stored(57..60)]).is_quiet();
    interleaved(&[repeated(REFUSED, 50..57), stored(57..60)]).is_quiet();
    interleaved(&[stored(50..57), repeated("INFO idle", 57..60)]).is_quiet();
}

#[test]
fn work_that_has_become_much_slower_is_reported() {
    for (fast, slow) in [
        ("INFO query took 0.02 seconds", "INFO query took 7.02 seconds"),
        ("INFO GET /items 200 35ms", "INFO GET /items 200 4.1s"),
        (r#"{"msg":"done","status":200,"ms":40}"#, r#"{"msg":"done","status":200,"ms":4000}"#),
        ("done status=200 latency_ms=40", "done status=200 latency_ms=4000"),
    ] {
        interleaved(&[repeated(fast, 50..57), repeated(slow, 57..60)]).says("much longer durations");
        interleaved(&[repeated(fast, 50..53), repeated(slow, 53..57), repeated(fast, 57..60)]).is_quiet();
        interleaved(&[repeated(slow, 50..60)]).is_quiet();
    }

    let uptime = |minute| repeated(&format!("INFO up for {}s", (minute - 29) * 60), minute..minute + 1);
    interleaved(&(30..60).map(uptime).collect::<Vec<_>>()).is_quiet();
}

#[test]
fn a_log_that_settles_nothing_is_a_gap() {
    let gaps = |logs: &[String]| -> Vec<String> {
        let results = interleaved(logs).results();
        let of_logs = results.iter().filter(|result| result.name == "log-health");
        of_logs.flat_map(|result| &result.gaps).map(|gap| gap.subject.clone()).collect()
    };
    let work = |minutes| repeated("INFO order stored", minutes);

    assert_eq!(gaps(&[work(40..60), repeated(REFUSED, 56..57)]), ["recent errors of Deployment shop/web"]);
    assert_eq!(
        gaps(&["2026-03-02T11:00:00Z starting".to_owned(), work(53..56)]),
        ["the silence of Deployment shop/web"]
    );
    assert_eq!(gaps(&[work(58..60).repeat(25)]), ["earlier log lines of Deployment shop/web"]);

    assert!(gaps(&[work(40..60), repeated(REFUSED, 45..46)]).is_empty());
    assert!(gaps(&[repeated(REFUSED, 56..57), work(57..60)]).is_empty());
    assert!(gaps(&[work(40..41)]).is_empty());

    let warning = |minutes| gaps(&[work(50..60).repeat(3), repeated("WARN still queued", minutes)]);
    assert_eq!(warning(57..60), ["new warnings of Deployment shop/web"]);
    assert!(warning(50..60).is_empty());
}

#[test]
fn a_new_pod_that_has_logged_only_its_start_is_not_verified() {
    let is_verified = |log: &str| {
        let shop =
            Shop::new().set("Pod", &[("metadata.creationTimestamp", "@11:56")]).log("web-1-a", false, log);
        shop.results().iter().flat_map(|result| &result.gaps).all(|gap| !gap.subject.contains("shop/web"))
    };

    assert!(!is_verified("2026-03-02T11:56:05Z INFO ready"));
    assert!(is_verified(&repeated("INFO order stored", 56..60)));
}

#[test]
fn calls_to_two_services_with_the_same_pods_are_not_verified() {
    let is_verified = |selector: &str| {
        let container = "[{name: app, env: [{name: WEB_URL, value: 'http://web:80'}, {name: VOTE_URL, value: 'http://vote:80'}]}]";
        let vote =
            object("v1", "Service", "vote", &[("spec.selector", selector), ("spec.ports", "[{port: 80}]")]);
        let shop = with_client(Shop::new(), "INFO done", &[("spec.containers", container)]).and(vote);

        shop.results().iter().flat_map(|result| &result.gaps).all(|gap| !gap.reason.contains("the same pods"))
    };

    assert!(!is_verified("{app: web}"));
    assert!(is_verified("{app: vote}"));
}

#[test]
fn an_object_that_was_edited_when_the_errors_began_is_named() {
    let edited = |time: &str| {
        let managers = format!(
            "[{{manager: helm, time: @01:00}}, {{manager: kubectl-edit, time: {time}, fieldsV1: {{'f:spec': {{'f:externalName': {{}}}}}}}}]"
        );
        let fields = [("spec.type", "ExternalName"), ("metadata.managedFields", &managers)];
        interleaved(&[repeated("ERROR it is sealed", 57..60)]).and(object("v1", "Service", "ledger", &fields))
    };

    edited("@11:57")
        .says("Service shop/ledger was changed when the problem began (by kubectl-edit, spec.externalName)");
    edited("@11:30").omits("shop/ledger");
}

#[test]
fn a_sidecar_that_restarted_when_the_errors_began_is_named() {
    let restarted = |time: &str| {
        let statuses = format!(
            "[{{name: app, ready: true, state: {{running: {{startedAt: @01:00}}}}}}, \
             {{name: proxy, ready: true, restartCount: 1, state: {{running: {{startedAt: {time}}}}}}}]"
        );
        let fields =
            [("spec.containers", "[{name: app}, {name: proxy}]"), ("status.containerStatuses", &statuses)];
        interleaved(&[repeated("ERROR the ledger is sealed", 57..60)]).set("Pod", &fields)
    };

    restarted("@11:57").says("container \"proxy\" of the same pod restarted");
    restarted("@11:30").omits("of the same pod");
}

#[test]
fn the_line_that_was_new_when_the_errors_began_is_quoted() {
    let with_trigger = |minute: u32| {
        let trigger = format!("2026-03-02T11:{minute}:55Z INFO switched to the archive");
        format!("{}{trigger}", repeated("INFO order stored", 50..minute + 1))
    };
    let errors = || repeated("ERROR the ledger is sealed", 57..60);

    interleaved(&[with_trigger(56), errors()])
        .says("log: when it began: INFO switched")
        .omits("order stored");
    interleaved(&[with_trigger(52), errors()]).omits("switched");

    with_client(interleaved(&[with_trigger(56)]), "ERROR web:80 has no such order", &[])
        .says("log: when it began, in Deployment shop/web: INFO switched");
}

#[test]
fn a_client_that_started_when_the_errors_began_is_named() {
    let started = |time| {
        let container = "[{name: app, env: [{name: SHOP_URL, value: 'http://web:80'}]}]";
        let fields = [("metadata.creationTimestamp", time), ("spec.containers", container)];
        interleaved(&[repeated("ERROR the ledger is sealed", 57..60)])
            .and(crate::objects::pod("crawler", &fields))
    };

    started("@11:57").says("Pod shop/crawler, which uses Service shop/web, started");
    started("@11:30").omits("started a pod");
}

#[test]
fn a_workload_that_was_stopped_before_the_errors_is_named() {
    let stopped = |time| {
        let involved = "{apiVersion: apps/v1, kind: Deployment, namespace: shop, name: ledger}";
        let event = [("involvedObject", involved), ("reason", "ScalingReplicaSet"), ("lastTimestamp", time)];

        interleaved(&[repeated("ERROR the ledger is sealed", 57..60)])
            .and(object("apps/v1", "Deployment", "ledger", &[("spec.replicas", "0")]))
            .and(object("v1", "Event", "event", &event))
    };

    stopped("@11:56").says("Deployment shop/ledger was scaled to zero");
    stopped("@09:00").omits("scaled to zero");
}

#[test]
fn a_sub_path_keeps_the_old_values_of_a_secret() {
    let mounting = |mount: &str| {
        let written = "[{manager: kubectl-patch, operation: Update, time: @11:56, fieldsV1: {'f:data': {'f:key': {}}}}]";
        let container = format!("[{{name: app, volumeMounts: [{mount}]}}]");
        let spec =
            [("spec.volumes", "[{name: key, secret: {secretName: key}}]"), ("spec.containers", &container)];

        interleaved(&[repeated("ERROR the ledger is sealed", 57..60)]).set("Pod", &spec).and(object(
            "v1",
            "Secret",
            "key",
            &[("metadata.managedFields", written)],
        ))
    };

    mounting("{name: key, mountPath: /key, subPath: key}")
        .says("still have the old values of Secret shop/key");
    mounting("{name: key, mountPath: /key}").says("a change to Secret shop/key").omits("old values");
}

#[test]
fn failed_lookups_share_a_cause_only_if_the_pods_share_their_dns_servers() {
    let line = "ERROR lookup web: no such host";
    let causes = |changes: &[(&str, &str)]| {
        let own = [("metadata.labels", "{}"), ("metadata.ownerReferences", &*owner("StatefulSet", "other"))];
        let shop = with_client(Shop::new(), line, changes)
            .and(with(&ready_pod("other-0", "10.8.0.4"), &own))
            .log("other-0", false, &repeated(line, 57..60));

        shop.codes().iter().filter(|code| *code == "warn POD_LOGS_ERRORS").count()
    };
    let config = "{nameservers: [10.96.0.53], searches: [shop.svc.cluster.local]}";

    assert_eq!(causes(&[]), 1);
    assert_eq!(causes(&[("spec.dnsPolicy", "None"), ("spec.dnsConfig", config)]), 2);
}

#[test]
fn a_rejected_setting_is_quoted_without_a_value_that_may_be_secret() {
    let crashed = |end: &str| {
        let file = r#"{a.conf: "prot 6379\nrequirepas marmalade\n"}"#;
        let spec = [
            ("spec.volumes", "[{name: files, configMap: {name: files}}]"),
            ("spec.containers", "[{name: app, args: [--masterath, porridge]}]"),
        ];
        let shop = Shop::new().crashing("@11:00", "exitCode: 1").set("Pod", &spec);

        shop.and(object("v1", "ConfigMap", "files", &[("data", file)])).log(
            "web-1-a",
            true,
            &format!("FATAL: bad configuration\n{end}"),
        )
    };

    crashed(">>> 'requirepas marmalade'").says("requirepas *****").omits("marmalade");
    crashed(">>> 'masterath \"porridge\"'\nbad directive").says("masterath").omits("porridge");
    crashed(">>> 'prot 6379'\nbad directive").says("prot 6379");
    crashed(">>> 'from-the-image custard'\nbad directive").omits("custard");
}

#[test]
fn a_new_error_is_not_hidden_by_a_usual_one() {
    let usual = [repeated("INFO order stored", 54..60).repeat(4), repeated("ERROR telemetry is off", 54..60)];
    let shop = interleaved(&[usual.concat(), repeated("ERROR the ledger is sealed", 58..60)]);

    shop.says("the ledger is sealed").omits("telemetry");
}

#[test]
fn a_warning_must_both_be_new_and_dominate() {
    let slow = |minutes| repeated("WARN the query took 9s", minutes);

    interleaved(&[repeated("INFO done", 50..57), slow(57..60)]).says("a new warning");
    interleaved(&[repeated("INFO done", 50..60).repeat(3), slow(57..60)]).is_quiet();
    interleaved(&[slow(50..60)]).is_quiet();
}

#[test]
fn a_log_whose_start_was_not_read_needs_fewer_errors() {
    let long = |line| interleaved(&[repeated("INFO done", 50..60).repeat(4), repeated(line, 50..60)]);

    long("ERROR the ledger is sealed").says("keeps logging errors");
    long("WARN this field is invalid in the next version").is_quiet();
}

#[test]
fn a_log_without_times_must_end_in_errors() {
    let errors = format!("{REFUSED}\n").repeat(12);

    Shop::new().log("web-1-a", false, &errors).says("at the end of its log");
    Shop::new().log("web-1-a", false, &format!("{errors}{}", "ok\n".repeat(4))).is_quiet();
}

#[test]
fn a_refused_connection_points_at_its_service() {
    let crashed = with_client(Shop::new().crashing("@11:00", "exitCode: 1"), REFUSED, &[]);
    assert_eq!(crashed.codes(), ["fail POD_CRASH_LOOP", "<warn POD_LOGS_ERRORS"]);

    let idle = Shop::new().without("Pod").endpoints(&[]).set("Deployment", &[("spec.replicas", "0")]);
    with_client(idle, REFUSED, &[]).says("Deployment shop/web is scaled to zero");

    with_client(Shop::new(), "connect to web:8082: connection refused", &[])
        .says("Service shop/web has no port 8082, only 80");
    with_client(Shop::new(), REFUSED, &[]).omits("cause:").says("kube-proxy");
}

#[test]
fn failed_lookups_are_a_symptom_of_the_cluster_dns_or_of_the_pod() {
    let lookup = "lookup web.shop.svc.cluster.local: no such host";
    with_client(Shop::new(), lookup, &[("spec.dnsPolicy", "Default")]).says("does not use the cluster DNS");
    with_client(Shop::new().without("Service"), lookup, &[]).says("Service shop/web does not exist");

    let dns = "{name: kube-dns, namespace: kube-system}";
    let service = crate::objects::object(
        "v1",
        "Service",
        "kube-dns",
        &[("metadata", dns), ("spec.selector", "{k8s-app: kube-dns}")],
    );
    assert_eq!(
        with_client(Shop::new().and(service), lookup, &[]).codes(),
        ["fail CLUSTER_DNS_UNAVAILABLE", "<warn POD_LOGS_ERRORS"]
    );
}

#[test]
fn errors_without_an_address_get_what_the_servers_of_the_namespace_show() {
    let server =
        Shop::new().log("web-1-a", false, "2026-03-02T11:59:00Z FATAL:  role \"shop\" does not exist");
    with_client(server, "password authentication failed", &[])
        .says("log: in Deployment shop/web: FATAL: role \"shop\"");

    let rolled_out = |time: &str| {
        let revision = ("metadata.annotations", "{deployment.kubernetes.io/revision: '2'}");
        let shop = Shop::new()
            .set("Pod", &[("metadata.creationTimestamp", time)])
            .set("ReplicaSet", &[("metadata.creationTimestamp", time), revision])
            .and(crate::shop::replica_set("web-0", 1, "@01:00", "{name: app, image: 'web:1'}"));
        with_client(shop, "request timed out", &[])
    };
    rolled_out("@11:56").says("change: revision 2 of Deployment shop/web");
    rolled_out("@11:30").omits("change:");
}

#[test]
fn errors_that_have_just_begun_are_too_new_to_tell() {
    let too_new = |minutes| {
        let results = interleaved(&[repeated("ERROR the ledger is sealed", minutes)]).results();
        results.iter().any(|result| !result.too_new.is_empty())
    };

    assert!(too_new(59..60) && !too_new(58..59));
}

#[test]
fn an_error_in_unknown_words_points_at_the_server_that_it_names() {
    let idle = Shop::new().without("Pod").endpoints(&[]).set("Deployment", &[("spec.replicas", "0")]);
    with_client(idle, "ERROR no ledger at web:80", &[]).says("Deployment shop/web is scaled to zero");
}

#[test]
fn long_stack_traces_do_not_hide_their_error() {
    let trace = format!("ERROR the ledger is sealed{}", "\n  at Ledger.write".repeat(49));

    Shop::new().log("web-1-a", false, &repeated(&trace, 59..60)).says("keeps logging errors");
    Shop::new().log("web-1-a", false, &repeated(&trace, 50..51)).is_quiet();
}
