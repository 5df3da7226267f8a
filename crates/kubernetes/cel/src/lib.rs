//! The Common Expression Language as Kubernetes speaks it: for rules of custom resources, for admission policies and
//! match conditions, and for properties that users write.
//!
//! An [`Environment`] says which variables there are and what is declared of them. It compiles expressions into
//! [`Program`]s, with the type errors and cost estimates of the real server; a program is evaluated on values that
//! are borrowed from trees, of which only what it reaches is looked at.
//!
//! ```
//! use cel::{COST_MAX, Environment, Shape, Val};
//! use object::value;
//!
//! let environment = Environment::new().with("object", Shape::any());
//! let program = environment.compile("object.spec.replicas <= 5").expect("a good expression");
//! let deployment = value!({"spec": {"replicas": 7}});
//! let outcome = program.evaluate(&[Some(Val::native(&deployment))], COST_MAX);
//! assert_eq!(outcome.value.expect("it is there").as_bool(), Some(false));
//! let wrong = environment.compile("object.spec.replicas <=").expect_err("something is missing");
//! assert!(wrong.to_string().starts_with("ERROR: <input>:1:24: Syntax error: mismatched input '<EOF>'"));
//! ```
//!
//! This crate must never know the time, what a kind means, or who asks.

mod ast;
mod authorizer;
mod checker;
mod cost;
mod escape;
mod eval;
mod functions;
mod issue;
mod lexer;
mod library;
mod macros;
mod parser;
mod pattern;
mod program;
mod shape;
mod types;
mod value;

pub use authorizer::{AccessRequest, Authorizer, Check, Decision};
pub use escape::escape;
pub use issue::{Issue, Issues};
pub use library::cidr::Cidr;
pub use library::convert::number_text;
pub use library::format::NamedFormat;
pub use library::semver::Semver;
pub use library::url::{Url, UrlError};
pub use pattern::{Pattern, PatternError};
pub use program::{COST_MAX, Environment, Evaluation, Program};
pub use shape::{Field, Fields, ListIdentity, REQUEST_BYTES_MAX, Shape, ShapeKind};
pub use types::Type;
pub use value::{EvalError, Scope, Str, Val};
