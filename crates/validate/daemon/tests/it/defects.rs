//! Seven ways in which Testkube's triggers lose events (`pkg/triggers` of kubeshop/testkube 2.12), each under faults.

use crate::world::{World, quiet, settings, wait};
use simtest::Sim;
use std::time::Duration;

const CREATED: &str = "event: created, apiVersion: v1, kind: ConfigMap";
const MODIFIED: &str = "event: modified, apiVersion: v1, kind: ConfigMap";

fn check(test: impl AsyncFn(World) + Sync) {
    quiet().seeds(1..=12).run(|sim: Sim| test(World::new(sim)));
}

/// Creates the ConfigMaps `a`, `b` and `c`.
async fn create_three(world: &World) {
    for name in ["a", "b", "c"] {
        wait(15).await;
        world.apply(&settings(name, "1")).await;
    }
}

#[test]
#[ignore = "slow"]
fn a_busy_trigger_does_not_block_others() {
    check(async |world| {
        world.run_seconds.set(600);
        let tasks = format!(
            "tasks: [{{name: a-busy, run: [busy], concurrency: forbid, triggers: [{{{CREATED}}}]}},
                     {{name: other, run: [$(NAME)], triggers: [{{{CREATED}}}]}}]"
        );
        world.serve(&tasks).await;
        world.under_faults(create_three(&world)).await;
        wait(1_800).await;
        assert_eq!(world.take_ran(), ["a", "b", "busy", "c"]);
        assert_eq!(world.metric("skips_total"), ["{task=a-busy,reason=busy} 2"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_condition_that_times_out_does_not_block_other_triggers() {
    check(async |world| {
        let tasks = format!(
            "tasks: [{{name: a-never, run: [never], triggers: [{{{CREATED}, conditions: [Ready], timeout: 20s}}]}},
                     {{name: other, run: [$(NAME)], triggers: [{{{CREATED}}}]}}]"
        );
        world.serve(&tasks).await;
        world.under_faults(create_three(&world)).await;
        assert_eq!(world.take_ran(), ["a", "b", "c"]);
        assert_eq!(world.metric("skips_total"), ["{task=a-never,reason=timeout} 3"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_delayed_event_does_not_block_others_of_its_kind() {
    check(async |world| {
        let tasks = format!(
            "tasks: [{{name: a-late, run: [late], triggers: [{{{CREATED}, name: a, delay: 1h}}]}},
                     {{name: other, run: [$(NAME)], triggers: [{{{CREATED}}}]}}]"
        );
        world.serve(&tasks).await;
        world.under_faults(create_three(&world)).await;
        assert_eq!(world.take_ran(), ["a", "b", "c"]);
        wait(3_600).await;
        assert_eq!(world.take_ran(), ["late"]);
    });
}

#[test]
#[ignore = "slow"]
fn changes_during_a_restart_are_found_by_relisting() {
    check(async |world| {
        for name in ["stays", "changes", "goes"] {
            world.apply(&settings(name, "1")).await;
        }
        let task = |event| {
            format!(
                "{{name: {event}, run: [{event}, $(NAME)], triggers: [{{event: {event}, apiVersion: v1, kind: ConfigMap}}]}}"
            )
        };
        world.serve(&format!("tasks: [{}]", ["created", "modified", "deleted"].map(task).join(", "))).await;
        world.program().crash(Duration::from_secs(30));
        world.apply(&settings("comes", "1")).await;
        world.apply(&settings("changes", "2")).await;
        world.delete(&settings("goes", "1")).await;
        wait(29).await;
        world.under_faults(async {}).await;
        assert_eq!(world.take_ran(), ["created comes", "deleted goes", "modified changes"]);
    });
}

#[test]
#[ignore = "slow"]
fn events_during_a_run_queue_one_more_run_and_are_counted() {
    check(async |world| {
        world.run_seconds.set(1_000);
        world.apply(&settings("first", "1")).await;
        world
            .serve(&format!("tasks: [{{name: t, run: [t], triggers: [{{{CREATED}}}, {{{MODIFIED}}}]}}]"))
            .await;
        world.apply(&settings("first", "2")).await;
        wait(2).await;
        world.under_faults(create_three(&world)).await;
        wait(3_000).await;
        assert_eq!(world.take_ran(), ["t", "t"]);
        assert_eq!(
            world.causes("t"),
            ["ConfigMap default/first was modified", "ConfigMap default/c was created"]
        );
        assert_eq!(world.metric("skips_total"), ["{task=t,reason=merged} 2"]);
    });
}

#[test]
#[ignore = "slow"]
fn a_trigger_on_modified_pods_fires() {
    check(async |world| {
        let pod = |image| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: web, namespace: default}}, spec: {{containers: [{{name: a, image: {image}}}]}}}}"
            )
        };
        world.apply(&pod("one")).await;
        world.serve("tasks: [{name: t, run: [$(KIND), $(NAMESPACE)/$(NAME)], triggers: [{event: modified, apiVersion: v1, kind: Pod}]}]").await;
        let change = async {
            wait(40).await;
            world.apply(&pod("two")).await;
        };
        world.under_faults(change).await;
        assert_eq!(world.take_ran(), ["Pod default/web"]);
    });
}

#[test]
#[ignore = "slow"]
fn only_kinds_that_a_trigger_names_are_watched_and_it_may_name_any() {
    check(async |world| {
        let ships = "{event: created, apiVersion: sea.example/v1, kind: Ship, namespace: default}";
        world
            .serve(&format!(
                "tasks: [{{name: t, run: [$(NAME)], triggers: [{{event: node-added}}, {ships}]}}]"
            ))
            .await;
        assert_eq!(world.metric("problems"), ["1"], "there are no ships yet");
        let add = async {
            wait(30).await;
            world.define("sea.example", "Ship").await;
            world
                .apply("{apiVersion: sea.example/v1, kind: Ship, metadata: {name: ship, namespace: default}}")
                .await;
            world.node("node", "v1.36.3", "True").await;
        };
        world.under_faults(add).await;
        assert_eq!(
            (world.take_ran(), world.metric("problems")),
            (vec!["node".to_owned(), "ship".to_owned()], vec!["0".to_owned()])
        );
        let watched = std::collections::BTreeSet::from_iter(world.watched.take());
        assert_eq!(
            Vec::from_iter(watched),
            ["/api/v1/nodes", "/apis/sea.example/v1/namespaces/default/ships"]
        );
    });
}
