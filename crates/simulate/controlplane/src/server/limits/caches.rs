//! The work of watch caches: their initial lists, and the decoding of each event.

use super::cores::TURN;
use super::fan_out::FAN_OUT;
use super::{Limits, Memory};
use crate::capacity::{Account, Measure, per_kib, times};
use crate::costs::QueueKind;
use crate::server::ApiServer;
use crate::server::cache::CacheInput;
use apiserver::Verb;
use object::{GroupResource, Text};
use std::rc::Rc;
use std::time::Duration;

/// The name under which this work is reported, beside the clients.
const CACHE: &str = "(watch cache)";
/// The `Retry-After` of a cache that is not ready grows exponentially with its downtime, since Kubernetes 1.33
/// (`calculateRetryAfterForUnreadyCache` in `storage/cacher/util.go`).
const RETRY_AFTER_GROWS_SINCE: u32 = 33;
const RETRY_AFTER_GROWTH_PER_SECOND: f64 = 0.06;
const RETRY_AFTER_MAX_S: f64 = 30.0;

impl ApiServer {
    /// Initializes all watch caches. The first start of a run is free, because the cluster has been running before.
    pub(in crate::server) fn fill_caches(self: &Rc<Self>, limits: &Rc<Limits>, is_first_link: bool) {
        let state = self.known_state();
        limits.flow_control.borrow_mut().configure(&state);
        if self.ctx.incarnation() > 1 || !is_first_link {
            for (resource, bytes) in limits.model.bytes(&state, self.ctx.now()) {
                fill_cache(limits, resource.into(), bytes);
            }
        }
        limits.unlinked_at.set(None);
    }

    /// Returns the seconds of the `Retry-After` with which a watch cache that is not ready rejects a request.
    pub(in crate::server) fn cold_retry_after_s(&self, resource: &str) -> u32 {
        let grows = u32::from(self.config.api.version().minor()) >= RETRY_AFTER_GROWS_SINCE;
        let Some(limits) = self.limits.as_ref().filter(|limits| limits.is_corrected && grows) else {
            return 1;
        };

        let since = limits.cold.borrow().get(resource).copied().or(limits.unlinked_at.get());
        let downtime = since.map_or(Duration::ZERO, |since| self.ctx.now().since(since));
        (RETRY_AFTER_GROWTH_PER_SECOND * downtime.as_secs_f64()).exp().min(RETRY_AFTER_MAX_S) as u32
    }

    /// Works on the events that are due, for one turn. Returns how many entries that completed.
    pub(in crate::server) async fn decode_events(&self, limits: &Limits, resource: &GroupResource) -> usize {
        let model = &limits.model;
        let server = &limits.model.capacity.server;
        let now = self.ctx.now();
        let name: Text = resource.to_string().into();
        let size = model.size(&name, &self.known_state(), now);
        let each = model.costs.cache_event + per_kib(server.decode_per_kib, size);
        let mut entries = 0;
        let mut cpu = Duration::ZERO;
        let mut deliveries = 0;
        self.with_cache(resource, |cache| {
            for (_, entry) in cache.lagging.iter().take_while(|(due, _)| *due <= now) {
                if let CacheInput::Put(event, _) = entry {
                    if !cpu.is_zero() && cpu + each > TURN {
                        break;
                    }
                    cpu += each;
                    deliveries += limits.watchers(&name, event.key.namespace());
                }
                entries += 1;
            }
        });

        let account = Account::new(model, &CACHE.into(), Verb::Watch, &name);
        if limits.is_corrected {
            limits.work_ahead(cpu, &account).await;
            return entries;
        }

        // In the first edition, the cache's next turn waits until every watcher has got these events.
        limits.work(cpu, &account).await;
        if deliveries > 0 {
            let cpu = times(server.watch_event + per_kib(server.watch_event_per_kib, size), deliveries);
            limits.cores.borrow_mut().reserve_spread(self.ctx.now(), cpu, deliveries);
            Account::new(model, &FAN_OUT.into(), Verb::Watch, &name).worked(self.ctx.now(), cpu);
        }
        entries
    }

    /// Records the lag of each cache. etcd cancels the watch of a cache whose next event it has compacted. That cache
    /// ends its watches and lists again.
    pub(super) fn measure_caches(&self, limits: &Rc<Limits>) {
        let model = &limits.model;
        let now = self.ctx.now();
        self.caches.borrow_mut().retain(|resource, cache| {
            let Some((due, next)) = cache.lagging.front() else { return true };
            let name = resource.to_string();
            let lag = now.since(*due);
            model.log.borrow_mut().record(Measure::WatchLag, &name, now, lag.as_secs_f64());
            self.world.work.measure(QueueKind::Cache, now, cache.lagging.len(), lag);
            let is_compacted = !lag.is_zero() && next.revision() < model.database.borrow().compacted;
            if is_compacted {
                self.world.count("kube-apiserver", "cache_restarts");
                cache.end_all();
                let state = self.known_state();
                let bytes = model.count(&name, &state) * model.size(&name, &state, now);
                fill_cache(limits, name.into(), bytes);
            }
            !is_compacted
        });
    }
}

fn fill_cache(limits: &Rc<Limits>, resource: Text, bytes: u64) {
    if limits.is_cold(&resource) {
        return;
    }

    let since = limits.unlinked_at.get().unwrap_or(limits.ctx.now());
    limits.cold.borrow_mut().insert(resource.clone(), since);
    let limits = limits.clone();
    limits.ctx.clone().spawn("cache-init", async move {
        limits.read_etcd(bytes).await;
        let mut memory = Memory::new(&limits);
        memory.grow(bytes);
        let cpu = per_kib(limits.model.capacity.server.decode_per_kib, bytes);
        limits.work(cpu, &Account::new(&limits.model, &CACHE.into(), Verb::List, &resource)).await;
        limits.cold.borrow_mut().remove(&resource);
    });
}
