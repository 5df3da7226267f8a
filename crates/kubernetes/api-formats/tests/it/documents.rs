//! Discovery and OpenAPI documents are byte-identical to those of a real server.

use api_formats::{CustomVersion, Document, NonResourceRequest, NonResourceResponse, ServedApis, answer};
use object::Time;
use schema::{KubernetesVersion, Schema};
use sha2::{Digest, Sha512};

const RECORDED: &str = include_str!("../fixtures/documents-1.36.3.txt");
/// The CRDs that existed when the `custom…` rows were recorded.
const DEFINITIONS: &str = include_str!("../fixtures/definitions.json");
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// Sends a request as a non-interactive client, with the given custom resources.
fn ask(
    version: KubernetesVersion,
    target: &str,
    accept: &str,
    custom: &[CustomVersion],
) -> NonResourceResponse {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let pair = |part: &str| {
        let (name, value) = part.split_once('=').unwrap_or((part, ""));
        (name.to_owned(), value.to_owned())
    };
    let query: Vec<_> = query.split('&').filter(|part| !part.is_empty()).map(pair).collect();
    let question = NonResourceRequest {
        method: "GET",
        path,
        query: &query,
        accept,
        if_none_match: "",
        pretty: false,
        server_address: "127.0.0.1:6443",
        now: Time::UNIX_EPOCH,
    };
    answer(&ServedApis { schema: Schema::for_version(version), custom }, &question)
}

fn document(target: &str, accept: &str) -> Document {
    document_with(target, accept, &[])
}

fn document_with(target: &str, accept: &str, custom: &[CustomVersion]) -> Document {
    match ask(KubernetesVersion::V1_36, target, accept, custom) {
        NonResourceResponse::Document(document) => document,
        other => panic!("{target}: {other:?}"),
    }
}

#[test]
fn documents_match_the_real_server() {
    let mut wrong = Vec::new();
    let mut looked_at = 0;
    let definitions = object::json::parse(DEFINITIONS.as_bytes()).expect("the fixture is JSON");
    let custom: Vec<CustomVersion> = definitions.items().iter().flat_map(CustomVersion::all).collect();
    for line in RECORDED.lines().filter(|line| !line.starts_with('#')) {
        let words: Vec<&str> = line.split(' ').collect();
        let [target, form, length, digest] = words[..] else { panic!("{line}") };
        let accept = match form {
            "aggregated" | "custom-aggregated" => AGGREGATED,
            "protobuf" if target == "/openapi/v2" => {
                "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
            }
            "protobuf" => "application/com.github.proto-openapi.spec.v3@v1.0+protobuf",
            _ => "",
        };
        let custom = if form.starts_with("custom") { &custom[..] } else { &[] };
        let body = document_with(target, accept, custom).body;
        let found: String = Sha512::digest(&body).iter().take(16).map(|byte| format!("{byte:02X}")).collect();
        looked_at += 1;
        if found != digest {
            wrong.push(format!("{target} {form}: {} bytes instead of {length}", body.len()));
        }
    }
    assert_eq!((looked_at, wrong), (109, Vec::<String>::new()));
}

#[test]
#[ignore = "slow"]
fn every_release_has_all_its_documents() {
    for &version in KubernetesVersion::SUPPORTED {
        let NonResourceResponse::Document(index) = ask(version, "/openapi/v3", "", &[]) else {
            panic!("{version}: no index")
        };
        let index = object::json::parse(&index.body).expect("the index is JSON");
        for (name, place) in index["paths"].entries() {
            let place = place["serverRelativeURL"].str();
            let NonResourceResponse::Document(document) = ask(version, place, "", &[]) else {
                panic!("{version} {place}")
            };
            assert_eq!(document.code, 200, "{version} {place}");
            let document = object::json::parse(&document.body).expect("a document is JSON");
            assert!(!document["paths"].is_empty(), "{version} {name}");
        }
        let patch_version = Schema::for_version(version).patch_version();
        assert!(patch_version.starts_with(&format!("v{version}.")), "{patch_version}");
    }
}

#[test]
fn documents_requested_by_hash_are_cacheable() {
    let first = document("/openapi/v3/version", "");
    let header = |document: &Document, name: &str| {
        document.headers.iter().find(|(known, _)| *known == name).map(|(_, value)| value.clone())
    };
    let digest = header(&first, "etag").expect("it has one").trim_matches('"').to_owned();
    assert_eq!(header(&first, "cache-control"), None);
    let named = document(&format!("/openapi/v3/version?hash={digest}"), "");
    assert_eq!(header(&named, "cache-control").as_deref(), Some("public, immutable"));
    assert_eq!(header(&named, "expires").as_deref(), Some("Fri, 01 Jan 1971 00:00:00 UTC"));
    let old = document("/openapi/v3/version?hash=old", "");
    assert_eq!(
        (old.code, header(&old, "location")),
        (301, Some(format!("/openapi/v3/version?hash={digest}")))
    );
}

#[test]
fn bad_requests_get_the_error_of_their_endpoint() {
    let check = |target: &str, accept: &str, expected: &str| {
        let shown = match ask(KubernetesVersion::V1_36, target, accept, &[]) {
            NonResourceResponse::Document(document) => format!("{}", document.code),
            NonResourceResponse::NotAcceptable(refusal) => refusal.to_string(),
            other => format!("{other:?}"),
        };
        assert_eq!(shown, expected, "{target} {accept}");
    };
    let only = "only the following media types are accepted: application/json, application/yaml, \
                application/vnd.kubernetes.protobuf";
    let routed = "406: Not Acceptable\n\nAvailable representations: application/json, application/yaml, \
                  application/vnd.kubernetes.protobuf";
    check("/apis/nope.io", "", "NoSuchPath");
    check("/apis/nope.io/v1", "", "NoSuchPath");
    check("/apis/apps/v2", "", "NoSuchResource");
    check("/api/v2", "", "NoSuchResource");
    check("/api//v1", "", "NoSuchResource");
    check("/healthz/", "", "NoSuchPath");
    check("/readyz/ping", "", "200");
    check("/readyz/nope", "", "NoSuchPath");
    check("/openapi", "", "NoSuchPath");
    check("/openapi/v3/nope", "", "404");
    check("/openapi/v3/version", "text/html", "406");
    check("/apis", "text/html", only);
    check("/apis/apps", AGGREGATED, only);
    check("/api", "text/html", routed);
    check("/apis/apps/v1", "text/html", routed);
    check(
        "/version",
        "application/yaml",
        "406: Not Acceptable\n\nAvailable representations: application/json",
    );
    check("/api", &AGGREGATED.replace("v=v2", "v=v2beta1"), only);
}

/// Pins what `docs/DIVERGENCE.md` says of these paths.
#[test]
fn protobuf_only_discovery_is_not_acceptable() {
    let protobuf = "application/vnd.kubernetes.protobuf";
    assert!(matches!(
        ask(KubernetesVersion::V1_36, "/apis", protobuf, &[]),
        NonResourceResponse::NotAcceptable(_)
    ));
    assert_eq!(ask(KubernetesVersion::V1_36, "/statusz", "", &[]), NonResourceResponse::NoSuchPath);
    assert_eq!(&*document("/openid/v1/jwks", "").body, br#"{"keys":[]}"#);
    let metrics = document("/metrics", "").body;
    let metrics = String::from_utf8_lossy(&metrics);
    let samples: Vec<&str> = metrics.lines().filter(|line| !line.starts_with('#')).collect();
    assert!(samples.len() == 1 && samples[0].contains("git_version=\"v1.36.3\""), "{metrics}");
}

#[test]
fn custom_resources_appear_in_discovery_and_openapi() {
    let definition = object::value!({
        "spec": {
            "group": "yard.io", "scope": "Namespaced",
            "versions": [{
                "name": "v1", "served": true, "storage": true, "subresources": {"status": {}, "scale": {}},
                "schema": {"openAPIV3Schema": {
                    "type": "object", "description": "A ship.", "required": ["spec"],
                    "properties": {"spec": {"type": "object", "properties": {"crew": {"type": "integer"}}}},
                }},
            }],
        },
        "status": {
            "conditions": [{"type": "Established", "status": "True"}],
            "acceptedNames": {
                "plural": "ships", "singular": "ship", "kind": "Ship", "listKind": "ShipList", "shortNames": ["sh"],
            },
        },
    });

    let custom = CustomVersion::all(&definition);
    let read = |target: &str, accept: &str| match ask(KubernetesVersion::V1_36, target, accept, &custom) {
        NonResourceResponse::Document(document) => object::json::parse(&document.body).expect("it is JSON"),
        other => panic!("{target}: {other:?}"),
    };

    let names = read("/apis/yard.io/v1", "")["resources"]
        .items()
        .iter()
        .map(|it| it["name"].str().to_owned())
        .collect::<Vec<_>>();
    assert_eq!(names, ["ships", "ships/status", "ships/scale"]);

    let groups = read("/apis", AGGREGATED);
    let last = groups["items"].items().last().expect("groups").clone();
    assert_eq!(last["metadata"]["name"], "yard.io");
    assert_eq!(last["versions"].items()[0]["resources"].items()[0]["responseKind"]["group"], "yard.io");

    let document = read("/openapi/v3/apis/yard.io/v1", "");
    let ship = &document["components"]["schemas"]["io.yard.v1.Ship"];
    assert_eq!(ship["properties"]["spec"]["properties"]["crew"]["type"], "integer");
    assert_eq!(ship["x-kubernetes-group-version-kind"].items()[0]["kind"], "Ship");
    assert!(
        document["components"]["schemas"].get("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta").is_some()
    );

    assert!(read("/openapi/v2", "")["definitions"].get("io.yard.v1.ShipList").is_some());
}
