//! Programs in the simulation. They are built with the installed Go; without it, these tests are skipped.

use controlplane::{
    Cluster, ClusterConfig, Fault, Hosting, Program as _, Programs, SERVING, Target, WebhookRequest,
    WebhookResponse,
};
use guest::go::{BuildError, Options, Program};
use guest::{Container, Guest, HostMessage, Limits, LoadedProgram, RunningGuest, Template, Termination};
use schema::KubernetesVersion;
use sim::{Instant, TraceLevel};
use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

/// Low enough to detect a hang quickly.
const LIMITS: Limits = Limits { memory_bytes_max: 256 << 20, instructions_max: 2_000_000_000 };
/// The seed of a cluster, and the time at which it can fork to another seed.
const SEED: u64 = 1;
const FORK: Instant = Instant::from_secs(30);
/// 2027-01-15T08:00:00Z, as an offset from the monotonic clock.
const WALL_NS: i64 = 1_800_000_000_000_000_000;

/// The program in `tests/program`; `None` without Go.
static PROGRAM: LazyLock<Option<Guest>> = LazyLock::new(|| {
    let directory = testkit::build_scratch().join("guests");
    std::fs::create_dir_all(&directory).expect("a writable folder");
    let output = directory.join("program.wasm");
    let program = Program {
        directory: &Path::new(testkit::crate_directory()).join("tests/program"),
        package: ".",
        tests: false,
        options: Options::default(),
        checked: &directory.join("checked"),
        scratch: &directory.join("scratch"),
    };
    // Each test may run in its own process, so the first one builds the program for all. The test binary embeds the program's
    // source and the overlay, so a module that is newer than the binary is up to date.
    let lock = std::fs::File::create(directory.join("build.lock")).expect("a writable directory");
    lock.lock().expect("the file system supports locks");
    let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
    let is_current =
        modified(&output) > modified(&std::env::current_exe().expect("the test binary has a path"));
    let built =
        if is_current { Ok(()) } else { program.check().and_then(|checked| checked.compile(&output)) };
    drop(lock);
    match built {
        Ok(()) => Some(Guest::load(&output, Some(&directory)).expect("it was just built")),
        Err(BuildError::NoGo) => {
            testkit::skip("go is not installed");
            None
        }
        Err(error) => panic!("{error}"),
    }
});

fn load(guest: &Guest, container: Container) -> LoadedProgram {
    let template = Template::new(guest, LIMITS).expect("a guest");
    LoadedProgram::new(Arc::new(template), container, None).expect("it loads")
}

fn start(template: &Template, what: &str, seed: u64) -> RunningGuest {
    let booted =
        template.copy(&mut template.boot(&Container::named(what)).expect("it gets as far as its start"));
    let mut running = template.resume(&booted);
    running.seed(seed);
    running.send(&HostMessage::Start { draws: seed as u32 * 7, args: &[what.to_owned()], environment: &[] });
    running
}

/// Runs a program from timer to timer until it terminates or has no timer left.
fn play(running: &mut RunningGuest, mut now_ns: u64) -> (Option<Termination>, Vec<String>, u64) {
    let mut lines = Vec::new();
    loop {
        match running.step(now_ns, WALL_NS) {
            Ok(step) => {
                lines.extend(step.lines);
                let Some(deadline_ns) = step.deadline_ns else { return (None, lines, now_ns) };
                now_ns = deadline_ns;
            }
            Err(end) => {
                let last: Vec<String> = running.log().map(ToOwned::to_owned).collect();
                return (Some(end), last, now_ns);
            }
        }
    }
}

#[test]
#[ignore = "needs Go"]
fn a_seed_gives_the_same_run_and_another_seed_another() {
    let Some(program) = &*PROGRAM else { return };
    let template = Template::new(program, LIMITS).expect("a guest");
    let run = |seed| play(&mut start(&template, "order", seed), 1);
    let (end, lines, now_ns) = run(1);
    assert_eq!(end, Some(Termination::Exited(0)), "{lines:?}");
    assert_eq!(
        now_ns / 1_000_000_000,
        3 * 3600,
        "three hours of sleep pass, and nothing else takes a second"
    );
    assert!(lines.last().expect("it logs").starts_with("hour 2 2027-01-15T11:00:00Z"), "{lines:?}");
    assert_eq!(run(1).1, lines);
    let others: Vec<Vec<String>> = (2..6).map(|seed| run(seed).1).collect();
    assert!(others.iter().all(|other| other[13] != lines[13]), "entropy follows the seed");
    assert!(others.iter().any(|other| other[..8] != lines[..8]), "the order of goroutines follows the seed");
}

#[test]
#[ignore = "needs Go"]
fn a_copy_of_an_idle_guest_behaves_like_the_original() {
    let Some(program) = &*PROGRAM else { return };
    let template = Template::new(program, LIMITS).expect("a guest");
    let mut original = start(&template, "order", 3);
    let first = original.step(1, WALL_NS).expect("it sleeps");
    let copy = template.copy(&mut original);
    let at_ns = first.deadline_ns.expect("it sleeps an hour");
    let rest = play(&mut original, at_ns);
    let again = play(&mut template.resume(&copy), at_ns);
    assert_eq!(rest, again);
    assert_eq!(rest.0, Some(Termination::Exited(0)));
    let late = play(&mut template.resume(&copy), at_ns + 1_000_000_000);
    assert_ne!(late.1, rest.1, "a copy that wakes later sees another time");
}

#[test]
#[ignore = "needs Go"]
fn a_request_during_package_initialization_fails_instead_of_blocking() {
    let Some(program) = &*PROGRAM else { return };
    let template = Template::new(program, LIMITS).expect("a guest");
    let (_, log, _) = play(&mut start(&template, "early", 1), 1);
    assert!(log[0].contains("cannot send a request while Go packages are initialized"), "{log:?}");
}

#[test]
#[ignore = "needs Go"]
fn a_hang_or_panic_is_reported_with_the_log() {
    let Some(program) = &*PROGRAM else { return };
    let template = Template::new(program, LIMITS).expect("a guest");
    let (end, _, _) = play(&mut start(&template, "hang", 1), 1);
    assert_eq!(end, Some(Termination::Hung(LIMITS.instructions_max)));
    let (end, log, _) = play(&mut start(&template, "panic", 1), 1);
    assert!(matches!(end, Some(Termination::Exited(2) | Termination::Crashed(_))), "{end:?}");
    assert!(log.iter().any(|line| line.contains("assignment to entry in nil map")), "{log:?}");
    // A program that blocks forever could still receive a message.
    assert_eq!(play(&mut start(&template, "deadlock", 1), 1).0, None);
}

/// Runs a program in a cluster for a minute, with a fork after half of it. Returns its log and the trace
/// hash.
fn in_cluster(
    program: &Arc<dyn controlplane::Program>,
    fault: Option<Fault>,
    branch: u64,
) -> (Vec<String>, u64) {
    let mut config = ClusterConfig::new(KubernetesVersion::LATEST, sim::Config::with_seed(SEED));
    config.sim.keep_trace = TraceLevel::Events;
    (config.controller_managers, config.schedulers) = (0, 0);
    let mut programs = Programs::default();
    programs.set("client", Some(program.clone()));
    config.programs = programs;
    let mut cluster = Cluster::new(config).expect("a cluster");
    if let Some(fault) = fault {
        cluster.fault(fault);
    }
    cluster.sim.run_until(FORK);
    cluster.sim.control().branch(branch);
    cluster.sim.run_until(Instant::from_secs(60));
    assert_eq!(*cluster.world.failures.borrow(), []);
    let trace = cluster.sim.trace();
    let hash = cluster.sim.trace_hash();
    let lines = trace.entries().filter(|entry| entry.kind == "guest-log").map(|entry| entry.detail.clone());
    (lines.collect(), hash)
}

#[test]
#[ignore = "needs Go"]
fn a_program_in_the_cluster_sends_requests_watches_and_sees_faults() {
    let Some(program) = &*PROGRAM else { return };
    let program: Arc<dyn controlplane::Program> = Arc::new(load(program, Container::named("client")));
    let (lines, hash) = in_cluster(&program, None, SEED);
    assert_eq!(lines[..2], ["201 true <nil>", "true <nil>"]);
    assert_eq!(in_cluster(&program, None, SEED), (lines, hash), "the same seed, the same run");
    let target = Target::new("client", "configmaps");
    let (lines, _) = in_cluster(&program, Some(Fault::LoseResponse { target, ppm: 1_000_000 }), SEED);
    assert!(lines[0].starts_with("lost:") && lines[0].ends_with("Connection reset by peer"), "{lines:?}");
    assert_eq!(lines[1], "true <nil>", "what was lost was carried out");
}

#[test]
#[ignore = "needs Go"]
fn runs_with_a_shared_prefix_match_independent_runs() {
    let Some(program) = &*PROGRAM else { return };
    let environment = [("WHO".to_owned(), "me".to_owned())].into();
    let plain =
        load(program, Container { args: vec!["--beat".to_owned()], environment, ..Container::named("beat") });
    let sharing = plain.remembering(FORK).expect("guests can");
    let plain: Arc<dyn controlplane::Program> = Arc::new(plain);
    let runs = |program| [SEED, 2, 3].map(|branch| in_cluster(program, None, branch));
    let each = runs(&plain);
    assert_eq!(runs(&sharing), each);
    let (lines, _) = &each[0];
    assert!(lines.len() > 40 && lines.iter().all(|line| line.starts_with("me --beat ")), "{lines:?}");
    let same = lines.iter().zip(&each[1].0).take_while(|(one, other)| one == other).count();
    assert!((20..=30).contains(&same), "they part at half time, after {same} lines");
}

/// Unoptimized parts and optimized groups produce the same output in the same virtual time.
#[test]
#[ignore = "needs Go"]
fn compilation_mode_does_not_change_a_run() {
    let Some(_) = &*PROGRAM else { return };
    let directory = testkit::build_scratch().join("guests");
    let kept = directory.join("tiers");
    let _ = std::fs::remove_dir_all(&kept);
    let times = || {
        let guest = Guest::load(&directory.join("program.wasm"), Some(&kept)).expect("it was built");
        let template = Template::new(&guest, LIMITS).expect("a guest");
        let mut running = start(&template, "order", SEED);
        let steps: Vec<u64> = (1..5)
            .map(|hour| running.step(hour * 3_600_000_000_000, WALL_NS).map_or(0, |step| step.busy_ns))
            .collect();
        let is_grouped = || {
            let files = std::fs::read_dir(&kept).into_iter().flatten().flatten();
            let mut files =
                files.flat_map(|entry| std::fs::read_dir(entry.path()).into_iter().flatten().flatten());
            files.any(|file| file.path().extension().is_some_and(|end| end == "groups"))
        };
        testkit::poll(is_grouped, |is_grouped| *is_grouped);
        (steps, running.digest())
    };
    let quickly = times();
    assert_eq!(times(), quickly);
}

#[test]
#[ignore = "needs Go"]
fn a_changed_program_reuses_the_code_of_its_unchanged_functions() {
    let Some(_) = &*PROGRAM else { return };
    let directory = &testkit::build_scratch().join("rebuilt");
    let _ = std::fs::remove_dir_all(directory);
    std::fs::create_dir_all(directory).expect("a writable folder");
    std::fs::write(directory.join("go.mod"), include_str!("../program/go.mod")).expect("written");
    let output = &directory.join("program.wasm");
    let scratch = &directory.join("scratch");
    let run = |source: &str| {
        std::fs::write(directory.join("main.go"), source).expect("written");
        let options = Options::default();
        let checked = &directory.join("checked");
        let program = Program { directory, package: ".", tests: false, options, scratch, checked };
        program.check().and_then(|checked| checked.compile(output)).expect("built");
        let guest = Guest::load(output, Some(&directory.join("cache"))).expect("it was built");
        let (_, lines, _) =
            play(&mut start(&Template::new(&guest, LIMITS).expect("a guest"), "order", SEED), 1);
        (guest.translated(), lines.last().cloned().unwrap_or_default())
    };
    let source = include_str!("../program/main.go");
    let (first, _) = run(source);
    // A new text and new functions of the library move the addresses of most others.
    let (second, line) = run(&source.replace("\"hour\"", "strings.ToTitle(\"another hour\")"));
    assert!(line.starts_with("ANOTHER HOUR 2"), "{line}");
    assert!(second > 0 && second * 5 < first, "{second} parts were translated after {first}");
}

/// Runs a program as a process for some virtual seconds, and returns the cluster and the log.
fn hosted(command: &str, hosting: Hosting, seconds: u64) -> Option<(Cluster, Vec<String>)> {
    let guest = PROGRAM.as_ref()?;
    let container = Container {
        files: [("/etc/greeting".to_owned(), "ahoy".to_owned())].into(),
        environment: [("HOSTNAME".to_owned(), "pod-1".to_owned())].into(),
        certificates: vec!["/certificates".to_owned()],
        ..Container::named(command)
    };
    let program = load(guest, container);
    let mut programs = Programs::default();
    programs.set("hosted", Some(Arc::new(program)));
    programs.host("hosted", hosting);
    let mut sim = sim::Config::with_seed(SEED);
    sim.keep_trace = TraceLevel::Events;
    let mut cluster =
        Cluster::new(ClusterConfig { programs, ..ClusterConfig::new(KubernetesVersion::LATEST, sim) })
            .expect("a cluster");
    cluster.sim.run_until(Instant::from_secs(seconds));
    let logged = cluster.world.program_logs.borrow().values().flatten().cloned().collect();
    Some((cluster, logged))
}

/// A webhook request reaches the program's server, and the response takes as long as the handler.
#[test]
#[ignore = "needs Go"]
fn a_program_serves_webhooks_with_the_files_that_it_was_given() {
    let Some((mut cluster, logged)) = hosted("serve", Hosting::default(), 1) else { return };
    assert_eq!(logged, ["ahoy pod-1 Europe/Berlin"]);
    let response = Rc::new(RefCell::new(None));
    let response_slot = response.clone();
    cluster.user("asker", move |ctx, _| {
        let response_slot = response_slot.clone();
        async move {
            let connection = ctx.connect("hosted", SERVING).await.expect("it serves");
            let began = ctx.now();
            let question =
                WebhookRequest { port: 9443, target: "/greet".to_owned(), body: "hello".to_owned() };
            connection.send(question, "webhook").expect("it hears");
            let WebhookResponse(code, body) = connection.recv().await.expect("it answers").take();
            *response_slot.borrow_mut() =
                Some((code, body, ctx.now().elapsed().as_secs() - began.elapsed().as_secs()));
        }
    });
    cluster.sim.run_until(Instant::from_secs(10));
    assert_eq!(response.take(), Some((200, "hello to you".to_owned(), 1)));
}

/// A program that exits is restarted with backoff, and each crash is recorded.
#[test]
#[ignore = "needs Go"]
fn a_program_that_exits_is_restarted_as_in_a_deployment() {
    let hosting =
        Hosting { is_restarted: true, start_at: std::time::Duration::from_secs(5), ..Hosting::default() };
    let Some((cluster, _)) = hosted("panic", hosting, 60) else { return };
    let process = cluster.sim.control().find("hosted").expect("it was started");
    // At 5 s, 6 s, 16 s and 36 s.
    assert_eq!(cluster.sim.control().incarnation(process), 4);
    let failures = cluster.world.failures.borrow();
    assert!(failures.iter().all(|failure| failure.is_crash) && failures.len() == 4, "{failures:?}");
}

#[test]
#[ignore = "needs Go"]
fn a_panic_is_reported_despite_a_long_stack_or_a_recovery() {
    for (command, reason) in [("deep", "panic: at the bottom"), ("recovered", "ERROR Observed a panic")] {
        let Some((cluster, logged)) =
            hosted(command, Hosting { is_restarted: true, ..Hosting::default() }, 1)
        else {
            return;
        };
        let failure = cluster.world.failures.borrow()[0].clone();
        assert_eq!((failure.is_crash, &*failure.log[0]), (true, reason));
        assert!(
            !logged.is_empty() && logged.iter().all(|line| !line.starts_with('\t')),
            "frames are left out: {logged:?}"
        );
    }
}
