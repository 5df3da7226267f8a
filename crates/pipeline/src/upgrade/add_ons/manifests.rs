//! Applies manifests to a live cluster with kubectl, and restores the objects that were there before.

use super::backup::Backup;
use super::commands::{self, argument, kubectl};
use super::tools::Tools;
use crate::failure::Failure;
use crate::files;
use object::{ObjectExt, Value, json, value};
use redact::shell_word;
use report::ObjectRef;
use std::time::Duration;
use view::View;

const CRD: &str = "CustomResourceDefinition";
/// The limit of Kubernetes for the name of a Secret.
const NAME_CHARS_MAX: usize = 253;

/// One step with manifests.
pub(super) struct Manifests<'a> {
    pub(super) tools: &'a Tools,
    pub(super) view: &'a View,
    /// Its position among the steps with manifests, which stays the same if the user adds other steps to the plan.
    pub(super) step: i64,
    /// The namespace of the objects that name none.
    pub(super) namespace: &'a str,
    pub(super) timeout: Duration,
}

impl Manifests<'_> {
    /// Adds the objects that the manifests replace to the backup, and returns the command that applies them.
    pub(super) fn upgrade(&self, manifests: &[Value], backup: &mut Backup) -> Result<String, Failure> {
        // kubectl ignores the namespace of a cluster-scoped object.
        let placed = |manifest: &Value| match manifest.namespace() {
            "" => manifest.clone().with(&["metadata", "namespace"], self.namespace),
            _ => manifest.clone(),
        };
        let manifests: Vec<Value> = manifests.iter().map(placed).collect();
        self.back_up(&manifests, backup)?;

        let (crds, others): (Vec<Value>, Vec<Value>) = manifests.into_iter().partition(|it| it.kind() == CRD);
        let (namespaces, others): (Vec<Value>, Vec<Value>) =
            others.into_iter().partition(|it| it.kind() == "Namespace");

        // Many CRDs are too large for the annotation of a client-side apply.
        let mut commands = Vec::from_iter(self.on_file("apply --server-side --force-conflicts", &crds)?);
        for crd in &crds {
            // Until its names are accepted, a CRD has `conditions: null`, on which a wait for a condition fails at once.
            let is_named =
                format!("jsonpath={{.status.acceptedNames.kind}}={}", crd["spec"]["names"]["kind"].str());
            commands.push(kubectl(&format!("wait --for {}", shell_word(&is_named)), crd, self.timeout));
            commands.push(kubectl("wait --for condition=Established", crd, self.timeout));
        }

        commands.extend(self.on_file("apply", &[namespaces, others.clone()].concat())?);
        commands.extend(commands::wait_for_rollouts(&others, self.timeout));
        Ok(commands.join(" &&\n"))
    }

    /// Returns the command that rolls the step back and the objects that it keeps, unless the backup lacks the step.
    pub(super) fn rollback(&self, backup: &Backup) -> Result<Option<(String, Vec<ObjectRef>)>, Failure> {
        let entries: Vec<&Value> =
            backup.objects().iter().filter(|entry| entry["step"] == self.step).collect();
        if entries.is_empty() {
            return Ok(None);
        }

        let is_created = |entry: &&&Value| entry["previous"].is_null() && entry["copy"].is_null();
        let created = entries.iter().filter(is_created).map(|entry| &entry["object"]);
        let created: Vec<&Value> = created.filter(|object| self.is_served(object, &[])).collect();
        let created = self.tools.get(&created)?.into_iter().flatten();

        let (kept, created): (Vec<Value>, Vec<Value>) =
            created.partition(|it| trial::KINDS_WITH_DATA.contains(&it.kind()));
        let (webhooks, created): (Vec<Value>, Vec<Value>) =
            created.into_iter().partition(|it| it.kind().ends_with("WebhookConfiguration"));

        let previous = entries.iter().map(|entry| entry["previous"].clone()).filter(|it| !it.is_null());
        let (crds, previous): (Vec<Value>, Vec<Value>) = previous.partition(|it| it.kind() == CRD);
        let copies: Vec<&Value> =
            entries.iter().map(|entry| &entry["copy"]).filter(|it| !it.is_null()).collect();
        let existed = entries.iter().filter(|entry| !is_created(entry)).map(|entry| &entry["object"]);

        // A new webhook that is broken would reject the other requests.
        let delete = |object: &Value| kubectl("delete --ignore-not-found", object, self.timeout);
        let mut commands: Vec<String> = webhooks.iter().map(delete).collect();
        commands.extend(self.on_file("replace", &crds)?);
        commands.extend(copies.iter().map(|copy| restore(copy)));
        commands.extend(self.on_file("replace", &previous)?);
        commands.extend(commands::wait_for_rollouts(existed, self.timeout));
        commands.extend(created.iter().map(delete));

        // A rollback that has failed is resumed, and needs the copies again.
        let all = [commands::all_of(&commands)].into_iter().chain(copies.into_iter().map(delete));
        Ok(Some((all.collect::<Vec<_>>().join(" &&\n"), kept.iter().map(ObjectRef::of).collect())))
    }

    fn back_up(&self, manifests: &[Value], backup: &mut Backup) -> Result<(), Failure> {
        let is_known = |manifest: &Value| {
            let mut known = backup.objects().iter().map(|entry| &entry["object"]);
            known.any(|it| it.namespace() == manifest.namespace() && argument(it) == argument(manifest))
        };
        let new = manifests.iter().filter(|manifest| !is_known(manifest));
        let (served, unserved): (Vec<&Value>, Vec<&Value>) =
            new.partition(|it| self.is_served(it, manifests));
        let found = self.tools.get(&served)?;

        let mut copies = Vec::new();
        for (manifest, live) in served.into_iter().zip(found).chain(unserved.into_iter().map(|it| (it, None)))
        {
            let mut entry = value!({"step": self.step, "object": outline(manifest, live.as_ref())});

            match live.map(without_server_fields) {
                // What may be secret stays in the cluster.
                Some(live) if live.kind() == "Secret" || redact::without_secrets(&live) != live => {
                    let copy = copy_of(&live, manifest.namespace());
                    entry.set(&["copy"], outline(&copy, None));
                    copies.push(copy);
                }
                live => entry.set(&["previous"], live),
            }
            backup.add_object(entry);
        }

        if copies.is_empty() { Ok(()) } else { self.tools.store(&copies) }
    }

    /// Returns false for a custom resource whose CRD is missing, or comes with the manifests.
    fn is_served(&self, object: &Value, manifests: &[Value]) -> bool {
        let (group, _) = schema::split_api_version(object.api_version());
        let defines =
            |crd: &Value| crd["spec"]["group"] == group && crd["spec"]["names"]["kind"] == object.kind();
        let is_known = self
            .view
            .known_kinds()
            .any(|known| *known.resource.group == *group && *known.kind == *object.kind());

        is_known || !source::is_custom_group(group) && !manifests.iter().any(defines)
    }

    fn on_file(&self, action: &str, objects: &[Value]) -> Result<Option<String>, Failure> {
        if objects.is_empty() {
            return Ok(None);
        }
        Ok(Some(format!("kubectl {action} --filename {}", files::quoted(&self.tools.write(objects)?))))
    }
}

/// Returns the kind and the name of an object, and what says whether the `live` one rolls out.
fn outline(object: &Value, live: Option<&Value>) -> Value {
    let mut outline = value!({
        "apiVersion": object.api_version(), "kind": object.kind(),
        "metadata": {"namespace": object.namespace(), "name": object.name()},
    });
    for field in ["paused", "updateStrategy"] {
        outline.set_or_omit(&["spec", field], live.map(|live| &live["spec"][field]));
    }
    outline
}

fn without_server_fields(mut object: Value) -> Value {
    for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields", "generation"] {
        object.remove(&["metadata", field]);
    }
    object.remove(&["status"]);
    object
}

/// Returns a Secret that holds an object.
fn copy_of(object: &Value, namespace: &str) -> Value {
    let name = format!("seaworthy-before-{}-{}", object.kind(), object.name()).to_lowercase();
    let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.', "-");

    value!({
        "apiVersion": "v1", "kind": "Secret", "type": "seaworthy.dev/backup",
        "metadata": {"namespace": namespace, "name": name.chars().take(NAME_CHARS_MAX).collect::<String>()},
        "stringData": {"object": json::to_string(object)},
    })
}

fn restore(copy: &Value) -> String {
    format!(
        "kubectl get secret --namespace {} --output 'go-template={{{{base64decode .data.object}}}}' {} | kubectl replace --filename -",
        shell_word(copy.namespace()),
        shell_word(copy.name())
    )
}
