//! Every due time gets one run or is counted as skipped. The simulation starts on Thursday, 2026-01-01, at
//! 00:00 UTC.

use crate::world::{World, quiet, wait};
use object::{Time, json};
use simtest::{CrashKind, KubernetesVersion, Setup, Sim};
use std::collections::BTreeSet;
use std::time::Duration;

const HOUR: u64 = 3_600;

fn with_two_releases() -> Setup {
    quiet().cluster(|config| config.api_versions = vec![KubernetesVersion::V1_36, KubernetesVersion::V1_37])
}

/// Leaves only one of the two API servers running, and returns its version.
async fn switch_to(world: &World, server: usize) -> String {
    let control = world.sim.control();
    let find = |at| control.find(&format!("kube-apiserver-{at}")).unwrap();
    control.supervise(find(1 - server), None);
    control.crash(find(1 - server), CrashKind::Process);
    control.restart(find(server), Duration::from_secs(20));
    wait(60).await;
    world.version().await
}

#[test]
#[ignore = "slow"]
fn killed_at_every_write_of_a_week_every_schedule_runs_once_and_the_upgrade_fires_once() {
    with_two_releases().run(async |sim: Sim| {
        let world = World::new(sim);
        let old = switch_to(&world, 0).await;
        for name in ["a", "b", "c"] {
            world.node(name, &old, "True").await;
        }
        world.kills_at_writes.set(true);
        world.run_seconds.set(20);
        let tasks = "keep: 1000, notifications: [{webhook: 'http://receiver.test'}], tasks: [
            {name: hourly, run: [hourly], schedule: '30 * * * *', missed: skip},
            {name: nightly, run: [nightly], schedule: '30 2 * * *', timeZone: Europe/Berlin, triggers: [{event: upgraded}]},
            {name: weekly, run: [weekly], schedule: '0 9 * * mon', timeZone: America/New_York}]";
        world.crashing_pods.replace(vec!["older"]);
        world.serve(tasks).await;
        wait(84 * HOUR).await;
        let new = switch_to(&world, 1).await;
        world.crashing_pods.replace(vec!["older", "newer"]);
        for name in ["a", "b", "c"] {
            wait(2 * HOUR / 3).await;
            world.node(name, &new, "True").await;
        }
        wait(82 * HOUR).await;

        let start = Time::parse("2026-01-01T00:30:00Z").unwrap();
        let hours: Vec<String> = (0..168).map(|hour| format!("scheduled for {}", start + Duration::from_hours(hour))).collect();
        assert_eq!(world.causes("hourly"), hours);
        let mut nights: Vec<String> = (1..=7).map(|day| format!("scheduled for 2026-01-0{day}T02:30:00+01:00")).collect();
        nights.insert(4, format!("cluster upgraded from {old} to {new}"));
        assert_eq!(world.causes("nightly"), nights);
        assert_eq!(world.causes("weekly"), ["scheduled for 2026-01-05T09:00:00-05:00"]);
        assert_eq!(world.take_ran(), [vec!["hourly"; 168], vec!["nightly"; 8], vec!["weekly"]].concat());
        assert!(world.metric("skips_total").is_empty());
        assert_eq!(world.metric("regressions"), ["{task=nightly,check=pod-health} 1"]);
        assert!(world.sent.borrow().iter().any(|of| String::from_utf8_lossy(&of.body).contains("1 regressed (cluster upgraded from")));
        let notified_runs: BTreeSet<i64> = world.sent.take().iter().map(|of| json::parse(&of.body).unwrap()["run"].int()).collect();
        assert_eq!(notified_runs.len(), 3, "one for each incident, and one for the regression");
        println!("killed {} times", world.kills.get());
        assert!(world.kills.get() > 4 * 168);
    });
}

#[test]
#[ignore = "slow"]
fn an_upgrade_fires_without_kubelets_that_stay_behind() {
    with_two_releases().run(async |sim: Sim| {
        let world = World::new(sim);
        let old = switch_to(&world, 0).await;
        world.node("a", &old, "True").await;
        world.serve("tasks: [{name: t, run: [t], triggers: [{event: upgraded, timeout: 10m}]}]").await;
        for server in [1, 0] {
            switch_to(&world, server).await;
        }
        wait(HOUR).await;
        assert!(world.causes("t").is_empty(), "it was taken back at once");
        let new = switch_to(&world, 1).await;
        wait(HOUR).await;
        assert_eq!(
            world.causes("t"),
            [format!("cluster upgraded from {old} to {new} (oldest kubelet: {old})")]
        );
    });
}

#[test]
fn missed_times_get_one_run_or_none_and_are_counted() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.serve("tasks: [{name: run, run: [run], schedule: '30 * * * *'}, {name: skip, run: [skip], schedule: '30 * * * *', missed: skip}]").await;
        world.program().crash(Duration::from_hours(3));
        wait(3 * HOUR + 60).await;
        assert_eq!(world.take_ran(), ["run"]);
        assert_eq!(world.causes("run"), ["scheduled for 2026-01-01T02:30:00Z"]);
        assert_eq!(world.metric("skips_total"), ["{task=run,reason=missed} 2", "{task=skip,reason=missed} 3"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_clock_jump_neither_repeats_nor_stops_runs() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.serve("tasks: [{name: t, run: [t], schedule: '30 * * * *'}, {name: every, run: [every], schedule: '@every 20m'}]").await;
        // Each lasts an hour. In the second, the first comes again; the fourth makes up for a year.
        for (ahead_hours, runs) in [(0, 1), (-1, 0), (-1, 1), (365 * 24, 2), (0, 1)] {
            world.clock_ahead_seconds.set(ahead_hours * 3_600);
            wait(HOUR).await;
            let (hourly, others): (Vec<_>, Vec<_>) = world.take_ran().into_iter().partition(|name| name == "t");
assert!(hourly.len() == runs && others.len() >= 2, "{ahead_hours} hours ahead: {hourly:?} {others:?}");
        }
        assert_eq!(world.metric("skips_total{task=t,"), ["reason=missed} 8760"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_thousand_schedules_of_the_same_minute_run_once_each() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        let names: Vec<String> = (0..1_000).map(|at| format!("t{at:03}")).collect();
        let tasks: Vec<String> = names
            .iter()
            .map(|name| format!("{{name: {name}, run: [{name}], schedule: '5 * * * *'}}"))
            .collect();
        world.serve(&format!("tasks: [{}]", tasks.join(", "))).await;
        wait(HOUR / 4).await;
        assert_eq!(world.take_ran(), names);
    });
}

#[test]
#[ignore = "slow"]
fn an_upgrade_runs_under_any_concurrency_and_an_older_node_is_not_an_upgrade() {
    with_two_releases().run(async |sim: Sim| {
        let world = World::new(sim);
        let old = switch_to(&world, 0).await;
        world.run_seconds.set(600);
        let task = |name| format!("{{name: {name}, run: [t], concurrency: {name}, triggers: [{{event: upgraded}}, {{event: node-added}}]}}");
        world.serve(&format!("tasks: [{}, {}]", task("forbid"), task("replace"))).await;
        world.node("a", &old, "True").await;
        wait(5).await;
        let new = switch_to(&world, 1).await;
        world.node("a", &new, "True").await;
        wait(300).await;
        world.node("b", &old, "True").await;
        wait(2 * HOUR).await;
        for task in ["forbid", "replace"] {
            assert_eq!(world.causes(task).pop(), Some(format!("cluster upgraded from {old} to {new}")), "{task}");
        }
    });
}

#[test]
fn an_interval_is_reset_by_a_new_command_but_not_by_a_restart() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        let tasks = |word| format!("tasks: [{{name: t, run: [{word}], schedule: '@every 24h'}}]");
        world.serve(&tasks("a")).await;
        for word in ["a", "b"] {
            world.file.replace(tasks(word));
            world.program().crash(Duration::from_secs(1));
            wait(60).await;
        }
        assert_eq!(world.take_ran(), ["a", "b"]);
    });
}
