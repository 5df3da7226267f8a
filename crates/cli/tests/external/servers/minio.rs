//! MinIO from conda-forge.

use super::Server;
use crate::common::probe::PASSWORD;
use crate::external::tools::conda_program;
use std::path::Path;
use std::process::Command;
use testkit::{Unavailable, free_port};

/// Starts MinIO with one drive, the access key `app` and the bucket `shop`.
pub fn minio(directory: &Path) -> Result<Server, Unavailable> {
    let port = free_port();
    std::fs::create_dir_all(directory.join("data/shop")).expect("the directory is writable");
    let mut command = Command::new(conda_program("minio", "minio-server")?);
    command
        .env_clear()
        .env("HOME", directory)
        .env("MINIO_ROOT_USER", "app")
        .env("MINIO_ROOT_PASSWORD", PASSWORD);
    command.envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off"), ("MINIO_CI_CD", "on")]);
    command.args(["server", "--quiet", "--address", &format!("127.0.0.1:{port}"), "data"]);
    Ok(Server::start(&mut command, directory, port))
}
