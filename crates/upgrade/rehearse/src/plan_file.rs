//! The YAML form of a plan, which users print, edit and pass back.

use crate::plan::{AddOnChange, DRAIN_TIMEOUT, EMULATED_MIN, SOAK, cron_job, duration_text};
use crate::{ClusterPart, Plan, PlanCluster, PlanStep, PoolSettings, Release, SmokeTest};
use document::{Document, DocumentError, Node, Read};
use object::{Value, value, yaml};
use report::ObjectRef;
use rules::{Parameters, RuleSet, UpgradeData};
use std::collections::BTreeSet;
use std::time::Duration;

const KIND: &str = "UpgradePlan";
/// The maximum of any duration in a plan.
const SPAN_MAX: Duration = Duration::from_secs(24 * 3600);

impl Plan {
    /// Formats the plan as YAML that [`Self::parse`] accepts.
    pub fn to_yaml(&self) -> String {
        let step = |step: &PlanStep| {
            let mut written = value!({"upgrade": step.part.name(), "to": step.to.to_string()});
            if let Some(emulated) = step.emulate {
                written.set(&["emulate"], emulated.to_string());
            }
            if let ClusterPart::Nodes(nodes) = &step.part {
                written
                    .set(&["nodes"], nodes.iter().map(|node| Value::from(node.as_str())).collect::<Value>());
            }
            for (field, given) in [("steps", &step.steps), ("back", &step.back), ("faults", &step.faults)] {
                if !given.is_empty() {
                    written.set(&[field], given.clone());
                }
            }
            if let Some(change) = &step.change {
                write_change(&mut written, change);
            }
            written.set_or_omit(&["run"], step.run.as_ref());
            written.set_or_omit(&["runBack"], step.run_back.as_ref());
            written
        };
        let mut plan = value!({
            "apiVersion": scenario::API_VERSION, "kind": KIND,
            "from": self.from.to_string(), "soak": duration_text(self.soak), "drainTimeout": duration_text(self.drain_timeout),
            "commandTimeout": duration_text(self.command_timeout),
            "unmanagedPods": if self.stops_for_unmanaged_pods { "stop" } else { "evict" },
            "emptyDirData": if self.stops_for_empty_dir_data { "stop" } else { "delete" },
            "canary": self.has_canary,
            "steps": self.steps.iter().map(step).collect::<Value>(),
            "compare": self.compares,
            "tests": self.tests.iter().map(SmokeTest::to_value).collect::<Value>(),
        });
        plan.set_or_omit(&["platform"], self.platform.as_ref());
        for (id, settings) in &self.pools {
            plan.set(&["pools", id.as_str()], settings.to_value());
        }
        plan.set_or_omit(&["nodeTime"], self.node_time.map(duration_text));
        plan.set_or_omit(&["controlPlaneTime"], self.control_plane_time.map(duration_text));
        plan.set_or_omit(&["restartDaemonSets"], self.restarts_daemon_sets);
        plan.set_or_omit(
            &["runCronJobs"],
            self.cron_jobs.iter().map(|it| Value::from(it.full_name())).collect::<Value>(),
        );
        plan.set_or_omit(&["logs"], self.logs.as_ref());
        plan.set_or_omit(&["cluster"], self.cluster.as_ref().map(PlanCluster::to_value));
        yaml::to_string(&plan)
    }

    /// Parses a plan. `file` is its name in error messages.
    pub fn parse(file: &str, text: &str) -> Read<Self> {
        Self::parse_with(file, text, Parameters::default())
    }

    /// Parses a plan whose `check` steps may name the user's rules in `parameters`.
    pub fn parse_with(file: &str, text: &str, mut parameters: Parameters) -> Read<Self> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;
        fields.get("metadata");

        let cluster = fields.maybe("cluster", PlanCluster::read)?;
        let from = release(&fields.require("from")?)?;
        let platform = fields.maybe("platform", |node| {
            let known = UpgradeData::of(parameters.rules()).platforms();
            let names: Vec<(&str, &str)> =
                known.iter().map(|row| (row.name.as_str(), row.name.as_str())).collect();
            node.word(&names).map(str::to_owned)
        })?;
        if let Some(platform) = &platform {
            parameters.set(crate::PLATFORM_PARAMETER, platform).expect("the parameter exists, and is a text");
        }

        let soak = fields.or("soak", SOAK, span)?;
        let drain_timeout = fields.or("drainTimeout", DRAIN_TIMEOUT, span)?;
        let pools = fields.maybe("pools", PoolSettings::read_all)?.unwrap_or_default();
        let node_time = fields.maybe("nodeTime", span)?;
        let control_plane_time = fields.maybe("controlPlaneTime", span)?;
        let command_timeout = fields.or("commandTimeout", Self::COMMAND_TIMEOUT, span)?;
        let stops_for_unmanaged_pods =
            fields.or("unmanagedPods", false, |node| node.word(&[("evict", false), ("stop", true)]))?;
        let stops_for_empty_dir_data =
            fields.or("emptyDirData", false, |node| node.word(&[("delete", false), ("stop", true)]))?;
        let has_canary = fields.or("canary", false, Node::bool)?;
        let restarts_daemon_sets = fields.or("restartDaemonSets", false, Node::bool)?;
        let cron_jobs = fields
            .or("runCronJobs", BTreeSet::new(), |node| node.items()?.iter().map(read_cron_job).collect())?;

        let node = fields.require("steps")?;
        let steps = read_steps(&node, from, parameters.rules())?;
        if steps.is_empty() {
            return Err(node.error("the plan needs at least one step"));
        }

        let tests = fields
            .or("tests", Vec::new(), |node| SmokeTest::read_all(node, from.api(), parameters.rules()))?;
        let compares = fields.or("compare", false, Node::bool)?;
        let logs = fields.maybe("logs", command)?;
        fields.finish()?;

        Ok(Self {
            cluster,
            from,
            platform,
            soak,
            drain_timeout,
            pools,
            node_time,
            control_plane_time,
            command_timeout,
            stops_for_unmanaged_pods,
            stops_for_empty_dir_data,
            has_canary,
            restarts_daemon_sets,
            cron_jobs,
            steps,
            tests,
            compares,
            logs,
            parameters,
            simulates_every_pod: false,
        })
    }
}

/// Parses the steps, and checks their order against the Version Skew Policy (kubernetes.io).
fn read_steps(node: &Node<'_>, from: Release, rules: &RuleSet) -> Read<Vec<PlanStep>> {
    // The versions after the steps read so far: of the API servers, of the APIs they serve, and of the controllers.
    let mut apis = from.minor;
    let mut served = from.minor;
    let mut controllers = from.minor;

    let read = |node: &Node<'_>| {
        let mut fields = node.fields()?;
        let what = fields.require("upgrade")?;
        let nodes = fields.maybe("nodes", |node| {
            node.items()?.iter().map(|node| node.text().map(str::to_owned)).collect::<Read<Vec<String>>>()
        })?;
        let part = read_part(&what, nodes)?;

        let at = fields.require("to")?;
        let to = release(&at)?;
        let is_allowed = match &part {
            ClusterPart::ApiServers => to.minor <= apis.next() && to.minor >= apis,
            ClusterPart::Controllers => to.minor <= apis && to.minor >= controllers,
            ClusterPart::Apis => to.minor == apis && served < apis,
            ClusterPart::Nodes(_) => to.minor <= apis,
            ClusterPart::AddOns => true,
        };
        if !is_allowed {
            let message = match &part {
                ClusterPart::ApiServers => {
                    format!("API servers on {apis} can only be upgraded by one minor version at a time")
                }
                ClusterPart::Controllers => {
                    format!(
                        "controllers cannot be older than {controllers} or newer than the API servers ({apis} at this step)"
                    )
                }
                ClusterPart::Apis => {
                    format!(
                        "`upgrade: apis` ends an emulation and needs the version of the API servers; at this step they run {apis} and serve the APIs of {served}"
                    )
                }
                ClusterPart::Nodes(_) | ClusterPart::AddOns => {
                    format!("kubelets cannot be newer than the API servers ({apis} at this step)")
                }
            };
            return Err(at.error(message));
        }

        if part == ClusterPart::ApiServers && served < apis {
            return Err(what.error(format!(
                "the API servers still emulate {served}; add a step `upgrade: apis` before this one"
            )));
        }

        let emulate = fields.maybe("emulate", |node| {
            let emulated = release(node)?.minor;
            if emulated < EMULATED_MIN {
                return Err(
                    node.error(format!("kube-apiserver cannot emulate a version older than {EMULATED_MIN}"))
                );
            }
            if part == ClusterPart::ApiServers && emulated == served {
                return Ok(emulated);
            }
            Err(node.error(format!(
                "`emulate` is only allowed with `upgrade: apiServers`, and must be {served} at this step"
            )))
        })?;

        match &part {
            ClusterPart::ApiServers => (apis, served) = (to.minor, emulate.unwrap_or(to.minor)),
            ClusterPart::Apis => served = to.minor,
            ClusterPart::Controllers => controllers = to.minor,
            ClusterPart::Nodes(_) | ClusterPart::AddOns => {}
        }

        let mut addon_steps = |field: &'static str| {
            let read = |node: &Node<'_>| match part {
                ClusterPart::AddOns => {
                    steps::read_plain_steps(node, served.api(), rules).map(|_| node.value.clone())
                }
                _ => Err(node.error("`steps` and `back` are only allowed with `upgrade: addOns`")),
            };
            fields.or(field, value!([]), read)
        };
        let steps = addon_steps("steps")?;
        let back = addon_steps("back")?;

        let faults = fields.get("faults");
        faults.as_ref().map_or(Ok(()), scenario::check_faults)?;
        let run = fields.maybe("run", command)?;
        let run_back = fields.maybe("runBack", command)?;

        let change = AddOnChange {
            with: fields.or("with", Vec::new(), texts)?,
            release: fields.maybe("release", |node| node.text().map(str::to_owned))?,
            namespace: fields.maybe("namespace", |node| node.text().map(str::to_owned))?,
            values: fields.or("values", Vec::new(), texts)?,
            set: fields.or("set", Vec::new(), texts)?,
        };
        let change = (change != AddOnChange::default()).then_some(change);
        fields.finish()?;

        if change.as_ref().is_some_and(|change| change.with.is_empty()) {
            return Err(what.error("`release`, `namespace`, `values` and `set` need `with: PATH`"));
        }
        if change.is_some() && (part != ClusterPart::AddOns || !steps.is_empty() || !back.is_empty()) {
            return Err(
                what.error("`with` is only allowed with `upgrade: addOns`, and replaces `steps` and `back`")
            );
        }
        if part == ClusterPart::AddOns && steps.is_empty() && run.is_none() && change.is_none() {
            return Err(
                what.error("`upgrade: addOns` needs `with: PATH`, `steps: [STEP, …]` or `run: COMMAND`")
            );
        }
        let faults = faults.map_or(value!([]), |faults| faults.value.clone());
        Ok(PlanStep { part, to, emulate, steps, back, faults, change, run, run_back })
    };

    node.items()?.iter().map(read).collect()
}

/// Reads the field `upgrade` of a step. `nodes` is the value of its field `nodes`.
fn read_part(what: &Node<'_>, nodes: Option<Vec<String>>) -> Read<ClusterPart> {
    let parts = [
        ClusterPart::ApiServers,
        ClusterPart::Apis,
        ClusterPart::Controllers,
        ClusterPart::AddOns,
        ClusterPart::Nodes(Vec::new()),
    ];
    let words: Vec<(&str, usize)> = parts.iter().map(ClusterPart::name).zip(0..).collect();

    match (parts[what.word(&words)?].clone(), nodes) {
        (ClusterPart::Nodes(_), Some(nodes)) if !nodes.is_empty() => Ok(ClusterPart::Nodes(nodes)),
        (ClusterPart::Nodes(_), _) => {
            Err(what.error("`upgrade: nodes` needs a list of nodes: `nodes: [NAME, …]`"))
        }
        (part, None) => Ok(part),
        _ => Err(what.error("`nodes` is only allowed with `upgrade: nodes`")),
    }
}

fn read_cron_job(node: &Node<'_>) -> Read<ObjectRef> {
    match node.text()?.split_once('/') {
        Some((namespace, name)) if !namespace.is_empty() && !name.is_empty() && !name.contains('/') => {
            Ok(cron_job(namespace, name))
        }
        _ => Err(node.error("name the CronJob as NAMESPACE/NAME")),
    }
}

fn write_change(step: &mut Value, change: &AddOnChange) {
    step.set_or_omit(&["release"], change.release.as_ref());
    step.set_or_omit(&["namespace"], change.namespace.as_ref());

    for (field, texts) in [("with", &change.with), ("values", &change.values), ("set", &change.set)] {
        if !texts.is_empty() {
            step.set(&[field], texts.iter().map(|text| Value::from(text.as_str())).collect::<Value>());
        }
    }
}

/// Parses a list of texts, or a single one.
fn texts(node: &Node<'_>) -> Read<Vec<String>> {
    match node.value.as_str() {
        Some(text) => Ok(vec![text.to_owned()]),
        None => node.items()?.iter().map(|item| item.text().map(str::to_owned)).collect(),
    }
}

/// Parses a non-empty shell command.
pub(crate) fn command(node: &Node<'_>) -> Read<String> {
    match node.text()?.trim() {
        "" => Err(node.error("the command is empty")),
        command => Ok(command.to_owned()),
    }
}

/// Parses a version. YAML reads an unquoted `1.30` as the number 1.3.
fn release(node: &Node<'_>) -> Result<Release, DocumentError> {
    let text = node.value.as_str().map_or_else(|| object::json::to_string(node.value), str::to_owned);
    let has_lost_zero = node.value.as_str().is_none() && text.len() == "1.3".len();
    let text = if has_lost_zero { format!("{text}0") } else { text };
    Release::parse(&text).map_err(|error| node.error(error.to_string()))
}

/// Parses a duration between 1s and [`SPAN_MAX`].
pub(crate) fn span(node: &Node<'_>) -> Read<Duration> {
    let span = node.duration()?;
    let may = Duration::from_secs(1)..=SPAN_MAX;
    if may.contains(&span) { Ok(span) } else { Err(node.error("the duration must be between 1s and 24h")) }
}
