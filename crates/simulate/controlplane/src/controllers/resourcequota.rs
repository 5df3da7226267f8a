//! The ResourceQuota controller (`pkg/controller/resourcequota`).
//!
//! Admission adds new objects to a quota's status. This controller publishes the hard limits and recomputes
//! usage from its informers when objects are deleted. If the informers are stale, so is the usage, and more
//! is admitted than the quota allows.

mod usage;

use super::start::ControllerRunner;
use super::{ControllerContext, discovery};
use crate::constants::{QUOTA_RESYNC, QUOTA_WORKERS};
use crate::kinds::QUOTAS;
use crate::machinery::{ApiError, Client, Lister, Notification, ObjectKey, PENDING_MAX, WorkQueue};
use apiserver::quota::{amounts, counts};
use object::{GroupResource, ObjectExt, Text, Value, value};
use schema::Verb;
use sim::sync::{Receiver, UnboundedSender, unbounded};
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// A request to recompute the quotas of a namespace that count a resource, because usage may have dropped.
struct Replenishment {
    resource: GroupResource,
    namespace: Text,
}

struct QuotaController {
    context: ControllerContext,
    client: Rc<Client>,
    quotas: Lister,
    monitors: BTreeMap<GroupResource, Lister>,
    ledgers: RefCell<BTreeMap<ObjectKey, usage::Ledger>>,
    queue: Rc<WorkQueue<ObjectKey>>,
    /// Quotas without a status come first, because they block admission.
    priority_queue: Rc<WorkQueue<ObjectKey>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    context.informers_started().await;
    let (changes, replenishments) = unbounded("resource-changes", PENDING_MAX);
    let monitors = watch_quotable(&context, &changes);
    let controller = Rc::new(QuotaController {
        client: context.client("resourcequota-controller"),
        quotas: context.lister(&QUOTAS),
        monitors,
        ledgers: RefCell::default(),
        queue: WorkQueue::new(&ctx, "resourcequota_primary"),
        priority_queue: WorkQueue::new(&ctx, "resourcequota_priority"),
        context,
    });
    let start =
        ControllerRunner::of(&ctx, &controller).on_event(&controller.quotas, QuotaController::quota_changed);
    ctx.spawn("replenish", controller.clone().replenish(replenishments));
    start
        .wait_for_caches(std::iter::once(&controller.quotas).chain(controller.monitors.values()))
        .await
        .workers(&controller.queue, QUOTA_WORKERS, QuotaController::sync)
        .workers(&controller.priority_queue, QUOTA_WORKERS, QuotaController::sync);
    loop {
        for quota in controller.quotas.list() {
            controller.queue.add(ObjectKey::of(&quota));
        }
        controller.context.pause(QUOTA_RESYNC).await;
    }
}

/// Watches all resources that a quota can count (`GetQuotableResources`, `DefaultIgnoredResources`).
fn watch_quotable(
    context: &ControllerContext,
    changes: &UnboundedSender<Replenishment>,
) -> BTreeMap<GroupResource, Lister> {
    let verbs = [Verb::Create, Verb::List, Verb::Watch, Verb::Delete];
    let mut monitors = BTreeMap::new();
    for resource in discovery::preferred(context.schema, &verbs) {
        if !resource.namespaced || &*resource.plural == "events" {
            continue;
        }
        let lister = context.lister(&resource.group_version_resource());
        let name = resource.group_resource();
        let changes = changes.clone();
        let context = context.clone();
        let handled = name.clone();
        let quotas = OnceCell::new();
        lister.informer().handle(move |notification| {
            let matters = match notification {
                Notification::Add(_) => false,
                // A quota that is added later is computed anyway.
                _ if context.has_fast_paths()
                    && quotas.get_or_init(|| context.lister(&QUOTAS)).is_empty() =>
                {
                    false
                }
                Notification::Update(old, new) => usage::may_fall(&handled, old, new, context.now()),
                Notification::Delete(_) => true,
            };
            if matters {
                let namespace = notification.object().namespace().into();
                let sent = changes.send(Replenishment { resource: handled.clone(), namespace });
                assert!(sent.is_ok(), "the quota controller is too far behind");
            }
        });
        monitors.insert(name, lister);
    }
    monitors
}

impl QuotaController {
    fn quota_changed(&self, notification: &Notification) {
        match notification {
            Notification::Add(quota) => self.add(quota),
            // This controller and admission write the status; that is no reason to recompute it.
            Notification::Update(old, new) if is_same(&old["spec"]["hard"], &new["spec"]["hard"]) => {}
            Notification::Update(_, quota) => self.add(quota),
            Notification::Delete(quota) => self.queue.add(ObjectKey::of(quota)),
        }
    }

    fn add(&self, quota: &Value) {
        let has_spec_changed = !is_same(&quota["spec"]["hard"], &quota["status"]["hard"]);
        let mut limited = quota["status"]["hard"].entries();
        let is_unknown = limited.any(|(name, _)| {
            let used = &quota["status"]["used"][name.as_str()];
            used.is_null() && self.monitors.keys().any(|resource| counts(resource, name.as_str()))
        });
        let queue = if has_spec_changed || is_unknown { &self.priority_queue } else { &self.queue };
        queue.add(ObjectKey::of(quota));
    }

    async fn replenish(self: Rc<Self>, mut replenishments: Receiver<Replenishment>) {
        while let Some(Replenishment { resource, namespace }) = replenishments.recv().await {
            for quota in self.quotas.list_in(&namespace) {
                let mut limited = quota["status"]["hard"].entries();
                if limited.any(|(name, _)| counts(&resource, name.as_str())) {
                    self.queue.add(ObjectKey::of(&quota));
                }
            }
        }
    }

    /// Updates `status.hard` and `status.used` if they changed.
    async fn sync(&self, key: ObjectKey) -> Result<(), ApiError> {
        let Some(quota) = self.quotas.get_key(&key) else {
            self.ledgers.borrow_mut().remove(&key);
            return Ok(());
        };
        let hard = &quota["spec"]["hard"];
        let status = &quota["status"];
        let mut used = amounts(&status["used"]);
        used.extend(self.ledgers.borrow_mut().entry(key).or_default().compute(
            &quota,
            &self.monitors,
            self.context.now(),
        ));
        used.retain(|name, _| !hard[name.as_str()].is_null());
        let is_dirty = status["hard"].is_null()
            || status["used"].is_null()
            || !is_same(hard, &status["hard"])
            || used != amounts(&status["used"]);
        if !is_dirty {
            return Ok(());
        }
        let mut shown = value!({});
        for (name, amount) in used {
            shown.set(&[name.as_str()], amount.to_string());
        }
        let mut next = quota.clone();
        next.set(&["status"], value!({"hard": hard, "used": shown}));
        self.client.update_status(&QUOTAS, &next).await.map(|_| ())
    }
}

/// Returns whether two maps contain equal quantities, regardless of notation.
fn is_same(one: &Value, other: &Value) -> bool {
    amounts(one) == amounts(other)
}
