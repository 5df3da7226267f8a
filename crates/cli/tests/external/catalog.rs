//! Runs the catalog's workflows for databases, brokers, object stores and monitoring against the real servers.

use crate::common::probe::PASSWORD;
use crate::external::servers::{self, Kafka, Postgres, directory};
use std::time::Duration;
use testkit::{Cli, RunOutput, Unavailable, free_port, poll};

/// Runs one workflow, which reads its password from a Secret in a simulated cluster.
struct Entry<'a> {
    cli: &'a Cli,
    name: &'a str,
}

impl Entry<'_> {
    /// `config` has `NAME=VALUE` pairs, separated by spaces.
    fn run(&self, config: &str) -> RunOutput {
        let config = config.split(' ').flat_map(|pair| ["--config", pair]);
        let ran =
            self.cli.run(["catalog", "run", self.name, "--kubeconfig=config"].into_iter().chain(config));
        assert!(!ran.transcript().contains("horse"), "a password is shown:\n{}", ran.transcript());
        ran
    }

    /// Repeats the workflow, because a server may still be starting.
    fn passes(&self, config: &str) {
        let run = || {
            let ran = self.run(config);
            (ran.code, ran.transcript())
        };
        poll(run, |(code, _)| *code == Some(0));
    }

    /// Repeats the workflow, because a server may not have noticed its fault yet.
    fn fails(&self, config: &str, cause: &str) {
        let run = || {
            let ran = self.run(config);
            (ran.code, ran.transcript().split_whitespace().collect::<Vec<_>>().join(" "))
        };
        poll(run, |(code, output)| *code == Some(1) && output.contains(cause));
    }
}

fn with_entry(name: &str, test: impl FnOnce(&Entry<'_>) -> Result<(), Unavailable>) {
    let path = std::env::var("PATH").expect("there is a PATH");
    let cli = crate::common::cli().with_env("PATH", &path).with_timeout(Duration::from_secs(600));
    let data = format!("{{password: {PASSWORD}, wrong: wrong-horse}}");
    cli.write(
        "secret.yaml",
        format!("{{apiVersion: v1, kind: Secret, metadata: {{name: login}}, stringData: {data}}}"),
    );
    let mut cluster = cli.spawn(["up", "-f", "secret.yaml", "--listen=127.0.0.1:0", "--kubeconfig=config"]);
    cluster.wait_for_file("config");
    if let Err(missing) = test(&Entry { cli: &cli, name }) {
        missing.skip();
    }
}

#[test]
#[ignore = "needs real servers"]
fn postgresql_must_accept_a_write_and_have_its_replica() {
    with_entry("postgresql", |entry| {
        let postgres = Postgres::find()?;
        let directory = directory();
        let primary = postgres.primary(directory.path(), &[]);
        let replica = postgres.replica(directory.path(), &primary);
        let [of_primary, of_replica] = [primary.port, replica.port]
            .map(|port| format!("address=127.0.0.1:{port} user=app secret=login"));
        entry.passes(&format!("{of_primary} replicas=1"));
        entry.passes(&format!("{of_replica} write=false"));
        entry.fails(&of_replica, "read-only transaction");
        entry.fails(&format!("{of_primary} key=wrong"), "password authentication failed");
        replica.kill();
        entry.fails(&format!("{of_primary} replicas=1"), "expected 1");
        Ok(())
    });
}

/// CloudNativePG stops a deleted primary with a smart shutdown, which waits for all sessions.
#[test]
#[ignore = "needs real servers"]
fn the_writer_of_a_failover_does_not_delay_a_smart_shutdown() {
    with_entry("database-failover", |entry| {
        let postgres = Postgres::find()?;
        let directory = directory();
        let primary = postgres.primary(directory.path(), &["synchronous_standby_names=*"]);
        let replica = postgres.replica(directory.path(), &primary);
        let pid_file = directory.path().join("primary/postmaster.pid").display().to_string();
        let psql = format!("PGPASSWORD={PASSWORD} psql -h 127.0.0.1 -U app -d postgres");
        let wait = |test: &str| format!("for i in $(seq 300); do {test} && exit; sleep 0.2; done; exit 1");
        let steps = serde_json::json!({"apiVersion": "seaworthy.dev/v1alpha1", "kind": "Steps", "steps": [
            {"run": wait(&format!("{psql} -p {} -c '\\dt' | grep -q seaworthy_writes", replica.port))},
            {"run": format!("kill -TERM $(head -1 {pid_file}); {}", wait(&format!("test ! -e {pid_file}")))},
            {"run": format!("{psql} -p {} -c 'select pg_promote()'", replica.port)},
        ]});
        entry.cli.write("steps.json", steps.to_string());
        let hosts = format!("127.0.0.1:{},127.0.0.1:{}", primary.port, replica.port);
        entry.cli.write("url", format!("postgres://app:{PASSWORD}@{hosts}/postgres"));
        entry.cli.run(["steps", "steps.json", "--kubeconfig=config", "--writes-to=file:url"]).exits(0);
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn mysql_must_accept_a_write() {
    with_entry("mysql", |entry| {
        let directory = directory();
        let (server, client) = servers::mysql(directory.path(), &[])?;
        let sql = |sql: &str| {
            let socket = format!("--socket={}", directory.path().join("s").display());
            let run = || {
                let ran = Cli::new(&client).run(["--no-defaults", "--user=root", &socket, "-e", sql]);
                (ran.code, ran.transcript())
            };
            poll(run, |(code, _)| *code == Some(0)).1
        };
        sql(&format!(
            "create database shop; create user app identified by '{PASSWORD}'; grant all on shop.* to app"
        ));
        let config = format!("address=127.0.0.1:{} user=app database=shop secret=login", server.port);
        entry.passes(&config);
        assert!(!sql("show tables from shop").contains("seaworthy"), "the test table is dropped");
        entry.fails(&format!("{config} key=wrong"), "Access denied");
        sql("set global read_only = 1");
        entry.fails(&config, "read-only");
        entry.passes(&format!("{config} write=false"));
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn redis_must_accept_a_write() {
    with_entry("redis", |entry| {
        let directory = directory();
        let master = servers::redis(directory.path(), &["--requirepass", PASSWORD])?;
        let port = master.port.to_string();
        let settings = ["--replicaof", "127.0.0.1", &port, "--masterauth", PASSWORD];
        let replica = servers::redis(directory.path(), &settings)?;
        let config = format!("address=127.0.0.1:{port} secret=login");
        entry.passes(&format!("{config} replicas=1"));
        entry.passes(&format!("address=127.0.0.1:{} write=false", replica.port));
        entry.fails(&format!("address=127.0.0.1:{}", replica.port), "READONLY");
        entry.fails(&format!("{config} key=wrong"), "WRONGPASS");
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn kafka_must_have_enough_replicas_in_sync() {
    with_entry("kafka", |entry| {
        let kafka = Kafka::find()?;
        let directory = directory();
        let mut brokers = kafka.brokers(directory.path(), 2, "");
        let config = format!("address=127.0.0.1:{} brokers=2", brokers[0].port);
        entry.passes(&config);
        kafka.topic(directory.path(), &brokers, "orders", &["--config", "min.insync.replicas=2"]);
        entry.passes(&format!("{config} topic=orders"));
        entry.fails(&format!("{config} topic=other"), "not found");
        entry.passes(&format!("{config} testTopic=orders"));
        entry.fails(&format!("{config} testTopic=other"), "not found");
        kafka.topic(directory.path(), &brokers, "packed", &["--config", "compression.type=zstd"]);
        entry.passes(&format!("{config} testTopic=packed"));
        // The metadata of this topic is healthy, but it rejects every record.
        kafka.topic(directory.path(), &brokers, "tiny", &["--config", "max.message.bytes=10"]);
        entry.fails(&format!("{config} testTopic=tiny"), "MessageTooLarge");
        brokers.remove(1).kill();
        entry.fails(&config, "below min.insync.replicas");
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn rabbitmq_must_deliver_a_message() {
    with_entry("rabbitmq", |entry| {
        let healthy = directory();
        let full = directory();
        let config = |port: u16| format!("address=127.0.0.1:{port} user=app secret=login");
        let (server, management) = servers::rabbitmq(healthy.path(), "")?;
        entry.passes(&format!("{} options=management={management}", config(server.port)));
        entry.fails(&format!("{} key=wrong", config(server.port)), "ACCESS_REFUSED");
        server.kill();
        let (server, _) = servers::rabbitmq(full.path(), "vm_memory_high_watermark.absolute = 1MB")?;
        entry.fails(&config(server.port), "low on memory");
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn minio_must_store_an_object() {
    with_entry("minio", |entry| {
        let directory = directory();
        let server = servers::minio(directory.path())?;
        let config = format!("endpoint=http://127.0.0.1:{} user=app secret=login", server.port);
        entry.passes(&format!("{config} bucket=shop"));
        entry.fails(&format!("{config} bucket=other"), "NoSuchBucket");
        entry.fails(&format!("{config} bucket=shop key=wrong"), "SignatureDoesNotMatch");
        // Without its temporary directory, MinIO still lists objects, but cannot write one.
        let temporary = directory.path().join("data/.minio.sys/tmp");
        poll(|| std::fs::rename(&temporary, directory.path().join("moved")).is_ok(), |is_moved| *is_moved);
        drop(std::fs::write(&temporary, ""));
        entry.fails(&format!("{config} bucket=shop"), "cannot write the test object");
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn prometheus_targets_must_be_up_and_an_alert_must_arrive() {
    with_entry("prometheus", |entry| {
        let directory = directory();
        // nginx saves the body of each notification in a file.
        let locations = "location /hook { client_body_in_file_only on; client_body_temp_path inbox; \
                         proxy_pass http://127.0.0.1:$server_port/ok; } location /ok { return 200; }";
        let receiver = servers::nginx(directory.path(), locations, None)?;
        let alertmanager = servers::alertmanager(directory.path(), receiver.port)?;
        let jobs = [("alertmanager", alertmanager.port), ("gone", free_port())];
        let prometheus = servers::prometheus(directory.path(), alertmanager.port, &jobs)?;
        let config = |alertmanager: u16| {
            format!(
                "prometheus=http://127.0.0.1:{} alertmanager=http://127.0.0.1:{alertmanager}",
                prometheus.port
            )
        };
        let all = config(alertmanager.port);
        entry.fails(&format!("{all} limit=1s"), "gone at 127.0.0.1:");
        entry.fails(&format!("{all} limit=1s job=other"), "Prometheus has no such target");
        entry.passes(&format!("{all} job=alertmanager receiver=team"));
        let is_delivered = || {
            let files = std::fs::read_dir(directory.path().join("inbox")).into_iter().flatten().flatten();
            files
                .filter_map(|file| std::fs::read_to_string(file.path()).ok())
                .any(|body| body.contains("SeaworthyTest"))
        };
        poll(is_delivered, |is_delivered| *is_delivered);
        entry.fails(&format!("{all} job=alertmanager limit=1s receiver=other"), "routes the test alert");
        let inbox = format!("inbox=http://127.0.0.1:{}/ok", receiver.port);
        entry.fails(&format!("{all} job=alertmanager limit=1s {inbox}"), "the receiver gets the test alert");
        let elsewhere = servers::directory();
        let unconnected = servers::alertmanager(elsewhere.path(), receiver.port)?;
        entry.fails(&format!("{} job=alertmanager limit=1s", config(unconnected.port)), "the watchdog alert");
        Ok(())
    });
}
