//! The `authorizer` variable of admission policies.
//!
//! Upstream: `k8s.io/apiserver/pkg/cel/library/authz.go`.

use crate::value::{EvalError, EvalResult, Val};
use std::rc::Rc;

/// Makes authorization decisions for expressions.
pub trait Authorizer: std::fmt::Debug {
    fn decide(&self, question: &AccessRequest) -> Decision;
}

/// The attributes of an authorization check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRequest {
    /// The namespace and name of a ServiceAccount to check instead of the requesting user.
    pub service_account: Option<(String, String)>,
    /// The path, for a non-resource check.
    pub path: Option<String>,
    pub group: String,
    pub resource: String,
    pub subresource: String,
    pub namespace: String,
    pub name: String,
    /// The unparsed field selector.
    pub field_selector: String,
    /// The unparsed label selector.
    pub label_selector: String,
    pub verb: String,
}

/// The result of an authorization check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    pub allowed: bool,
    pub reason: String,
    /// The evaluation error, or empty.
    pub error: String,
}

/// An authorization check that an expression is still building.
#[derive(Clone, Debug)]
pub struct Check<'a> {
    authorizer: &'a dyn Authorizer,
    stage: Stage,
    question: AccessRequest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Begin,
    Path,
    Group,
    Resource,
}

impl<'a> Check<'a> {
    /// Creates the value of the variable `authorizer`.
    pub fn begin(authorizer: &'a dyn Authorizer) -> Val<'a> {
        Val::Check(Rc::new(Self { authorizer, stage: Stage::Begin, question: AccessRequest::default() }))
    }

    /// Creates the value of the variable `authorizer.requestResource`.
    pub fn of_resource(authorizer: &'a dyn Authorizer, question: AccessRequest) -> Val<'a> {
        Val::Check(Rc::new(Self { authorizer, stage: Stage::Resource, question }))
    }

    pub(crate) fn type_name(&self) -> &'static str {
        match self.stage {
            Stage::Begin => "kubernetes.authorization.Authorizer",
            Stage::Path => "kubernetes.authorization.PathCheck",
            Stage::Group => "kubernetes.authorization.GroupCheck",
            Stage::Resource => "kubernetes.authorization.ResourceCheck",
        }
    }

    /// Applies one of the builder functions, such as `resource` or `check`.
    pub(crate) fn call(&self, function: &str, args: &[Val<'a>]) -> EvalResult<'a> {
        let texts: Option<Vec<String>> = args.iter().map(|arg| arg.as_str().map(str::to_owned)).collect();
        let mut texts = texts.ok_or_else(EvalError::no_overload)?.into_iter();
        let first = texts.next().unwrap_or_default();
        let mut next = self.clone();
        match (function, self.stage) {
            ("path", Stage::Begin) if first.is_empty() => {
                return Err(EvalError::new("path must not be empty"));
            }
            ("path", Stage::Begin) => (next.stage, next.question.path) = (Stage::Path, Some(first)),
            ("group", Stage::Begin) => (next.stage, next.question.group) = (Stage::Group, first),
            ("serviceAccount", Stage::Begin) => {
                next.question.service_account = Some((first, texts.next().unwrap_or_default()));
            }
            ("resource", Stage::Group) => (next.stage, next.question.resource) = (Stage::Resource, first),
            ("subresource", Stage::Resource) => next.question.subresource = first,
            ("namespace", Stage::Resource) => next.question.namespace = first,
            ("name", Stage::Resource) => next.question.name = first,
            ("fieldSelector", Stage::Resource) => next.question.field_selector = first,
            ("labelSelector", Stage::Resource) => next.question.label_selector = first,
            ("check", Stage::Path | Stage::Resource) => {
                next.question.verb = first;
                return Ok(Val::Decision(Rc::new(self.authorizer.decide(&next.question))));
            }
            _ => return Err(EvalError::no_overload()),
        }
        Ok(Val::Check(Rc::new(next)))
    }
}
