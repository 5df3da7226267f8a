//! Decoders that convert JSON and YAML to the form of an object's Go type, with upstream's error messages.

pub(crate) mod base64;
pub(crate) mod conform;
pub(crate) mod convert;
pub(crate) mod diagnose;
pub(crate) mod document;
pub(crate) mod error;
pub(crate) mod former_groups;
mod go_time;
pub(crate) mod go_yaml;
