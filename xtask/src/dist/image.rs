//! The container image: an OCI image layout in a tar archive, which podman, skopeo, Docker and containerd can
//! load.
//!
//! See <https://github.com/opencontainers/image-spec/blob/v1.1.0/image-layout.md>. Docker before version 25
//! does not support that layout, so the archive also has a `manifest.json` as `docker save` writes it.

use super::tree::{Tree, digest, zipped};
use super::{Documents, Failure, Release};
use base64ct::{Base64, Encoding};
use serde_json::{Value, json};

/// Numeric, so that Kubernetes can verify `runAsNonRoot`.
const USER: &str = "65532:65532";

/// The working directory, where reports are written. It is world-writable, because a cluster may assign
/// another user.
const WORKING_DIRECTORY: &str = "work/";

/// The SPDX expression of the image: Seaworthy, git and BusyBox, and everything else by reference. Most libraries have
/// files under several licenses, which only their copyright files in `/usr/share/doc` describe correctly.
const LICENSES: &str = "Apache-2.0 AND GPL-2.0-only AND LicenseRef-see-usr-share-doc";

/// Builds an image from scratch with the binary and the `files` of the build machine's packages.
pub(super) fn archive(
    release: &Release,
    program: Vec<u8>,
    documents: &Documents,
    mut files: Tree,
) -> Result<Vec<u8>, Failure> {
    let architecture = match release.target.split('-').next() {
        Some("x86_64") => "amd64",
        Some("aarch64") => "arm64",
        _ => return Err(Failure::new(format!("no image is known to run on {}", release.target), "")),
    };

    files.file("usr/bin/seaworthy", 0o755, program);
    files.file("etc/ssl/certs/ca-certificates.crt", 0o644, authorities());
    files.file(WORKING_DIRECTORY, 0o1777, []);
    files.file("tmp/", 0o1777, []);
    for (document, text) in documents {
        files.file(&format!("usr/share/doc/seaworthy/{document}"), 0o644, text.as_slice());
    }
    let files = files.tar(release.time);
    let layer = zipped(&files)?;

    let created = release.time.rfc3339();
    let config = json!({
        "architecture": architecture,
        "os": "linux",
        "created": created,
        "config": {
            "User": USER,
            "Entrypoint": ["/usr/bin/seaworthy"],
            "Env": ["PATH=/usr/local/bin:/usr/bin:/bin"],
            "WorkingDir": format!("/{}", WORKING_DIRECTORY.trim_end_matches('/')),
            "Labels": {
                "org.opencontainers.image.title": "seaworthy",
                "org.opencontainers.image.description": "Finds what is broken in a Kubernetes cluster and tests its next upgrade",
                "org.opencontainers.image.version": release.version,
                "org.opencontainers.image.revision": release.revision,
                "org.opencontainers.image.created": created,
                "org.opencontainers.image.licenses": LICENSES,
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", digest(&files)?)]},
        "history": [{"created": created, "created_by": "cargo xtask dist"}],
    });

    let name = format!("{}:{}", release.image_repository, release.version);
    Ok(layout(&name, &config, layer)?.tar(release.time))
}

/// Returns the name under which containerd looks for the image of a pod.
fn qualified(name: &str) -> String {
    match name.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => name.to_owned(),
        Some(_) => format!("docker.io/{name}"),
        None => format!("docker.io/library/{name}"),
    }
}

/// Returns the files of an OCI layout that holds one image with one layer.
fn layout(name: &str, config: &Value, layer: Vec<u8>) -> Result<Tree, Failure> {
    let mut layout = Tree::default();
    let mut blob = |kind: &str, bytes: Vec<u8>| -> Result<(Value, String), Failure> {
        let digest = digest(&bytes)?;
        let descriptor = json!({
            "mediaType": format!("application/vnd.oci.image.{kind}"),
            "digest": format!("sha256:{digest}"),
            "size": bytes.len(),
        });
        let path = format!("blobs/sha256/{digest}");
        layout.file(&path, 0o644, bytes);
        Ok((descriptor, path))
    };

    let (layer, layer_path) = blob("layer.v1.tar+gzip", layer)?;
    let (config, config_path) = blob("config.v1+json", text(config))?;
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [layer],
    });
    let (mut manifest, _) = blob("manifest.v1+json", text(&manifest))?;

    // Podman takes the name from the first, containerd and Docker from the second.
    manifest["annotations"] = json!({
        "org.opencontainers.image.ref.name": name,
        "io.containerd.image.name": qualified(name),
    });
    let index = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.index.v1+json",
        "manifests": [manifest],
    });

    let for_docker = json!([{"Config": config_path, "RepoTags": [name], "Layers": [layer_path]}]);
    for (path, content) in [
        ("oci-layout", json!({"imageLayoutVersion": "1.0.0"})),
        ("index.json", index),
        ("manifest.json", for_docker),
    ] {
        layout.file(path, 0o644, text(&content));
    }
    Ok(layout)
}

fn text(json: &Value) -> Vec<u8> {
    json.to_string().into_bytes()
}

/// Returns Mozilla's root certificates, which are used for clusters and webhooks that specify no certificate
/// authority.
fn authorities() -> String {
    let pem = |certificate: &[u8]| {
        let encoded = Base64::encode_string(certificate);
        let lines = encoded.as_bytes().chunks(64).map(|line| format!("{}\n", String::from_utf8_lossy(line)));
        format!("-----BEGIN CERTIFICATE-----\n{}-----END CERTIFICATE-----\n", lines.collect::<String>())
    };
    webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().map(|certificate| pem(certificate)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_without_a_registry_get_the_default_one() {
        assert_eq!(qualified("seaworthy:1.2.3"), "docker.io/library/seaworthy:1.2.3");
        assert_eq!(qualified("team/seaworthy:1.2.3"), "docker.io/team/seaworthy:1.2.3");
        for name in ["example.com/team/seaworthy:1", "registry:5000/seaworthy:1", "localhost/seaworthy:1"] {
            assert_eq!(qualified(name), name);
        }
    }
}
