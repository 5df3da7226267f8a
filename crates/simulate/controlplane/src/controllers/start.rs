//! How a controller starts: it hears of changes, waits until its caches are filled, and works on what its queues hold.

use crate::machinery::{Lister, Notification, WorkQueue, run_workers};
use sim::Ctx;
use std::fmt::Display;
use std::rc::Rc;

/// A controller that is being started.
pub(super) struct Start<'a, C> {
    ctx: &'a Ctx,
    controller: &'a Rc<C>,
}

impl<'a, C: 'static> Start<'a, C> {
    /// Begins with a controller that is made.
    pub(super) fn of(ctx: &'a Ctx, controller: &'a Rc<C>) -> Self {
        Self { ctx, controller }
    }

    /// Has it hear of each change that a lister is told.
    pub(super) fn hears(self, lister: &Lister, handle: impl Fn(&C, &Notification) + 'static) -> Self {
        let controller = self.controller.clone();
        lister.informer().handle(move |notification| handle(&controller, notification));
        self
    }

    /// Waits until listers show all that there is.
    pub(super) async fn once_filled(self, listers: impl IntoIterator<Item = &Lister>) -> Self {
        for lister in listers {
            lister.informer().wait_for_sync().await;
        }
        self
    }

    /// Has so many workers sync what a queue holds.
    pub(super) fn works<K, E>(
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

    /// Goes on as long as its process.
    pub(super) async fn for_ever(self) {
        std::future::pending::<()>().await;
    }
}
