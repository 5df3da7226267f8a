//! Each event fires when it occurs, and not for similar changes.

use crate::world::{World, deployment, quiet, settings, wait};
use simtest::{Setup, Sim};
use std::time::Duration;

/// Applies the manifests in order, and returns the number of runs after each.
async fn runs_after(world: &World, manifests: impl IntoIterator<Item = String>) -> Vec<usize> {
    let mut counts = Vec::new();
    for manifest in manifests {
        world.apply(&manifest).await;
        wait(120).await;
        counts.push(world.take_ran().len());
    }
    counts
}

#[test]
#[ignore = "slow"]
fn a_rollout_fires_on_completion_and_scaling_does_not() {
    Setup::new().run(async |sim: Sim| {
        let world = World::new(sim);
        world.apply(&deployment("old", "app:1", 1)).await;
        wait(30).await;
        world.serve("tasks: [{name: t, run: [t], triggers: [{event: rolled-out}]}]").await;
        for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
            let of = |image, replicas| {
                let manifest = deployment(&kind.to_lowercase(), image, replicas).replace("Deployment", kind);
                if kind == "DaemonSet" {
                    manifest.replace(&format!("replicas: {replicas},"), "")
                } else {
                    manifest
                }
            };
            let stuck =
                of("app:3", 3).replace("name: app,", "name: app, resources: {requests: {cpu: '999'}},");
            assert_eq!(
                runs_after(&world, [of("app:1", 2), of("app:1", 3), of("app:2", 3), stuck]).await,
                [1, 0, 1, 0],
                "{kind}"
            );
        }
        assert_eq!(
            runs_after(&world, [0, 1].map(|replicas| deployment("old", "app:2", replicas))).await,
            [0, 1]
        );
    });
}

#[test]
#[ignore = "slow"]
fn each_stage_of_a_partitioned_rollout_fires_once() {
    let stateful_set = |image: &str, replicas: u32, partition: u32| {
        let strategy = format!("updateStrategy: {{rollingUpdate: {{partition: {partition}}}}}, selector:");
        deployment("db", image, replicas).replace("Deployment", "StatefulSet").replace("selector:", &strategy)
    };

    Setup::new().run(async |sim: Sim| {
        let world = World::new(sim);
        runs_after(&world, [stateful_set("app:1", 3, 0), stateful_set("app:2", 3, 2)]).await;
        world.serve("tasks: [{name: t, run: [t], triggers: [{event: rolled-out}]}]").await;

        let too_large = "name: app, resources: {requests: {cpu: '999'}},";
        for (change, manifest, runs) in [
            ("a stage from before the start", stateful_set("app:2", 3, 2), 0),
            ("a new image above the partition", stateful_set("app:3", 3, 2), 1),
            ("scaling", stateful_set("app:3", 4, 2), 0),
            ("the last stage", stateful_set("app:3", 4, 0), 1),
            ("a partition without a new template", stateful_set("app:3", 4, 2), 0),
            ("a stuck stage", stateful_set("app:4", 4, 2).replace("name: app,", too_large), 0),
        ] {
            assert_eq!(runs_after(&world, [manifest]).await, [runs], "{change}");
        }
    });
}

#[test]
fn pvc_certificate_and_field_events_fire_once() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.define("cert-manager.io", "Certificate").await;
        let triggers =
            "{event: changed, apiVersion: apps/v1, kind: Deployment, field: '.spec.template.spec.containers[*].image'},
            {event: claim-bound}, {event: certificate-renewed}, {event: certificate-renewed, kind: Secret},
            {event: changed, apiVersion: v1, kind: ConfigMap, name: 'to-*', field: .data.mode, to: live},
            {event: changed, apiVersion: v1, kind: ConfigMap, name: from, field: data.mode, from: live},
            {event: created, apiVersion: v1, kind: ConfigMap, selector: tier=web}";
        world.serve(&format!("tasks: [{{name: t, run: [t], triggers: [{triggers}]}}]")).await;

        let named = "metadata: {name: a, namespace: default}";
        let spec = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
        let claim = |phase| {
            format!(
                "{{apiVersion: v1, kind: PersistentVolumeClaim, {named}, {spec}, status: {{phase: {phase}}}}}"
            )
        };
        assert_eq!(runs_after(&world, ["Pending", "Bound", "Lost"].map(claim)).await, [0, 1, 0]);

        let certificate = |status| {
            format!("{{apiVersion: cert-manager.io/v1, kind: Certificate, {named}, status: {{{status}}}}}")
        };
        assert_eq!(
            runs_after(&world, ["", "notAfter: a", "notAfter: a, other: b", "notAfter: b"].map(certificate))
                .await,
            [0, 0, 0, 1]
        );

        let secret = |data| format!("{{apiVersion: v1, kind: Secret, {named}, data: {{tls.crt: {data}}}}}");
        assert_eq!(runs_after(&world, ["AAAA", "BBBB"].map(secret)).await, [0, 1]);

        let modes = |name| ["test", "live", "off", "live"].map(|mode| settings(name, mode));
        assert_eq!(runs_after(&world, modes("to-1")).await, [0, 1, 0, 1]);
        assert_eq!(runs_after(&world, modes("from")).await, [0, 0, 1, 0]);

        let second = |image| deployment("web", image, 1).replace("containers: [", "containers: [{name: first, image: a}, ");
        assert_eq!(runs_after(&world, ["app:1", "app:2"].map(second)).await, [0, 1]);

        let labelled = |name| settings(name, "1").replace("namespace:", "labels: {tier: web}, namespace:");
        assert_eq!(
            runs_after(&world, [settings("old", "1"), labelled("old"), labelled("new")]).await,
            [0, 0, 1]
        );
    });
}

#[test]
fn a_condition_met_while_the_server_was_down_does_not_time_out() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.serve("tasks: [{name: t, run: [t], triggers: [{event: created, apiVersion: v1, kind: Node, conditions: [Ready], timeout: 1m}]}]").await;
        world.node("a", "v1.36.3", "False").await;
        wait(10).await;
        world.clock_ahead_seconds.set(3_600);
        wait(10).await;
        assert!(world.take_ran().is_empty());

        world.program().crash(Duration::from_secs(300));
        world.node("a", "v1.36.3", "True").await;
        wait(320).await;
        assert_eq!(world.take_ran(), ["t"]);
    });
}

#[test]
#[ignore = "slow"]
fn no_event_is_lost_when_the_api_server_restarts_or_the_disk_is_full() {
    quiet().seeds(1..=4).run(async |sim: Sim| {
        let world = World::new(sim);
        world.serve("tasks: [{name: t, run: [$(NAME)], triggers: [{event: created, apiVersion: v1, kind: ConfigMap}]}]").await;
        let control = world.sim.control();
        let names: Vec<String> = (0..10).map(|at| format!("c{at}")).collect();
        for name in &names {
            world.is_disk_full.set(world.sim.choose("whether the disk is full", 2) == 0);
            world.apply(&settings(name, "1")).await;
            control.restart(control.find("kube-apiserver-0").unwrap(), Duration::from_secs(20));
            wait(40).await;
        }
        world.is_disk_full.set(false);
        wait(120).await;
        assert_eq!((world.take_ran(), world.metric("problems")), (names, vec!["0".to_owned()]));
    });
}

#[test]
fn replace_stops_the_run_and_a_timeout_is_an_error() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.run_seconds.set(200);
        let tasks = "tasks: [{name: t, run: [$(NAME)], concurrency: replace, triggers: [{event: created, apiVersion: v1, kind: ConfigMap}]},
                             {name: slow, run: [slow], schedule: '@every 24h', timeout: 1m}]";
        world.serve(tasks).await;
        runs_after(&world, [settings("a", "1"), settings("b", "1")]).await;
        wait(100).await;
        assert_eq!(world.take_ran(), ["b"]);
        assert_eq!(world.metric("runs_total"), ["{task=slow,result=error} 1", "{task=t,result=pass} 1", "{task=t,result=stopped} 1"]);
    });
}

#[test]
fn an_old_node_that_recovers_and_the_objects_of_runs_fire_nothing() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.node("old", "v1.36.3", "False").await;
        world.serve("tasks: [{name: t, run: [t], triggers: [{event: node-added}, {event: created, apiVersion: v1, kind: ConfigMap}]}]").await;
        world.node("old", "v1.36.3", "True").await;
        let own = settings("a", "1").replace("namespace:", "labels: {workflow.seaworthy.dev/run: a}, namespace:");
        assert_eq!(runs_after(&world, [own, settings("b", "1")]).await, [0, 1]);
    });
}

/// Returns a Deployment whose controller has completed a revision.
fn rolled_out(revision: u32, generation: u32, image: &str) -> String {
    let annotations = format!("annotations: {{deployment.kubernetes.io/revision: '{revision}'}}, namespace:");
    let status = format!(
        "status: {{observedGeneration: {generation}, replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1}}, kind:"
    );
    deployment("web", image, 1).replace("namespace:", &annotations).replace("kind:", &status)
}

#[test]
fn a_rollout_needs_a_new_revision_and_alone_probes_only_changes() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.apply(&rolled_out(1, 1, "app:1")).await;
        world.serve("tasks: [{name: t, run: [t], schedule: '@every 24h', triggers: [{event: rolled-out}, {event: node-added}]}]").await;
        assert_eq!(world.take_ran(), ["t"]);

        // After an upgrade, the same revision can have another template.
        assert_eq!(runs_after(&world, [rolled_out(1, 2, "app:2"), rolled_out(2, 3, "app:3")]).await, [0, 1]);
        assert_eq!(world.probed_only_changes.take(), [false, true]);

        // A new node and a later rollout share one queued run.
        world.run_seconds.set(60);
        world.apply(&rolled_out(3, 4, "app:4")).await;
        wait(5).await;
        world.node("a", "v1.36.3", "True").await;
        wait(5).await;
        runs_after(&world, [rolled_out(4, 5, "app:5")]).await;
        assert_eq!(world.probed_only_changes.take(), [true, false]);
    });
}

#[test]
fn an_installation_fires_once_across_restarts_and_needs_no_watch() {
    quiet().run(async |sim: Sim| {
        let world = World::new(sim);
        world.serve("tasks: [{name: t, run: [t], triggers: [{event: installed, delay: 1m}]}]").await;
        assert!(world.take_ran().is_empty());

        for _ in 0..2 {
            world.program().crash(Duration::from_secs(2));
            wait(120).await;
        }
        assert_eq!(world.causes("t"), ["the task was installed"]);
        assert!(world.watched.borrow().is_empty());
    });
}
