//! Installs the workloads. Their nodes are fixed, so that each run of a test upgrades the same cluster.

use super::outcome::wait_until_settled;
use crate::external::real_cluster::{RealCluster, succeed};
use base64ct::{Base64, Encoding};
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::poll;

/// Installs the mixed workloads, their local volumes, a Helm release and the manifests `extra` of the fixtures.
///
/// All pods run on node1, except `billing`, `ledger` and the second pods of `web`, `db` and `agent`.
pub fn install(cluster: &RealCluster, helm: &Path, extra: &[&str]) {
    let fixtures = Path::new(testkit::crate_directory()).join("tests/fixtures/real-upgrade");
    std::os::unix::fs::symlink(fixtures, cluster.files.path().join("fixtures")).expect("a link");

    for (node, volume) in [("node1", "db-0"), ("node2", "db-1"), ("node2", "ledger-0")] {
        succeed(&mut cluster.on_node(node, &["mkdir", "-p", &format!("/var/lib/volumes/{volume}")]));
    }

    cluster.kubectl("cordon node2");
    let extra: String = extra.iter().map(|name| format!(" -f fixtures/{name}")).collect();
    // The pod without a controller is refused until the ServiceAccount of its namespace exists.
    let apply = format!("apply -f fixtures/volumes.yaml -f fixtures/mixed-workloads.yaml{extra}");
    poll(|| cluster.try_kubectl(&apply), |output| output.status.success());
    succeed(&mut cluster.client(helm, "install portal fixtures/chart --namespace shop --wait"));
    cluster.kubectl("uncordon node2");

    cluster.kubectl("cordon node1");
    cluster.kubectl("delete pod --namespace shop --selector app=billing");
    cluster.kubectl("wait deployment/billing --namespace shop --for condition=Available --timeout 2m");
    cluster.kubectl("uncordon node1");
}

/// Installs a webhook with one pod, on node1, that must approve the pods of its own namespace.
pub fn install_webhook(cluster: &RealCluster) {
    let image = build_socat_image(cluster);
    for node in ["node1", "node2"] {
        cluster.import_image(node, &image);
    }

    let signed = rcgen::generate_simple_self_signed(["gate.gate.svc".to_owned()]).expect("a certificate");
    cluster.files.write("tls.crt", signed.cert.pem());
    cluster.files.write("tls.key", signed.signing_key.serialize_pem());
    cluster.kubectl("create namespace gate");
    cluster.kubectl("create secret tls gate --namespace gate --cert tls.crt --key tls.key");
    cluster.kubectl("cordon node2");
    cluster.kubectl("apply -f fixtures/webhook-server.yaml");
    cluster.kubectl("rollout status deployment/gate --namespace gate --timeout 2m");
    cluster.kubectl("uncordon node2");

    let configuration = include_str!("../../fixtures/real-upgrade/webhook.yaml");
    let authority = Base64::encode_string(signed.cert.pem().as_bytes());
    cluster.files.write("webhook.yaml", configuration.replace("CA_BUNDLE", &authority));
    cluster.kubectl("apply -f webhook.yaml");
    wait_until_settled(cluster);
    // This shows that the webhook approves pods as long as it runs.
    cluster.kubectl("run approved --namespace gate --image busybox:1 --dry-run=server");
}

/// Packs this machine's socat as the image `socat:1`, because BusyBox has no TLS server. Returns the path of the archive.
fn build_socat_image(cluster: &RealCluster) -> PathBuf {
    const SCRIPT: &str = r#"
        mkdir -p image/bin image/tmp
        cp /bin/busybox "$1" image/bin
        for applet in sh head grep; do ln -s busybox image/bin/$applet; done
        cp --parents --dereference $(ldd "$1" | grep -o '/[^ ]*') image
        "$0" socat.tar socat:1 image sh"#;

    let pack = testkit::in_crate("../../xtask/cluster/pack-image.sh");
    let mut command = Command::new("sh");
    command.args(["-ec", SCRIPT, pack, "/usr/bin/socat"]);
    succeed(command.current_dir(cluster.files.path()));
    cluster.files.path().join("socat.tar")
}
