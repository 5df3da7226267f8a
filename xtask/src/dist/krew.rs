//! The krew manifest, which installs the binary as `kubectl seaworthy`.
//!
//! See <https://krew.sigs.k8s.io/docs/developer-guide/plugin-manifest/>.

use super::SUMMARY;
use super::downloads::Downloads;
use object::{Value, value};

/// Returns a manifest with a platform for each tarball. Without a base URL, krew needs `--archive`.
pub(super) fn manifest(downloads: &Downloads) -> String {
    let mut platforms: Vec<Value> = Vec::new();
    for tarball in &downloads.tarballs {
        let files: Vec<Value> = ["seaworthy", "LICENSE", "THIRD-PARTY.txt"]
            .map(|file| value!({"from": format!("{}/{file}", tarball.name), "to": "."}))
            .into();
        platforms.push(value!({
            "selector": {"matchLabels": {"os": tarball.platform.os, "arch": tarball.platform.architecture}},
            "uri": downloads.url(&tarball.file()),
            "sha256": tarball.sha256.clone(),
            "files": files,
            "bin": "seaworthy",
        }));
    }

    let mut manifest = value!({
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "seaworthy"},
        "spec": {
            "version": format!("v{}", downloads.version),
            "shortDescription": SUMMARY,
            "description": "Finds what is broken in a cluster, and tests the next Kubernetes upgrade\n\
                            on a simulated copy. Both need only read access.\n",
            "platforms": platforms,
        },
    });
    if let Some(homepage) = &downloads.homepage {
        manifest.set(&["spec", "homepage"], homepage.clone());
    }

    object::yaml::to_string(&manifest)
}
