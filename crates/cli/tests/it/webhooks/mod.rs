//! `seaworthy up` calls local admission webhooks as a real API server does.

mod https;

use crate::common::cli;
use base64ct::{Base64, Encoding};
use https::{ApiClient, WebhookServer};
use object::{ObjectExt, Value, json, value, yaml};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use std::time::{Duration, Instant};
use testkit::{Cli, RunningProcess};

const PODS: &str = "/api/v1/namespaces/default/pods";
const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const CONFIGURATIONS: &str = "/apis/admissionregistration.k8s.io/v1";

/// Starts only an API server, as envtest does.
fn up<'a>(cli: &'a Cli, speed: &str) -> (RunningProcess<'a>, ApiClient) {
    let arguments = ["up", "--listen", "127.0.0.1:0", "--kubeconfig", "ship.yaml", "--speed", speed];
    let mut running =
        cli.spawn(arguments.iter().chain(&["--without", "kubelets,scheduler,controllers,provisioner"]));
    let config = yaml::parse(&running.wait_for_file("ship.yaml")).expect("a kubeconfig");
    let cluster = &config["clusters"].items()[0]["cluster"];
    let address = cluster["server"].str().trim_start_matches("https://").parse().expect("an address");
    let authority = Base64::decode_vec(cluster["certificate-authority-data"].str()).expect("base64");
    let token = config["users"].items()[0]["user"]["token"].str();
    (running, ApiClient::new(address, &authority, token))
}

/// Returns a CA certificate, and a certificate and key for loopback signed by it.
fn signed() -> (String, (String, String)) {
    let key = KeyPair::generate().expect("a key");
    let server_key = KeyPair::generate().expect("a key");
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = params.self_signed(&key).expect("signed").pem();
    let issuer = Issuer::from_ca_cert_pem(&authority, key).expect("an issuer");
    let params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).expect("a name");
    (authority, (params.signed_by(&server_key, &issuer).expect("signed").pem(), server_key.serialize_pem()))
}

/// Returns a self-signed certificate and key, like `openssl req -x509`.
fn self_signed() -> (String, String) {
    let key = KeyPair::generate().expect("a key");
    let names = ["127.0.0.1", "hook.default.svc"].map(str::to_owned);
    let mut params = CertificateParams::new(names).expect("good names");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    (params.self_signed(&key).expect("signed").pem(), key.serialize_pem())
}

/// Registers a webhook for the creation of a resource.
fn configure(api: &ApiClient, kind: &str, name: &str, resource: &str, client: Value) {
    configure_with_timeout(api, kind, name, resource, client, 2);
}

fn configure_with_timeout(
    api: &ApiClient,
    kind: &str,
    name: &str,
    resource: &str,
    client: Value,
    seconds: i64,
) {
    let hook = value!({
        "name": format!("{name}.example.io"), "admissionReviewVersions": ["v1"], "sideEffects": "NoneOnDryRun",
        "timeoutSeconds": seconds, "clientConfig": client,
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}],
    });
    let path = format!("{CONFIGURATIONS}/{}webhookconfigurations", kind.to_lowercase());
    let (status, _, answer) =
        api.request("POST", &path, &value!({"metadata": {"name": name}, "webhooks": [hook]}));
    assert_eq!(status, 201, "{answer}");
}

fn client(server: &WebhookServer, path: &str, bundle: &str) -> Value {
    value!({"url": format!("https://{}{path}", server.address), "caBundle": Base64::encode_string(bundle.as_bytes())})
}

/// Returns the AdmissionReview response to a request.
fn review(admission_review: &Value, response: Value) -> (u16, String) {
    let response = response.with(&["uid"], &admission_review["request"]["uid"]);
    let answer =
        value!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response});
    (200, json::to_string(&answer))
}

/// The webhook handler: labels pods with details of the request, rejects pods with a certain label, and fails
/// on other paths.
fn answer(path: &str, admission_review: &Value) -> (u16, String) {
    let object = &admission_review["request"]["object"];
    match path {
        "/mutate?timeout=2s" => {
            let dry_run = admission_review["request"]["dryRun"].bool();
            let patch =
                value!([{"op": "add", "path": "/metadata/labels/seen", "value": format!("dry-{dry_run}")}]);
            let patch = Base64::encode_string(&json::to_vec(&patch));
            review(admission_review, value!({"allowed": true, "patchType": "JSONPatch", "patch": patch}))
        }
        "/validate?timeout=2s" if object.label("forbidden").is_some() => {
            let status = value!({"code": 403, "message": "it is forbidden"});
            review(
                admission_review,
                value!({"allowed": false, "status": status, "warnings": ["read the manual"]}),
            )
        }
        "/validate?timeout=2s" => review(admission_review, value!({"allowed": true})),
        "/slow?timeout=2s" => {
            std::thread::sleep(Duration::from_secs(3));
            review(admission_review, value!({"allowed": true}))
        }
        _ => (500, "out of order\n".to_owned()),
    }
}

fn pod(name: &str, label: &str) -> Value {
    value!({
        "metadata": {"name": name, "labels": {label: "yes"}}, "spec": {"containers": [{"name": "c", "image": "i"}]},
    })
}

#[test]
#[ignore = "slow"]
fn local_webhooks_mutate_and_deny_objects() {
    let (bundle, (certificate, key)) = signed();
    let server = WebhookServer::start((&certificate, &key), answer);
    let cli = cli();
    let (running, api) = up(&cli, "1x");
    configure(&api, "Mutating", "label", "pods", client(&server, "/mutate", &bundle));
    configure(&api, "Validating", "judge", "pods", client(&server, "/validate", &bundle));

    let (status, _, created) = api.request("POST", PODS, &pod("good", "plain"));
    assert_eq!((status, created.label("seen")), (201, Some("dry-false")), "{created}");
    let (status, warnings, refused) = api.request("POST", PODS, &pod("bad", "forbidden"));
    let message = "admission webhook \"judge.example.io\" denied the request: it is forbidden";
    assert_eq!((status, refused["message"].str()), (403, message));
    assert_eq!(warnings, ["299 - \"read the manual\""]);
    let (status, _, tried) = api.request("POST", &format!("{PODS}?dryRun=All"), &pod("tried", "plain"));
    assert_eq!((status, tried.label("seen")), (201, Some("dry-true")), "{tried}");
    assert_eq!(api.request("GET", &format!("{PODS}/tried"), &Value::Null).0, 404);

    let address = server.address;
    server.stop();
    let (status, _, refused) = api.request("POST", PODS, &pod("late", "plain"));
    let message = format!(
        "Internal error occurred: failed calling webhook \"label.example.io\": failed to call webhook: Post \
         \"https://{address}/mutate?timeout=2s\": dial tcp {address}: connect: connection refused"
    );
    assert_eq!((status, refused["message"].str()), (500, &*message));
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn a_webhook_service_can_point_outside_the_cluster() {
    let (certificate, key) = self_signed();
    let server = WebhookServer::start((&certificate, &key), answer);
    let cli = cli();
    let (running, api) = up(&cli, "1x");
    let service =
        value!({"metadata": {"name": "hook"}, "spec": {"type": "ExternalName", "externalName": "localhost"}});
    assert_eq!(api.request("POST", "/api/v1/namespaces/default/services", &service).0, 201);
    let port = i64::from(server.address.port());
    let service = value!({"namespace": "default", "name": "hook", "port": port, "path": "/validate"});
    let client = value!({"service": service, "caBundle": Base64::encode_string(certificate.as_bytes())});
    configure(&api, "Validating", "judge", "pods", client);
    let (status, _, refused) = api.request("POST", PODS, &pod("bad", "forbidden"));
    assert_eq!(status, 403, "{refused}");
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn webhook_errors_match_those_of_the_real_api_server() {
    let (certificate, key) = self_signed();
    let server = WebhookServer::start((&certificate, &key), answer);
    let cli = cli();
    let (running, api) = up(&cli, "1x");
    let url = |path: &str| format!("Post \"https://{}{path}?timeout=2s\": ", server.address);
    let unknown = "tls: failed to verify certificate: x509: certificate signed by unknown authority";
    let cases = [
        (
            "broken",
            &certificate,
            "an error on the server (\"out of order\") has prevented the request from succeeding".to_owned(),
        ),
        ("stranger", &signed().0, url("/stranger") + unknown),
        ("slow", &certificate, url("/slow") + "context deadline exceeded"),
    ];
    for (name, bundle, expected) in cases {
        configure(&api, "Validating", name, "configmaps", client(&server, &format!("/{name}"), bundle));
        let (status, _, refused) = api.request("POST", MAPS, &value!({"metadata": {"name": name}}));
        let message = format!(
            "Internal error occurred: failed calling webhook \"{name}.example.io\": failed to call webhook: {expected}"
        );
        assert_eq!((status, refused["message"].str()), (500, &*message));
        let path = format!("{CONFIGURATIONS}/validatingwebhookconfigurations/{name}");
        assert_eq!(api.request("DELETE", &path, &Value::Null).0, 200);
    }
    running.terminate().exits(0);
}

#[test]
#[ignore = "slow"]
fn simulated_time_pauses_during_a_webhook_call() {
    for speed in ["max", "step"] {
        let cli = cli();
        let (running, api) = up(&cli, speed);
        let (certificate, key) = self_signed();
        let webhook_api = api.clone();
        let server = WebhookServer::start((&certificate, &key), move |_, request| {
            // A real webhook may query the cluster and be slow to respond.
            let (status, ..) = webhook_api.request("GET", "/api/v1/namespaces/default", &Value::Null);
            std::thread::sleep(Duration::from_millis(300));
            review(request, value!({"allowed": status == 200}))
        });
        configure_with_timeout(
            &api,
            "Validating",
            "judge",
            "configmaps",
            client(&server, "/", &certificate),
            30,
        );
        let began = Instant::now();
        let (status, _, created) = api.request("POST", MAPS, &value!({"metadata": {"name": "m"}}));
        assert_eq!(status, 201, "{speed}: {created}");
        assert!(began.elapsed() < Duration::from_secs(30), "{speed}: the answer waited for the timeout");
        running.terminate().exits(0);
    }
}
