//! The file by which clients find the cluster.

use crate::failure::Failure;
use base64ct::{Base64, Encoding};
use object::{Value, value, yaml};
use std::path::{Path, PathBuf};

/// What the cluster, its user and their context are called.
const NAME: &str = "seaworthy";
/// The largest kubeconfig that is read, in bytes.
const BYTES_MAX: u64 = 16 << 20;

/// How a cluster is reached.
pub(super) struct Access<'a> {
    pub(super) url: &'a str,
    /// The certificate of its authority, in PEM.
    pub(super) authority: &'a str,
    pub(super) token: &'a str,
}

/// A file that is to be written, with what it holds already.
pub(super) struct Target {
    path: PathBuf,
    present: Value,
}

impl Target {
    /// Looks at the file before anything starts: one that is no kubeconfig is not written over.
    pub(super) fn open(path: &Path) -> Result<Self, Failure> {
        let refuse = |why: String| {
            Failure::usage(format!("{}: {why}", path.display()))
                .hint("name another file by --kubeconfig, or remove this one")
        };
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
        if let Some(folder) = folder.filter(|folder| !folder.is_dir()) {
            return Err(refuse(format!("there is no folder {}", folder.display())));
        }
        let size = match std::fs::metadata(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => 0,
            Err(error) => return Err(refuse(error.to_string())),
            Ok(found) => found.len(),
        };
        if size > BYTES_MAX {
            return Err(refuse(format!("it has {size} bytes, which no kubeconfig has")));
        }
        let text = if size == 0 {
            String::new()
        } else {
            std::fs::read_to_string(path).map_err(|e| refuse(e.to_string()))?
        };
        let present = yaml::parse(&text).map_err(|error| refuse(format!("it is no kubeconfig: {error}")))?;
        if !present.is_null() && present["kind"] != "Config" {
            return Err(refuse("it is no kubeconfig: its kind is not Config".to_owned()));
        }
        Ok(Self { path: path.to_owned(), present })
    }

    /// Writes the file at once: whoever waits for it finds all of it.
    pub(super) fn write(&self, access: &Access<'_>) -> Result<(), Failure> {
        crate::files::write_private(&self.path, &yaml::to_string(&merged(&self.present, access)))
    }
}

/// Gives a kubeconfig with this cluster as the current one, and all others it had.
fn merged(present: &Value, access: &Access<'_>) -> Value {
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
        if present.is_null() { value!({"apiVersion": "v1", "kind": "Config"}) } else { present.clone() };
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

    const ACCESS: Access<'_> = Access { url: "https://127.0.0.1:7", authority: "PEM", token: "t" };

    #[test]
    fn a_new_file_holds_all_that_a_client_needs() {
        let config = merged(&Value::Null, &ACCESS);
        assert_eq!(
            yaml::to_string(&config),
            "apiVersion: v1\nclusters:\n- cluster:\n    certificate-authority-data: UEVN\n    server: https://127.0.0.1:7\n  \
             name: seaworthy\ncontexts:\n- context:\n    cluster: seaworthy\n    user: seaworthy\n  name: seaworthy\n\
             current-context: seaworthy\nkind: Config\nusers:\n- name: seaworthy\n  user:\n    token: t\n"
        );
    }

    #[test]
    fn other_clusters_stay_and_an_older_entry_goes() {
        let first = merged(
            &value!({"kind": "Config", "clusters": [{"name": "work"}], "current-context": "work"}),
            &ACCESS,
        );
        let again = merged(&first, &Access { url: "https://127.0.0.1:8", ..ACCESS });
        let names: Vec<&str> =
            again["clusters"].items().iter().map(|cluster| cluster["name"].str()).collect();
        assert_eq!(names, ["work", "seaworthy"]);
        assert_eq!(again["clusters"][1]["cluster"]["server"], "https://127.0.0.1:8");
        assert_eq!(again["current-context"], "seaworthy");
    }
}
