//! The context of one request, with the decoding and storage access that admission and all handlers share.

mod admission_request;
mod conversion;
mod custom;
mod decode;
mod decode_patched;

pub(crate) use admission_request::{AdmissionRequest, Operation};
pub(crate) use decode::{BodyError, FieldValidation, check_delete_options};

use crate::custom::CustomResource;
use crate::driver::{CommitError, Driver, ReadAt, ReadError};
use crate::kinds::{Strategy, stored_resource};
use crate::registry::strategy;
use crate::resource_traits::ResourceTraits;
use crate::server::{BuiltIn, Server};
use crate::status::StatusError;
use crate::watch::in_version;
use api::Request;
use object::{GroupKind, GroupResource, Text, Value};
use schema::{Resource, TypeRef};
use std::cell::RefCell;
use std::sync::Arc;
use store::{Precondition, Snapshot, Transaction};

/// A request, its resolved resource and the driver to execute it with.
pub(crate) struct Call<'a, D> {
    pub server: &'a Server,
    pub driver: &'a D,
    pub request: &'a Request,
    pub resource: &'a Resource,
    /// The type of the resource's objects, if known.
    pub object_type: Option<TypeRef<'a>>,
    /// `None` for a built-in resource.
    pub custom: Option<&'a Arc<CustomResource>>,
    /// The resource under which objects are stored. Error messages use this name.
    pub storage: GroupResource,
    pub api_version: Text,
    pub traits: ResourceTraits,
    pub strategy: &'a dyn Strategy,
    /// The `Warning` headers of the response.
    warnings: RefCell<Vec<String>>,
    /// The status of the last decoded body, if decoding has already completed it.
    completed_status: RefCell<Value>,
    /// The last result of [`Call::completed`].
    completed_object: RefCell<Value>,
}

impl<'a, D: Driver> Call<'a, D> {
    /// Creates the context of a request for a built-in resource.
    pub fn built_in(
        server: &'a Server,
        driver: &'a D,
        request: &'a Request,
        built_in: &'static BuiltIn,
    ) -> Self {
        let resource = built_in.resource;
        Self {
            server,
            driver,
            request,
            resource,
            object_type: built_in.object_type,
            custom: None,
            storage: built_in.storage.clone(),
            api_version: built_in.api_version.clone(),
            traits: built_in.traits,
            strategy: strategy(resource),
            warnings: RefCell::default(),
            completed_status: RefCell::default(),
            completed_object: RefCell::default(),
        }
    }

    /// Creates the context of a request for a custom resource.
    pub fn custom(
        server: &'a Server,
        driver: &'a D,
        request: &'a Request,
        custom: &'a Arc<CustomResource>,
    ) -> Self {
        let resource = &custom.resource;
        Self {
            server,
            driver,
            request,
            resource,
            object_type: Some(custom.object_type()),
            custom: Some(custom),
            storage: stored_resource(resource.group_resource()),
            api_version: resource.api_version().into(),
            traits: ResourceTraits::custom(resource),
            strategy: &**custom,
            warnings: RefCell::default(),
            completed_status: RefCell::default(),
            completed_object: RefCell::default(),
        }
    }

    /// Adds a warning to the response, unless it is a duplicate.
    pub fn warn(&self, text: String) {
        let mut warnings = self.warnings.borrow_mut();
        if !warnings.contains(&text) {
            warnings.push(text);
        }
    }

    pub fn has_warnings(&self) -> bool {
        !self.warnings.borrow().is_empty()
    }

    pub fn take_warnings(&self) -> Vec<String> {
        self.warnings.take()
    }

    /// Returns the kind that validation errors name.
    pub fn group_kind(&self) -> GroupKind {
        GroupKind { group: self.storage.group.clone(), kind: self.resource.kind.clone() }
    }

    /// Converts a stored object to the requested version.
    pub fn shown(&self, object: Value) -> Value {
        let object = in_version(object, &self.api_version, &self.resource.kind);
        match self.custom {
            Some(custom) => custom.completed(&object),
            None => object,
        }
    }

    /// Returns the write of an object of the requested resource.
    pub fn put(&self, object: Value, precondition: Precondition) -> Transaction {
        // The store sets the resourceVersion in place if nothing else refers to the object.
        self.completed_object.take();
        Transaction::put_in(self.storage.clone(), object).when(precondition)
    }

    /// Returns the NotFound error for the requested object.
    pub fn not_found(&self) -> StatusError {
        StatusError::not_found(&self.storage, &self.request.name)
    }

    pub async fn read(&self, at: ReadAt) -> Result<Option<Value>, StatusError> {
        self.read_named(&self.request.name, at).await
    }

    /// Reads the requested object, or fails with NotFound.
    pub async fn read_present(&self, at: ReadAt) -> Result<Value, StatusError> {
        self.read(at).await?.ok_or_else(|| self.not_found())
    }

    /// Reads an object by name from the request's namespace.
    pub async fn read_named(&self, name: &str, at: ReadAt) -> Result<Option<Value>, StatusError> {
        let found = self.driver.get(&self.storage, &self.request.namespace, name, at).await;
        let mut found = found.map_err(|error| read_error_status(error, at))?;
        self.convert(found.as_mut_slice()).await?;
        Ok(found)
    }

    /// Reads an object of another resource.
    pub async fn read_other(
        &self,
        resource: &GroupResource,
        namespace: &str,
        name: &str,
        at: ReadAt,
    ) -> Result<Option<Value>, StatusError> {
        self.driver.get(resource, namespace, name, at).await.map_err(|error| read_error_status(error, at))
    }

    /// Reads all objects of another resource.
    pub async fn list_other(&self, resource: &GroupResource, at: ReadAt) -> Result<Snapshot, StatusError> {
        self.driver.list(resource, at).await.map_err(|error| read_error_status(error, at))
    }
}

/// Converts a failed read to a `Status`.
pub(crate) fn read_error_status(error: ReadError, at: ReadAt) -> StatusError {
    match (error, at) {
        (ReadError::Future { current }, ReadAt::NotOlderThan(requested) | ReadAt::Exact(requested)) => {
            StatusError::future_revision(requested, current)
        }
        (ReadError::Future { current }, _) => StatusError::future_revision(current, current),
        (ReadError::Compacted { .. }, _) => {
            StatusError::expired("The resourceVersion for the provided list is too old.")
        }
        (ReadError::Unavailable(message), _) => StatusError::internal(message),
    }
}

/// Converts a failed write to a `Status`. Handlers that expect conflicts handle them before calling this.
pub(crate) fn commit_error_status(error: CommitError) -> StatusError {
    match error {
        CommitError::Conflict(conflict) => {
            StatusError::conflict(&conflict.resource, &conflict.name, &conflict.unmet.to_string())
        }
        CommitError::TooLarge { .. } => StatusError::internal("etcdserver: request is too large"),
        CommitError::Unavailable(message) => StatusError::internal(message),
        CommitError::UnknownOutcome => StatusError::timeout(
            "request did not complete within requested timeout - context deadline exceeded",
            0,
        ),
    }
}

/// Returns the etcd key of an object, which appears in some error messages.
///
/// Upstream: `SpecialDefaultResourcePrefixes` in `pkg/kubeapiserver/default_storage_factory_builder.go`.
pub(crate) fn etcd_key(resource: &GroupResource, namespace: &str, name: &str) -> String {
    let prefix = match &*resource.resource {
        "nodes" => "minions",
        "services" => "services/specs",
        "endpoints" => "services/endpoints",
        "replicationcontrollers" => "controllers",
        "ingresses" => "ingress",
        other => other,
    };
    let slash = if namespace.is_empty() { "" } else { "/" };
    format!("/registry/{prefix}/{namespace}{slash}{name}")
}
