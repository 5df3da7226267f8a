//! Runs a control plane on loopback, either upstream's or `seaworthy up`. Dropping it kills its processes.

use super::https::Endpoint;
use crate::Failure;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The cluster-admin token, as in the recordings.
pub(super) const ADMIN_TOKEN: &str = "admintoken";
/// The tokens that the recordings use: an admin, and alice, who has no roles.
const TOKENS: &str = "admintoken,admin,admin,\"system:masters\"\nusertoken,alice,alice,\"devs\"\n";
const START_TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);

/// A running control plane.
pub(super) struct ControlPlane {
    /// The name for messages.
    pub(super) name: &'static str,
    pub(super) endpoint: Endpoint,
    port: u16,
    /// The file with the CA certificate, relative to its directory.
    authority: &'static str,
    /// They are killed in reverse order.
    children: Vec<Child>,
    /// Removed on drop.
    directory: PathBuf,
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        for child in self.children.iter_mut().rev() {
            // The state is discarded, so no graceful shutdown is needed.
            drop(child.kill());
            drop(child.wait());
        }
        drop(fs::remove_dir_all(&self.directory));
    }
}

fn failed(what: &Path) -> impl Fn(std::io::Error) -> Failure + '_ {
    move |error| Failure::new(format!("{}: {error}", what.display()), "")
}

/// Finds ports that are free now.
fn free_ports<const N: usize>() -> Result<[u16; N], Failure> {
    let refuse = |error: std::io::Error| Failure::new(format!("no port on loopback is free: {error}"), "");
    // The listeners stay open until all ports are found, so that the ports differ.
    let held: Vec<TcpListener> =
        (0..N).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>().map_err(refuse)?;
    let mut ports = [0; N];
    for (port, listener) in ports.iter_mut().zip(&held) {
        *port = listener.local_addr().map_err(refuse)?.port();
    }
    Ok(ports)
}

impl ControlPlane {
    /// Returns the argument that describes this control plane to the load benchmark.
    pub(super) fn for_bench(&self) -> String {
        format!("{}={},{}", self.name, self.port, self.directory.join(self.authority).display())
    }

    fn new(name: &'static str, port: u16, authority: &'static str) -> Result<Self, Failure> {
        let directory =
            std::env::temp_dir().join(format!("seaworthy-reference-{}-{port}", std::process::id()));
        fs::create_dir_all(&directory).map_err(failed(&directory))?;
        let tokens = directory.join("tokens");
        fs::write(&tokens, TOKENS).map_err(failed(&tokens))?;
        let endpoint = Endpoint::new(port, ADMIN_TOKEN);
        Ok(Self { name, endpoint, port, authority, children: Vec::new(), directory })
    }

    /// Starts a program in the control plane's directory, and logs its output to a file there.
    fn start(&mut self, program: &Path, arguments: &str) -> Result<(), Failure> {
        let name = program.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let log = self.directory.join(format!("{name}.log"));
        let output = File::create(&log).map_err(failed(&log))?;
        let errors = output.try_clone().map_err(failed(&log))?;
        let child = Command::new(program)
            .args(arguments.split_whitespace())
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .stdout(output)
            .stderr(errors)
            .spawn()
            .map_err(failed(program))?;
        self.children.push(child);
        Ok(())
    }

    /// Waits until the response to a GET request contains `text`.
    fn wait_for(&mut self, path: &str, text: &str) -> Result<(), Failure> {
        let deadline = Instant::now() + START_TIMEOUT;
        while Instant::now() < deadline {
            let answer = self.endpoint.get(path);
            if answer.is_ok_and(|answer| answer.text().contains(text)) {
                return Ok(());
            }
            if let Some(at) =
                self.children.iter_mut().position(|child| matches!(child.try_wait(), Ok(Some(_))))
            {
                return Err(self.failure(&format!("program {} of the control plane ended", at + 1)));
            }
            std::thread::sleep(POLL);
        }
        Err(self.failure(&format!(
            "GET {path} was not answered with {text:?} within {} s",
            START_TIMEOUT.as_secs()
        )))
    }

    /// Returns a failure that includes the last log lines of each program.
    pub(super) fn failure(&self, what: &str) -> Failure {
        let mut message = format!("{}: {what}", self.name);
        for entry in fs::read_dir(&self.directory).into_iter().flatten().flatten() {
            if entry.path().extension().is_some_and(|extension| extension == "log") {
                let text = fs::read_to_string(entry.path()).unwrap_or_default();
                let lines: Vec<&str> = text.lines().collect();
                let last = lines[lines.len().saturating_sub(3)..].join("\n  ");
                message.push_str(&format!("\n{}:\n  {last}", entry.file_name().to_string_lossy()));
            }
        }
        Failure::new(message, "")
    }

    /// Starts upstream's control plane from its programs.
    pub(super) fn real(bin: &Path) -> Result<Self, Failure> {
        Self::real_with(bin, "", "")
    }

    /// Like [`Self::real`], with more flags for the API server, and for the controller manager and the scheduler.
    pub(super) fn real_with(bin: &Path, server_flags: &str, client_flags: &str) -> Result<Self, Failure> {
        let [port, client, peer] = free_ports()?;
        let mut plane = Self::new("kube-apiserver", port, "certs/apiserver.crt")?;
        let etcd = format!("http://127.0.0.1:{client}");
        let peers = format!("http://127.0.0.1:{peer}");
        plane.make_keys()?;
        plane.start(
            &bin.join("etcd"),
            &format!(
                "--data-dir data --unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd} \
                 --listen-peer-urls {peers} --initial-advertise-peer-urls {peers} --initial-cluster default={peers}"
            ),
        )?;
        plane.start(
            &bin.join("kube-apiserver"),
            &format!(
                "--etcd-servers={etcd} --service-account-key-file=sa.pub --service-account-signing-key-file=sa.key \
                 --service-account-issuer=https://kubernetes.default.svc --service-cluster-ip-range=10.96.0.0/16 \
                 --cert-dir=certs --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={port} \
                 --token-auth-file=tokens --authorization-mode=RBAC {server_flags}"
            ),
        )?;
        plane.wait_for("/readyz", "ok")?;
        plane.write_kubeconfig(port)?;
        plane.start(
            &bin.join("kube-controller-manager"),
            &format!(
                "--kubeconfig=kubeconfig --service-account-private-key-file=sa.key --root-ca-file=certs/apiserver.crt \
                 --leader-elect=false --use-service-account-credentials=false --secure-port=0 {client_flags}"
            ),
        )?;
        plane.start(
            &bin.join("kube-scheduler"),
            &format!("--kubeconfig=kubeconfig --leader-elect=false --secure-port=0 {client_flags}"),
        )?;
        plane.wait_for("/api/v1/namespaces/default/serviceaccounts/default", "\"uid\"")?;
        Ok(plane)
    }

    /// Starts KWOK as the kubelet of all nodes. Without an address and a node port, it does not listen.
    pub(super) fn start_kwok(&mut self, program: &Path, stages: &str) -> Result<(), Failure> {
        let path = self.directory.join("stages.yaml");
        fs::write(&path, stages).map_err(failed(&path))?;
        self.start(
            program,
            "--kubeconfig=kubeconfig --config=stages.yaml --manage-all-nodes --node-lease-duration-seconds=40 \
             --cidr=10.244.0.0/16 --node-ip=127.0.0.1 --server-address= --node-port=0",
        )
    }

    pub(super) fn process_ids(&self) -> impl Iterator<Item = u32> {
        self.children.iter().map(Child::id)
    }

    /// Starts `seaworthy up` without nodes, as the recordings were made.
    pub(super) fn ours(program: &Path) -> Result<Self, Failure> {
        let [port] = free_ports()?;
        let mut plane = Self::new("seaworthy up", port, "kubeconfig")?;
        let arguments = format!(
            "up --nodes 0 --without kubelets,provisioner --listen 127.0.0.1:{port} --token-auth-file tokens \
             --kubeconfig kubeconfig"
        );
        plane.start(program, &arguments)?;
        plane.wait_for("/readyz", "ok")?;
        plane.wait_for("/api/v1/namespaces/default/serviceaccounts/default", "\"uid\"")?;
        Ok(plane)
    }

    /// Generates the signing key for ServiceAccount tokens.
    fn make_keys(&self) -> Result<(), Failure> {
        let openssl = |arguments: &[&str]| {
            let output = Command::new("openssl").args(arguments).current_dir(&self.directory).output();
            match output {
                Ok(output) if output.status.success() => Ok(()),
                _ => Err(Failure::new("openssl could not make a key", "install openssl")),
            }
        };
        openssl(&["genrsa", "-out", "sa.key", "2048"])?;
        openssl(&["rsa", "-in", "sa.key", "-pubout", "-out", "sa.pub"])
    }

    fn write_kubeconfig(&self, port: u16) -> Result<(), Failure> {
        let text = format!(
            "apiVersion: v1\nkind: Config\nclusters: [{{name: c, cluster: {{server: \"https://127.0.0.1:{port}\", \
             insecure-skip-tls-verify: true}}}}]\nusers: [{{name: u, user: {{token: {ADMIN_TOKEN}}}}}]\ncontexts: [{{name: \
             c, context: {{cluster: c, user: u}}}}]\ncurrent-context: c\n"
        );
        let path = self.directory.join("kubeconfig");
        fs::write(&path, text).map_err(failed(&path))
    }
}
