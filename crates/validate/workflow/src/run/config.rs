//! The Secrets and ConfigMaps that steps refer to.

use kubeclient::{Client, ClientConfig, OpenError, path_of};
use object::{GroupVersionResource, Key, ObjectExt, Value, value};
use tokio::runtime::Handle;

/// Why a value is not available. `object` is a kind and a name, such as `Secret login`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error("{object} is neither in the workflow files nor in namespace {namespace}")]
    NotFound { object: String, namespace: String },
    #[error("{object} is not in the workflow files, and no cluster is configured")]
    NoCluster { object: String },
    #[error("{object} has no key {key:?}")]
    NoKey { object: String, key: String },
    #[error("{object} could not be read: {source}")]
    Unreadable { object: String, source: Box<dyn std::error::Error + Send + Sync> },
}

impl ConfigError {
    /// Returns whether the value does not exist, which an optional reference accepts. A denied request does not show that.
    pub(crate) fn is_absent(&self) -> bool {
        !matches!(self, Self::Unreadable { .. })
    }
}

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
    pub(crate) fn get(&self, kind: &str, name: &str, key: &str) -> Result<String, ConfigError> {
        if key.is_empty() {
            return self.get_all(kind, name).map(|values| object::json::to_string(&values));
        }

        let no_key = || ConfigError::NoKey { object: format!("{kind} {name}"), key: key.to_owned() };
        let (_, value) = self.data(kind, name)?.find(|(known, _)| known == key).ok_or_else(no_key)?;
        if kind == "Secret" {
            redact::register(&value);
        }
        Ok(value)
    }

    /// Returns all values as a map.
    pub(crate) fn get_all(&self, kind: &str, name: &str) -> Result<Value, ConfigError> {
        let values: Value =
            self.data(kind, name)?.map(|(key, value)| (Key::new(&key), Value::from(value))).collect();
        if kind == "Secret" {
            // A whole Secret also holds user names and ports, which must stay readable.
            redact::learn(&value!({"kind": "Secret", "stringData": &values}));
            let sensitive = values.entries().filter(|(key, _)| redact::suggests_secret(key.as_str()));
            sensitive.for_each(|(_, value)| redact::register(value.str()));
        }
        Ok(values)
    }

    fn data(
        &self,
        kind: &str,
        name: &str,
    ) -> Result<impl Iterator<Item = (String, String)> + use<>, ConfigError> {
        let local = self.objects.iter().find(|object| object.kind() == kind && object.name() == name);
        let data = source::data_of(&local.cloned().map_or_else(|| self.fetch(kind, name), Ok)?);
        Ok(data.into_iter().map(|(key, value)| (key, String::from_utf8_lossy(&value).into_owned())))
    }

    fn fetch(&self, kind: &str, name: &str) -> Result<Value, ConfigError> {
        let object = format!("{kind} {name}");
        let client = match self.runtime.block_on(Client::open(&self.client_config)) {
            Ok(client) => client,
            Err(OpenError::NoKubeconfig { .. } | OpenError::NoCurrentContext { .. }) => {
                return Err(ConfigError::NoCluster { object });
            }
            Err(error) => return Err(ConfigError::Unreadable { object, source: error.into() }),
        };

        let resource = if kind == "Secret" { "secrets" } else { "configmaps" };
        let path = path_of(&GroupVersionResource::new("", "v1", resource), &self.namespace, Some(name));
        self.runtime.block_on(client.get(&path)).map_err(|error| match error.code() {
            Some(404) => ConfigError::NotFound { object, namespace: self.namespace.clone() },
            _ => ConfigError::Unreadable { object, source: error.into() },
        })
    }
}
