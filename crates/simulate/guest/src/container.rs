//! The environment of a program, which exists before its packages are initialized.

use crate::files::{ACCOUNT, Files};
use apiserver::User;
use std::collections::BTreeMap;

/// Where a program writes the certificate that it generates, and the file names
/// (`guests/go/seaworthy/files.go`).
const CERTIFICATES: &str = "/tmp/k8s-webhook-server/serving-certs";
const CERTIFICATE: [&str; 3] = ["ca.crt", "tls.crt", "tls.key"];
/// Where controller-runtime looks for its metrics certificate. Without one it spends seconds on RSA keys at
/// each start.
const METRICS_CERTIFICATES: &str = "/tmp/k8s-metrics-server/serving-certs";
/// The in-cluster address of the API server.
const ENVIRONMENT: [(&str, &str); 2] =
    [("KUBERNETES_SERVICE_HOST", "kubernetes.default.svc"), ("KUBERNETES_SERVICE_PORT", "443")];

/// The runtime configuration of a program, as a Deployment would specify it.
#[derive(Clone, Debug, Default, Hash)]
pub struct Container {
    pub name: String,
    /// Arguments, appended to the flags that a Kubernetes component always gets.
    pub args: Vec<String>,
    /// Environment variables, in addition to those of every pod.
    pub environment: BTreeMap<String, String>,
    /// File contents by path.
    pub files: BTreeMap<String, String>,
    /// The contents of a pod's volumes, by absolute path.
    pub volumes: controlplane::Directory,
    /// Empty directories.
    pub directories: Vec<String>,
    /// Directories that get a serving certificate.
    pub certificates: Vec<String>,
    /// The namespace and name of its ServiceAccount. Without one it has full access.
    pub account: Option<(String, String)>,
}

impl Container {
    /// Returns a container with only a name.
    pub fn named(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Returns the arguments and the environment as WASI passes them, as NUL-terminated strings.
    pub(crate) fn texts(&self) -> [Vec<String>; 2] {
        let mut environment = BTreeMap::from(ENVIRONMENT);
        environment.extend(self.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let args = std::iter::once(&self.name).chain(&self.args).map(|arg| format!("{arg}\0"));
        [args.collect(), environment.iter().map(|(name, value)| format!("{name}={value}\0")).collect()]
    }

    /// Writes the container's files, and copies its certificate once that has been generated.
    pub(crate) fn mount(&self, files: &mut Files) {
        let directories = self.certificates.iter().map(String::as_str).chain([METRICS_CERTIFICATES]);
        for (directory, name) in directories.flat_map(|directory| CERTIFICATE.map(|name| (directory, name))) {
            if let Some(made) = files.get(&format!("{CERTIFICATES}/{name}")).map(|bytes| bytes.to_vec()) {
                files.put(&format!("{directory}/{name}"), made);
            }
        }
        if let Some((namespace, _)) = &self.account {
            files.put(&format!("{ACCOUNT}/namespace"), namespace.clone().into_bytes());
        }
        self.directories.iter().for_each(|directory| files.put_directory(directory));
        for (path, text) in &self.files {
            files.put(path, text.clone().into_bytes());
        }

        for (path, contents) in &self.volumes {
            match contents {
                Some(bytes) => files.put(path, bytes.to_vec()),
                None => files.put_directory(path),
            }
        }
    }

    /// Returns the user that it authenticates as.
    pub(crate) fn user(&self, process: &str) -> User {
        let Some((namespace, name)) = &self.account else {
            // It uses a client certificate, like every component, and its permissions are not under test.
            return User::new(&format!("system:{process}"), &["system:masters"]);
        };
        let own = format!("system:serviceaccounts:{namespace}");
        let groups = ["system:serviceaccounts", &own, "system:authenticated"];
        User::new(&format!("system:serviceaccount:{namespace}:{name}"), &groups)
    }
}
