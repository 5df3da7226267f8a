//! Errors of loading and starting a WebAssembly module.

use crate::instance::Termination;

/// A module is not valid WebAssembly, or was not built for the simulation.
#[derive(Debug, thiserror::Error)]
pub enum WasmError {
    #[error("the file is not a WebAssembly module; build it with `seaworthy guest build`")]
    NotWasm,
    #[error("invalid WebAssembly module: {0}")]
    Malformed(Box<dyn std::error::Error + Send + Sync>),
    #[error(
        "invalid WebAssembly module: a type or function index is out of range; build the module with `seaworthy guest build`"
    )]
    IndexOutOfRange,
    #[error(
        "invalid WebAssembly module: it calls an undefined function; build the module with `seaworthy guest build`"
    )]
    UnknownCallee,
    #[error(
        "unsupported WebAssembly module: import {name} is not a function; build the module with `seaworthy guest build`"
    )]
    UnsupportedImport { name: String },
    #[error(
        "unsupported WebAssembly module: it has an element segment that Go does not generate; build the module with `seaworthy guest build`"
    )]
    UnsupportedElementSegment,
    #[error(
        "unsupported WebAssembly module: its table offset is not a constant; build the module with `seaworthy guest build`"
    )]
    NonConstantTableOffset,
    #[error(
        "unsupported WebAssembly module: it has a start function; build the module with `seaworthy guest build`"
    )]
    StartFunction,
    #[error(
        "unsupported WebAssembly module: expected exactly one memory and one table; build the module with `seaworthy guest build`"
    )]
    MemoryOrTableCount,
    #[error(
        "the WebAssembly module does not import the Go package `seaworthy`, or was not built with -buildmode=c-shared; \
         build the module with `seaworthy guest build`"
    )]
    MissingStepExport,
    #[error("{0:#}")]
    Compile(wasmtime::Error),
    #[error("the WebAssembly compiler panicked")]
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
