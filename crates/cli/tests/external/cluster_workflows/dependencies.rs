//! The chart with `check.probe=true` on a real cluster with DNS, Traefik, PostgreSQL and Redis, whose pods all stay Ready.

use super::chart::{CHART, TOKEN, get_page};
use super::{VERSION, build_image};
use crate::external::real_cluster::{RealCluster, succeed};
use crate::external::tools::{conda_program, debian_program};
use serde_json::{Value, json};
use testkit::{Unavailable, poll, with_tools};

const SERVERS: &str = include_str!("../../fixtures/dependencies/servers.yaml");
const APPLICATIONS: &str = include_str!("../../fixtures/dependencies/applications.yaml");

/// The values under `serve` only set up the receiver and shorten the test. `keepFiringFor` outlasts one run, because
/// a run during the repair can see the policy but no longer its effect.
const VALUES: &str = r#"
mode: serve
check: {probe: true}
admissionPolicy: {enabled: true}
serve:
  check: {schedule: "@every 20s", triggers: []}
  keepFiringFor: 35s
  notifications: [{webhook: "env:RECEIVER"}]
  persistence: {enabled: false}
  tokenSecret: login
extraEnv: [{name: RECEIVER, value: "http://receiver.default:8080/cgi-bin/save"}]
"#;

/// A CGI script that saves each notification as one line.
const RECEIVER: &str = r#"cd /tmp && mkdir cgi-bin && touch messages
printf '#!/bin/sh\n(head -c $CONTENT_LENGTH | tr -d "\\n"; echo) >> /tmp/messages; printf "Content-Type: text/plain\\r\\n\\r\\nok"\n' > cgi-bin/save
chmod +x cgi-bin/save && exec httpd -f -p 8080"#;

const POLICY: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: cache-clients, namespace: data}
spec:
  podSelector: {matchLabels: {app: cache}}
  ingress: [{from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}]}]
";

/// The cluster enforces no NetworkPolicy. This does the same for the pods of node2, which are those of the namespace `billing`.
const FILTER: &str = "table ip blocked { chain forward { type filter hook forward priority 0; ip saddr 10.244.2.0/24 tcp dport 6379 drop; }; }";

const PSQL: &str = "/usr/lib/postgresql/*/bin/psql -h /tmp -U admin postgres";

/// The code of each fault, and the workloads that its notification must name.
const FAULTS: [(&str, &[&str]); 3] = [
    ("CALL_BLOCKED", &["billing/invoices", "data/cache"]),
    ("SERVER_ANSWER", &["shop.example.com", "Deployment shop/storefront"]),
    ("SERVER_CONNECTIONS", &["data/db", "shop/orders", "shop/reports"]),
];

fn start() -> Result<RealCluster, Unavailable> {
    let cluster = RealCluster::start("workflows", VERSION, 2)?;
    debian_program(&["redis-server"])?;
    debian_program(&["pg_ctlcluster"])?;
    let traefik = conda_program("traefik", "traefik")?;

    cluster.kubectl("taint node node2 billing:NoSchedule");
    cluster.up(VERSION, "--dns");
    let image = build_image(&cluster.files.path().join("dist"));
    cluster.import_image("node1", &image);
    cluster.import_image("node2", &image);

    cluster.apply(&SERVERS.replace("path: TRAEFIK", &format!("path: {}", traefik.display())));
    cluster.apply(APPLICATIONS);
    let container = json!({"name": "receiver", "image": "busybox:1", "args": ["-c", RECEIVER]});
    let metadata = json!({"name": "receiver", "labels": {"app": "receiver"}});
    cluster.apply(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}).to_string());
    cluster.kubectl("expose pod receiver --port=8080");

    cluster.kubectl("wait deployments --all --all-namespaces --for=condition=Available --timeout=300s");
    cluster.kubectl(
        "-n shop wait ingress/shop --for=jsonpath={.status.loadBalancer.ingress[0].ip} --timeout=120s",
    );
    Ok(cluster)
}

/// Waits until the chart's server has finished some more runs.
fn wait_for_runs(cluster: &RealCluster, count: usize) {
    let address = cluster.kubectl("-n seaworthy get service seaworthy -o jsonpath={.spec.clusterIP}");
    let finished = || {
        let metrics = get_page(cluster, &address, "/metrics");
        let counters = metrics.lines().filter(|line| line.starts_with("seaworthy_runs_total{"));
        counters.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum::<u64>()
    };

    for _ in 0..count {
        let before = finished();
        poll(finished, |now| *now > before);
    }
}

/// Returns the notified changes that have a status, sorted by their codes.
fn notified(cluster: &RealCluster, status: &str) -> Vec<Value> {
    let text = cluster.kubectl("exec receiver -- cat /tmp/messages");
    assert!(!text.contains("made-up-password"), "{text}");

    let messages = text.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let mut changes: Vec<Value> =
        messages.filter_map(|message| message["changes"].as_array().cloned()).flatten().collect();
    changes.retain(|change| change["status"] == status);
    changes.sort_by_key(|change| change["code"].to_string());
    changes
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn the_chart_notifies_once_of_a_full_database_a_blocked_cache_and_a_bad_gateway() {
    with_tools(|| {
        let cluster = start()?;
        let helm = conda_program("helm", "kubernetes-helm")?;
        let in_database =
            |script: &str| cluster.kubectl(&format!("-n data exec deploy/db -- sh -c \"{script}\""));
        let nft = |command: &str| succeed(&mut cluster.on_node("node1", &["nft", command]));

        cluster.kubectl("create namespace seaworthy");
        cluster.kubectl(&format!("-n seaworthy create secret generic login --from-literal=token={TOKEN}"));
        cluster.files.write("values.yaml", VALUES);
        let install = format!("install seaworthy {CHART} --namespace=seaworthy --values=values.yaml --wait");
        succeed(&mut cluster.client(&helm, &install));

        wait_for_runs(&cluster, 2);
        assert_eq!(notified(&cluster, "firing"), [] as [Value; 0]);

        // A run that has read the objects before the policy existed could not name it.
        cluster.apply(POLICY);
        wait_for_runs(&cluster, 1);
        nft(FILTER);
        in_database(&format!(
            "for i in $(seq 10); do {PSQL} -c 'select pg_sleep(3600)' > /dev/null 2>&1 & done"
        ));
        cluster.kubectl("-n shop exec deploy/storefront -- touch /tmp/broken");

        wait_for_runs(&cluster, 3);
        let firing = notified(&cluster, "firing");
        assert_eq!(firing.len(), FAULTS.len(), "{firing:#?}");
        for (change, (code, names)) in firing.iter().zip(FAULTS) {
            let has_names = names.iter().all(|name| change.to_string().contains(name));
            assert!(change["code"] == code && change["severity"] == "fail" && has_names, "{change:#}");
        }
        assert_eq!(notified(&cluster, "resolved"), [] as [Value; 0]);

        nft("delete table ip blocked");
        cluster.kubectl("-n data delete networkpolicy cache-clients");
        in_database("killall -INT psql");
        cluster.kubectl("-n shop exec deploy/storefront -- rm /tmp/broken");

        wait_for_runs(&cluster, 3);
        let resolved = poll(|| notified(&cluster, "resolved"), |resolved| resolved.len() >= FAULTS.len());
        assert_eq!(
            resolved.iter().map(|change| change["code"].clone()).collect::<Vec<_>>(),
            FAULTS.map(|(code, _)| code)
        );
        assert_eq!(notified(&cluster, "firing"), firing);

        poll(|| cluster.kubectl("get pods -A -l canary.seaworthy.dev/probe -o name"), String::is_empty);
        let deletions =
            cluster.kubectl("-n shop get events --field-selector reason=SuccessfulDelete -o name");
        assert_eq!(deletions, "", "no controller has adopted a probe pod");
        Ok(())
    });
}
