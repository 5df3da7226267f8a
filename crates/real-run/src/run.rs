//! Starts a control plane for a scenario, and runs the scenario on it.

use crate::confirmation::{Conclusion, Confirmation};
use crate::error::{PrepareError, RealError, Result};
use crate::logs::Logs;
use crate::native::Native;
use crate::obstacles::{self, Obstacle};
use crate::plan::{self, API_SERVER, Options, Plan};
use crate::servers::{Servers, Setup, lock};
use crate::storage::{self, Objects, Storage};
use crate::webhooks;
use controlplane::{Placeholder, Programs, padded};
use explore::campaign_report::control::{Control, ControlRun, without_faults};
use real_control_plane::{ControlPlaneError, LocalControlPlane};
use rules::faultless::Tally;
use rules::property::Outcome;
use scenario::{RecordOptions, Run, RunError, RunResult, RunRule, Scenario, ScenarioFile, Settings};
use schema::Schema;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// Roughly how long a control plane takes to start.
const STARTUP: Duration = Duration::from_secs(20);

/// The directories for the logs of each run.
const AS_WRITTEN: &str = "run";
const WITHOUT_FAULTS: &str = "without-faults";
const WITH_ALL_COMPONENTS: &str = "with-all-components";

/// A scenario that is ready to run on real binaries, unless it has an obstacle.
pub struct RealRun<'a> {
    file: &'a ScenarioFile,
    settings: Settings,
    options: Options,
    scenario: Scenario,
    plan: std::result::Result<Plan, Obstacle>,
}

/// What a run and its control runs share.
#[derive(Clone)]
struct Experiment<'a> {
    plan: &'a Plan,
    seed: u64,
    runtime: &'a Handle,
    logs: &'a Logs,
    progress: Arc<dyn Fn(Duration) + Send + Sync>,
}

struct Finished {
    run: Run,
    /// How late its events were at most.
    lag: Duration,
    /// The run without faults, if a property has needed it.
    faultless: Option<RunResult>,
}

impl<'a> RealRun<'a> {
    /// Finds and checks the binaries. A scenario that cannot run on them is not an error.
    pub fn prepare(
        file: &'a ScenarioFile,
        settings: &Settings,
        options: &Options,
    ) -> std::result::Result<Self, PrepareError> {
        let scenario = file.resolve(settings).map_err(RunError::from)?;
        let chosen = plan::parse_chosen(&options.binaries, &scenario)?;
        let settings = Settings { watch: scenario::RunMonitor::default(), past: None, ..settings.clone() };

        if let Some(obstacle) = obstacles::find(&scenario, &settings) {
            return Ok(Self { file, settings, options: options.clone(), scenario, plan: Err(obstacle) });
        }

        let plan = Plan::new(&scenario, plan::find_binaries(&scenario, options, &chosen)?, &chosen);
        Ok(Self { file, settings, options: options.clone(), scenario, plan })
    }

    /// Returns the sentence that says how long the run will take; `None` if it is not possible.
    pub fn announcement(&self) -> Option<String> {
        let plan = self.plan.as_ref().ok()?;
        let runs = if self.is_compared() && self.has_operator() { 2 } else { 1 };
        let duration = report::duration::rounded_up((STARTUP + self.length()) * runs);
        Some(format!(
            "the run on {} takes about {duration}, because it happens in real time, and so does each control run",
            plan.describe()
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

    /// Repeats a simulated run. `progress` receives the time since the start of the current run.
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

        let logs = match Logs::new() {
            Ok(logs) => logs,
            Err(error) => {
                return Confirmation::not_possible(simulated, None, &ControlPlaneError::Directory(error));
            }
        };

        let experiment = Experiment {
            plan,
            seed: simulated.result.seed,
            runtime,
            logs: &logs,
            progress: Arc::new(progress),
        };
        let mut confirmation = self
            .try_confirm(simulated, &experiment)
            .unwrap_or_else(|error| Confirmation::not_possible(simulated, Some(plan.describe()), &error));

        if confirmation.result != Conclusion::Passed {
            match logs.keep() {
                Ok(directory) => confirmation.logs = Some(directory.display().to_string()),
                Err(error) => confirmation.notes.push(format!("the logs could not be saved: {error}")),
            }
        }
        confirmation
    }

    fn try_confirm(&self, simulated: &Run, experiment: &Experiment<'_>) -> Result<Confirmation> {
        let Finished { mut run, lag, mut faultless } = self.run_and_compare(experiment)?;
        for figure in &mut run.result.figures {
            figure.value = figure.value.filter(|_| obstacles::is_measured(&self.scenario, &figure.name));
        }

        let result = run.result.clone();
        let plan = experiment.plan;
        let mut confirmation =
            Confirmation::of(&self.scenario, simulated, run, plan.describe(), self.notes(plan, lag));

        if confirmation.verdict() == report::Verdict::Findings {
            confirmation.apply(Control::of(self.file, &self.scenario, &result, |wanted| match wanted {
                ControlRun::WithoutFaults => match faultless.take() {
                    Some(known) => Ok(known),
                    None => self.run_without_faults(experiment, WITHOUT_FAULTS).map(|run| run.result),
                },
                ControlRun::WithAllComponents(file) => self.run_with_all_components(file, experiment),
            }));
        }
        Ok(confirmation)
    }

    fn run_without_faults(&self, experiment: &Experiment<'_>, name: &str) -> Result<Run> {
        Ok(self.run(experiment, &without_faults(&self.scenario, &self.settings), name)?.run)
    }

    fn run_with_all_components(&self, file: &ScenarioFile, experiment: &Experiment<'_>) -> Result<RunResult> {
        // The added components need their binaries.
        let complete = RealRun::prepare(file, &self.settings, &self.options)
            .map_err(|error| RealError::Prepare(Box::new(error)))?;
        let plan = complete.plan.as_ref().map_err(Obstacle::clone)?;

        let experiment = Experiment { plan, ..experiment.clone() };
        Ok(complete.run_without_faults(&experiment, WITH_ALL_COMPONENTS)?.result)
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
    fn run_and_compare(&self, experiment: &Experiment<'_>) -> Result<Finished> {
        let faulty = || self.run(experiment, &self.settings, AS_WRITTEN);
        if !self.is_compared() {
            return faulty();
        }

        let silent = Experiment { progress: Arc::new(|_| ()), ..experiment.clone() };
        let faultless = || {
            let run = self.run_without_faults(&silent, WITHOUT_FAULTS)?;
            match &run.result.broken_off {
                Some(reason) => Err(RealError::Faultless(reason.clone())),
                None => Ok((run.result, run.tally.unwrap_or_default())),
            }
        };

        // An operator listens on fixed ports, so only one can run at a time.
        let (faultless, finished) = if self.has_operator() {
            (faultless(), faulty())
        } else {
            std::thread::scope(|scope| {
                let twin = scope.spawn(faultless);
                let finished = faulty();
                (twin.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), finished)
            })
        };

        let mut finished = finished?;
        let (result, tally) = faultless?;
        self.compare(&mut finished.run, &tally);
        Ok(Finished { faultless: Some(result), ..finished })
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

    /// Runs the scenario once on a new control plane, and saves its logs under a name.
    fn run(&self, experiment: &Experiment<'_>, settings: &Settings, name: &str) -> Result<Finished> {
        let Experiment { plan, runtime, logs, .. } = experiment;
        let _runtime = runtime.enter();

        let cores = self.scenario.topology.costs.map(|costs| costs.cores);
        let starting = LocalControlPlane::start(&plan.binaries, plan.api_server_flags.clone(), cores);
        let plane = Arc::new(runtime.block_on(starting)?);

        let finished = self.run_on(plane.clone(), experiment, settings);
        logs.save(name, &plane);
        finished
    }

    fn run_on(
        &self,
        plane: Arc<LocalControlPlane>,
        experiment: &Experiment<'_>,
        settings: &Settings,
    ) -> Result<Finished> {
        let Experiment { plan, seed, runtime, progress, .. } = experiment.clone();
        let topology = &self.scenario.topology;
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
            needs_etcd_proxy: obstacles::needs_etcd_proxy(&self.scenario),
            declared_objects: &self.scenario.objects,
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
        Ok(Finished { run, lag: servers.lag_max(), faultless: None })
    }

    /// Returns the API servers and the objects that the simulated cluster starts with.
    fn initial_state(
        &self,
        settings: &Settings,
        seed: u64,
        plane: &LocalControlPlane,
    ) -> Result<(Vec<String>, Objects)> {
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
}
