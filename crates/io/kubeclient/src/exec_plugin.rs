//! Credential plugins: programs that a kubeconfig names under `exec` and that print a token or a certificate.
//!
//! The protocol is that of client-go's `plugin/pkg/client/auth/exec`. Arguments, environment and output of a plugin may
//! hold secrets, so no text made here has any of them.

use crate::tls::Pair;
use host::process::Child;
use object::{Time, Value, json, value, yaml};
use std::io::{ErrorKind, IsTerminal, Read};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The versions of the protocol that are spoken, as in client-go.
const API_VERSIONS: [&str; 2] = ["client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1"];

/// How long a plugin may take that nobody can answer.
const TIMEOUT: Duration = Duration::from_mins(5);

/// No credential is longer.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// A program that gives credentials.
#[derive(Clone)]
pub(super) struct Plugin {
    pub command: String,
    pub arguments: Vec<String>,
    pub environment: Vec<(String, String)>,
    pub api_version: String,
    /// `Never`, `IfAvailable` or `Always`.
    pub interactive_mode: String,
    pub install_hint: String,
    /// What it is told of the cluster, if it wants to know.
    pub cluster: Option<Value>,
}

/// What a plugin gave.
pub(super) struct Credential {
    pub token: redact::Secret,
    pub pair: Option<Pair>,
    pub until: Option<Time>,
}

impl Plugin {
    /// Refuses what no version of the protocol allows.
    pub(super) fn check(&self) -> Result<(), String> {
        let version = self.api_version.as_str();
        if self.command.is_empty() {
            return Err("exec.command is missing".to_owned());
        }
        if !API_VERSIONS.contains(&version) {
            let known = API_VERSIONS.join(" or ");
            return Err(format!(
                "exec.apiVersion is {version:?} and must be {known}: a newer plugin writes it so"
            ));
        }
        if !["Never", "IfAvailable", "Always"].contains(&self.interactive_mode.as_str()) {
            return Err("exec.interactiveMode must be Never, IfAvailable or Always".to_owned());
        }
        Ok(())
    }

    /// Runs the plugin.
    pub(super) async fn run(&self) -> Result<Credential, String> {
        let name = &self.command;
        let has_terminal = std::io::stdin().is_terminal();
        if self.interactive_mode == "Always" && !has_terminal {
            return Err(format!(
                "the credential plugin {name} wants to ask something, and there is no terminal"
            ));
        }
        let is_interactive = has_terminal && self.interactive_mode != "Never";
        let plugin = self.clone();
        // Other requests go on meanwhile, however long somebody thinks about a password.
        let output = tokio::task::spawn_blocking(move || plugin.output(is_interactive)).await;
        let output = output.map_err(|error| format!("the credential plugin {name}: {error}"))??;
        self.read(&output).map_err(|what| format!("the credential plugin {name} {what}"))
    }

    fn output(&self, is_interactive: bool) -> Result<Vec<u8>, String> {
        let name = &self.command;
        let mut spec = value!({"interactive": is_interactive});
        if let Some(cluster) = &self.cluster {
            spec.set(&["cluster"], cluster.clone());
        }
        let info = value!({"kind": "ExecCredential", "apiVersion": self.api_version.as_str(), "spec": spec});
        // What it says to a person who sits there is theirs; in a log it may be a secret.
        let stderr = if std::io::stderr().is_terminal() { Stdio::inherit() } else { Stdio::null() };
        let mut command = Command::new(name);
        command
            .args(&self.arguments)
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .env("KUBERNETES_EXEC_INFO", json::to_string(&info))
            .stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() })
            .stdout(Stdio::piped())
            .stderr(stderr);
        let mut child = Child::spawn_interactive(&mut command).map_err(|error| self.not_started(&error))?;
        let stdout = child.take_stdout();
        let reader = std::thread::spawn(move || {
            let mut output = Vec::new();
            // Output that is cut off is no credential, and is reported as such.
            stdout.map(|stdout| stdout.take(OUTPUT_BYTES_MAX).read_to_end(&mut output));
            output
        });
        let how = match child
            .wait(if is_interactive { Duration::MAX } else { TIMEOUT })
            .map(|status| status.code())
        {
            Ok(Some(0)) => return Ok(reader.join().unwrap_or_default()),
            Ok(Some(code)) => format!("failed with exit code {code}"),
            Ok(None) => "was ended by a signal".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(format!(
            "the credential plugin {name} {how}: what it says is shown by kubectl, and here on a terminal"
        ))
    }

    fn not_started(&self, error: &std::io::Error) -> String {
        let name = &self.command;
        match error.kind() {
            ErrorKind::NotFound => {
                let hint = self.install_hint.trim().to_owned();
                let hint =
                    if hint.is_empty() { "install it, or add its folder to PATH".to_owned() } else { hint };
                format!("the credential plugin {name} is not installed: {hint}")
            }
            _ => format!("the credential plugin {name} could not be started: {error}"),
        }
    }

    fn read(&self, output: &[u8]) -> Result<Credential, String> {
        let given = json::parse(output).ok();
        let given = given.or_else(|| yaml::parse(std::str::from_utf8(output).ok()?).ok()).unwrap_or_default();
        if given["kind"] != "ExecCredential" {
            return Err("printed something else than an ExecCredential".to_owned());
        }
        if given["apiVersion"] != self.api_version.as_str() {
            return Err(format!(
                "does not answer in the version {} that the kubeconfig says",
                self.api_version
            ));
        }
        let status = &given["status"];
        let text = |field: &str| status[field].str();
        let (certificate, key) = (text("clientCertificateData"), text("clientKeyData"));
        if certificate.is_empty() != key.is_empty() {
            return Err("gave a certificate or a key, but not both".to_owned());
        }
        if text("token").is_empty() && certificate.is_empty() {
            return Err("gave neither a token nor a certificate".to_owned());
        }
        let pair = Pair { certificate: certificate.into(), key: key.into() };
        Ok(Credential {
            token: redact::Secret::new(text("token")),
            pair: Some(pair).filter(|pair| !pair.key.is_empty()),
            until: status["expirationTimestamp"].as_time(),
        })
    }
}
