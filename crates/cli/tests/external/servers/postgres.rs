//! PgBouncer, and certificates of kinds that only OpenSSL creates.

use super::{Server, run};
use crate::common::probe::PASSWORD;
use crate::external::tools::{debian_program, is_root};
use std::path::Path;
use std::process::Command;
use testkit::{Unavailable, free_port};

/// Starts PgBouncer for the user `shop`. Its databases `session`, `transaction` and `statement` have the pool mode of their name.
pub fn pgbouncer(directory: &Path, backend: &Server, settings: &str) -> Result<Server, Unavailable> {
    let mut command = Command::new(debian_program(&["pgbouncer"])?);
    let port = free_port();
    let database = |mode| {
        format!(
            "{mode} = host=127.0.0.1 port={} dbname=postgres pool_mode={mode} pool_size=1\n",
            backend.port
        )
    };
    let databases = ["session", "transaction", "statement"].map(database).concat();
    let configuration = format!(
        "[databases]\n{databases}[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
         auth_type = scram-sha-256\nauth_file = users.txt\n{settings}\n"
    );
    std::fs::write(directory.join("users.txt"), format!("\"shop\" \"{PASSWORD}\"\n")).expect("written");
    std::fs::write(directory.join(format!("{port}.ini")), configuration).expect("written");
    command.args(is_root().then_some("--user=postgres")).arg(format!("{port}.ini"));
    Ok(Server::start(&mut command, directory, port))
}

/// Writes `NAME.crt` and `NAME.key`, which PostgreSQL can read. `arguments` are for `openssl req`. Without an extension, the
/// certificate has version 1.
pub fn openssl_certificate(directory: &Path, name: &str, curve: &str, arguments: &str) {
    let mut command = Command::new("openssl");
    let line = format!(
        "req -x509 -config /dev/null -days 300 -nodes -newkey ec -pkeyopt ec_paramgen_curve:{curve} \
         -keyout {name}.key -out {name}.crt {arguments}"
    );
    command.args(line.split_whitespace()).current_dir(directory);
    // Since OpenSSL 3.2, version 1 needs a flag.
    let help =
        Command::new("openssl").args(["req", "-help"]).output().expect("PostgreSQL depends on OpenSSL");
    let has_flag = String::from_utf8_lossy(&[help.stdout, help.stderr].concat()).contains("-x509v1");
    run(command.args((has_flag && !arguments.contains("-addext")).then_some("-x509v1")));
    if is_root() {
        run(Command::new("chown").arg("postgres").arg(directory.join(format!("{name}.key"))));
    }
}
