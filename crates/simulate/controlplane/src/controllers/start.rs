//! The common startup of a controller: register event handlers, wait for caches to sync, and start workers.

use crate::machinery::{Lister, Notification, WorkQueue, run_workers};
use sim::Ctx;
use std::fmt::Display;
use std::rc::Rc;

/// A controller that is being started.
pub(super) struct ControllerRunner<'a, C> {
    ctx: &'a Ctx,
    controller: &'a Rc<C>,
}

impl<'a, C: 'static> ControllerRunner<'a, C> {
    pub(super) fn of(ctx: &'a Ctx, controller: &'a Rc<C>) -> Self {
        Self { ctx, controller }
    }

    /// Registers an event handler on a lister.
    pub(super) fn on_event(self, lister: &Lister, handle: impl Fn(&C, &Notification) + 'static) -> Self {
        let controller = self.controller.clone();
        lister.informer().handle(move |notification| handle(&controller, notification));
        self
    }

    /// Waits until the listers have synced.
    pub(super) async fn wait_for_caches(self, listers: impl IntoIterator<Item = &Lister>) -> Self {
        for lister in listers {
            lister.informer().wait_for_sync().await;
        }
        self
    }

    /// Starts workers that process a queue.
    pub(super) fn workers<K, E>(
        self,
        queue: &Rc<WorkQueue<K>>,
        workers: usize,
        sync: impl AsyncFn(&C, K) -> Result<(), E> + 'static,
    ) -> Self
    where
        K: Ord + Clone + Display + 'static,
        E: Display + 'static,
    {
        let (controller, sync) = (self.controller.clone(), Rc::new(sync));
        run_workers(self.ctx, queue, workers, move |key| {
            let (controller, sync) = (controller.clone(), sync.clone());
            async move { sync(&controller, key).await }
        });
        self
    }

    /// Runs until the process ends.
    pub(super) async fn run_forever(self) {
        std::future::pending::<()>().await;
    }
}
