//! Points kubectl and Helm in a user's command at the cluster that Seaworthy has selected.
//!
//! A private kubeconfig sets only `current-context`, and comes first in `KUBECONFIG`. No credential is copied, so relative
//! paths and credential plugins work as usual, and `kubectl config use-context` changes only the private file.

use crate::kubeconfig::{ClientConfig, default_kubeconfigs, defined_names};
use host::files::Readers;
use object::{json, value};
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// With these variables, Helm overrides the kubeconfig: <https://helm.sh/docs/helm/helm/>.
const HELM_OVERRIDES: [&str; 5] = [
    "HELM_KUBECONTEXT",
    "HELM_KUBEAPISERVER",
    "HELM_KUBETOKEN",
    "HELM_KUBECAFILE",
    "HELM_KUBETLS_SERVER_NAME",
];

/// How long a private kubeconfig is kept. A command may leave a process in the background, as `kubectl port-forward &`
/// does, and without the file that process would reach the user's current context.
const KEPT_FOR: Duration = Duration::from_hours(7 * 24);

/// The private kubeconfig of one command.
#[derive(Debug)]
pub struct ChildKubeconfig {
    variable: OsString,
}

impl ChildKubeconfig {
    /// Selects the cluster of a configuration, which should come from [`Client::config`](crate::Client::config).
    pub fn new(config: &ClientConfig) -> io::Result<Self> {
        let parent = host::files::shared_directory("kubeconfigs")?;
        remove_expired(&parent);
        let directory = host::files::temporary_directory_in(&parent, "command")?.keep();

        // After `--kubeconfig`, a script may still name a context of the user's usual files. If both define a name, as
        // two kubeadm clusters do, merging them could send that context to the wrong cluster.
        let mut config = config.clone();
        let usual = default_kubeconfigs();
        if config.all_must_exist && defined_names(&config.kubeconfigs).is_disjoint(&defined_names(&usual)) {
            config.kubeconfigs.extend(usual);
        }

        Ok(Self { variable: select_context(&config, &directory)? })
    }

    /// Sets the environment of a command.
    pub fn apply(&self, command: &mut Command) {
        command.env("KUBECONFIG", &self.variable);
        for name in HELM_OVERRIDES {
            command.env_remove(name);
        }
    }
}

/// Removes the kubeconfigs of old commands. A failure only leaves a small file behind.
fn remove_expired(parent: &Path) {
    for entry in parent.read_dir().into_iter().flatten().flatten() {
        let age =
            entry.metadata().and_then(|about| about.modified()).ok().and_then(|time| time.elapsed().ok());
        if age.is_some_and(|age| age > KEPT_FOR) {
            drop(std::fs::remove_dir_all(entry.path()));
        }
    }
}

/// Returns the value of `KUBECONFIG` that selects a configuration's context. It needs a new file in `directory`.
pub fn select_context(config: &ClientConfig, directory: &Path) -> io::Result<OsString> {
    let mut files: Vec<PathBuf> = Vec::new();
    if let Some(context) = &config.context {
        let path = directory.join("context.yaml");
        let selection = value!({"apiVersion": "v1", "kind": "Config", "current-context": context.as_str()});
        host::files::write(&path, &json::to_vec(&selection), Readers::Owner)?;
        files.push(path);
    }
    files.extend(config.kubeconfigs.iter().cloned());

    // The command may change its working directory.
    let absolute: Vec<PathBuf> = files.iter().map(std::path::absolute).collect::<io::Result<_>>()?;
    std::env::join_paths(absolute).map_err(|_| io::Error::other("the path of a kubeconfig contains a colon"))
}
