//! The probe beside the NATS client for Python, with each kind of credentials and with restricted users.

use super::Expect::{BothConnect, BothFail};
use super::{Case, Comparison, Expect};
use crate::common::probe::PASSWORD;
use crate::external::servers::{self, Server, directory, issue};
use crate::external::tools::python_with;
use base64ct::{Base64UrlUnpadded, Encoding};
use nkeys::KeyPair;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use testkit::Unavailable;

/// Connects to a URL. Its options name the files of the credentials and certificates.
const CLIENT: &str = "
import asyncio, nats, ssl, sys, urllib.parse
url, _, query = sys.argv[1].partition('?')
options, tls = dict(urllib.parse.parse_qsl(query)), None
if 'sslrootcert' in options:
    tls = ssl.create_default_context(cafile=options['sslrootcert'])
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
if 'sslcert' in options:
    tls.load_cert_chain(options['sslcert'], options['sslkey'])
async def fail(error):
    sys.exit(repr(error))
async def main():
    client = await nats.connect(url, allow_reconnect=False, error_cb=fail, tls=tls, connect_timeout=60,
                                user_credentials=options.get('creds'), nkeys_seed=options.get('nkey'))
    await client.flush()
asyncio.run(main())
";

/// Returns a JWT in the format of <https://github.com/nats-io/jwt>.
fn token(issuer: &KeyPair, subject: &KeyPair, mut claims: Value) -> String {
    claims["version"] = 2.into();
    let claims = json!({"iss": issuer.public_key(), "sub": subject.public_key(), "iat": 1, "nats": claims});
    let parts = [json!({"typ": "JWT", "alg": "ed25519-nkey"}), claims];
    let signed = parts.map(|part| Base64UrlUnpadded::encode_string(part.to_string().as_bytes())).join(".");
    let signature = issuer.sign(signed.as_bytes()).expect("it has a seed");
    format!("{signed}.{}", Base64UrlUnpadded::encode_string(&signature))
}

fn seed(key: &KeyPair) -> String {
    key.seed().expect("it has a seed")
}

/// Starts a server with an operator, and writes a `.creds` file for each of its users.
fn start_with_operator(directory: &Path) -> Result<Server, Unavailable> {
    let operator = KeyPair::new_operator();
    let [system, streams, core, unknown] = [(); 4].map(|()| KeyPair::new_account());
    let accounts = [(&system, 0), (&streams, 1 << 20), (&core, 0)].map(|(account, storage)| {
        let limits = json!({"subs": -1, "data": -1, "payload": -1, "conn": -1, "imports": -1, "disk_storage": storage});
        let token = token(&operator, account, json!({"type": "account", "limits": limits}));
        format!("{}: {token:?}", account.public_key())
    });
    for (name, account, publish, subscribe) in [
        ("app", &streams, ">", ">"),
        ("publisher", &streams, "orders.>", ">"),
        ("private", &streams, ">", "_INBOX_private.>"),
        ("system", &system, ">", ">"),
        ("core", &core, ">", ">"),
        ("unknown", &unknown, ">", ">"),
        ("stolen", &streams, ">", ">"),
    ] {
        let user = KeyPair::new_user();
        let claims = json!({
            "type": "user", "subs": -1, "data": -1, "payload": -1, "pub": {"allow": [publish]}, "sub": {"allow": [subscribe]},
        });
        let token = token(account, &user, claims);
        let seed = seed(&if name == "stolen" { KeyPair::new_user() } else { user });
        let block = |label, text| format!("-----BEGIN {label}-----\n{text}\n------END {label}------\n\n");
        let text = block("NATS USER JWT", token) + &block("USER NKEY SEED", seed);
        std::fs::write(directory.join(name), text).expect("the directory is writable");
    }
    let settings = format!(
        "operator: {:?}\nsystem_account: {}\nresolver: MEMORY\nresolver_preload {{ {} }}\n\
         jetstream {{ store_dir: \"streams\", max_file_store: 1G }}",
        token(&operator, &operator, json!({"type": "operator"})),
        system.public_key(),
        accounts.join(", ")
    );
    servers::nats(directory, &settings)
}

#[test]
#[ignore = "needs real servers"]
fn nats_agrees_with_its_client() {
    compare_with_client(directory().path()).unwrap_or_else(Unavailable::skip);
}

fn compare_with_client(directory: &Path) -> Result<(), Unavailable> {
    let python = python_with("nats-py", &["nats-py==2.16.0", "nkeys==0.2.1"])?;
    let expand = |server: &Server, address: &str| {
        let address =
            address.replace("$HOST", &format!("localhost:{}", server.port)).replace("$PW", PASSWORD);
        address.replace("$DIR", &directory.display().to_string())
    };
    let mut comparison = Comparison::default();
    let mut compare = |server: &Server, cases: &[(&str, Expect)]| {
        for (name, expect) in cases {
            let address = expand(server, name);
            let mut client = Command::new(&python);
            comparison.compare(Case::new(name, &address), client.args(["-c", CLIENT, &address]), *expect);
        }
    };
    // `password` is passed as it would be from a Secret.
    let assert_reports = |server: &Server, address: &str, password: &str, exit_code, text: &str| {
        let address = expand(server, address);
        let environment = &[("SECRET", password)];
        let probe_arguments: &[&str] = if password.is_empty() { &[] } else { &["--password", "env:SECRET"] };
        let ran = Case { environment, probe_arguments, ..Case::new("", &address) }.probe();
        assert!(ran.code == Some(exit_code) && ran.stdout.contains(text), "{address}: {}", ran.transcript());
        assert!(!ran.transcript().contains("eyJ"), "{}", ran.transcript());
    };

    let server = start_with_operator(directory)?;
    compare(
        &server,
        &[
            ("nats://$HOST?creds=$DIR/app", BothConnect),
            ("nats://$HOST?creds=$DIR/publisher", BothConnect),
            ("nats://$HOST?creds=$DIR/unknown", BothFail),
            ("nats://$HOST?creds=$DIR/stolen", BothFail),
            ("nats://$HOST", BothFail),
        ],
    );
    for (options, text) in [
        ("app", "JetStream uses 0"),
        ("publisher", "permission to publish to $JS.API.INFO"),
        ("private", "subscribe to _INBOX.>"),
        ("private&inbox_prefix=_INBOX_private", "JetStream uses 0"),
        ("system", "1 of 1 server healthy"),
        ("core", "1 of 1 server healthy"),
    ] {
        assert_reports(&server, &format!("nats://$HOST?creds=$DIR/{options}"), "", 0, text);
    }
    let credentials = std::fs::read_to_string(directory.join("app")).expect("it was written");
    assert_reports(&server, "nats://$HOST", &credentials, 0, "JetStream uses 0");
    assert_reports(&server, "nats://$HOST", &credentials.replace("\nSU", "\nSUX"), 1, "no valid nkey seed");
    assert_reports(&server, "nats://$HOST?inbox_prefix=a%0Ab", &credentials, 3, "cannot contain whitespace");

    let user = KeyPair::new_user();
    for (name, key) in [("user.nk", &user), ("other.nk", &KeyPair::new_user())] {
        std::fs::write(directory.join(name), seed(key)).expect("the directory is writable");
    }
    let users = format!("{{ nkey: {} }}, {{ user: app, password: {PASSWORD} }}", user.public_key());
    let server = servers::nats(directory, &format!("authorization {{ users: [{users}] }}"))?;
    compare(
        &server,
        &[
            ("nats://$HOST?nkey=$DIR/user.nk", BothConnect),
            ("nats://$HOST?nkey=$DIR/other.nk", BothFail),
            ("nats://app:$PW@$HOST", BothConnect),
            ("nats://app:wrong@$HOST", BothFail),
        ],
    );
    assert_reports(&server, "nats://$HOST", &seed(&user), 0, "1 of 1 server healthy");
    assert_reports(&server, "nats://app:$PW@$HOST?tls=true", "", 1, "the server does not support TLS");

    // The files are named after the certificate's name and days.
    drop((issue(directory, "localhost", 90), issue(directory, "client", 90)));
    let tls = "cert_file: \"localhost90.crt\", key_file: \"localhost90.key\", ca_file: \"client90.ca\", verify: true";
    let settings = format!("tls {{ {tls}, timeout: 60 }}\nauthorization {{ token: {PASSWORD} }}");
    let server = servers::nats(directory, &settings)?;
    let identity = "sslcert=$DIR/client90.crt&sslkey=$DIR/client90.key";
    compare(
        &server,
        &[
            (&format!("nats://$PW@$HOST?sslrootcert=$DIR/localhost90.ca&{identity}"), BothConnect),
            (&format!("nats://wrong@$HOST?sslrootcert=$DIR/localhost90.ca&{identity}"), BothFail),
            (&format!("nats://$PW@$HOST?sslrootcert=$DIR/client90.ca&{identity}"), BothFail),
            ("nats://$PW@$HOST?sslrootcert=$DIR/localhost90.ca", BothFail),
        ],
    );
    comparison.finish(13);
    Ok(())
}
