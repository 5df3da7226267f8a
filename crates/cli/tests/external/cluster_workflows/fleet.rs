//! The Job of `examples/fleet`, and its collection by a user who has only the example's Role.

use super::{VERSION, build_image};
use crate::common::cli;
use crate::external::real_cluster::{CONTEXT, RealCluster};
use std::path::Path;
use testkit::{Cli, in_workspace, with_tools};

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn the_example_job_gives_a_go_for_a_healthy_cluster() {
    with_tools(|| {
        let cluster = RealCluster::start("workflows", VERSION, 2)?;
        let image = build_image(&cluster.files.path().join("dist"));
        for node in ["node1", "node2"] {
            cluster.import_image(node, &image);
        }

        let job = std::fs::read_to_string(in_workspace("examples/fleet/job.yaml")).expect("a committed file");
        cluster.apply(cli().run(["trial", "--rbac", "--without-secrets"]).exits(0));
        cluster.apply(&job.replace("kind: Group, name: seaworthy-collectors", "kind: User, name: alice"));
        cluster.kubectl("wait --namespace seaworthy-fleet job/trial --for condition=Complete --timeout 10m");

        let binaries = Path::new(testkit::binary("seaworthy")).parent().expect("a directory");
        let path = format!("{}:{}/bin:/usr/bin:/bin", binaries.display(), cluster.state().display());
        let collector = Cli::new(in_workspace("examples/fleet/collect.sh"))
            .with_env("PATH", &path)
            .with_env("KUBECONFIG", &cluster.user_kubeconfig());

        assert!(collector.run([CONTEXT]).exits(0).ends_with("1 cluster: 1 Go\n"));
        Ok(())
    });
}
