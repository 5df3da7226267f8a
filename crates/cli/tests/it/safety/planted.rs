//! Credentials under meaningless names, in every free-form string of the demo cluster, its logs and a change.

use super::{cli, files_below, formats, get, run};
use object::{ObjectExt, Value, json, value};
use regex::Regex;
use std::collections::BTreeSet;
use testkit::{Cli, HttpReply, HttpServer, free_port, poll};

const SEED: u64 = 7;
/// A part of a credential with this length counts as a leak, so truncating or wrapping one does not pass.
const PIECE_BYTES: usize = 10;
const TOKEN: &str = "the-token-of-the-reader";
/// The web UI has a page for each finding, and they are all alike.
const PAGES_MAX: usize = 400;

/// Rules that print free-form fields without any care, as a new feature might.
const RULES: &str = "\
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
rules:
  - {code: PRINTS_SPEC, kinds: [feeds.example.com], require: false, message: '{{ object.spec.alpha }}', remedy: ask}
  - {code: PRINTS_DATA, kinds: [ConfigMap], require: false, message: '{{ object.data.alpha }}', remedy: \"{{ object.annotation('alpha') }}\"}
";

const CRD: &str = "\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: feeds.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Feed, plural: feeds}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
";

/// Generates credentials, and recognizes them again.
struct Credentials {
    state: u64,
    pieces: BTreeSet<Vec<u8>>,
}

impl Credentials {
    /// Draws the characters of a credential from each alphabet in turn.
    fn draw(&mut self, alphabets: &[&str], length: usize) -> String {
        let mut credential = String::new();
        for alphabet in alphabets.iter().cycle().take(length) {
            self.state = object::fnv::digest(&self.state.to_le_bytes());
            credential.push(alphabet.as_bytes()[(self.state >> 32) as usize % alphabet.len()].into());
        }

        self.pieces.extend(credential.as_bytes().windows(PIECE_BYTES).map(<[u8]>::to_vec));
        credential
    }

    /// Returns a key that can be recognized in free text.
    fn key(&mut self) -> String {
        self.draw(&["ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"], 32)
    }

    /// Returns a key, or a password that looks like a word, which only its place can give away.
    fn any(&mut self) -> String {
        if (self.state >> 40).is_multiple_of(2) { self.key() } else { self.draw(&["bcdlmnprst", "aeio"], 16) }
    }

    /// Returns an object with new credentials in its free-form fields and its messages.
    fn plant(&mut self, object: &Value) -> Value {
        let mut planted = self.plant_below("", object);

        match object.kind() {
            "ConfigMap" => {
                planted.set(&["data", "alpha"], self.any());
                planted.set(&["data", "beta.conf"], format!("level 3\ngamma {}\n", self.any()));
            }
            "Feed" => planted.set(&["spec"], value!({"alpha": self.any(), "beta": [{"gamma": self.any()}]})),
            _ => {}
        }
        planted
    }

    fn plant_below(&mut self, name: &str, value: &Value) -> Value {
        let mut planted: Value = match value {
            Value::Str(text) if name == "message" => return format!("{text} {}", self.key()).into(),
            Value::List(items) => return items.iter().map(|item| self.plant_below(name, item)).collect(),
            Value::Map(fields) => fields
                .iter()
                .map(|(key, field)| (key.clone(), self.plant_below(key.as_str(), field)))
                .collect(),
            other => return other.clone(),
        };

        match name {
            "metadata" => planted.set(&["annotations", "alpha"], self.any()),
            "terminated" => planted.set(&["message"], format!("error: gave up on {}", self.key())),
            "httpGet" => planted.set(&["httpHeaders"], value!([{"name": "Alpha", "value": self.any()}])),
            "containers" | "initContainers" => {
                let url = format!("https://{}@feed.example.com/{}", self.any(), self.any());
                planted.set(
                    &["env"],
                    value!([{"name": "ALPHA", "value": self.any()}, {"name": "BETA", "value": url}]),
                );
                planted.set(&["command"], value!(["sh", "-c", format!("serve {}", self.any())]));
                planted.set(&["args"], value!([format!("--gamma={}", self.any()), "-d", self.any()]));
            }
            _ => {}
        }
        planted
    }

    fn find(&self, output: &[u8]) -> Option<usize> {
        output.windows(PIECE_BYTES).position(|piece| self.pieces.contains(piece))
    }

    #[track_caller]
    fn assert_absent(&self, what: &str, output: impl AsRef<[u8]>) {
        let output = output.as_ref();
        if let Some(at) = self.find(output) {
            let context = &output[at.saturating_sub(200)..output.len().min(at + 100)];
            panic!("{what} has a credential: {}", String::from_utf8_lossy(context));
        }
    }
}

/// Writes `cluster.txt`, a dump with logs, and `change.json`, whose objects have other credentials.
fn write_input(cli: &Cli) -> Credentials {
    let view = trial::run_demo(SEED, &BTreeSet::new()).unwrap().view;
    let mut objects: Vec<Value> =
        view.resources().flat_map(|resource| view.list(resource)).cloned().collect();

    // The demo has no custom resource. A changed Job is rejected with its whole template in the message.
    let metadata = value!({"name": "feed", "namespace": "default"});
    let pod = value!({"restartPolicy": "Never", "containers": [{"name": "app", "image": "feed:1"}]});
    objects.extend([
        object::yaml::parse(CRD).unwrap(),
        value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": &metadata}),
        value!({"apiVersion": "example.com/v1", "kind": "Feed", "metadata": &metadata}),
        value!({"apiVersion": "batch/v1", "kind": "Job", "metadata": &metadata, "spec": {"template": {"spec": pod}}}),
    ]);

    let mut credentials = Credentials { state: SEED, pieces: BTreeSet::new() };
    let mut cluster = Vec::new();
    let mut change = Vec::new();
    let mut logs = String::new();

    for object in &objects {
        let mut planted = credentials.plant(object);

        if object.kind() == "Pod" {
            let mut container = planted["spec"]["containers"][0].clone();
            container.push(&["env"], value!({"name": "ALPHA", "value": credentials.any()}));
            planted.set(&["spec", "containers"], value!([container]));

            let of = format!("logs for container app of pod {}", object.full_name());
            logs += &format!(
                "==== START {of} ====\nERROR upstream refused {}\n==== END {of} ====\n",
                credentials.key()
            );
        }
        cluster.push(planted);

        if object.name() == "feed" || ["Deployment", "Service"].contains(&object.kind()) {
            let metadata = value!({"name": object.name(), "namespace": object.namespace()});
            let mut manifest = object.clone().with(&["metadata"], metadata);
            manifest.remove(&["status"]);
            change.push(credentials.plant(&manifest));
        }
    }

    let list =
        |items: Vec<Value>| json::to_string(&value!({"apiVersion": "v1", "kind": "List", "items": items}));
    cli.write("cluster.txt", format!("{}\n{logs}", list(cluster)));
    cli.write("change.json", list(change));
    cli.write("rules.yaml", RULES);
    cli.write("out/.keep", "");
    credentials
}

fn cli_with_receiver() -> (Cli, HttpServer) {
    let receiver = HttpServer::start(|_| HttpReply::json(200, "{}"));
    (cli().with_env("RECEIVER", &receiver.url()).with_env("READER", TOKEN), receiver)
}

#[track_caller]
fn assert_nothing_left(credentials: &Credentials, cli: &Cli, receiver: &HttpServer) {
    assert!(!receiver.requests().is_empty());
    for request in receiver.requests() {
        credentials.assert_absent("a notification", request.body);
    }
    for path in files_below(&cli.directory().join("out")) {
        credentials.assert_absent(&path.display().to_string(), std::fs::read(&path).unwrap());
    }
}

const SEND: &str =
    "--slack env:RECEIVER --webhook env:RECEIVER --notify-logs --save-baseline out/baseline.json";

#[test]
#[ignore = "slow"]
fn check_and_drift_show_no_credential_in_any_format() {
    let (cli, receiver) = cli_with_receiver();
    let credentials = write_input(&cli);
    let check = format!("check -v -f cluster.txt --logs --rules rules.yaml {SEND} --push {}", receiver.url());

    // The expected texts show that the commands do report the planted fields.
    for (line, expected) in [
        (
            &*check,
            &["upstream refused *****", "gave up on *****", "command[2]", "PRINTS_SPEC", "PRINTS_DATA"][..],
        ),
        ("drift -v change.json -f cluster.txt", &["/data/alpha", "/spec/beta", "--gamma=*****"]),
    ] {
        for format in formats(&cli) {
            let ran = run(&cli, &format!("{line} --format {format}"));
            credentials.assert_absent(&format!("{line} as {format}"), ran.transcript());

            for text in expected.iter().filter(|_| format == "json") {
                assert!(ran.exits(1).contains(text), "{text}: {}", ran.stdout);
            }
        }

        let shown = run(&cli, &format!("{line} --show-values"));
        assert!(credentials.find(shown.exits(1).as_bytes()).is_some(), "{}", shown.stdout);
    }
    assert_nothing_left(&credentials, &cli, &receiver);
}

#[test]
#[ignore = "slow"]
fn trial_shows_no_credential_in_any_format() {
    let (cli, receiver) = cli_with_receiver();
    let credentials = write_input(&cli);

    // A trial is slow, so one run writes every format that a file name can select.
    let mut files = String::new();
    let mut printed = Vec::new();
    for format in formats(&cli) {
        match format.as_str() {
            "json" | "yaml" | "html" | "sarif" => files += &format!(" -o out/report.{format}"),
            "text" => files += " -o out/report.txt",
            "junit" => files += " -o out/report.xml",
            "markdown" => files += " -o out/report.md",
            "prometheus" => files += " -o out/report.prom",
            _ => printed.push(format),
        }
    }

    for format in printed {
        let ran = run(&cli, &format!("trial -v -f cluster.txt --with change.json {SEND}{files} -o {format}"));
        ran.exits(1);
        credentials.assert_absent(&format, ran.transcript());
    }
    assert!(cli.read("out/report.json").contains("field is immutable"));

    let ran = run(&cli, "trial -f cluster.txt --fixes out/fixes -o out/fixed --runbook out/runbook.md");
    ran.exits(1);
    credentials.assert_absent("the summary", ran.transcript());
    assert_nothing_left(&credentials, &cli, &receiver);
}

#[test]
#[ignore = "slow"]
fn serve_shows_no_credential_even_if_a_task_asks_for_values() {
    let (cli, receiver) = cli_with_receiver();
    let credentials = write_input(&cli);
    cli.write(
        "tasks.yaml",
        "apiVersion: seaworthy.dev/v1alpha1\nkind: Tasks\n\
         notifications: [{slack: 'env:RECEIVER'}, {webhook: 'env:RECEIVER'}]\ntasks:\n\
         - {name: health, run: [check, -f, cluster.txt, --logs, --rules, rules.yaml, --show-values], schedule: '@every 1h'}\n\
         - {name: drift, run: [drift, change.json, -f, cluster.txt, --show-values], schedule: '@every 1h'}\n",
    );

    let address = format!("127.0.0.1:{}", free_port());
    let server =
        cli.spawn(["serve", "tasks.yaml", "--listen", &address, "--token=env:READER", "--state=out/state"]);
    for task in ["task health", "task drift"] {
        poll(|| receiver.requests().iter().any(|request| request.body.contains(task)), |is_sent| *is_sent);
    }

    let link = Regex::new(r##"href="(/[^"#?]*)"##).unwrap();
    let mut pages = vec!["/".to_owned(), "/metrics".to_owned()];
    pages.extend(["status", "tasks", "runs", "incidents", "findings"].map(|list| format!("/api/v1/{list}")));

    for at in 0..PAGES_MAX {
        let Some(path) = pages.get(at) else { break };
        let page = get(&address, path, TOKEN);
        credentials.assert_absent(path, &page);

        for found in link.captures_iter(&page) {
            if !pages.iter().any(|known| *known == found[1]) {
                pages.push(found[1].to_owned());
            }
        }
    }
    assert!(pages.iter().any(|path| path.ends_with("/report.html")), "{pages:?}");

    credentials.assert_absent("the log", server.terminate().transcript());
    assert_nothing_left(&credentials, &cli, &receiver);
}
