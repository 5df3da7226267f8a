//! The Kafka probe beside kcat. For SCRAM, the client is Kafka's own, because the broker rejects the SCRAM login of Debian 12's kcat.

use super::Expect::{BothConnect, BothFail};
use super::{Case, Comparison};
use crate::common::probe::{PASSWORD, ProbeLog};
use crate::external::servers::{Kafka, directory, issue};
use crate::external::tools::debian_program;
use std::process::Command;

/// Unsigned JWTs that expire in 2100: with the claim `"sub": "app"`, and without a subject.
const TOKEN: &str = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhcHAiLCJleHAiOjQxMDI0NDQ4MDB9.";
const TOKEN_WITHOUT_SUBJECT: &str = "eyJhbGciOiJub25lIn0.eyJleHAiOjQxMDI0NDQ4MDB9.";

#[test]
#[ignore = "needs real servers"]
fn the_kafka_probe_connects_where_real_clients_do() {
    let (kafka, kcat) = match Kafka::find().and_then(|kafka| Ok((kafka, debian_program(&["kcat"])?))) {
        Ok(found) => found,
        Err(missing) => return missing.skip(),
    };
    let directory = directory();
    let own = issue(directory.path(), "127.0.0.1", 300);
    let other = issue(directory.path(), "app", 300);
    let (_broker, ports) = kafka.secured_broker(directory.path(), &own);
    let address = |login: &str, listener: &str, options: &str| {
        format!("kafka://{login}127.0.0.1:{}?{options}", ports[listener])
    };
    let good = &*format!("app:{PASSWORD}@");
    testkit::poll(|| Case::new("ready", &address(good, "all", "")).probe().code, |code| *code == Some(0));

    // Spaces separate the settings of kcat, so a tab stands for a space in a value.
    let sasl = |mechanism: &str, password: &str| {
        format!(
            "security.protocol=SASL_PLAINTEXT sasl.mechanism={mechanism} sasl.username=app sasl.password={password}"
        )
    };
    let [plain, sha256, sha512] =
        ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"].map(|name| sasl(name, PASSWORD));
    let oauth = |claims: &str| {
        format!(
            "security.protocol=SASL_PLAINTEXT sasl.mechanism=OAUTHBEARER enable.sasl.oauthbearer.unsecure.jwt=true sasl.oauthbearer.config={claims}"
        )
    };
    let token = &*format!(":{TOKEN}@");
    let bad_token = &*format!(":{TOKEN_WITHOUT_SUBJECT}@");
    let [authority, other_authority, certificate, key] =
        [&own.authority, &other.authority, &own.certificate, &own.key].map(|path| path.display());
    let trusting = (format!("tls=true&sslrootcert={authority}"), format!("ssl.ca.location={authority}"));
    let distrusting =
        (format!("tls=true&sslrootcert={other_authority}"), format!("ssl.ca.location={other_authority}"));
    let identified = (
        format!("{}&sslcert={certificate}&sslkey={key}", trusting.0),
        format!("{} ssl.certificate.location={certificate} ssl.key.location={key}", trusting.1),
    );
    let over_tls = |trust: &str| format!("{plain} security.protocol=SASL_SSL {trust}");
    let mutual = |files: &str| format!("security.protocol=SSL {files}");
    let wrong = "app:wrong-horse@";
    // The last column is a part of the probe's error, if both must fail.
    let cases: [(&str, &str, &str, &str, &str, &str); 17] = [
        ("no login", "", "open", "", "", ""),
        ("PLAIN in lower case", good, "all", "sasl=plain", &plain, ""),
        ("negotiated PLAIN", good, "plain", "", &plain, ""),
        ("OAUTHBEARER", token, "all", "sasl=oauthbearer", &oauth("principal=app"), ""),
        ("a token without a mechanism", token, "token", "", &oauth("principal=app"), ""),
        ("SASL over TLS", good, "tls", &trusting.0, &over_tls(&trusting.1), ""),
        ("client certificate", "", "mutual", &identified.0, &mutual(&identified.1), ""),
        ("wrong PLAIN password", wrong, "plain", "", &sasl("PLAIN", "wrong"), "rejected the PLAIN login"),
        (
            "invalid token",
            bad_token,
            "token",
            "",
            &oauth("principalClaimName=x\tprincipal=app"),
            "invalid_token",
        ),
        ("mechanism not offered", good, "plain", "sasl=SCRAM-SHA-256", &sha256, "it offers PLAIN"),
        ("a password is no token", good, "token", "", &plain, "it offers OAUTHBEARER"),
        ("missing login", "", "all", "", "", "may require SASL"),
        ("missing password", "app@", "all", "sasl=plain", &sasl("PLAIN", ""), "use --password"),
        ("listener without SASL", good, "open", "", &sha512, "does not use SASL"),
        ("missing TLS", good, "tls", "", &plain, "tls=true"),
        ("unknown CA", good, "tls", &distrusting.0, &over_tls(&distrusting.1), "SERVER_CERTIFICATE"),
        ("missing client certificate", "", "mutual", &trusting.0, &mutual(&trusting.1), "certificate"),
    ];
    let mut comparison = Comparison::default();
    for (name, login, listener, options, settings, error) in cases {
        let mut client = Command::new(&kcat);
        // After a failure, kcat retries until this timeout.
        let (expect, seconds) = if error.is_empty() { (BothConnect, "30") } else { (BothFail, "1") };
        client.env_clear().args(["-L", "-m", seconds, "-b", &format!("127.0.0.1:{}", ports[listener])]);
        for setting in settings.split(' ').filter(|setting| !setting.is_empty()) {
            client.args(["-X", &setting.replace('\t', " ")]);
        }
        comparison.compare(Case::new(name, &address(login, listener, options)), &mut client, expect);
        let report = &comparison.last_report;
        assert!(report.contains(error), "{name}: {report}");
        assert!(["horse", "eyJ", "0 brokers"].iter().all(|text| !report.contains(text)), "{name}: {report}");
    }
    for (name, password, listener, options, mechanism, expect) in [
        ("SCRAM-SHA-256", PASSWORD, "all", "sasl.mechanism=SCRAM-SHA-256", "SCRAM-SHA-256", BothConnect),
        ("SCRAM-SHA-512", PASSWORD, "all", "sasl_mechanism=scram-sha-512", "SCRAM-SHA-512", BothConnect),
        ("negotiated SCRAM-SHA-256", PASSWORD, "sha256", "", "SCRAM-SHA-256", BothConnect),
        ("wrong SCRAM password", "wrong-horse", "all", "", "SCRAM-SHA-512", BothFail),
    ] {
        let mut client = kafka.scram_client(directory.path(), ports[listener], mechanism, password);
        let address = address(&format!("app:{password}@"), listener, options);
        comparison.compare(Case::new(name, &address), &mut client, expect);
    }
    comparison.finish(21);

    let log = ProbeLog::new();
    let run = |user: &str, query: &str| {
        log.cli.run(["probe", &address(user, "plain", ""), "--password", "env:GOOD", "--query", query])
    };
    assert!(run("narrow@", "").exits(0).contains("ACL Describe on Topic *"));
    assert!(!run("app@", "").exits(0).contains("ACL"));
    assert!(run("narrow@", "orders").exits(1).contains("it needs the ACL Describe"));
    assert!(run("app@", "orders").exits(1).contains("topic \"orders\" not found"));
    assert!(run("app@", "").exits(0).contains("1 broker, 0 partitions"), "the probe created a topic");
}
