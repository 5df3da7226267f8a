//! A cluster with real nodes and containers, started by `cargo xtask cluster`. See docs/project/real-clusters.md.

use serde_json::Value;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use testkit::{TestDir, Unavailable, cache_directory};

/// Set by the tiers of xtask, such as `cargo xtask upgrades`, once they have checked that this host can run a cluster.
const ENABLED_VARIABLE: &str = "SEAWORTHY_TEST_REAL_CLUSTERS";

/// The cluster's kubeconfig has only this context.
pub const CONTEXT: &str = "xtask";

/// A running cluster. It stops when this value is dropped or the test process dies.
pub struct RealCluster {
    /// The working directory of kubectl and Helm. It is kept if the test fails.
    pub files: TestDir,
    /// The kubectl of the cluster's first version, so that an upgrade changes only the cluster.
    kubectl: PathBuf,
    /// Stops the cluster when its standard input closes.
    watchdog: Child,
}

impl RealCluster {
    /// Starts a cluster, if the tests were started by a tier. `tier` is the xtask command that runs the calling test.
    pub fn start(tier: &str, version: &str, nodes: u8) -> Result<Self, Unavailable> {
        if std::env::var_os(ENABLED_VARIABLE).is_none() {
            return Err(Unavailable::Optional(format!("needs a real cluster; run `cargo xtask {tier}`")));
        }

        let files = TestDir::new();
        let watchdog = Command::new("sh")
            .args(["-c", &format!("read -r _; {}", cluster_command("down", &files))])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C and the timeout of nextest signal the test's whole process group.
            .process_group(0)
            .spawn()
            .expect("sh starts");

        let mut cluster = Self { files, kubectl: PathBuf::new(), watchdog };
        cluster.up(version, &format!("--nodes {nodes}"));
        cluster.kubectl =
            cluster.state().join("bin/kubectl").canonicalize().expect("the cluster has kubectl");
        Ok(cluster)
    }

    /// Starts components or replaces them with those of `version`. `options` are those of `cargo xtask cluster up`.
    #[track_caller]
    pub fn up(&self, version: &str, options: &str) {
        succeed(Command::new("sh").args(["-c", &self.up_command(version, options)]));
    }

    /// Returns the shell command of [`Self::up`]. The shell expands both arguments.
    pub fn up_command(&self, version: &str, options: &str) -> String {
        format!("{} --version {version} {options}", cluster_command("up", &self.files))
    }

    pub fn state(&self) -> PathBuf {
        self.files.path().join("state")
    }

    /// Returns the path of the administrator's kubeconfig.
    pub fn kubeconfig(&self) -> String {
        self.state().join("kubeconfig").display().to_string()
    }

    /// Returns the path of the kubeconfig of the user `alice`, who has no roles.
    pub fn user_kubeconfig(&self) -> String {
        self.state().join("alice.kubeconfig").display().to_string()
    }

    /// Returns the ID of a process in the namespaces of a node.
    pub fn process_of(&self, node: &str) -> String {
        let pid = std::fs::read_to_string(self.state().join(node).join("init")).expect("the node exists");
        pid.trim().to_owned()
    }

    /// Returns a command that runs on a node, from which pods and Services are reachable.
    pub fn on_node(&self, node: &str, words: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--target", &self.process_of(node), "--mount", "--net", "--pid", "--"]).args(words);
        command
    }

    #[track_caller]
    pub fn import_image(&self, node: &str, archive: &Path) {
        succeed(self.on_node(node, &["ctr", "--namespace", "k8s.io", "images", "import"]).arg(archive));
    }

    /// Turns a node off for good, and deletes its Node object as a cloud controller manager does.
    pub fn terminate(&self, node: &str) {
        succeed(Command::new("kill").args(["-KILL", &self.process_of(node)]));
        self.kubectl(&format!("delete node {node}"));
    }

    /// Returns the command of a client of the cluster, such as Helm. `arguments` are split as a shell does.
    pub fn client(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command.args(shlex::split(arguments).expect("the quotes are closed")).current_dir(self.files.path());
        command.env("KUBECONFIG", self.kubeconfig()).env("HOME", self.files.path());
        command
    }

    pub fn kubectl_command(&self, arguments: &str) -> Command {
        self.client(&self.kubectl, arguments)
    }

    pub fn try_kubectl(&self, arguments: &str) -> Output {
        self.kubectl_command(arguments).output().expect("kubectl starts")
    }

    #[track_caller]
    pub fn kubectl(&self, arguments: &str) -> String {
        succeed(&mut self.kubectl_command(arguments))
    }

    #[track_caller]
    pub fn apply(&self, manifests: &str) {
        self.files.write("applied.yaml", manifests);
        self.kubectl("apply --filename applied.yaml");
    }

    #[track_caller]
    pub fn get(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.kubectl(&format!("get {arguments} --output json"))).expect("JSON")
    }

    #[track_caller]
    pub fn list(&self, resources: &str) -> Vec<Value> {
        self.get(&format!("{resources} --all-namespaces"))["items"].as_array().cloned().unwrap_or_default()
    }
}

impl Drop for RealCluster {
    fn drop(&mut self) {
        // `wait` closes the standard input first.
        drop(self.watchdog.wait());
    }
}

/// Returns the words that run xtask. They do not depend on the environment, which `Cli` clears.
pub fn xtask() -> [String; 4] {
    let cache = cache_directory();
    let cache_home = cache.parent().expect("the cache is not the root directory");

    [
        "env".to_owned(),
        format!("XDG_CACHE_HOME={}", cache_home.display()),
        // xtask finds the checkout through this variable, which is set to the package under test.
        format!("CARGO_MANIFEST_DIR={}", testkit::in_crate("../../xtask")),
        std::env::var("SEAWORTHY_TEST_XTASK").expect("xtask runs this test"),
    ]
}

/// Returns the shell command `cargo xtask cluster ACTION` for the cluster in a test's directory.
fn cluster_command(action: &str, files: &TestDir) -> String {
    let state = files.path().join("state").display().to_string();
    let xtask = xtask();

    let words = xtask.iter().map(String::as_str).chain(["cluster", action, "--state", &state]);
    shlex::try_join(words).expect("paths have no NUL")
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn succeed(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
