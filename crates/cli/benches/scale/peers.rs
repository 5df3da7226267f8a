//! Measures `check` beside two other scanners, which look for other problems in the same cluster.

use crate::cases::{Bench, CLUSTER};
use crate::child::Runner;
use crate::shapes::Shape;
use std::time::Duration;
use testkit::Cli;

const KUBE_SCORE: &str = "github.com/zegl/kube-score/cmd/kube-score@v1.20.0";
const POPEYE: &str = "github.com/derailed/popeye@v0.22.1";

/// Compares with kube-score on a file, and with popeye on an API server, whose own cost is not counted.
pub(crate) fn scanners(bench: &mut Bench) {
    bench.write_cluster(Shape::Realistic, 2_000, 200);

    bench.measure("check, on a file", &["check", "--manifests", CLUSTER]);
    // Its exit code says that it has findings.
    measure_peer(bench, "kube-score", KUBE_SCORE, &["score", CLUSTER], 1);

    let cli = Cli::new(&bench.binary).with_timeout(Duration::from_secs(900));
    let cluster = bench.runner.directory.join(CLUSTER).display().to_string();
    let mut server = cli.spawn(["up", "--listen=127.0.0.1:0", "--kubeconfig=kubeconfig", "-f", &cluster]);
    server.wait_for_file("kubeconfig");
    let kubeconfig = format!("--kubeconfig={}", cli.directory().join("kubeconfig").display());

    bench.measure("check, on an API server", &["check", &kubeconfig, "--exit-zero"]);
    measure_peer(
        bench,
        "popeye",
        POPEYE,
        &[&kubeconfig, "--all-namespaces", "--force-exit-zero", "--logs=popeye.log"],
        0,
    );
}

fn measure_peer(bench: &mut Bench, name: &str, module: &str, arguments: &[&str], exit_code: i32) {
    let Some(program) = testkit::find_tool(name) else {
        return println!("  {name:<44} skipped; run go install {module}");
    };

    let runner = Runner { exit_code, ..bench.runner.clone() };
    bench.table.run(name, runner.measure(&program, arguments));
}
