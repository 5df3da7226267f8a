//! How each kind of server is started.

use super::{Certificate, Server, run, wait_for};
use crate::common::probe::PASSWORD;
use crate::external::tools::{
    debian_program, install_once, is_root, missing_debian_package, python_with, run_tool,
};
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{Unavailable, free_port, poll};

const KAFKA: &str = "4.1.1";
const PYTHON: [&str; 2] = ["grpcio==1.86.0", "grpcio-health-checking==1.86.0"];

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// PostgreSQL, which refuses to run as root.
pub struct Postgres(PathBuf);

impl Postgres {
    pub fn find() -> Result<Self, Unavailable> {
        let versions =
            std::fs::read_dir("/usr/lib/postgresql").map_err(|_| missing_debian_package("postgresql"))?;
        let newest = versions.flatten().map(|entry| entry.path().join("bin")).max();
        newest.map(Self).ok_or_else(|| missing_debian_package("postgresql"))
    }

    fn command(&self, name: &str) -> Command {
        let program = self.0.join(name);
        if !is_root() {
            return Command::new(program);
        }
        let mut command = Command::new("setpriv");
        command.args(["--reuid=postgres", "--regid=postgres", "--clear-groups"]).arg(program);
        command
    }

    /// Returns psql, without the settings and files of the user who runs the test.
    pub fn psql(&self) -> Command {
        let mut command = Command::new(self.0.join("psql"));
        command.env_clear().env("HOME", "/nonexistent").args(["--no-psqlrc", "--no-password"]);
        command
    }

    /// Starts a primary with the user `app`.
    pub fn primary(&self, directory: &Path, settings: &[&str]) -> Server {
        let secret = directory.join("password");
        std::fs::write(&secret, PASSWORD).expect("the folder can be written");
        let mut init = self.command("initdb");
        init.args(["-N", "-A", "scram-sha-256", "-U", "app", "-D", "primary", "--pwfile"]).arg(secret);
        run(init.current_dir(directory));
        self.serve(directory, "primary", settings)
    }

    /// Starts a streaming replica of a primary.
    pub fn replica(&self, directory: &Path, primary: &Server) -> Server {
        let mut copy = self.command("pg_basebackup");
        let port = primary.port.to_string();
        copy.args(["-h", "127.0.0.1", "-U", "app", "-D", "replica", "-R", "-c", "fast", "-p", &port]);
        run(copy.env("PGPASSWORD", PASSWORD).current_dir(directory));
        self.serve(directory, "replica", &[])
    }

    fn serve(&self, directory: &Path, data: &str, settings: &[&str]) -> Server {
        let port = free_port();
        let sockets = format!("unix_socket_directories={}", text(directory));
        let mut command = self.command("postgres");
        command.args([
            "-D",
            data,
            "-p",
            &port.to_string(),
            "-c",
            &sockets,
            "-c",
            "listen_addresses=127.0.0.1",
        ]);
        for setting in settings.iter().chain(&["fsync=off"]) {
            command.args(["-c", setting]);
        }
        let server = Server::start(&mut command, directory, port);
        // PostgreSQL accepts TCP connections before it accepts logins.
        let is_ready = || {
            let mut ask = self.command("pg_isready");
            ask.args(["-q", "-h", "127.0.0.1", "-p", &port.to_string()]).current_dir("/");
            ask.status().is_ok_and(|status| status.success())
        };
        poll(is_ready, |is_ready| *is_ready);
        server
    }

    /// Runs statements as the user `app`.
    pub fn run(&self, server: &Server, sql: &str) {
        let port = server.port.to_string();
        let mut command = self.command("psql");
        command.args(["-h", "127.0.0.1", "-U", "app", "-d", "postgres", "-p", &port, "-c", sql]);
        run(command.env("PGPASSWORD", PASSWORD).current_dir("/"));
    }

    /// Holds `count` connections open until the result is dropped.
    pub fn hold(&self, directory: &Path, server: &Server, count: usize) -> Vec<Server> {
        let hold = |nth| {
            let held = directory.join(format!("held{count}.{nth}"));
            let port = server.port.to_string();
            let first = format!("\\! touch {}", text(&held));
            let mut command = self.command("psql");
            command.args(["-h", "127.0.0.1", "-U", "app", "-d", "postgres", "-p", &port, "-c", &first]);
            command.args(["-c", "select pg_sleep(600)"]).env("PGPASSWORD", PASSWORD);
            let client = Server::start(&mut command, directory, server.port);
            poll(|| held.exists(), |exists| *exists);
            client
        };
        (0..count).map(hold).collect()
    }
}

/// MariaDB with the user `root`.
pub fn mariadb(directory: &Path, settings: &[&str]) -> Result<Server, Unavailable> {
    let server = debian_program(&["mariadbd"])?;
    let install = debian_program(&["mariadb-install-db"])?;
    let port = free_port();
    let data = directory.join("data");
    let place = format!("--datadir={}", text(&data));
    let first = directory.join("first.sql");
    std::fs::write(&first, format!("alter user root@localhost identified by '{PASSWORD}';"))
        .expect("written");

    // As root, MariaDB needs this option. For any other user, it makes the installer fail in chown.
    let user = is_root().then_some("--user=root");
    run(Command::new(install)
        .args(["--no-defaults", "--auth-root-authentication-method=normal", &place])
        .args(user));

    let mut command = Command::new(server);
    command.args(["--no-defaults", "--bind-address=127.0.0.1", &place]).args(user);
    command.arg(format!("--socket={}", text(&directory.join("s")))).arg(format!("--port={port}"));
    command.arg(format!("--init-file={}", text(&first))).args(settings);
    Ok(Server::start(&mut command, directory, port))
}

pub fn redis(directory: &Path, settings: &[&str]) -> Result<Server, Unavailable> {
    let port = free_port();
    let mut command = Command::new(debian_program(&["redis-server", "valkey-server"])?);
    command.args(["--bind", "127.0.0.1", "--save", "", "--port", &port.to_string()]).args(settings);
    Ok(Server::start(&mut command, directory, port))
}

/// Starts RabbitMQ, and also returns the port of its management API.
pub fn rabbitmq(directory: &Path, settings: &str) -> Result<(Server, u16), Unavailable> {
    debian_program(&["rabbitmq-server"])?;
    let scripts =
        std::fs::read_dir("/usr/lib/rabbitmq/lib").map_err(|_| missing_debian_package("rabbitmq-server"))?;
    let scripts =
        scripts.flatten().map(|entry| entry.path().join("sbin")).max().expect("RabbitMQ has scripts");
    let [port, management, distribution, names] = std::array::from_fn(|_| free_port());
    let config = format!(
        "listeners.tcp.1 = 127.0.0.1:{port}\nmanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {management}\n\
         distribution.listener.interface = 127.0.0.1\ndefault_user = app\ndefault_pass = {PASSWORD}\n{settings}\n"
    );
    let write = |name: &str, content: &str| {
        let path = directory.join(name);
        std::fs::write(&path, content).expect("the folder can be written");
        text(&path)
    };
    let plugins = write("plugins", "[rabbitmq_management].");
    let mut command = Command::new(scripts.join("rabbitmq-server"));
    command
        .env("HOME", directory)
        .env("RABBITMQ_NODENAME", format!("n{port}@localhost"))
        .env("RABBITMQ_CONFIG_FILE", write("rabbitmq.conf", &config))
        .env("RABBITMQ_ENABLED_PLUGINS_FILE", plugins)
        .env("RABBITMQ_MNESIA_BASE", directory.join("db"))
        .env("RABBITMQ_LOG_BASE", directory.join("log"))
        .env("RABBITMQ_DIST_PORT", distribution.to_string())
        .env("ERL_EPMD_ADDRESS", "127.0.0.1")
        .env("ERL_EPMD_PORT", names.to_string());
    let mut server = Server::start(&mut command, directory, port);
    // The Erlang port mapper leaves the process group, so it is stopped separately.
    let mut last = Command::new("epmd");
    last.args(["-port", &names.to_string(), "-kill"]);
    server.last = Some(last);
    wait_for(management, || {});
    Ok((server, management))
}

pub fn nats(directory: &Path, settings: &str) -> Result<Server, Unavailable> {
    let port = free_port();
    let config = directory.join(format!("{port}.conf"));
    std::fs::write(&config, format!("listen: \"127.0.0.1:{port}\"\n{settings}\n")).expect("written");
    let mut command = Command::new(debian_program(&["nats-server"])?);
    Ok(Server::start(command.arg("-c").arg(config), directory, port))
}

/// nginx with some locations, over TLS if it gets a certificate.
pub fn nginx(
    directory: &Path,
    locations: &str,
    certificate: Option<&Certificate>,
) -> Result<Server, Unavailable> {
    let port = free_port();
    let tls = certificate.map_or(String::new(), |certificate| {
        let key = text(&certificate.key);
        let certificate = text(&certificate.certificate);
        format!("ssl_certificate {certificate}; ssl_certificate_key {key};")
    });
    let listen = if certificate.is_some() { "ssl" } else { "" };
    let temporary =
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|name| format!("{name}_temp_path t;"));
    let config = format!(
        "daemon off; pid {port}.pid; error_log stderr; events {{}}\nhttp {{ access_log off; {}\n\
         server {{ listen 127.0.0.1:{port} {listen}; {tls}\n{locations}\n}} }}\n",
        temporary.concat()
    );
    std::fs::write(directory.join(format!("{port}.conf")), config).expect("the folder can be written");
    let mut command = Command::new(debian_program(&["nginx"])?);
    command.arg("-p").arg(directory).args(["-c", &format!("{port}.conf")]);
    Ok(Server::start(&mut command, directory, port))
}

/// The directory with Kafka's jar files.
pub struct Kafka(PathBuf);

impl Kafka {
    pub fn find() -> Result<Self, Unavailable> {
        let artifact = |name: &str| {
            format!(
                "<dependency><groupId>org.apache.kafka</groupId><artifactId>{name}</artifactId><version>{KAFKA}</version></dependency>"
            )
        };
        debian_program(&["java"])?;
        debian_program(&["mvn"])?;
        let directory = install_once(&format!("kafka-{KAFKA}"), |directory| {
            let project = format!(
                "<project><modelVersion>4.0.0</modelVersion><groupId>x</groupId><artifactId>x</artifactId><version>1</version>\
                 <dependencies>{}{}</dependencies></project>",
                artifact("kafka_2.13"),
                artifact("kafka-tools")
            );
            std::fs::write(directory.join("pom.xml"), project).expect("the directory is writable");
            run_tool(
                directory,
                &["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"],
            )
        });
        directory.map(Self)
    }

    pub(super) fn java(&self, directory: &Path, words: &[&str]) -> Command {
        let mut command = Command::new("java");
        command.env("CLASSPATH", self.0.join("libs/*")).current_dir(directory);
        command.args(["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]).args(words);
        command
    }

    /// Starts `count` brokers. The first is also the controller.
    pub fn brokers(&self, directory: &Path, count: usize, settings: &str) -> Vec<Server> {
        let controller = free_port();
        let start = |nth: usize| {
            let port = free_port();
            let name = format!("broker{nth}");
            let (roles, listener) = if nth == 1 {
                ("broker,controller", format!(",CONTROLLER://127.0.0.1:{controller}"))
            } else {
                ("broker", String::new())
            };
            let config = format!(
                "process.roles={roles}\nnode.id={nth}\ncontroller.quorum.voters=1@127.0.0.1:{controller}\n\
                 listeners=PLAINTEXT://127.0.0.1:{port}{listener}\ncontroller.listener.names=CONTROLLER\n\
                 log.dirs={}\noffsets.topic.replication.factor=1\n{}\n",
                text(&directory.join(&name)),
                settings.replace("PORT", &port.to_string())
            );
            let file = format!("{name}.properties");
            std::fs::write(directory.join(&file), config).expect("the folder can be written");
            run(&mut self.java(
                directory,
                &["kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", &file],
            ));
            Server::start(&mut self.java(directory, &["kafka.Kafka", &file]), directory, port)
        };
        (1..=count).map(start).collect()
    }

    /// Creates a topic that is replicated to every broker.
    pub fn topic(&self, directory: &Path, brokers: &[Server], name: &str, settings: &[&str]) {
        let place = format!("127.0.0.1:{}", brokers[0].port);
        let copies = brokers.len().to_string();
        let topic = [
            "org.apache.kafka.tools.TopicCommand",
            "--bootstrap-server",
            &place,
            "--create",
            "--topic",
            name,
        ];
        let words = [&topic[..], &["--partitions", "2", "--replication-factor", &copies], settings].concat();
        run(&mut self.java(directory, &words));
    }
}

/// Starts a gRPC health server that reports `shop.Orders` as serving and `shop.Stock` as not serving.
pub fn grpc(directory: &Path) -> Result<Server, Unavailable> {
    const SCRIPT: &str = "\
import sys, grpc
from concurrent import futures
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
server = grpc.server(futures.ThreadPoolExecutor())
def check(self, request, context):
    if request.service == 'shop.Admin' and ('authorization', 'Bearer correct-horse') not in context.invocation_metadata():
        context.abort(grpc.StatusCode.UNAUTHENTICATED, 'invalid token')
    return health.HealthServicer.Check(self, request, context)
servicer = type('Guarded', (health.HealthServicer,), {'Check': check})()
servicer.set('shop.Admin', health_pb2.HealthCheckResponse.SERVING)
health_pb2_grpc.add_HealthServicer_to_server(servicer, server)
servicer.set('shop.Orders', health_pb2.HealthCheckResponse.SERVING)
servicer.set('shop.Stock', health_pb2.HealthCheckResponse.NOT_SERVING)
server.add_insecure_port('127.0.0.1:' + sys.argv[1])
server.start()
server.wait_for_termination()
";
    let port = free_port();
    let mut command = Command::new(python_with("servers-1", &PYTHON)?);
    Ok(Server::start(command.args(["-c", SCRIPT, &port.to_string()]), directory, port))
}

/// dnsmasq, which knows `db.shop` and nothing else.
pub fn dns(directory: &Path) -> Result<Server, Unavailable> {
    let port = free_port();
    let mut command = Command::new(debian_program(&["dnsmasq"])?);
    command.args([
        "--keep-in-foreground",
        "--no-resolv",
        "--no-hosts",
        "--conf-file=/dev/null",
        "--bind-interfaces",
    ]);
    command.args(["--listen-address=127.0.0.1", "--pid-file", "--user=root", &format!("--port={port}")]);
    command.args(["--local=/shop/", "--host-record=db.shop,10.0.0.7", "--txt-record=db.shop,v=1"]);
    command.args(["--local=/cluster.local/", "--srv-host=_pg._tcp.shop,db.shop,5432"]);
    command.arg("--host-record=db.shop.svc.cluster.local,10.96.0.7");
    command.arg("--host-record=cache.shop.svc.cluster.local,10.96.0.8");
    command.args(["a", "b", "c"].map(|letter| format!("--txt-record=large.shop,{}", letter.repeat(250))));
    Ok(Server::start(&mut command, directory, port))
}
