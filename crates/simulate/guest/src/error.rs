//! Errors of loading and starting a WebAssembly module.

use crate::instance::Termination;

/// A module is not valid WebAssembly, or was not built for the simulation.
#[derive(Debug, thiserror::Error)]
pub enum WasmError {
    #[error("this is no WebAssembly; build it with `seaworthy guest build`")]
    NotWasm,
    #[error("this WebAssembly is damaged: {0}")]
    Malformed(Box<dyn std::error::Error + Send + Sync>),
    #[error("this WebAssembly is damaged: it names a type or a function that it does not have")]
    IndexOutOfRange,
    #[error("this WebAssembly is damaged: it calls a function that it does not have")]
    UnknownCallee,
    #[error("it imports {name}, which is no function")]
    UnsupportedImport { name: String },
    #[error("its table is filled in a way that Go does not use")]
    UnsupportedElementSegment,
    #[error("its table begins where no number says")]
    NonConstantTableOffset,
    #[error("it starts by itself")]
    StartFunction,
    #[error("it does not have one memory and one table")]
    MemoryOrTableCount,
    #[error(
        "the program does not use the package seaworthy, or was not built with -buildmode=c-shared; \
         `seaworthy guest build` does both"
    )]
    MissingStepExport,
    #[error("{0:#}")]
    Compile(wasmtime::Error),
    #[error("the compiler panicked")]
    CompilerPanicked,
}

/// A program failed before it reached its `main` function.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The module could not be linked or instantiated, for example because of an unknown import.
    #[error("{0:#}")]
    Instantiate(wasmtime::Error),
    /// The program terminated while its packages were initialized. `log` is the tail of its log.
    #[error("{end}\n{}", log.join("\n"))]
    Terminated { end: Termination, log: Vec<String> },
}
