//! How commands wait for their Jobs, and what they do with those of a killed run.

use crate::common::cli;
use crate::support::{json, kubeconfig};
use std::sync::atomic::{AtomicBool, Ordering};
use testkit::{HttpReply, HttpServer, poll};

const WORKFLOW: &str =
    "{apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {name: smoke},
  spec: {steps: [{shell: 'true'}]}}";
const STEPS: &str = "{apiVersion: seaworthy.dev/v1alpha1, kind: Steps,
  steps: [{waitFor: {kind: Job, name: smoke, condition: Complete, timeout: 20s}}]}";

/// Starts an API server whose Jobs never get a pod.
fn without_pods(delete_status: u16) -> HttpServer {
    HttpServer::start(move |request| match request.method.as_str() {
        "POST" => HttpReply::json(201, request.body.clone()),
        "DELETE" => HttpReply::json(delete_status, "{}"),
        _ => HttpReply::json(200, r#"{"kind": "List", "items": []}"#),
    })
}

/// Returns the paths of the Jobs that were created.
fn created(server: &HttpServer) -> Vec<String> {
    let mut paths = Vec::new();
    for request in server.requests().iter().filter(|request| request.method == "POST") {
        let job = json(&request.body);
        paths.push(format!("{}/{}", request.path(), job["metadata"]["name"].as_str().expect("a name")));
    }
    paths
}

fn deleted(server: &HttpServer) -> Vec<String> {
    let deletions = server.requests().into_iter().filter(|request| request.method == "DELETE");
    deletions.map(|request| request.path().to_owned()).collect()
}

#[test]
fn a_workflow_deletes_only_the_job_of_a_killed_run_and_starts_even_if_that_is_forbidden() {
    for (delete_status, attempts) in [(200, 1), (403, 2)] {
        let server = without_pods(delete_status);
        let cli = cli();
        cli.write("config", kubeconfig(&server.url()));
        cli.write("smoke.yaml", WORKFLOW);

        let start = |namespace: &str| {
            let before = created(&server).len();
            let run = cli.spawn([
                "workflow",
                "run",
                "smoke.yaml",
                "--runner=cluster",
                "--kubeconfig=config",
                "-n",
                namespace,
            ]);
            poll(|| created(&server).len(), |count| *count > before);
            run
        };

        // Dropping a process kills it.
        drop(start("shop"));
        drop(start("other"));
        assert_eq!(deleted(&server), Vec::<String>::new());

        let _concurrent = [start("shop"), start("shop")];
        assert_eq!(deleted(&server), vec![created(&server).remove(0); attempts]);
    }
}

#[test]
fn a_step_watches_its_job_and_still_passes_if_that_is_forbidden() {
    for watch_status in [200, 403] {
        let is_watched = AtomicBool::new(false);
        let server = HttpServer::start(move |request| {
            if request.parameter("watch").is_some() {
                is_watched
                    .store(request.path() == "/apis/batch/v1/namespaces/default/jobs", Ordering::SeqCst);
                HttpReply::json(watch_status, "{}\n")
            } else if is_watched.load(Ordering::SeqCst) {
                HttpReply::json(
                    200,
                    r#"{"status": {"conditions": [{"type": "Complete", "status": "True"}]}}"#,
                )
            } else {
                HttpReply::json(200, r#"{"kind": "APIGroupList", "groups": []}"#)
            }
        });

        let cli = cli();
        cli.write("config", kubeconfig(&server.url()));
        cli.write("steps.yaml", STEPS);
        cli.run(["steps", "steps.yaml", "--kubeconfig=config"]).exits(0);
    }
}
