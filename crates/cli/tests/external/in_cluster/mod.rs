//! `seaworthy serve` and the chart, with the real Helm, Prometheus, Pushgateway and Chromium.

mod browser;
mod chart;
mod monitoring;
mod policies;
mod proxy;
mod serve;
mod state;
mod team;

use object::{ObjectExt, Value, json, yaml};
use std::process::Command;
use std::time::Duration;
use testkit::{Cli, RunningProcess, free_port, poll};

const READER: &str = "the-token-of-a-reader";
const ADMIN: &str = "the-token-of-an-admin";

/// An Ingress whose Service does not exist, which is a finding immediately.
const BROKEN: &str =
    "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop, namespace: default},
                       spec: {defaultBackend: {service: {name: missing, port: {number: 80}}}}}";
const INGRESS: &str = "/apis/networking.k8s.io/v1/namespaces/default/ingresses/shop";

fn cli() -> Cli {
    let cli = Cli::new(testkit::binary("seaworthy")).with_timeout(Duration::from_secs(600));
    cli.with_env("READER", READER)
        .with_env("ADMIN", ADMIN)
        .with_env("PATH", "/usr/bin:/bin")
        .with_env("KUBECONFIG", "ship.yaml")
}

/// Returns the status and body of the response.
fn curl(url: &str, options: &[&str]) -> (u16, String) {
    let always = [
        "--silent",
        "--insecure",
        "--globoff",
        "--path-as-is",
        "--noproxy",
        "*",
        "--max-time",
        "120",
        "-w",
        "%{http_code}",
    ];
    let ran = Command::new("curl").args(always).args(options).arg(url).output().expect("curl is installed");
    let mut body = String::from_utf8_lossy(&ran.stdout).into_owned();
    (body.split_off(body.len() - 3).parse().unwrap(), body)
}

fn parsed(text: &str) -> Value {
    json::parse(text.as_bytes()).unwrap_or_default()
}

/// A simulated cluster. `ship.yaml` is the admin's kubeconfig, and `chart.yaml` that of the chart's
/// ServiceAccount.
struct Cluster<'a> {
    url: String,
    _running: RunningProcess<'a>,
}

impl<'a> Cluster<'a> {
    fn start(cli: &'a Cli) -> Self {
        cli.write(
            "tokens",
            "of-admin,admin,1,system:masters\nof-chart,system:serviceaccount:seaworthy:seaworthy,2\n",
        );
        let mut running = cli.spawn([
            "up",
            "--nodes=1",
            "--listen=127.0.0.1:0",
            "--kubeconfig=ship.yaml",
            "--token-auth-file=tokens",
        ]);
        let kubeconfig = running.wait_for_file("ship.yaml");
        cli.write("chart.yaml", kubeconfig.replace("of-admin", "of-chart"));
        Self {
            url: yaml::parse(&kubeconfig).unwrap()["clusters"][0]["cluster"]["server"].str().to_owned(),
            _running: running,
        }
    }

    fn request(&self, method: &str, path: &str) -> Value {
        parsed(&curl(&format!("{}{path}", self.url), &["-X", method, "--oauth2-bearer", "of-admin"]).1)
    }

    fn apply(&self, path: &str, manifest: &str) {
        let options = [
            "-XPATCH",
            "--oauth2-bearer",
            "of-admin",
            "-Hcontent-type: application/apply-patch+yaml",
            "--data-binary",
            manifest,
        ];
        let (status, body) = curl(&format!("{}{path}?fieldManager=test&force=true", self.url), &options);
        assert!(status < 300, "{body}");
    }

    /// Returns the names of the objects of a list.
    fn names(&self, path: &str) -> Vec<String> {
        self.request("GET", path)["items"].items().iter().map(Value::full_name).collect()
    }
}

struct Daemon<'a> {
    url: String,
    running: RunningProcess<'a>,
}

fn write_tasks(cli: &Cli, fields: &str) {
    cli.write("tasks.yaml", format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Tasks\n{fields}\n"));
}

impl<'a> Daemon<'a> {
    fn start(cli: &'a Cli, fields: &str) -> Self {
        Self::start_with(cli, fields, &[])
    }

    fn start_with(cli: &'a Cli, fields: &str, flags: &[&str]) -> Self {
        write_tasks(cli, fields);
        cli.write("bugs/1-pod-left-over/report.html", "<h1>A bug</h1>");
        let address = format!("127.0.0.1:{}", free_port());
        let mut running = cli.spawn(
            [
                "serve",
                "tasks.yaml",
                "--listen",
                &address,
                "--token=env:READER",
                "--admin-token=env:ADMIN",
                "--pages=bugs",
            ]
            .iter()
            .chain(flags),
        );
        running.wait_for_stdout("the web UI is at");
        Self { url: format!("http://{address}"), running }
    }

    fn get(&self, path: &str) -> (u16, String) {
        curl(&format!("{}{path}", self.url), &["--oauth2-bearer", READER])
    }

    #[track_caller]
    fn api(&self, path: &str) -> Value {
        let (status, body) = self.get(&format!("/api/v1/{path}"));
        assert_eq!(status, 200, "{body}");
        parsed(&body)
    }

    /// Starts a run with the fields of a form, and returns it when it has ended.
    #[track_caller]
    fn run(&self, form: &str) -> Value {
        let (_, response) =
            curl(&format!("{}/runs", self.url), &["-i", "--oauth2-bearer", ADMIN, "-d", form]);
        let path = response.lines().find_map(|line| line.strip_prefix("location: /"));
        let path = path.unwrap_or_else(|| panic!("{response}"));
        poll(|| self.api(path), |run| !run["ended"].is_null())
    }

    #[track_caller]
    fn shows(&self, path: &str, words: &str) -> String {
        poll(|| self.get(path).1, |text| text.contains(words))
    }
}
