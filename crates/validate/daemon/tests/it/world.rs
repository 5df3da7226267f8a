//! A simulated cluster with the engine in it.

use crate::log::Log;
use daemon::{
    ClusterError, Config, Engine, ParseContext, Platform, Reply, RunError, RunSpec, Store, WatchStream,
};
use futures::future::LocalBoxFuture;
use futures::{StreamExt, future};
use host::http::{ConnectError, HttpError, Request};
use http_body_util::BodyExt;
use kubeclient::RequestError;
use object::{ObjectExt, Time, Value, json, yaml};
use report::{Chapter, CheckResult, Draft, Finding, ObjectRef, Outcome, Report, Source};
use rusqlite::Connection;
use send_wrapper::SendWrapper;
use simtest::{Program, Setup, Sim};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::Duration;
use tracing::subscriber::DefaultGuard;

type Script = Box<dyn Fn(&str) -> Report>;

/// The state that survives a crash of the engine, and the test's settings.
#[derive(Default)]
pub struct Outside {
    /// The command line of each finished run.
    pub ran: RefCell<Vec<String>>,
    pub workflows: RefCell<Vec<Value>>,
    /// For each finished run, whether it was to probe only changed workloads.
    pub probed_only_changes: RefCell<Vec<bool>>,
    pub run_seconds: Cell<u64>,
    /// The pods that runs report as crashing.
    pub crashing_pods: RefCell<Vec<&'static str>>,
    /// If set, it returns the report of each run instead, given the first word of the command.
    pub script: RefCell<Option<Script>>,
    pub is_blind: Cell<bool>,
    pub sent: RefCell<Vec<Request>>,
    pub refuses: Cell<bool>,
    pub retry_after: Cell<Duration>,
    pub watched: RefCell<Vec<String>>,
    pub log: Log,
    pub clock_ahead_seconds: Cell<i64>,
    pub is_disk_full: Cell<bool>,
    /// Whether each write kills the program twice: once before its commit, and once after.
    pub kills_at_writes: Cell<bool>,
    pub kills: Cell<u64>,
    pub file: RefCell<String>,
    pub testkube: RefCell<Vec<String>>,
    reports: RefCell<BTreeMap<i64, Report>>,
    program: OnceCell<Program>,
    engine: RefCell<Weak<Engine>>,
    is_dead: Cell<bool>,
    is_dirty: Cell<bool>,
}

struct Simulated(kube::Client, Rc<Outside>);

async fn ask(
    client: &kube::Client,
    request: http::request::Builder,
    body: &Value,
) -> Result<kube::client::Body, ClusterError> {
    let body = if body.is_null() { Vec::new() } else { json::to_vec(body) };
    let answer = client.send(request.body(body.into()).unwrap()).await.map_err(lost)?;
    match answer.status().as_u16() {
        200..300 => Ok(answer.into_body()),
        code => {
            let status = read(answer.into_body()).await?;
            let message = status["message"].str().to_owned();
            Err(RequestError::Status { code, message, status, credential_problem: None, retry_after: None }
                .into())
        }
    }
}

fn lost(error: kube::Error) -> ClusterError {
    RequestError::from(ConnectError::Io { message: error.to_string() }).into()
}

async fn read(body: kube::client::Body) -> Result<Value, ClusterError> {
    Ok(json::parse(&body.collect().await.map_err(lost)?.to_bytes()).unwrap_or_default())
}

impl Platform for Simulated {
    fn now(&self) -> Time {
        Time::from_unix_seconds(host::clock::now().unix_seconds() + self.1.clock_ahead_seconds.get())
    }

    fn get<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<Value, ClusterError>> {
        Box::pin(async move { read(ask(&self.0, http::Request::get(path), &Value::Null).await?).await })
    }

    fn watch<'a>(&'a self, path: &'a str) -> LocalBoxFuture<'a, Result<WatchStream, ClusterError>> {
        self.1.watched.borrow_mut().extend(path.split('?').next().map(str::to_owned));
        Box::pin(async move {
            let chunks = ask(&self.0, http::Request::get(path), &Value::Null).await?.into_data_stream();
            Ok(chunks.scan((), |(), chunk| future::ready(chunk.ok())).boxed_local())
        })
    }

    /// A run dies with the engine, and leaves its report if it has finished.
    fn run(&self, spec: RunSpec) -> LocalBoxFuture<'_, Result<Report, RunError>> {
        let outside = &self.1;
        Box::pin(async move {
            if let Some(report) = outside.reports.borrow().get(&spec.id) {
                return Ok(report.clone());
            }
            tokio::select! {
                biased;
                cause = spec.stop => return Err(cause),
                () = wait(outside.run_seconds.get().max(1)) => {}
            }
            outside.ran.borrow_mut().push(spec.command.join(" "));
            outside.probed_only_changes.borrow_mut().push(spec.probes_only_changes);
            outside.workflows.replace(spec.workflows);
            if outside.is_blind.get() {
                return Err(RunError::Stopped { reason: "no answer".to_owned() });
            }
            if let Some(script) = &*outside.script.borrow() {
                return Ok(outside
                    .reports
                    .borrow_mut()
                    .entry(spec.id)
                    .or_insert(script(&spec.command[0]))
                    .clone());
            }
            let finding = |name: &&str| {
                Finding::new(
                    rules::codes::POD_CRASH_LOOP,
                    Outcome::Fail,
                    ObjectRef::new("v1", "Pod", "shop", name),
                    "it crashes",
                )
            };
            let check = CheckResult::new("pod-health", "compute", "")
                .with_findings(outside.crashing_pods.borrow().iter().map(finding));
            let mut draft = Draft::new("check", Source::default());
            draft.chapters.push(Chapter::of_checks("check", "", [check]));
            Ok(outside.reports.borrow_mut().entry(spec.id).or_insert(draft.conclude()).clone())
        })
    }

    fn has_disk_space(&self) -> bool {
        true
    }

    fn delete_run_files(&self, id: i64) {
        self.1.reports.borrow_mut().remove(&id);
    }

    fn has_job(&self, _: &str) -> bool {
        false
    }

    fn send(&self, request: Request) -> LocalBoxFuture<'_, Result<Reply, HttpError>> {
        Box::pin(async {
            wait(1).await;
            self.1.sent.borrow_mut().extend((!self.1.refuses.get()).then_some(request));
            let status = if self.1.refuses.get() { 503 } else { 200 };
            Ok(Reply { status, retry_after: self.1.retry_after.get() })
        })
    }
}

impl Outside {
    /// Returns whether a commit fails.
    fn at_commit(&self) -> bool {
        if !self.is_dirty.take() {
            return false;
        }
        if self.is_dead.get() || self.is_disk_full.get() {
            return true;
        }
        if self.kills_at_writes.get() {
            self.is_dead.set(true);
            self.kills.update(|kills| kills + 1);
            self.program.get().unwrap().crash(Duration::from_secs(2));
        }
        self.kills_at_writes.get() && self.kills.get() % 2 == 1
    }
}

pub struct World {
    pub sim: Sim,
    user: kube::Client,
    database: Rc<Connection>,
    outside: Rc<Outside>,
    _logging: DefaultGuard,
}

impl std::ops::Deref for World {
    type Target = Outside;

    fn deref(&self) -> &Outside {
        &self.outside
    }
}

/// A cluster in which only the test writes.
pub fn quiet() -> Setup {
    Setup::new().time_limit(Duration::from_hours(24 * 8)).cluster(|config| {
        (config.controller_managers, config.schedulers) = (0, 0);
        (config.kubelets, config.provisioner, config.attacher) = (false, false, false);
    })
}

pub async fn wait(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

pub fn deployment(name: &str, image: &str, replicas: u32) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, namespace: default}}, spec: {{replicas: {replicas},
          selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}},
          spec: {{containers: [{{name: app, image: '{image}'}}]}}}}}}}}"
    )
}

pub fn settings(name: &str, mode: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: default}}, data: {{mode: '{mode}'}}}}"
    )
}

impl World {
    pub fn new(sim: Sim) -> Self {
        let outside = Rc::<Outside>::default();
        let mut database = Connection::open_in_memory().unwrap();
        let writes = SendWrapper::new(outside.clone());
        let commits = SendWrapper::new(outside.clone());
        database.update_hook(Some(move |_, _: &str, _: &str, _| writes.is_dirty.set(true))).unwrap();
        database.commit_hook(Some(move || commits.at_commit())).unwrap();
        let logging = tracing::subscriber::set_default(outside.log.clone());
        Self { _logging: logging, user: sim.client("user"), sim, database: Rc::new(database), outside }
    }

    /// Starts the engine with the fields of a task file, and waits for its first lists.
    pub async fn serve(&self, file: &str) {
        self.file.replace(file.to_owned());
        let lasting = SendWrapper::new((self.outside.clone(), self.database.clone()));
        let program = self.sim.start("seaworthy", move |client| {
            let (outside, database) = (*lasting).clone();
            outside.is_dead.set(false);
            let text =
                format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: Tasks, {}}}", outside.file.borrow());
            let context =
                ParseContext { check_command: &Ok, resolve_secret: &|_| Ok(redact::Secret::new("")) };
            let mut config = Config::parse("tasks.yaml", &text, context).unwrap();
            config.testkube.namespaces = outside.testkube.borrow().clone();
            let engine = Engine::new(
                Rc::new(Simulated(client, outside.clone())),
                Store::new(database).unwrap(),
                config,
            );
            outside.engine.replace(Rc::downgrade(&engine));
            SendWrapper::new(engine.run())
        });
        self.program.set(program).unwrap();
        wait(5).await;
    }

    pub fn program(&self) -> &Program {
        self.outside.program.get().unwrap()
    }

    /// Runs `work` while faults are injected into the engine, and waits until it has caught up.
    pub async fn under_faults(&self, work: impl Future<Output = ()>) {
        future::join(self.sim.disturb(self.program(), Duration::from_secs(60)), work).await;
        wait(600).await;
    }

    fn path(object: &Value) -> String {
        let root = if object.api_version() == "v1" { "api" } else { "apis" };
        let within = if object.namespace().is_empty() {
            String::new()
        } else {
            format!("/namespaces/{}", object.namespace())
        };
        format!(
            "/{root}/{}{within}/{}s/{}",
            object.api_version(),
            object.kind().to_lowercase(),
            object.name()
        )
    }

    pub async fn apply(&self, manifest: &str) {
        let object = yaml::parse(manifest).unwrap();
        let has_status = object.get("status").is_some() && ["v1", "apps/v1"].contains(&object.api_version());
        for part in [""].into_iter().chain(has_status.then_some("/status")) {
            let request =
                http::Request::patch(format!("{}{part}?fieldManager=user&force=true", Self::path(&object)));
            ask(&self.user, request.header("content-type", "application/apply-patch+yaml"), &object)
                .await
                .unwrap();
        }
    }

    pub async fn delete(&self, manifest: &str) {
        ask(&self.user, http::Request::delete(Self::path(&yaml::parse(manifest).unwrap())), &Value::Null)
            .await
            .unwrap();
    }

    pub async fn node(&self, name: &str, version: &str, ready: &str) {
        let status = format!(
            "{{nodeInfo: {{kubeletVersion: {version}}}, conditions: [{{type: Ready, status: '{ready}'}}]}}"
        );
        self.apply(&format!("{{apiVersion: v1, kind: Node, metadata: {{name: {name}}}, status: {status}}}"))
            .await;
    }

    pub async fn version(&self) -> String {
        loop {
            // It may try a server that is down.
            if let Ok(answer) = Simulated(self.user.clone(), self.outside.clone()).get("/version").await {
                return answer["gitVersion"].str().to_owned();
            }
        }
    }

    pub async fn define(&self, group: &str, kind: &str) {
        let plural = kind.to_lowercase() + "s";
        let definition = format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: {plural}.{group}}},
              spec: {{group: {group}, scope: Namespaced, names: {{plural: {plural}, kind: {kind}}}, versions: [{{name: v1, served: true,
              storage: true, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}]}}}}"
        );
        self.sim.define(yaml::parse(&definition).unwrap()).await;
        wait(2).await;
    }

    /// Returns the commands that finished since the last call, sorted.
    pub fn take_ran(&self) -> Vec<String> {
        let mut ran = self.ran.take();
        ran.sort();
        ran
    }

    pub fn sql(&self, statements: &str) {
        self.database.execute_batch(statements).unwrap();
    }

    /// Returns the causes of a task's runs.
    pub fn causes(&self, task: &str) -> Vec<String> {
        let mut query = self.database.prepare("SELECT cause FROM runs WHERE task = ? ORDER BY id").unwrap();
        query.query_map([task], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
    }

    /// Returns the series of a metric, without its name and without quotes.
    pub fn metric(&self, name: &str) -> Vec<String> {
        let text = self.engine.borrow().upgrade().unwrap().metrics().unwrap().replace('"', "");
        text.lines()
            .filter_map(|line| Some(line.strip_prefix("seaworthy_")?.strip_prefix(name)?.trim().to_owned()))
            .collect()
    }
}
