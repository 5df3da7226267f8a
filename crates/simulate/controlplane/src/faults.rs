//! API faults: failures between one client and one resource.
//!
//! Lower-level faults (partitions, pauses, crashes, clocks) belong to [`sim`]. A scenario activates API
//! faults through [`Faults`], and the API server processes consult them.

use object::Text;
use std::time::Duration;
use store::Snapshot;

/// One client's view of one resource; `*` matches any.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// The process the client lives in, such as `kube-controller-manager-0`; `*` for all.
    pub client: Text,
    /// The resource's plural with its group, such as `pods` or `replicasets.apps`; `*` for all.
    pub resource: Text,
}

impl Target {
    pub fn new(client: &str, resource: &str) -> Self {
        Self { client: client.into(), resource: resource.into() }
    }

    pub(crate) fn covers(&self, client: &str, resource: &str) -> bool {
        (&*self.client == "*" || *self.client == *client)
            && (&*self.resource == "*" || *self.resource == *resource)
    }
}

/// What a client with a paused watch sees when its reflector relists. Its other requests are unaffected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relist {
    /// The state at which the watch was paused, as from a stalled cache.
    Frozen,
    /// The current state, so the relist recovers what the pause hid.
    Fresh,
}

/// An API fault, active from when it is added until it is removed.
#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    /// Events and bookmarks are held back, across reconnects, below the connection's health check.
    PauseWatch {
        target: Target,
        /// What a relist shows in the meantime.
        relist: Relist,
    },
    /// Each event arrives this much later.
    DelayWatch { target: Target, delay: Duration },
    /// Bookmarks do not arrive.
    DropBookmarks { target: Target },
    /// Every watch that is open when the fault begins is closed within about a second, losing events in
    /// flight.
    CloseWatch { target: Target },
    /// Watches from a resourceVersion fail with 410 Gone.
    ExpireWatch { target: Target },
    /// An API server's own cache of a resource lags behind etcd; the target's client is the server's process.
    LagCache {
        /// Which server, and which resource.
        target: Target,
        lag: Duration,
    },
    /// A write succeeds but its response is lost.
    LoseResponse {
        target: Target,
        /// The probability, in parts per million.
        ppm: u64,
    },
    /// A request is rejected with an error and has no effect.
    Refuse {
        target: Target,
        /// Which verb, `*` for any.
        verb: Text,
        /// The HTTP status: 409, 429, 500, 503, 504.
        code: u16,
        /// The probability, in parts per million.
        ppm: u64,
    },
}

impl Fault {
    pub fn target(&self) -> &Target {
        match self {
            Self::PauseWatch { target, .. }
            | Self::DelayWatch { target, .. }
            | Self::DropBookmarks { target }
            | Self::CloseWatch { target }
            | Self::ExpireWatch { target }
            | Self::LagCache { target, .. }
            | Self::LoseResponse { target, .. }
            | Self::Refuse { target, .. } => target,
        }
    }
}

/// Identifies an active fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultId(u64);

struct Active {
    id: FaultId,
    fault: Fault,
    /// The state when the fault began: what a frozen relist shows.
    since: Snapshot,
    fired: u64,
}

/// The active faults, and how often each has fired.
#[derive(Default)]
pub struct Faults {
    active: Vec<Active>,
    finished: Vec<(FaultId, u64)>,
    next: u64,
    /// The clients whose watch of Nodes a fault will meet in this run; `*` for all.
    node_watchers: Vec<Text>,
    /// A deliberate defect: a fault on one watch of a client applies to all its watches.
    pub(crate) one_lag_for_all: bool,
}

/// The maximum number of faults that may be active at the same time.
pub const FAULTS_MAX: usize = 1024;

impl Faults {
    /// Activates a fault.
    pub fn add(&mut self, fault: Fault, state: Snapshot) -> FaultId {
        assert!(self.active.len() < FAULTS_MAX, "more than {FAULTS_MAX} faults at once");
        self.next += 1;
        let id = FaultId(self.next);
        self.active.push(Active { id, fault, since: state, fired: 0 });
        id
    }

    /// Ends a fault.
    pub fn remove(&mut self, id: FaultId) {
        if let Some(at) = self.active.iter().position(|a| a.id == id) {
            let gone = self.active.remove(at);
            self.finished.push((gone.id, gone.fired));
        }
    }

    /// Ends every fault.
    pub fn clear(&mut self) {
        for gone in self.active.drain(..) {
            self.finished.push((gone.id, gone.fired));
        }
    }

    /// Returns how often a fault has fired, even after it ended. A fault that never fired proves nothing.
    pub fn fired(&self, id: FaultId) -> u64 {
        let active = self.active.iter().find(|a| a.id == id).map(|a| a.fired);
        active.or_else(|| self.finished.iter().find(|f| f.0 == id).map(|f| f.1)).unwrap_or(0)
    }

    /// Announces a fault on a client's watch of Nodes, before the run starts. A kubelet has that watch only then.
    pub fn expect_on_node_watch(&mut self, client: &str) {
        self.node_watchers.push(client.into());
    }

    pub(crate) fn will_meet_node_watch(&self, client: &str) -> bool {
        self.node_watchers.iter().any(|known| &**known == "*" || **known == *client)
    }

    /// Returns whether no fault is active.
    pub(crate) fn are_over(&self) -> bool {
        self.active.is_empty()
    }

    /// Returns whether any active fault targets a client's view of a resource.
    pub(crate) fn concern(&self, client: &str, resource: &str) -> bool {
        self.active.iter().any(|active| self.covers(active, client, resource))
    }

    fn covers(&self, active: &Active, client: &str, resource: &str) -> bool {
        let target = active.fault.target();
        target.covers(client, resource) || (self.one_lag_for_all && *target.client == *client)
    }

    fn find<T>(&mut self, client: &str, resource: &str, pick: impl Fn(&Active) -> Option<T>) -> Option<T> {
        let hit = self.active.iter().enumerate().find_map(|(at, active)| {
            let picked = self.covers(active, client, resource).then(|| pick(active)).flatten();
            picked.map(|value| (at, value))
        });
        hit.map(|(at, value)| {
            self.active[at].fired += 1;
            value
        })
    }

    /// Returns whether a watch is paused, without counting it as fired.
    pub fn is_paused(&self, client: &str, resource: &str) -> bool {
        self.active
            .iter()
            .any(|a| matches!(a.fault, Fault::PauseWatch { .. }) && self.covers(a, client, resource))
    }

    /// Counts an event that a pause held back.
    pub fn held(&mut self, client: &str, resource: &str) {
        self.find(client, resource, |a| matches!(a.fault, Fault::PauseWatch { .. }).then_some(()));
    }

    /// Returns the state that a relist of a paused watch is frozen at.
    pub fn frozen(&mut self, client: &str, resource: &str) -> Option<Snapshot> {
        self.find(client, resource, |a| match a.fault {
            Fault::PauseWatch { relist: Relist::Frozen, .. } => Some(a.since.clone()),
            _ => None,
        })
    }

    /// Returns the delay of a watch's events.
    pub fn delay(&mut self, client: &str, resource: &str) -> Option<Duration> {
        self.find(client, resource, |a| match a.fault {
            Fault::DelayWatch { delay, .. } => Some(delay),
            _ => None,
        })
    }

    /// Returns the lag of an API server's cache.
    pub fn cache_lag(&mut self, server: &str, resource: &str) -> Option<Duration> {
        self.find(server, resource, |a| match a.fault {
            Fault::LagCache { lag, .. } => Some(lag),
            _ => None,
        })
    }

    /// Returns whether a bookmark is to be dropped.
    pub fn drops_bookmark(&mut self, client: &str, resource: &str) -> bool {
        self.find(client, resource, |a| matches!(a.fault, Fault::DropBookmarks { .. }).then_some(()))
            .is_some()
    }

    /// Returns the ID of the newest fault, active or not. Faults older than a watch do not close it.
    pub(crate) fn newest(&self) -> FaultId {
        FaultId(self.next)
    }

    /// Returns whether to close a watch that was opened when `born` was the newest fault.
    pub(crate) fn closes_watch(&mut self, client: &str, resource: &str, born: FaultId) -> bool {
        let closes = |a: &Active| matches!(a.fault, Fault::CloseWatch { .. }) && a.id > born;
        self.find(client, resource, |a| closes(a).then_some(())).is_some()
    }

    /// Returns whether to fail a watch from a resourceVersion with 410.
    pub fn expires_watch(&mut self, client: &str, resource: &str) -> bool {
        self.find(client, resource, |a| matches!(a.fault, Fault::ExpireWatch { .. }).then_some(())).is_some()
    }

    /// Returns whether to lose a write's response. `draw` returns a random number below its argument.
    pub fn loses_response(&mut self, client: &str, resource: &str, draw: impl Fn(u64) -> u64) -> bool {
        self.find(client, resource, |a| match a.fault {
            Fault::LoseResponse { ppm, .. } => (draw(1_000_000) < ppm).then_some(()),
            _ => None,
        })
        .is_some()
    }

    /// Returns the status with which to reject a request. `draw` returns a random number below its argument.
    pub fn refuses(
        &mut self,
        client: &str,
        resource: &str,
        verb: &str,
        draw: impl Fn(u64) -> u64,
    ) -> Option<u16> {
        self.find(client, resource, |a| match &a.fault {
            Fault::Refuse { verb: which, code, ppm, .. } if &**which == "*" || **which == *verb => {
                (draw(1_000_000) < *ppm).then_some(*code)
            }
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_faults_that_have_an_effect_are_counted() {
        let mut faults = Faults::default();
        let pods = faults.add(
            Fault::PauseWatch { target: Target::new("kcm", "pods"), relist: Relist::Frozen },
            Snapshot::empty(),
        );
        let nodes = faults.add(Fault::DropBookmarks { target: Target::new("*", "nodes") }, Snapshot::empty());
        assert!(faults.is_paused("kcm", "pods"));
        assert!(!faults.is_paused("kcm", "replicasets.apps"));
        assert!(faults.frozen("kcm", "pods").is_some());
        faults.clear();
        assert_eq!((faults.fired(pods), faults.fired(nodes)), (1, 0));
        assert!(!faults.is_paused("kcm", "pods"));
    }
}
