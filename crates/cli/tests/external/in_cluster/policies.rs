//! The chart's admission policies on a real API server.

use super::chart::CHART;
use crate::external::control_plane::ControlPlane;
use crate::external::real_control_plane::installed;
use crate::external::tools::conda_program;
use object::{Value, json, yaml};
use testkit::{Cli, CratePath, RunOutput, poll, with_tools};

static FIXTURES: CratePath = CratePath::new("tests/fixtures/chart-policies");
const REQUESTS: &str = include_str!("../../fixtures/chart-policies/requests.yaml");
const AS_CHART: &str = "--as=system:serviceaccount:default:seaworthy";

/// Sends an item of [`REQUESTS`] as a dry run.
fn send(kubectl: &Cli, request: &Value) -> RunOutput {
    if let Some(patch) = request.get("patch") {
        let file = format!("{FIXTURES}/{}", request["file"].as_str().unwrap_or("probe.yaml"));
        let patched =
            kubectl.run(["patch", "--local", "-o=json", "-f", &file, "-p", &json::to_string(patch)]);
        kubectl.write("object.json", patched.exits(0));
    }

    let command = request["kubectl"].as_str().unwrap_or("create --validate=false -f object.json");
    let words = shlex::split(command).unwrap();
    kubectl.run(words.iter().map(String::as_str).chain([AS_CHART, "--dry-run=server"]))
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn the_account_can_create_and_delete_only_its_own_unprivileged_pods_and_test_objects() {
    with_tools(|| {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let (plane, _) = runtime.block_on(ControlPlane::start(installed("1.34.3")?.join("bin")));
        let kubeconfig = plane.directory.path().join("kubeconfig").display().to_string();
        let kubectl =
            Cli::new(conda_program("kubectl", "kubernetes-client")?).with_env("KUBECONFIG", &kubeconfig);
        let helm = Cli::new(conda_program("helm", "kubernetes-helm")?).with_env("KUBECONFIG", &kubeconfig);

        kubectl.run(["create", "-f", &format!("{FIXTURES}/cluster.yaml")]).exits(0);
        helm.run(["install", "seaworthy", CHART.as_str(), "-f", &format!("{FIXTURES}/values.yaml")]).exits(0);

        // The API server loads each policy in the background.
        for command in ["run a --image=busybox", "delete pod app -n=probed", "delete namespace probed"] {
            let attempt = || kubectl.run(command.split(' ').chain([AS_CHART, "--dry-run=server"])).stderr;
            poll(attempt, |error| error.contains("ValidatingAdmissionPolicy"));
        }

        for request in yaml::parse(REQUESTS).unwrap().items() {
            let sent = send(&kubectl, request);
            let is_expected = match request["denied"].as_str() {
                Some(reason) => sent.code == Some(1) && sent.stderr.contains(reason),
                None => sent.code == Some(0),
            };
            assert!(is_expected, "{request}: {}", sent.transcript());
        }

        // Other users are not limited.
        kubectl.run(["run", "root", "--image=busybox", "--privileged", "--dry-run=server"]).exits(0);
        kubectl.run(["delete", "pod", "app", "-n=probed", "--dry-run=server"]).exits(0);
        Ok(())
    });
}
