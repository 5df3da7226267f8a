//! Runs a guest as the application of a container.

use crate::code::lock;
use crate::container::Container;
use crate::error::StartError;
use crate::frames::HostMessage;
use crate::instance::{Snapshot, Template, Termination};
use crate::process::{self, DRAWS_MAX, Mailbox};
use crate::recording::{GuestExecutor, Recent};
use crate::sockets;
use controlplane::{ErrorCause, PlayedContainer, Program, ProgramContext, World};
use object::ObjectExt;
use sim::{Ctx, Instant};
use std::cell::RefCell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

/// The memory for the snapshots of initialized programs.
const BOOTED_BYTES_MAX: usize = 256 << 20;
/// The exit code of a Go program that panics.
const PANICKED: i32 = 2;

/// A program that plays containers. Each gets its own process, with the container's environment and files.
#[derive(Clone)]
pub struct PodProgram {
    template: Arc<Template>,
    /// The arguments and variables of the scenario, which replace those of the container.
    given: Container,
    /// The program after the initialization of its packages, by the digest of its container. Most runs have the same pods.
    booted: Arc<Mutex<Recent<Snapshot>>>,
}

/// How a program has ended, other than by exiting.
#[derive(Debug, thiserror::Error)]
enum Crash {
    #[error(transparent)]
    Start(#[from] StartError),
    /// The line of its log that reports the panic.
    #[error("{0}")]
    Panic(String),
    #[error("{0}")]
    Terminated(Termination),
}

/// Keeps what a program has written to its volumes, however its process ends.
struct StoreOnDrop {
    guest: Rc<RefCell<GuestExecutor>>,
    container: Rc<PlayedContainer>,
    world: Rc<World>,
}

impl Drop for StoreOnDrop {
    fn drop(&mut self) {
        if let Some(files) = self.guest.try_borrow().ok().and_then(|guest| guest.files()) {
            self.world.pod_programs.store_files(&self.container, files);
        }
    }
}

impl PodProgram {
    pub(crate) fn new(template: Arc<Template>, given: Container) -> Self {
        Self { template, given, booted: Arc::new(Recent::new(BOOTED_BYTES_MAX)) }
    }

    fn container(&self, played: &PlayedContainer, world: &World) -> Container {
        let mut environment = played.environment.clone();
        environment.extend(self.given.environment.clone());

        let (name, args) = played.args.split_first().expect("a command has a name");
        let account = played.pod["spec"]["serviceAccountName"].as_str().unwrap_or("default");
        Container {
            name: name.clone(),
            args: if self.given.args.is_empty() { args.to_vec() } else { self.given.args.clone() },
            environment,
            volumes: world.pod_programs.files_of(played),
            account: Some((played.pod.namespace().to_owned(), account.to_owned())),
            ..Container::default()
        }
    }

    fn boot(&self, container: &Container) -> Result<Arc<Snapshot>, StartError> {
        let mut hasher = DefaultHasher::new();
        container.hash(&mut hasher);
        let key = hasher.finish();
        if let Some(booted) = lock(&self.booted).get(key) {
            return Ok(booted);
        }

        let mut running = self.template.boot(container)?;
        let booted = Arc::new(self.template.copy(&mut running));
        lock(&self.booted).insert(key, booted.clone(), booted.size_bytes());
        Ok(booted)
    }

    /// Runs the program until it ends, and returns its exit code.
    async fn play(
        &self,
        ctx: &Ctx,
        place: &ProgramContext,
        played: &Rc<PlayedContainer>,
    ) -> Result<i32, Crash> {
        let container = self.container(played, &place.world);
        let booted = self.boot(&container)?;

        let process = ctx.process_name();
        let seed = ctx.choose("guest-entropy", &process, u64::MAX);
        let guest = Rc::new(RefCell::new(GuestExecutor::start(&self.template, &booted, seed, None)));
        let _volumes =
            StoreOnDrop { guest: guest.clone(), container: played.clone(), world: place.world.clone() };

        let mailbox = Rc::new(Mailbox::of(&container, &process));
        let args = [std::slice::from_ref(&container.name), &container.args].concat();
        let draws = ctx.choose("guest-draws", &process, DRAWS_MAX) as u32;
        mailbox.put(&HostMessage::Start { draws, args: &args, environment: &[] });
        ctx.spawn("tcp-listener", sockets::listen(ctx.clone(), mailbox.clone()));
        ctx.spawn("container-calls", sockets::forward_calls(played.clone(), mailbox.clone()));

        let ended = process::run(ctx, &guest, place, &mailbox, &mut None).await;
        match (ended.end, ended.lines.iter().find(|line| process::is_panic(line))) {
            (_, Some(panic)) => Err(Crash::Panic(panic.clone())),
            (Termination::Exited(code), None) => Ok(code),
            (other, None) => Err(Crash::Terminated(other)),
        }
    }
}

impl Program for PodProgram {
    fn run(&self, ctx: Ctx, place: ProgramContext) -> Pin<Box<dyn Future<Output = ()>>> {
        let program = self.clone();
        Box::pin(async move {
            let played = place.container.clone().expect("the program runs only in containers");
            let code = program.play(&ctx, &place, &played).await.unwrap_or_else(|crash| {
                let cause = ErrorCause::PodProgram { container: played.spec["name"].str().into() };
                place.world.program_errors.borrow_mut().add(&ctx, cause, &crash.to_string());
                PANICKED
            });
            played.exit(code);
        })
    }

    fn remembering(&self, _: Instant) -> Option<Arc<dyn Program>> {
        None
    }
}
