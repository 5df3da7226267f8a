//! Adds the served cluster to a kubeconfig file.

use base64ct::{Base64, Encoding};
use object::{Value, value, yaml};
use std::path::{Path, PathBuf};

/// The name of the cluster, user and context entries.
const NAME: &str = "seaworthy";
/// The largest kubeconfig that is read, in bytes.
const BYTES_MAX: u64 = 16 << 20;

/// Why a path cannot be used as a kubeconfig. The texts are written to follow the path.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    #[error("directory {} does not exist", .0.display())]
    NoDirectory(PathBuf),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("the file is too large for a kubeconfig ({bytes} bytes)")]
    TooLarge { bytes: u64 },
    #[error("not a kubeconfig: {0}")]
    Yaml(#[from] yaml::YamlError),
    #[error("not a kubeconfig: expected kind: Config")]
    WrongKind,
}

/// What a client needs to connect to the cluster.
pub struct Connection<'a> {
    pub url: &'a str,
    /// The CA certificate, in PEM.
    pub authority: &'a str,
    pub token: &'a str,
}

/// A kubeconfig file to write, with its existing contents.
pub struct KubeconfigFile {
    path: PathBuf,
    existing: Value,
}

impl KubeconfigFile {
    /// Reads the file, if it exists. Call this before starting the cluster, so that a file that is not a
    /// kubeconfig is never overwritten.
    pub fn open(path: &Path) -> Result<Self, KubeconfigError> {
        let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty());
        if let Some(directory) = directory.filter(|directory| !directory.is_dir()) {
            return Err(KubeconfigError::NoDirectory(directory.to_owned()));
        }
        let size = match std::fs::metadata(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error.into()),
            Ok(found) => found.len(),
        };
        if size > BYTES_MAX {
            return Err(KubeconfigError::TooLarge { bytes: size });
        }
        let text = if size == 0 { String::new() } else { std::fs::read_to_string(path)? };
        let existing = yaml::parse(&text)?;
        if !existing.is_null() && existing["kind"] != "Config" {
            return Err(KubeconfigError::WrongKind);
        }
        Ok(Self { path: path.to_owned(), existing })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the new contents of the file, with this cluster as the current context.
    pub fn render(&self, access: &Connection<'_>) -> String {
        yaml::to_string(&merged(&self.existing, access))
    }
}

/// Returns a kubeconfig with this cluster as the current context, keeping all other entries.
fn merged(existing: &Value, access: &Connection<'_>) -> Value {
    let authority = Base64::encode_string(access.authority.as_bytes());
    let entries = [
        (
            "clusters",
            value!({"name": NAME, "cluster": {"server": access.url, "certificate-authority-data": authority}}),
        ),
        ("users", value!({"name": NAME, "user": {"token": access.token}})),
        ("contexts", value!({"name": NAME, "context": {"cluster": NAME, "user": NAME}})),
    ];
    let mut config =
        if existing.is_null() { value!({"apiVersion": "v1", "kind": "Config"}) } else { existing.clone() };
    for (list, entry) in entries {
        let others = config[list].items().iter().filter(|other| other["name"] != NAME).cloned();
        let all: Value = others.chain([entry]).collect();
        config.set(&[list], all);
    }
    config.set(&["current-context"], NAME);
    config
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACCESS: Connection<'_> = Connection { url: "https://127.0.0.1:7", authority: "PEM", token: "t" };

    #[test]
    fn a_new_kubeconfig_has_all_that_a_client_needs() {
        let config = merged(&Value::Null, &ACCESS);
        assert_eq!(
            yaml::to_string(&config),
            "apiVersion: v1\nclusters:\n- cluster:\n    certificate-authority-data: UEVN\n    server: https://127.0.0.1:7\n  \
             name: seaworthy\ncontexts:\n- context:\n    cluster: seaworthy\n    user: seaworthy\n  name: seaworthy\n\
             current-context: seaworthy\nkind: Config\nusers:\n- name: seaworthy\n  user:\n    token: t\n"
        );
    }

    #[test]
    fn merging_keeps_other_clusters_and_replaces_an_older_entry() {
        let first = merged(
            &value!({"kind": "Config", "clusters": [{"name": "work"}], "current-context": "work"}),
            &ACCESS,
        );
        let again = merged(&first, &Connection { url: "https://127.0.0.1:8", ..ACCESS });
        let names: Vec<&str> =
            again["clusters"].items().iter().map(|cluster| cluster["name"].str()).collect();
        assert_eq!(names, ["work", "seaworthy"]);
        assert_eq!(again["clusters"][1]["cluster"]["server"], "https://127.0.0.1:8");
        assert_eq!(again["current-context"], "seaworthy");
    }
}
