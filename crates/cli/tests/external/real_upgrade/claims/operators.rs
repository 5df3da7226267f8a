//! Builds KubeRay, a public operator that owns its pods directly, and installs it twice for different namespaces.

use super::generator::Workload;
use crate::external::real_cluster::RealCluster;
use crate::external::real_upgrade::workloads::{build_image, import_on_all_nodes};
use crate::external::tools::{install_once, run_tool};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use testkit::Unavailable;

const MODULE: &str = "github.com/ray-project/kuberay/ray-operator";
const VERSION: &str = "1.5.0";

/// The namespaces of the two installations. Their names do not tell Seaworthy which one runs.
pub const RUNNING: &str = "geese";
pub const STOPPED: &str = "sheep";

/// Returns a directory with the program, and with the CRDs and the ClusterRole that its Go module contains.
pub fn build() -> Result<PathBuf, Unavailable> {
    // Optimizations and debug information only lengthen the build.
    const SCRIPT: &str = r#"
        go mod init operator
        go get "$0@v$1"
        CGO_ENABLED=0 go build -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' -o ray-operator "$0"

        config=$(go list -m -f '{{.Dir}}' "$0")/config
        mkdir manifests
        cp "$config"/crd/bases/*.yaml "$config/rbac/role.yaml" manifests"#;

    install_once(&format!("kuberay-{VERSION}"), |directory| {
        run_tool(directory, &["sh", "-ec", SCRIPT, MODULE, VERSION])
    })
}

/// Starts both installations. The namespaces of the workloads must exist.
pub fn install(cluster: &RealCluster, kuberay: &Path, workloads: &[Workload]) {
    import_on_all_nodes(cluster, &build_image(cluster, "ray-operator", &kuberay.join("ray-operator")));
    import_on_all_nodes(cluster, &build_image(cluster, "kubectl", &cluster.state().join("bin/kubectl")));

    // The CRDs are too large for the annotation of `kubectl apply`.
    cluster.kubectl(&format!("create --filename '{}/manifests'", kuberay.display()));
    // A wait for a condition fails on a CRD that has none yet.
    cluster.kubectl("wait crd --all --for 'jsonpath={.status.acceptedNames.listKind}' --timeout 2m");
    cluster.kubectl("wait crd --all --for condition=Established --timeout 2m");

    for operator in [RUNNING, STOPPED] {
        let watched = watched_by(operator, workloads);
        for namespace in &watched {
            cluster.kubectl(&format!(
                "create rolebinding kuberay-operator --namespace {namespace} \
                 --clusterrole kuberay-operator --serviceaccount {operator}:kuberay-operator"
            ));
        }

        let manifests = include_str!("../../../fixtures/real-upgrade/operators.yaml");
        cluster.apply(&manifests.replace("$NAMESPACE", operator).replace("$WATCHED", &watched.join(",")));
    }
}

/// Returns the namespaces of an installation's workloads.
pub fn watched_by<'a>(operator: &str, workloads: &'a [Workload]) -> Vec<&'a str> {
    let owned = workloads.iter().filter(|workload| workload.operator.as_deref() == Some(operator));
    owned.map(|workload| workload.name.as_str()).collect()
}

/// Returns the spec of a RayCluster with this many equal pods, of which one is the head.
pub fn ray_cluster_spec(mut template: Value, replicas: usize) -> Value {
    template["metadata"]["annotations"]["ray.io/overwrite-container-cmd"] = json!("true");
    // Without a port of this name, the operator adds port 8080 a second time.
    template["spec"]["containers"][0]["ports"][0]["name"] = json!("metrics");

    let workers = replicas - 1;
    json!({
        "headGroupSpec": {"template": template},
        "workerGroupSpecs": [{
            "groupName": "workers",
            "replicas": workers,
            "minReplicas": workers,
            "maxReplicas": workers,
            "template": template,
        }],
    })
}
