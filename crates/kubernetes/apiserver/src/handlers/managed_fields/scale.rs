//! Field ownership for writes through the `scale` subresource.
//!
//! Upstream: `scaleUpdatedObjectInfo` in `pkg/registry/apps/deployment/storage/storage.go` and its like.

use crate::call::Call;
use crate::driver::Driver;
use crate::status::StatusError;
use api::PatchType;
use object::Value;
use patch::apply::{FieldManager, ResetFields, Type, from_scale, to_scale};
use schema::TypeRef;

const SCALE: &str = "autoscaling/v1";

impl<D: Driver> Call<'_, D> {
    /// Returns the updated `Scale` and the resulting managed fields of its parent.
    pub fn rescaled(&self, old: &Value, scale: &Value) -> Result<(Value, Value), StatusError> {
        let parent = &old["metadata"]["managedFields"];
        let path = |version: &str| self.replicas_path(version);
        let live = scale.clone().with(&["metadata", "managedFields"], to_scale(parent, &path));
        let is_apply = self.request.patch_type == Some(PatchType::Apply);
        let new = match self.request.patch_type {
            Some(PatchType::Apply) => self.with_scale_writer(|writer| self.applied_to(writer, &live))?,
            Some(_) => self.decoded_part(&self.apply_patch(scale)?)?,
            None => self.typed(self.body()?, &Value::Null)?,
        };
        if !self.tracks_fields() {
            return Ok((new, parent.clone()));
        }
        let entries = if is_apply {
            new["metadata"]["managedFields"].clone()
        } else {
            self.with_scale_writer(|writer| writer.update(&live, &new, &Value::Null))
        };
        Ok((new, from_scale(parent, &entries, &self.api_version, &path)))
    }

    fn with_scale_writer<T>(&self, work: impl FnOnce(&FieldManager<'_>) -> T) -> T {
        let schema = self.server.schema();
        let ty = schema.type_for_kind("autoscaling", "v1", "Scale");
        let mut empty = ty.map_or_else(Value::map, TypeRef::zero);
        empty.set(&["apiVersion"], SCALE);
        empty.set(&["kind"], "Scale");
        work(&FieldManager {
            manager: &self.manager(),
            api_version: SCALE,
            subresource: "scale",
            ty: ty.map_or(Type::UNKNOWN, Type::from),
            empty: &empty,
            is_custom: false,
            reset: &ResetFields::Nothing,
            convert: &|_, _| None,
            now: self.driver.now(),
        })
    }

    /// Returns the path of the replica count in a version of the resource.
    fn replicas_path(&self, version: &str) -> Option<Vec<&str>> {
        let (group, _) = schema::split_api_version(version);
        let path = || match self.custom {
            Some(custom) => custom.replicas_path(),
            None => vec!["spec", "replicas"],
        };
        (group == &*self.resource.group).then(path)
    }
}
