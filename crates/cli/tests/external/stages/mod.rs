//! Installs the chart with its default timing beside the 22 workloads of `fixtures/stages`, and scores its notifications.
//!
//! Each test has its own cluster, takes 75 minutes and needs root, so only `cargo xtask stages` runs them.

mod faults;
mod installation;

use faults::Faults;
use installation::Installation;
use std::thread::sleep;
use std::time::{Duration, Instant};
use testkit::with_tools;

const HOUR: Duration = Duration::from_mins(60);
const POLL_INTERVAL: Duration = Duration::from_secs(30);

/// Each configures PostgreSQL in another way, and logs in under its own name.
const DATABASE_CLIENTS: [&str; 8] =
    ["catalog", "ledger", "orders", "payouts", "profiles", "sessions", "statements", "users"];

/// The applications that get a new release in the healthy hour. Each has one pod.
const ROLLOUTS: [&str; 6] = ["storefront", "orders", "ledger", "exporter", "sessions", "invoices"];
const ROLLOUT_INTERVAL: Duration = Duration::from_mins(9);

const SCHEDULED_CHECKS: usize = 12;
/// A third of the 168 pods that one pod for each caller took in an hour, even without rollouts.
const PODS_MAX: usize = 56;

#[test]
#[ignore = "needs a real cluster: cargo xtask stages"]
fn a_healthy_hour_with_rollouts_tests_every_login_and_sends_nothing() {
    with_tools(|| {
        let installation = Installation::start("healthy")?;
        let started = Instant::now();
        let pods_before = installation.created_pods();

        for application in ROLLOUTS {
            installation.run(&format!("deploy {application} release=2"));
            sleep(ROLLOUT_INTERVAL);

            let pods = installation.created_pods() - pods_before;
            let sent = installation.notifications().len();
            installation
                .progress(&format!("rolled out {application}; so far {pods} pods and {sent} notifications"));
        }
        sleep(HOUR.saturating_sub(started.elapsed()));

        let pods = installation.created_pods() - pods_before - ROLLOUTS.len();
        let users = installation.run("probed_users");
        let users: Vec<&str> = users.lines().collect();
        installation.progress(&format!("Seaworthy created {pods} pods, and logged in as {users:?}"));

        let notifications = installation.notifications();
        assert!(notifications.is_empty(), "{notifications:#?}");
        assert_eq!(users, DATABASE_CLIENTS);
        assert!(pods <= PODS_MAX, "{pods} pods are more than {PODS_MAX}");

        // A server that checks nothing would be silent too.
        assert!(installation.completed_runs("check") > SCHEDULED_CHECKS);
        assert!(installation.completed_runs("drift") > 0);
        Ok(())
    });
}

#[test]
#[ignore = "needs a real cluster: cargo xtask stages"]
fn each_fault_gives_one_notification_with_its_object_and_cause() {
    with_tools(|| {
        let mut faults = Faults::read();
        let installation = Installation::start("faults")?;
        let started = Instant::now();
        let drift_runs = installation.completed_runs("drift");

        faults.inject_independent(&installation);

        // The faults last for an hour, because a long grace period or the hourly task could notify them again.
        while started.elapsed() < HOUR {
            sleep(POLL_INTERVAL);
            faults.advance(&installation);
        }

        println!("\n{faults}");
        assert!(faults.are_notified_correctly(), "see the results above");
        assert!(installation.completed_runs("drift") > drift_runs, "drift has not seen the faults");
        Ok(())
    });
}
