//! Redis, Sentinel and Redis Cluster, beside `redis-cli`.

use super::Expect::{BothConnect, BothFail, OnlyClientConnects};
use super::{Case, Comparison, Expect};
use crate::common::probe::PASSWORD;
use crate::external::servers::{Server, directory, issue};
use crate::external::tools::debian_program;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{TestDir, free_port, poll};

struct Redis {
    programs: [PathBuf; 2],
    directory: TestDir,
    comparison: Comparison,
    /// The options of `redis-cli` for TLS.
    tls: Vec<String>,
}

impl Redis {
    fn find() -> Option<Self> {
        let server = debian_program(&["redis-server", "valkey-server"]);
        let found = server.and_then(|server| Ok([server, debian_program(&["redis-cli", "valkey-cli"])?]));
        let programs = found.map_err(|missing| missing.skip()).ok()?;
        Some(Self { programs, directory: directory(), comparison: Comparison::default(), tls: Vec::new() })
    }

    /// Starts a server with a configuration file, in which `PORT` is its port.
    fn start(&self, settings: &str) -> Server {
        let port = free_port();
        let file = self.directory.path().join(format!("{port}.conf"));
        let settings = format!("bind 127.0.0.1\nport PORT\ndbfilename PORT.rdb\nsave \"\"\n{settings}\n");
        std::fs::write(&file, settings.replace("PORT", &port.to_string()))
            .expect("the directory is writable");
        let mut command = Command::new(&self.programs[0]);
        command.arg(file).args(settings.contains("sentinel").then_some("--sentinel"));
        Server::start(&mut command, self.directory.path(), port)
    }

    fn client(&self, address: &str, words: &[&str]) -> Command {
        let mut command = Command::new(&self.programs[1]);
        let address = address.split('?').next().unwrap_or_default();
        command.args(["-e", "-c", "--no-auth-warning", "-u", address]).args(&self.tls).args(words);
        command
    }

    /// Runs a command that must succeed, and returns its output.
    fn run(&self, address: &str, words: &[&str]) -> String {
        let output = self.client(address, words).output().expect("redis-cli runs");
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    fn compare(&mut self, name: &str, address: &str, query: &str, expect: Expect) {
        let mut client = self.client(address, &query.split(' ').collect::<Vec<_>>());
        let case = Case { probe_arguments: &["--query", query], ..Case::new(name, address) };
        self.comparison.compare(case, &mut client, expect);
    }

    /// Requires that the server rejects a write with `error`, and that the probe fails with `code`.
    fn assert_rejects_writes(&self, address: &str, error: &str, code: &str) {
        let output = self.client(address, &["SET", "foo", "1"]).output().expect("redis-cli runs");
        assert!(format!("{output:?}").contains(error), "{output:?}");
        assert_probe(address, &[], 1, &[code]);
    }
}

fn address(login: &str, server: &Server) -> String {
    format!("redis://{login}127.0.0.1:{}", server.port)
}

#[track_caller]
fn assert_probe(address: &str, probe_arguments: &[&str], code: i32, phrases: &[&str]) {
    let output = Case { probe_arguments, ..Case::new("", address) }.probe();
    let has_phrases = phrases.iter().all(|phrase| output.stdout.contains(phrase));
    assert!(
        output.code == Some(code) && has_phrases,
        "expected {code}, {phrases:?}\n{}",
        output.transcript()
    );
    assert!(!output.stdout.contains(PASSWORD), "{}", output.transcript());
}

fn wait_for_probe(address: &str, code: i32) {
    poll(|| Case::new("", address).probe(), |output| output.code == Some(code));
}

#[test]
#[ignore = "needs real servers"]
fn a_reply_with_too_many_items_is_refused() {
    let Some(redis) = Redis::find() else { return };
    let server = redis.start("");
    let address = address("", &server);
    redis.run(&address, &["EVAL", "for item = 0, 100000 do redis.call('RPUSH', 'list', item) end", "0"]);
    assert_probe(&address, &["--query", "LRANGE list 0 -1"], 1, &["more than 100000 items"]);
    assert_probe(&address, &["--query", "LRANGE list 0 999"], 0, &[]);
}

#[test]
#[ignore = "needs real servers"]
fn logins_and_queries_agree_with_redis_cli() {
    let Some(mut redis) = Redis::find() else { return };
    let server = redis.start(&format!(
        "requirepass {PASSWORD}\nuser reader on >{PASSWORD} ~shop:* +@read\nuser off off >{PASSWORD} ~* +@all\n\
         user open on nopass ~* +@all\nuser odd on >p@ss/w:rd ~* +@all\nuser watcher on >{PASSWORD} +info +ping"
    ));
    let user = |name: &str| address(&format!("{name}:{PASSWORD}@"), &server);
    let admin = user("default");
    let reader = user("reader");
    for (name, address, query, expect) in [
        ("only a password", address(&format!("{PASSWORD}@"), &server), "PING", BothConnect),
        ("only a wrong password", address("wrong-horse@", &server), "PING", BothFail),
        ("no password", address("", &server), "PING", BothFail),
        ("the default user", admin.clone(), "INFO server", BothConnect),
        ("a database", format!("{admin}/3"), "DBSIZE", BothConnect),
        ("an ACL user", reader.clone(), "GET shop:cart", BothConnect),
        ("a key that the ACL denies", reader.clone(), "GET cart", BothFail),
        ("a command that the ACL denies", reader.clone(), "ROLE", BothFail),
        ("an ACL user's wrong password", address("reader:wrong-horse@", &server), "GET shop:cart", BothFail),
        ("a disabled user", user("off"), "PING", BothFail),
        ("a user without a password", address("open:@", &server), "PING", BothConnect),
        ("an encoded password", address("odd:p%40ss%2Fw%3Ard@", &server), "ROLE", BothConnect),
        ("a setting", admin.clone(), "CONFIG GET maxmemory", BothConnect),
        ("a write", admin.clone(), "SET cart 1", OnlyClientConnects("sends only read-only commands")),
        ("no such database", format!("{admin}/99"), "PING", OnlyClientConnects("failed `AUTH` or `SELECT`")),
    ] {
        redis.compare(name, &address, query, expect);
    }
    let plain = address("", &server);
    let mut client = redis.client(&address("", &server), &["PING"]);
    let case = Case { environment: &[("REDISCLI_AUTH", PASSWORD)], ..Case::new("REDISCLI_AUTH", &plain) };
    redis.comparison.compare(case, &mut client, BothConnect);

    assert_probe(&user(""), &[], 0, &[]);
    assert_probe(&reader, &[], 0, &["ACL SETUSER reader +ping", "ACL SETUSER reader +info"]);
    assert_probe(&user("watcher"), &[], 0, &["connections available"]);
    assert_probe(&reader, &["--query", "BITCOUNT shop:cart"], 3, &["+command|info"]);
    assert_probe(&admin, &["--query", "BITCOUNT shop:cart", "--expect", "0"], 0, &[]);
    redis.run(&admin, &["SET", "a b", "spaced"]);
    assert_probe(&admin, &["--query", "GET \"a b\"", "--expect", "spaced"], 0, &[]);
    assert_probe(&admin, &["--query", "GET 'a b"], 1, &["unclosed quote"]);
    assert_probe(&admin, &["--query", "CONFIG SET maxmemory 1"], 1, &["not a read-only command"]);
    redis.run(&admin, &["CONFIG", "SET", "masterauth", "other-secret"]);
    assert_probe(&admin, &["--query", "CONFIG GET masterauth"], 0, &["masterauth", "*****"]);

    let renamed = redis.start(&format!(
        "requirepass {PASSWORD}\nrename-command COMMAND \"\"\nrename-command PING \"\"\nrename-command INFO \"\""
    ));
    let login = address(&format!("{PASSWORD}@"), &renamed);
    redis.compare("disabled commands", &login, "GET cart", BothConnect);
    redis.compare("disabled commands, no password", &address("", &renamed), "GET cart", BothFail);
    assert_probe(&login, &[], 0, &["the command PING", "the command INFO"]);
    assert_probe(&address("", &renamed), &[], 1, &["NOAUTH"]);
    assert_probe(&login, &["--query", "DEL cart"], 3, &["DEL was not sent"]);
    let renamed = redis.start("rename-command CONFIG SETTINGS\nrename-command FLUSHALL GETALL");
    redis.compare("a renamed command", &address("", &renamed), "SETTINGS GET maxmemory", BothConnect);
    assert_probe(&address("", &renamed), &["--query", "GETALL"], 1, &["not a read-only command"]);
    redis.comparison.finish(19);
}

#[test]
#[ignore = "needs real servers"]
fn a_redis_that_rejects_writes_fails() {
    let Some(redis) = Redis::find() else { return };
    let server =
        redis.start(&format!("repl-diskless-sync-delay 0\nuser app on >{PASSWORD} ~* +@all -config"));
    let master = address("", &server);
    let app = address(&format!("app:{PASSWORD}@"), &server);
    let set = |name: &str, value: &str| redis.run(&master, &["CONFIG", "SET", name, value]);

    set("min-replicas-to-write", "1");
    redis.assert_rejects_writes(&master, "NOREPLICAS", "SERVER_REPLICATION");
    redis.assert_rejects_writes(&app, "NOREPLICAS", "SERVER_REPLICATION");
    let replica = redis.start(&format!("replicaof 127.0.0.1 {}\nmin-replicas-to-write 1", server.port));
    wait_for_probe(&master, 0);
    wait_for_probe(&address("", &replica), 0);
    assert_probe(&app, &[], 0, &["ACL SETUSER app +config|get"]);
    set("min-replicas-to-write", "2");
    redis.assert_rejects_writes(&master, "NOREPLICAS", "SERVER_REPLICATION");
    set("min-replicas-to-write", "0");
    drop(replica);

    // This policy can evict only keys that expire.
    redis.run(&master, &["SETRANGE", "large", "8000000", "x"]);
    set("maxmemory", "6mb");
    for policy in ["noeviction", "volatile-lru"] {
        set("maxmemory-policy", policy);
        redis.assert_rejects_writes(&master, "OOM", "SERVER_MEMORY");
    }
    set("maxmemory-policy", "allkeys-lru");
    wait_for_probe(&master, 0);

    // A directory in the place of the snapshot makes the save fail.
    std::fs::create_dir(redis.directory.path().join(format!("{}.rdb", server.port))).expect("a directory");
    set("save", "3600 1");
    redis.run(&master, &["BGSAVE"]);
    wait_for_probe(&master, 1);
    redis.assert_rejects_writes(&master, "MISCONF", "SERVER_DISK");
}

#[test]
#[ignore = "needs real servers"]
fn a_sentinel_is_as_healthy_as_its_master() {
    let Some(mut redis) = Redis::find() else { return };
    let master = redis.start("");
    let sentinel = redis.start(&format!(
        "requirepass {PASSWORD}\nsentinel monitor main 127.0.0.1 {} 1\nsentinel down-after-milliseconds main 2000",
        master.port
    ));
    let login = address(&format!("{PASSWORD}@"), &sentinel);
    redis.compare("Sentinel", &login, "SENTINEL get-master-addr-by-name main", BothConnect);
    redis.compare("Sentinel, no password", &address("", &sentinel), "PING", BothFail);
    redis.compare("Sentinel, a key", &login, "GET cart", BothFail);
    wait_for_probe(&login, 0);
    assert_probe(&login, &["--query", "SENTINEL FAILOVER main"], 1, &["not a read-only command"]);
    assert_probe(&format!("{login}?replicas=1"), &[], 1, &["0 connected replicas"]);
    let _replica = redis.start(&format!("replicaof 127.0.0.1 {}\nreplica-priority 0", master.port));
    wait_for_probe(&format!("{login}?replicas=1"), 0);
    redis.run(&login, &["SENTINEL", "SET", "main", "quorum", "2"]);
    assert_probe(&login, &[], 1, &["NOQUORUM"]);
    redis.run(&login, &["SENTINEL", "SET", "main", "quorum", "1"]);
    master.kill();
    wait_for_probe(&login, 1);
    assert_probe(&login, &[], 1, &["SERVER_REPLICATION", "is down"]);
    redis.compare("Sentinel, master down", &login, "PING", BothConnect);
    redis.comparison.finish(4);
}

/// The nodes share a certificate for `localhost`, announce IP addresses, and require client certificates.
#[test]
#[ignore = "needs real servers"]
fn a_cluster_with_tls_agrees_with_redis_cli() {
    let Some(mut redis) = Redis::find() else { return };
    let text = |path: &Path| path.display().to_string();
    let [own, other] = ["localhost", "other"].map(|name| {
        let issued = issue(redis.directory.path(), name, 90);
        [text(&issued.authority), text(&issued.certificate), text(&issued.key)]
    });
    let [ca, certificate, key] = &own;
    let buses = [free_port(), free_port()];
    let [first, second] = buses.map(|bus| {
        redis.start(&format!(
            "port 0\ntls-port PORT\ntls-cluster yes\ntls-ca-cert-file {ca}\ntls-cert-file {certificate}\ntls-key-file {key}\n\
             cluster-enabled yes\ncluster-port {bus}\ncluster-config-file PORT.nodes\ncluster-require-full-coverage no\n\
             requirepass {PASSWORD}"
        ))
    });
    let with = |redis: &mut Redis, server: &Server, files: &[&String]| {
        let flags = ["--cacert", "--cert", "--key"].into_iter().zip(files);
        redis.tls = flags.flat_map(|(flag, file)| [flag.to_owned(), (*file).clone()]).collect();
        let options = ["sslrootcert", "sslcert", "sslkey"].into_iter().zip(files);
        let options: Vec<String> = options.map(|(name, file)| format!("{name}={file}")).collect();
        format!("rediss://{PASSWORD}@localhost:{}?{}", server.port, options.join("&"))
    };
    for (name, files) in [
        ("no client certificate", &[ca][..]),
        ("a client certificate from another CA", &[ca, &other[1], &other[2]]),
        ("another CA", &[&other[0], certificate, key]),
    ] {
        let address = with(&mut redis, &first, files);
        redis.compare(name, &address, "PING", BothFail);
    }
    let [one, two] = [&first, &second].map(|server| with(&mut redis, server, &[ca, certificate, key]));
    redis.compare("a client certificate", &one, "PING", BothConnect);
    let by_address = one.replace("@localhost", "@127.0.0.1");
    redis.compare("another name", &by_address, "PING", OnlyClientConnects("verifies the host name"));

    // The key `bar` is in slot 5061, and `foo` in slot 12182.
    redis.run(&one, &["CLUSTER", "ADDSLOTSRANGE", "0", "8000"]);
    redis.run(&one, &["CLUSTER", "MEET", "127.0.0.1", &second.port.to_string(), &buses[1].to_string()]);
    poll(|| redis.run(&one, &["CLUSTER", "INFO"]), |info| info.contains("cluster_state:ok"));
    assert_probe(&one, &[], 1, &["SERVER_MEMBERS", "8001 assigned"]);
    redis.compare("an unassigned slot", &one, "GET foo", BothFail);
    redis.run(&two, &["CLUSTER", "ADDSLOTSRANGE", "8001", "16383"]);
    wait_for_probe(&one, 0);
    wait_for_probe(&two, 0);
    assert_probe(&format!("{by_address}&ssl_cert_reqs=CERT_NONE"), &[], 0, &[]);
    assert_probe(&format!("{by_address}&ssl_cert_reqs=required"), &[], 1, &["SERVER_CERTIFICATE"]);
    redis.run(&two, &["SET", "foo", "moved"]);
    redis.compare("a key on this node", &one, "GET bar", BothConnect);
    redis.compare("MOVED", &one, "GET foo", BothConnect);
    redis.compare("keys in two slots", &one, "MGET foo bar", BothFail);
    assert_probe(&one, &["--query", "GET foo", "--expect", "moved"], 0, &[]);

    let [one_id, two_id] = [&one, &two].map(|node| redis.run(node, &["CLUSTER", "MYID"]));
    redis.run(&two, &["CLUSTER", "SETSLOT", "5061", "IMPORTING", &one_id]);
    redis.run(&one, &["CLUSTER", "SETSLOT", "5061", "MIGRATING", &two_id]);
    redis.run(&one, &["SET", "bar", "asked"]);
    redis.compare("ASK", &one, "GET bar", BothConnect);
    assert_probe(&two, &["--query", "GET bar", "--expect", "asked"], 0, &[]);
    second.kill();
    assert_probe(&one, &["--query", "GET foo"], 1, &["cannot follow the redirection"]);
    redis.comparison.finish(10);
}
