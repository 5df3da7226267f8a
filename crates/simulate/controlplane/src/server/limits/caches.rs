//! The work of watch caches: their initial lists, and each event with its fan-out to the watchers.

use super::cores::TURN;
use super::{Limits, Memory};
use crate::capacity::{Account, Measure, per_kib, times};
use crate::costs::QueueKind;
use crate::server::ApiServer;
use crate::server::cache::CacheInput;
use apiserver::Verb;
use object::{GroupResource, Text};
use std::rc::Rc;
use std::time::Duration;

/// The names under which this work is reported, beside the clients.
const CACHE: &str = "(watch cache)";
const FAN_OUT: &str = "(watch events)";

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
        limits.work(cpu, &Account::new(model, &CACHE.into(), Verb::Watch, &name)).await;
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
    if !limits.cold.borrow_mut().insert(resource.clone()) {
        return;
    }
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
