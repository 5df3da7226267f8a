//! MySQL from conda-forge. Debian's `mysqld` and `mysql` are MariaDB's.

use super::{Server, run};
use crate::external::tools::conda_environment;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{Unavailable, free_port};

const PACKAGES: [&str; 2] = ["mysql-server=9.6", "mysql-client=9.6"];

/// Starts MySQL, whose `root` has no password, and returns it with its client. The socket is `s`, and the generated certificates
/// and keys are in `data`.
pub fn mysql(directory: &Path, settings: &[&str]) -> Result<(Server, PathBuf), Unavailable> {
    let installed = conda_environment(&PACKAGES)?;
    let mysqld = || {
        let mut command = Command::new(installed.join("bin/mysqld"));
        command.args([
            "--no-defaults",
            "--user=root",
            "--innodb-flush-method=nosync",
            "--innodb-doublewrite=0",
        ]);
        command.arg(format!("--basedir={}", installed.display()));
        command.arg(format!("--datadir={}", directory.join("data").display()));
        command
    };
    run(mysqld().arg("--initialize-insecure"));

    let port = free_port();
    let mut command = mysqld();
    command.args(["--bind-address=127.0.0.1", "--mysqlx=OFF", &format!("--port={port}")]);
    command.arg(format!("--socket={}", directory.join("s").display())).args(settings);
    Ok((Server::start(&mut command, directory, port), installed.join("bin/mysql")))
}
