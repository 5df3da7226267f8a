//! The krew manifest, which installs the binary as `kubectl seaworthy`.
//!
//! See <https://krew.sigs.k8s.io/docs/developer-guide/plugin-manifest/>.

use super::tree::digest;
use super::{Failure, read};
use object::{Value, value};
use std::path::Path;

/// The Rust targets that have a tarball, with Go's names for their operating system and architecture.
const TARGETS: [(&str, &str, &str); 4] = [
    ("x86_64-unknown-linux-gnu", "linux", "amd64"),
    ("aarch64-unknown-linux-gnu", "linux", "arm64"),
    ("x86_64-apple-darwin", "darwin", "amd64"),
    ("aarch64-apple-darwin", "darwin", "arm64"),
];

/// Returns a manifest with a platform for each tarball of this version in `out`.
///
/// Without a `url`, a platform's `uri` is the file name, and krew needs `--archive`.
pub(super) fn manifest(version: &str, out: &Path, url: Option<&str>) -> Result<String, Failure> {
    let mut platforms: Vec<Value> = Vec::new();
    for (target, os, architecture) in TARGETS {
        let name = format!("seaworthy-{version}-{target}");
        let tarball = format!("{name}.tar.gz");
        if !out.join(&tarball).is_file() {
            continue;
        }

        let sha256 = digest(&read(&out.join(&tarball))?)?;
        let uri =
            url.map_or_else(|| tarball.clone(), |url| format!("{}/{tarball}", url.trim_end_matches('/')));
        let file = |file: &str| value!({"from": format!("{name}/{file}"), "to": "."});
        let files: Vec<Value> = ["seaworthy", "LICENSE", "THIRD-PARTY.txt"].map(file).into();
        platforms.push(value!({
            "selector": {"matchLabels": {"os": os, "arch": architecture}},
            "uri": uri,
            "sha256": sha256,
            "files": files,
            "bin": "seaworthy",
        }));
    }

    if platforms.is_empty() {
        let message = format!("{} has no tarball of version {version} for a platform of krew", out.display());
        return Err(Failure::new(message, "run `cargo xtask dist` on Linux or macOS, on x86-64 or Arm"));
    }

    Ok(object::yaml::to_string(&value!({
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "seaworthy"},
        "spec": {
            "version": format!("v{version}"),
            "shortDescription": "Find what is broken and rehearse upgrades",
            "description": "Finds what is broken in a cluster, and tests the next Kubernetes upgrade\n\
                            on a simulated copy. Both need only read access.\n",
            "platforms": platforms,
        },
    })))
}
