//! Compares what `trial --with` predicts with what kubectl and Helm then do. Each change has its own namespace.

use super::json::{items, text};
use super::{start_cluster, traffic};
use crate::external::real_cluster::{RealCluster, succeed};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use testkit::{CratePath, poll, with_tools};

static FIXTURES: CratePath = CratePath::new("tests/fixtures/changes");
/// All changes run at once, and each that is stuck takes this long.
const TIMEOUT: &str = "120s";
/// kube-proxy may send requests to a pod that has just stopped.
const BLIP: Duration = Duration::from_secs(3);

struct Change {
    /// Its namespace, and its name in the fixtures.
    name: String,
    is_helm: bool,
}

struct Prediction {
    succeeds: bool,
    restarts: usize,
    /// The bounds of the downtime, in seconds.
    downtime: Option<(f64, f64)>,
    codes: Vec<String>,
}

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn changes_end_as_trial_predicts() {
    with_tools(|| {
        let (cluster, helm) = &start_cluster("1.34.0")?;
        cluster.kubectl("label node node1 pool=old");
        cluster.kubectl("label node node2 tier=general");
        std::os::unix::fs::symlink(FIXTURES.as_str(), cluster.files.path().join("fixtures")).expect("a link");

        let changes = changes();
        in_parallel(&changes, |change| change.install(cluster, helm));
        let predictions: Vec<Prediction> =
            changes.iter().map(|change| change.predict(cluster, helm)).collect();

        let before: Vec<_> = changes.iter().map(|change| change.pods(cluster)).collect();
        let (outcomes, downtimes) =
            traffic::measure(cluster, || in_parallel(&changes, |change| change.apply(cluster, helm)));

        let mut wrong = Vec::new();
        for (((change, predicted), outcome), before) in
            changes.iter().zip(&predictions).zip(&outcomes).zip(before)
        {
            let of_namespace =
                downtimes.iter().filter(|(name, _)| name.starts_with(&format!("{}/", change.name)));
            let downtime =
                of_namespace.flat_map(|(_, it)| it.outages.iter().copied()).max().unwrap_or_default();
            let restarts = before.difference(&change.pods(cluster)).count();

            let seconds = downtime.as_secs_f64();
            let has_downtime_in_range = match predicted.downtime {
                Some((at_least, at_most)) => at_least / 2.0 <= seconds && seconds <= at_most * 2.0,
                None => downtime < BLIP,
            };
            let agrees = predicted.succeeds == outcome.is_ok()
                && (outcome.is_err() || predicted.restarts == restarts && has_downtime_in_range);
            wrong.extend((!agrees).then_some(change.name.as_str()));

            println!("{} {}", if agrees { "agrees " } else { "DIFFERS" }, change.name);
            println!(
                "  predicted: {} restarts, downtime {:?}, {:?}",
                predicted.restarts, predicted.downtime, predicted.codes
            );
            println!("  real:      {restarts} restarts, downtime {seconds:.0} s, {outcome:?}");
        }

        assert_eq!(wrong, [""; 0]);
        let failed = outcomes.iter().filter(|outcome| outcome.is_err()).count();
        assert!(failed >= 5 && outcomes.len() - failed >= 5, "{failed} of {} changes failed", outcomes.len());
        Ok(())
    });
}

fn changes() -> Vec<Change> {
    let mut changes = Vec::new();
    for tool in ["kubectl", "helm"] {
        for entry in Path::new(FIXTURES.as_str()).join(tool).read_dir().expect("the fixtures exist") {
            let name = entry.expect("an entry").path().file_stem().expect("a name").display().to_string();
            changes.push(Change { name, is_helm: tool == "helm" });
        }
    }

    changes.sort_by_key(|change| (change.is_helm, change.name.clone()));
    changes
}

fn in_parallel<T: Send>(changes: &[Change], work: impl Fn(&Change) -> T + Sync) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = changes.iter().map(|change| scope.spawn(|| work(change))).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic")).collect()
    })
}

impl Change {
    fn workload(&self) -> &'static str {
        if self.name.starts_with("stateful") { "statefulset/db" } else { "deployment/web" }
    }

    fn install(&self, cluster: &RealCluster, helm: &Path) {
        let name = &self.name;
        cluster.kubectl(&format!("create namespace {name}"));
        poll(
            || cluster.try_kubectl(&format!("get serviceaccount default -n {name}")),
            |it| it.status.success(),
        );

        if self.is_helm {
            succeed(&mut cluster.client(helm, &format!("install web fixtures/chart -n {name} --wait")));
        } else {
            let base = if name.starts_with("stateful") { "stateful" } else { "base" };
            cluster.kubectl(&format!("apply -n {name} -k fixtures/{base}"));
            cluster.kubectl(&format!("rollout status {} -n {name} --timeout 5m", self.workload()));
        }
    }

    fn predict(&self, cluster: &RealCluster, helm: &Path) -> Prediction {
        let name = &self.name;
        let change = if self.is_helm {
            vec![format!("--with={FIXTURES}/chart"), format!("--values={FIXTURES}/helm/{name}.yaml")]
        } else {
            vec![format!("--with={FIXTURES}/kubectl/{name}")]
        };
        let source = [format!("--kubeconfig={}", cluster.kubeconfig()), format!("--namespace={name}")];

        let kubectl = Path::new(&cluster.kubeconfig()).with_file_name("bin");
        let path = format!("{}:{}", kubectl.display(), helm.parent().expect("a directory").display());
        let cli = crate::common::cli().with_env("PATH", &path).with_timeout(Duration::from_secs(600));
        let output =
            cli.run(["trial", "--format=json"].map(str::to_owned).into_iter().chain(source).chain(change));
        assert!(matches!(output.code, Some(0 | 1)), "{name}: {}", output.transcript());
        cluster.files.write(&format!("{name}-report.json"), &output.stdout);

        let report: Value = serde_json::from_str(&output.stdout).expect("JSON");
        let chapter = items(&report["chapters"]).iter().find(|it| it["id"] == "arrive").expect("the chapter");
        let restarts = items(&chapter["figures"]).iter().find(|figure| figure["name"] == "pods that restart");
        let findings = items(&chapter["findings"]);
        let downtime =
            findings.iter().find(|finding| finding["code"] == "ARRIVAL_DOWNTIME").and_then(|finding| {
                let mut numbers = text(&finding["title"]).split(' ').filter_map(|word| word.parse().ok());
                numbers.next().zip(numbers.next())
            });

        Prediction {
            succeeds: output.code == Some(0),
            restarts: restarts.and_then(|figure| figure["value"].as_f64()).unwrap_or_default() as usize,
            downtime,
            codes: findings.iter().map(|finding| text(&finding["code"]).to_owned()).collect(),
        }
    }

    /// Applies the change and waits for it. Returns the tool's message if it fails.
    fn apply(&self, cluster: &RealCluster, helm: &Path) -> Result<(), String> {
        let name = &self.name;
        let result = |output: std::process::Output| {
            let message = String::from_utf8_lossy(&output.stderr).trim().chars().take(200).collect();
            if output.status.success() { Ok(()) } else { Err(message) }
        };

        if self.is_helm {
            let upgrade = format!(
                "upgrade web fixtures/chart -n {name} -f fixtures/helm/{name}.yaml --wait --timeout {TIMEOUT}"
            );
            return result(cluster.client(helm, &upgrade).output().expect("Helm starts"));
        }

        result(cluster.try_kubectl(&format!("apply -n {name} -k fixtures/kubectl/{name}")))?;
        result(
            cluster.try_kubectl(&format!("rollout status {} -n {name} --timeout {TIMEOUT}", self.workload())),
        )
    }

    /// Returns the UIDs of its running pods.
    fn pods(&self, cluster: &RealCluster) -> BTreeSet<String> {
        let pods = cluster.get(&format!("pods -n {} --field-selector status.phase=Running", self.name));
        items(&pods["items"]).iter().map(|pod| text(&pod["metadata"]["uid"]).to_owned()).collect()
    }
}
