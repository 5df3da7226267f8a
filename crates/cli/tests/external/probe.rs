//! `seaworthy probe` against real servers, healthy and unhealthy. The expected results are in `tests/probe`.

use crate::common::probe::{PASSWORD, ProbeLog};
use crate::external::servers::{self, Kafka, Postgres, Server, directory, issue};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use testkit::{Cli, free_port, poll};

fn at(scheme: &str, server: &Server, rest: &str) -> String {
    format!("{scheme}@127.0.0.1:{}{rest}", server.port)
}

const GOOD: [&str; 2] = ["--password", "env:GOOD"];
const BAD: [&str; 2] = ["--password", "env:BAD"];

fn path(path: &Path) -> String {
    path.display().to_string()
}

#[test]
#[ignore = "needs real servers"]
fn postgresql_probe_reports_server_health() {
    let postgres = match Postgres::find() {
        Ok(postgres) => postgres,
        Err(missing) => return missing.skip(),
    };
    let mut log = ProbeLog::new();
    let directory = directory();
    let expired = issue(directory.path(), "localhost", -3);
    // PostgreSQL rejects a key that other users can read.
    let owner = std::process::Command::new("chown").arg("postgres").arg(&expired.key).status();
    let mode = std::process::Command::new("chmod").arg("600").arg(&expired.key).status();
    assert!(owner.is_ok() && mode.is_ok());
    let certificate = path(&expired.certificate);
    let key = path(&expired.key);
    let tls = [
        "ssl=on",
        &format!("ssl_cert_file={certificate}"),
        &format!("ssl_key_file={key}"),
        "max_connections=10",
    ];
    let primary = postgres.primary(directory.path(), &tls);
    let db = at("postgres://app", &primary, "/postgres");
    log.record("healthy, not encrypted", &[&format!("{db}?sslmode=disable"), GOOD[0], GOOD[1]]);
    let known = ["--query", "select 6 * 7, null", "--expect", "42\tNULL"];
    log.record("a known answer", &[&[&*format!("{db}?sslmode=disable")], &GOOD[..], &known].concat());
    log.record(
        "another answer",
        &[&[&*format!("{db}?sslmode=disable")], &GOOD[..], &["--query", "select 41", "--expect", "42"]]
            .concat(),
    );
    log.record(
        "a question that writes",
        &[&[&*format!("{db}?sslmode=disable")], &GOOD[..], &["--query", "create table t ()"]].concat(),
    );
    let two = ["--query", "select 1; commit; create table t ()"];
    log.record(
        "a query with a second statement",
        &[&[&*format!("{db}?sslmode=disable")], &GOOD[..], &two].concat(),
    );
    let into = ["--query", "select 1 into t"];
    log.record("a query that writes", &[&[&*format!("{db}?sslmode=disable")], &GOOD[..], &into].concat());
    log.record("wrong password", &[&db, BAD[0], BAD[1]]);
    log.record("no password", &[&db]);
    log.record("no such database", &[&at("postgres://app", &primary, "/shop"), GOOD[0], GOOD[1]]);
    log.record("expired certificate, which nobody looks at", &[&db, GOOD[0], GOOD[1]]);
    let authority = path(&expired.authority);
    let localhost = db.replace("127.0.0.1", "localhost");
    log.record("expired certificate", &[&localhost, "--ca", &authority, GOOD[0], GOOD[1]]);

    let replica = postgres.replica(directory.path(), &primary);
    let plain = format!("{db}?sslmode=disable&replicas=1");
    poll(|| log.cli.run(["probe", &plain, GOOD[0], GOOD[1]]), |ran| ran.code == Some(0));
    log.record("followed by a replica", &[&plain, GOOD[0], GOOD[1]]);
    let second = at("postgres://app", &replica, "/postgres?sslmode=disable");
    log.record("the replica", &[&second, GOOD[0], GOOD[1]]);
    log.record(
        "the replica, asked for writes",
        &[&format!("{second}&target_session_attrs=read-write"), GOOD[0], GOOD[1]],
    );
    replica.kill();
    log.record("its replica is stopped", &[&plain, GOOD[0], GOOD[1]]);
    // An ordinary user can see neither the other sessions nor the connections reserved for superusers.
    postgres.run(&primary, &format!("create role shop login password '{PASSWORD}'"));
    let shop = at("postgres://shop", &primary, "/postgres?sslmode=disable");
    let clients = postgres.hold(directory.path(), &primary, 6);
    log.record("the last connection, for an ordinary user", &[&shop, GOOD[0], GOOD[1]]);
    let more = postgres.hold(directory.path(), &primary, 1);
    log.record("connections exhausted, for an ordinary user", &[&shop, GOOD[0], GOOD[1]]);
    log.record("connections exhausted, for a superuser", &[&db, GOOD[0], GOOD[1]]);
    drop((clients, more));
    log.assert_matches("postgresql");
}

#[test]
#[ignore = "needs real servers"]
fn mariadb_probe_reports_server_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let server = match servers::mariadb(directory.path(), &["--max-connections=10"]) {
        Ok(server) => server,
        Err(missing) => return missing.skip(),
    };
    let db = at("mysql://root", &server, "/mysql");
    log.record("healthy", &[&db, GOOD[0], GOOD[1]]);
    log.record(
        "a known answer",
        &[&[&*db], &GOOD[..], &["--query", "select 6 * 7", "--expect", "42"]].concat(),
    );
    log.record(
        "a question that writes",
        &[&[&*db], &GOOD[..], &["--query", "create table t (a int)"]].concat(),
    );
    for (what, query) in [
        ("a query with a second statement", "select 1; create table t (a int)"),
        ("a statement that lifts read-only mode", "set statement tx_read_only=0 for create table t (a int)"),
    ] {
        log.record(what, &[&[&*db], &GOOD[..], &["--query", query]].concat());
    }
    log.record("wrong password", &[&db, BAD[0], BAD[1]]);
    log.record("encryption that it does not offer", &[&format!("{db}?ssl-mode=required"), GOOD[0], GOOD[1]]);
    let clients = hold(&server, 8);
    log.record("nearly no connections left", &[&db, GOOD[0], GOOD[1]]);
    let more = hold(&server, 3);
    log.record("connections exhausted", &[&db, GOOD[0], GOOD[1]]);
    drop((clients, more));
    log.assert_matches("mariadb");
}

/// Opens idle connections.
fn hold(server: &Server, count: usize) -> Vec<TcpStream> {
    let hold = |_| {
        let mut stream = TcpStream::connect(("127.0.0.1", server.port)).expect("it listens");
        // Once the server sends its greeting, it has counted the connection.
        stream.set_read_timeout(Some(std::time::Duration::from_millis(100))).expect("a time");
        drop(stream.read(&mut [0]));
        stream
    };
    (0..count).map(hold).collect()
}

#[test]
#[ignore = "needs real servers"]
fn redis_probe_reports_server_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let secret = ["--requirepass", PASSWORD, "--masterauth", PASSWORD];
    let master = match servers::redis(directory.path(), &[&secret[..], &["--maxclients", "10"]].concat()) {
        Ok(server) => server,
        Err(missing) => return missing.skip(),
    };
    let cache = |server: &Server, rest: &str| format!("redis://127.0.0.1:{}{rest}", server.port);

    log.record("healthy", &[&cache(&master, ""), GOOD[0], GOOD[1]]);
    log.record("wrong password", &[&cache(&master, ""), BAD[0], BAD[1]]);
    log.record("no password", &[&cache(&master, "")]);

    log.record(
        "a question",
        &[&[&*cache(&master, "")], &GOOD[..], &["--query", "EXISTS cart", "--expect", "0"]].concat(),
    );
    log.record(
        "a question that writes",
        &[&[&*cache(&master, "")], &GOOD[..], &["--query", "SET cart 1"]].concat(),
    );
    for query in ["MEMORY PURGE", "OBJECT ENCODING cart"] {
        log.record(
            query,
            &[&[&*cache(&master, "")], &GOOD[..], &["--query", query, "--expect", "int"]].concat(),
        );
    }

    log.record("a replica is missing", &[&cache(&master, "?replicas=1"), GOOD[0], GOOD[1]]);
    let clients = hold(&master, 10);
    log.record("connections exhausted", &[&cache(&master, ""), GOOD[0], GOOD[1]]);
    drop(clients);

    let unused_port = free_port().to_string();
    let replica = [&secret[..], &["--replicaof", "127.0.0.1", &unused_port]].concat();
    let replica = servers::redis(directory.path(), &replica).expect("the first came up");
    log.record("a replica without its master", &[&cache(&replica, ""), GOOD[0], GOOD[1]]);

    let full = servers::redis(directory.path(), &["--maxmemory", "100kb"]).expect("the first came up");
    log.record("memory full", &[&cache(&full, "")]);

    let restricted = servers::redis(directory.path(), &[]).expect("the first came up");
    let mut admin = TcpStream::connect(("127.0.0.1", restricted.port)).expect("it listens");
    admin.write_all(b"ACL SETUSER default -info\r\n").expect("it takes commands");
    admin.read_exact(&mut [0; 5]).expect("it says OK");
    log.record("it may not say how it is", &[&cache(&restricted, "")]);
    log.assert_matches("redis");
}

#[test]
#[ignore = "needs real servers"]
fn rabbitmq_probe_reports_server_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let (server, management) = match servers::rabbitmq(directory.path(), "") {
        Ok(started) => started,
        Err(missing) => return missing.skip(),
    };

    let queue = at("amqp://app", &server, "");
    log.record("healthy", &[&format!("{queue}?management={management}"), GOOD[0], GOOD[1]]);
    log.record("wrong password", &[&queue, BAD[0], BAD[1]]);
    log.record("no such queue", &[&[&*queue], &GOOD[..], &["--query", "orders"]].concat());

    let reader = rabbitmq_user(&server, management, "reader", "", "");
    let writer = rabbitmq_user(&server, management, "writer", "^orders", "management");
    log.record("a user who may only read", &[&reader, GOOD[0], GOOD[1]]);
    log.record("a user who may write to ^orders", &[&writer, GOOD[0], GOOD[1]]);
    for (address, lacks_tag) in [(&reader, true), (&writer, false)] {
        let output = log.cli.run(["probe", address, GOOD[0], GOOD[1], "--format", "json"]);
        assert!(output.exits(0).contains("write permission on the exchange amq.default"));
        assert_eq!(output.stdout.contains("the tag management"), lacks_tag, "{}", output.stdout);
    }

    drop(server);
    let directory = servers::directory();
    let tls_port = free_port();
    let https_port = free_port();
    let tls = issue(directory.path(), "localhost", 90);
    let certificate = path(&tls.certificate);
    let key = path(&tls.key);
    let settings = format!(
        "disk_free_limit.absolute = 900000GB
listeners.ssl.1 = 127.0.0.1:{tls_port}\nssl_options.certfile = {certificate}\nssl_options.keyfile = {key}
management.ssl.ip = 127.0.0.1\nmanagement.ssl.port = {https_port}
management.ssl.certfile = {certificate}\nmanagement.ssl.keyfile = {key}"
    );
    let (server, management) = servers::rabbitmq(directory.path(), &settings).expect("the first came up");

    for (state, port) in
        [("amqps, management without TLS", management), ("amqps, management with TLS", https_port)]
    {
        log.record(
            state,
            &[&format!("amqps://app@127.0.0.1:{tls_port}?management={port}"), "--insecure", GOOD[0], GOOD[1]],
        );
    }

    let queue = at("amqp://app", &server, "");
    log.record("disk watermark", &[&queue, GOOD[0], GOOD[1]]);
    let managed = format!("{queue}?management={management}");
    log.record("disk watermark, by its management", &[&managed, GOOD[0], GOOD[1]]);
    let reader = rabbitmq_user(&server, management, "reader", "", "");
    log.record("disk watermark, for a user who may only read", &[&reader, GOOD[0], GOOD[1]]);
    log.assert_matches("rabbitmq");
}

/// Creates a user who may read everything and write to the resources that match `write`. Returns the user's URL.
fn rabbitmq_user(server: &Server, management: u16, name: &str, write: &str, tags: &str) -> String {
    for (path, body) in [
        ("users", format!(r#"{{"password": "{PASSWORD}", "tags": "{tags}"}}"#)),
        ("permissions/%2F", format!(r#"{{"configure": "", "write": "{write}", "read": ".*"}}"#)),
    ] {
        let url = format!("http://app:{PASSWORD}@127.0.0.1:{management}/api/{path}/{name}");
        let mut curl = std::process::Command::new("curl");
        curl.args(["-fsS", "--noproxy", "*", "-X", "PUT", "-H", "content-type: application/json"]);
        assert!(curl.args(["-d", &body, &url]).status().is_ok_and(|status| status.success()), "{path}");
    }
    at(&format!("amqp://{name}"), server, &format!("?management={management}"))
}

#[test]
#[ignore = "needs real servers"]
fn nats_probe_reports_server_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let monitoring = free_port();
    let settings = format!(
        "http: \"127.0.0.1:{monitoring}\"\nmax_connections: 10\njetstream {{ store_dir: \"{}\", max_file_store: 1G }}\n\
         authorization {{ user: app, password: {PASSWORD} }}",
        path(directory.path())
    );
    let server = match servers::nats(directory.path(), &settings) {
        Ok(server) => server,
        Err(missing) => return missing.skip(),
    };
    let bus = at("nats://app", &server, "");
    log.record("healthy", &[&format!("{bus}?monitoring={monitoring}"), GOOD[0], GOOD[1]]);
    log.record("wrong password", &[&bus, BAD[0], BAD[1]]);
    log.record("nobody listens", &[&[&*bus], &GOOD[..], &["--query", "greet me"]].concat());
    let clients = hold(&server, 10);
    log.record("connections exhausted", &[&bus, GOOD[0], GOOD[1]]);
    drop(clients);
    log.assert_matches("nats");
}

#[test]
#[ignore = "needs real servers"]
fn http_probe_reports_nginx_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let locations = "\
        location /health { return 200 '{\"status\": {\"ready\": true, \"since\": 7}}'; }\n\
        location /down { return 503 'no upstream'; }\n\
        location /private { return 401; }\n\
        location /moved { return 302 /health?token=horse; }\n\
        location /status { stub_status; }";
    let server = match servers::nginx(directory.path(), locations, None) {
        Ok(server) => server,
        Err(missing) => return missing.skip(),
    };

    let site = |path: &str| format!("http://127.0.0.1:{}{path}", server.port);
    log.record("healthy", &[&site("/health"), "--query", "/status/ready", "--expect", "true"]);
    log.record("another answer", &[&site("/health"), "--query", "/status/since", "--expect", "8"]);
    log.record("no upstream", &[&site("/down")]);
    log.record("it wants a login", &[&site("/private")]);
    log.record("wrong password", &[&site("/private"), BAD[0], BAD[1]]);
    log.record("it leads elsewhere", &[&site("/moved")]);
    log.record("what it says of itself", &[&site("/status"), "--query", "status", "--expect", "200"]);

    for (state, days) in [("certificate that holds", 60), ("it expires soon", 5), ("expired certificate", -3)]
    {
        let certificate = issue(directory.path(), "localhost", days);
        let server =
            servers::nginx(directory.path(), locations, Some(&certificate)).expect("the first came up");
        let ca = path(&certificate.authority);
        log.record(state, &[&format!("https://localhost:{}/health", server.port), "--ca", &ca]);
        if days > 50 {
            log.record(
                "certificate for another name",
                &[&format!("https://127.0.0.1:{}/health", server.port), "--ca", &ca],
            );
            log.record("unknown authority", &[&format!("https://localhost:{}/health", server.port)]);
            let shop = format!("https://localhost:{}/health", server.port);
            log.record("reached by another address", &[&shop, "--ca", &ca, "--connect-to", "127.0.0.1"]);
            log.record("TLS alone", &[&format!("tls://localhost:{}", server.port), "--ca", &ca]);
        }
    }

    log.record("no TLS at all", &[&format!("https://127.0.0.1:{}", server.port)]);
    log.assert_matches("nginx");
}

/// Returns an address whose accept queue is full, so new connections time out as they do behind a firewall.
fn unresponsive_address() -> (std::net::SocketAddr, (TcpListener, Vec<TcpStream>)) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
    let address = listener.local_addr().expect("it is bound");
    let wait = std::time::Duration::from_millis(300);
    let waiting = std::iter::from_fn(|| TcpStream::connect_timeout(&address, wait).ok()).take(900).collect();
    (address, (listener, waiting))
}

#[test]
#[ignore = "needs real servers"]
fn kafka_probe_reports_server_health() {
    let kafka = match Kafka::find() {
        Ok(kafka) => kafka,
        Err(missing) => return missing.skip(),
    };

    let mut log = ProbeLog::new();
    let directory = directory();
    let settings = "broker.session.timeout.ms=3000\nallow.everyone.if.no.acl.found=true\n\
                    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mut brokers = kafka.brokers(directory.path(), 2, settings);
    kafka.topic(directory.path(), &brokers, "orders", &["--config", "min.insync.replicas=2"]);

    let bus = format!("kafka://127.0.0.1:{}?brokers=2", brokers[0].port);
    log.record("healthy", &[&bus, "--query", "orders", "--expect", "2"]);

    let (unresponsive, clients) = unresponsive_address();
    let list = bus.replace("kafka://", &format!("kafka://{unresponsive},"));
    log.record("the first of two hosts takes no connections", &[&list, "--timeout", "2s"]);
    drop(clients);
    log.record("no such topic", &[&bus, "--query", "order"]);

    brokers.pop().expect("there are two").kill();
    // The controller notices when the broker's session expires.
    poll(
        || log.cli.run(["probe", "--format", "json", &bus]).stdout,
        |report| report.contains("SERVER_MEMBERS") && report.contains("2 partitions below"),
    );
    log.record("a broker is gone", &[&bus]);

    kafka.allow_only_describe(directory.path(), &brokers[0], "orders");
    poll(
        || log.cli.run(["probe", &bus]).stdout,
        |report| report.contains("ACL DescribeConfigs on Topic orders"),
    );
    log.record("the user may not read min.insync.replicas", &[&bus]);

    drop(brokers);
    let directory = servers::directory();
    let wrong_listener = format!("advertised.listeners=PLAINTEXT://127.0.0.1:{}", free_port());
    let brokers = kafka.brokers(directory.path(), 1, &wrong_listener);
    log.record(
        "clients are sent to an address that nobody has",
        &[&format!("kafka://127.0.0.1:{}", brokers[0].port)],
    );
    log.assert_matches("kafka");
}

#[test]
#[ignore = "needs real servers"]
fn grpc_probe_reports_server_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let server = match servers::grpc(directory.path()) {
        Ok(server) => server,
        Err(missing) => return missing.skip(),
    };
    let shop = format!("grpc://127.0.0.1:{}", server.port);
    log.record("healthy", &[&shop]);
    log.record("a service that serves", &[&shop, "--query", "shop.Orders"]);
    log.record("a service that does not", &[&shop, "--query", "shop.Stock"]);
    log.record("no such service", &[&shop, "--query", "shop.Order"]);
    log.record("a token", &[&shop, "--query", "shop.Admin", "--header", "Authorization: Bearer env:GOOD"]);
    log.record("a token as the password", &[&shop, "--query", "shop.Admin", "--password", "env:GOOD"]);
    log.record(
        "a wrong token",
        &[&shop, "--query", "shop.Admin", "--header", "Authorization: Bearer env:BAD"],
    );
    log.assert_matches("grpc");
}

#[test]
#[ignore = "needs real servers"]
fn dns_probe_reports_server_health() {
    let mut log = ProbeLog::new();
    let directory = directory();
    let server = match servers::dns(directory.path()) {
        Ok(server) => server,
        Err(missing) => return missing.skip(),
    };
    let name = |name: &str| format!("dns://127.0.0.1:{}/{name}", server.port);
    // These variables override this machine's resolv.conf.
    log.cli = log.cli.with_env("LOCALDOMAIN", "").with_env("RES_OPTIONS", "ndots:1");
    log.record("healthy", &[&name("db.shop"), "--expect", "10.0.0.7"]);
    log.record("a text", &[&name("db.shop?type=TXT"), "--expect", "v=1"]);
    log.record("no record of a type", &[&name("db.shop?type=AAAA")]);
    log.record("no such name", &[&name("cache.shop")]);
    log.record("a name that it does not answer for", &[&name("elsewhere.example")]);
    log.record("an invalid name", &[&name("db..shop")]);
    log.record("a response too large for UDP", &[&name("large.shop?type=txt")]);
    log.record("a service", &[&name("_pg._tcp.shop"), "--query", "srv", "--expect", "0 0 5432 db.shop"]);
    for (query, expected, code) in [
        ("10.0.0.7?type=PTR", "db.shop.", 0),
        ("7.0.0.10.in-addr.arpa?type=PTR", "db.shop", 0),
        ("10.0.0.7?type=PTR", "cache.shop.", 1),
        ("db.shop?type=TXT", "v=1.", 1),
    ] {
        log.cli.run(["probe", &name(query), "--expect", expected]).exits(code);
    }
    log.cli = log.cli.with_env("LOCALDOMAIN", "web.svc.cluster.local svc.cluster.local");
    log.record("a name with ndots dots is tried first", &[&name("db.shop"), "--expect", "10.0.0.7"]);
    log.record("the search domains are tried next", &[&name("cache.shop"), "--expect", "10.96.0.8"]);
    log.cli = log.cli.with_env("RES_OPTIONS", "ndots:5");
    log.record("the search domains are tried first", &[&name("db.shop"), "--expect", "10.96.0.7"]);
    log.record("a final dot turns the search off", &[&name("cache.shop.")]);
    log.record("no such name in any domain", &[&name("queue.shop")]);
    log.assert_matches("dns");
}

/// A primary is killed and its replica takes over while `seaworthy steps` writes.
#[test]
#[ignore = "needs real servers"]
fn writes_survive_a_failover_or_are_reported_as_lost() {
    let postgres = match Postgres::find() {
        Ok(postgres) => postgres,
        Err(missing) => return missing.skip(),
    };
    let directory = directory();
    let primary = postgres.primary(directory.path(), &["synchronous_standby_names=*"]);
    let replica = postgres.replica(directory.path(), &primary);
    let cluster = Cli::new(testkit::binary("seaworthy")).with_env("PGPASSWORD", PASSWORD);
    let cluster = cluster.with_env("PATH", &std::env::var("PATH").expect("there is a PATH"));
    let mut running = cluster.spawn(["up", "--listen", "127.0.0.1:0", "--kubeconfig", "ship.yaml"]);
    running.wait_for_file("ship.yaml");
    let head = "apiVersion: seaworthy.dev/v1alpha1\nkind: Steps\nsteps:\n";
    let sql = |sql: &str| format!("psql -h 127.0.0.1 -p {} -U app -d postgres -tc \"{sql}\"", replica.port);
    let promote = format!("fuser -k -KILL {}/tcp; {}", primary.port, sql("select pg_promote()"));
    let steps = format!(
        "- {{sleep: 1s}}\n- {{name: the primary is gone, run: '{}'}}\n- {{sleep: 1s}}\n",
        promote.replace('\'', "''")
    );
    cluster.write("failover.yaml", head.to_owned() + &steps);
    let address = format!("postgres://app@127.0.0.1:{},127.0.0.1:{}/postgres", primary.port, replica.port);
    let run = |file: &str| {
        cluster.run([
            "steps",
            file,
            "--kubeconfig",
            "ship.yaml",
            "--writes-to",
            &address,
            "--pause-max",
            "20s",
        ])
    };
    let ran = run("failover.yaml");
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    assert!(ran.stdout.contains("writes acknowledged and then looked up"), "{}", ran.stdout);

    let tables = "select string_agg('delete from ' || relname || ' where n < 5', ';') from pg_class where relname like 'seaworthy_writes%' and relkind = 'r'";
    let lose = format!("{} | {}", sql(tables), sql("").replace("-tc \"\"", ""));
    cluster.write("lose.yaml", format!("{head}- {{sleep: 1s}}\n- run: |\n    {lose}\n"));
    let ran = run("lose.yaml");
    assert_eq!(ran.code, Some(1), "{}", ran.transcript());
    assert!(ran.stdout.contains("SERVER_WRITES_LOST") && ran.stdout.contains("4 of "), "{}", ran.stdout);
    running.terminate().exits(0);
}
