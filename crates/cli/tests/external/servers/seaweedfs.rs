//! SeaweedFS, an S3 server that verifies signatures and session tokens.

use super::{Certificate, Server, wait_for};
use crate::common::probe::PASSWORD;
use crate::external::tools::conda_program;
use std::path::Path;
use std::process::Command;
use testkit::{Unavailable, free_port};

/// The role whose temporary credentials may do everything.
pub const SEAWEEDFS_ROLE: &str = "arn:aws:iam::role/app";

/// Starts the server, and also returns its HTTPS port. The key `ADMIN` may do everything, `READER` may read the bucket `shop`,
/// `NARROW` may use its prefix `reports/`, and anyone may read the bucket `public`.
pub fn seaweedfs(directory: &Path, certificate: &Certificate) -> Result<(Server, u16), Unavailable> {
    let identity = |key: &str, actions: &[&str]| {
        format!(
            r#"{{"name": "{key}", "credentials": [{{"accessKey": "{key}", "secretKey": "{PASSWORD}"}}], "actions": {actions:?}}}"#
        )
    };
    let identities = [
        identity("ADMIN", &["Admin", "Read", "Write", "List"]),
        identity("READER", &["Read:shop", "List:shop"]),
        identity("NARROW", &["Read:shop/reports/*", "List:shop/reports/*", "Write:shop/reports/*"]),
        r#"{"name": "anonymous", "actions": ["Read:public", "List:public"]}"#.to_owned(),
    ];

    let roles = serde_json::json!({
        "sts": {"tokenDuration": "1h", "maxSessionLength": "12h", "issuer": "test", "signingKey": "bWFkZS11cC1zaWduaW5nLWtleS1vZi0zMi1ieXRlcyEh"},
        "policy": {"defaultEffect": "Deny"},
        "policies": [{"name": "all", "document": {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["*"]}]}}],
        "roles": [{"roleName": "app", "roleArn": SEAWEEDFS_ROLE, "attachedPolicies": ["all"], "trustPolicy":
            {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": ["sts:AssumeRole"]}]}}]
    });

    let identities = format!(r#"{{"identities": [{}]}}"#, identities.join(","));
    for (name, content) in [("s3.json", identities), ("iam.json", roles.to_string())] {
        std::fs::write(directory.join(name), content).expect("the directory is writable");
    }

    let port = free_port();
    let tls_port = free_port();
    let mut command = Command::new(conda_program("weed", "seaweedfs")?);
    command.env_clear().args(["server", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false"]);
    command.args(["-master.electionTimeout=1s", "-master.volumeSizeLimitMB=8"]);
    command.args(["-volume.max=50", "-volume.minFreeSpace=1MiB", "-filer.localSocket=filer.sock"]);
    command.args(["-s3", "-s3.config=s3.json", "-s3.iam.config=iam.json", "-s3.localSocket=s3.sock"]);
    command.args(["-s3.port.iceberg=0", &format!("-s3.port={port}"), &format!("-s3.port.https={tls_port}")]);
    command.arg("-s3.cert.file").arg(&certificate.certificate).arg("-s3.key.file").arg(&certificate.key);
    command.args(["master", "volume", "filer"].map(|part| format!("-{part}.port={}", free_port())));

    // Each gRPC port also gets a socket in /tmp, which a killed server leaves behind.
    let mut remove_sockets = Command::new("rm");
    for part in ["master", "volume", "filer", "s3"] {
        let grpc_port = free_port();
        command.arg(format!("-{part}.port.grpc={grpc_port}"));
        remove_sockets.arg(format!("/tmp/seaweedfs-{part}-grpc-{grpc_port}.sock"));
    }

    let mut server = Server::start(&mut command, directory, port);
    server.last = Some(remove_sockets);
    wait_for(tls_port, || {});
    Ok((server, tls_port))
}
