//! Tests that write: one value that is read back, or many rows during a failover.

use crate::chapter::{LAYER, finding};
use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::protocols::{Session, TEST_VALUE, random_suffix};
use crate::result::ProbeFinding;
use crate::target::Target;
use report::duration::largest_unit;
use report::{Chapter, CheckResult, Figure, Outcome, count_of};

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The pause after each write attempt.
const PAUSE: Duration = Duration::from_millis(20);
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// The age at which the writer replaces its session. PostgreSQL's smart shutdown waits for open sessions, so a lasting
/// session would delay the failover that it measures.
const SESSION_AGE_MAX: Duration = Duration::from_secs(1);
/// How long the database may take to recover before the final count.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// The limit on failed writes, whose outcome is unknown.
const UNKNOWN_MAX: usize = 10_000;

#[derive(Debug, Default)]
struct WriteLedger {
    taken: u64,
    /// The unacknowledged writes, which may or may not have been committed.
    unknown: Vec<u64>,
    longest_pause: Duration,
    missing: u64,
}

/// Writes a value and reads it back, for the URL option `write=true`.
pub(crate) async fn check_one_write(session: &mut dyn Session, context: &mut ProbeContext) {
    if context.target.is_untrusted {
        context.result.add_unknown("nothing was written, because a Service annotation cannot use write=true");
        return;
    }
    let name = format!("seaworthy_probe_{}", random_suffix());
    let (code, problem) = match timeout_at(context.deadline(), session.write_and_read(&name)).await {
        Ok(Ok(read)) if read == TEST_VALUE => {
            context.result.add_fact("test value written and read back");
            return;
        }
        Ok(Ok(_)) => (codes::SERVER_ANSWER, "the server did not return the written value".to_owned()),
        Ok(Err(error)) => (error.code().unwrap_or(codes::SERVER_ANSWER), error.to_string()),
        Err(_) => (codes::SERVER_SILENT, format!("timed out while writing {name}")),
    };
    context.result.add_finding(code, format!("the test write failed: {problem}"));
}

/// Inserts rows into a new table until `is_over` is set, and then counts them. A gap between successful
/// writes that is longer than `pause_max` is a finding.
pub async fn check_writes(target: &Target, pause_max: Duration, is_over: &AtomicBool) -> Chapter {
    let target = Arc::new(target.clone());
    let ledger = write_until(&target, is_over).await;
    let mut check =
        CheckResult::new(&target.to_string(), LAYER, "the database keeps every write that it acknowledges");
    match ledger {
        Err(error) => {
            check = check.with_errors([error.to_string()]);
            Chapter::of_checks("writes", "Writes", vec![check])
        }
        Ok(ledger) => {
            let found = |code, title| ProbeFinding { code, outcome: Outcome::Fail, title };
            let lost = (ledger.missing > 0).then(|| {
                let title = format!(
                    "the database lost {} of {}",
                    ledger.missing,
                    count_of(ledger.taken, "acknowledged write")
                );
                found(codes::SERVER_WRITES_LOST, title)
            });
            let late = (ledger.longest_pause > pause_max).then(|| {
                let title = format!(
                    "the database accepted no writes for {} (--pause-max is {})",
                    largest_unit(ledger.longest_pause),
                    largest_unit(pause_max)
                );
                found(codes::SERVER_WRITES_PAUSED, title)
            });
            check = check.with_findings(lost.into_iter().chain(late).map(|found| finding(&target, &found)));
            let mut chapter = Chapter::of_checks("writes", "Writes", vec![check]);
            chapter.headline = format!("{} acknowledged and then looked up", count_of(ledger.taken, "write"));
            chapter.figures.push(Figure::new("longest pause", ledger.longest_pause.as_secs_f64(), "s"));
            chapter
        }
    }
}

async fn write_until(target: &Arc<Target>, is_over: &AtomicBool) -> Result<WriteLedger, ProbeError> {
    let table = format!("seaworthy_writes_{}", random_suffix());
    let mut session = Some(open(target).await?);
    if let Some(session) = &mut session {
        session.execute(&format!("create table {table} (n bigint primary key)")).await?;
    }

    let mut last_write = Instant::now();
    let mut ledger = WriteLedger::default();
    let mut number = 0;
    let mut opened = Instant::now();
    while !is_over.load(Ordering::Relaxed) {
        number += 1;
        if opened.elapsed() > SESSION_AGE_MAX {
            (session, opened) = (None, Instant::now());
        }

        let written = async {
            if session.is_none() {
                session = Some(open(target).await?);
            }
            let Some(session) = &mut session else { return Ok(()) };
            session.execute(&format!("insert into {table} values ({number})")).await.map(drop)
        };
        match timeout(WRITE_TIMEOUT, written).await {
            Ok(Ok(())) => {
                ledger.taken += 1;
                ledger.longest_pause = ledger.longest_pause.max(last_write.elapsed());
                last_write = Instant::now();
            }
            // A server that disconnects or rejects a write may no longer be the primary.
            _ => {
                session = None;
                ledger.unknown.push(number);
                if ledger.unknown.len() > UNKNOWN_MAX {
                    return Err(ProbeError::TooManyFailedWrites);
                }
            }
        }

        sleep(PAUSE).await;
    }

    ledger.longest_pause = ledger.longest_pause.max(last_write.elapsed());

    // A failed write may or may not have been committed, so its row is not counted.
    let unknown = ledger.unknown.iter().map(|number| format!(" and n <> {number}")).collect::<String>();
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    let row_count = loop {
        let counted = async {
            let mut session = open(target).await?;
            let row_count =
                session.execute(&format!("select count(*) from {table} where n > 0{unknown}")).await?;
            // If this fails, the table can be recognized by its name.
            drop(session.execute(&format!("drop table {table}")).await);
            Ok::<_, ProbeError>(row_count)
        };
        match counted.await {
            Ok(row_count) => break row_count,
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => sleep(Duration::from_millis(500)).await,
        }
    };

    let row_count: u64 = row_count.trim().parse().map_err(|_| ProbeError::InvalidRowCount)?;
    ledger.missing = ledger.taken.saturating_sub(row_count);
    Ok(ledger)
}

async fn open(target: &Arc<Target>) -> Result<Box<dyn Session>, ProbeError> {
    let mut context = ProbeContext::for_known_server(target, WRITE_TIMEOUT);
    (target.protocol.open)(&mut context).await
}
