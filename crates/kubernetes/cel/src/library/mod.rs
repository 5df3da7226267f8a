//! The implementations of the declared functions.

pub(crate) mod cidr;
pub(crate) mod convert;
pub(crate) mod cost;
pub(crate) mod format;
mod lists;
pub(crate) mod literals;
pub(crate) mod objects;
mod operators;
mod optional;
pub(crate) mod printf;
mod resources;
pub(crate) mod semver;
pub(crate) mod strings;
mod time;
pub(crate) mod url;

use crate::value::{EvalResult, Val};

/// A function implementation. The receiver is the first argument.
pub(crate) type NativeFunction = for<'a> fn(&[Val<'a>]) -> EvalResult<'a>;

/// Finds the implementation of a function.
pub(crate) fn find(name: &str) -> Option<NativeFunction> {
    operators::find(name)
        .or_else(|| convert::find(name))
        .or_else(|| strings::find(name))
        .or_else(|| lists::find(name))
        .or_else(|| time::find(name))
        .or_else(|| optional::find(name))
        .or_else(|| resources::find(name))
        .or_else(|| format::find(name))
        .or_else(|| objects::find(name))
}
