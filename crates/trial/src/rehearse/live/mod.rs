//! The upgrade of a real cluster, by the commands of its team: the same plan, step by step, stopped as soon as something is
//! wrong.

mod logs;
mod watch;

use super::findings::{self, Blocked};
use super::forward::step_name;
use super::{Part, Plan, PlanStep, Release, Say, daily, words};
use futures_util::future::join_all;
use logs::Logs;
use object::{GroupVersionResource, ObjectExt, Value};
use report::{Chapter, Finding, ObjectRef, Outcome, Table};
use std::collections::BTreeSet;
use std::time::Duration;
use steps::{Action, Client, act};
use view::View;
use watch::Watch;

/// How long a request is made again while the API server cannot be reached.
const PATIENCE: Duration = Duration::from_secs(60);
/// How often is looked whether a machine has come back.
const POLL: Duration = Duration::from_secs(1);

/// A real cluster, with the machine on which its team works.
pub trait Staging: Client {
    /// Asks the API server for its release.
    fn version(&self) -> impl Future<Output = Option<String>>;
}

/// How the upgrade of a real cluster went.
pub struct Upgraded {
    /// What there is to say of it.
    pub chapter: Chapter,
    /// The step at which it was stopped, counted from 1.
    pub stopped: Option<usize>,
}

/// Something that kept a step from being done.
struct Failure {
    node: Option<String>,
    is_drain: bool,
    why: String,
}

/// What was seen of a step.
struct Seen {
    /// In a few words.
    said: String,
    findings: Vec<Finding>,
    /// Why something could not be looked at.
    unread: Vec<String>,
}

/// What is known of the cluster amid its upgrade.
struct Upgrade<'a, C> {
    cluster: &'a C,
    plan: &'a Plan,
    /// The cluster before the first step.
    start: View,
    /// The cluster as it was last looked at.
    now: View,
    /// The Services that are silent without an upgrade, too.
    silent: BTreeSet<ObjectRef>,
    logs: Logs,
    told: BTreeSet<String>,
}

/// Upgrades a cluster by a plan, beginning with a step, counted from 1.
///
/// # Errors
/// When the cluster cannot be looked at before the first step; nothing was changed then.
pub async fn upgrade<C: Staging>(
    cluster: &C,
    plan: &Plan,
    first: usize,
    say: Say<'_>,
) -> Result<Upgraded, String> {
    let last = plan.steps.last().map_or(plan.from, |step| step.to);
    let way = if last < plan.from { "The way back" } else { "The upgrade" };
    let mut chapter = Chapter::new("upgrade", &format!("{way}, on the cluster itself"));
    say("looking at the cluster as it is");
    let start = cluster.look().await?;
    let mut watch = Watch::begin(&start);
    let before = watch.during(cluster, daily::work(cluster, &plan.tests, plan.from.minor)).await;
    let silent = watch.end(cluster).silences.iter().map(findings::service).collect();
    let logs = Logs::begin(cluster, plan).await?;
    let (now, told) = (start.clone(), BTreeSet::new());
    let mut upgrade = Upgrade { cluster, plan, start, now, silent, logs, told };
    let mut table = Table::new("Steps", ["step", "took", "what was seen"]);
    let mut stopped = None;
    for (at, step) in plan.steps.iter().enumerate().skip(first - 1) {
        let name = format!("{}. {}", at + 1, step_name(step, false));
        say(&name);
        let began = cluster.elapsed();
        let Seen { said, findings, unread } = upgrade.go(step).await;
        let failed = findings.iter().any(|finding| finding.outcome == Outcome::Fail);
        chapter.findings.extend(findings);
        chapter.errors.extend(unread.iter().map(|why| format!("{name}: {why}")));
        table.row([name, words::minutes(cluster.elapsed().saturating_sub(began)), said]);
        if failed || !unread.is_empty() {
            stopped = Some(at + 1);
            break;
        }
    }
    chapter.tables.push(table);
    // A cluster that cannot be looked at cannot be tried either.
    if chapter.errors.is_empty() {
        say("trying what people do each day");
        let after = daily::work(cluster, &plan.tests, last.minor).await;
        daily::tell(&mut chapter, &plan.tests, &before, &after);
    }
    chapter.judge();
    chapter.headline = match (stopped, chapter.findings.len()) {
        (Some(step), _) => format!("it was stopped at step {step} of {}", plan.steps.len()),
        (None, 0) => "every step was done, and nothing went wrong".to_owned(),
        (None, _) => "every step was done, and something went wrong".to_owned(),
    };
    Ok(Upgraded { chapter, stopped })
}

impl<C: Staging> Upgrade<'_, C> {
    /// Does a step and watches the cluster for a while.
    async fn go(&mut self, step: &PlanStep) -> Seen {
        let (cluster, plan) = (self.cluster, self.plan);
        let mut watch = Watch::begin(&self.now);
        let work = async {
            let failures = carry_out(cluster, plan, step).await;
            let amid = self.logs.read(cluster, plan, step).await;
            cluster.sleep(plan.soak).await;
            (failures, amid)
        };
        let (failures, amid) = watch.during(cluster, work).await;
        let seen = watch.end(cluster);
        let mut unread = Vec::new();
        // Where nobody answers any more, what was done is told all the same.
        let after = again(cluster, async || cluster.look().await).await;
        let after = after.unwrap_or_else(|why| {
            unread.push(why);
            self.now.clone()
        });
        let mut found = Vec::new();
        let mut blocked = Blocked::default();
        for Failure { node, is_drain, why } in failures {
            match node {
                Some(node) if is_drain => blocked.add(&why, &after, &node),
                node => found.push(findings::step_failed(step, node.as_deref(), &why)),
            }
        }
        found.extend(blocked.findings());
        let nodes: &[String] = if let Part::Nodes(nodes) = &step.part { nodes } else { &[] };
        let restarted = findings::replaced(&self.now, &after, nodes, step.to);
        let what = words::workloads(restarted.len(), "restarted that nobody changed");
        found.extend(restarted);
        let mut silences = seen.silences;
        silences.retain(|silence| !self.silent.contains(&findings::service(silence)));
        let longest = silences.iter().map(|silence| silence.lasted).max();
        found.extend(findings::silent(silences, &after));
        found.extend(crate::simulation::new_failures(&[&self.start], &after));
        let logged = match amid {
            Ok(amid) => self.logs.new_errors(cluster, plan, step, amid).await,
            Err(why) => Err(why),
        };
        found.extend(logged.unwrap_or_else(|why| {
            unread.push(why);
            None
        }));
        found.retain(|finding| self.told.insert(finding.identity.clone()));
        self.now = after;
        let silence =
            longest.map(|longest| format!("a Service did not answer for {}", words::minutes(longest)));
        let away = seen.away.map(|away| format!("the API was away for {}", words::minutes(away)));
        let said: Vec<String> = [Some(what), silence, away].into_iter().flatten().collect();
        Seen { said: said.join("; "), findings: found, unread }
    }
}

/// Does what a step says.
async fn carry_out<C: Staging>(cluster: &C, plan: &Plan, step: &PlanStep) -> Vec<Failure> {
    let release = step.to.to_string();
    if let Part::Nodes(nodes) = &step.part {
        let machines = nodes.iter().map(|node| upgrade_node(cluster, plan, step, node));
        return join_all(machines).await.into_iter().filter_map(Result::err).collect();
    }
    let emulated = step.emulate.map(|emulated| emulated.to_string()).unwrap_or_default();
    let variables = [("PART", step.part.word()), ("RELEASE", &release), ("EMULATE", &emulated)];
    let done = match &step.run {
        Some(command) => cluster.run(command, &variables).await.map(|_| ()),
        None => daily::follow(cluster, &step.steps, plan.from.minor).await,
    };
    let arrived = match done {
        Ok(()) if step.part == Part::ApiServers => {
            let is_there = async || match cluster.version().await {
                Some(version) if step.to.is(&version) => Ok(()),
                version => Err(format!(
                    "the API server is to run {release}, and says {}",
                    version.as_deref().unwrap_or("nothing")
                )),
            };
            again_for(cluster, plan.drain_timeout, is_there).await
        }
        other => other,
    };
    arrived.err().map(|why| Failure { node: None, is_drain: false, why }).into_iter().collect()
}

/// Empties a node, lets the team upgrade it, waits until it is back, and lets pods come again.
async fn upgrade_node<C: Staging>(
    cluster: &C,
    plan: &Plan,
    step: &PlanStep,
    node: &str,
) -> Result<(), Failure> {
    let failure = |is_drain| move |why| Failure { node: Some(node.to_owned()), is_drain, why };
    let nodes = GroupVersionResource::new("", "v1", "nodes");
    let look = async || {
        let found = cluster.request(apiserver::Request::get(&nodes, "", node)).await;
        found.map_err(|error| error.to_string())
    };
    let now = again(cluster, look).await.map_err(failure(false))?;
    // Where a step is done again, some of its nodes are there already.
    if is_upgraded(&now, step.to).is_ok() && !now["spec"]["unschedulable"].bool() {
        return Ok(());
    }
    let open = Action::cordon(node, false);
    let drain = Action::Drain { node: node.to_owned(), timeout: plan.drain_timeout };
    if let Err(why) = act(cluster, &drain, PATIENCE, 0).await {
        // It was not touched, so it goes on as before.
        act(cluster, &open, PATIENCE, 0).await.map_err(failure(false))?;
        return Err(failure(true)(why));
    }
    let release = step.to.to_string();
    let variables = [("PART", step.part.word()), ("NODE", node), ("RELEASE", &release)];
    cluster.run(step.run.as_deref().unwrap_or_default(), &variables).await.map_err(failure(false))?;
    let is_back = async || is_upgraded(&look().await?, step.to);
    again_for(cluster, plan.drain_timeout, is_back).await.map_err(failure(false))?;
    act(cluster, &open, PATIENCE, 0).await.map_err(failure(false))
}

fn is_upgraded(node: &Value, release: Release) -> Result<(), String> {
    let version = node["status"]["nodeInfo"]["kubeletVersion"].str();
    if !release.is(version) {
        return Err(format!("its kubelet is to run {release}, and is {version}"));
    }
    let is_ready = node.condition("Ready")["status"] == "True";
    if is_ready { Ok(()) } else { Err("it is not ready; it stays cordoned".to_owned()) }
}

async fn again<T>(cluster: &impl Client, ask: impl AsyncFn() -> Result<T, String>) -> Result<T, String> {
    again_for(cluster, PATIENCE, ask).await
}

/// Asks until there is an answer, for so long.
async fn again_for<T>(
    cluster: &impl Client,
    patience: Duration,
    ask: impl AsyncFn() -> Result<T, String>,
) -> Result<T, String> {
    let end = cluster.elapsed() + patience;
    loop {
        match ask().await {
            Err(_) if cluster.elapsed() < end => cluster.sleep(POLL).await,
            answer => return answer,
        }
    }
}
