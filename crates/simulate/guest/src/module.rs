//! Loads and validates WebAssembly modules. This module does not know what a guest does.

use crate::code::Code;
use crate::error::WasmError;
use crate::parts::Parts;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use wasmtime::Module;

/// A program that can be started any number of times.
#[derive(Clone)]
pub struct Guest {
    /// The core module, which every instance starts with.
    pub(crate) core: Module,
    pub(crate) code: Arc<Code>,
    digest: String,
    /// The Go module and the commit from which it was built.
    pub(crate) source: Option<String>,
}

/// A file cannot be used as a guest.
#[derive(Debug, thiserror::Error)]
pub enum ModuleError {
    #[error("{}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{}: {source}", path.display())]
    Invalid { path: PathBuf, source: WasmError },
}

impl Guest {
    /// Reads and prepares a module, using compiled code from `cache` where possible. An unwritable cache is
    /// not an error.
    pub fn load(path: &Path, cache: Option<&Path>) -> Result<Self, ModuleError> {
        let bytes = fs::read(path).map_err(|source| ModuleError::Read { path: path.to_owned(), source })?;
        Self::of_bytes(bytes, cache).map_err(|source| ModuleError::Invalid { path: path.to_owned(), source })
    }

    /// Like [`Self::load`], for a module in memory.
    pub fn of_bytes(bytes: Vec<u8>, cache: Option<&Path>) -> Result<Self, WasmError> {
        if !bytes.starts_with(b"\0asm") {
            return Err(WasmError::NotWasm);
        }
        let digest = crate::cache::digest(&bytes);
        let mut parts = Parts::of(bytes)?;
        let source = parts.source.take();
        let code = Code::new(parts, &digest, cache);
        let core = code.core()?;
        if core.get_export("seaworthy_step").is_none() {
            return Err(WasmError::MissingStepExport);
        }
        Ok(Self { core, code, digest, source })
    }

    /// Returns the digest of the module's file, SHA-256 in hexadecimal.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Returns how many modules had to be compiled while a run waited.
    pub fn translated(&self) -> usize {
        self.code.misses()
    }
}
