//! Tests that anonymization removes every injected secret and keeps references valid.

use base64ct::{Base64, Encoding};
use copy::anonymise;
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use object::{ObjectExt, Time, Value, json, value};
use source::Record;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use view::View;

const PEOPLE: [&str; 20] = [
    "anneliese",
    "bartholomew",
    "chiyoko",
    "dietlinde",
    "evangelos",
    "fiorella",
    "gwendolyn",
    "hrothgar",
    "ingeborg",
    "jacinta",
    "kassandra",
    "leopold",
    "mahalia",
    "nikephoros",
    "oksana",
    "philippa",
    "quirin",
    "roswitha",
    "svetlana",
    "thaddaeus",
];
const FIRMS: [&str; 10] = [
    "acme",
    "birkenstab",
    "cloudberry",
    "dornfeld",
    "elbwerft",
    "fjordlicht",
    "granitbank",
    "hafenkontor",
    "isarpost",
    "jurahof",
];

/// Returns 200 strings that must not leak.
fn planted() -> Vec<String> {
    let people = PEOPLE
        .iter()
        .flat_map(|person| FIRMS.iter().take(4).map(move |firm| format!("{person}@{firm}.example")));
    let hosts =
        FIRMS.iter().flat_map(|firm| (0..4).map(move |at| format!("{firm}-vault{at}.corp.{firm}.example")));
    let addresses = (0..30).map(|at| format!("203.0.{}.{}", 100 + at, 7 * at + 3));
    let tokens = (0..30_u64).map(|at| format!("tk{:016x}", (at + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    let numbers = (0..20).map(|at| format!("{} 5500 7{at:03} 44{at:02}", 4111 + 13 * at));
    people.chain(hosts).chain(addresses).chain(tokens).chain(numbers).collect()
}

fn gzip(text: &str) -> String {
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(text.as_bytes()).expect("memory");
    Base64::encode_string(&packed.finish().expect("memory"))
}

/// Puts the secrets into names, labels, settings, commands, messages, encoded and compressed data, and
/// objects of unknown kinds.
fn cluster(planted: &[String]) -> Vec<Value> {
    let plain = |text: &str| text.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let place = |(at, secret): (usize, &String)| {
        let meta = |name: &str| value!({"name": name, "namespace": "shop", "uid": format!("uid-{at}")});
        let name = format!("of-{}", plain(secret));
        let list = yaml_list(secret);

        match at % 10 {
            0 => {
                value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta(&name), "data": {"a": "b"}})
            }
            1 => {
                value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta(&format!("c{at}")), "data": {"settings.yaml": list}})
            }
            2 => {
                value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta(&format!("c{at}")), "binaryData": {"a": gzip(secret)}})
            }
            3 => {
                value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta(&format!("c{at}")), "data": {"a": Base64::encode_string(list.as_bytes())}})
            }
            4 => {
                value!({"apiVersion": "v1", "kind": "Secret", "metadata": meta(&format!("s{at}")), "data": {"a": Base64::encode_string(secret.as_bytes())}})
            }
            5 => value!({"apiVersion": "v1", "kind": "Pod", "metadata": meta(&format!("p{at}")), "spec": {
                "containers": [{"name": "c", "image": "busybox", "args": [format!("--to={secret}")], "env": [{"name": "TO", "value": secret.as_str()}]}],
            }}),
            6 => value!({"apiVersion": "v1", "kind": "Pod", "metadata": meta(&format!("p{at}")), "status": {
                "phase": "Failed", "message": format!("nobody answers at {secret}, twice"),
            }}),
            7 => {
                value!({"apiVersion": "firm.example/v1", "kind": "Contract", "metadata": meta(&format!("x{at}")), "spec": {"with": secret.as_str()}})
            }
            8 => {
                value!({"apiVersion": "v1", "kind": "Event", "metadata": meta(&format!("e{at}")), "message": secret.as_str(), "reason": "Told"})
            }
            _ => value!({"apiVersion": "v1", "kind": "Service", "metadata": {
                "name": format!("v{at}"), "namespace": "shop", "uid": format!("uid-{at}"),
                "annotations": {"team": secret.as_str(), "full": json::to_string(&value!({"who": secret.as_str()}))},
                "labels": {"of": plain(secret)},
            }}),
        }
    };

    planted.iter().enumerate().map(place).collect()
}

fn yaml_list(secret: &str) -> String {
    format!("# whom to ask\ncontacts:\n- name: \"{secret}\"\n  since: 2026-01-01T00:00:00Z\n")
}

/// Collects all text in some bytes, including decoded and decompressed content.
fn all_within(bytes: &[u8], depth: usize, found: &mut Vec<String>) {
    let text = String::from_utf8_lossy(bytes).to_lowercase();
    found.push(text);
    if depth == 0 {
        return;
    }
    let mut unpacked = Vec::new();
    if bytes.starts_with(b"\x1f\x8b") && MultiGzDecoder::new(bytes).read_to_end(&mut unpacked).is_ok() {
        all_within(&unpacked, depth - 1, found);
    }
    let text = String::from_utf8_lossy(bytes);
    for run in
        text.split(|c: char| !c.is_ascii_alphanumeric() && !"+/=".contains(c)).filter(|run| run.len() >= 8)
    {
        if let Ok(decoded) = Base64::decode_vec(run) {
            all_within(&decoded, depth - 1, found);
        }
    }
}

#[test]
#[ignore = "slow"]
fn no_injected_value_survives() {
    let planted = planted();
    assert_eq!(planted.len(), 200);
    let view = View::from_objects(cluster(&planted), Time::from_unix_seconds(0));
    assert_eq!(view.snapshot().iter().count(), 200);
    let record = Record {
        namespace: Some("shop".into()),
        kubelets: [("{\"host\":\"elbwerft\"}".into(), vec!["acme-1".into()])].into(),
        ..Record::default()
    };
    let new = anonymise(&view, &record, b"a key for this test", []);
    assert_eq!(new.leaked, Vec::<String>::new());
    let mut found = Vec::new();
    for (_, object) in &new.objects {
        all_within(json::to_string(object).as_bytes(), 4, &mut found);
    }
    found.push(format!("{:?}", new.record));
    let found = found.join("\n");
    let there: Vec<&String> = planted.iter().filter(|secret| found.contains(secret.as_str())).collect();
    assert!(there.is_empty(), "{there:?}");
    for name in PEOPLE.iter().chain(&FIRMS) {
        assert!(!found.contains(name), "{name}");
    }
}

#[test]
#[ignore = "slow"]
fn references_between_objects_stay_consistent() {
    let objects = [
        value!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "acme-cart", "namespace": "acme"}, "spec": {
            "selector": {"app": "acme-cart"}, "clusterIP": "10.96.7.7", "ports": [{"port": 8080, "name": "http"}],
        }}),
        value!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "acme-cart-784648dfb4-x7x2p", "namespace": "acme", "labels": {
            "app": "acme-cart", "pod-template-hash": "784648dfb4", "topology.kubernetes.io/zone": "hamburg-1",
        }}, "spec": {"containers": [{"name": "cart", "image": "registry.acme.example/cart:1.7.2", "env": [
            {"name": "ACME_CART_URL", "value": "http://acme-cart.acme.svc.cluster.local:8080/"},
        ], "resources": {"limits": {"memory": "128Mi", "cpu": "1500m"}}}]}, "status": {
            "phase": "Running", "startTime": "2026-01-01T00:00:00Z",
            "containerStatuses": [{"name": "cart", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}],
        }}),
    ];

    let view = View::from_objects(objects, Time::from_unix_seconds(0));
    let anonymised_with = |key: &[u8]| {
        let new = anonymise(&view, &Record::default(), key, []);
        let objects = new.objects.into_iter().map(|(_, object)| object);
        View::from_objects(objects, Time::from_unix_seconds(0))
    };

    let new = anonymised_with(b"one key");
    let pod = new.list("pods").next().expect("a pod");
    let service = new.list("services").next().expect("a Service");

    assert_eq!(pod["metadata"]["labels"]["app"], service["spec"]["selector"]["app"]);
    assert_eq!(service["spec"]["selector"]["app"].str(), service.name());
    assert!(pod.name().starts_with(&format!(
        "{}-{}-",
        service.name(),
        pod.label("pod-template-hash").expect("a hash")
    )));

    let url = format!("http://{}.{}.svc.cluster.local:8080/", service.name(), service.namespace());
    let container = &pod["spec"]["containers"].items()[0];
    assert_eq!(container["env"].items()[0]["value"], url.as_str());
    assert!(container["image"].str().ends_with(":1.7.2"), "{}", container["image"]);
    assert_eq!(container["resources"]["limits"], value!({"memory": "128Mi", "cpu": "1500m"}));

    assert_eq!(
        pod["status"]["containerStatuses"].items()[0]["state"]["waiting"]["reason"],
        "CrashLoopBackOff"
    );
    assert_eq!(pod["status"]["startTime"], "2026-01-01T00:00:00Z");
    assert!(service["spec"]["clusterIP"].str().starts_with("10."));

    // The same key yields the same names, and another key different ones.
    let names = |view: &View| {
        view.snapshot().iter().map(|(_, object)| object.name().to_owned()).collect::<BTreeSet<_>>()
    };
    assert_eq!(names(&anonymised_with(b"one key")), names(&new));
    assert_ne!(names(&anonymised_with(b"another")), names(&new));
}

#[test]
#[ignore = "slow"]
fn a_certificate_gets_other_names_and_keeps_its_dates() {
    let mut old = rcgen::CertificateParams::new(["cart.acme.example".to_owned(), "10.1.2.3".to_owned()])
        .expect("names");
    old.not_after = rcgen::date_time_ymd(2027, 3, 4);
    let pem = old.self_signed(&rcgen::KeyPair::generate().expect("a key")).expect("a certificate").pem();
    let host = |host: &str| value!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "i", "namespace": "a"}, "spec": {"rules": [{"host": host}]}});
    let secret = value!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": {"name": "tls", "namespace": "a"},
        "data": {"tls.crt": Base64::encode_string(pem.as_bytes()), "tls.key": "c2VjcmV0"}});
    let view = View::from_objects([host("cart.acme.example"), secret], Time::from_unix_seconds(0));
    let new = anonymise(&view, &Record::default(), b"one key", []);
    let of = |kind: &str| {
        new.objects.iter().find(|(_, object)| object.kind() == kind).expect("it is there").1.clone()
    };
    let host = of("Ingress")["spec"]["rules"].items()[0]["host"].str().to_owned();
    assert!(!host.contains("acme"), "{host}");
    let pem = Base64::decode_vec(of("Secret")["data"]["tls.crt"].str()).expect("base64");
    assert_eq!(
        host::tls::valid_until(&pem).map(|until| until.rfc3339()).as_deref(),
        Some("2027-03-04T00:00:00Z")
    );
    let body: String =
        String::from_utf8(pem).expect("PEM").lines().filter(|line| !line.starts_with('-')).collect();
    let der = String::from_utf8_lossy(&Base64::decode_vec(&body).expect("DER")).into_owned();
    assert!(der.contains(&host) && !der.contains("acme"), "it is for {host}");
}

#[test]
#[ignore = "slow"]
fn a_long_number_is_replaced_unless_it_is_a_quantity() {
    let map = value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "b", "resourceVersion": "1234567890"},
        "data": {"card": "4111111111111111", "said": "—“4111111111111111”"}});
    let pod = value!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "b"}, "spec": {
        "containers": [{"name": "c", "resources": {"limits": {"memory": "1073741824"}}, "env": [{"name": "TEL", "value": "4930123456789"}]}],
    }});
    let view = View::from_objects([map, pod], Time::from_unix_seconds(0));
    let new = anonymise(&view, &Record::default(), b"one key", []);
    let text: String = new.objects.iter().map(|(_, object)| json::to_string(object)).collect();
    assert!(text.contains("1234567890") && text.contains("1073741824"), "{text}");
    assert!(!text.contains("4111111111111111") && !text.contains("4930123456789"), "{text}");
}
