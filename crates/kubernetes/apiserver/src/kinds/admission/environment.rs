//! The CEL variables of admission policies and match conditions.

use cel::{Environment, Shape, ShapeKind, Type};

/// Returns the environment in which the expressions of webhooks and policies are compiled.
pub(crate) fn environment() -> Environment {
    let library = |name: &str| {
        Shape::new(ShapeKind::Library(Type::opaque(&format!("kubernetes.authorization.{name}"))))
    };
    Environment::new()
        .with("object", Shape::any())
        .with("oldObject", Shape::any())
        .with("request", Shape::any())
        .with("namespaceObject", Shape::any())
        .with("params", Shape::any())
        .with("variables", Shape::any())
        .with("authorizer", library("Authorizer"))
        .with("authorizer.requestResource", library("ResourceCheck"))
}

/// Returns the environment of the mutations of a MutatingAdmissionPolicy.
pub(crate) fn mutation_environment() -> Environment {
    environment().with_patch_types()
}
