//! The authorizer, which expressions of admission policies may ask.
//!
//! Upstream: `k8s.io/apiserver/pkg/cel/library/authz.go`.

use crate::value::{EvalError, EvalResult, Val};
use std::rc::Rc;

/// Answers whether somebody may do something.
pub trait Authorizer: std::fmt::Debug {
    /// Decides on a question.
    fn decide(&self, question: &AccessRequest) -> Decision;
}

/// What the authorizer is asked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessRequest {
    /// Namespace and name of a service account that is asked about instead of who made the request.
    pub service_account: Option<(String, String)>,
    /// The path, if it is no question about a resource.
    pub path: Option<String>,
    /// The group of the resource.
    pub group: String,
    /// The resource.
    pub resource: String,
    /// The sub-resource.
    pub subresource: String,
    /// The namespace.
    pub namespace: String,
    /// The name of the object.
    pub name: String,
    /// The field selector, as it was written.
    pub field_selector: String,
    /// The label selector, as it was written.
    pub label_selector: String,
    /// What would be done.
    pub verb: String,
}

/// The authorizer's answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// Whether it is allowed.
    pub allowed: bool,
    /// Why.
    pub reason: String,
    /// Why there is no answer, empty if there is one.
    pub error: String,
}

/// A question as far as it was asked.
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
    /// Makes the value of the variable `authorizer`.
    pub fn begin(authorizer: &'a dyn Authorizer) -> Val<'a> {
        Val::Check(Rc::new(Self { authorizer, stage: Stage::Begin, question: AccessRequest::default() }))
    }

    /// Makes the value of the variable `authorizer.requestResource`.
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

    /// Goes on with a question by one of its functions.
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
