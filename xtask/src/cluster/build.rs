//! Builds the upstream control plane from its Go modules into the cache directory.

use crate::Failure;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The Kubernetes version that Seaworthy is compared with.
pub(crate) const VERSION: &str = "1.36.3";
const ETCD: &str = "v3.6.6";
/// The Go version to build with. Older ones cannot build it, and 1.27 produces malformed OpenAPI.
const GO: &str = "1.26";

/// The staging modules of the Kubernetes repository. Each is pinned to the release's version.
const STAGING: &str = "api apiextensions-apiserver apimachinery apiserver cli-runtime client-go cloud-provider \
    cluster-bootstrap code-generator component-base component-helpers controller-manager cri-api cri-client cri-streaming \
    csi-translation-lib dynamic-resource-allocation endpointslice externaljwt kms kube-aggregator kube-controller-manager \
    kube-proxy kube-scheduler kubectl kubelet metrics mount-utils pod-security-admission sample-apiserver sample-cli-plugin \
    sample-controller streaming";

/// Each binary's name, the Go package of its command, and the code that runs it.
const PROGRAMS: &[(&str, &str, &str)] = &[
    (
        "kube-apiserver",
        "k8s.io/kubernetes/cmd/kube-apiserver/app",
        "os.Exit(cli.Run(app.NewAPIServerCommand()))",
    ),
    (
        "kube-controller-manager",
        "k8s.io/kubernetes/cmd/kube-controller-manager/app",
        "os.Exit(cli.Run(app.NewControllerManagerCommand()))",
    ),
    (
        "kube-scheduler",
        "k8s.io/kubernetes/cmd/kube-scheduler/app",
        "os.Exit(cli.Run(app.NewSchedulerCommand()))",
    ),
    (
        "kubectl",
        "k8s.io/kubectl/pkg/cmd",
        "if cli.RunNoErrOutput(app.NewDefaultKubectlCommand()) != nil { os.Exit(1) }",
    ),
];

/// Returns the directory of the binaries, if they have been built.
pub(crate) fn built() -> Option<PathBuf> {
    let bin = directory().join("bin");
    let is_there = |name: &str| bin.join(name).is_file();
    (PROGRAMS.iter().all(|(name, ..)| is_there(name)) && is_there("etcd")).then_some(bin)
}

/// Returns the directory of the binaries, and builds them if necessary.
pub(crate) fn programs() -> Result<PathBuf, Failure> {
    if let Some(bin) = built() {
        return Ok(bin);
    }
    let directory = directory();
    check_go()?;
    eprintln!("building Kubernetes {VERSION} and etcd {ETCD} from their Go modules: some minutes, once");
    build_kubernetes(&directory)?;
    build_etcd(&directory)?;
    Ok(directory.join("bin"))
}

pub(super) fn directory() -> PathBuf {
    crate::test::cache_directory().join(format!("reference-{VERSION}"))
}

fn check_go() -> Result<(), Failure> {
    let help = format!("install Go {GO} from https://go.dev/dl, so that `go version` says so");
    let output = Command::new("go").args(["env", "GOVERSION"]).output();
    let output = output.map_err(|_| {
        Failure::new("the real control plane is built with Go, and there is no Go here", &help)
    })?;
    let version = String::from_utf8_lossy(&output.stdout).trim().trim_start_matches("go").to_owned();
    if version == GO || version.starts_with(&format!("{GO}.")) {
        return Ok(());
    }
    Err(Failure::new(format!("Kubernetes {VERSION} is built with Go {GO}, and this is {version:?}"), help))
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let directory = path.parent().unwrap_or(path);
    fs::create_dir_all(directory)
        .and_then(|()| fs::write(path, text))
        .map_err(|error| Failure::new(format!("{}: {error}", path.display()), ""))
}

fn go<A: AsRef<OsStr>>(directory: &Path, arguments: impl IntoIterator<Item = A>) -> Result<(), Failure> {
    let arguments: Vec<_> = arguments.into_iter().map(|argument| argument.as_ref().to_owned()).collect();
    let status = Command::new("go").args(&arguments).current_dir(directory).env("CGO_ENABLED", "0").status();
    match status {
        Ok(status) if status.success() => Ok(()),
        _ => {
            let words: Vec<_> = arguments.iter().map(|argument| argument.to_string_lossy()).collect();
            let help = "the first build needs the network; what Go said stands above";
            Err(Failure::new(format!("go {} failed in {}", words.join(" "), directory.display()), help))
        }
    }
}

fn build_kubernetes(directory: &Path) -> Result<(), Failure> {
    let minor = VERSION.trim_start_matches("1.");
    // Kubernetes requires its staging modules as v0.0.0, and its own `replace` lines do not apply to importers.
    let replaces =
        STAGING.split_whitespace().map(|module| format!("\tk8s.io/{module} => k8s.io/{module} v0.{minor}\n"));
    let replaces: String = replaces.collect();
    let module = format!(
        "module reference\n\ngo {GO}.0\n\nrequire k8s.io/kubernetes v{VERSION}\n\nreplace (\n{replaces})\n"
    );
    write(&directory.join("go.mod"), &module)?;

    for (name, package, run) in PROGRAMS {
        let text = format!(
            "package main\n\nimport (\n\t\"os\"\n\n\t\"k8s.io/component-base/cli\"\n\t_ \
             \"k8s.io/component-base/logs/json/register\"\n\t_ \"k8s.io/component-base/metrics/prometheus/clientgo\"\n\t_ \
             \"k8s.io/component-base/metrics/prometheus/version\"\n\tapp \"{package}\"\n)\n\nfunc main() {{ {run} }}\n"
        );
        write(&directory.join("cmd").join(name).join("main.go"), &text)?;
    }

    go(directory, ["mod", "tidy"])?;

    let version = "k8s.io/component-base/version";
    let minor = minor.split('.').next().unwrap_or(minor);
    let flags = format!(
        "-s -w -X {version}.gitVersion=v{VERSION} -X {version}.gitMajor=1 -X {version}.gitMinor={minor} -X \
         {version}.gitTreeState=clean"
    );
    for (name, ..) in PROGRAMS {
        eprintln!("  {name}");
        go(
            directory,
            [
                "build",
                "-trimpath",
                "-ldflags",
                &flags,
                "-o",
                &format!("bin/{name}"),
                &format!("./cmd/{name}"),
            ],
        )?;
    }
    Ok(())
}

/// etcd is built in its own module, because it needs other versions of shared dependencies.
fn build_etcd(directory: &Path) -> Result<(), Failure> {
    eprintln!("  etcd");
    let own = directory.join("etcd");
    write(&own.join("go.mod"), &format!("module etcdreference\n\ngo {GO}.0\n"))?;
    let main = "package main\n\nimport (\n\t\"os\"\n\n\t\"go.etcd.io/etcd/server/v3/etcdmain\"\n)\n\nfunc main() { \
                etcdmain.Main(os.Args) }\n";
    write(&own.join("main.go"), main)?;
    go(&own, ["get", &format!("go.etcd.io/etcd/server/v3@{ETCD}")])?;
    go(&own, ["mod", "tidy"])?;
    go(&own, ["build", "-trimpath", "-ldflags", "-s -w", "-o", "../bin/etcd", "."])
}
