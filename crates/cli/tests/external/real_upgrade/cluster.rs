//! A real cluster with two nodes and real containers, started by the scripts in `../shared/tools/reference`.

use crate::tools::{conda_program, is_root, system_program};
use serde_json::Value;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use testkit::{TestDir, Unavailable, lock_cache_entry};

/// Names the directory that has one subdirectory for each Kubernetes version. `cargo xtask upgrades` sets it.
const VERSIONS_VARIABLE: &str = "SEAWORTHY_TEST_UPGRADE_VERSIONS";
/// The scripts add this number to the API server's port, which keeps 6443 free.
const PORT_OFFSET: &str = "100";

/// What a test needs from outside the repository.
pub struct Prerequisites {
    pub shared: PathBuf,
    pub helm: PathBuf,
    pub socat: PathBuf,
    versions: PathBuf,
}

impl Prerequisites {
    /// Finds the prerequisites, and downloads the versions that the directory does not have yet.
    pub fn find(versions: [&str; 2]) -> Result<Self, Unavailable> {
        let missing = |reason: &str| Unavailable::Optional(reason.to_owned());
        let directory = std::env::var_os(VERSIONS_VARIABLE)
            .ok_or_else(|| missing("upgrades a real cluster; run `cargo xtask upgrades`"))?;
        let shared = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared");
        for path in ["tools/reference/node-up.sh", "data/upgrades/mixed-workloads.yaml"] {
            if !shared.join(path).is_file() {
                return Err(missing(&format!("needs ../shared/{path}, which is not part of the repository")));
            }
        }
        if !is_root() {
            return Err(missing("a cluster with real containers needs root on Linux"));
        }
        system_program("curl")?;
        let _lock = lock_cache_entry("real-upgrade-versions");
        for version in versions {
            let directory = Path::new(&directory).join(version);
            // The script writes this file last.
            if !directory.join("images/pause.tar").is_file() {
                system_program("micromamba")?;
                succeed(Command::new(shared.join("tools/reference/prebuilt.sh")).arg(directory).arg(version));
            }
        }
        let helm = conda_program("helm", "kubernetes-helm")?;
        let socat = system_program("socat")?;
        Ok(Self { shared, helm, socat, versions: directory.into() })
    }
}

/// A running cluster. It stops when this value is dropped or the test process dies.
pub struct RealCluster {
    pub prerequisites: Prerequisites,
    /// Kept if the test fails.
    pub files: TestDir,
    kubectl: PathBuf,
    /// Stops the cluster when its standard input closes.
    watchdog: Child,
    _only_cluster: File,
}

impl RealCluster {
    pub fn start(prerequisites: Prerequisites, version: &str) -> Self {
        let only_cluster = lock_cache_entry("real-upgrade-cluster");
        let files = TestDir::new();
        let watchdog = Command::new("sh")
            .args(["-c", r#"read -r _; exec "$0" "$1""#])
            .arg(prerequisites.shared.join("tools/reference/node-down.sh"))
            .arg(files.path().join("state"))
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C and the timeout of nextest signal the test's whole process group.
            .process_group(0)
            .spawn()
            .expect("sh starts");
        let kubectl = prerequisites.versions.join(version).join("bin/kubectl");
        let cluster = Self { prerequisites, files, kubectl, watchdog, _only_cluster: only_cluster };
        cluster.install(version, &[]);
        cluster
    }

    fn state(&self) -> PathBuf {
        self.files.path().join("state")
    }

    pub fn kubeconfig(&self) -> String {
        self.state().join("kubeconfig").display().to_string()
    }

    /// Starts components or replaces them with those of `version`. `selection` has the script's variables `ONLY`, `NODE`
    /// and `NODES`.
    pub fn install(&self, version: &str, selection: &[(&str, &str)]) {
        let mut command = Command::new("sh");
        succeed(
            command.args(["-c", &self.install_script()]).env("RELEASE", version).envs(selection.to_vec()),
        );
    }

    /// Returns the shell command of [`Self::install`], which reads the version from `RELEASE`.
    pub fn install_script(&self) -> String {
        let quote = |path: &Path| shlex::try_quote(&path.to_string_lossy()).expect("a path").into_owned();
        let script = quote(&self.prerequisites.shared.join("tools/reference/node-up.sh"));
        let versions = quote(&self.prerequisites.versions);
        let state = quote(&self.state());
        format!(r#"NODES=${{NODES:-2}} OFFSET={PORT_OFFSET} {script} {versions}/"$RELEASE" {state}"#)
    }

    /// Returns the ID of a process in the namespaces of a node.
    pub fn process_of(&self, node: &str) -> String {
        std::fs::read_to_string(self.state().join(node).join("init"))
            .expect("the node exists")
            .trim()
            .to_owned()
    }

    pub fn run_on(&self, node: &str, command: &[&str]) {
        let namespaces = ["--target", &self.process_of(node), "--mount", "--net", "--pid", "--"];
        succeed(Command::new("nsenter").args(namespaces).args(command));
    }

    /// Turns a node off for good, and deletes its Node object as a cloud controller manager does.
    pub fn terminate(&self, node: &str) {
        succeed(Command::new("kill").args(["-KILL", &self.process_of(node)]));
        self.kubectl(&format!("delete node {node}"));
    }

    /// Runs kubectl in the directory of [`Self::files`]. `arguments` are split as a shell does.
    pub fn try_kubectl(&self, arguments: &str) -> Output {
        self.client(&self.kubectl, arguments).output().expect("kubectl starts")
    }

    #[track_caller]
    pub fn kubectl(&self, arguments: &str) -> String {
        succeed(&mut self.client(&self.kubectl, arguments))
    }

    pub fn try_helm(&self, arguments: &str) -> Output {
        self.client(&self.prerequisites.helm, arguments).output().expect("helm starts")
    }

    fn client(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command.args(shlex::split(arguments).expect("the quotes are closed")).current_dir(self.files.path());
        command.env("KUBECONFIG", self.kubeconfig()).env("HOME", self.files.path());
        command
    }

    #[track_caller]
    pub fn get(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.kubectl(&format!("get {arguments} --output json"))).expect("JSON")
    }

    #[track_caller]
    pub fn list(&self, resources: &str) -> Vec<Value> {
        items(&self.get(&format!("{resources} --all-namespaces"))["items"]).to_vec()
    }
}

impl Drop for RealCluster {
    fn drop(&mut self) {
        // `wait` closes the standard input first.
        drop(self.watchdog.wait());
    }
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn succeed(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns `NAMESPACE/NAME` or `NAME`, from the metadata of an object or from a reference in a report.
pub fn full_name(metadata: &Value) -> String {
    format!("{}/{}", text(&metadata["namespace"]), text(&metadata["name"])).trim_start_matches('/').to_owned()
}
