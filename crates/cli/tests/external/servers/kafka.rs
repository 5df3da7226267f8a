//! A Kafka broker with ACLs, and a listener for each kind of login.

use super::{Certificate, Kafka, Server, run, wait_for};
use crate::common::probe::PASSWORD;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use testkit::free_port;

/// The name, security protocol and SASL mechanisms of each listener.
const LISTENERS: [(&str, &str, &str); 8] = [
    ("controller", "PLAINTEXT", ""),
    ("open", "PLAINTEXT", ""),
    ("all", "SASL_PLAINTEXT", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"),
    ("sha256", "SASL_PLAINTEXT", "PLAIN,SCRAM-SHA-256"),
    ("plain", "SASL_PLAINTEXT", "PLAIN"),
    ("token", "SASL_PLAINTEXT", "OAUTHBEARER"),
    ("tls", "SASL_SSL", "PLAIN"),
    ("mutual", "SSL", ""),
];

impl Kafka {
    /// Starts the broker, and also returns the port of each listener. `app` is a superuser. `narrow` has no ACL, and only a
    /// PLAIN password. OAUTHBEARER accepts unsigned tokens. The broker's certificate is also valid as a client certificate.
    pub fn secured_broker(
        &self,
        directory: &Path,
        certificate: &Certificate,
    ) -> (Server, BTreeMap<&'static str, u16>) {
        let ports = BTreeMap::from(LISTENERS.map(|(name, ..)| (name, free_port())));
        let read = |path: &Path| std::fs::read_to_string(path).expect("the file was written");
        let write = |name: &str, text: String| {
            std::fs::write(directory.join(name), text).expect("the directory is writable")
        };
        write("broker.pem", read(&certificate.key) + &read(&certificate.certificate));

        let listeners =
            LISTENERS.map(|(name, ..)| format!("{}://127.0.0.1:{}", name.to_uppercase(), ports[name]));
        let protocols = LISTENERS.map(|(name, protocol, _)| format!("{}:{protocol}", name.to_uppercase()));
        let mut settings = vec![format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:{}\nlog.dirs=data\n\
             listeners={}\nlistener.security.protocol.map={}\ncontroller.listener.names=CONTROLLER\n\
             inter.broker.listener.name=OPEN\nnum.network.threads=1\nlog.cleaner.enable=false\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS;User:app\n\
             ssl.keystore.type=PEM\nssl.keystore.location=broker.pem\nssl.truststore.type=PEM\nssl.truststore.location={}\n\
             listener.name.mutual.ssl.client.auth=required",
            ports["controller"],
            listeners.join(","),
            protocols.join(","),
            certificate.authority.display()
        )];

        for (name, _, mechanisms) in LISTENERS.into_iter().filter(|(.., mechanisms)| !mechanisms.is_empty()) {
            settings.push(format!("listener.name.{name}.sasl.enabled.mechanisms={mechanisms}"));
            for mechanism in mechanisms.to_lowercase().split(',') {
                let module: &str = match mechanism {
                    "plain" => &format!(
                        "plain.PlainLoginModule required user_app={PASSWORD:?} user_narrow={PASSWORD:?}"
                    ),
                    "oauthbearer" => "oauthbearer.OAuthBearerLoginModule required",
                    _ => "scram.ScramLoginModule required",
                };
                settings.push(format!("listener.name.{name}.{mechanism}.sasl.jaas.config=org.apache.kafka.common.security.{module};"));
            }
        }
        write("broker.properties", settings.join("\n"));

        // SCRAM credentials are stored in the cluster's metadata, so they are added when its storage is formatted.
        let mut format =
            self.java(directory, &["kafka.tools.StorageTool", "format", "-c", "broker.properties"]);
        for bits in [256, 512] {
            format.args(["--add-scram", &format!("SCRAM-SHA-{bits}=[name=app,password={PASSWORD}]")]);
        }
        run(format.args(["-t", "MkU3OEVBNTcwNTJENDM2Qk"]));

        let mut broker = self.java(directory, &["kafka.Kafka", "broker.properties"]);
        let server = Server::start(&mut broker, directory, ports["open"]);
        for port in ports.values() {
            wait_for(*port, || {});
        }
        (server, ports)
    }

    /// Returns Kafka's own client, which logs in as `app` with SCRAM and asks for the broker's API versions.
    pub fn scram_client(&self, directory: &Path, port: u16, mechanism: &str, password: &str) -> Command {
        let settings = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required username=app password={password:?};"
        );
        std::fs::write(directory.join("client.properties"), settings).expect("the directory is writable");
        let mut command = self.java(directory, &["org.apache.kafka.tools.BrokerApiVersionsCommand"]);
        command.args([
            "--bootstrap-server",
            &format!("127.0.0.1:{port}"),
            "--command-config",
            "client.properties",
        ]);
        command
    }

    /// Allows a client without a login only to describe a topic.
    pub fn allow_only_describe(&self, directory: &Path, broker: &Server, topic: &str) {
        let server = format!("127.0.0.1:{}", broker.port);
        let mut command =
            self.java(directory, &["org.apache.kafka.tools.AclCommand", "--bootstrap-server", &server]);
        run(command.args([
            "--add",
            "--allow-principal",
            "User:ANONYMOUS",
            "--operation",
            "Describe",
            "--topic",
            topic,
        ]));
    }
}
