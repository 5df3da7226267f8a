//! Tests of the `seaworthy` binary that need no external server and download nothing.

#![cfg(unix)]

#[path = "../common/mod.rs"]
mod common;

mod active;
mod catalog;
mod check;
mod codes;
mod completions;
mod copy;
mod drift;
mod dump;
mod explore;
mod figures;
mod help;
mod inputs;
mod logging;
mod operators;
mod probe;
mod safety;
mod simulate;
mod steps;
mod support;
mod trial;
mod up;
mod verdicts;
mod webhooks;
mod workflow;
