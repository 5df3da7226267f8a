//! What a cluster depends on, asked as its clients ask: databases, caches, queues, stores, names and interfaces.
//!
//! A [`Target`] is an address as connection strings write it. [`ask_all`] talks to each in its own protocol and says how
//! far that got ([`Phase`]), how long each phase took, and what the server says of itself; [`chapter`] makes a chapter of a
//! report of it. What can be wrong stands in [`RULES`], a row for each code.
//!
//! ```
//! let target = probe::Target::parse("postgres://app:secret@db.shop:5432/orders").unwrap();
//! assert_eq!(target.to_string(), "postgres://app@db.shop/orders", "a password is never shown");
//! assert!(probe::Target::parse("postgras://db").unwrap_err().contains("did you mean"));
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
pub use load::{Block, Load, RATE_MAX, run as load};
pub use measurement::Measured;
pub use protocols::{PROTOCOLS, Protocol};
pub use result::{Found, Phase, Seen};
pub use rules::{RULES, Rule, fails, warns};
pub use spec::{CARRIED, Kept, Request};
pub use target::{Expected, Target};
pub use writes::write;

use context::Ask;
use error::Fault;
use futures_util::{StreamExt, stream};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// How many servers are asked at once.
const AT_ONCE: usize = 16;

/// Asks every target, each within a limit of time, and gives what was learnt in their order.
///
/// # Errors
/// When this machine has no sockets to give.
pub fn ask_all(targets: &[Target], limit: Duration) -> io::Result<Vec<Seen>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let asked = stream::iter(targets).map(|target| ask(Arc::new(target.clone()), limit));
    Ok(runtime.block_on(asked.buffered(AT_ONCE).collect()))
}

/// Asks one target.
async fn ask(target: Arc<Target>, limit: Duration) -> Seen {
    let mut ask = Ask::new(&target, limit);
    if let Err(fault) = talk(&target, &mut ask).await {
        ask.blame(fault);
    }
    let mut seen = ask.seen;
    for (name, meant) in target.unknown_options() {
        match meant {
            Some(meant) => seen.miss(format!("what {name}= asks for: did you mean {meant}=?")),
            None => seen.learn(format!("{name}= is not used")),
        }
    }
    // A server may repeat what proves who asks, or say what a terminal would take for orders.
    let texts = seen.facts.iter_mut().chain(&mut seen.unknown).chain(&mut seen.answer);
    texts
        .chain(seen.found.iter_mut().map(|found| &mut found.title))
        .for_each(|text| *text = redact::text(text));
    seen
}

async fn talk(target: &Target, ask: &mut Ask) -> Result<(), Fault> {
    let mut session = (target.protocol.open)(ask).await?;
    let answered = ask.phase(Phase::Query, session.query(&target.question)).await;
    let works = answered.is_ok();
    match answered {
        Ok(answer) => {
            if let Some(expected) = target.expected.as_ref().filter(|expected| !expected.is_met_by(&answer)) {
                ask.seen.find(
                    "SERVER_ANSWER",
                    format!("it answers {:?}, not {expected}", format::short(&answer)),
                );
                ask.seen.failed = Some(Phase::Query);
            }
            ask.seen.answer = Some(answer);
        }
        // What it says of itself may tell why.
        Err(fault) => ask.blame(fault),
    }
    let deadline = ask.deadline();
    let examined = tokio::time::timeout_at(deadline, session.examine(ask)).await;
    match examined {
        Ok(Err(fault)) if works => ask.seen.miss(format!("how it is: {}", fault.reason)),
        Err(_) if works => ask.seen.miss("how it is: it did not say so in time"),
        _ => {}
    }
    Ok(())
}
