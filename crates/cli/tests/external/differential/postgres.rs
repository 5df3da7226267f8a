//! Compares the probe with psql, against a primary with TLS, its standby without TLS, and PgBouncer.

use super::Expect::{BothConnect, BothFail, OnlyClientConnects, OnlyProbeConnects};
use super::{Case, Comparison, Expect};
use crate::common::probe::PASSWORD;
use crate::external::servers::{Postgres, Server, directory, openssl_certificate, pgbouncer};
use crate::external::tools::run_tool;
use std::path::Path;
use testkit::{free_port, poll};

const HBA: &str = "\
    local all all scram-sha-256
    hostssl all plain_only 127.0.0.1/32 reject
    hostnossl all tls_only 127.0.0.1/32 reject
    host all old_hash 127.0.0.1/32 md5
    host all clear_text 127.0.0.1/32 password
    hostssl all by_certificate 127.0.0.1/32 cert
    hostnossl all by_certificate 127.0.0.1/32 reject
    host all,replication all 127.0.0.1/32 scram-sha-256\n";

/// An address, what both programs do with it, and a text that the probe's report must contain. In the address, words such as
/// `PRIMARY` stand for the values of `Lab::words`, and `NAME=VALUE; ` in front sets an environment variable.
type Row = (&'static str, Expect, &'static str);

const PASSES: &str = "1 of 1 server healthy";

const ADDRESSES: &[Row] = &[
    ("postgres://shop:SECRET@PRIMARY/postgres", BothConnect, PASSES),
    ("postgresql://PRIMARY?user=shop&password=SECRET&dbname=postgres", BothConnect, PASSES),
    ("host=127.0.0.1 port=PORT1 user=shop password='SECRET' dbname = postgres", BothConnect, PASSES),
    ("host=DIRECTORY port=PORT1 user=shop dbname=postgres sslmode=verify-full", BothConnect, PASSES),
    ("postgresql://shop@/postgres?host=DIRECTORY&port=PORT1", BothConnect, PASSES),
    ("PGHOST=127.0.0.1; PGPORT=PORT1; PGUSER=shop; PGDATABASE=postgres; postgres://", BothConnect, PASSES),
    ("PGUSER=nobody; PGPORT=CLOSED_PORT; postgres://shop@PRIMARY/postgres", BothConnect, PASSES),
    (
        "host=db.invalid,db.invalid hostaddr=127.0.0.1,127.0.0.1 port=PORT2,PORT1 user=shop dbname=postgres target_session_attrs=primary",
        BothConnect,
        PASSES,
    ),
    (
        "postgres://shop@PRIMARY/postgres?connect_timeout=30&keepalives=1&sslsni=0&sslcrl=",
        BothConnect,
        PASSES,
    ),
    ("postgres://shop@PRIMARY/postgres?options=-c%20work_mem%3Dmuch", BothFail, "work_mem"),
    (
        "PGOPTIONS=-c default_transaction_read_only=on; postgres://shop@PRIMARY/postgres?target_session_attrs=read-write",
        BothFail,
        "SERVER_READ_ONLY",
    ),
    ("postgres://shop@PRIMARY/missing", BothFail, "does not exist"),
    ("postgres://shop@PRIMARY", BothFail, r#"database \"shop\" does not exist"#),
    (
        "jdbc:postgresql://STANDBY,PRIMARY/postgres?user=shop&targetServerType=primary",
        OnlyProbeConnects("accepts JDBC URLs"),
        PASSES,
    ),
    ("postgres://shop@PRIMARY/postgres?schema=public", OnlyProbeConnects("ignores unknown options"), PASSES),
    (
        "PGPASSWORD=; PGPASSFILE=DIRECTORY/pgpass; postgres://shop@PRIMARY/postgres",
        OnlyClientConnects("does not read `.pgpass`"),
        "requires a password",
    ),
];

const LOGINS: &[Row] = &[
    ("postgres://shop:wrong-horse@PRIMARY/postgres", BothFail, "password authentication failed"),
    ("PGPASSWORD=; postgres://shop@PRIMARY/postgres", BothFail, "requires a password"),
    ("postgres://old_hash@PRIMARY/postgres", BothConnect, PASSES),
    ("postgres://old_hash:wrong-horse@PRIMARY/postgres", BothFail, "SERVER_LOGIN"),
    ("postgres://clear_text@PRIMARY/postgres", BothConnect, PASSES),
    ("postgres://spaced:made%C2%A0up%C2%B2@PRIMARY/postgres", BothConnect, PASSES),
    ("postgres://punctuated@PRIMARY/postgres?password=a#b+c", BothConnect, PASSES),
    ("postgres://shop@PRIMARY/postgres?channel_binding=require", BothConnect, PASSES),
    ("postgres://shop@PRIMARY/postgres?channel_binding=disable", BothConnect, PASSES),
    ("PGCHANNELBINDING=require; postgres://shop@STANDBY/postgres", BothFail, "channel binding"),
    ("postgres://old_hash@PRIMARY/postgres?channel_binding=require", BothFail, "channel binding"),
    (
        "postgres://by_certificate@PRIMARY/postgres?sslcert=DIRECTORY/client.crt&sslkey=DIRECTORY/client.key",
        BothConnect,
        PASSES,
    ),
    (
        "PGSSLCERT=DIRECTORY/client1.crt; PGSSLKEY=DIRECTORY/client1.key; postgres://by_certificate@PRIMARY/postgres",
        BothConnect,
        PASSES,
    ),
    (
        "postgres://by_certificate@PRIMARY/postgres?sslcert=DIRECTORY/client521.crt&sslkey=DIRECTORY/client521.key",
        BothConnect,
        PASSES,
    ),
    (
        "postgres://by_certificate@PRIMARY/postgres?sslcert=DIRECTORY/other.crt&sslkey=DIRECTORY/other.key&sslmode=require",
        BothFail,
        "client certificate",
    ),
    (
        "postgres://by_certificate@PRIMARY/postgres?sslcert=DIRECTORY/client.crt&sslkey=DIRECTORY/client.pk8",
        BothConnect,
        PASSES,
    ),
    ("postgres://by_certificate@PRIMARY/postgres", BothFail, "requires a valid client certificate"),
];

const TLS_MODES: &[Row] = &[
    ("postgres://plain_only@PRIMARY/postgres?sslmode=disable", BothConnect, PASSES),
    ("postgres://plain_only@PRIMARY/postgres?sslmode=allow", BothConnect, "not encrypted"),
    ("postgres://plain_only@PRIMARY/postgres?sslmode=prefer", BothConnect, "not encrypted"),
    ("postgres://plain_only@PRIMARY/postgres?sslmode=require", BothFail, "pg_hba.conf"),
    (
        "postgres://plain_only:wrong-horse@PRIMARY/postgres",
        BothFail,
        "without TLS: password authentication failed",
    ),
    ("postgres://tls_only@PRIMARY/postgres?sslmode=disable", BothFail, "pg_hba.conf"),
    ("postgres://tls_only@PRIMARY/postgres?sslmode=allow", BothConnect, "certificates valid"),
    ("postgres://tls_only@PRIMARY/postgres?sslmode=require", BothConnect, PASSES),
    ("PGSSLMODE=require; postgres://shop@STANDBY/postgres", BothFail, "does not support TLS"),
    ("postgres://shop@PRIMARY/postgres?sslmode=require&sslrootcert=DIRECTORY/ca.crt", BothConnect, PASSES),
    (
        "postgres://shop@PRIMARY/postgres?sslmode=require&sslrootcert=DIRECTORY/other.crt",
        BothFail,
        "SERVER_CERTIFICATE",
    ),
    (
        "postgres://shop@PRIMARY/postgres?sslrootcert=DIRECTORY/other.crt",
        BothConnect,
        "is not encrypted, because",
    ),
    ("postgres://tls_only@PRIMARY/postgres?sslrootcert=DIRECTORY/other.crt", BothFail, "SERVER_CERTIFICATE"),
    ("postgres://shop@PRIMARY/postgres?sslmode=verify-ca&sslrootcert=DIRECTORY/ca.crt", BothConnect, PASSES),
    ("postgres://shop@PRIMARY/postgres?sslmode=verify-ca", BothFail, "SERVER_"),
    (
        "postgres://shop@PRIMARY/postgres?sslmode=verify-full&sslrootcert=DIRECTORY/ca.crt",
        BothFail,
        "valid for db.invalid",
    ),
    (
        "PGSSLROOTCERT=DIRECTORY/ca.crt; host=db.invalid hostaddr=127.0.0.1 port=PORT1 user=shop dbname=postgres sslmode=verify-full",
        BothConnect,
        PASSES,
    ),
    ("postgres://shop@PRIMARY/postgres?sslmode=requires", BothFail, "invalid value of the option sslmode"),
    (
        "postgres://shop@PRIMARY/postgres?ssl=true",
        OnlyClientConnects("`ssl=true` verifies the certificate"),
        "SERVER_",
    ),
    (
        "postgres://shop@PRIMARY/postgres?sslrootcert=DIRECTORY/missing",
        OnlyClientConnects("A missing certificate file"),
        "option sslrootcert",
    ),
];

const SEVERAL_HOSTS: &[Row] = &[
    ("postgres://shop@STANDBY/postgres", BothConnect, "GRANT pg_monitor TO shop"),
    ("postgres://shop@STANDBY,PRIMARY/postgres?target_session_attrs=any", BothConnect, "chose host STANDBY"),
    (
        "postgres://shop@STANDBY,PRIMARY/postgres?target_session_attrs=read-write",
        BothConnect,
        "chose host PRIMARY",
    ),
    (
        "postgres://shop@STANDBY,PRIMARY/postgres?target_session_attrs=primary",
        BothConnect,
        "chose host PRIMARY",
    ),
    (
        "postgres://shop@PRIMARY,STANDBY/postgres?target_session_attrs=read-only",
        BothConnect,
        "chose host STANDBY",
    ),
    (
        "PGTARGETSESSIONATTRS=standby; postgres://shop@PRIMARY,STANDBY/postgres",
        BothConnect,
        "chose host STANDBY",
    ),
    (
        "postgres://shop@PRIMARY,STANDBY/postgres?target_session_attrs=prefer-standby",
        BothConnect,
        "chose host STANDBY",
    ),
    ("postgres://shop@PRIMARY/postgres?target_session_attrs=prefer-standby", BothConnect, PASSES),
    ("postgres://shop@PRIMARY/postgres?target_session_attrs=standby", BothFail, "the server is a primary"),
    ("postgres://shop@PRIMARY/postgres?target_session_attrs=read-only", BothFail, "the server is writable"),
    (
        "postgres://shop@STANDBY,127.0.0.1:CLOSED_PORT/postgres?target_session_attrs=primary",
        BothFail,
        "SERVER_READ_ONLY",
    ),
    ("postgres://shop@127.0.0.1:CLOSED_PORT,PRIMARY/postgres", BothConnect, "SERVER_ADDRESS_DEAD"),
    ("postgres://tls_only@PRIMARY,STANDBY/postgres?sslmode=disable", BothFail, "pg_hba.conf"),
    ("postgres://shop@PRIMARY/postgres?target_session_attrs=writable", BothFail, "expected one of any"),
];

const POOLER: &[Row] = &[
    ("postgres://shop@POOLER/session", BothConnect, PASSES),
    ("postgres://shop@POOLER/transaction?target_session_attrs=read-write", BothConnect, PASSES),
    ("postgres://shop@POOLER/statement?sslmode=allow", BothConnect, PASSES),
    ("postgres://shop@POOLER/transaction?sslmode=disable", BothFail, "SERVER_LOGIN"),
    ("postgres://shop:wrong-horse@POOLER/transaction", BothFail, "SERVER_LOGIN"),
    ("postgres://shop@POOLER/missing", BothFail, "no such database"),
    ("postgres://shop@FULL_POOL/transaction", BothFail, "SERVER_CONNECTIONS"),
];

const P521_SERVER: &[Row] = &[(
    "postgres://shop@PRIMARY/postgres?sslmode=verify-full&sslrootcert=DIRECTORY/ca521.crt&channel_binding=require",
    BothConnect,
    PASSES,
)];

const SHA_512_SERVER: &[Row] = &[(
    "postgres://shop@PRIMARY/postgres?sslmode=verify-ca&sslrootcert=DIRECTORY/ca.crt",
    OnlyClientConnects("SHA-512 with a P-256"),
    "SHA-512 with a P-256",
)];

const VERSION_1_SERVER: &[Row] = &[
    ("postgres://shop@PRIMARY/postgres?sslmode=require&channel_binding=require", BothConnect, PASSES),
    (
        "postgres://shop@PRIMARY/postgres?sslmode=verify-ca&sslrootcert=DIRECTORY/ca.crt",
        OnlyClientConnects("X.509 version 1"),
        "version 1",
    ),
];

struct Lab<'a> {
    postgres: &'a Postgres,
    words: Vec<(&'static str, String)>,
    comparison: Comparison,
}

impl Lab<'_> {
    fn fill(&self, text: &str) -> String {
        self.words.iter().fold(text.to_owned(), |text, (word, value)| text.replace(word, value))
    }

    fn compare(&mut self, rows: &[Row]) {
        for (name, expect, reported) in rows {
            let line = self.fill(name);
            let reported = self.fill(reported);
            let mut parts: Vec<&str> = line.split("; ").collect();
            let address = parts.pop().expect("a line has an address");
            let mut environment = vec![("PGPASSWORD", PASSWORD)];
            environment.extend(parts.iter().filter_map(|part| part.split_once('=')));
            let case = Case { environment: &environment, ..Case::new(name, address) };
            let mut psql = self.postgres.psql();
            self.comparison.compare(case, psql.args(["-c", "select 1", "-d", address]), *expect);
            let Comparison { last_report, problems, .. } = &mut self.comparison;
            if !last_report.contains(&reported) {
                problems.push(format!("{name}: no {reported:?} in\n{last_report}"));
            }
        }
    }

    /// Runs only the probe, and checks its exit code and its report.
    #[track_caller]
    fn expect(&self, address: &str, query: &str, exit_code: i32, reported: &str) -> String {
        let address = self.fill(address);
        let environment = &[("PGPASSWORD", PASSWORD)];
        let probe_arguments = &["--query", query];
        let probe = Case { environment, probe_arguments, ..Case::new("", &address) }.probe();
        assert!(probe.exits(exit_code).contains(reported), "{}", probe.transcript());
        probe.stdout
    }
}

fn start_primary(postgres: &Postgres, directory: &Path) -> Server {
    const SIGNED: &str = "-CA ca.crt -CAkey ca.key";
    let names = "-subj /CN=server -addext subjectAltName";
    let client = "-subj /CN=by_certificate";
    let extension = "-addext extendedKeyUsage=clientAuth";
    for (name, curve, arguments) in [
        ("ca", "P-256", "-subj /CN=ca -addext basicConstraints=critical,CA:true".to_owned()),
        ("ca521", "P-521", "-subj /CN=ca521 -addext basicConstraints=critical,CA:true".to_owned()),
        ("other", "P-256", format!("{client} {extension}")),
        ("server", "P-256", format!("{SIGNED} {names}=DNS:db.invalid")),
        ("server521", "P-521", format!("-CA ca521.crt -CAkey ca521.key {names}=IP:127.0.0.1 -sha512")),
        ("server512", "P-256", format!("{SIGNED} {names}=IP:127.0.0.1 -sha512")),
        ("server1", "P-256", format!("{SIGNED} -subj /CN=server -sha384")),
        ("client", "P-256", format!("{SIGNED} {client} {extension}")),
        ("client521", "P-521", format!("{SIGNED} {client} {extension}")),
        ("client1", "P-256", format!("{SIGNED} {client}")),
    ] {
        openssl_certificate(directory, name, curve, &arguments);
    }
    let to_der = "openssl pkcs8 -topk8 -nocrypt -in client.key -outform DER -out client.pk8";
    run_tool(directory, &to_der.split(' ').collect::<Vec<_>>()).expect("OpenSSL created the key");
    std::fs::write(directory.join("hba.conf"), HBA).expect("written");
    let hba = format!("hba_file={}/hba.conf", directory.display());
    let tls =
        ["ssl=on", "ssl_cert_file=../server.crt", "ssl_key_file=../server.key", "ssl_ca_file=../ca.crt"];
    let primary = postgres.primary(directory, &[&tls[..], &[&hba]].concat());
    let users = ["shop", "plain_only", "tls_only", "clear_text", "by_certificate", "watcher"];
    let users = users.map(|user| format!("create user {user} password '{PASSWORD}';")).concat();
    let others = format!(
        "grant pg_monitor to watcher; create user spaced password 'made up2'; create user punctuated password 'a#b+c'; \
         create table orders (n int); grant all on orders to shop; create type mood as enum ('a;b'); \
         set password_encryption = md5; create user old_hash password '{PASSWORD}'"
    );
    postgres.run(&primary, &(users + &others));
    primary
}

#[test]
#[ignore = "needs real servers"]
fn postgres_probe_agrees_with_psql() {
    let postgres = match Postgres::find() {
        Ok(postgres) => postgres,
        Err(missing) => return missing.skip(),
    };
    let test_dir = directory();
    let directory = test_dir.path();
    let primary = start_primary(&postgres, directory);
    let standby = postgres.replica(directory, &primary);
    let tls =
        "client_tls_sslmode = require\nclient_tls_cert_file = server.crt\nclient_tls_key_file = server.key";
    let pooler = match pgbouncer(directory, &primary, tls) {
        Ok(pooler) => pooler,
        Err(missing) => return missing.skip(),
    };
    let full = pgbouncer(directory, &primary, "max_client_conn = 0").expect("the first started");
    let pgpass = directory.join("pgpass");
    std::fs::write(&pgpass, format!("*:*:*:shop:{PASSWORD}\n")).expect("written");
    std::fs::set_permissions(pgpass, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("ours");
    let servers = [("PRIMARY", &primary), ("STANDBY", &standby), ("POOLER", &pooler), ("FULL_POOL", &full)];
    let mut words = servers.map(|(word, server)| (word, format!("127.0.0.1:{}", server.port))).to_vec();
    let ports = [("PORT1", primary.port), ("PORT2", standby.port), ("CLOSED_PORT", free_port())];
    words.extend(ports.map(|(word, port)| (word, port.to_string())));
    words.extend([("SECRET", PASSWORD.to_owned()), ("DIRECTORY", directory.display().to_string())]);
    let mut lab = Lab { postgres: &postgres, words, comparison: Comparison::default() };

    postgres.run(&primary, "alter system set synchronous_standby_names = '*'");
    postgres.run(&primary, "select pg_reload_conf()");
    let watcher = lab.fill(&format!("postgres://watcher:{PASSWORD}@PRIMARY/postgres?replicas=1"));
    poll(|| Case::new("", &watcher).probe(), |probe| probe.code == Some(0));
    for rows in [ADDRESSES, LOGINS, TLS_MODES, SEVERAL_HOSTS, POOLER] {
        lab.compare(rows);
    }
    for (name, rows) in
        [("server521", P521_SERVER), ("server512", SHA_512_SERVER), ("server1", VERSION_1_SERVER)]
    {
        for kind in ["crt", "key"] {
            let [from, to] = [name, "server"].map(|name| directory.join(format!("{name}.{kind}")));
            std::fs::rename(from, to).expect("renamed");
        }
        postgres.run(&primary, "select pg_reload_conf()");
        lab.compare(rows);
    }
    std::mem::take(&mut lab.comparison).finish(78);
    check_queries(&lab);
    check_replication(&lab, primary);
}

fn check_queries(lab: &Lab<'_>) {
    for address in ["postgres://shop@PRIMARY/postgres", "postgres://shop@POOLER/transaction"] {
        // The second run gets the same pooled connection, and would find anything that the first left behind.
        for _ in 0..2 {
            lab.expect(address, "select 'a;b'::mood, 1.50, true; ", 0, r"a;b\\t1.50\\tt");
        }
        lab.expect(address, "select 1; commit; insert into orders values (1)", 1, "multiple commands");
        lab.expect(address, "with a as (insert into orders values (1)) select 1", 1, "read-only transaction");
        // With this setting, the text would be three statements.
        let disguised = r"select set_config('standard_conforming_strings', 'off', false), '\''; commit; insert into orders values (1) --'";
        lab.expect(address, disguised, 0, "insert into orders");
        lab.expect(address, "select count(*) from orders -- comment", 0, r#"response \"0\""#);
    }
    let jdbc = "jdbc:postgresql://PRIMARY/postgres?user=shop&currentSchema=information_schema,%20public";
    lab.expect(jdbc, "select count(*) > 0 from tables", 0, r#"response \"t\""#);
    let jdbc = "jdbc:postgresql://PRIMARY/postgres?user=shop&ssl=true";
    lab.expect(jdbc, "select 2", 1, "SERVER_CERTIFICATE");
    lab.expect(
        &format!("{jdbc}&sslfactory=org.postgresql.ssl.NonValidatingFactory"),
        "select 2",
        0,
        "primary",
    );
    lab.expect("postgres://shop@POOLER/statement", "show transaction_read_only", 0, r#"response \"on\""#);
    lab.expect(
        "postgres://shop@PRIMARY/postgres?sslmode=disable",
        "select repeat('a', 17000000)",
        1,
        "larger than 16 MiB",
    );
}

fn check_replication(lab: &Lab<'_>, primary: Server) {
    for server in ["PRIMARY/postgres?replicas=1", "STANDBY/postgres"] {
        lab.expect(&format!("postgres://shop@{server}"), "", 0, "GRANT pg_monitor TO shop");
        assert!(!lab.expect(&format!("postgres://watcher@{server}"), "", 0, PASSES).contains("GRANT"));
    }
    let shop = "postgres://shop@PRIMARY/postgres";
    lab.expect(&format!("{shop}?replicas=2"), "", 1, "1 connected replica, expected 2");
    lab.postgres.run(&primary, "revoke select on pg_stat_activity from public");
    lab.expect(shop, "", 0, "GRANT SELECT ON pg_stat_activity TO shop");
    lab.postgres.run(&primary, "alter system set synchronous_standby_names = 'ANY 2 (*)'");
    lab.postgres.run(&primary, "select pg_reload_conf()");
    lab.expect(shop, "", 1, "requires 1 more synchronous replica");
    primary.kill();
    let standby = lab.fill(&format!("postgres://shop:{PASSWORD}@STANDBY/postgres"));
    poll(|| Case::new("", &standby).probe(), |probe| probe.stdout.contains("is not streaming WAL"));
}
