//! Random requests must not cause a panic, a hang or a response outside the protocol.
//!
//! For a long run: `PROPTEST_CASES=1000000 cargo test --release -p seaworthy-apiserver --test it fuzz -- --include-ignored`.

use apiserver::{BODY_BYTES_MAX, MemoryDriver, Response, Server, ServerOptions, parse_request};
use object::{FieldSelector, Selector, Time, Value, value};
use proptest::collection::vec;
use proptest::prelude::any;
use proptest::test_runner::{Config, TestRunner};
use schema::KubernetesVersion;

/// The number of random bytes per case.
const DRAWN_BYTES: usize = 200;

/// Runs a test on random bytes. The test fails by panicking.
fn each_draw(test: impl Fn(&[u8])) {
    let wanted = Config::default().cases.max(testkit::sweep(300, 1_000));
    let mut runner =
        TestRunner::new(Config { cases: wanted, failure_persistence: None, ..Config::default() });
    let outcome = runner.run(&vec(any::<u8>(), 0..DRAWN_BYTES), |bytes| {
        test(&bytes);
        Ok(())
    });
    outcome.unwrap_or_else(|error| panic!("{error}"));
}

/// Strings that are meaningful to the server, from which bodies are built.
const WORDS: &[&str] = &[
    "metadata",
    "spec",
    "template",
    "containers",
    "name",
    "c",
    "d",
    "image",
    "$patch",
    "delete",
    "replace",
    "merge",
    "$retainKeys",
    "$setElementOrder/containers",
    "$deleteFromPrimitiveList/finalizers",
    "finalizers",
    "labels",
    "",
    "ports",
    "containerPort",
    "protocol",
    "env",
    "value",
    "volumes",
    "$setElementOrder/finalizers",
    "kind",
    "Pod",
    "apiVersion",
    "v1",
    "op",
    "path",
    "from",
    "add",
    "remove",
    "move",
    "copy",
    "test",
    "/spec/containers/0/name",
    "/metadata/labels",
    "/spec/containers/-",
    "/metadata",
    "~",
    "resources",
    "limits",
    "cpu",
    "1Gi",
    "é\u{0}",
    "creationTimestamp",
    "uid",
    "resourceVersion",
    "generateName",
    "status",
    "conditions",
    "type",
];

/// Builds a value from random bytes.
fn tree(bytes: &mut impl Iterator<Item = u8>, depth: usize) -> Value {
    let Some(byte) = bytes.next() else { return Value::Null };
    let word = |byte: u8| WORDS[usize::from(byte) % WORDS.len()];
    match byte % 16 {
        0 => Value::Null,
        1 => Value::from(byte > 127),
        2 => Value::from(i64::from(byte) - 100),
        3 => Value::from(f64::from(byte) * 1e7),
        4..8 => Value::from(word(bytes.next().unwrap_or(0))),
        8..11 if depth > 0 => (0..=byte / 64).map(|_| tree(bytes, depth - 1)).collect(),
        _ if depth > 0 => {
            let mut map = Value::map();
            for _ in 0..=byte / 48 {
                map.set(&[word(bytes.next().unwrap_or(0))], tree(bytes, depth - 1));
            }
            map
        }
        _ => Value::from(word(byte)),
    }
}

fn ask(server: &Server, driver: &MemoryDriver, request: (&str, &str, &str), body: &[u8]) -> Response {
    let (method, path, content_type) = request;
    let request = match parse_request(method, path, content_type, None) {
        Ok(request) => request,
        Err(response) => return response,
    };
    match server.with_body(request, content_type, body) {
        Ok(request) => driver.handle(server, request),
        Err(refusal) => refusal.into(),
    }
}

/// Sends `request` to a server with one pod and checks that the response is valid.
fn check(request: (&str, &str, &str), body: impl Fn(&[u8]) -> Vec<u8>) {
    let options = ServerOptions { assumes_service_accounts: true, ..ServerOptions::default() };
    let server = Server::new(KubernetesVersion::V1_36).with_options(options);
    let pod = value!({
        "metadata": {"name": "p", "finalizers": ["a.io/x", "a.io/y"], "labels": {"a": "b"}},
        "spec": {"containers": [{"name": "c", "image": "x", "ports": [{"containerPort": 80}]}, {"name": "d", "image": "y"}]},
    });
    each_draw(|bytes| {
        let driver = MemoryDriver::new(Time::from_unix_seconds(1_790_000_000));
        for (path, object) in [
            ("/api/v1/namespaces", value!({"metadata": {"name": "n"}})),
            ("/api/v1/namespaces/n/pods", pod.clone()),
        ] {
            let made = ask(&server, &driver, ("POST", path, ""), &object::json::to_vec(&object));
            assert!(made.is_success(), "{made:?}");
        }
        let answer = ask(&server, &driver, request, &body(bytes));
        assert!((200..600).contains(&answer.code), "{answer:?}");
        assert!(answer.is_success() || answer.value()["status"] == "Failure", "{answer:?}");
    });
}

const POD: &str = "/api/v1/namespaces/n/pods/p";

fn drawn(bytes: &[u8]) -> Vec<u8> {
    object::json::to_vec(&tree(&mut bytes.iter().copied(), 6))
}

#[test]
#[ignore = "slow"]
fn any_strategic_merge_patch_gets_a_response() {
    check(("PATCH", POD, "application/strategic-merge-patch+json"), drawn);
}

#[test]
#[ignore = "slow"]
fn any_json_patch_gets_a_response() {
    check(("PATCH", POD, "application/json-patch+json"), |bytes| {
        let operations = tree(&mut bytes.iter().copied().chain([8]), 4);
        object::json::to_vec(&value!([{"op": "add", "path": "/metadata/labels/x", "value": "y"}, operations]))
    });
}

#[test]
#[ignore = "slow"]
fn any_merge_patch_gets_a_response() {
    check(("PATCH", POD, "application/merge-patch+json"), drawn);
}

#[test]
#[ignore = "slow"]
fn any_json_body_gets_a_response() {
    check(("POST", "/api/v1/namespaces/n/pods?fieldValidation=Strict", ""), drawn);
    check(("PUT", POD, ""), <[u8]>::to_vec);
}

#[test]
#[ignore = "slow"]
fn any_yaml_body_gets_a_response() {
    check(("POST", "/api/v1/namespaces/n/pods", "application/yaml"), <[u8]>::to_vec);
    check(("POST", "/api/v1/namespaces/n/pods", "application/yaml"), |bytes| {
        object::yaml::to_string(&tree(&mut bytes.iter().copied(), 6)).into_bytes()
    });
}

#[test]
#[ignore = "slow"]
fn any_protobuf_body_gets_a_response() {
    check(("POST", "/api/v1/namespaces/n/pods", "application/vnd.kubernetes.protobuf"), |bytes| {
        let length = u8::try_from(bytes.len().min(127)).unwrap_or(0);
        let envelope = *b"k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12";
        [&envelope[..], &[length], &bytes[..usize::from(length)]].concat()
    });
}

#[test]
fn any_path_is_routed_or_rejected() {
    let parts =
        ["api", "apis", "v1", "apps", "namespaces", "n", "pods", "status", "%2F", "%", "", "..", "?limit=x"];
    each_draw(|bytes| {
        let raw = String::from_utf8_lossy(bytes).into_owned();
        let built: String =
            bytes.iter().map(|byte| format!("/{}", parts[usize::from(*byte) % parts.len()])).collect();
        for path in [raw, built] {
            match parse_request("GET", &path, "", None) {
                Ok(request) => assert!(!request.resource.is_empty(), "{path}"),
                Err(response) => assert!(response.code >= 400, "{path}: {response:?}"),
            }
        }
    });
}

#[test]
fn any_selector_is_parsed_or_rejected() {
    let parts =
        ["a", "b.io/c", "=", "==", "!=", "!", " in ", " notin ", "(", ")", ",", " ", "\\", ">", "<", "1"];
    each_draw(|bytes| {
        let raw = String::from_utf8_lossy(bytes).into_owned();
        let built: String = bytes.iter().map(|byte| parts[usize::from(*byte) % parts.len()]).collect();
        for text in [raw, built] {
            if let Ok(selector) = text.parse::<Selector>() {
                let again = selector.to_string().parse::<Selector>();
                assert_eq!(again.as_ref(), Ok(&selector), "{text}");
            }
            if let Ok(selector) = FieldSelector::parse(&text) {
                assert_eq!(FieldSelector::parse(&selector.to_string()).as_ref(), Ok(&selector), "{text}");
            }
        }
    });
}

#[test]
fn oversized_and_deeply_nested_input_is_rejected() {
    let server = Server::new(KubernetesVersion::V1_36);
    let driver = MemoryDriver::new(Time::from_unix_seconds(1_790_000_000));
    let post = |content_type: &str, body: &[u8]| {
        ask(&server, &driver, ("POST", "/api/v1/namespaces", content_type), body).code
    };
    assert_eq!(post("", &vec![b'['; BODY_BYTES_MAX + 1]), 413);
    for (open, form) in [("[", ""), ("{\"a\":", ""), ("[", "application/yaml"), ("- ", "application/yaml")] {
        assert_eq!(post(form, open.repeat(100_000).as_bytes()), 400, "{open} {form}");
    }
    // Each line expands to ten times the previous one.
    let bomb: String = (0..30).fold("a0: &a0 [x]\n".to_owned(), |text, at| {
        format!("{text}a{}: &a{} [{}]\n", at + 1, at + 1, vec![format!("*a{at}"); 10].join(", "))
    });
    assert_eq!(post("application/yaml", bomb.as_bytes()), 400);
}
