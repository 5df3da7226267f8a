//! The arguments, environment variables and files of a played container (`pkg/kubelet/kubelet_pods.go`).

use super::{PlayedContainer, PodPrograms};
use object::{CollectMap, ObjectExt, OrderBy, Text, Value};
use sim::sync::{Latch, Notify};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use store::Snapshot;

/// The contents of files by their paths. A directory has none.
pub type Directory = BTreeMap<String, Option<Arc<Vec<u8>>>>;

/// A volume that keeps what a program writes.
pub(super) struct Mount {
    /// The path in the container, without a final slash.
    path: String,
    /// The volume and the `subPath` in it. A PV is named by its UID, and an `emptyDir` by that of its pod.
    pub(super) volume: String,
}

/// Expands `$(NAME)` as the kubelet does. `$$` is a literal dollar sign, and unknown variables are left unchanged.
pub fn expand_variables(mut text: &str, known: &BTreeMap<String, String>) -> String {
    let mut out = String::new();
    while let Some((before, after)) = text.split_once('$') {
        let named = after.strip_prefix('(').and_then(|rest| rest.split_once(')'));
        let found = named.and_then(|(name, rest)| Some((known.get(name)?.as_str(), rest)));
        let (value, rest) = found.unwrap_or(("$", after.strip_prefix('$').unwrap_or(after)));
        out.extend([before, value]);
        text = rest;
    }
    out + text
}

/// The objects from which a container gets its configuration.
struct Sources<'a> {
    state: &'a Snapshot,
    pod: &'a Value,
    address: &'a str,
}

impl Sources<'_> {
    /// Returns the decoded data of a ConfigMap or Secret, which is empty if the object does not exist.
    fn data(&self, resource: &str, name: &Value) -> BTreeMap<String, Vec<u8>> {
        let object = self.state.get(resource, self.pod.namespace(), name.str()).unwrap_or(&Value::Null);
        let (encoded, plain) =
            if resource == "secrets" { ("data", "stringData") } else { ("binaryData", "data") };

        let encoded =
            object[encoded].entries().filter_map(|(key, it)| Some((key, object::base64::decode(it.str())?)));
        let plain = object[plain].entries().map(|(key, it)| (key, it.str().as_bytes().to_vec()));
        encoded.chain(plain).map(|(key, bytes)| (key.as_str().to_owned(), bytes)).collect_map()
    }

    /// Resolves a field path of the downward API.
    fn field(&self, path: &str) -> String {
        let keyed = path.strip_prefix("metadata.").and_then(|rest| rest.strip_suffix("']")?.split_once("['"));
        match keyed {
            Some((map, key)) => self.pod["metadata"][map][key].str().to_owned(),
            None if path.starts_with("status.podIP") => self.address.to_owned(),
            None => self.pod.at(&path.split('.').collect::<Vec<_>>()).str().to_owned(),
        }
    }

    fn environment(&self, container: &Value) -> BTreeMap<String, String> {
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
        let hostname = self.pod["spec"]["hostname"].as_str().unwrap_or(self.pod.name());
        let mut environment = BTreeMap::from([("HOSTNAME".to_owned(), hostname.to_owned())]);

        for from in container["envFrom"].items() {
            let config = self.data("configmaps", &from["configMapRef"]["name"]);
            let all = config.into_iter().chain(self.data("secrets", &from["secretRef"]["name"]));
            environment
                .extend(all.map(|(name, bytes)| (format!("{}{name}", from["prefix"].str()), text(bytes))));
        }

        for variable in container["env"].items() {
            let from = &variable["valueFrom"];
            let keyed = |resource, field: &str| {
                self.data(resource, &from[field]["name"]).remove(from[field]["key"].str())
            };
            let value = match from["fieldRef"]["fieldPath"].as_str() {
                _ if from.is_null() => Some(expand_variables(variable["value"].str(), &environment)),
                Some(path) => Some(self.field(path)),
                None => keyed("configmaps", "configMapKeyRef")
                    .or_else(|| keyed("secrets", "secretKeyRef"))
                    .map(text),
            };
            environment.extend(value.map(|value| (variable["name"].str().to_owned(), value)));
        }
        environment
    }

    /// Returns the files that a volume, or one source of a projected volume, takes from a ConfigMap or Secret.
    fn files(&self, volume: &Value) -> BTreeMap<String, Vec<u8>> {
        let (source, mut files) = match volume.get("secret") {
            Some(secret) => {
                (secret, self.data("secrets", secret.get("secretName").unwrap_or(&secret["name"])))
            }
            None => (&volume["configMap"], self.data("configmaps", &volume["configMap"]["name"])),
        };

        if !source["items"].is_empty() {
            let moved =
                |item: &Value| Some((item["path"].str().to_owned(), files.get(item["key"].str())?.clone()));
            files = source["items"].items().iter().filter_map(moved).collect();
        }
        files.extend(volume["projected"]["sources"].items().iter().flat_map(|source| self.files(source)));
        files
    }

    /// Returns the name under which the contents of a volume are kept, if it can be written.
    fn stored_as(&self, volume: &Value) -> Option<String> {
        if volume.get("emptyDir").is_some() {
            return Some(format!("{}-{}", self.pod.uid(), volume["name"].str()));
        }

        let claim = volume["persistentVolumeClaim"]["claimName"].as_str()?;
        let claim = self.state.get("persistentvolumeclaims", self.pod.namespace(), claim)?;
        Some(self.state.get("persistentvolumes", "", claim["spec"]["volumeName"].str())?.uid().to_owned())
    }
}

impl PlayedContainer {
    /// Describes a container that starts now. Later changes of ConfigMaps and Secrets do not reach it.
    pub(crate) fn new(
        process: String,
        id: Text,
        (pod, spec): (&Value, &Value),
        address: &str,
        state: &Snapshot,
    ) -> Self {
        let sources = Sources { state, pod, address };
        let environment = sources.environment(spec);

        // Without `command`, the image's entrypoint is unknown, so the container's name stands for it.
        let name = std::slice::from_ref(&spec["name"]);
        let command = if spec["command"].is_empty() { name } else { spec["command"].items() };
        let words = command.iter().chain(spec["args"].items());
        let args = words.map(|word| expand_variables(word.str(), &environment)).collect();

        let mut files = Directory::new();
        let mut mounts = Vec::new();
        for mount in spec["volumeMounts"].items() {
            let volume = pod["spec"]["volumes"].items().iter().find(|volume| volume["name"] == mount["name"]);
            let volume = volume.unwrap_or(&Value::Null);
            let path = format!("/{}", mount["mountPath"].str().trim_matches('/'));
            let part = mount["subPath"].str().trim_matches('/');

            if let Some(stored) = sources.stored_as(volume) {
                let volume = format!("{stored}/{part}").trim_end_matches('/').to_owned();
                mounts.push(Mount { path, volume });
                continue;
            }

            files.extend(part.is_empty().then(|| (path.clone(), None)));
            for (name, bytes) in
                sources.files(volume).into_iter().filter(|(name, _)| part.is_empty() || name == part)
            {
                let file = if part.is_empty() { format!("{path}/{name}") } else { path.clone() };
                files.insert(file, Some(Arc::new(bytes)));
            }
        }

        Self {
            pod: pod.clone(),
            spec: spec.clone(),
            address: address.to_owned(),
            args,
            environment,
            files,
            mounts,
            process,
            id,
            is_ready: Cell::new(spec["readinessProbe"].is_null()),
            exit_code: Cell::new(None),
            ended: Latch::named("played-container"),
            calls: RefCell::default(),
            has_calls: Notify::named("container-calls"),
        }
    }
}

/// Returns the entries below one directory, as if they were below another.
fn moved(files: &Directory, from: &str, to: &str) -> Directory {
    let from = format!("{from}/");
    let below = files.iter().filter_map(|(path, bytes)| Some((path.strip_prefix(&from)?, bytes)));
    below.map(|(rest, bytes)| (format!("{to}/{rest}"), bytes.clone())).collect()
}

impl PodPrograms {
    /// Returns the files with which a container starts, by their absolute paths.
    pub fn files_of(&self, container: &PlayedContainer) -> Directory {
        let volumes = self.volumes.borrow();
        let mut files = Directory::new();
        for Mount { path, volume } in &container.mounts {
            files.insert(path.clone(), None);
            files.extend(moved(&volumes, volume, path));
        }

        files.extend(container.files.clone());
        files
    }

    /// Keeps what a container has written to its volumes. `files` is its whole file system.
    pub fn store_files(&self, container: &PlayedContainer, mut files: Directory) {
        files.retain(|path, _| !container.files.contains_key(path));

        // A volume that is mounted inside another takes its files first.
        let mut mounts: Vec<&Mount> = container.mounts.iter().collect();
        mounts.order_by_key(|mount| std::cmp::Reverse(mount.path.len()));

        let mut volumes = self.volumes.borrow_mut();
        for Mount { path, volume } in mounts {
            volumes.retain(|stored, _| !stored.starts_with(&format!("{volume}/")));
            volumes.extend(moved(&files, path, volume));
            files.retain(|file, _| !file.starts_with(&format!("{path}/")));
        }
    }
}
