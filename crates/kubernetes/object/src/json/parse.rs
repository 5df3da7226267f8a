//! Parses JSON directly into a tree.

use super::JsonError;
use crate::Value;
use crate::convert::ValueSeed;
use serde::de::DeserializeSeed;
use std::cell::Cell;

pub(super) fn parse(text: &[u8], depth_max: usize, repeats: Option<&Cell<bool>>) -> Result<Value, JsonError> {
    let mut reader = serde_json::Deserializer::from_slice(text);
    // Our own visitor counts the depth, so that the limit is configurable.
    reader.disable_recursion_limit();
    let value = ValueSeed { depth_left: depth_max, repeats }.deserialize(&mut reader)?;
    reader.end()?;
    Ok(value)
}
