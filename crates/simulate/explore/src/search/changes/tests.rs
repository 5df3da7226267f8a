use super::*;
use object::{value, yaml};

/// Returns a CRD whose `spec` has the schema in `spec`.
fn crd(spec: &str) -> Value {
    let spec = yaml::parse_all(spec).unwrap().remove(0).with(&["type"], "object");
    let schema = value!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
    value!({
        "metadata": {"name": "queues.example.com"},
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": {"kind": "Queue", "plural": "queues"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
        },
    })
}

fn queue(spec: Value) -> Value {
    value!({"apiVersion": "example.com/v1", "kind": "Queue", "metadata": {"name": "a"}, "spec": spec})
}

fn check(crd: Option<&Value>, sample: &Value) -> Vec<String> {
    of(crd, sample).iter().map(|change| format!("{} {}", change.field, change.to)).collect()
}

#[test]
fn scale_storage_and_configuration_come_first_and_embedded_types_last_and_once() {
    let crd = crd("
properties:
  tolerations: &tolerations {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
  backup: {type: object, properties: {tolerations: *tolerations}}
  secretName: {type: string}
  mode: {type: string, enum: [Fast, Safe], default: Safe}
  image: {type: string}
  server: {type: object, properties: {extraConfig: {type: string}}}
  persistence: {type: object, default: {}, properties: {storage: {type: string, default: 10Gi}}}
  replicas: {type: integer}
");
    assert_eq!(
        check(Some(&crd), &queue(value!({"replicas": 1, "image": "host:5000/queue:3.9-slim"}))),
        [
            "spec.replicas 3",
            r#"spec.image "host:5000/queue:3.10-slim""#,
            r#"spec.persistence.storage "20Gi""#,
            r#"spec.server {"extraConfig":"example = 1\n"}"#,
            r#"spec.mode "Fast""#,
            r#"spec.secretName "example""#,
            r#"spec.tolerations [{"key":"example","operator":"Exists"}]"#,
        ]
    );
}

#[test]
fn changes_stay_within_the_validation_of_the_crd() {
    let crd = crd("
properties:
  replicas: {type: integer, minimum: 3, maximum: 4}
  zone: {type: string, x-kubernetes-validations: [{rule: self == oldSelf}]}
  code: {type: string, pattern: '^[A-Z]{2}-[0-9]+$'}
  hosts: {type: array, minItems: 1, maxItems: 1, items: {type: string}}
  backup:
    type: object
    required: [since]
    properties: {since: {type: string, format: date, enum: ['2026-01-01']}, full: {type: boolean}}
");
    let mut changes = check(Some(&crd), &queue(value!({"replicas": 3, "zone": "a", "hosts": ["a"]})));
    changes.sort();
    assert_eq!(
        changes,
        [
            r#"spec.backup {"full":true,"since":"2026-01-01"}"#,
            r#"spec.backup {"since":"2026-01-01"}"#,
            r#"spec.code "AA-1""#,
            "spec.replicas 4",
        ]
    );
}

#[test]
fn a_sample_without_a_schema_has_its_own_fields_changed_and_lists_are_replaced_whole() {
    assert_eq!(
        check(None, &queue(value!({"pools": [{"name": "a", "count": 2}]}))),
        [
            r#"spec.pools [{"count":3,"name":"a"}]"#,
            r#"spec.pools [{"count":1,"name":"a"}]"#,
            r#"spec.pools [{"count":2,"name":"a"},{"count":2,"name":"a-2"}]"#,
            "spec.pools []",
            r#"spec.pools [{"count":2,"name":"a-2"}]"#,
        ]
    );
    let config_map = value!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"app.yaml": "a: b\n"}});
    assert_eq!(
        check(None, &config_map),
        [r#"data.app\.yaml "a: b\nexample: 1\n""#, r#"data.example "example""#]
    );
}

#[test]
fn a_switch_is_also_turned_on_together_with_the_fields_beside_it() {
    let crd = crd("
properties:
  audit: {type: object, properties: {enabled: {type: boolean}, sink: {type: object, properties: {url: {type: string}}}}}
");
    assert_eq!(
        check(Some(&crd), &queue(value!({})))[..2],
        [
            r#"spec.audit {"enabled":true}"#,
            r#"spec.audit {"enabled":true,"sink":{"url":"https://example.com"}}"#
        ]
    );
}

#[test]
fn a_feature_is_switched_off_early_and_the_settings_of_one_that_is_off_come_last() {
    let sample = queue(value!({
        "backup": {"enabled": false, "replicas": 1},
        "network": {"proxy": {"enabled": true}},
        "port": 80,
    }));

    assert_eq!(
        check(None, &sample),
        [
            "spec.network.proxy.enabled false",
            "spec.backup.enabled true",
            "spec.port 81",
            "spec.backup.replicas 3"
        ]
    );
}

#[test]
fn a_kind_without_a_spec_has_its_top_level_fields_changed() {
    let schema = value!({"type": "object", "properties": {"replicas": {"type": "integer"}}});
    let mut crd = crd("{}");
    let version = crd["spec"]["versions"][0].clone().with(&["schema", "openAPIV3Schema"], schema);
    crd.set(&["spec", "versions"], vec![version]);

    let mut sample = queue(Value::Null).with(&["replicas"], 1);
    sample.remove(&["spec"]);

    assert_eq!(check(Some(&crd), &sample), ["replicas 3"]);
}

#[test]
fn a_claim_is_added_whole_or_grows() {
    let crd = crd("
properties:
  disk:
    type: object
    properties:
      accessModes: {type: array, items: {type: string}}
      volumeMode: {type: string}
      resources: {type: object, x-kubernetes-preserve-unknown-fields: true}
");
    assert_eq!(
        check(Some(&crd), &queue(value!({}))),
        [r#"spec.disk {"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"50Gi"}}}"#]
    );
    assert_eq!(
        check(Some(&crd), &queue(value!({"disk": {"resources": {"requests": {"storage": "500Mi"}}}}))),
        [r#"spec.disk.resources.requests.storage "1000Mi""#]
    );
}

#[test]
fn the_number_of_changes_is_limited() {
    let mut spec = Value::map();
    for number in 0..2 * CHANGES_MAX {
        spec.set(&[&format!("field{number}")], true);
    }
    assert_eq!(check(None, &queue(spec)).len(), CHANGES_MAX);
}

#[test]
fn a_generated_value_is_valid_and_its_pod_template_has_a_container() {
    let crd = crd("
required: [id, weight, peers, source]
properties:
  id: {type: string, pattern: '^q-[0-9a-f]+$', minLength: 10}
  weight: {type: integer, minimum: 10, exclusiveMinimum: true, multipleOf: 5}
  peers: {type: array, minItems: 2, x-kubernetes-list-type: set, items: {type: string}}
  source: {type: object, oneOf: [{required: [url]}, {required: [path]}], properties: {url: {type: string}, path: {type: string}}}
  template:
    type: object
    properties:
      spec:
        type: object
        properties:
          restartPolicy: {type: string}
          containers: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
");
    let spec = example("spec", &schema_of(&crd, "example.com/v1")["properties"]["spec"]);
    assert_eq!(spec["template"]["spec"]["containers"][0]["name"], "app");
    let validator = Validator::new(&crd, "example.com/v1").unwrap();
    validator.check(&queue(spec.clone())).unwrap();
    assert!(validator.check(&queue(spec.with(&["weight"], 10))).is_err());
}
