//! Starts a control plane for a scenario, and runs the scenario on it.

use crate::confirmation::Confirmation;
use crate::error::{PrepareError, RealError, Result};
use crate::native::Native;
use crate::obstacles::{self, Obstacle};
use crate::plan::{self, API_SERVER, Options, Plan};
use crate::servers::{Servers, Setup, lock};
use crate::storage::{self, Objects, Storage};
use crate::webhooks;
use controlplane::{Placeholder, Programs, padded};
use real_control_plane::LocalControlPlane;
use rules::faultless::Tally;
use rules::property::Outcome;
use scenario::{RecordOptions, Run, RunError, RunRule, Scenario, ScenarioFile, Settings};
use schema::Schema;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;

/// Roughly how long a control plane takes to start.
const STARTUP: Duration = Duration::from_secs(20);

/// A scenario that is ready to run on real binaries, unless it has an obstacle.
pub struct RealRun<'a> {
    file: &'a ScenarioFile,
    settings: Settings,
    scenario: Scenario,
    plan: std::result::Result<Plan, Obstacle>,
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
            return Ok(Self { file, settings, scenario, plan: Err(obstacle) });
        }

        let plan = Plan::new(&scenario, plan::find_binaries(&scenario, options, &chosen)?, &chosen);
        Ok(Self { file, settings, scenario, plan })
    }

    /// Returns the sentence that says how long the run will take; `None` if it is not possible.
    pub fn announcement(&self) -> Option<String> {
        let plan = self.plan.as_ref().ok()?;
        let runs = if self.is_compared() && self.has_operator() { 2 } else { 1 };
        let duration = report::duration::rounded_up((STARTUP + self.length()) * runs);
        Some(format!(
            "the run on {} takes about {duration}, because it happens in real time",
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

        let binaries = plan.describe();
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
        let plane = runtime.block_on(LocalControlPlane::start(
            &plan.binaries,
            plan.api_server_flags.clone(),
            cores,
        ))?;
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
