//! What a program finds where it runs, from before its packages are initialised.

use crate::files::{ACCOUNT, Files};
use apiserver::User;
use std::collections::BTreeMap;

/// Where a program puts the certificate that it makes, and the names of its files (`guests/go/seaworthy/files.go`).
const CERTIFICATES: &str = "/tmp/k8s-webhook-server/serving-certs";
const CERTIFICATE: [&str; 3] = ["ca.crt", "tls.crt", "tls.key"];
/// Where controller-runtime looks for the certificate of its metrics. Without one it makes RSA keys at each start, for seconds.
const METRICS_CERTIFICATES: &str = "/tmp/k8s-metrics-server/serving-certs";
/// Where a program in a pod finds its cluster; the port is that of the service.
const ENVIRONMENT: [(&str, &str); 2] =
    [("KUBERNETES_SERVICE_HOST", "kubernetes.default.svc"), ("KUBERNETES_SERVICE_PORT", "443")];

/// What a Deployment says of a program.
#[derive(Clone, Debug, Default)]
pub struct Container {
    /// What the program is called.
    pub name: String,
    /// Its arguments, after those that a component of Kubernetes gets anyway.
    pub args: Vec<String>,
    /// Variables of its environment, beside those of every pod.
    pub environment: BTreeMap<String, String>,
    /// Files by their paths.
    pub files: BTreeMap<String, String>,
    /// Folders that are there, and empty.
    pub folders: Vec<String>,
    /// Folders with a certificate to serve with.
    pub certificates: Vec<String>,
    /// Its service account, by namespace and name; without one it may do anything.
    pub account: Option<(String, String)>,
}

impl Container {
    /// Describes a program of which nothing is said but its name.
    pub fn named(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Gives the arguments and the environment as WASI hands them over, each text with a zero behind it.
    pub(crate) fn texts(&self) -> [Vec<String>; 2] {
        let mut environment = BTreeMap::from(ENVIRONMENT);
        environment.extend(self.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let args = std::iter::once(&self.name).chain(&self.args).map(|arg| format!("{arg}\0"));
        [args.collect(), environment.iter().map(|(name, value)| format!("{name}={value}\0")).collect()]
    }

    /// Writes its files, and copies its certificate once that is made.
    pub(crate) fn mount(&self, files: &mut Files) {
        let folders = self.certificates.iter().map(String::as_str).chain([METRICS_CERTIFICATES]);
        for (folder, name) in folders.flat_map(|folder| CERTIFICATE.map(|name| (folder, name))) {
            if let Some(made) = files.get(&format!("{CERTIFICATES}/{name}")).map(|bytes| bytes.to_vec()) {
                files.put(&format!("{folder}/{name}"), made);
            }
        }
        if let Some((namespace, _)) = &self.account {
            files.put(&format!("{ACCOUNT}/namespace"), namespace.clone().into_bytes());
        }
        self.folders.iter().for_each(|folder| files.put_folder(folder));
        for (path, text) in &self.files {
            files.put(path, text.clone().into_bytes());
        }
    }

    /// Gives who it is to the API server.
    pub(crate) fn user(&self, process: &str) -> User {
        let Some((namespace, name)) = &self.account else {
            // It shows a certificate, as every component does; what it may do is no question here.
            return User::new(&format!("system:{process}"), &["system:masters"]);
        };
        let own = format!("system:serviceaccounts:{namespace}");
        let groups = ["system:serviceaccounts", &own, "system:authenticated"];
        User::new(&format!("system:serviceaccount:{namespace}:{name}"), &groups)
    }
}
