//! The Common Expression Language (CEL) with the Kubernetes libraries, for CRD validation rules, admission
//! policies, match conditions and user-defined properties.
//!
//! An [`Environment`] declares variables and compiles an expression into a [`Program`], with the same type
//! errors and cost estimates as the real server. A program evaluates on values borrowed from objects, and
//! converts only the fields it accesses.
//!
//! ```
//! use cel::{COST_MAX, Environment, Shape, Val};
//! use object::value;
//!
//! let environment = Environment::new().with("object", Shape::any());
//! let program = environment.compile("object.spec.replicas <= 5").expect("a valid expression");
//! let deployment = value!({"spec": {"replicas": 7}});
//! let outcome = program.evaluate(&[Some(Val::native(&deployment))], COST_MAX);
//! assert_eq!(outcome.value.expect("the field exists").as_bool(), Some(false));
//! let wrong = environment.compile("object.spec.replicas <=").expect_err("an operand is missing");
//! assert!(wrong.to_string().starts_with("ERROR: <input>:1:24: Syntax error: mismatched input '<EOF>'"));
//! ```
//!
//! The function table is upstream's, and `tests/recorded` holds the results of `cel-go` for several hundred
//! expressions. The `cel` crate on crates.io was not used because it has neither a type checker nor cost
//! estimates, and those decide which CRDs and policies a real server accepts.
//!
//! # Invariants
//!
//! - Evaluation always terminates. Source length, nesting depth and runtime cost are bounded, and no input
//!   panics.
//! - A result depends only on the expression and its variables. There is no clock, and authorization goes
//!   through the [`Authorizer`] trait.

pub mod ast;
mod authorizer;
mod checker;
mod cost;
mod escape;
mod eval;
mod functions;
mod host;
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
pub use escape::{escape, is_reserved};
pub use host::{Host, HostCall, HostFunctions};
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
