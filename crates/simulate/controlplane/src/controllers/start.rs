//! The common startup of a controller: register event handlers, wait for caches to sync, and start workers.

use crate::indexes::controller;
use crate::machinery::{Lister, Notification, WorkQueue, run_workers};
use crate::world::World;
use sim::Ctx;
use std::cell::Cell;
use std::fmt::Display;
use std::rc::Rc;

/// Returns whether an object has a controller of another kind, before and after an event.
pub(super) fn concerns_only_others(notification: &Notification, kind: &str) -> bool {
    let is_of_others = |object| controller(object)["kind"].as_str().is_some_and(|own| own != kind);
    is_of_others(notification.object())
        && !matches!(notification, Notification::Update(old, _) if !is_of_others(old))
}

/// A controller that is being started.
pub(super) struct ControllerRunner<'a, C> {
    ctx: &'a Ctx,
    controller: &'a Rc<C>,
    /// Whether the initial lists are being read, with fast paths.
    skips_additions: Rc<Cell<bool>>,
}

impl<'a, C: 'static> ControllerRunner<'a, C> {
    pub(super) fn of(ctx: &'a Ctx, controller: &'a Rc<C>) -> Self {
        Self { ctx, controller, skips_additions: Rc::new(Cell::new(ctx.world::<World>().has_fast_paths())) }
    }

    /// Registers an event handler on a lister.
    pub(super) fn on_event(self, lister: &Lister, handle: impl Fn(&C, &Notification) + 'static) -> Self {
        let controller = self.controller.clone();
        lister.informer().handle(move |notification| handle(&controller, notification));
        self
    }

    /// Registers a handler that, for an added object, only enqueues keys that another handler enqueues at startup anyway.
    /// With fast paths it does not get the objects that are added before the caches have synced.
    pub(super) fn on_related_event(
        self,
        lister: &Lister,
        handle: impl Fn(&C, &Notification) + 'static,
    ) -> Self {
        let skips = self.skips_additions.clone();
        self.on_event(lister, move |controller, notification| {
            if !(skips.get() && matches!(notification, Notification::Add(_))) {
                handle(controller, notification);
            }
        })
    }

    /// Waits until the listers have synced.
    pub(super) async fn wait_for_caches(self, listers: impl IntoIterator<Item = &Lister>) -> Self {
        for lister in listers {
            lister.informer().wait_for_sync().await;
        }
        self.skips_additions.set(false);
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
        let controller = self.controller.clone();
        let sync = Rc::new(sync);
        run_workers(self.ctx, queue, workers, move |key| {
            let controller = controller.clone();
            let sync = sync.clone();
            async move { sync(&controller, key).await }
        });
        self
    }

    /// Runs until the process ends.
    pub(super) async fn run_forever(self) {
        std::future::pending::<()>().await;
    }
}
