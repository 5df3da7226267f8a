//! The `runtime.Unknown` envelope around an object: its prefix and field numbers.

/// The prefix of every object in protobuf form.
pub const MAGIC: &[u8] = b"k8s\0";

pub const TYPE: u32 = 1;
pub const RAW: u32 = 2;

// Fields of the `TYPE` message.
pub const API_VERSION: u32 = 1;
pub const KIND: u32 = 2;
