//! Runs workflows on a real cluster with DNS and a volume provisioner.
//!
//! Each test starts its own cluster and needs root, so only `cargo xtask workflows` runs them.

mod chart;
mod runner;

use crate::tools::is_root;
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use testkit::{TestDir, Unavailable, free_port};

/// Names the directory with the cluster's binaries and images. `cargo xtask workflows` sets it.
const NODES_VARIABLE: &str = "SEAWORTHY_TEST_WORKFLOW_NODES";
/// The scripts add an offset to this port.
const API_SERVER_PORT: i32 = 6443;
/// The image of the binary under test. The node also has `busybox:1`.
pub const IMAGE: &str = concat!("seaworthy:", env!("CARGO_PKG_VERSION"));

/// A running cluster with one node. It stops when this value is dropped or the test process dies.
pub struct Cluster {
    /// Kept if the test fails.
    pub files: TestDir,
    /// Stops the cluster when its standard input closes.
    watchdog: Child,
}

impl Cluster {
    pub fn start() -> Result<Self, Unavailable> {
        let missing = |reason: &str| Unavailable::Optional(reason.to_owned());
        let nodes = std::env::var_os(NODES_VARIABLE)
            .ok_or_else(|| missing("starts a real cluster; run `cargo xtask workflows`"))?;
        let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared/tools/reference");
        if !scripts.join("node-up.sh").is_file() {
            return Err(missing("needs ../shared/tools/reference, which is not part of the repository"));
        }
        if !is_root() {
            return Err(missing("a cluster with real containers needs root on Linux"));
        }
        let files = TestDir::new();
        let own = files.path().join("nodes");
        let state = files.path().join("state");
        link_nodes(Path::new(&nodes), &own);
        symlink(build_image(&files.path().join("dist")), own.join("images/seaworthy.tar"))
            .expect("a symlink");
        let watchdog = Command::new("sh")
            .args(["-c", r#"read -r _; exec "$0" "$1""#])
            .args([&scripts.join("node-down.sh"), &state])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C and the timeout of nextest signal the test's whole process group.
            .process_group(0)
            .spawn()
            .expect("sh starts");
        let cluster = Self { files, watchdog };
        let offset = (i32::from(free_port()) - API_SERVER_PORT).to_string();
        succeed(Command::new(scripts.join("node-up.sh")).args([&own, &state]).env("OFFSET", offset));
        Ok(cluster)
    }

    pub fn kubeconfig(&self) -> String {
        self.files.path().join("state/kubeconfig").display().to_string()
    }

    /// Returns the command of a client of the cluster, such as Helm. `arguments` are split as a shell does.
    pub fn client(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command.args(shlex::split(arguments).expect("the quotes are closed")).current_dir(self.files.path());
        command.env("KUBECONFIG", self.kubeconfig()).env("HOME", self.files.path());
        command
    }

    #[track_caller]
    pub fn kubectl(&self, arguments: &str) -> String {
        succeed(&mut self.client(&self.files.path().join("nodes/bin/kubectl"), arguments))
    }

    #[track_caller]
    pub fn apply(&self, manifests: &str) {
        self.files.write("applied.yaml", manifests);
        self.kubectl("apply --filename applied.yaml");
    }

    /// Returns a command that runs in the node's network, from which pods and Services are reachable.
    pub fn on_node(&self, words: &[&str]) -> Command {
        let process = std::fs::read_to_string(self.files.path().join("state/node1/init")).expect("a node");
        let mut command = Command::new("nsenter");
        command.args(["--target", process.trim(), "--net", "--"]).args(words);
        command
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // `wait` closes the standard input first.
        drop(self.watchdog.wait());
    }
}

/// Links the prepared binaries and images into a directory to which images can be added.
fn link_nodes(prepared: &Path, own: &Path) {
    std::fs::create_dir_all(own.join("images")).expect("a directory");
    symlink(prepared.join("bin"), own.join("bin")).expect("a symlink");
    for image in std::fs::read_dir(prepared.join("images")).expect("the directory has images") {
        let image = image.expect("a file");
        symlink(image.path(), own.join("images").join(image.file_name())).expect("a symlink");
    }
}

/// Builds the image of the binary under test with `cargo xtask dist`.
fn build_image(directory: &Path) -> PathBuf {
    std::fs::create_dir(directory).expect("a directory");
    let binary = directory.join("seaworthy");
    succeed(Command::new("strip").arg("-o").arg(&binary).arg(env!("CARGO_BIN_EXE_seaworthy")));
    let mut xtask = Command::new(std::env::var_os("SEAWORTHY_TEST_XTASK").expect("xtask runs this test"));
    // xtask finds the checkout through this variable, which is set to the package under test.
    xtask.env("CARGO_MANIFEST_DIR", concat!(env!("CARGO_MANIFEST_DIR"), "/../../xtask"));
    succeed(xtask.args(["dist", "--out"]).arg(directory).arg("--binary").arg(&binary));
    let mut files =
        std::fs::read_dir(directory).expect("a directory").map(|file| file.expect("a file").path());
    files.find(|path| path.display().to_string().ends_with(".oci.tar")).expect("an image")
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn succeed(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
