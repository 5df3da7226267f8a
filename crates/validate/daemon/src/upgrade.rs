//! Detects cluster upgrades. A whole upgrade is one event, which waits until all kubelets have the API
//! server's version, or until no kubelet has been upgraded for the trigger's `timeout`.

use crate::engine::Engine;
use crate::platform::ClusterError;
use crate::queue::SkipReason;
use crate::store::DbResult;
use crate::trigger::Trigger;
use std::rc::Rc;
use std::time::Duration;

/// The name of the version request in the list of problems.
pub(crate) const COMPONENT: &str = "cluster version";

/// `/version` cannot be watched.
const POLL: Duration = Duration::from_secs(30);

/// The UID that represents the cluster in records and events.
const UID: &str = "cluster";

/// The separator between the versions of the API server and of the oldest kubelet in a record.
const BEHIND: &str = " with kubelets of ";

/// Returns the major, minor and patch numbers of a version such as `v1.36.3-eks-4f2a`. Build suffixes may
/// differ between components.
fn numbers(version: &str) -> Vec<u32> {
    version
        .trim_start_matches('v')
        .split(['.', '-', '+'])
        .take(3)
        .filter_map(|part| part.parse().ok())
        .collect()
}

/// Returns a stored pair of versions as text for users.
fn displayed(generation: &str) -> String {
    generation.split_once(BEHIND).map_or_else(
        || generation.to_owned(),
        |(server, kubelet)| format!("{server} (oldest kubelet: {kubelet})"),
    )
}

impl Engine {
    pub(crate) async fn poll_versions(self: Rc<Self>, triggers: Vec<Rc<Trigger>>) {
        loop {
            let version = self.get("/version").await.and_then(|response| {
                response["gitVersion"].as_str().map(str::to_owned).ok_or(ClusterError::MissingVersion)
            });
            if let Some(version) = self.track_problem(COMPONENT, version) {
                self.write(&mut || {
                    triggers.iter().try_for_each(|trigger| self.observe_versions(trigger, &version))
                });
                self.versions_seen.set(self.now());
            }
            tokio::time::sleep(POLL).await;
        }
    }

    fn observe_versions(&self, trigger: &Trigger, server: &str) -> DbResult<()> {
        let kubelets = self.kubelets.borrow();
        let key = &trigger.key;
        let now = self.now();

        let older =
            kubelets.values().filter(|kubelet| !kubelet.is_empty() && numbers(kubelet) < numbers(server));
        let behind = older.clone().count() as i64;
        let generation = match older.map(|kubelet| numbers(kubelet)).min().as_deref() {
            Some([major, minor, patch]) => format!("{server}{BEHIND}v{major}.{minor}.{patch}"),
            _ => server.to_owned(),
        };

        let Some(before) = self.record(trigger, UID)? else {
            return self.set_record(trigger, UID, &generation);
        };

        let oldest = |generation: &str| numbers(generation.rsplit(BEHIND).next().unwrap_or_default());
        // An older kubelet that joins or leaves, as when a node pool scales from zero, is not an upgrade.
        if before.split(BEHIND).next() == Some(server) && oldest(&generation) <= oldest(&before) {
            let sql = "UPDATE events SET kubelets_behind = ?1, since = ? WHERE trigger = ? AND kubelets_behind > ?1";
            return self.store.execute(sql, &[&behind, &now, key]).map(drop);
        }

        self.set_record(trigger, UID, &generation)?;
        let sql = "DELETE FROM events WHERE trigger = ? RETURNING upgrade_from, upgrade_began";
        let (from, began) = self
            .store
            .rows::<(String, i64)>(sql, &[key])?
            .pop()
            .unwrap_or((before, self.versions_seen.get().min(now)));
        if from == generation {
            // The response came from another API server that is not upgraded yet.
            return self.skip(&trigger.task, SkipReason::Merged, 1);
        }

        let cause = format!("cluster upgraded from {} to {}", displayed(&from), displayed(&generation));
        let sql = "INSERT INTO events (task, trigger, uid, cause, variables, waits_for, since, upgrade_began, upgrade_from, kubelets_behind)
                   VALUES (?, ?, ?, ?, '', ?, ?, ?, ?, ?)";
        let waits_for = if behind == 0 { "delay" } else { "kubelets" };
        self.wake.notify_one();
        self.store
            .execute(sql, &[&trigger.task, key, &UID, &cause, &waits_for, &now, &began, &from, &behind])
            .map(drop)
    }
}
