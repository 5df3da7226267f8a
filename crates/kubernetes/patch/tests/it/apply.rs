//! Server-side apply: text fixtures and property tests.

use object::{Time, Value, json, value, yaml};
use patch::apply::{ApplyError, Conflict, FieldManager, ResetFields, Type};
use proptest::prelude::*;
use schema::{KubernetesVersion, Schema};

/// An object that managers write one after another.
struct Object {
    kind: &'static str,
    held: Value,
    now: i64,
}

impl Object {
    fn new(kind: &'static str) -> Self {
        Self { kind, held: Value::Null, now: 1_790_000_000 }
    }

    fn api_version(&self) -> &'static str {
        if self.kind == "Deployment" { "apps/v1" } else { "v1" }
    }

    fn with_writer<T>(&mut self, manager: &str, work: impl FnOnce(FieldManager<'_>, &Value) -> T) -> T {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        let (group, version) = schema::split_api_version(self.api_version());
        let ty = schema.type_for_kind(group, version, self.kind).expect("a built-in kind");
        let empty = ty.zero();
        self.now += 1;
        let writer = FieldManager {
            manager,
            api_version: self.api_version(),
            subresource: "",
            ty: Type::from(ty),
            empty: &empty,
            is_custom: false,
            reset: &ResetFields::Nothing,
            convert: &|_, _| None,
            now: Time::from_unix_seconds(self.now),
        };
        work(writer, if self.held.is_null() { &empty } else { &self.held })
    }

    fn apply(&mut self, manager: &str, config: &Value, force: bool) -> Result<(), ApplyError> {
        let mut config = config.clone();
        config.set(&["apiVersion"], self.api_version());
        config.set(&["kind"], self.kind);
        let kind = self.kind;
        let mut applied =
            self.with_writer(manager, |writer, live| writer.apply(live, &config, kind, force))?;
        applied.set(&["metadata", "uid"], "u");
        self.held = applied;
        Ok(())
    }

    fn update(&mut self, manager: &str, change: &Value) {
        let mut new = self.with_writer(manager, |_, live| patch::merge(live, change));
        let sent = new["metadata"]["managedFields"].clone();
        match self.with_writer(manager, |writer, live| writer.update(live, &new, &sent)) {
            Value::Null => drop(new.remove(&["metadata", "managedFields"])),
            entries => new.set(&["metadata", "managedFields"], entries),
        }
        new.set(&["metadata", "uid"], "u");
        self.held = new;
    }

    /// Returns the object without its managed fields.
    fn content(&self) -> Value {
        let mut content = self.held.clone();
        for field in ["managedFields", "uid"] {
            content.remove(&["metadata", field]);
        }
        content
    }

    /// Writes the content and what each manager owns.
    fn shown(&self) -> String {
        let mut shown = json::to_string(&self.content());
        for entry in self.held["metadata"]["managedFields"].items() {
            let fields = json::to_string(&entry["fieldsV1"]);
            shown.push_str(&format!("\n{} {} {fields}", entry["manager"].str(), entry["operation"].str()));
            if entry["time"].is_null() {
                shown.push_str(" at no time");
            }
        }
        shown
    }
}

fn describe(error: &ApplyError) -> String {
    match error {
        ApplyError::Conflicts(conflicts) => {
            let causes = conflicts.iter().map(|conflict: &Conflict| {
                format!("\nconflict with {} at {}", conflict.manager(), conflict.field())
            });
            format!("{error}{}", causes.collect::<String>())
        }
        _ => format!("error: {error}"),
    }
}

#[test]
fn cases() {
    testkit::each_file("tests/data/apply", |file| {
        let mut object = Object::new("ConfigMap");
        file.check(|case| {
            let body = yaml::parse(&case.input).expect("YAML");
            let manager = case.words().next().unwrap_or("").to_owned();
            match case.command.as_str() {
                "new" => {
                    let kinds = ["ConfigMap", "Deployment", "Pod", "Service"];
                    let kind = kinds.into_iter().find(|kind| *kind == manager).expect("a known kind");
                    object = Object::new(kind);
                    return String::new();
                }
                "update" => object.update(&manager, &body),
                "apply" => {
                    if let Err(error) = object.apply(&manager, &body, case.has("force")) {
                        return describe(&error);
                    }
                }
                _ => case.unknown(),
            }
            object.shown()
        });
    });
}

fn some<T: std::fmt::Debug + Clone + 'static>(
    keys: &'static [&'static str],
    values: impl Strategy<Value = T> + Clone + 'static,
) -> impl Strategy<Value = std::collections::BTreeMap<&'static str, T>> + Clone {
    prop::collection::btree_map(prop::sample::select(keys), values, 0..4)
}

/// Builds part of a Pod with maps, lists with one and two keys, sets and atomic values.
fn config(
    containers: &'static [&'static str],
    words: &'static [&'static str],
) -> impl Strategy<Value = Value> {
    let word = prop::sample::select(&["x", "w", "z"][..]);
    let port =
        (prop::sample::select(&[80, 443][..]), prop::sample::select(&["TCP", "UDP"][..]), word.clone());
    let ports = prop::collection::btree_map(
        port.clone().prop_map(|(port, protocol, _)| (port, protocol)),
        word.clone(),
        0..3,
    );
    let container =
        (prop::option::of(word.clone()), ports, prop::option::of(prop::collection::vec(word.clone(), 0..3)));
    let labels = some(words, word.clone());
    let finalizers = prop::collection::btree_set(prop::sample::select(words), 0..3);

    (labels, finalizers, some(containers, container)).prop_map(|(labels, finalizers, containers)| {
        let mut pod = value!({"metadata": {"name": "p"}});
        if !labels.is_empty() {
            let labels = labels.into_iter().map(|(key, word)| (key.into(), word.into()));
            pod.set(&["metadata", "labels"], labels.collect::<Value>());
        }
        if !finalizers.is_empty() {
            pod.set(&["metadata", "finalizers"], finalizers.into_iter().map(Value::from).collect::<Value>());
        }

        let containers = containers.into_iter().map(|(name, (image, ports, args))| {
            let mut container = value!({"name": name});
            if let Some(image) = image {
                container.set(&["image"], image);
            }
            if !ports.is_empty() {
                let ports = ports.into_iter().map(|((port, protocol), name)| {
                    value!({"containerPort": port, "protocol": protocol, "name": name})
                });
                container.set(&["ports"], ports.collect::<Value>());
            }
            if let Some(args) = args {
                container.set(&["args"], args);
            }
            container
        });

        let containers: Value = containers.collect();
        if !containers.is_empty() {
            pod.set(&["spec", "containers"], containers);
        }
        pod
    })
}

/// Sorts lists, whose order may follow the order of applies.
fn in_order(value: &Value) -> Value {
    match value {
        Value::Map(map) => map.iter().map(|(key, value)| (key.clone(), in_order(value))).collect(),
        Value::List(list) => {
            let mut items: Vec<Value> = list.iter().map(in_order).collect();
            items.sort_by_key(json::to_string);
            items.into()
        }
        other => other.clone(),
    }
}

const ALL: &[&str] = &["a", "b", "c"];

proptest! {
    #[test]
    fn apply_is_idempotent(before in config(ALL, ALL), config in config(ALL, ALL)) {
        let mut object = Object::new("Pod");
        object.apply("m1", &before, false).expect("nobody else manages anything");
        object.apply("m2", &config, true).expect("it is forced");
        let once = object.held.clone();
        object.apply("m2", &config, false).expect("the manager owns it already");
        prop_assert_eq!(object.held, once);
    }

    #[test]
    fn applies_of_different_fields_commute(
        one in config(&["a", "b"], &["a", "b"]),
        other in config(&["c", "d"], &["c", "d"]),
    ) {
        let after = |first: (&str, &Value), second: (&str, &Value)| {
            let mut object = Object::new("Pod");
            object.apply(first.0, first.1, false).expect("nobody else manages anything");
            object.apply(second.0, second.1, false).expect("these fields are nobody's");
            in_order(&object.content())
        };
        prop_assert_eq!(after(("m1", &one), ("m2", &other)), after(("m2", &other), ("m1", &one)));
    }

    #[test]
    fn fields_without_a_manager_are_removed(one in config(ALL, ALL), other in config(ALL, ALL)) {
        let nothing = value!({"metadata": {"name": "p"}});
        let mut object = Object::new("Pod");
        object.apply("m1", &one, false).expect("nobody else manages anything");
        object.apply("m2", &other, true).expect("it is forced");
        object.apply("m1", &nothing, false).expect("it wants nothing");
        object.apply("m2", &nothing, false).expect("it wants nothing");
        prop_assert!(object.held["metadata"]["managedFields"].is_null(), "{}", object.shown());
        let left = [&["metadata", "labels"][..], &["metadata", "finalizers"], &["spec", "containers"]];
        prop_assert!(left.iter().all(|path| object.held.at(path).is_empty()), "{}", object.shown());
    }

    #[test]
    fn forced_apply_takes_effect(one in config(ALL, ALL), other in config(ALL, ALL)) {
        let mut object = Object::new("Pod");
        object.apply("m1", &one, false).expect("nobody else manages anything");
        object.apply("m2", &other, true).expect("it is forced");
        let mut again = object.held.clone();
        again = patch::apply::merge(pod_type(), &again, &other);
        prop_assert_eq!(again, object.held);
    }
}

fn pod_type() -> Type<'static> {
    let schema = Schema::for_version(KubernetesVersion::V1_36);
    schema.type_for_kind("", "v1", "Pod").expect("a built-in kind").into()
}
