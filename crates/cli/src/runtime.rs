//! The one tokio runtime of the process. Libraries are async or take a [`Handle`]; none builds its own.

use std::sync::LazyLock;
use tokio::runtime::{Builder, Handle, Runtime};

/// Built on first use, so that commands without network I/O start no threads.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    // The limit keeps a probe pod on a 256-core node within its memory request.
    let workers = std::thread::available_parallelism().map_or(1, usize::from).min(8);
    let runtime = Builder::new_multi_thread().worker_threads(workers).thread_name("io").enable_all().build();
    runtime.expect("the operating system provides threads and an event queue")
});

pub(crate) fn handle() -> &'static Handle {
    RUNTIME.handle()
}

/// Runs a future on the calling thread, which must not be inside another `block_on`. The future may use
/// `tokio::task::spawn_local`; tasks that it leaves behind are dropped.
pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    handle().block_on(tokio::task::LocalSet::new().run_until(future))
}
