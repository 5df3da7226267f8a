//! The protobuf encoding of Kubernetes objects, driven by the schema tables.
//!
//! Each object is wrapped in a `runtime.Unknown` envelope that names its type. Upstream:
//! `k8s.io/apimachinery/pkg/runtime/serializer/protobuf`, and the `generated.proto` files from which the
//! tables take their field numbers.

mod envelope;
mod error;
mod read;
mod scalar;
mod wire;
mod write;

pub use error::ProtobufError;
pub use read::decode;
pub use write::encode;

pub const MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf";

#[cfg(test)]
mod tests {
    use super::{decode, encode};
    use crate::decode::base64;
    use crate::decode::conform::Normalizer;
    use object::{Value, value};
    use schema::{KubernetesVersion, Schema};

    fn check(object: Value) {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        let bytes = encode(&object, schema).expect("a built-in kind");
        assert_eq!(decode(&bytes, schema, "").expect("what was written can be read"), object);
    }

    #[test]
    fn objects_round_trip_through_protobuf() {
        check(value!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "a", "creationTimestamp": "2026-01-02T03:04:05Z", "labels": {"a": "b", "c": ""}},
            "spec": {
                "terminationGracePeriodSeconds": 30,
                "volumes": [{"name": "v", "emptyDir": {"sizeLimit": "1Gi"}}, {"name": "w", "configMap": {"name": "c"}}],
                "containers": [{
                    "name": "c", "stdin": true, "resources": {"limits": {"cpu": "1", "memory": "2Gi"}},
                    "livenessProbe": {"httpGet": {"port": "web", "path": "/"}, "periodSeconds": 3},
                    "ports": [{"containerPort": 80}],
                }],
                "ephemeralContainers": [{"name": "e", "targetContainerName": "c"}],
            },
        }));
        check(value!({"apiVersion": "v1", "kind": "Secret", "metadata": {}, "data": {"a": "YQ==", "b": ""}}));
        check(value!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {},
            "spec": {"renewTime": "2026-01-02T03:04:05.000006Z", "leaseTransitions": 0},
        }));
        check(value!({
            "apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": {}, "revision": 7,
            "data": {"spec": {"$patch": "replace", "list": [1, 2.5, null]}},
        }));
        check(value!({
            "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "metadata": {},
            "spec": {"user": "a", "extra": {"scopes": ["x", "y"]}}, "status": {"allowed": false},
        }));
    }

    /// Messages encoded by upstream's serializer (`k8s.io/apimachinery` v0.36.3), each with the JSON of the
    /// object that upstream decodes from it.
    const RECORDED: &str = include_str!("../../tests/fixtures/protobuf-1.36.3.jsonl");

    #[test]
    fn messages_of_go_clients_are_read_as_upstream_reads_them() {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        for line in RECORDED.lines() {
            let row: Value = line.parse().expect("a row is JSON");
            let object = &row["object"];
            let (group, version) = schema::split_api_version(object["apiVersion"].str());
            let ty = schema.type_for_kind(group, version, object["kind"].str()).expect("a built-in kind");
            let in_form = |bytes: &[u8]| {
                let read = decode(bytes, schema, "").expect("a well-formed message");
                Normalizer { completes: true, ..Normalizer::default() }.object(&read, ty, &Value::Null)
            };
            let bytes = base64::decode(row["protobuf"].str()).expect("a row has base64");
            assert_eq!(in_form(&bytes).as_ref(), Ok(object), "read");
            let ours = encode(object, schema).expect("a built-in kind");
            assert_eq!(in_form(&ours).as_ref(), Ok(object), "written");
        }
    }

    #[test]
    fn malformed_messages_are_rejected() {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        for bytes in [&b""[..], b"{}", b"k8s\0\x0a\xff", b"k8s\0\x0a\x06\x0a\x02v1\x12\x09"] {
            assert!(decode(bytes, schema, "").is_err(), "{bytes:?}");
        }
        let mut deep = b"k8s\0".to_vec();
        deep.extend([0x0a; 4000]);
        assert!(decode(&deep, schema, "").is_err());
    }
}
