//! Probes for the services that a cluster depends on: databases, caches, queues, object stores, DNS and HTTP
//! APIs.
//!
//! A [`Target`] is a parsed connection URL. [`probe_all`] connects to each target in its own protocol and
//! records the last [`Phase`] it reached, the duration of each phase, and what the server reports about its
//! health. [`chapter()`] turns the results into a report chapter, and [`codes`] lists the possible findings.
//! [`Routes`] and [`AnnotatedServices`] find probes in a cluster's objects.
//! [`run_load`] sends requests at a fixed rate, and [`Measurement`] compares the latencies of two runs.
//!
//! ```
//! let target = probe::Target::parse("postgres://app:secret@db.shop:5432/orders").unwrap();
//! assert_eq!(target.to_string(), "postgres://app@db.shop/orders", "a password is never shown");
//! assert!(probe::Target::parse("postgras://db").unwrap_err().to_string().contains("did you mean"));
//! ```
//!
//! To add a protocol, write a module below `protocols` and list it in [`PROTOCOLS`]. The probe opens and times
//! the connection itself, and leaves authentication and the wire format to a maintained library. A module that has its own
//! code says why.
//!
//! # Invariants
//!
//! - Credentials appear in no text that this crate produces, even if a server echoes them.
//! - A length that a server announces is never trusted: data is read as it arrives, up to a limit.
//! - The crate writes to a server only when the caller requests it. It never prints. It gets files and environment
//!   variables from the caller; only the AWS credential chain and the DNS resolver read their own configuration.
//! - Only `gpu::driver` contains unsafe code.

mod annotated;
pub mod caller;
mod certificate;
mod chapter;
pub mod codes;
mod compare;
mod connection;
mod context;
mod error;
mod expected;
mod format;
pub mod gpu;
mod load;
#[cfg(test)]
mod manual_tests;
mod measurement;
mod memory;
mod protocols;
mod result;
mod routes;
mod spec;
mod target;
mod writes;

pub use annotated::AnnotatedServices;
pub use chapter::chapter;
pub use expected::Expected;
pub use load::{Block, LoadOptions, RATE_MAX, run_load};
pub use measurement::Measurement;
pub use memory::Memory;
pub use protocols::{ContractError, PROTOCOLS, Protocol};
pub use result::{Phase, ProbeFinding, ProbeResult};
pub use routes::{LoadTargetError, RouteAddress, RouteProbe, Routes, UnverifiedRoute};
pub use spec::{EXPORT_FILE, HttpSpec, HttpSpecError, ProbeSpec, ResolveError, SecretRef, SpecError};
pub use target::options::{COMMON_OPTIONS, UrlOption};
pub use target::{Target, TargetError};
pub use writes::check_writes;

use context::ProbeContext;
use error::ProbeError;
use futures_util::{StreamExt, stream};

use std::sync::Arc;
use std::time::Duration;

/// The number of targets that are probed at the same time.
const CONCURRENCY: usize = 16;

/// Probes every target, each within `limit`, and returns the results in the same order.
pub async fn probe_all(targets: &[Target], limit: Duration) -> Vec<ProbeResult> {
    let probes: Vec<_> = targets.iter().map(|target| probe_one(Arc::new(target.clone()), limit)).collect();
    stream::iter(probes).buffered(CONCURRENCY).collect().await
}

async fn probe_one(target: Arc<Target>, limit: Duration) -> ProbeResult {
    let mut context = ProbeContext::new(&target, limit);
    if let Err(error) = run_session(&target, &mut context).await {
        context.record_failure(error);
    }
    let mut result = context.result;
    for (name, meant) in target.unknown_options() {
        match meant {
            Some(meant) => {
                result.add_unknown(format!("unknown URL option {name:?}; did you mean {meant:?}?"))
            }
            None => result.add_fact(format!("URL option {name:?} ignored")),
        }
    }
    // A server may echo credentials or send terminal control sequences.
    let texts = result.facts.iter_mut().chain(&mut result.unknown).chain(&mut result.response);
    let texts = texts.chain(result.not_checked.iter_mut().flat_map(|(what, grant)| [what, grant]));
    texts
        .chain(result.findings.iter_mut().map(|found| &mut found.title))
        .for_each(|text| *text = redact::text(text));
    tracing::debug!(server = %target, timings = ?result.timings, findings = result.findings.len(), "probe finished");
    result
}

async fn run_session(target: &Target, context: &mut ProbeContext) -> Result<(), ProbeError> {
    let mut session = (target.protocol.open)(context).await?;
    let answered = context.phase(Phase::Query, session.query(&target.query)).await;
    let works = answered.is_ok();
    match answered {
        Ok(answer) => {
            let expected = target.expected.as_ref();
            if let Some(expected) = expected.filter(|expected| !session.meets(&answer, expected)) {
                context.result.add_finding(
                    codes::SERVER_ANSWER,
                    format!("the response is {:?}, expected {expected}", format::short(&answer)),
                );
                context.result.failed = Some(Phase::Query);
            }
            context.result.response = Some(answer);
        }
        Err(error) if error.is_inconclusive() => {
            context.result.failed = None;
            context.result.add_unknown(error.to_string());
        }
        // The health check below may explain the failure.
        Err(error) => context.record_failure(error),
    }
    let deadline = context.deadline();
    let examined = tokio::time::timeout_at(deadline, session.examine(context)).await;
    match examined {
        Ok(Err(error)) if works => {
            context.result.add_unknown(format!("cannot read the server's health status: {error}"))
        }
        Err(_) if works => context.result.add_unknown("timed out while reading the server's health status"),
        _ => {}
    }
    if works && target.protocol.has_write_test() && target.flag("write") == Some(true) {
        writes::check_one_write(&mut *session, context).await;
    }
    Ok(())
}
