//! A parsed API request.

use crate::body::BodySource;
use crate::options::Options;
use crate::user::User;
use object::{GroupResource, GroupVersionResource, Text, Value};
pub use schema::Verb;

/// The format of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PatchType {
    /// JSON Patch (RFC 6902).
    Json,
    /// JSON Merge Patch (RFC 7386).
    Merge,
    /// Strategic merge patch, which merges lists by the keys of their items.
    StrategicMerge,
    /// Server-side apply.
    Apply,
}

impl PatchType {
    /// Parses a media type without parameters.
    pub fn from_media_type(media_type: &str) -> Option<Self> {
        match media_type {
            "application/json-patch+json" => Some(Self::Json),
            "application/merge-patch+json" => Some(Self::Merge),
            "application/strategic-merge-patch+json" => Some(Self::StrategicMerge),
            "application/apply-patch+yaml" => Some(Self::Apply),
            _ => None,
        }
    }
}

/// The protocol upgrade that a client requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Upgrade {
    /// WebSocket with this channel subprotocol.
    Channels(&'static str),
    /// Any other protocol.
    Other,
}

/// A request for a resource of the Kubernetes API.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    pub verb: Verb,
    /// The API group, `""` for the core group.
    pub group: Text,
    /// The version within the group.
    pub version: Text,
    /// The resource, such as `pods`.
    pub resource: Text,
    /// The namespace; `""` for a cluster-scoped resource, and for a list over all namespaces.
    pub namespace: Text,
    /// The object's name, or `""`.
    pub name: Text,
    /// The subresource, such as `status`, or `""`.
    pub subresource: Text,
    pub options: Options,
    pub body: Option<Value>,
    /// The raw bytes of the body and what the parser noticed in them.
    pub source: BodySource,
    /// The format of a patch, or `None` if the media type is unsupported.
    pub patch_type: Option<PatchType>,
    /// The client's `User-Agent`.
    pub user_agent: Text,
    /// The requested protocol upgrade, which `exec` and `attach` require.
    pub upgrade: Option<Upgrade>,
    /// The authenticated user. The default is a trusted component of the simulation.
    pub user: User,
}

fn metadata_text(object: &Value, field: &str) -> Text {
    object["metadata"][field].as_text().cloned().unwrap_or_default()
}

impl Request {
    /// Creates a request without a name, options or body.
    pub fn new(verb: Verb, resource: &GroupVersionResource, namespace: &str) -> Self {
        Self {
            verb,
            group: resource.group.clone(),
            version: resource.version.clone(),
            resource: resource.resource.clone(),
            namespace: if namespace.is_empty() { Text::default() } else { namespace.into() },
            name: Text::default(),
            subresource: Text::default(),
            options: Options::default(),
            body: None,
            source: BodySource::default(),
            patch_type: None,
            user_agent: Text::default(),
            upgrade: None,
            user: User::default(),
        }
    }

    /// Gets one object.
    pub fn get(resource: &GroupVersionResource, namespace: &str, name: &str) -> Self {
        Self::new(Verb::Get, resource, namespace).named(name)
    }

    /// Lists the objects of a namespace, or of all namespaces if it is `""`.
    pub fn list(resource: &GroupVersionResource, namespace: &str) -> Self {
        Self::new(Verb::List, resource, namespace)
    }

    /// Watches a namespace, or all namespaces if it is `""`.
    pub fn watch(resource: &GroupVersionResource, namespace: &str) -> Self {
        Self::new(Verb::Watch, resource, namespace)
    }

    /// Creates an object in the namespace from its metadata.
    pub fn create(resource: &GroupVersionResource, object: Value) -> Self {
        let namespace = metadata_text(&object, "namespace");
        Self { namespace, ..Self::new(Verb::Create, resource, "") }.with_body(object)
    }

    /// Replaces the object identified by the metadata of `object`.
    pub fn update(resource: &GroupVersionResource, object: Value) -> Self {
        let namespace = metadata_text(&object, "namespace");
        let name = metadata_text(&object, "name");
        Self { namespace, name, ..Self::new(Verb::Update, resource, "") }.with_body(object)
    }

    /// Replaces the status of the object identified by the metadata of `object`.
    pub fn update_status(resource: &GroupVersionResource, object: Value) -> Self {
        Self::update(resource, object).with_subresource("status")
    }

    /// Patches one object.
    pub fn patch(
        resource: &GroupVersionResource,
        namespace: &str,
        name: &str,
        patch_type: PatchType,
        patch: Value,
    ) -> Self {
        let request = Self::new(Verb::Patch, resource, namespace).named(name).with_body(patch);
        Self { patch_type: Some(patch_type), ..request }
    }

    /// Deletes one object.
    pub fn delete(resource: &GroupVersionResource, namespace: &str, name: &str) -> Self {
        Self::new(Verb::Delete, resource, namespace).named(name)
    }

    /// Deletes the objects of a namespace that match the selectors in the options.
    pub fn delete_collection(resource: &GroupVersionResource, namespace: &str) -> Self {
        Self::new(Verb::DeleteCollection, resource, namespace)
    }

    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: name.into(), ..self }
    }

    #[must_use]
    pub fn with_subresource(self, subresource: &str) -> Self {
        Self { subresource: subresource.into(), ..self }
    }

    #[must_use]
    pub fn with_body(self, body: Value) -> Self {
        Self { body: Some(body), ..self }
    }

    /// Changes the options.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut Options)) -> Self {
        change(&mut self.options);
        self
    }

    /// Sets the user agent.
    #[must_use]
    pub fn by(self, user_agent: &Text) -> Self {
        Self { user_agent: user_agent.clone(), ..self }
    }

    /// Returns the resource without its version.
    pub fn group_resource(&self) -> GroupResource {
        GroupResource { group: self.group.clone(), resource: self.resource.clone() }
    }

    /// Returns the group and version in the form of `apiVersion`.
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_string()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }
}
