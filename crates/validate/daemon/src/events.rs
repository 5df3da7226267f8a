//! Turns observed objects into events, and events into queued runs.
//!
//! A trigger's record of an object changes in the same transaction that stores the event. Events wait in the
//! store, never in a watch, so they do not block each other.

use crate::engine::Engine;
use crate::queue::{RunRequest, SkipReason};
use crate::store::{DbResult, row};
use crate::trigger::Trigger;
use host::http::Request;
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The limit on pending events per trigger.
const WAITING_MAX: i64 = 1_000;
/// How long a restarted watch may take to deliver the events that it missed.
const CATCH_UP: Duration = Duration::from_secs(10);

row! {
    /// An event that has not become a run yet.
    PendingEvent {
        id: i64,
        trigger: String,
        cause: String,
        variables: String,
        waits_for: String,
        since: i64,
        upgrade_began: Option<i64>,
    }
}

impl Engine {
    pub(crate) fn record(&self, trigger: &Trigger, uid: &str) -> DbResult<Option<String>> {
        self.store
            .value("SELECT generation FROM records WHERE trigger = ? AND uid = ?", &[&trigger.key, &uid])
    }

    pub(crate) fn set_record(&self, trigger: &Trigger, uid: &str, generation: &str) -> DbResult<()> {
        self.store
            .execute("REPLACE INTO records VALUES (?, ?, ?)", &[&trigger.key, &uid, &generation])
            .map(drop)
    }

    /// Processes an object from a list or a watch.
    pub(crate) fn observe(&self, trigger: &Trigger, object: &Value) -> DbResult<()> {
        let Some(task) = self.task(&trigger.task).filter(|_| trigger.covers(object)) else { return Ok(()) };
        let uid = object.uid();
        let before = self.record(trigger, object.uid())?;
        let has_begun = self.has_begun(trigger)?;
        let cause = || format!("{} {}", ObjectRef::of(object), trigger.event.words);
        let generation = match trigger.is_deletion() {
            // A list does not return a deleted object, so its record stores the event's data in advance.
            true if trigger.selects(object, "") => {
                Some(format!("{}\n{}", task.variables_of(object), cause()))
            }
            true => Some(String::new()),
            false => trigger.generation(object, has_begun),
        };
        if let Some(generation) = generation.filter(|generation| before.as_ref() != Some(generation)) {
            self.set_record(trigger, uid, &generation)?;
            if !trigger.is_deletion()
                && (before.is_some() || trigger.event.counts_first)
                && has_begun
                && before != trigger.legacy_generation(object)
                && trigger.selects(object, &before.unwrap_or_default())
            {
                self.add_event(trigger, uid, &cause(), &task.variables_of(object))?;
            }
        }
        if !trigger.conditions.is_empty() && trigger.is_met(object, self.platform.now()) {
            let sql = "UPDATE events SET waits_for = ?, since = ? WHERE trigger = ? AND uid = ? AND waits_for = 'conditions'";
            self.store.execute(sql, &[&after_conditions(trigger), &self.now(), &trigger.key, &uid])?;
        }
        if !trigger.probes.is_null() {
            let sql = "UPDATE events SET address = ?1 WHERE trigger = ? AND uid = ? AND address != ?1";
            self.store.execute(sql, &[&address(object), &trigger.key, &uid])?;
        }
        Ok(())
    }

    /// Processes the deletion of an object.
    pub(crate) fn observe_gone(&self, trigger: &Trigger, uid: &str) -> DbResult<()> {
        let Some(record) = self.record(trigger, uid)? else { return Ok(()) };
        self.store.execute("DELETE FROM records WHERE trigger = ? AND uid = ?", &[&trigger.key, &uid])?;
        match record.split_once('\n') {
            Some((variables, cause)) => self.add_event(trigger, uid, cause, variables),
            None => Ok(()),
        }
    }

    /// Processes the end of a list: recorded objects that are not in `uids` were deleted.
    pub(crate) fn observe_all(&self, trigger: &Trigger, uids: &BTreeSet<String>) -> DbResult<()> {
        for (uid,) in
            self.store.rows::<(String,)>("SELECT uid FROM records WHERE trigger = ?", &[&trigger.key])?
        {
            if !uids.contains(&uid) {
                self.observe_gone(trigger, &uid)?;
            }
        }
        self.begin(trigger)
    }

    /// Activates a trigger. Objects in its first list existed before it, and cause no events.
    pub(crate) fn begin(&self, trigger: &Trigger) -> DbResult<()> {
        self.store.execute("INSERT OR IGNORE INTO triggers VALUES (?)", &[&trigger.key]).map(drop)
    }

    /// Adds the only event of an `installed` trigger, unless an earlier start has done so.
    pub(crate) fn observe_installation(&self, trigger: &Trigger) -> DbResult<()> {
        if !self.has_begun(trigger)? {
            self.add_event(trigger, "", trigger.event.words, "")?;
        }
        self.begin(trigger)
    }

    fn has_begun(&self, trigger: &Trigger) -> DbResult<bool> {
        Ok(self.store.number("SELECT count(*) FROM triggers WHERE trigger = ?", &[&trigger.key])? > 0)
    }

    fn add_event(&self, trigger: &Trigger, uid: &str, cause: &str, variables: &str) -> DbResult<()> {
        let older =
            self.store.execute("DELETE FROM events WHERE trigger = ? AND uid = ?", &[&trigger.key, &uid])?;
        self.skip(&trigger.task, SkipReason::Merged, older)?;
        if self.store.number("SELECT count(*) FROM events WHERE trigger = ?", &[&trigger.key])? >= WAITING_MAX
        {
            return self.skip(&trigger.task, SkipReason::Overflow, 1);
        }
        let waits_for = if trigger.conditions.is_empty() { after_conditions(trigger) } else { "conditions" };
        let sql = "INSERT INTO events (task, trigger, uid, cause, variables, waits_for, since) VALUES (?, ?, ?, ?, ?, ?, ?)";
        self.store.execute(
            sql,
            &[&trigger.task, &trigger.key, &uid, &cause, &variables, &waits_for, &self.now()],
        )?;
        self.wake.notify_one();
        Ok(())
    }

    /// Queues runs for events that are ready, and drops those that have timed out.
    pub(crate) fn queue_events(&self) -> DbResult<()> {
        for event in self.store.rows::<PendingEvent>("SELECT * FROM events ORDER BY id", &[])? {
            let Some((task, trigger)) = self.trigger(&event.trigger) else { continue };
            // If the clock went back across a restart, the event must not wait for the difference.
            let waited = Duration::from_secs(self.now().abs_diff(event.since));
            // A timeout counts only while the object is being watched.
            let is_seen =
                self.listed.borrow().get(&trigger.target).is_some_and(|since| since.elapsed() >= CATCH_UP);
            let is_late = waited > trigger.timeout && is_seen;
            let request = RunRequest {
                cause: &event.cause,
                variables: &event.variables,
                upgrade_began: event.upgrade_began,
                is_for_rollouts: trigger.is_rollout(),
            };
            let is_over = match event.waits_for.as_str() {
                "conditions" if is_late => self.skip(&task.name, SkipReason::Timeout, 1).map(|()| true)?,
                "kubelets" if is_late => self.queue(&task, &request)?,
                "delay" if waited >= trigger.delay => self.queue(&task, &request)?,
                _ => false,
            };
            if is_over {
                self.store.execute("DELETE FROM events WHERE id = ?", &[&event.id])?;
            }
        }
        Ok(())
    }

    /// Runs an event's HTTP probes until all pass or time out. The defaults are Testkube's.
    pub(crate) async fn probe(self: Rc<Self>, id: i64, trigger: Rc<Trigger>) {
        let seconds = |field: &str, usual| {
            Duration::from_secs(
                trigger.probes[field].as_i64().filter(|given| *given > 0).unwrap_or(usual) as u64
            )
        };
        let asking = async {
            while !self.probes_pass(id, &trigger).await {
                tokio::time::sleep(seconds("delay", 1)).await;
            }
        };
        let passed = tokio::time::timeout(seconds("timeout", 60), asking).await.is_ok();
        self.write_with_retry(&mut || {
            if passed {
                let sql = "UPDATE events SET waits_for = 'delay', since = ? WHERE id = ?";
                return self.store.execute(sql, &[&self.now(), &id]).map(drop);
            }
            self.skip(
                &trigger.task,
                SkipReason::Timeout,
                self.store.execute("DELETE FROM events WHERE id = ?", &[&id])?,
            )
        })
        .await;
    }

    async fn probes_pass(&self, id: i64, trigger: &Trigger) -> bool {
        let Ok(Some(address)) = self.store.value::<String>("SELECT address FROM events WHERE id = ?", &[&id])
        else {
            return false;
        };
        for probe in trigger.probes["probes"].items() {
            let or = |field: &str, usual| {
                Some(probe[field].str()).filter(|given| !given.is_empty()).unwrap_or(usual)
            };
            let host = or("host", &address);
            let host = if host.parse::<std::net::Ipv6Addr>().is_ok() { &format!("[{host}]") } else { host };
            let port = probe["port"].as_i64().map(|port| format!(":{port}")).unwrap_or_default();
            let url =
                format!("{}://{host}{port}/{}", or("scheme", "http"), or("path", "").trim_start_matches('/'));
            let headers = probe["headers"]
                .entries()
                .map(|(name, text)| (name.as_str().to_owned(), text.str().to_owned()));
            let request = Request { url, headers: headers.collect(), ..Request::default() };
            if host.is_empty() || !self.platform.send(request).await.is_ok_and(|reply| reply.status < 400) {
                return false;
            }
        }
        true
    }
}

fn after_conditions(trigger: &Trigger) -> &'static str {
    if trigger.probes.is_null() { "delay" } else { "probes" }
}

/// Returns the default host of a probe.
fn address(object: &Value) -> String {
    match object.kind() {
        "Service" => format!("{}.{}.svc", object.name(), object.namespace()),
        _ => object["status"]["podIP"].str().to_owned(),
    }
}
