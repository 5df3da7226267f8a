//! What `copy load` refuses and lists. The upgrade tier tests the copying of files itself.

use crate::common::cli;
use testkit::{HttpReply, HttpServer, RunOutput};

pub(super) const COPY: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: kube-system, uid: prod}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-db-0, namespace: shop, uid: claim}}
---
{apiVersion: v1, kind: Service, metadata: {name: cache, namespace: shop}, spec: {ports: [{port: 6379}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: bank, namespace: shop}, spec: {type: ExternalName, externalName: pay.bank.example}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {url: 'postgres://app:made-up-password@db.prod.example/shop'}}
---
apiVersion: v1
kind: Pod
metadata: {name: orders, namespace: shop, labels: {app: orders}}
spec:
  containers:
  - name: app
    image: orders
    env:
    - {name: SMTP_HOST, value: 'mail.prod.example:25'}
    - {name: CACHE_URL, value: 'redis://cache'}
    - {name: BANK_URL, value: 'https://bank'}
    - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: db, key: url}}}
";

pub(super) const CLAIM_PATH: &str = "/api/v1/namespaces/shop/persistentvolumeclaims/data-db-0";
const SOURCE_CLAIMS: &str = "/prod/api/v1/persistentvolumeclaims";
const BOUND: &str = r#"{"metadata": {"name": "old-name", "namespace": "shop", "uid": "claim"}, "spec": {}, "status": {"phase": "Bound"}}"#;
const API_SERVERS: &str =
    r#"{"addressType": "IPv4", "endpoints": [{"addresses": ["192.0.2.1"]}], "ports": [{"port": 6443}]}"#;

pub(super) fn list(kind: &str, items: &str) -> String {
    format!(r#"{{"kind": "{kind}List", "apiVersion": "v1", "metadata": {{}}, "items": [{items}]}}"#)
}

/// Loads a copy into a server that stands for both clusters, with the source below `/prod`. `replies` replace its usual
/// ones. Returns the output, and each write request with its body.
pub(super) fn load(
    copy: &str,
    entries: &str,
    options: &str,
    replies: &[(&'static str, u16, String)],
) -> (RunOutput, Vec<String>) {
    let replies = replies.to_vec();
    let server = HttpServer::start(move |request| {
        let path = request.path();
        if let Some((_, status, body)) = replies.iter().find(|(known, ..)| *known == path) {
            return HttpReply::json(*status, body.clone());
        }

        match path {
            _ if request.method != "GET" => HttpReply::json(200, request.body.clone()),
            "/prod/api/v1/namespaces/kube-system" => HttpReply::json(200, r#"{"metadata": {"uid": "prod"}}"#),
            "/api/v1/namespaces/kube-system" => HttpReply::json(200, r#"{"metadata": {"uid": "staging"}}"#),
            CLAIM_PATH => HttpReply::json(404, "{}"),
            SOURCE_CLAIMS => HttpReply::json(200, list("PersistentVolumeClaim", BOUND)),
            _ if path.ends_with("default/endpointslices") => {
                HttpReply::json(200, list("EndpointSlice", API_SERVERS))
            }
            _ => HttpReply::json(200, list("Pod", "")),
        }
    });

    let cli = cli().with_env("PATH", &std::env::var("PATH").unwrap_or_default());
    let url = server.url();
    let clusters = format!(
        "[{{name: staging, cluster: {{server: '{url}'}}}}, {{name: prod, cluster: {{server: '{url}/prod'}}}}]"
    );
    let contexts = "[{name: staging, context: {cluster: staging}}, {name: prod, context: {cluster: prod}}]";
    cli.write("config", format!("{{clusters: {clusters}, contexts: {contexts}}}"));
    cli.write("copy.yaml", copy);
    cli.write("data.yaml", format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: Data, data: [{entries}]}}"));

    let data = if entries.is_empty() { "" } else { "--data data.yaml" };
    let command =
        format!("copy load copy.yaml --kubeconfig config --context staging --timeout 1ms {data} {options}");
    let output = cli.run(command.split_whitespace());

    let writes = server.requests().into_iter().filter(|request| request.method != "GET");
    (output, writes.map(|request| format!("{} {}", request.path(), request.body)).collect())
}

#[test]
fn unsafe_or_impossible_volume_copies_are_refused_before_any_write() {
    let from = "--data-from prod";
    let masked = "{claim: shop/data-db-*, mask: 'true'}";
    let state = |state: &str| {
        vec![(
            CLAIM_PATH,
            200,
            format!(r#"{{"metadata": {{"annotations": {{"seaworthy.dev/copied-data": "{state}"}}}}}}"#),
        )]
    };
    let original =
        |spec: &str| (SOURCE_CLAIMS, 200, list("PersistentVolumeClaim", &BOUND.replace("{}", spec)));
    let user = |kind: &str, spec: &str| {
        list(kind, &format!(r#"{{"metadata": {{"name": "db", "namespace": "shop"}}, "spec": {spec}}}"#))
    };

    let set = r#"{"volumeClaimTemplates": [{"metadata": {"name": "data"}}], "template": {"spec": {"containers": [{}]}}}"#;
    let in_target = vec![("/apis/apps/v1/namespaces/shop/statefulsets", 200, user("StatefulSet", set))];
    let pod = r#"{"nodeName": "a", "containers": [{}], "volumes": [{"persistentVolumeClaim": {"claimName": "old-name"}}]}"#;
    let exclusive = vec![
        original(r#"{"accessModes": ["ReadWriteOncePod"]}"#),
        ("/prod/api/v1/namespaces/shop/pods", 200, user("Pod", pod)),
    ];
    let old_target = vec![("/version", 200, r#"{"minor": "29+", "gitVersion": "v1.29.1"}"#.to_owned())];

    for (entries, options, replies, expected) in [
        (masked, "", vec![], "name their cluster with --data-from"),
        (
            masked,
            "--data-from staging",
            vec![],
            "context staging is not the cluster that the archive was taken from",
        ),
        (
            "{claim: '*'}, {claim: shop/dta, mask: 'true'}",
            from,
            vec![],
            "no PVC of the archive matches shop/dta",
        ),
        ("{claim: shop/data-db-0, mask: }", from, vec![], "`mask` is empty"),
        ("{claim: shop/data-db-0, maks: 'true'}", from, vec![], "maks"),
        ("{claim: data}", from, vec![], "expected the PVC as NAMESPACE/NAME"),
        ("{claim: '*/data'}", from, vec![], "no PVC of the archive matches */data"),
        ("{claim: '*/data-*-0', mask: 'true'}", from, state("copied"), "without masking"),
        ("{claim: shop/data-db-0, dump: 'true'}", "", vec![], "missing field \"load\""),
        ("", "", state("unmasked"), "did not finish masking PVC shop/data-db-0"),
        ("", from, state("unmasked"), "did not finish masking PVC shop/data-db-0"),
        ("", "", state("incomplete"), "did not finish copying PVC shop/data-db-0"),
        (masked, from, state("copied"), "already copied to the target cluster without masking"),
        (masked, from, in_target, "StatefulSet shop/db already uses PVC shop/data-db-0"),
        ("", from, vec![original(r#"{"volumeMode": "Block"}"#)], "is a block device"),
        ("", from, exclusive, "is ReadWriteOncePod, and Pod shop/db has mounted it"),
        ("", from, old_target, "needs Kubernetes 1.30 or later"),
    ] {
        let (output, writes) = load(COPY, entries, options, &replies);

        assert!(
            output.code == Some(2) && output.stderr.contains(expected),
            "{expected}: {}",
            output.transcript()
        );
        assert!(writes.is_empty(), "{expected}: {writes:?}");
    }
}

#[test]
fn a_finished_volume_is_kept_and_its_workloads_start() {
    let finished = r#"{"metadata": {"annotations": {"seaworthy.dev/copied-data": "masked"}}}"#.to_owned();
    let (output, writes) =
        load(COPY, "{claim: shop/*, mask: 'true'}", "--data-from prod", &[(CLAIM_PATH, 200, finished)]);

    assert!(output.stdout.contains("an earlier run has filled it"), "{}", output.transcript());
    let pods: Vec<&String> = writes.iter().filter(|write| write.contains("/pods")).collect();
    assert!(pods.len() == 1 && pods[0].contains(r#""name":"orders""#), "{pods:?}");
}

#[test]
fn addresses_outside_the_cluster_are_listed_without_secrets() {
    let (output, writes) = load(COPY, "", "", &[]);

    for expected in [
        "WARN  Pod shop/orders  COPY_CALLS_OUTSIDE",
        "mail.prod.example:25",
        "https://bank (pay.bank.example)",
        "DATABASE_URL from Secret db",
    ] {
        assert!(output.stdout.contains(expected), "{expected}: {}", output.transcript());
    }
    assert!(
        output.stderr.contains("the copy will call addresses outside the cluster"),
        "{}",
        output.transcript()
    );
    assert!(
        ["redis://cache", "made-up-password"].iter().all(|text| !output.transcript().contains(text)),
        "{}",
        output.transcript()
    );
    assert!(writes.iter().all(|write| !write.contains("networkpolicies")), "{writes:?}");

    let cli = cli();
    cli.write("copy.yaml", COPY);
    let shown = cli.run(["copy", "show", "copy.yaml"]);
    assert!(
        ["mail.prod.example:25", "DATABASE_URL from Secret db"]
            .iter()
            .all(|text| shown.exits(0).contains(text)),
        "{}",
        shown.stdout
    );
}
