//! Runs a server's own client and `seaworthy probe` with the same address, and requires that they agree on whether it connects.

mod http;
mod kafka;
mod mysql;
mod nats;
mod postgres;
mod redis;
mod s3;

use object::{Value, json};
use std::process::{Command, Stdio};
use testkit::{Cli, RunOutput};

/// What the client and the probe must do with an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    BothConnect,
    BothFail,
    /// An exception, with a phrase from its row in `docs/reference/probe-protocols.md` or `docs/guides/probes.md`.
    OnlyClientConnects(&'static str),
    OnlyProbeConnects(&'static str),
}

/// One address, with the environment that both programs get.
#[derive(Clone, Copy)]
pub struct Case<'a> {
    pub name: &'a str,
    /// The probe reads it from a variable, so it may contain a password.
    pub address: &'a str,
    pub environment: &'a [(&'a str, &'a str)],
    /// Other arguments of the probe, such as `--ca FILE`.
    pub probe_arguments: &'a [&'a str],
}

impl<'a> Case<'a> {
    pub fn new(name: &'a str, address: &'a str) -> Self {
        Self { name, address, environment: &[], probe_arguments: &[] }
    }

    /// Runs only the probe, with a JSON report.
    pub fn probe(self) -> RunOutput {
        let cli = Cli::new(testkit::binary("seaworthy")).with_env("ADDRESS", self.address);
        let cli = self.environment.iter().fold(cli, |cli, (name, value)| cli.with_env(name, value));
        cli.run(["probe", "env:ADDRESS", "--format", "json"].iter().chain(self.probe_arguments))
    }
}

/// Collects the disagreements of a test, so that one run shows all of them.
#[derive(Default)]
pub struct Comparison {
    cases: usize,
    problems: Vec<String>,
    /// The probe's output in the latest case.
    last_report: String,
}

impl Comparison {
    /// Runs a case. `client` must exit with 0 exactly if it connects, logs in and gets a response.
    pub fn compare(&mut self, case: Case<'_>, client: &mut Command, expect: Expect) {
        self.cases += 1;
        let ran = client.envs(case.environment.iter().copied()).stdin(Stdio::null()).output();
        let client = ran.unwrap_or_else(|error| panic!("{client:?}: {error}"));
        let probe = case.probe();
        self.last_report = probe.transcript();
        let (expected, reason) = match expect {
            Expect::BothConnect => ((true, true), ""),
            Expect::BothFail => ((false, false), ""),
            Expect::OnlyClientConnects(reason) => ((true, false), reason),
            Expect::OnlyProbeConnects(reason) => ((false, true), reason),
        };
        let manual = [
            include_str!("../../../../../docs/reference/probe-protocols.md"),
            include_str!("../../../../../docs/guides/probes.md"),
            include_str!("../../../../../docs/reference/probe-clients.md"),
        ];
        if !manual.iter().any(|page| page.replace('\n', " ").contains(reason)) {
            self.problems.push(format!("{}: the manual does not have the exception {reason:?}", case.name));
        }
        if (client.status.success(), has_connected(&probe)) != expected {
            let client_output =
                String::from_utf8_lossy(&[client.stdout, client.stderr].concat()).into_owned();
            self.problems.push(format!(
                "{}: expected {expect:?}\nclient: {}\n{client_output}\n{}",
                case.name,
                client.status,
                probe.transcript()
            ));
        }
    }

    /// Fails the test if any case did. `cases` is the number of cases that must have run.
    pub fn finish(self, cases: usize) {
        assert!(self.problems.is_empty(), "{}", self.problems.join("\n\n"));
        assert_eq!(self.cases, cases);
    }
}

/// Returns whether every phase up to the query succeeded. The server may still be unhealthy.
fn has_connected(probe: &RunOutput) -> bool {
    let Ok(report) = json::parse(probe.stdout.as_bytes()) else { return false };
    let phases: &Value = &report["chapters"][0]["tables"][0]["rows"][0];
    phases.items().last().is_some_and(|query| !query.str().is_empty())
        && phases.items().iter().all(|phase| !phase.str().starts_with('✗'))
}
