//! A real etcd and kube-apiserver on loopback. There are no nodes, so no pod ever runs.

use host::process::Child;
use kubeclient::{Client, ClientConfig, Impersonation};
use object::{json, value};
use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use testkit::TestDir;

/// The processes come first, because they must end before their directory is removed.
pub struct ControlPlane {
    processes: Vec<Child>,
    binaries: PathBuf,
    /// Has the administrator's `kubeconfig`.
    pub directory: TestDir,
}

impl ControlPlane {
    pub fn spawn(&self, program: &str, arguments: &str) -> Child {
        let log = File::create(self.directory.path().join(format!("{program}.log"))).unwrap();
        let mut command = Command::new(self.binaries.join(program));
        command.args(arguments.split_whitespace()).env_clear().current_dir(self.directory.path());
        Child::spawn(command.stdout(log.try_clone().unwrap()).stderr(log)).unwrap()
    }

    /// Waits until `observe` returns a value, or fails with the log of a program.
    pub async fn wait<T>(&self, program: &str, observe: impl AsyncFn() -> Option<T>) -> T {
        for _ in 0..1200 {
            if let Some(observed) = observe().await {
                return observed;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("{}", std::fs::read_to_string(self.directory.path().join(format!("{program}.log"))).unwrap());
    }

    pub async fn start(binaries: PathBuf) -> (Self, Client) {
        let mut plane = Self { processes: Vec::new(), binaries, directory: TestDir::new() };
        let port = testkit::free_port();
        let serving = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let token = object::sha256::sha256_hex(serving.signing_key.serialize_pem().as_bytes());
        plane.directory.write("serving.crt", serving.cert.pem());
        plane.directory.write("serving.key", serving.signing_key.serialize_pem());
        plane.directory.write("tokens.csv", format!("{token},test,test,system:masters\n"));

        let kubeconfig = value!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": format!("https://127.0.0.1:{port}"), "certificate-authority": "serving.crt",
            }}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        });
        let kubeconfig = plane.directory.write("kubeconfig", json::to_string(&kubeconfig));

        let etcd = "--data-dir=etcd --unsafe-no-fsync --initial-cluster=default=unix://peer:0
            --listen-client-urls=unix://client:0 --advertise-client-urls=unix://client:0
            --listen-peer-urls=unix://peer:0 --initial-advertise-peer-urls=unix://peer:0";
        let api_server = format!(
            "--etcd-servers=unix://client:0 --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={port}
            --tls-cert-file=serving.crt --tls-private-key-file=serving.key --token-auth-file=tokens.csv
            --authorization-mode=RBAC --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16
            --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=serving.crt
            --service-account-signing-key-file=serving.key --allow-privileged
            --disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection"
        );
        plane.processes = vec![plane.spawn("etcd", etcd), plane.spawn("kube-apiserver", &api_server)];

        let config = ClientConfig {
            kubeconfigs: vec![kubeconfig],
            all_must_exist: true,
            context: None,
            in_cluster: false,
            request_timeout: Duration::from_secs(60),
            impersonate: Impersonation::default(),
        };
        let client = Client::open(&config).await.unwrap();
        plane.wait("kube-apiserver", async || client.get("/api/v1/namespaces/default").await.ok()).await;
        (plane, client)
    }
}
