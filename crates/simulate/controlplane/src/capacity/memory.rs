//! The memory limit of API servers, simulated or real.

use super::{CapacityModel, Measure};
use crate::World;
use crate::constants::{CONTAINER_BACKOFF_MAX, CONTAINER_BACKOFF_MIN, CONTAINER_BACKOFF_RESET};
use sim::Ctx;
use std::time::Duration;

impl CapacityModel {
    /// Records the memory of the API server of `ctx`, and returns whether it exceeds the limit.
    pub(crate) fn record_memory(&self, ctx: &Ctx, bytes: u64) -> bool {
        let limit = self.capacity.server.memory.unwrap_or(u64::MAX);
        self.log.borrow_mut().record(
            Measure::Memory,
            &ctx.process_name(),
            ctx.now(),
            bytes.min(limit) as f64,
        );
        bytes > limit
    }

    /// Kills the API server of `ctx`, and restarts it with the kubelet's backoff.
    pub(crate) fn oom_kill(&self, ctx: &Ctx, bytes: u64) {
        let now = ctx.now();
        let name = ctx.process_name();

        let mut kills = self.kills.borrow_mut();
        let recent = kills.get(&*name).filter(|(at, _)| now.since(*at) < CONTAINER_BACKOFF_RESET);
        let delay = recent.map_or(Duration::ZERO, |(_, delay)| *delay);
        let next_delay = (delay * 2).clamp(CONTAINER_BACKOFF_MIN, CONTAINER_BACKOFF_MAX);
        kills.insert(name.to_string(), (now + delay, next_delay));

        self.log.borrow_mut().oom_kills.push(now.elapsed());
        ctx.trace("oom-killed", &name, || format!("{} MiB; restart in {}s", bytes >> 20, delay.as_secs()));

        let world = ctx.world::<World>();
        world.count("kube-apiserver", "oom_kills");
        world.work.refuse(now + delay + self.capacity.server.startup);

        let process = ctx.process();
        ctx.control().after(Duration::ZERO, move |control| control.restart(process, delay));
    }
}
