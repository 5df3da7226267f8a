//! Testkube's objects as tasks.

use crate::world::{World, deployment, quiet, settings, wait};
use object::ObjectExt;
use simtest::Sim;
use std::time::Duration;

fn object(kind: &str, name: &str, spec: &str) -> String {
    let group = if kind == "TestTrigger" { "tests" } else { "testworkflows" };
    format!(
        "{{apiVersion: {group}.testkube.io/v1, kind: {kind}, metadata: {{name: {name}, namespace: default}}, spec: {{{spec}}}}}"
    )
}

fn trigger(spec: &str) -> String {
    object(
        "TestTrigger",
        "t",
        &format!("action: run, execution: testworkflow, testSelector: {{name: smoke}}, {spec}"),
    )
}

/// Starts the program first, and installs the kinds afterwards.
fn check(test: impl AsyncFn(&World) + Sync) {
    let test = &test;
    quiet().run(|sim: Sim| async move {
        let world = World::new(sim);
        world.testkube.replace(vec!["default".to_owned()]);
        world.serve("tasks: []").await;
        world.define("tests.testkube.io", "TestTrigger").await;
        for kind in ["TestWorkflow", "TestWorkflowTemplate"] {
            world.define("testworkflows.testkube.io", kind).await;
            world.apply(&object(kind, "unused", "steps: []")).await;
        }
        world.apply(&object("TestWorkflowTemplate", "own--base", "steps: []")).await;
        world.apply(&object("TestWorkflow", "smoke", "use: [{name: own/base}]")).await;
        wait(60).await;
        test(&world).await;
    });
}

async fn ran_after(world: &World, manifest: &str) -> Vec<String> {
    world.apply(manifest).await;
    wait(30).await;
    world.take_ran()
}

#[test]
fn a_trigger_runs_its_workflow_with_fields_of_the_object_and_across_a_restart() {
    check(async |world| {
        let spec = "event: deployment-image-update,
            selector: {matchLabels: {testkube.io/resource-kind: Deployment, testkube.io/resource-name: web}},
            actionParameters: {config: {count: 'jsonpath={.spec.replicas}',
                                        image: '{{ .ObjectMeta.Name }}={{ (index .Spec.Template.Spec.Containers 0).Image }}'}}";
        let others = [("web", "app:1", 1), ("web", "app:1", 2), ("db", "app:1", 1), ("db", "app:2", 1)];
        for manifest in [trigger(spec)]
            .into_iter()
            .chain(others.map(|(name, image, count)| deployment(name, image, count)))
        {
            assert_eq!(ran_after(world, &manifest).await, [""; 0], "{manifest}");
        }
        world.program().crash(Duration::from_secs(10));
        let expected = "workflow run --namespace=default --only=smoke --config=WATCHER_EVENT_RESOURCE=deployment \
            --config=WATCHER_EVENT_NAME=web --config=WATCHER_EVENT_NAMESPACE=default --config=WATCHER_EVENT_EVENT_TYPE=modified \
            --config=count=2 --config=image=web=app:2";
        assert_eq!(ran_after(world, &deployment("web", "app:2", 2)).await, [expected]);
        assert_eq!(
            world.workflows.borrow()[0]["spec"]["container"]["env"][1]["value"].str(),
            "{{ config.WATCHER_EVENT_NAME }}"
        );
        assert_eq!(
            world.workflows.take().iter().map(|of| of.name()).collect::<Vec<_>>(),
            ["smoke", "own--base"]
        );
        ran_after(world, &trigger(&format!("{spec}, disabled: true"))).await;
        assert!(ran_after(world, &deployment("web", "app:3", 2)).await.is_empty());
    });
}

#[test]
fn match_conditions_and_probes_filter_events() {
    check(async |world| {
        let spec = "resource: configmap, event: modified, resourceSelector: {nameRegex: ^a},
            match: [{path: .data.mode, operator: changed_to, value: live}],
            probeSpec: {timeout: 20, probes: [{host: web.test, port: 81, path: /health}]}";
        ran_after(world, &trigger(spec)).await;
        for (mode, refuses, runs) in
            [("test", false, 0), ("live", true, 0), ("test", false, 0), ("live", false, 1)]
        {
            world.refuses.set(refuses);
            assert_eq!(ran_after(world, &settings("app", mode)).await.len(), runs, "{mode} {refuses}");
        }
        assert_eq!(world.sent.take()[0].url, "http://web.test:81/health");
        assert_eq!(world.metric("skips_total"), ["{task=testtrigger/default/t,reason=timeout} 1"]);
    });
}

#[test]
fn a_trigger_that_could_never_fire_is_a_problem() {
    check(async |world| {
        for (spec, message) in [
            ("resource: content, event: git-push", "the event \"git-push\" is not supported"),
            ("resource: pod, event: deployment-image-update", "does not match any built-in"),
            (
                "resource: pod, event: created, match: [{path: .a, operator: changed}]",
                "set `event: modified`",
            ),
            (
                "resource: pod, event: created, resourceSelector: {nameRegex: '('}",
                "is not a valid regular expression",
            ),
            (
                "resource: pod, event: created, actionParameters: {config: {a: '{{ now | upper }}'}}",
                "can read only fields",
            ),
        ] {
            ran_after(world, &trigger(spec)).await;
            let log = world.log.take().join("\n");
            assert!(log.contains(message) && world.metric("problems") == ["1"], "{spec}: {log}");
        }
        world.delete(&trigger("event: created")).await;
        wait(5).await;
        assert_eq!(world.metric("problems"), ["0"]);
    });
}

#[test]
fn a_schedule_may_appear_twice_and_is_removed_with_its_workflow() {
    check(async |world| {
        let events = "events: [{cronjob: {cron: '30 * * * *', config: {of: a}}}, {cronjob: {cron: '30 * * * *', config: {of: b}}}]";
        let workflow = object("TestWorkflow", "hourly", events);
        world.apply(&workflow).await;
        wait(3_600).await;
        world.delete(&workflow).await;
        wait(3_600).await;
        assert_eq!(
            world.take_ran(),
            ["a", "b"].map(|of| format!("workflow run --namespace=default --only=hourly --config=of={of}"))
        );
    });
}

#[test]
fn an_event_waits_for_a_workflow_that_is_replaced_and_a_pass_clears_no_other_objects_failure() {
    check(async |world| {
        ran_after(world, &trigger("resource: configmap, event: created, actionParameters: {config: {of: 'jsonpath={.metadata.name}'}}")).await;
        let workflow = object("TestWorkflow", "smoke", "steps: []");
        world.delete(&workflow).await;
        wait(5).await;
        world.crashing_pods.replace(vec!["web"]);
        assert!(ran_after(world, &settings("a", "1")).await.is_empty());
        assert_eq!(ran_after(world, &workflow).await.len(), 1);
        world.crashing_pods.take();
        assert_eq!(
            (ran_after(world, &settings("b", "1")).await.len(), world.metric("findings").len()),
            (1, 1)
        );
    });
}
