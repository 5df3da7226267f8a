//! Injects the faults of `fixtures/incidents` into a real cluster, scores whether `check --logs` names their causes, and
//! applies the commands that it prints. The README of the fixtures describes the settings.
//!
//! This takes 45 minutes and needs root, so only `cargo xtask incidents` runs it.

mod case;
pub mod cluster;
mod health;
mod remedies;
mod reports;
mod results;

use case::Case;
use cluster::Cluster;
use health::Health;
use reports::Report;
use results::{Results, Row};
use std::sync::Mutex;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

/// A Service counts as established after 5 minutes, and the measurement that follows takes half a minute.
const ESTABLISHED: Duration = Duration::from_mins(5);
/// When someone who was paged runs `check`.
const EARLY: Duration = Duration::from_mins(3);
/// After the longest grace period.
const LATE: Duration = Duration::from_mins(16);

/// More clients at once would starve the cluster, which runs on the same host.
const THREADS: usize = 4;

fn setting(name: &str) -> Option<String> {
    std::env::var(format!("SEAWORTHY_INCIDENTS_{name}")).ok().filter(|value| !value.is_empty())
}

/// Returns the results in the order of the items.
fn in_parallel<T: Sync, R: Send>(items: &[T], threads: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let mut results: Vec<Option<R>> = items.iter().map(|_| None).collect();
    let queue = Mutex::new(items.iter().zip(&mut results));
    let next = || queue.lock().unwrap().next();

    scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some((item, result)) = next() {
                    *result = Some(work(item));
                }
            });
        }
    });
    results.into_iter().flatten().collect()
}

/// Starts the applications, and lets them run until they are established.
fn set_up(cluster: &Cluster, cases: &[&Case], results: &mut Results) {
    cluster.progress(&format!("setting up {} cases", cases.len()));
    cluster.remove(cases).expect("the objects of an earlier run can be deleted");

    let outcomes = in_parallel(cases, THREADS, |case| cluster.set_up(case));
    results.problems.extend(outcomes.into_iter().filter_map(Result::err).map(|error| error.to_string()));
    sleep(ESTABLISHED);

    let health = Health::measure(cluster, cases);
    for case in cases {
        if case.starts_with_objects() && !health.works(case) {
            results.problems.push(format!("{} does not work before the injection", case.name));
        }
    }
}

/// Injects some cases together, scores the reports, and applies their commands, which must not harm the `others` either.
fn run_round(cluster: &Cluster, cases: &[&Case], others: &[&Case], results: &mut Results) {
    let is_alone = cases[0].is_cluster_wide();
    let directory = if is_alone { &cases[0].name } else { "." };
    let check_cluster = |name: &str| Report::of(cluster, &format!("{directory}/{name}"), &[]);

    let before = check_cluster("before");
    results.expect_no_findings(&before, cases);

    cluster.progress(&format!("injecting {} cases", cases.len()));
    let injected = in_parallel(cases, cases.len(), |case| {
        cluster.run(case, case.text("inject")).map(|_| Instant::now())
    });
    sleep(EARLY);

    cluster.progress("checking");
    let checked = Instant::now();
    let early = check_cluster("cluster");
    let narrowed = in_parallel(cases, THREADS, |case| {
        let name = case.name.as_str();
        let workload = Report::of(cluster, &format!("{name}/workload"), &["-n", name, case.text("pages")]);
        let namespace = Report::of(cluster, &format!("{name}/namespace"), &["-n", name]);
        [workload, namespace]
    });

    let waits = !is_alone && setting("EARLY_ONLY").is_none();
    let late = waits.then(|| {
        sleep(LATE.saturating_sub(EARLY + checked.elapsed()));
        check_cluster("late")
    });

    // A report about one namespace can raise a false alarm about another, for example about its webhook.
    let all_reports: Vec<&Report> =
        [&before, &early].into_iter().chain(&late).chain(narrowed.iter().flatten()).collect();
    results.problems.extend(all_reports.iter().filter_map(|report| report.error.clone()));

    let mut treatments = Vec::new();
    for (index, case) in cases.iter().enumerate() {
        let [workload, namespace] = &narrowed[index];
        let findings = [workload, namespace, &early].map(|report| report.about(case, &before)).concat();
        treatments.push(remedies::Treatment { case, commands: remedies::commands(&findings) });

        match &injected[index] {
            Err(error) => results.problems.push(error.to_string()),
            Ok(_) if !case.is_fault() => results.add_healthy(case, &all_reports, &narrowed[index]),
            Ok(time) => results.add_fault(Row {
                name: case.name.clone(),
                cluster: early.score(case, &before),
                namespace: namespace.score(case, &before),
                workload: workload.score(case, &before),
                late: late.as_ref().unwrap_or(&early).score(case, &before),
                ages: early.started.duration_since(*time)..namespace.started.duration_since(*time),
            }),
        }
    }

    cluster.progress("applying the commands");
    remedies::apply(cluster, &treatments, others, results);

    for case in cases {
        results.problems.extend(cluster.run(case, case.text("restore")).err().map(|error| error.to_string()));
    }
    let faults: Vec<&Case> = cases.iter().copied().filter(|case| case.is_fault()).collect();
    results.problems.extend(cluster.remove(&faults).err().map(|error| error.to_string()));
}

#[test]
#[ignore = "needs a real cluster"]
fn check_names_the_causes_of_faults_and_its_commands_repair_them() {
    let cases = case::selected();
    let cases: Vec<&Case> = cases.iter().collect();
    let cluster = match Cluster::start("incidents", "incidents") {
        Ok(cluster) => cluster,
        Err(unavailable) => return unavailable.skip(),
    };

    let mut results = Results::default();
    set_up(&cluster, &cases, &mut results);

    let (alone, together): (Vec<&Case>, Vec<&Case>) = cases.iter().partition(|case| case.is_cluster_wide());
    if !together.is_empty() {
        run_round(&cluster, &together, &alone, &mut results);
    }

    let healthy: Vec<&Case> = cases.iter().copied().filter(|case| !case.is_fault()).collect();
    for case in alone {
        run_round(&cluster, &[case], &healthy, &mut results);
    }
    results.problems.extend(cluster.remove(&healthy).err().map(|error| error.to_string()));

    results.require_rates();
    std::fs::write(cluster.reports.join("summary.txt"), results.to_string()).unwrap();
    println!("\n{results}\nThe reports are in {}.", cluster.reports.display());
    assert!(results.problems.is_empty(), "see the problems above");
}
