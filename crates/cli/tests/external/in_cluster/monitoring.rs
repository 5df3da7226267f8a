//! Runs every dashboard and alert query on a Prometheus that scrapes the real metrics.

use super::chart::{arguments, of_kind, render};
use super::{BROKEN, Cluster, Daemon, INGRESS, cli, curl, parsed};
use crate::external::servers::Server;
use crate::external::tools::{debian_program, run_tool};
use object::{Value, yaml};
use std::process::Command;
use testkit::{Cli, Unavailable, free_port, poll, with_tools};

const VALUES: &str =
    "clusterName=eu/1,prometheusRule.enabled=true,grafanaDashboard.enabled=true,check.reports=false";

struct Prometheus {
    server: Server,
    objects: Vec<Value>,
}

impl Prometheus {
    /// Starts Prometheus with the chart's rules. It does not start if they are invalid.
    fn start(cli: &Cli, objects: Vec<Value>, target: &str, labels: &str) -> Result<Self, Unavailable> {
        Self::start_with(cli, objects, target, labels, "")
    }

    /// `settings` are further fields of the configuration, each followed by a comma.
    fn start_with(
        cli: &Cli,
        objects: Vec<Value>,
        target: &str,
        labels: &str,
        settings: &str,
    ) -> Result<Self, Unavailable> {
        cli.write("rules.yaml", yaml::to_string(&of_kind(&objects, "PrometheusRule")["spec"]));
        let target =
            format!("{{targets: ['{}'], labels: {{{labels}}}}}", target.trim_start_matches("http://"));
        let scrape = format!(
            "{{job_name: other, honor_labels: true, scrape_interval: 1s, static_configs: [{target}]}}"
        );
        cli.write(
            "prometheus.yml",
            format!("{{{settings} rule_files: [rules.yaml], scrape_configs: [{scrape}]}}"),
        );
        let port = free_port();
        let mut command = Command::new(debian_program(&["prometheus"])?);
        command.args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=series",
            &format!("--web.listen-address=127.0.0.1:{port}"),
        ]);
        Ok(Self { server: Server::start(&mut command, &cli.directory(), port), objects })
    }

    /// Waits until a query, evaluated `ahead_seconds` in the future, does or does not return series.
    #[track_caller]
    fn expect(&self, query: &str, has_series: bool, ahead_seconds: i64) {
        let ask = || {
            let url = format!(
                "http://127.0.0.1:{}/api/v1/query?time={}",
                self.server.port,
                host::clock::now().unix_seconds() + ahead_seconds
            );
            (query, parsed(&curl(&url, &["--data-urlencode", &format!("query={query}")]).1))
        };
        poll(ask, |(_, answer)| {
            answer["status"].str() == "success" && answer["data"]["result"].is_empty() != has_series
        });
    }

    fn alerts(&self) -> impl Iterator<Item = (&str, &str)> {
        let rules = of_kind(&self.objects, "PrometheusRule")["spec"]["groups"][0]["rules"].items();
        rules.iter().map(|rule| (rule["alert"].str().trim_start_matches("Seaworthy"), rule["expr"].str()))
    }

    /// Waits until the conditions of these alerts hold, and those of no others.
    #[track_caller]
    fn expect_alerts(&self, names: &[&str], ahead_seconds: i64) {
        assert_eq!(self.alerts().filter(|(name, _)| names.contains(name)).count(), names.len());
        for holds in [true, false] {
            for (_, query) in self.alerts().filter(|(name, _)| names.contains(name) == holds) {
                self.expect(query, holds, ahead_seconds);
            }
        }
    }

    /// Waits until every panel and every variable has something to show.
    fn expect_dashboard(&self, serves: bool) {
        let dashboard =
            parsed(self.objects.iter().find_map(|object| object["data"]["seaworthy.json"].as_str()).unwrap());
        let panels = dashboard["panels"]
            .items()
            .iter()
            .filter(|panel| serves || !panel["title"].str().contains("(serve)"));
        let mut queries: Vec<String> =
            panels.flat_map(|panel| panel["targets"].items()).map(|of| of["expr"].str().to_owned()).collect();
        assert!(queries.len() >= 7);
        for variable in &dashboard["templating"]["list"].items()[1..] {
            for query in &mut queries {
                *query = query.replace(&format!("${}", variable["name"].str()), variable["allValue"].str());
            }
            queries.push(
                variable["query"].str().replace("label_values(", "").replace(", ", "{").replace(')', "!=''}"),
            );
        }
        for query in queries {
            self.expect(&query, true, 0);
        }
    }
}

fn lint(cli: &Cli, url: &str) {
    cli.write("metrics.txt", curl(&format!("{url}/metrics"), &[]).1);
    run_tool(&cli.directory(), &["sh", "-c", "grep seaworthy_ metrics.txt | promtool check metrics"])
        .unwrap();
}

#[test]
#[ignore = "needs real servers"]
fn metrics_pushed_by_the_cronjob_satisfy_every_query() {
    with_tools(|| {
        let cli = cli();
        let port = free_port();
        let mut command = Command::new(debian_program(&["prometheus-pushgateway", "pushgateway"])?);
        let gateway = Server::start(
            command.args(["--persistence.file=", &format!("--web.listen-address=127.0.0.1:{port}")]),
            &cli.directory(),
            port,
        );
        let url = format!("http://127.0.0.1:{port}");
        let objects = render(&cli, &format!("{VALUES},cronjob.pushgateway={url},cronjob.intervalMinutes=2"))?;
        let prometheus = Prometheus::start(&cli, objects.clone(), &url, "")?;
        let cluster = Cluster::start(&cli);
        let check = arguments(of_kind(&objects, "CronJob"));
        cluster.apply(INGRESS, BROKEN);
        cli.run(&check).exits(0);
        lint(&cli, &url);
        prometheus.expect_dashboard(false);
        prometheus.expect_alerts(&["CheckFailing"], 0);
        cli.run(check.iter().chain(&["--kubeconfig=chart.yaml"])).exits(3);
        prometheus.expect_alerts(&["Blind", "CheckFailing"], 0);
        cluster.request("DELETE", INGRESS);
        cli.run(&check).exits(0);
        prometheus.expect_alerts(&[], 0);
        prometheus.expect_alerts(&["NotRunning"], 250);

        cli.run(arguments(of_kind(&objects, "Job"))).exits(0);
        assert!(!curl(&format!("{url}/metrics"), &[]).1.contains("seaworthy"));
        prometheus.expect_alerts(&["Absent"], 0);
        gateway.kill();
        cli.run(arguments(of_kind(&objects, "Job"))).exits(0);
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn each_cluster_of_a_fleet_has_its_own_panel() {
    with_tools(|| {
        let cli = cli();
        let port = free_port();
        let mut command = Command::new(debian_program(&["prometheus-pushgateway", "pushgateway"])?);
        command.args(["--persistence.file=", &format!("--web.listen-address=127.0.0.1:{port}")]);
        let _gateway = Server::start(&mut command, &cli.directory(), port);
        let url = format!("http://127.0.0.1:{port}");
        let cluster = Cluster::start(&cli);
        let values = |name: &str| {
            format!("{VALUES},clusterName={name},cronjob.pushgateway={url},check.args={{--layer=networking}}")
        };
        let objects = render(&cli, &values("healthy"))?;
        cli.run(arguments(of_kind(&objects, "CronJob"))).exits(0);
        cluster.apply(INGRESS, BROKEN);
        cli.run(arguments(of_kind(&render(&cli, &values("broken"))?, "CronJob"))).exits(0);
        let dashboard =
            parsed(objects.iter().find_map(|object| object["data"]["seaworthy.json"].as_str()).unwrap());
        let panel = dashboard["panels"].items().iter().find(|panel| panel["repeat"] == "cluster").unwrap();
        let prometheus = Prometheus::start(&cli, objects, &url, "")?;
        for (name, tests) in [("healthy", ["== 0", "== 0", "< 3600"]), ("broken", [">= 1", "== 0", "< 3600"])]
        {
            for (at, test) in tests.into_iter().enumerate() {
                let query =
                    panel["targets"][at]["expr"].str().replace("$cluster", name).replace("$task", ".*");
                prometheus.expect(&format!("({query}) {test}"), true, 0);
            }
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn metrics_of_the_server_satisfy_every_query() {
    with_tools(|| {
        let cli = cli();
        let objects = render(&cli, &format!("{VALUES},mode=serve,serviceMonitor.enabled=true"))?;
        let labels =
            of_kind(&objects, "ServiceMonitor")["spec"]["endpoints"][0]["relabelings"].items().iter();
        let labels: String =
            labels.map(|of| format!("{}: {},", of["targetLabel"].str(), of["replacement"].str())).collect();
        let cluster = Cluster::start(&cli);
        let node = |version| {
            format!(
                "{{apiVersion: v1, kind: Node, metadata: {{name: own}}, status: {{nodeInfo: {{kubeletVersion: {version}}}}}}}"
            )
        };
        cluster.apply("/api/v1/nodes/own", &node("v1.34.1"));
        cli.write("declared.yaml", BROKEN.replace("missing", "another"));
        let tasks = format!(
            "tasks:
- {{name: check, run: [check, --layer=networking], schedule: '@every 2s', triggers: [{{event: upgraded, timeout: 2s}}]}}
- {{name: probe, run: [probe, 'tcp://127.0.0.1:{}'], schedule: '@every 2s'}}
- {{name: drift, run: [drift, declared.yaml], schedule: '@every 1h', triggers: [{{event: certificate-renewed}}]}}
- {{name: blind, run: [check, -f, nothing.yaml], schedule: '@every 2s'}}",
            free_port()
        );
        let daemon = Daemon::start(&cli, &tasks);
        daemon.shows("/metrics", "seaworthy_runs_total{task=\"check\",result=\"pass\"}");
        daemon.running.terminate();
        cluster.apply("/api/v1/nodes/own/status", &node("v1.35.1"));
        // This waits for no event: the server must be down long enough to miss scheduled runs.
        std::thread::sleep(std::time::Duration::from_secs(5));
        cluster.apply(INGRESS, BROKEN);
        let daemon = Daemon::start(&cli, &tasks);
        let prometheus = Prometheus::start(&cli, objects, &daemon.url, &labels)?;
        prometheus.expect_dashboard(true);
        lint(&cli, &daemon.url);
        let lasting = ["DependencyDown", "Drift", "NotRunning", "Degraded", "Blind"];
        prometheus.expect_alerts(&[&lasting[..], &["CheckFailing", "Regression"]].concat(), 0);
        cluster.request("DELETE", INGRESS);
        prometheus.expect_alerts(&lasting, 0);
        daemon.running.terminate();
        prometheus.expect_alerts(&["Absent"], 0);

        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn alertmanager_routes_an_incident_by_its_namespace() {
    with_tools(|| {
        let cli = cli();
        let values = format!("{VALUES},mode=serve,serviceMonitor.enabled=true,prometheusRule.incidents=true");
        let objects = render(&cli, &values)?;
        let job =
            of_kind(&objects, "ServiceMonitor")["spec"]["endpoints"][0]["relabelings"][0]["replacement"]
                .str();
        // The Prometheus Operator labels a target with its own namespace.
        let labels = format!("job: {job}, namespace: seaworthy");

        let port = free_port();
        cli.write(
            "alertmanager.yml",
            "{route: {receiver: platform, routes: [{matchers: [namespace=default], receiver: team}]},
              receivers: [{name: platform}, {name: team}]}",
        );
        let mut command = Command::new(debian_program(&["prometheus-alertmanager"])?);
        command.args([
            "--config.file=alertmanager.yml",
            "--storage.path=alerts",
            "--cluster.listen-address=",
        ]);
        command.arg(format!("--web.listen-address=127.0.0.1:{port}"));
        let _alertmanager = Server::start(&mut command, &cli.directory(), port);

        let cluster = Cluster::start(&cli);
        cluster.apply(INGRESS, BROKEN);
        let tasks = "cluster: eu
tasks:
- {name: check, run: [check, --only=ROUTE_SERVICE_MISSING], schedule: '@every 1h'}
- {name: blind, run: [check, -f, nothing.yaml], schedule: '@every 1h'}";
        let daemon = Daemon::start(&cli, tasks);

        let settings = format!(
            "global: {{evaluation_interval: 1s}}, alerting: {{alertmanagers: [{{static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}]}},"
        );
        let prometheus = Prometheus::start_with(&cli, objects, &daemon.url, &labels, &settings)?;
        assert!(prometheus.alerts().all(|(name, _)| name != "CheckFailing"));

        for (receiver, expected) in [
            ("team", ["eu", "default", "Ingress default/shop", "ROUTE_SERVICE_MISSING", "critical"]),
            ("platform", ["eu", "", "task blind", "COULD_NOT_LOOK", "warning"]),
        ] {
            let url = format!("http://127.0.0.1:{port}/api/v2/alerts?receiver={receiver}");
            let alerts = poll(|| parsed(&curl(&url, &[]).1), |alerts| alerts.items().len() == 1);

            let names = ["cluster", "namespace", "object", "code", "severity"];
            assert_eq!(names.map(|name| alerts[0]["labels"][name].str()), expected);
        }
        Ok(())
    });
}
