//! Objects stored by a real server can be written back without changes or validation errors.
//!
//! The input is a recorded Kubernetes 1.36 cluster with 711 objects.

use apiserver::{MemoryDriver, Request, Server};
use object::{GroupVersionResource, ObjectExt, Time, Value, diff};
use schema::{KubernetesVersion, Resource, Schema, Verb};
use std::fs;
use store::{Indexes, Limits, Snapshot, Store};
use testkit::CratePath;

static FOLDER: CratePath = CratePath::new("../../core/rules/tests/fixtures/harbor");

/// Returns the objects of a resource, with their kind and version.
#[expect(clippy::disallowed_methods, reason = "a test reads its fixtures")]
fn objects(resource: &Resource) -> Vec<Value> {
    let dot = if resource.group.is_empty() { "" } else { "." };
    let path = format!("{FOLDER}/{}{dot}{}.json", resource.plural, resource.group);
    let Ok(text) = fs::read(path) else { return Vec::new() };
    let list = object::json::parse(&text).expect("the fixture is JSON");
    let items = list["items"].items().iter().cloned();
    let named = items.map(|item| {
        let item = item.with(&["apiVersion"], resource.api_version());
        item.with(&["kind"], &resource.kind)
    });
    let of_version = |item: &Value| list["apiVersion"] == item.api_version();
    named.filter(of_version).collect()
}

fn check(resource: &Resource, object: &Value, subresource: &str) -> Result<(), String> {
    let gvr = GroupVersionResource::new(&resource.group, &resource.version, &resource.plural);
    let mut snapshot = Snapshot::empty();
    snapshot
        .insert(&gvr.group_resource(), object.clone(), &Indexes::kubernetes())
        .map_err(|error| error.to_string())?;
    let store = Store::from_snapshot(snapshot, Indexes::kubernetes(), Limits::default());
    let driver = MemoryDriver::over(store, Time::from_unix_seconds(1_800_000_000));
    let server = Server::new(KubernetesVersion::V1_36);
    // Use a deep copy, because the server skips subtrees that share memory with the stored object.
    let copy = object::json::parse(&object::json::to_vec(object)).map_err(|error| error.to_string())?;
    let request = Request::update(&gvr, copy).with_subresource(subresource);
    let response = driver.handle(&server, request);
    if response.code != 200 {
        return Err(format!("{} {}", response.code, response.value()["message"].str()));
    }
    if response.value() != object {
        let patch = diff::json_patch(object, response.value());
        return Err(object::json::to_string(&patch));
    }
    Ok(())
}

#[test]
fn writing_back_real_objects_changes_nothing() {
    let mut checked = 0;
    let mut failures = Vec::new();
    for resource in Schema::for_version(KubernetesVersion::V1_36).resources_by_default() {
        // `events.k8s.io` serves the same objects as the core group.
        if !resource.verbs.contains(Verb::Update) || &*resource.group == "events.k8s.io" {
            continue;
        }
        for object in objects(resource) {
            for subresource in ["", "status"] {
                if subresource == "status" && resource.subresource("status").is_none() {
                    continue;
                }
                checked += 1;
                if let Err(error) = check(resource, &object, subresource) {
                    failures.push(format!(
                        "{} {} {subresource}: {error}",
                        resource.plural,
                        object.full_name()
                    ));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{} of {checked}:\n{}", failures.len(), failures.join("\n"));
    assert!(checked > 700, "only {checked} objects were found");
}

#[test]
fn real_objects_are_restored_unchanged() {
    let server = Server::new(KubernetesVersion::V1_36);
    let mut checked = 0;
    let mut failures = Vec::new();
    for resource in Schema::for_version(KubernetesVersion::V1_36).resources_by_default() {
        // Objects without a UID are computed per request and never stored.
        let is_stored = |object: &Value| &*resource.group != "events.k8s.io" && !object.uid().is_empty();
        for object in objects(resource).into_iter().filter(is_stored) {
            checked += 1;
            let restored = server.restored(object.clone(), Time::from_unix_seconds(1_800_000_000));
            let detail = match &restored {
                Ok(restored) if *restored == object => continue,
                Ok(restored) => object::json::to_string(&diff::json_patch(&object, restored)),
                Err(error) => error.to_string(),
            };
            failures.push(format!("{} {}: {detail}", resource.plural, object.full_name()));
        }
    }
    assert!(failures.is_empty(), "{} of {checked}:\n{}", failures.len(), failures.join("\n"));
    assert!(checked > 500, "only {checked} objects were found");
}
