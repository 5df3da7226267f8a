//! The probe beside the clients `mysql` and `mariadb`, and the health of their replication.

use super::Expect::{BothConnect, BothFail, OnlyClientConnects, OnlyProbeConnects};
use super::{Case, Comparison, Expect};
use crate::common::probe::PASSWORD;
use crate::external::servers::{self, directory, issue};
use crate::external::tools::debian_program;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{free_port, poll};

/// A running server and its client.
struct Database<'a> {
    client: PathBuf,
    directory: &'a Path,
    port: u16,
    root_password: &'a str,
    comparison: Comparison,
}

impl Database<'_> {
    /// Fills in `$PORT`, `$DIR` and `$PW`.
    fn expand(&self, text: &str) -> String {
        let text = text.replace("$PORT", &self.port.to_string()).replace("$PW", PASSWORD);
        text.replace("$DIR", &self.directory.display().to_string())
    }

    fn client(&self, arguments: &str, sql: &str) -> Command {
        let mut command = Command::new(&self.client);
        // The client reads `--no-defaults` only in the first place, and the last of two equal options.
        let arguments = self.expand(&format!("--no-defaults -h127.0.0.1 -P$PORT --password=$PW {arguments}"));
        command.args(arguments.split_whitespace()).args(["-e", &self.expand(sql)]);
        command
    }

    /// Runs statements as `root`. They stay out of the binary log, because the server replicates from itself.
    fn administer(&self, sql: &str) {
        let root = format!("-hlocalhost --protocol=socket -S$DIR/s -uroot --password={}", self.root_password);
        let output = self.client(&root, &format!("set sql_log_bin = 0; {sql}")).output().expect("it runs");
        assert!(output.status.success(), "{sql}: {}", String::from_utf8_lossy(&output.stderr));
    }

    /// Compares each address with the client's arguments for the same connection.
    fn compare(&mut self, cases: &[(&str, &str, Expect)]) {
        for (address, arguments, expect) in cases {
            let expanded = self.expand(address);
            let mut client = self.client(arguments, "select 1");
            self.comparison.compare(Case::new(address, &expanded), &mut client, *expect);
        }
    }

    /// Checks the probe's exit code, and that its report has a text.
    #[track_caller]
    fn assert_reports(&self, address: &str, exit_code: i32, text: &str) {
        let ran = Case::new("", &self.expand(address)).probe();
        assert!(ran.code == Some(exit_code) && ran.stdout.contains(text), "{address}: {}", ran.transcript());
        assert!(!ran.transcript().contains(PASSWORD), "{}", ran.transcript());
    }

    /// Starts a working source and a broken one, and checks the report for `app` before and after the suggested grant.
    fn check_replication(&self, add_source: impl Fn(&str, u16) -> String, grant: &str) {
        const APP: &str = "mysql://app:$PW@127.0.0.1:$PORT";
        self.administer(&add_source("good", self.port));
        self.assert_reports(APP, 0, grant);
        self.administer(grant);
        // A source is "Connecting" at first.
        poll(|| Case::new("", &self.expand(APP)).probe(), |ran| ran.code == Some(0));
        self.assert_reports(APP, 0, r#"replication from \"good\" is running"#);
        self.administer(&add_source("lost", free_port()));
        self.assert_reports(APP, 1, r#"replication from \"lost\" is stopped: "#);
    }
}

const USERS: &str = "create database shop; create user app@localhost identified by '$PW'; \
    grant select on shop.* to app@localhost; create user open@localhost; \
    create user certified@localhost identified by '$PW' require x509; \
    create user encrypted@localhost identified by '$PW' require ssl; \
    create user locked@localhost identified by '$PW' account lock; \
    create user expired@localhost identified by '$PW' password expire; \
    create user follower@localhost identified by '$PW'; grant replication slave on *.* to follower@localhost";

#[test]
#[ignore = "needs real servers"]
fn mysql_agrees_with_its_client() {
    let directory = directory();
    let settings = ["--replicate-same-server-id", "--log-replica-updates=OFF", "--gtid-mode=OFF"];
    let (server, client) = match servers::mysql(directory.path(), &settings) {
        Ok(started) => started,
        Err(missing) => return missing.skip(),
    };
    let directory = directory.path();
    let comparison = Comparison::default();
    let mut mysql = Database { client, directory, port: server.port, root_password: "", comparison };
    std::fs::copy(issue(directory, "other", 90).authority, directory.join("other.pem")).expect("a copy");
    mysql.administer(USERS);
    mysql.administer("create user sha@localhost identified with sha256_password by '$PW'");

    // The harness runs the client first, which would fill the server's password cache.
    for address in [
        "mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=DISABLED",
        "mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=DISABLED&server-public-key-path=$DIR/data/public_key.pem",
        "mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=REQUIRED",
        "app:$PW@unix($DIR/s)/shop",
    ] {
        mysql.administer("flush privileges");
        mysql.assert_reports(address, 0, "MySQL 9.");
    }
    mysql.administer("flush privileges");
    #[rustfmt::skip]
    mysql.compare(&[
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=DISABLED", "-uapp --ssl-mode=DISABLED", OnlyProbeConnects("--get-server-public-key")),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=DISABLED", "-uapp --ssl-mode=DISABLED", BothConnect),
        ("mysql://app:wrong@127.0.0.1:$PORT?ssl-mode=DISABLED", "-uapp -pwrong --ssl-mode=DISABLED --get-server-public-key", BothFail),
        ("mysql://app:$PW@127.0.0.1:$PORT/shop", "-uapp shop", BothConnect),
        ("mysql://app:$PW@127.0.0.1:$PORT/mysql", "-uapp mysql", BothFail),
        ("mysql://open@127.0.0.1:$PORT?ssl-mode=DISABLED", "-uopen --password= --ssl-mode=DISABLED", BothConnect),
        ("mysql://locked:$PW@127.0.0.1:$PORT", "-ulocked", BothFail),
        ("mysql://expired:$PW@127.0.0.1:$PORT", "-uexpired", BothFail),
        ("mysql://sha:$PW@127.0.0.1:$PORT", "-usha", BothConnect),
        ("mysql://sha:$PW@127.0.0.1:$PORT?ssl-mode=DISABLED", "-usha --ssl-mode=DISABLED", BothConnect),
        ("mysql://sha:wrong@127.0.0.1:$PORT?ssl-mode=DISABLED", "-usha -pwrong --ssl-mode=DISABLED", BothFail),
        ("sha:$PW@unix($DIR/s)/", "-usha -hlocalhost --protocol=socket -S$DIR/s", BothConnect),
        ("mysql://app:$PW@localhost/shop?socket=$DIR/s", "-uapp -hlocalhost --protocol=socket -S$DIR/s shop", BothConnect),
        ("encrypted:$PW@unix($DIR/s)/", "-uencrypted -hlocalhost --protocol=socket -S$DIR/s", BothFail),
        ("encrypted:$PW@unix($DIR/s)/?tls=skip-verify", "-uencrypted -hlocalhost --protocol=socket -S$DIR/s --ssl-mode=REQUIRED", BothConnect),
        ("mysql://encrypted:$PW@127.0.0.1:$PORT?ssl-mode=PREFERRED", "-uencrypted --ssl-mode=PREFERRED", BothConnect),
        ("mysql://encrypted:$PW@127.0.0.1:$PORT?sslmode=allow", "-uencrypted", BothConnect),
        ("jdbc:mysql://127.0.0.1:$PORT/?user=encrypted&password=$PW&useSSL=false", "-uencrypted --ssl-mode=DISABLED", BothFail),
        ("jdbc:mysql://127.0.0.1:$PORT/shop?user=app&password=$PW&sslMode=REQUIRED&serverTimezone=UTC", "-uapp --ssl-mode=REQUIRED shop", BothConnect),
        ("jdbc:mysql://127.0.0.1:$PORT/shop?user=app&password=$PW&verifyServerCertificate=true", "-uapp --ssl-mode=VERIFY_CA shop", BothFail),
        ("app:$PW@tcp(127.0.0.1:$PORT)/shop?parseTime=true&tls=skip-verify", "-uapp --ssl-mode=REQUIRED shop", BothConnect),
        ("app:$PW@tcp(127.0.0.1:$PORT)/shop?tls=true", "-uapp --ssl-mode=VERIFY_IDENTITY shop", BothFail),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=VERIFY_CA&ssl-ca=$DIR/data/ca.pem", "-uapp --ssl-mode=VERIFY_CA --ssl-ca=$DIR/data/ca.pem", BothConnect),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=VERIFY_CA&ssl-ca=$DIR/other.pem", "-uapp --ssl-mode=VERIFY_CA --ssl-ca=$DIR/other.pem", BothFail),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=VERIFY_IDENTITY&ssl-ca=$DIR/data/ca.pem", "-uapp --ssl-mode=VERIFY_IDENTITY --ssl-ca=$DIR/data/ca.pem", BothFail),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-ca=$DIR/data/ca.pem", "-uapp --ssl-ca=$DIR/data/ca.pem", BothConnect),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-ca=$DIR/other.pem", "-uapp --ssl-ca=$DIR/other.pem", BothFail),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=REQUIRED&ssl-ca=$DIR/other.pem", "-uapp --ssl-mode=REQUIRED --ssl-ca=$DIR/other.pem", OnlyClientConnects("`ssl-mode=REQUIRED` with `ssl-ca`")),
        ("mysql://certified:$PW@127.0.0.1:$PORT", "-ucertified", BothFail),
        ("mysql://certified:$PW@127.0.0.1:$PORT?ssl-cert=$DIR/data/client-cert.pem&ssl-key=$DIR/data/client-key.pem", "-ucertified --ssl-cert=$DIR/data/client-cert.pem --ssl-key=$DIR/data/client-key.pem", BothConnect),
    ]);

    mysql.administer("set global require_secure_transport = on");
    mysql.assert_reports("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=DISABLED", 1, "SERVER_TLS");
    mysql.administer("set global require_secure_transport = off, global offline_mode = on");
    mysql.assert_reports("mysql://app:$PW@127.0.0.1:$PORT", 1, "SERVER_NOT_READY");
    mysql.administer("set global offline_mode = off");
    let add_source = |name: &str, port| {
        format!(
            "change replication source to source_host = '127.0.0.1', source_port = {port}, source_user = 'follower', \
             source_password = '$PW', source_ssl = 1, source_auto_position = 0 for channel '{name}'; \
             start replica for channel '{name}'"
        )
    };
    mysql.check_replication(add_source, "GRANT REPLICATION CLIENT ON *.* TO 'app'@'localhost'");

    // Without a certificate, the server stops offering TLS.
    mysql.administer("set global ssl_cert = 'missing'; alter instance reload tls no rollback on error");
    #[rustfmt::skip]
    mysql.compare(&[
        ("mysql://app:$PW@127.0.0.1:$PORT", "-uapp --get-server-public-key", BothConnect),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-mode=REQUIRED", "-uapp --ssl-mode=REQUIRED", BothFail),
        ("mysql://app:$PW@127.0.0.1:$PORT?ssl-ca=$DIR/data/ca.pem", "-uapp --ssl-ca=$DIR/data/ca.pem", BothFail),
        ("jdbc:mysql://127.0.0.1:$PORT/?user=app&password=$PW&requireSSL=true", "-uapp --ssl-mode=REQUIRED", BothFail),
    ]);
    mysql.comparison.finish(34);
}

#[test]
#[ignore = "needs real servers"]
fn mariadb_agrees_with_its_client() {
    let directory = directory();
    let directory = directory.path();
    let comparison = Comparison::default();

    // The files are named after the certificate's name and days.
    let server_certificate = issue(directory, "localhost", 90);
    let client_certificate = issue(directory, "client", 90);
    let files = [
        ("cert", server_certificate.certificate),
        ("key", server_certificate.key),
        ("ca", client_certificate.authority),
    ];
    let files = files.map(|(option, path)| format!("--ssl-{option}={}", path.display()));
    let mut settings = vec!["--log-bin=log", "--replicate-same-server-id", "--plugin-load-add=auth_ed25519"];
    settings.extend(["--plugin-load-add=auth_pam_v1"].into_iter().chain(files.iter().map(String::as_str)));
    let started = servers::mariadb(directory, &settings);
    let (server, client) = match started.and_then(|server| Ok((server, debian_program(&["mariadb"])?))) {
        Ok(started) => started,
        Err(missing) => return missing.skip(),
    };

    let mut mariadb = Database { client, directory, port: server.port, root_password: PASSWORD, comparison };
    mariadb.administer(USERS);
    mariadb.administer(
        "create user curve@localhost identified via ed25519 using password('$PW'); \
         create user either@localhost identified via unix_socket or ed25519 using password('$PW'); \
         create user dialog@localhost identified via pam; reset master",
    );

    #[rustfmt::skip]
    mariadb.compare(&[
        ("mariadb://app:$PW@127.0.0.1:$PORT/shop", "-uapp shop", BothConnect),
        ("mariadb://app:wrong@127.0.0.1:$PORT", "-uapp -pwrong", BothFail),
        ("mariadb://expired:$PW@127.0.0.1:$PORT", "-uexpired", BothFail),
        ("mariadb://open@127.0.0.1:$PORT", "-uopen --password=", BothConnect),
        ("mariadb://locked:$PW@127.0.0.1:$PORT", "-ulocked", BothFail),
        ("mariadb://curve:$PW@127.0.0.1:$PORT", "-ucurve", BothConnect),
        ("mariadb://curve:$PW@127.0.0.1:$PORT?ssl=false", "-ucurve --skip-ssl", BothConnect),
        ("mariadb://curve:wrong@127.0.0.1:$PORT", "-ucurve -pwrong", BothFail),
        ("mariadb://either:$PW@127.0.0.1:$PORT", "-ueither", BothConnect),
        ("app:$PW@unix($DIR/s)/shop", "-uapp -hlocalhost --protocol=socket -S$DIR/s shop", BothConnect),
        ("jdbc:mariadb://127.0.0.1:$PORT/?user=encrypted&password=$PW&sslMode=trust", "-uencrypted --ssl", BothConnect),
        ("jdbc:mariadb://127.0.0.1:$PORT/?user=encrypted&password=$PW&sslMode=disable", "-uencrypted --skip-ssl", BothFail),
        ("mariadb://app:$PW@localhost:$PORT?ssl-mode=VERIFY_IDENTITY&ssl-ca=$DIR/localhost90.ca", "-uapp -hlocalhost --protocol=tcp --ssl-verify-server-cert --ssl-ca=$DIR/localhost90.ca", BothConnect),
        ("mariadb://app:$PW@127.0.0.1:$PORT?ssl-mode=VERIFY_IDENTITY&ssl-ca=$DIR/localhost90.ca", "-uapp --ssl-verify-server-cert --ssl-ca=$DIR/localhost90.ca", BothFail),
        ("mariadb://certified:$PW@127.0.0.1:$PORT", "-ucertified --ssl", BothFail),
        ("mariadb://certified:$PW@127.0.0.1:$PORT?ssl-cert=$DIR/client90.crt&ssl-key=$DIR/client90.key", "-ucertified --ssl-cert=$DIR/client90.crt --ssl-key=$DIR/client90.key", BothConnect),
    ]);
    mariadb.assert_reports("mariadb://dialog:$PW@127.0.0.1:$PORT", 1, "authentication plugin dialog");

    let add_source = |name: &str, port| {
        format!(
            "change master '{name}' to master_host = '127.0.0.1', master_port = {port}, master_user = 'follower', \
             master_password = '$PW', master_use_gtid = no; start slave '{name}'"
        )
    };
    mariadb.check_replication(add_source, "GRANT SLAVE MONITOR ON *.* TO 'app'@'localhost'");
    mariadb.comparison.finish(16);
}

#[test]
#[ignore = "needs real servers"]
fn a_faulty_mysql_server_gets_no_password_and_causes_no_panic() {
    let packet = |sequence: u8, body: &[u8]| [&[body.len() as u8, 0, 0, sequence], body].concat();
    let greeting = |nonce_length: u8| {
        let capabilities = [0x00, 0x82, 45, 2, 0, 0x08, 0x00, nonce_length];
        packet(
            0,
            &[b"\x0a9.0.0\0\x01\0\0\0abcdefgh\0", &capabilities[..], &[0; 10], b"ijklmnopqrst\0"].concat(),
        )
    };
    let switch =
        |plugin: &str| [greeting(21), packet(2, &[b"\xfe", plugin.as_bytes(), b"\0"].concat())].concat();
    let short_key = packet(4, b"\x01-----BEGIN PUBLIC KEY-----MA==-----END PUBLIC KEY-----");
    for (sent, expected) in [
        (b"SSH-2.0-OpenSSH_9.2\r\n".to_vec(), "does not use the MySQL protocol"),
        (greeting(0x80), "does not use the MySQL protocol"),
        (switch("mysql_clear_password"), "only over TLS"),
        (switch("mysql_old_password"), "plugin mysql_old_password"),
        ([switch("sha256_password\0abcdefghijklmnopqrst"), short_key].concat(), "RSA key is invalid"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = format!("mysql://app:{PASSWORD}@{}", listener.local_addr().expect("it is bound"));
        let server = std::thread::spawn(move || {
            let mut stream = listener.accept().expect("a client").0;
            let mut received = Vec::new();
            stream.write_all(&sent).expect("the client reads");
            drop(stream.read_to_end(&mut received));
            String::from_utf8_lossy(&received).into_owned()
        });
        let ran = Case::new("", &address).probe();
        assert!(ran.code == Some(1) && ran.stdout.contains(expected), "{expected}: {}", ran.transcript());
        assert!(!server.join().expect("the server ends").contains(PASSWORD), "{expected}");
    }
}
