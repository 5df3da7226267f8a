//! Loads the real programs that a scenario uses.

use crate::console::Console;
use controlplane::{Component, KUBERNETES, is_capacity_gate, is_known_gate};
use pipeline::failure::Failure;
use scenario::simulation::{RealControllerManager, Release};
use scenario::{GuestCommand, MODEL, ProgramConfig, ScenarioFile, Settings, Topology};
use schema::KubernetesVersion;
use std::collections::BTreeMap;
use std::path::Path;

/// The oldest version whose controllers are built on demand; the Go programs in `guests/go` are not tested with older ones.
#[cfg(feature = "guest")]
const BUILT_MIN: KubernetesVersion = KubernetesVersion::V1_33;

/// Loads the programs that the scenario and the settings name, and adds them to the settings.
pub(crate) fn load(file: &ScenarioFile, settings: &mut Settings, console: &Console) -> Result<(), Failure> {
    let scenario = file.resolve(settings).map_err(|error| Failure::usage(error.to_string()))?;
    check(&scenario.topology, &scenario.gates)?;

    // Paths on the command line are relative to the working directory, and paths in a file to that file.
    let file_directory = Path::new(file.file()).parent().unwrap_or(Path::new("")).to_owned();
    let from_flags: Vec<String> = settings.components.values().cloned().collect();
    let base_of =
        |component: &String| if from_flags.contains(component) { Path::new("") } else { &*file_directory };

    // Validate everything before compiling, which is slow.
    for (process, component) in &scenario.topology.components {
        let module = GuestCommand::parse(component).map(|command| command.program);
        let missing = module
            .filter(|module| !module.starts_with(KUBERNETES) && !base_of(component).join(module).is_file());
        if let Some(module) = missing {
            let message = format!("{process}: file {} not found", base_of(component).join(module).display());
            return Err(Failure::usage(message).hint(
                "to build the controller's WebAssembly file, run: seaworthy guest build PACKAGE -o FILE",
            ));
        }
    }
    if !scenario.topology.components.is_empty() || !settings.programs.is_empty() {
        scenario::check(file, settings).map_err(|error| Failure::usage(error.to_string()))?;
    }

    let mut programs = Programs::default();
    for (process, component) in &scenario.topology.components {
        let base = base_of(component);
        let program = match GuestCommand::parse(component) {
            Some(command) => {
                let place = scenario.topology.places.get(process).cloned().unwrap_or_default();
                settings.programs.host(process, place.hosting.clone());
                let plays_pods = scenario.topology.pod_programs.contains_key(process);
                Some(programs.load(process, &command, (!plays_pods).then_some(&place), base, console)?)
            }
            None => {
                assert_eq!(component, MODEL, "the scenario was checked");
                None
            }
        };
        settings.programs.set(process, program);
    }
    Ok(())
}

/// If every controller manager is a real one, rejects settings that they would ignore, because the run would
/// be misleading.
fn check(topology: &Topology, gates: &BTreeMap<String, bool>) -> Result<(), Failure> {
    let manager = Component::ControllerManager.name();
    let release = |number: usize| {
        let what = topology.components.get(&format!("{manager}-{number}"));
        let program = GuestCommand::parse(what.or_else(|| topology.components.get(manager))?)?.program;
        KubernetesVersion::parse(program.strip_prefix(KUBERNETES)?).ok()
    };
    // A model accepts every gate and every setting.
    let releases: Option<Vec<KubernetesVersion>> = (0..topology.controller_managers).map(release).collect();
    let Some((releases, newest)) = releases.and_then(|all| Some((all.clone(), all.into_iter().max()?)))
    else {
        return Ok(());
    };
    if topology.stale_retry.is_some() {
        let message = "the scenario field topology.staleRetry applies only to simulated controllers, but every controller manager in this run is real";
        return Err(Failure::usage(message)
            .hint(format!("to use simulated controllers, add --component {manager}=model")));
    }
    let is_missing = |name: &String| !releases.iter().any(|release| is_known_gate(name, *release));
    match gates.iter().find(|(name, on)| **on && !is_capacity_gate(name) && is_missing(name)) {
        Some((name, _)) => Err(Failure::usage(format!("Kubernetes {newest} has no feature gate {name}"))
            .hint(format!("use a newer Kubernetes version, or add --gate {name}=false"))),
        None => Ok(()),
    }
}

/// Gives the note for a cluster whose version cannot be simulated, which names the version that is used instead.
pub(crate) fn simulated_as(runs: schema::ClusterVersion) -> Option<String> {
    let nearest = runs.nearest_supported();
    runs.supported().is_none().then(|| {
        format!(
            "the cluster runs Kubernetes {runs} and is simulated as {nearest}, the nearest supported version"
        )
    })
}

/// Returns the real controller manager of a release if it is built. For a minor release, takes the newest
/// patch.
#[cfg(feature = "guest")]
pub(crate) fn built_manager(release: Release) -> Option<RealControllerManager> {
    let mut library = guest::Library::open(&cache_directory().ok()?);
    let is_meant = |built: &Release| {
        built.minor == release.minor && (release.patch.is_none() || built.patch == release.patch)
    };
    // A pre-release or the build of a checkout runs only where it is named.
    let released = library.releases(Component::ControllerManager).into_iter().filter(|it| !it.contains('-'));
    let built = released.filter_map(|built| Release::parse(&built).ok());
    let release = built.filter(is_meant).max()?.to_string();
    let name = Component::ControllerManager.name();
    let program = library
        .program(guest::Container::named(name), &format!("{KUBERNETES}{release}"), Path::new(""))
        .ok()?;
    Some(RealControllerManager { release, program: std::sync::Arc::new(program) })
}

/// Returns the real controller manager of a release, and builds it if necessary. On failure, adds the reason
/// to `notes`.
#[cfg(feature = "guest")]
pub(crate) fn manager(
    release: Release,
    console: &Console,
    notes: &mut Vec<String>,
) -> Option<RealControllerManager> {
    let library = guest::Library::open(&cache_directory().ok()?);
    let bar = console.progress(&format!("Kubernetes {release}"));
    bar.set_message("loading the real controllers");

    if let Some(found) = built_manager(release) {
        bar.finish_and_clear();
        return Some(found);
    }

    if release.minor < BUILT_MIN {
        bar.finish_and_clear();
        notes.push(format!(
            "simulated controllers were used for Kubernetes {release}: real controllers are built only for {BUILT_MIN} and later"
        ));
        return None;
    }

    let newest = schema::Schema::for_version(release.api()).patch_version().trim_start_matches('v');
    let version = if release.patch.is_some() { release.to_string() } else { newest.to_owned() };
    if guest::kubernetes::can_build() {
        bar.suspend(|| {
        crate::console::print_stderr(&format!(
            "note: building the controllers of Kubernetes {version} with Go; this takes several minutes per version, once\n\
             help: to skip the build, press Ctrl-C and add --controllers model"
        ));
    });
    }

    let progress = |step: &str| bar.set_message(format!("building the real controllers: {step}"));
    progress("starting");
    let built = guest::kubernetes::build(&library, &version, &Component::ALL, &progress);
    progress("compiling to machine code");
    let found = match built {
        Ok(()) => built_manager(release),
        Err(error) => {
            notes.push(format!(
                "simulated controllers were used for Kubernetes {version}, because the real ones could not be built: {error}"
            ));
            None
        }
    };
    bar.finish_and_clear();
    found
}

/// Returns `None`: this binary was built without guests.
#[cfg(not(feature = "guest"))]
pub(crate) fn built_manager(_: Release) -> Option<RealControllerManager> {
    None
}

/// Returns `None`: this binary was built without guests.
#[cfg(not(feature = "guest"))]
pub(crate) fn manager(_: Release, _: &Console, _: &mut Vec<String>) -> Option<RealControllerManager> {
    None
}

/// Returns the cache directory for programs.
#[cfg(feature = "guest")]
pub(crate) fn cache_directory() -> Result<std::path::PathBuf, Failure> {
    let of_variable =
        |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(std::path::PathBuf::from);
    let cache = of_variable("XDG_CACHE_HOME").or_else(|| Some(of_variable("HOME")?.join(".cache")));
    cache.map(|cache| cache.join("seaworthy").join("guests")).ok_or_else(|| {
        Failure::usage("cannot find the cache directory: set the environment variable XDG_CACHE_HOME or HOME")
    })
}

#[cfg(feature = "guest")]
#[derive(Default)]
struct Programs(Option<guest::Library>);

#[cfg(feature = "guest")]
impl Programs {
    /// Loads a program. One that plays pods has no `place`.
    fn load(
        &mut self,
        process: &str,
        command: &GuestCommand<'_>,
        place: Option<&ProgramConfig>,
        base: &Path,
        console: &Console,
    ) -> Result<std::sync::Arc<dyn controlplane::Program>, Failure> {
        let what = command.program;
        let library = match &mut self.0 {
            Some(library) => library,
            none => none.insert(guest::Library::open(&cache_directory()?)),
        };
        let bar = console.progress(&format!("loading {what}"));
        let ProgramConfig { args, mut environment, files, certificates, directories, account, .. } =
            place.cloned().unwrap_or_default();
        environment
            .extend(command.environment.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        let args = command.args.iter().map(ToString::to_string).chain(args).collect();
        let container = guest::Container {
            name: process.to_owned(),
            args,
            environment,
            files,
            certificates,
            directories,
            account,
            ..guest::Container::default()
        };
        let loaded: Result<std::sync::Arc<dyn controlplane::Program>, _> = match place {
            Some(_) => library.program(container, what, base).map(|it| std::sync::Arc::new(it) as _),
            None => library.pod_program(container, &base.join(what)).map(|it| std::sync::Arc::new(it) as _),
        };
        let loaded = loaded.map_err(|error| {
            let failure = Failure::usage(format!("{process}: {error}"));
            match error {
                guest::LibraryError::NotBuilt { release, .. } if release.contains("-dev.") => failure.hint(
                    "this is the name of a build of a checkout; to get it again, run `seaworthy guest build DIRECTORY` with the same code and the same version of Go",
                ),
                guest::LibraryError::Release(_) => failure
                    .hint("for a checkout, run `seaworthy guest build DIRECTORY`, and use the name that it prints"),
                guest::LibraryError::NotBuilt { .. } => failure
                    .hint(format!("run `seaworthy guest build {what}` once; the command requires Go and takes several minutes")),
                _ => failure,
            }
        });
        bar.finish_and_clear();
        loaded
    }
}

#[cfg(not(feature = "guest"))]
#[derive(Default)]
struct Programs {}

#[cfg(not(feature = "guest"))]
impl Programs {
    fn load(
        &mut self,
        process: &str,
        command: &GuestCommand<'_>,
        _place: Option<&ProgramConfig>,
        _base: &Path,
        _console: &Console,
    ) -> Result<std::sync::Arc<dyn controlplane::Program>, Failure> {
        let what = command.program;
        let message = format!(
            "{process} requires guest:{what}, but this seaworthy binary was built without support for real controllers"
        );
        Err(Failure::usage(message)
            .hint("rebuild seaworthy with the default Cargo features, which include `guest`"))
    }
}

/// Lists the stand-ins of a copy, if it has any.
pub(crate) fn stand_ins_note(stand_ins: &controlplane::StandIns) -> Option<String> {
    let describe = |(stand_in, subjects): (&controlplane::StandIn, &std::collections::BTreeSet<String>)| {
        (!subjects.is_empty())
            .then(|| format!("{} ({})", stand_in.description(), report::abbreviate(subjects, 1)))
    };
    let used: Vec<String> = stand_ins.used().iter().filter_map(describe).collect();
    (!used.is_empty()).then(|| {
        format!("stand-ins replace software that does not run in the simulator: {}", used.join("; "))
    })
}
