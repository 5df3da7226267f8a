//! Real Kubernetes clients against `seaworthy up`.
//!
//! The programs in `tests/clients` run against any cluster. Their output is compared with a recording from a
//! real 1.36.3 control plane.

use crate::common::cli;
use crate::external::tools::{install_once, python_with, run_tool, system_program};
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{Cli, RunningProcess, Unavailable, cache_directory, expect_file};

const PYTHON_CLIENT: &str = "kubernetes==37.0.3";
/// The last major version that runs on Node.js 20.
const NODE_CLIENT: &str = "@kubernetes/client-node@1.4.0";
/// Where `cargo xtask reference` puts the upstream binaries, relative to the cache directory.
const UPSTREAM: &str = "reference-1.36.3/bin";

fn scripts() -> PathBuf {
    Path::new(testkit::crate_directory()).join("tests/clients")
}

fn up<'a>(cli: &'a Cli, arguments: &[&str]) -> RunningProcess<'a> {
    let own = ["up", "--listen", "127.0.0.1:0", "--kubeconfig", "ship.yaml"];
    let mut running = cli.spawn(own.iter().chain(arguments));
    running.wait_for_file("ship.yaml");
    running
}

/// Returns a client in an isolated environment with the cluster's kubeconfig.
fn client(program: &Path, cluster: &Cli) -> Cli {
    let kubeconfig = cluster.directory().join("ship.yaml");
    Cli::new(program).with_env("KUBECONFIG", &kubeconfig.display().to_string())
}

/// Compares a client's output with the recording.
#[track_caller]
fn sees(client: &Cli, arguments: &[&str], expected: &str) {
    let ran = client.run(arguments);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    expect_file(&format!("tests/clients/{expected}"), &ran.stdout);
}

#[test]
#[ignore = "needs client libraries"]
fn the_python_client_sees_a_real_cluster() {
    let python = match python_with(PYTHON_CLIENT, &[PYTHON_CLIENT]) {
        Ok(python) => python,
        Err(missing) => return missing.skip(),
    };
    let cluster = cli();
    let running = up(&cluster, &[]);
    let script = scripts().join("client.py").display().to_string();
    sees(&client(&python, &cluster), &["-W", "ignore", &script], "client.py.out");
    running.terminate().exits(0);
}

/// Requests `/version` with strict certificate verification, the default since Python 3.13.
const STRICT: &str = r#"
import base64, re, ssl, urllib.request
text = open("ship.yaml").read()
field = lambda name: re.search(name + r": (\S+)", text).group(1)
trust = ssl.create_default_context(cadata=base64.b64decode(field("certificate-authority-data")).decode())
trust.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
print(urllib.request.urlopen(field("server") + "/version", context=trust).status)
"#;

#[test]
#[ignore = "needs client libraries"]
fn clients_that_verify_strictly_trust_the_server() {
    let python = Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output();
    let python = match python {
        Ok(found) => String::from_utf8_lossy(&found.stdout).trim().to_owned(),
        Err(error) => return testkit::skip(format!("python3 cannot be started: {error}")),
    };
    let cluster = cli();
    let running = up(&cluster, &["--nodes", "0"]);
    let client = Cli::new(python);
    client.write("ship.yaml", cluster.read("ship.yaml"));
    assert_eq!(client.run(["-c", STRICT]).exits(0), "200\n");
    running.terminate().exits(0);
}

#[test]
#[ignore = "needs client libraries"]
fn controllers_made_with_client_go_see_a_real_cluster() {
    let source = scripts().join("go");
    let download = |_| run_tool(&source, &["go", "mod", "download"]).map_err(Unavailable::Required);
    if let Err(missing) = system_program("go").and_then(download) {
        return missing.skip();
    }
    let cluster = cli();
    let program = cluster.directory().join("client");
    // Optimizations and debug information only lengthen the build.
    let build = ["go", "build", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w", "-o"];
    run_tool(&source, &[&build[..], &[&program.display().to_string(), "."]].concat()).expect("it is built");
    let running = up(&cluster, &[]);
    sees(&client(&program, &cluster), &[], "go/main.go.out");
    running.terminate().exits(0);
}

#[test]
#[ignore = "needs client libraries"]
fn an_operator_made_with_kube_rs_sees_a_real_cluster() {
    let program = Path::new(testkit::binary("seaworthy")).with_file_name("examples/kube-rs-client");
    if !program.is_file() {
        return Unavailable::Required("the client is not built: run the tests with --workspace".to_owned())
            .skip();
    }
    let cluster = cli();
    let running = up(&cluster, &["--nodes", "0"]);
    sees(&client(&program, &cluster), &[], "operator/operator.out");
    running.terminate().exits(0);
}

#[test]
#[ignore = "needs client libraries"]
fn the_javascript_informer_sees_a_real_cluster() {
    let install = ["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", ".", NODE_CLIENT];
    let installed = system_program("npm")
        .and_then(|_| install_once(NODE_CLIENT, |directory| run_tool(directory, &install)));
    let directory = match installed {
        Ok(directory) => directory,
        Err(missing) => return missing.skip(),
    };
    let node = Command::new("node").args(["-p", "process.execPath"]).output().expect("npm comes with node");
    let node = String::from_utf8_lossy(&node.stdout).trim().to_owned();
    let cluster = cli();
    let running = up(&cluster, &[]);
    let client = client(Path::new(&node), &cluster);
    // Node.js looks for modules next to the script.
    let script = std::fs::read(scripts().join("informer.mjs")).expect("the script");
    client.write("informer.mjs", script);
    std::os::unix::fs::symlink(directory.join("node_modules"), client.directory().join("node_modules"))
        .expect("a link");
    sees(&client, &["informer.mjs"], "informer.mjs.out");
    running.terminate().exits(0);
}

#[test]
#[ignore = "needs client libraries"]
fn upstream_controllers_and_scheduler_roll_out_a_deployment() {
    let programs = cache_directory().join(UPSTREAM);
    if !programs.join("kube-scheduler").is_file() {
        return testkit::skip("needs the upstream control plane: `cargo xtask reference` builds it");
    }
    let cluster = cli();
    let running = up(&cluster, &["--without", "controllers,scheduler"]);
    let [manager, scheduler, kubectl] = ["kube-controller-manager", "kube-scheduler", "kubectl"]
        .map(|name| client(&programs.join(name), &cluster));
    let kubeconfig = format!("--kubeconfig={}", cluster.directory().join("ship.yaml").display());
    let own = [kubeconfig.as_str(), "--leader-elect=false", "--secure-port=0"];
    let playing = [manager.spawn(own), scheduler.spawn(own)];
    let account = ["wait", "--for=create", "serviceaccount/default", "--timeout=60s"];
    kubectl.run(account).exits(0);
    kubectl.run(["create", "deployment", "web", "--image=nginx", "--replicas=10"]).exits(0);
    let rolled = kubectl.run(["rollout", "status", "deployment/web", "--timeout=60s"]);
    assert!(
        rolled.exits(0).ends_with("deployment \"web\" successfully rolled out\n"),
        "{}",
        rolled.transcript()
    );
    let columns = "-o=custom-columns=:.status.phase,:.spec.nodeName";
    let pods = kubectl.run(["get", "pods", "--selector=app=web", "--no-headers", columns]);
    let on_nodes = pods.exits(0).lines().filter(|pod| pod.starts_with("Running") && !pod.contains("<none>"));
    assert_eq!(on_nodes.count(), 10, "{}", pods.transcript());
    drop(playing);
    running.terminate().exits(0);
}
