//! Notifications are sent for changes only.

use crate::world::{World, quiet, wait};
use object::json;
use simtest::Sim;
use std::time::Duration;

const TASKS: &str = "keep: 2, keepFiringFor: 0s, tasks: [{name: t, run: [check], schedule: '@every 1m'}], notifications: [{slack: 'http://receiver.test'}]";
const CRASHES: &str = "FAIL Pod shop/&lt;!channel&gt;: it crashes (POD_CRASH_LOOP)";

/// Waits for several runs, and returns the notifications' lines without their headings.
async fn notifications(world: &World) -> Vec<String> {
    wait(600).await;
    let texts = world.sent.take().into_iter().map(|of| json::parse(&of.body).unwrap());
    texts.map(|of| of["text"].str().splitn(3, '\n').last().unwrap().to_owned()).collect()
}

#[test]
fn findings_notify_when_new_and_resolved_and_stay_open_while_unchecked() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.serve(TASKS).await;
        assert!(notifications(&world).await.is_empty());
        world.crashing_pods.replace(vec!["<!channel>"]);
        assert_eq!(notifications(&world).await, [format!("[new] {CRASHES}")]);
        world.is_blind.set(true);
        assert_eq!(notifications(&world).await, ["[new] ERROR task t: no answer (COULD_NOT_LOOK)"]);
        assert_eq!(world.metric("findings").len(), 1);
        assert!(world.metric("check_result").iter().all(|series| series.contains("result=error")));
        world.is_blind.set(false);
        assert_eq!(notifications(&world).await, ["[resolved] ERROR task t: no answer (COULD_NOT_LOOK)"]);
        world.crashing_pods.take();
        assert_eq!(notifications(&world).await, [format!("[resolved] {CRASHES}")]);
        assert!(world.metric("findings").is_empty());
        assert_eq!(world.causes("t").len(), 4, "the last two runs, and the last two that changed something");
    });
}

#[test]
fn notifications_wait_for_their_receiver_across_a_restart() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.refuses.set(true);
        world.crashing_pods.replace(vec!["<!channel>"]);
        world.serve(TASKS).await;
        world.crashing_pods.take();
        assert!(notifications(&world).await.is_empty());
        assert_eq!(world.metric("problems"), ["1"]);
        world.program().crash(Duration::from_secs(5));
        world.refuses.set(false);
        assert_eq!(
            notifications(&world).await,
            [format!("[new] {CRASHES}"), format!("[resolved] {CRASHES}")]
        );
    });
}

#[test]
fn a_receiver_gets_nothing_until_its_retry_after_has_passed() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.refuses.set(true);
        world.retry_after.set(Duration::from_mins(30));
        world.crashing_pods.replace(vec!["web"]);
        world.serve(TASKS).await;
        wait(300).await;

        world.refuses.set(false);
        assert!(notifications(&world).await.is_empty());

        wait(600).await;
        assert_eq!(notifications(&world).await.len(), 1);
    });
}

#[test]
fn a_task_that_is_removed_stops_and_has_its_history_when_it_is_back() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.crashing_pods.replace(vec!["web"]);
        world.serve(TASKS).await;
        assert_eq!(notifications(&world).await.len(), 1);
        for (file, is_there) in [("tasks: []", false), (TASKS, true)] {
            world.file.replace(file.to_owned());
            world.program().crash(Duration::from_secs(1));
            world.take_ran();
            assert!(notifications(&world).await.is_empty());
            assert_eq!([world.take_ran(), world.metric("findings")].map(|of| !of.is_empty()), [is_there; 2]);
        }
    });
}
