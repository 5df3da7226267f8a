//! The Secrets and ConfigMaps that steps refer to.

use kubeclient::{Client, ClientConfig, path_of};
use object::{GroupVersionResource, Key, ObjectExt, Value, value};
use tokio::runtime::Handle;

/// Reads Secrets and ConfigMaps from the workflow files, or else from a cluster. Secret values are registered for redaction
/// before they are returned.
pub struct ConfigSource {
    /// The objects in the files: [`Library::config_objects`](crate::Library::config_objects).
    pub objects: Vec<Value>,
    pub client_config: ClientConfig,
    pub namespace: String,
    pub runtime: Handle,
}

impl ConfigSource {
    /// Returns one value. An empty key returns all values as a JSON object.
    pub(crate) fn get(&self, kind: &str, name: &str, key: &str) -> Option<String> {
        if key.is_empty() {
            return self.get_all(kind, name).map(|values| object::json::to_string(&values));
        }
        let (_, value) = self.data(kind, name)?.find(|(known, _)| known == key)?;
        if kind == "Secret" {
            redact::register(&value);
        }
        Some(value)
    }

    /// Returns all values as a map.
    pub(crate) fn get_all(&self, kind: &str, name: &str) -> Option<Value> {
        let values: Value =
            self.data(kind, name)?.map(|(key, value)| (Key::new(&key), Value::from(value))).collect();
        if kind == "Secret" {
            // A whole Secret also holds user names and ports, which must stay readable.
            redact::learn(&value!({"kind": "Secret", "stringData": &values}));
            let sensitive = values.entries().filter(|(key, _)| redact::suggests_secret(key.as_str()));
            sensitive.for_each(|(_, value)| redact::register(value.str()));
        }
        Some(values)
    }

    fn data(&self, kind: &str, name: &str) -> Option<impl Iterator<Item = (String, String)> + use<>> {
        let local = self.objects.iter().find(|object| object.kind() == kind && object.name() == name);
        let data = source::data_of(&local.cloned().or_else(|| self.fetch(kind, name))?);
        Some(data.into_iter().map(|(key, value)| (key, String::from_utf8_lossy(&value).into_owned())))
    }

    fn fetch(&self, kind: &str, name: &str) -> Option<Value> {
        let resource = if kind == "Secret" { "secrets" } else { "configmaps" };
        let path = path_of(&GroupVersionResource::new("", "v1", resource), &self.namespace, Some(name));
        let log = |error: &dyn std::fmt::Display| tracing::debug!(kind, name, %error, "not available from the cluster");
        self.runtime.block_on(async {
            let client = Client::open(&self.client_config).await.inspect_err(|error| log(error)).ok()?;
            client.get(&path).await.inspect_err(|error| log(error)).ok()
        })
    }
}
