//! Which pods and volumes an eviction loses.

use super::*;
use object::value;

fn pod(volume: &str, path: &str, medium: &str) -> Value {
    value!({"spec": {
        "containers": [{"volumeMounts": [{"name": volume, "mountPath": path}]}],
        "volumes": [{"name": volume, "emptyDir": {"medium": medium}}],
    }})
}

fn workload(name: &str, volume: &str, path: &str) -> (ObjectRef, BTreeSet<EmptyDir>) {
    (ObjectRef::new("apps/v1", "Deployment", "shop", name), EmptyDir::all_of(&pod(volume, path, "")))
}

#[test]
fn only_volumes_with_a_hint_are_scratch_space() {
    for (name, path, medium, expected) in [
        ("tmp", "/tmp", "", false),
        ("shared", "/var/run/postgresql", "", false),
        ("webhook-certs", "/serving", "", false),
        ("data", "/data", "Memory", false),
        ("data", "/tmp/app", "", true),
        ("commit-log", "/srv", "", true),
        ("catalog", "/srv/templates", "", true),
    ] {
        assert_eq!(has_data(&EmptyDir::all_of(&pod(name, path, medium))), expected, "{name} at {path}");
    }
}

#[test]
fn databases_come_first_and_scratch_space_has_no_impact() {
    let scratch = workload("a", "tmp", "/tmp");
    let all = [scratch.clone(), workload("b", "db", "/alerts"), workload("c", "db", "/prometheus")];

    let finding = data_lost(all.into()).unwrap();
    let order: Vec<&str> = finding.affected.iter().map(|workload| workload.name.as_str()).collect();
    assert_eq!(order, ["c", "b", "a"]);
    assert!(finding.title.contains("(db at /prometheus)"), "{}", finding.title);
    assert_eq!(finding.impact, Some(Impact::AtRisk));

    let harmless = data_lost([scratch].into()).unwrap();
    assert_eq!(harmless.impact, None);
    assert_eq!(harmless.identity, finding.identity);
}

#[test]
fn a_catalog_source_recreates_its_pod_but_other_owners_do_not() {
    let owned_by = |api_version: &str, kind: &str| {
        let owner = value!({"apiVersion": api_version, "kind": kind, "name": "a", "controller": false});
        value!({"metadata": {"ownerReferences": [owner]}})
    };

    assert!(!is_unmanaged(&owned_by("operators.coreos.com/v1alpha1", "CatalogSource")));
    assert!(is_unmanaged(&owned_by("v1", "ConfigMap")));
}
