//! Modules: files of WebAssembly, and what of them runs.
//!
//! This module must never know what a guest does.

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
    /// What every instance begins with.
    pub(crate) core: Module,
    pub(crate) code: Arc<Code>,
    digest: String,
}

/// A file cannot be used as a guest.
#[derive(Debug, thiserror::Error)]
pub enum ModuleError {
    /// The file cannot be read.
    #[error("{}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: std::io::Error,
    },
    /// It is no WebAssembly that runs here.
    #[error("{}: {source}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        source: WasmError,
    },
}

impl Guest {
    /// Reads a module and makes it ready, or takes what an earlier time left in `cache`.
    ///
    /// # Errors
    /// [`ModuleError`] if the file is unreadable, no WebAssembly, or not built for the simulation. A cache that cannot
    /// be written costs time, and is no error.
    pub fn load(path: &Path, cache: Option<&Path>) -> Result<Self, ModuleError> {
        let bytes = fs::read(path).map_err(|source| ModuleError::Read { path: path.to_owned(), source })?;
        Self::of_bytes(bytes, cache).map_err(|source| ModuleError::Invalid { path: path.to_owned(), source })
    }

    /// Makes a module ready, as [`Self::load`] does.
    ///
    /// # Errors
    /// With what is wrong with it.
    pub fn of_bytes(bytes: Vec<u8>, cache: Option<&Path>) -> Result<Self, WasmError> {
        if !bytes.starts_with(b"\0asm") {
            return Err(WasmError::NotWasm);
        }
        let digest = crate::cache::digest(&bytes);
        let code = Code::new(Parts::of(bytes)?, &digest, cache);
        let core = code.core()?;
        if core.get_export("seaworthy_step").is_none() {
            return Err(WasmError::MissingStepExport);
        }
        Ok(Self { core, code, digest })
    }

    /// Gives the digest of the module's file, SHA-256 in hexadecimal.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Gives how many of its parts had to be translated while a run waited.
    pub fn translated(&self) -> usize {
        self.code.misses()
    }
}
