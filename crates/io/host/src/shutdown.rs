//! Graceful shutdown on SIGINT (Ctrl-C) and SIGTERM (pod termination).

use futures::future::select;
use std::pin::pin;
use tokio::signal::unix::{SignalKind, signal};

/// Returns a future that completes on SIGINT or SIGTERM.
///
/// The handlers are installed by this call, not by the first poll, so a signal that arrives in between is not lost. They
/// stay installed until the process exits. Call this inside a tokio runtime (`block_on` or `Handle::enter`).
///
/// If a handler cannot be installed, its signal keeps the default action and terminates the process.
pub fn requested() -> impl Future<Output = ()> + Send + 'static {
    let interrupt = received(SignalKind::interrupt());
    let terminate = received(SignalKind::terminate());
    async move {
        select(pin!(interrupt), pin!(terminate)).await;
        tracing::debug!("shutdown requested");
    }
}

fn received(kind: SignalKind) -> impl Future<Output = ()> + Send + 'static {
    let handler = signal(kind).inspect_err(|error| tracing::warn!(%error, "cannot install a signal handler"));
    async move {
        match handler {
            Ok(mut handler) => _ = handler.recv().await,
            Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::{Signal, getpid, kill_process};
    use std::time::Duration;

    #[test]
    fn a_signal_before_the_first_poll_is_not_lost() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let requested = super::requested();
            kill_process(getpid(), Signal::TERM).unwrap();
            assert!(tokio::time::timeout(Duration::from_secs(30), requested).await.is_ok());
        });
    }
}
