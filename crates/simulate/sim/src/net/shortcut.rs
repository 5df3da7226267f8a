//! Lets models replace messages with direct calls while no fault could affect those messages.

use std::time::Duration;

use crate::config::LinkConfig;
use crate::context::Ctx;
use crate::net::Connection;
use crate::time::{Instant, nanos};

impl Connection {
    /// Returns whether both ends are open, neither process is paused, and the links in both directions are
    /// unblocked and configured as [`LinkConfig::default`].
    pub fn is_clear(&self) -> bool {
        let kernel = &self.handle.kernel;
        let network = kernel.network.borrow();
        let Some(conn) = network.connections.get(self.handle.key) else { return false };
        let is_paused = |process| kernel.paused.get() > 0 && kernel.processes.borrow().is_paused(process);
        conn.sides.iter().all(|side| side.open && side.ended.is_none() && !is_paused(side.process))
            && conn.lanes.iter().all(|lane| {
                !network.links[lane.link].is_blocked()
                    && network.link_config(lane.link) == LinkConfig::default()
            })
    }

    /// Draws the latency that the next message would have on a clear connection.
    pub fn draw_latency(&self) -> Duration {
        let kernel = &self.handle.kernel;
        let LinkConfig { latency_min, latency_max, .. } = LinkConfig::default();
        let mut network = kernel.network.borrow_mut();
        let Some(conn) = network.connections.get_mut(self.handle.key) else { return latency_max };
        let lane = &mut conn.lanes[self.handle.side];
        lane.sent += 1;
        Duration::from_nanos(kernel.draw_between(
            lane.key,
            lane.sent - 1,
            nanos(latency_min),
            nanos(latency_max),
        ))
    }

    /// Makes the messages that this end sends from now on arrive no sooner than an instant.
    pub fn delay_until(&self, instant: Instant) {
        if let Some(conn) = self.handle.kernel.network.borrow_mut().connections.get_mut(self.handle.key) {
            let lane = &mut conn.lanes[self.handle.side];
            lane.last_at = lane.last_at.max(instant);
        }
    }
}

impl Ctx {
    /// Waits until any link changes, any process is paused or any machine crashes. Only these can make a
    /// connection stop being [clear](Connection::is_clear) without closing it.
    pub async fn disturbance(&self) {
        self.kernel.disturbed.notified().await;
    }
}
