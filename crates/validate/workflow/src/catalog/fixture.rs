//! Clusters on which an entry must show that it sees what is wrong, and only that.

use super::{Folder, roles};
use ::workflow::{Library, Manifest};
use explore::ScenarioBuilder;
use host::process::Child;
use object::{Value, value, yaml};
use scenario::ScenarioBuilder;
use schema::KubernetesVersion;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// How long a simulated cluster may take to start, and an entry to run.
const START_MAX: Duration = Duration::from_secs(60);
const RUN_MAX: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(20);

/// One cluster, and what an entry must make of it.
#[derive(Clone, Debug)]
pub(super) struct Fixture {
    pub name: String,
    spec: Value,
    /// Objects that all clusters of the entry have.
    common: Value,
}

impl Fixture {
    /// Reads the fixtures of an entry.
    ///
    /// # Errors
    /// When a field is not known, or one of the three that each entry needs is missing.
    pub(super) fn read_all(file: &str, text: &str) -> Result<Vec<Self>, String> {
        const FIELDS: [&str; 11] = [
            "name",
            "config",
            "after",
            "cluster",
            "objects",
            "operator",
            "without",
            "answers",
            "finds",
            "privileged",
            "speed",
        ];
        let whole = yaml::parse(text).map_err(|error| format!("{file}: {error}"))?;
        let mut fixtures = Vec::new();
        for spec in whole["fixtures"].items() {
            let other = spec.entries().find(|(name, _)| !FIELDS.contains(&name.as_str()));
            if let Some((name, _)) = other {
                return Err(format!(
                    "{file}: fixtures have no field {:?}, only {}",
                    name.as_str(),
                    FIELDS.join(", ")
                ));
            }
            fixtures.push(Self {
                name: spec["name"].str().to_owned(),
                spec: spec.clone(),
                common: whole["objects"].clone(),
            });
        }
        for wanted in ["healthy", "broken", "lookalike"] {
            if !fixtures.iter().any(|fixture| fixture.name.starts_with(wanted)) {
                return Err(format!("{file}: a cluster that is {wanted} is missing"));
            }
        }
        Ok(fixtures)
    }

    /// Runs an entry on the cluster, with no more rights than its roles give.
    ///
    /// # Errors
    /// With what it should have made of it, and what it said.
    pub(super) fn prove(&self, library: &Library, workflow: &Manifest, directory: &Folder) -> Result<(), String> {
        let mut config: Vec<(String, String)> = self.spec["config"]
            .entries()
            .map(|(name, value)| (name.as_str().to_owned(), ::workflow::expression::text(value)))
            .collect();
        let server =
            (!self.spec["answers"].is_null()).then(|| Answers::start(&self.spec["answers"])).transpose()?;
        if let Some(server) = &server {
            config.push(("address".to_owned(), server.address.clone()));
        }
        let given: Vec<(String, Value)> =
            config.iter().map(|(name, value)| (name.clone(), Value::from(value))).collect();
        let roles = roles::of(library, workflow, &given)?;
        let cluster = self.start(directory, &roles)?;
        let admin = std::fs::read_to_string(directory.join("admin.yaml")).map_err(|error| error.to_string())?;
        let least = directory.write("least.yaml", &admin.replace("token-of-admin", "token-of-entry"))?;
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let operator = if self.spec["operator"].is_null() {
            None
        } else {
            let steps = value!({"apiVersion": "seaworthy.dev/v1alpha1", "kind": "Steps", "steps": self.spec["operator"].clone()});
            let file = directory.write("operator.yaml", &yaml::to_string(&steps))?;
            let mut play = Command::new(&program);
            play.args(["--quiet", "steps"]).arg(file).arg("--kubeconfig").arg(directory.join("admin.yaml"));
            Some(Running::start(&mut play, &directory.join("operator.log"))?)
        };
        let mut run = Command::new(&program);
        run.args(["workflow", "run"]).arg(directory.write("entry.yaml", &yaml::to_string(&workflow.value))?);
        run.arg("--kubeconfig").arg(least).arg("--artifacts").arg(directory.join("artifacts"));
        for (name, value) in &config {
            run.arg("--config").arg(format!("{name}={value}"));
        }
        let code = Running::start(&mut run, &directory.join("run.log"))?.wait(RUN_MAX)?;
        let said = std::fs::read_to_string(directory.join("run.log")).unwrap_or_default();
        let played = operator.map(|operator| {
            drop(operator);
            std::fs::read_to_string(directory.join("operator.log")).unwrap_or_default()
        });
        drop((cluster, server));
        let whole = || {
            let played = played
                .as_deref()
                .filter(|text| !text.trim().is_empty())
                .map(|text| format!("\nthe operator:\n{text}"));
            format!("\n{said}{}", played.unwrap_or_default())
        };
        match (self.spec["finds"].as_str(), code) {
            (None, 0) => Ok(()),
            (None, code) => Err(format!("it should pass, and ends with exit code {code}:{}", whole())),
            (Some(finds), 1) if said.contains(finds) => Ok(()),
            (Some(finds), code) => {
                Err(format!("it should find {finds}, and ends with exit code {code}:{}", whole()))
            }
        }
    }

    fn start(&self, directory: &Folder, roles: &[Value]) -> Result<Running, String> {
        let mut objects: Vec<Value> =
            self.common.items().iter().chain(self.spec["objects"].items()).cloned().collect();
        for role in roles {
            let entry = value!({"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": "entry"});
            let binding = roles::binding(role, "entry", entry);
            objects.extend([role.clone(), binding]);
        }
        let text: String = objects.iter().map(|object| format!("---\n{}", yaml::to_string(object))).collect();
        let tokens = "token-of-admin,admin,1,\"system:masters\"\ntoken-of-entry,entry,2\n";
        let mut up = Command::new(std::env::current_exe().map_err(|error| error.to_string())?);
        up.args(["up", "--listen", "127.0.0.1:0", "--kubeconfig"]).arg(directory.join("admin.yaml"));
        up.arg("--manifests").arg(directory.write("objects.yaml", &text)?);
        up.arg("--token-auth-file").arg(directory.write("tokens.csv", tokens)?);
        up.args(["--after", self.spec["after"].as_str().unwrap_or("20m")]);
        if let Some(speed) = self.spec["speed"].as_str() {
            up.args(["--speed", speed]);
        }
        if let Some(without) = self.spec["without"].as_str() {
            up.args(["--without", without]);
        }
        if self.spec["privileged"].bool() {
            up.arg("--allow-privileged");
        }
        if self.spec["cluster"].is_null() {
            // The Nodes of a fixture do not set its version, as those of a dump would.
            up.args(["--kubernetes-version", "1.36"]);
        } else {
            let scenario =
                ScenarioBuilder::new("fixture", "A fixture").version(KubernetesVersion::V1_36).nodes(3);
            let scenario = self.spec["cluster"]
                .entries()
                .fold(scenario, |scenario, (name, section)| scenario.section(name.as_str(), section.clone()));
            up.arg("--scenario").arg(directory.write("scenario.yaml", &scenario.to_text())?);
        }
        let mut running = Running::start(&mut up, &directory.join("up.log"))?;
        let started = Instant::now();
        while !directory.join("admin.yaml").exists() {
            let has_ended = running.child.try_wait().map_err(|error| error.to_string())?.is_some();
            if has_ended || started.elapsed() > START_MAX {
                let said = std::fs::read_to_string(directory.join("up.log")).unwrap_or_default();
                return Err(format!("its cluster does not start: {}", said.trim()));
            }
            std::thread::sleep(POLL);
        }
        Ok(running)
    }
}

/// A program that ends with this.
struct Running {
    child: Child,
}

impl Running {
    fn start(command: &mut Command, log: &Path) -> Result<Self, String> {
        let refuse = |error: std::io::Error| format!("{}: {error}", log.display());
        let file = std::fs::File::create(log).map_err(refuse)?;
        let other = file.try_clone().map_err(refuse)?;
        let child = Child::spawn(command.stdin(Stdio::null()).stdout(file).stderr(other)).map_err(refuse)?;
        Ok(Self { child })
    }

    fn wait(mut self, limit: Duration) -> Result<i32, String> {
        Ok(self.child.wait(limit).map_err(|error| format!("it {error}"))?.code().unwrap_or(-1))
    }
}

/// A server behind the routes of a cluster: it answers with these codes, one after the other, and with the last for ever.
struct Answers {
    address: String,
}

impl Answers {
    fn start(codes: &Value) -> Result<Self, String> {
        let codes: Vec<i64> = codes.items().iter().filter_map(Value::as_i64).collect();
        let listener = TcpListener::bind("127.0.0.1:0").map_err(|error| error.to_string())?;
        let address = listener.local_addr().map_err(|error| error.to_string())?.to_string();
        std::thread::spawn(move || {
            for (at, stream) in listener.incoming().enumerate() {
                let Ok(mut stream) = stream else { return };
                let code = codes.get(at).or(codes.last()).copied().unwrap_or(200);
                // One that goes away early is not waited for.
                drop(stream.set_read_timeout(Some(Duration::from_secs(2))));
                drop(stream.read(&mut [0; 4096]));
                drop(write!(stream, "HTTP/1.1 {code} X\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"));
            }
        });
        Ok(Self { address })
    }
}
