//! What a cluster depends on, asked as its clients ask: databases, caches, queues, stores, names and interfaces.
//!
//! A [`Target`] is an address as connection strings write it. [`probe_all`] talks to each in its own protocol and says how
//! far that got ([`Phase`]), how long each phase took, and what the server says of itself; [`chapter`] makes a chapter of a
//! report of it. What can be wrong stands in [`RULES`], a row for each code.
//!
//! ```
//! let target = probe::Target::parse("postgres://app:secret@db.shop:5432/orders").unwrap();
//! assert_eq!(target.to_string(), "postgres://app@db.shop/orders", "a password is never shown");
//! assert!(probe::Target::parse("postgras://db").unwrap_err().to_string().contains("did you mean"));
//! ```
//!
//! The protocols are spoken by the few messages that a probe needs, each written against the protocol's documentation.
//! The client crates for them were measured: together they take longer to build than there is time for in a first build.
//!
//! This crate must never write to a server unless it was told to, print, or read the environment.

mod certificate;
mod chapter;
mod compare;
mod connection;
mod context;
mod error;
mod format;
pub mod gpu;
mod ingress;
mod load;
mod measurement;
mod protocols;
mod result;
mod rules;
mod spec;
mod target;
mod writes;

pub use chapter::chapter;
pub use ingress::remember;
pub use load::{Block, LoadOptions, RATE_MAX, run_load};
pub use measurement::Measurement;
pub use protocols::{ContractError, PROTOCOLS, Protocol};
pub use result::{Phase, ProbeFinding, ProbeResult};
pub use rules::{RULES, Rule, fails, warns};
pub use spec::{EXPORT_FILE, ProbeSpec, ResolveError, SecretRef, SpecError};
// TRANSITION
pub use spec::ProbeSpec as Request;
pub use target::{Expected, Target, TargetError};
pub use writes::check_writes;

use context::ProbeContext;
use error::ProbeError;
use futures_util::{StreamExt, stream};

use std::sync::Arc;
use std::time::Duration;

/// How many servers are asked at once.
const CONCURRENCY: usize = 16;

/// Asks every target, each within a limit of time, and gives what was learnt in their order.
///
/// # Errors
/// When this machine has no sockets to give.
pub async fn probe_all(targets: &[Target], limit: Duration) -> Vec<ProbeResult> {
    let probes: Vec<_> = targets.iter().map(|target| probe_one(Arc::new(target.clone()), limit)).collect();
    stream::iter(probes).buffered(CONCURRENCY).collect().await
}

/// Asks one target.
async fn probe_one(target: Arc<Target>, limit: Duration) -> ProbeResult {
    let mut context = ProbeContext::new(&target, limit);
    if let Err(error) = run_session(&target, &mut context).await {
        context.record_failure(error);
    }
    let mut result = context.result;
    for (name, meant) in target.unknown_options() {
        match meant {
            Some(meant) => result.add_unknown(format!("what {name}= asks for: did you mean {meant}=?")),
            None => result.add_fact(format!("{name}= is not used")),
        }
    }
    // A server may repeat what proves who asks, or say what a terminal would take for orders.
    let texts = result.facts.iter_mut().chain(&mut result.unknown).chain(&mut result.response);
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
            if let Some(expected) = target.expected.as_ref().filter(|expected| !expected.is_met_by(&answer)) {
                context.result.add_finding(
                    "SERVER_ANSWER",
                    format!("it answers {:?}, not {expected}", format::short(&answer)),
                );
                context.result.failed = Some(Phase::Query);
            }
            context.result.response = Some(answer);
        }
        // What it says of itself may tell why.
        Err(error) => context.record_failure(error),
    }
    let deadline = context.deadline();
    let examined = tokio::time::timeout_at(deadline, session.examine(context)).await;
    match examined {
        Ok(Err(error)) if works => context.result.add_unknown(format!("how it is: {error}")),
        Err(_) if works => context.result.add_unknown("how it is: it did not say so in time"),
        _ => {}
    }
    Ok(())
}
