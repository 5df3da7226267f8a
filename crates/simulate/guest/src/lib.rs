//! Real controllers inside the simulation.

mod cache;
mod code;
mod container;
mod disk;
mod error;
mod files;
mod frames;
pub mod go;
mod host;
mod instance;
pub mod kubernetes;
mod library;
mod module;
mod parts;
mod past;
mod process;

pub use container::Container;
pub use error::{StartError, WasmError};
pub use frames::{Garbled, Heard, Said};
pub use instance::{Bounds, End, Running, Snapshot, Step, Template};
pub use library::{Library, LibraryError};
pub use module::{Guest, ModuleError};
pub use process::Loaded;
