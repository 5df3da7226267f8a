//! Decides which binaries run with which flags, and runs them.

use crate::confirmation::Confirmation;
use crate::error::{PrepareError, RealError, Result};
use crate::native::{Launch, Native};
use crate::obstacles::{self, Obstacle};
use crate::servers::{Servers, Setup, lock};
use crate::storage::{self, Storage};
use crate::webhooks;
use controlplane::{Component, KUBERNETES, Placeholder, Programs, padded};
use object::{GroupResource, Value};
use real_control_plane::{Binary, ComponentBinaries, LocalControlPlane, Version};
use rules::faultless::Tally;
use rules::property::Outcome;
use scenario::{
    FigureKind, GuestCommand, RecordOptions, Run, RunError, RunRule, Scenario, ScenarioFile, Settings,
};
use schema::Schema;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

const API_SERVER: &str = "kube-apiserver";
/// Roughly how long a control plane takes to start.
const STARTUP: Duration = Duration::from_secs(20);

/// The user's choice of binaries.
#[derive(Debug)]
pub struct Options {
    /// Has the binaries in `VERSION/`, or is itself a build.
    pub directory: PathBuf,
    /// `NAME=PATH`, each optionally followed by arguments.
    pub binaries: Vec<String>,
}

/// A scenario that is ready to run on real binaries, unless it has an obstacle.
pub struct RealRun<'a> {
    file: &'a ScenarioFile,
    settings: Settings,
    scenario: Scenario,
    plan: std::result::Result<Plan, Obstacle>,
}

struct Plan {
    binaries: ComponentBinaries,
    /// The native clients, by process.
    launches: BTreeMap<String, Launch>,
}

/// A binary that the user chose, with its arguments.
type Chosen = BTreeMap<String, (PathBuf, Vec<String>)>;

impl<'a> RealRun<'a> {
    /// Finds and checks the binaries. A scenario that cannot run on them is not an error.
    pub fn prepare(
        file: &'a ScenarioFile,
        settings: &Settings,
        options: &Options,
    ) -> std::result::Result<Self, PrepareError> {
        let scenario = file.resolve(settings).map_err(RunError::from)?;
        let chosen = parse_chosen(&options.binaries, &scenario)?;
        let settings = Settings { watch: scenario::RunMonitor::default(), past: None, ..settings.clone() };

        if let Some(obstacle) = obstacles::find(&scenario, &settings) {
            return Ok(Self { file, settings, scenario, plan: Err(obstacle) });
        }

        let topology = &scenario.topology;
        let counts = Component::ALL.into_iter().zip([topology.controller_managers, topology.schedulers]);
        let needed: Vec<_> =
            counts.filter(|(_, count)| *count > 0).map(|(component, _)| component.name()).collect();
        let paths = chosen.iter().map(|(name, (path, _))| (name.clone(), path.clone())).collect();
        let binaries =
            ComponentBinaries::find(&options.directory, wanted_version(&scenario), &needed, &paths)?;

        let plan = launches(&scenario, &binaries, &chosen).map(|launches| Plan { binaries, launches });
        Ok(Self { file, settings, scenario, plan })
    }

    /// Returns the sentence that says how long the run will take; `None` if it is not possible.
    pub fn announcement(&self) -> Option<String> {
        let plan = self.plan.as_ref().ok()?;
        let runs = if self.is_compared() && self.has_operator() { 2 } else { 1 };
        let duration = report::duration::rounded_up((STARTUP + self.length()) * runs);
        Some(format!(
            "the run on {} takes about {duration}, because it happens in real time",
            describe(&plan.binaries)
        ))
    }

    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    pub fn length(&self) -> Duration {
        self.scenario.deadlines.run_length
    }

    fn has_operator(&self) -> bool {
        !self.scenario.topology.places.is_empty()
    }

    fn is_compared(&self) -> bool {
        self.scenario.properties.iter().any(|property| matches!(property.of_run, Some(RunRule::Faultless(_))))
    }

    /// Repeats a simulated run. `progress` receives the time since the start of the scenario.
    pub fn confirm(
        &self,
        simulated: &Run,
        runtime: &Handle,
        progress: impl Fn(Duration) + Send + Sync + 'static,
    ) -> Confirmation {
        let plan = match &self.plan {
            Ok(plan) => plan,
            Err(obstacle) => return Confirmation::not_possible(simulated, None, obstacle),
        };

        let binaries = describe(&plan.binaries);
        match self.run_and_compare(plan, simulated.result.seed, runtime, Arc::new(progress)) {
            Ok((mut real, lag)) => {
                for figure in &mut real.result.figures {
                    figure.value =
                        figure.value.filter(|_| obstacles::is_measured(&self.scenario, &figure.name));
                }
                Confirmation::of(&self.scenario, simulated, real, binaries, self.notes(plan, lag))
            }
            Err(error) => Confirmation::not_possible(simulated, Some(binaries), &error),
        }
    }

    fn notes(&self, plan: &Plan, lag: Duration) -> Vec<String> {
        let places = self.scenario.topology.places.iter();
        let without_files = places.filter(|(_, place)| !place.files.is_empty());
        let mut notes: Vec<String> = without_files
            .map(|(name, _)| format!("the files of {name} were not created on this machine"))
            .collect();

        if !plan.binaries.has_recent_etcd {
            notes.push(
                "etcd is older than 3.5.13, so lists were not streamed, and consistent lists went to etcd"
                    .to_owned(),
            );
        }
        if lag >= Duration::from_secs(2) {
            notes
                .push(format!("this machine was busy: steps and faults were up to {} s late", lag.as_secs()));
        }
        notes
    }

    /// Runs the scenario, and also without its faults if a property compares the two.
    fn run_and_compare(
        &self,
        plan: &Plan,
        seed: u64,
        runtime: &Handle,
        progress: Arc<dyn Fn(Duration) + Send + Sync>,
    ) -> Result<(Run, Duration)> {
        if !self.is_compared() {
            return self.run(plan, &self.settings, seed, runtime, progress);
        }

        let without = self.scenario.faults.iter().map(|fault| fault.name.clone()).collect();
        let without = Settings { without, ..self.settings.clone() };
        let faultless = || {
            let (run, _) = self.run(plan, &without, seed, runtime, Arc::new(|_| ()))?;
            run.result
                .broken_off
                .map_or(Ok(run.tally.unwrap_or_default()), |why| Err(RealError::Faultless(why)))
        };

        // An operator listens on fixed ports, so only one can run at a time.
        let (faultless, faulty) = if self.has_operator() {
            (faultless(), self.run(plan, &self.settings, seed, runtime, progress))
        } else {
            std::thread::scope(|scope| {
                let twin = scope.spawn(faultless);
                let faulty = self.run(plan, &self.settings, seed, runtime, progress);
                (twin.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), faulty)
            })
        };

        let (mut run, lag) = faulty?;
        self.compare(&mut run, &*faultless?);
        Ok((run, lag))
    }

    /// Replaces the verdicts that were reached without the run that has no faults.
    fn compare(&self, run: &mut Run, faultless: &Tally) {
        let Some(tally) = &run.tally else { return };
        for property in &self.scenario.properties {
            let Some(RunRule::Faultless(masks)) = &property.of_run else { continue };
            let verdict = run.result.verdicts.iter_mut().find(|verdict| verdict.property == property.name);

            if let Some(verdict) =
                verdict.filter(|it| matches!(it.outcome, Outcome::Held | Outcome::Violated))
            {
                run.differences = tally.differences(faultless, masks);
                *verdict = tally.verdict(&property.name, &run.differences);
            }
        }
    }

    /// Runs the scenario once, and returns also how late its events were at most.
    fn run(
        &self,
        plan: &Plan,
        settings: &Settings,
        seed: u64,
        runtime: &Handle,
        progress: Arc<dyn Fn(Duration) + Send + Sync>,
    ) -> Result<(Run, Duration)> {
        let _runtime = runtime.enter();
        let topology = &self.scenario.topology;
        let cores = topology.costs.map(|costs| costs.cores);
        let plane =
            runtime.block_on(LocalControlPlane::start(&plan.binaries, self.api_server_flags(plan), cores))?;
        let _webhooks = self.has_operator().then(|| webhooks::serve(&plane)).transpose()?;

        let mut programs = Programs::default();
        for name in topology.components.keys() {
            programs.set(name, Some(Arc::new(Placeholder)));
        }
        let (api_servers, objects) =
            self.initial_state(&Settings { programs: programs.clone(), ..settings.clone() }, seed, &plane)?;

        let nodes = topology.nodes.len() as u64;
        let background =
            topology.capacity.iter().flat_map(|it| storage::background(it, nodes, host::clock::now()));
        let setup = Setup {
            storage: Storage {
                schema: Schema::for_version(self.scenario.version),
                uses_protobuf: topology.capacity.is_some(),
            },
            api_servers: &api_servers,
            objects,
            hidden_objects: Box::new(background.chain([storage::client_binding()])),
            progress,
        };
        let servers = Arc::new(runtime.block_on(Servers::start(plane, setup))?);

        programs.set_real_servers(servers.clone());
        for (name, launch) in &plan.launches {
            servers.shared.processes.expect(name, launch.starts_later);
            programs
                .set(name, Some(Arc::new(Native { shared: servers.shared.clone(), launch: launch.clone() })));
            programs
                .host(name, topology.places.get(name).map(|place| place.hosting.clone()).unwrap_or_default());
        }

        // A run without faults needs its own control plane, so the scenario must not start one.
        let record = RecordOptions { faultless: Some(Arc::default()), ..RecordOptions::default() };
        let run = scenario::run(self.file, &Settings { programs, ..settings.clone() }, seed, &record);

        let error = lock(&servers.error).take();
        let mut run = error.map_or(run.map_err(RealError::from), Err)?;
        // The key would keep the control plane running.
        run.result.key.settings.programs = Programs::default();
        Ok((run, servers.lag_max()))
    }

    /// Returns the API servers and the objects that the simulated cluster starts with.
    fn initial_state(
        &self,
        settings: &Settings,
        seed: u64,
        plane: &LocalControlPlane,
    ) -> Result<(Vec<String>, Vec<(GroupResource, Value)>)> {
        let cluster = scenario::set_up(self.file, settings, seed, |_| None)?;
        let control = cluster.sim.control();
        let processes = control.processes().into_iter().map(|process| control.name(process).to_string());
        let api_servers = processes.filter(|name| name.starts_with(API_SERVER)).collect();

        let now = host::clock::now();
        let state = cluster.world.snapshot();
        let objects = state.iter().map(|(resource, object)| {
            let mut object = webhooks::redirect(object.clone(), plane);
            // A simulation starts on a fixed day, and its objects are new then.
            if self.scenario.start_time.is_none() {
                object.set(&["metadata", "creationTimestamp"], now);
            }

            let capacity = self.scenario.topology.capacity.as_ref();
            if let Some(size) = capacity.and_then(|it| it.objects.get(&resource.to_string())?.size) {
                object = padded(object, size, false);
            }
            (resource.clone(), object)
        });
        Ok((api_servers, objects.collect()))
    }

    fn api_server_flags(&self, plan: &Plan) -> Vec<String> {
        // client-go would open more connections instead.
        let mut flags = vec!["--http2-max-streams-per-connection=10000".to_owned()];
        match &self.scenario.topology.capacity {
            None => flags.push("--storage-media-type=application/json".to_owned()),
            Some(capacity) => flags.extend([
                format!("--enable-priority-and-fairness={}", capacity.server.priority_and_fairness),
                format!("--max-requests-inflight={}", capacity.server.reads_max),
                format!("--max-mutating-requests-inflight={}", capacity.server.writes_max),
                // Flow control needs the number of objects, which the server otherwise learns after a minute or two.
                "--etcd-count-metric-poll-period=5s".to_owned(),
            ]),
        }

        // With an old etcd, a streamed list fails only after its status 200.
        let mut gates = self.scenario.gates.clone();
        gates.extend((!plan.binaries.has_recent_etcd).then(|| ("WatchList".to_owned(), false)));
        flags.extend(gate_flag(&gates, plan.binaries.api_server()));
        flags
    }
}

fn parse_chosen(options: &[String], scenario: &Scenario) -> std::result::Result<Chosen, PrepareError> {
    let components = [API_SERVER, Component::ControllerManager.name(), Component::Scheduler.name()];
    let known: Vec<String> =
        components.map(str::to_owned).into_iter().chain(scenario.topology.places.keys().cloned()).collect();

    let mut chosen = Chosen::new();
    for option in options {
        let (name, command) = option.split_once('=').ok_or_else(|| PrepareError::Syntax(option.clone()))?;
        let mut words = command.split_whitespace();
        let (path, arguments) = if Path::new(command).is_file() {
            (command, Vec::new())
        } else {
            (words.next().unwrap_or_default(), words.map(str::to_owned).collect())
        };
        let path = std::path::absolute(path)
            .ok()
            .filter(|path| path.is_file())
            .ok_or_else(|| PrepareError::NotAFile(path.into()))?;

        // The replicas of a program are named NAME-0, NAME-1 and so on.
        let is_replica = |process: &str| {
            process.rsplit_once('-').is_some_and(|(of, number)| of == name && number.parse::<u32>().is_ok())
        };
        let processes: Vec<&String> =
            known.iter().filter(|process| *process == name || is_replica(process)).collect();
        if processes.is_empty() {
            return Err(PrepareError::UnknownProcess { name: name.to_owned(), known });
        }
        chosen.extend(
            processes.into_iter().map(|process| (process.clone(), (path.clone(), arguments.clone()))),
        );
    }
    Ok(chosen)
}

/// Returns the newest version of the scenario's real controllers, or else its Kubernetes version.
fn wanted_version(scenario: &Scenario) -> Version {
    let commands =
        scenario.topology.components.values().filter_map(|component| GuestCommand::parse(component));
    let named =
        commands.filter_map(|command| command.program.strip_prefix(KUBERNETES)?.parse::<Version>().ok());
    named.max().unwrap_or(Version { minor: scenario.version.minor().into(), patch: None })
}

fn launches(
    scenario: &Scenario,
    binaries: &ComponentBinaries,
    chosen: &Chosen,
) -> std::result::Result<BTreeMap<String, Launch>, Obstacle> {
    let topology = &scenario.topology;
    if let Some(bug) = topology.bugs.first().filter(|_| !binaries.is_build) {
        return Err(Obstacle::WrittenBug(bug.clone()));
    }

    // `WatchListClient` is a gate of client-go, which the simulated clients follow in any case.
    let is_known = |gate: &str| {
        gate == "WatchListClient" || binaries.components.values().any(|binary| binary.has_gate(gate))
    };
    if let Some((gate, _)) = scenario.gates.iter().find(|(gate, is_on)| **is_on && !is_known(gate)) {
        return Err(Obstacle::Gate { gate: gate.clone(), version: binaries.api_server().version.clone() });
    }

    let counts = Component::ALL.into_iter().zip([topology.controller_managers, topology.schedulers]);
    let components = counts
        .flat_map(|(it, count)| (0..count).map(move |number| (format!("{}-{number}", it.name()), it.name())));
    let operators = topology.places.keys().map(|name| (name.clone(), name.as_str()));

    let mut launches = BTreeMap::new();
    for (process, program) in components.map(|(process, name)| (process, name as &str)).chain(operators) {
        let mut launch = from_scenario(scenario, &process, program);
        if let Some(obstacle) = obstacles::arguments(&process, &launch.arguments) {
            return Err(obstacle);
        }

        let own = chosen.get(program);
        if let Some(binary) = binaries.components.get(program) {
            launch.path.clone_from(&binary.path);
            launch.arguments.extend(gate_flag(&scenario.gates, binary));
            launch.environment.clear();
            launch.serves_metrics =
                scenario.figures.iter().any(|figure| matches!(figure.of, FigureKind::Counter(_)));
        } else {
            launch.path.clone_from(&own.ok_or_else(|| Obstacle::NoBinary(process.clone()))?.0);
        }

        launch.arguments.extend(own.into_iter().flat_map(|(_, arguments)| arguments.clone()));
        launches.insert(process, launch);
    }
    Ok(launches)
}

/// Returns the arguments, environment and account that a process has in the simulation.
fn from_scenario(scenario: &Scenario, process: &str, program: &str) -> Launch {
    let topology = &scenario.topology;
    let component = topology.components.get(process).or_else(|| topology.components.get(program));
    let command = component.and_then(|component| GuestCommand::parse(component));
    let place = topology.places.get(process).cloned().unwrap_or_default();

    let mut environment = BTreeMap::from([("HOSTNAME".to_owned(), process.to_owned())]);
    environment.extend(place.environment);
    let written = command.iter().flat_map(|command| &command.environment);
    environment.extend(written.map(|(name, value)| (name.to_string(), value.to_string())));

    let expand = |text: &str| {
        environment
            .iter()
            .fold(text.to_owned(), |text, (name, value)| text.replace(&format!("$({name})"), value))
    };
    let arguments = command
        .iter()
        .flat_map(|command| command.args.iter().copied())
        .chain(place.args.iter().map(String::as_str));

    Launch {
        arguments: arguments.map(expand).collect(),
        environment: environment.iter().map(|(name, value)| (name.clone(), expand(value))).collect(),
        account: place.account,
        starts_later: !place.hosting.start_at.is_zero(),
        ..Launch::default()
    }
}

/// Returns the flag that sets those of the gates that a binary has.
fn gate_flag(gates: &BTreeMap<String, bool>, binary: &Binary) -> Option<String> {
    let known = gates.iter().filter(|(gate, _)| binary.has_gate(gate));
    let known: Vec<String> = known.map(|(gate, is_on)| format!("{gate}={is_on}")).collect();
    (!known.is_empty()).then(|| format!("--feature-gates={}", known.join(",")))
}

/// Names the version of the API server, and of each component that has another.
fn describe(binaries: &ComponentBinaries) -> String {
    let version = &binaries.api_server().version;
    let others = binaries.components.iter().filter(|(_, binary)| binary.version != *version);
    others.fold(format!("Kubernetes {version}"), |text, (name, binary)| {
        format!("{text} with {name} {}", binary.version)
    })
}
