//! Turns a load into the clients, costs and objects of a scenario.

use super::client::{Client, slug};
use super::load::{Load, Objects, Requests, Skipped};
use super::resources::{self, Served, is_built_in};
use super::summary;
use controlplane::Clients;
use object::{OrderBy, Value, value};
use report::abbreviate;
use schema::{ClusterVersion, KubernetesVersion, Schema, Verb};
use std::collections::{BTreeMap, BTreeSet};

const CREATED_LABEL: &str = Clients::CREATED_LABEL;
/// The groups that keep the identity of their client, and all groups. The lightest ones are merged first, and then left out.
const NAMED_GROUPS_MAX: usize = 100;
const GROUPS_MAX: usize = 400;
/// The connections of one group. With several, requests arrive unevenly and reach every API server.
const REPLICAS_MAX: f64 = 10.0;
/// The watches that receive events, and those that receive none.
const WATCHES_MAX: f64 = 5_000.0;
/// The simulated objects of one resource. The others are background objects.
const OBJECTS_MAX: f64 = 20.0;
/// A resource without requests is simulated if its objects need this much memory.
const STORED_BYTES_MIN: f64 = 1e6;
/// The limits of `costs.objects`.
const BYTES_MAX: f64 = 1_500_000.0;
const BACKGROUND_MAX: f64 = 10_000_000.0;
/// The clients start after the API server has filled its caches, and deletes after the first creates.
const FROM: &str = "2s";
const DELETES_FROM: &str = "4s";

pub(super) fn of(mut load: Load) -> Value {
    let version = load.server.version.map_or(KubernetesVersion::LATEST, ClusterVersion::nearest_supported);
    if let Some(own) = load.server.version.filter(|own| own.supported().is_none()) {
        load.gap(
            &format!("Kubernetes {own}"),
            format!("the nearest supported version, {version}, is simulated"),
        );
    }

    let served = select(&mut load, Schema::for_version(version));
    let mut fragment = value!({
        // The requests of these components are part of the load.
        "topology": {
            "controllerManagers": 0, "schedulers": 0, "kubelets": false, "provisioner": false,
            "costs": {"etcd": {"quota": "1Ti"}},
        },
    });
    add_server(&mut fragment, &load, version);
    add_objects(&mut fragment, &mut load, &served);

    let mut names = BTreeSet::new();
    for requests in &load.requests {
        fragment.push(&["topology", "clients"], group(&load, requests, &mut names));
    }
    add_watches(&mut fragment, &mut load, &served, &mut names);

    fragment.with(&["summary"], summary::of(&load))
}

/// Moves the requests that cannot be simulated to `skipped`, and returns the resources that are simulated.
fn select(load: &mut Load, schema: &Schema) -> BTreeMap<String, Served> {
    let by_weight = |one: &Requests, other: &Requests| {
        (other.count * other.returned).total_cmp(&(one.count * one.returned))
    };
    let mut all = std::mem::take(&mut load.requests);
    all.order_by(by_weight);

    let mut merged: BTreeMap<(Verb, String), Requests> = BTreeMap::new();
    for light in all.split_off(all.len().min(NAMED_GROUPS_MAX)) {
        let empty = Requests { client: None, count: 0.0, is_consistent: true, ..light.clone() };
        let sum = merged.entry((light.verb, light.resource)).or_insert(empty);
        sum.returned = (sum.returned * sum.count + light.returned * light.count) / (sum.count + light.count);
        sum.count += light.count;
    }
    all.extend(merged.into_values());
    all.order_by(by_weight);

    let mut served = BTreeMap::new();
    for requests in all {
        let is_possible = |it: &Served| requests.verb == Verb::List || it.template.is_some();
        match resources::serve(&requests.resource, schema).filter(is_possible) {
            Some(resource) if load.requests.len() < GROUPS_MAX => {
                served.insert(requests.resource.clone(), resource);
                load.requests.push(requests);
            }
            _ => {
                let verb = requests.verb.as_str().to_owned();
                load.skip(&Skipped::Unsupported { verb, resource: requests.resource }, requests.count);
            }
        }
    }

    let is_large = |(resource, objects): &(&String, &Objects)| {
        objects.count * objects.bytes.unwrap_or(resources::assumed_bytes(resource)) >= STORED_BYTES_MIN
    };
    for (resource, _) in load.objects.iter().filter(is_large) {
        served.extend(resources::serve(resource, schema).map(|it| (resource.clone(), it)));
    }
    served
}

fn add_server(fragment: &mut Value, load: &Load, version: KubernetesVersion) {
    if load.server.version.is_some() {
        fragment.set(&["kubernetesVersion"], version.to_string());
    }
    if let Some(cores) = load.server.cores {
        fragment.set(&["topology", "costs", "cores"], cores.clamp(1.0, 1024.0) as u32);
    }

    // Priority and Fairness uses only the sum of the two limits.
    if let Some(seats) = load.server.seats {
        let seats = seats.clamp(3.0, 100_000.0) as u32;
        let limits =
            value!({"maxRequestsInflight": seats - seats / 3, "maxMutatingRequestsInflight": seats / 3});
        fragment.set(&["topology", "costs", "apiserver"], limits);
    }
}

/// Adds the objects and CRDs, and completes the sizes in the load.
fn add_objects(fragment: &mut Value, load: &mut Load, served: &BTreeMap<String, Served>) {
    let mut assumed = Vec::new();

    for (resource, Served { template, definition }) in served {
        let has = |verb: Verb| load.requests.iter().any(|it| it.resource == *resource && it.verb == verb);
        let count = load.count(resource);
        let named = if has(Verb::Patch) {
            count.min(OBJECTS_MAX) as usize
        } else {
            usize::from(has(Verb::Get) || has(Verb::Create))
        };

        let mut objects: Vec<Value> = definition.iter().cloned().collect();
        if let Some(template) = template {
            let copy = |name: &str| template.clone().with(&["metadata", "name"], name);
            objects.extend((0..named).map(|number| copy(&format!("observed-{number}"))));
            // Deletes need one object to begin with, even if the load creates none.
            let spare = || copy("observed-spare").with(&["metadata", "labels", CREATED_LABEL], "true");
            objects.extend(has(Verb::Delete).then(spare));
        }
        for object in objects {
            fragment.push(&["objects"], object);
        }

        let bytes = *load.objects.entry(resource.clone()).or_default().bytes.get_or_insert_with(|| {
            assumed.push(resource);
            resources::assumed_bytes(resource)
        });
        let background = (count - named as f64).clamp(0.0, BACKGROUND_MAX);
        let costs = value!({"size": bytes.clamp(1.0, BYTES_MAX) as u64, "background": background as u64});
        fragment.set(&["topology", "costs", "objects", resource.as_str()], costs);
    }

    if !assumed.is_empty() {
        let names = abbreviate(assumed.iter().map(|resource| summary::short(resource)), 4);
        load.gap(
            "real object sizes",
            format!("they are assumed for {names}; set them under topology.costs.objects"),
        );
    }
}

/// Returns a name for a group that is not among the `taken` ones.
fn unique_name(parts: &[&str], taken: &mut BTreeSet<String>) -> String {
    let parts: Vec<String> = parts.iter().map(|part| slug(part)).filter(|part| !part.is_empty()).collect();
    let base = parts.join("-");

    let mut name = base.clone();
    let mut number = 1;
    while !taken.insert(name.clone()) {
        number += 1;
        name = format!("{base}-{number}");
    }
    name
}

fn group(load: &Load, requests: &Requests, names: &mut BTreeSet<String>) -> Value {
    let Requests { client, verb, resource, .. } = requests;
    let rate = requests.count / load.seconds;
    let owner = client.as_ref().map_or("", |client| client.name.as_str());

    let mut group = client.as_ref().map_or(Value::map(), Client::fields);
    group.set(&["name"], unique_name(&[owner, verb.as_str(), summary::short(resource)], names));
    group.set(&["verb"], verb.as_str());
    group.set(&["resource"], resource);
    group.set(&["perSecond"], rate);
    group.set(&["replicas"], rate.ceil().min(REPLICAS_MAX) as u32);
    group.set(&["from"], if *verb == Verb::Delete { DELETES_FROM } else { FROM });
    // A rare request may not fall into a run.
    group.set(&["optional"], true);
    group.set_or_omit(
        &["protobuf"],
        client.as_ref().is_some_and(|client| client.protobuf) && is_built_in(resource),
    );

    match verb {
        // A limit stands for the namespace and the selectors of the real lists. Only a consistent list obeys it.
        Verb::List if requests.returned < load.count(resource) => {
            group.set(&["limit"], requests.returned.round() as u32)
        }
        Verb::List => group.set(&["consistent"], requests.is_consistent),
        Verb::Delete => group.set(&["labelSelector"], CREATED_LABEL),
        _ => group.set(&["labelSelector"], format!("!{CREATED_LABEL}")),
    }
    group
}

/// Adds watches that receive every event of a resource, and for the rest of the open ones, watches that receive none.
fn add_watches(
    fragment: &mut Value,
    load: &mut Load,
    served: &BTreeMap<String, Served>,
    names: &mut BTreeSet<String>,
) {
    let mut add = |name: String, resource: &str, scope: &str, replicas: f64| {
        let group = value!({
            "name": name, "verb": "watch", "resource": resource, "scope": scope, "replicas": replicas as u32,
            "synced": true, "from": FROM, "rollout": "10s",
        });
        if replicas >= 1.0 {
            fragment.push(&["topology", "clients"], group);
        }
    };

    let mut idle = 0.0;
    let mut budget = WATCHES_MAX;
    let mut unsimulated = 0.0;
    for (resource, watches) in &load.watches {
        let receiving =
            if served.contains_key(resource) { watches.per_event.round().min(watches.open) } else { 0.0 };
        let simulated = receiving.min(budget);
        add(unique_name(&["watch", summary::short(resource)], names), resource, "cluster", simulated);

        budget -= simulated;
        unsimulated += receiving - simulated;
        idle += watches.open - receiving;
    }
    add(unique_name(&["idle-watches"], names), "configmaps", "object", idle.min(WATCHES_MAX));

    for (count, what) in [(unsimulated, "they receive events"), (idle - WATCHES_MAX, "they cost only memory")]
    {
        if count >= 1.0 {
            load.gap(
                &format!("{count} more watches"),
                format!("{what}, and at most {WATCHES_MAX} such watches are simulated"),
            );
        }
    }
}
