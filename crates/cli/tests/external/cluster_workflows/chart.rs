//! The chart on a real cluster: a scheduled workflow clones from a Git server in that cluster.

use super::{IMAGE, start_cluster};
use crate::external::real_cluster::{RealCluster, succeed};
use crate::external::tools::conda_program;
use serde_json::json;
use testkit::{Cli, CratePath, poll, with_tools};

pub(super) static CHART: CratePath = CratePath::new("../../chart");
/// The files of the chart of version 0.1.0 that `mode=serve` uses.
static RELEASED_CHART: CratePath = CratePath::new("tests/fixtures/chart-0.1.0");
pub(super) const TOKEN: &str = "the-token-of-a-reader";
const CAUSE: &str = "the cart has 0 of 3 items";

/// Serves a repository that needs a password, and a CGI script that stands in for Slack.
const SERVER: &str = r#"set -e
cd /tmp && mkdir cgi-bin && touch slack && git init -q -b main tests.git && mkdir tests.git/smoke
printf '#!/bin/sh\nGIT_PROJECT_ROOT=/tmp GIT_HTTP_EXPORT_ALL=1 exec /opt/git-http-backend\n' > cgi-bin/git
printf '#!/bin/sh\nhead -c $CONTENT_LENGTH >> /tmp/slack; printf "Content-Type: text/plain\\r\\n\\r\\nok"\n' > cgi-bin/slack
printf 'cd /tmp/tests.git && echo "$1" > smoke/run.sh && git add . && git -c user.name=a -c user.email=a@example.com commit -qm a' > commit
chmod +x cgi-bin/* && sh commit "echo $0; exit 1"
echo /cgi-bin/git:ada:made-up-password > httpd.conf
exec httpd -f -p 8080 -c /tmp/httpd.conf"#;

const VALUES: &str = r#"
mode: serve
networkPolicy: {enabled: true}
ingress: {enabled: true, hosts: [{host: seaworthy.example}]}
serve:
  tokenSecret: login
  keepFiringFor: 0s
  check: {schedule: "0 0 29 2 *", triggers: []}
  tasks: [{name: smoke, run: [workflow, run, smoke.yaml], schedule: "@every 20s"}]
  notifications: [{slack: "env:SLACK_URL"}]
extraEnv: [{name: SLACK_URL, value: "http://git.default:8080/cgi-bin/slack"}]
files:
  smoke.yaml: |
    apiVersion: testworkflows.testkube.io/v1
    kind: TestWorkflow
    metadata: {name: smoke}
    spec:
      content:
        git:
          uri: http://git.default:8080/cgi-bin/git/tests.git
          revision: main
          paths: [./smoke]
          username: ada
          tokenFrom: {secretKeyRef: {name: git, key: token}}
      steps: [{name: checkout, shell: sh /data/repo/smoke/run.sh}]
"#;

fn start_git_server(cluster: &RealCluster) {
    let backend = "/usr/lib/git-core/git-http-backend";
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "git", "labels": {"app": "git"}},
        "spec": {
            "containers": [{
                "name": "git", "image": IMAGE, "command": ["sh", "-c", SERVER, CAUSE],
                "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
                "volumeMounts": [{"name": "backend", "mountPath": "/opt/git-http-backend"}],
            }],
            "volumes": [{"name": "backend", "hostPath": {"path": backend}}],
        },
    });
    cluster.apply(&pod.to_string());
    cluster.kubectl("expose pod git --port=8080");
    cluster.kubectl("wait pod/git --for=condition=Ready --timeout=180s");
}

/// Returns a page of the chart's server, or nothing if the server does not respond.
pub(super) fn get_page(cluster: &RealCluster, address: &str, path: &str) -> String {
    let mut curl = cluster.on_node("node1", &["curl", "--silent", "--noproxy", "*", "--max-time", "20"]);
    curl.args(["--oauth2-bearer", TOKEN, &format!("http://{address}:8080{path}")]);
    String::from_utf8_lossy(&curl.output().expect("curl starts").stdout).into_owned()
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn a_scheduled_workflow_clones_fails_with_its_cause_and_passes_after_the_fix() {
    with_tools(|| {
        let cluster = start_cluster()?;
        let helm = conda_program("helm", "kubernetes-helm")?;
        let helm = |arguments: &str| {
            succeed(&mut cluster.client(&helm, &format!("{arguments} --namespace=seaworthy")))
        };

        start_git_server(&cluster);
        cluster.kubectl("create namespace seaworthy");
        cluster.kubectl("label namespace seaworthy pod-security.kubernetes.io/enforce=restricted");
        cluster.kubectl("-n seaworthy create secret generic git --from-literal=token=made-up-password");
        cluster.kubectl(&format!("-n seaworthy create secret generic login --from-literal=token={TOKEN}"));
        cluster.files.write("values.yaml", VALUES);
        helm(&format!("install seaworthy {CHART} --values=values.yaml --wait"));

        let address = cluster.kubectl("-n seaworthy get service seaworthy -o jsonpath={.spec.clusterIP}");
        let page = |path: &str| get_page(&cluster, &address, path);
        let slack = || cluster.kubectl("exec git -- cat /tmp/slack");
        poll(|| page("/metrics"), |metrics| metrics.contains("seaworthy_runs_total{task=\"smoke\""));
        poll(|| page("/"), |page| page.contains(CAUSE));
        let failure = poll(slack, |messages| messages.contains(CAUSE));
        assert!(!failure.contains("made-up-password"), "{failure}");

        cluster.kubectl("exec git -- sh /tmp/commit true");
        poll(
            || page("/metrics"),
            |metrics| metrics.contains("seaworthy_runs_total{task=\"smoke\",result=\"pass\"}"),
        );
        poll(slack, |messages| messages[failure.len()..].to_lowercase().contains("resolved"));

        let backup = cluster.try_kubectl("-n seaworthy exec deploy/seaworthy -- seaworthy serve --backup -");
        let cli = Cli::new(testkit::binary("seaworthy"));
        cli.write("backup", backup.stdout);
        cli.run(["serve", "--restore=backup", "--state=restored"]).exits(0);
        let restored = std::fs::read(cli.directory().join("restored/state.db")).expect("a database");
        assert!(String::from_utf8_lossy(&restored).contains(CAUSE), "the backup has the finding");

        // This machine cannot reach the Git server, but the workflow's pod can.
        cli.write("smoke.yaml", object::yaml::parse(VALUES).expect("YAML")["files"]["smoke.yaml"].str());
        let kubeconfig = format!("--kubeconfig={}", cluster.kubeconfig());
        cli.run(["workflow", "run", "smoke.yaml", "--runner=cluster", "-n=seaworthy", &kubeconfig]).exits(0);

        // A release of the published chart keeps its PVC through both kinds of upgrade.
        helm("uninstall seaworthy --wait");
        helm(&format!("install old {RELEASED_CHART} --set=mode=serve"));
        let claim = || cluster.kubectl("-n seaworthy get pvc old-seaworthy -o jsonpath={.metadata.uid}");
        let before = claim();
        helm(&format!("upgrade old {CHART} --reuse-values"));
        helm(&format!("upgrade old {CHART} --set=mode=serve,commonLabels.team=sre --wait"));
        assert_eq!(claim(), before);
        Ok(())
    });
}
