//! Mixed workloads at rising rates, sent to the real API server and to the simulated one.

use crate::client::{Call, Client};
use crate::cluster::{
    self, Cluster, GLOBAL_DEFAULT, LABEL, NAMESPACE, SYSTEM, User, WORKLOAD_HIGH, WORKLOAD_LOW,
};
use crate::{CalibrationError, Profile, Result, Subject};
use futures_util::future::try_join_all;
use object::{Value, value};
use scenario::rewrite::span;
use scenario::{LoadSummary, RecordOptions, ScenarioBuilder, Settings};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

/// How long each rate lasts, which is one period of seat borrowing, and the pause after it.
pub(crate) const STEP_TIME: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(2);
/// The most by which the generator may be late.
const LATENESS_MAX: Duration = Duration::from_secs(1);
/// The pods, which differ in number and size from those of the profile.
pub(crate) const PODS: (usize, usize) = (400, 30);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Request {
    Get,
    Patch,
    /// All pods, at `resourceVersion=0`.
    List,
    /// A consistent list of a tenth of the pods.
    ListByLabel,
}

/// The requests of one user, with their share of the rate.
pub(crate) struct Part {
    pub priority_level: &'static str,
    user: User,
    request: Request,
    pub share: f64,
}

pub(crate) struct Workload {
    pub name: &'static str,
    pub description: &'static str,
    pub parts: [Part; 2],
    watchers: usize,
}

pub(crate) const WORKLOADS: [Workload; 3] = [
    Workload {
        name: "reads",
        description: "80% gets by a user, and 20% consistent lists of 40 pods by a ServiceAccount",
        parts: [
            Part {
                priority_level: "global-default",
                user: GLOBAL_DEFAULT,
                request: Request::Get,
                share: 0.8,
            },
            Part {
                priority_level: "workload-low",
                user: WORKLOAD_LOW,
                request: Request::ListByLabel,
                share: 0.2,
            },
        ],
        watchers: 0,
    },
    Workload {
        name: "writes",
        description: "60% patches by a controller, and 40% patches by a node, with 30 watchers",
        parts: [
            Part {
                priority_level: "workload-high",
                user: WORKLOAD_HIGH,
                request: Request::Patch,
                share: 0.6,
            },
            Part { priority_level: "system", user: SYSTEM, request: Request::Patch, share: 0.4 },
        ],
        watchers: 30,
    },
    Workload {
        name: "lists",
        description: "30% lists of 400 pods by a ServiceAccount, and 70% patches by a user",
        parts: [
            Part { priority_level: "workload-low", user: WORKLOAD_LOW, request: Request::List, share: 0.3 },
            Part {
                priority_level: "global-default",
                user: GLOBAL_DEFAULT,
                request: Request::Patch,
                share: 0.7,
            },
        ],
        watchers: 0,
    },
];

/// One workload at one rate, in requests per second.
#[derive(Clone, Copy)]
pub(crate) struct Step {
    pub workload: &'static Workload,
    pub rate: f64,
}

/// The requests of one part in one step, and the responses that arrived before the step ended.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub sent: u64,
    pub served: u64,
    pub rejected: u64,
}

pub(crate) async fn send(cluster: &Cluster, Step { workload, rate }: Step) -> Result<Vec<Counts>> {
    let _watches = cluster.watch(workload.watchers).await?;
    let clients = try_join_all(workload.parts.iter().map(|part| cluster.connect(part.user))).await?;
    let began = Instant::now();
    let parts = workload
        .parts
        .iter()
        .zip(clients)
        .map(|(part, client)| send_part(cluster, client, part, rate, began));
    let counts = try_join_all(parts).await?;
    sleep(PAUSE).await;
    Ok(counts)
}

/// Sends requests at even intervals, however slow the responses are.
async fn send_part(
    cluster: &Cluster,
    client: Client,
    part: &Part,
    rate: f64,
    began: Instant,
) -> Result<Counts> {
    let rate = rate * part.share;
    let mut pending = JoinSet::new();
    let mut counts = Counts { sent: (rate * STEP_TIME.as_secs_f64()) as u64, ..Counts::default() };
    for number in 0..counts.sent {
        let due = began + Duration::from_secs_f64(number as f64 / rate);
        sleep_until(due).await;
        if due.elapsed() > LATENESS_MAX {
            return Err(CalibrationError::Behind { seconds: due.elapsed().as_secs_f64() });
        }
        let call: Call = match part.request {
            Request::Get => cluster.get(),
            Request::Patch => cluster.patch(),
            Request::List => Cluster::list("resourceVersion=0"),
            Request::ListByLabel => Cluster::list(&format!("labelSelector={LABEL}%3D1")),
        };
        let client = client.clone();
        pending.spawn(async move { client.status(&call).await });
    }
    sleep_until(began + STEP_TIME).await;
    while let Some(response) = pending.try_join_next() {
        counts.served += u64::from(matches!(response, Ok(Ok(200))));
        counts.rejected += u64::from(matches!(response, Ok(Ok(429))));
    }
    Ok(counts)
}

fn client_name(step: usize, part: &Part) -> String {
    format!("step-{step}-{}", part.priority_level)
}

/// Simulates the steps one after another, because the seats that a level borrows depend on its earlier demand.
pub(crate) fn simulate(
    subject: &Subject<'_>,
    profile: &Profile,
    pod_bytes: usize,
    steps: &[Step],
) -> Result<LoadSummary> {
    let mut clients = Vec::new();
    let mut from = STEP_TIME;
    for (index, Step { workload, rate }) in steps.iter().enumerate() {
        let timed = |name: String, verb: &str| {
            value!({
                "name": name, "verb": verb, "namespace": NAMESPACE,
                "from": span(from), "until": span(from + STEP_TIME),
            })
        };

        if workload.watchers > 0 {
            // The real watches start at a revision, without a list.
            let watchers =
                timed(format!("step-{index}-watchers"), "watch").with(&["replicas"], workload.watchers);
            clients
                .push(watchers.with(&["synced"], true).with(&["from"], span(from.saturating_sub(PAUSE / 2))));
        }

        for part in &workload.parts {
            let name = client_name(index, part);
            let client = match part.request {
                Request::Get => timed(name, "get"),
                Request::Patch => timed(name, "patch"),
                Request::List => timed(name, "list").with(&["consistent"], false),
                Request::ListByLabel => timed(name, "list").with(&["labelSelector"], format!("{LABEL}=1")),
            };
            let client = client.with(&["user"], part.user.name).with(&["groups"], value!([part.user.group]));
            let client = client.with(&["timeout"], format!("{}s", cluster::TIMEOUT_S)).with(&["retries"], 0);
            clients.push(client.with(&["perSecond"], rate * part.share));
        }

        from += STEP_TIME + PAUSE;
    }

    let costs = profile
        .costs()
        .with(&["cores"], subject.cores)
        .with(&["apiserver", "maxRequestsInflight"], cluster::READS_MAX)
        .with(&["apiserver", "maxMutatingRequestsInflight"], cluster::WRITES_MAX)
        .with(&["objects", "pods", "size"], pod_bytes)
        .with(&["etcd", "quota"], "8Gi");
    let topology = value!({
        "controllerManagers": 0, "schedulers": 0, "kubelets": false, "provisioner": false,
        "costs": costs, "clients": Value::from(clients),
    });

    let namespace = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
    let objects = [namespace].into_iter().chain((0..PODS.0).map(|number| cluster::pod(number, 0))).collect();
    let builder = ScenarioBuilder::new("calibration", "")
        .version(subject.version)
        .section("topology", topology)
        .objects(objects);

    let failed = |error: &dyn std::fmt::Display| CalibrationError::Simulation(error.to_string());
    let file = builder.run_length(from).build().map_err(|error| failed(&error))?;
    let result = scenario::run(&file, &Settings::default(), 1, &RecordOptions::default())
        .map_err(|error| failed(&error))?
        .result;
    match result.findings.first() {
        Some(finding) => Err(failed(&finding.message)),
        None => Ok(result.load.unwrap_or_default()),
    }
}

/// Returns the counts of each part of a simulated step.
pub(crate) fn simulated_counts(load: &LoadSummary, index: usize, step: &Step) -> Vec<Counts> {
    let of = |part: &Part| {
        let row = load.requests.iter().find(|row| row.client == client_name(index, part));
        row.map(|row| Counts { sent: row.requests, served: row.served, rejected: row.rejected })
            .unwrap_or_default()
    };
    step.workload.parts.iter().map(of).collect()
}
