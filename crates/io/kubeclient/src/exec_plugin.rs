//! Credential plugins: programs that a kubeconfig names under `exec` and that print a token or a certificate.
//!
//! The protocol is that of client-go's `plugin/pkg/client/auth/exec`. A plugin's arguments, environment and output may
//! contain secrets, so an error includes only its redacted stderr.

use crate::error::{CredentialError, PluginConfigError, PluginError};
use host::process::Child;
use host::tls::ClientCertificate;
use object::{Time, Value, json, value, yaml};
use std::io::{ErrorKind, IsTerminal};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

/// The supported protocol versions, as in client-go.
pub(super) const API_VERSIONS: [&str; 2] =
    ["client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1"];

/// The timeout for a plugin that is not interactive.
const TIMEOUT: Duration = Duration::from_mins(5);

/// How much of the end of stderr an error quotes.
const QUOTED_CHARACTERS_MAX: usize = 500;

/// The `exec` section of a kubeconfig user.
#[derive(Clone)]
pub(super) struct Plugin {
    pub command: String,
    pub arguments: Vec<String>,
    pub environment: Vec<(String, String)>,
    pub api_version: String,
    /// `Never`, `IfAvailable` or `Always`.
    pub interactive_mode: String,
    pub install_hint: String,
    /// The value of `spec.cluster`, if `provideClusterInfo` is set.
    pub cluster: Option<Value>,
}

/// The `status` of an `ExecCredential`.
pub(super) struct Credential {
    pub token: redact::Secret,
    pub certificate: Option<ClientCertificate>,
    pub expiry: Option<Time>,
}

impl Plugin {
    pub(super) fn validate(&self) -> Result<(), PluginConfigError> {
        if self.command.is_empty() {
            return Err(PluginConfigError::MissingCommand);
        }
        if !API_VERSIONS.contains(&self.api_version.as_str()) {
            return Err(PluginConfigError::UnsupportedVersion { version: self.api_version.clone() });
        }
        if !["Never", "IfAvailable", "Always"].contains(&self.interactive_mode.as_str()) {
            return Err(PluginConfigError::InvalidInteractiveMode);
        }
        Ok(())
    }

    pub(super) async fn run(&self) -> Result<Credential, CredentialError> {
        let failed = |source| CredentialError::Plugin { command: self.command.clone(), source };
        let has_terminal = std::io::stdin().is_terminal();
        if self.interactive_mode == "Always" && !has_terminal {
            return Err(failed(PluginError::NoTerminal));
        }
        let is_interactive = has_terminal && self.interactive_mode != "Never";
        let plugin = self.clone();
        // A password prompt must not block the runtime.
        let output = tokio::task::spawn_blocking(move || plugin.output(is_interactive)).await;
        let output = output.map_err(|error| CredentialError::PluginTask {
            command: self.command.clone(),
            source: Arc::new(error),
        })?;
        output.and_then(|output| self.parse(&output)).map_err(failed)
    }

    fn output(&self, is_interactive: bool) -> Result<Vec<u8>, PluginError> {
        let mut spec = value!({"interactive": is_interactive});
        if let Some(cluster) = &self.cluster {
            spec.set(&["cluster"], cluster.clone());
        }
        let info = value!({"kind": "ExecCredential", "apiVersion": self.api_version.as_str(), "spec": spec});

        // On a terminal, its prompts must appear at once. For a log, stderr has to be redacted first.
        let stderr = if std::io::stderr().is_terminal() { Stdio::inherit() } else { Stdio::piped() };
        let mut command = Command::new(&self.command);
        command
            .args(&self.arguments)
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .env("KUBERNETES_EXEC_INFO", json::to_string(&info))
            .stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() })
            .stdout(Stdio::piped())
            .stderr(stderr);

        let child = Child::spawn_interactive(&mut command).map_err(|error| self.spawn_error(error))?;
        let output = child.output(if is_interactive { Duration::MAX } else { TIMEOUT }, &|| false);
        let output = output.map_err(|error| PluginError::Wait { source: Arc::new(error) })?;

        match output.status.code() {
            Some(0) => Ok(output.stdout),
            Some(code) => Err(PluginError::ExitCode { code, stderr: quote(&output.stderr) }),
            None => Err(PluginError::Signal),
        }
    }

    fn spawn_error(&self, error: std::io::Error) -> PluginError {
        match error.kind() {
            ErrorKind::NotFound => PluginError::NotInstalled { hint: self.install_hint.trim().to_owned() },
            _ => PluginError::Spawn(Arc::new(error)),
        }
    }

    fn parse(&self, output: &[u8]) -> Result<Credential, PluginError> {
        let parsed = json::parse(output).ok();
        let parsed =
            parsed.or_else(|| yaml::parse(std::str::from_utf8(output).ok()?).ok()).unwrap_or_default();
        if parsed["kind"] != "ExecCredential" {
            return Err(PluginError::NotAnExecCredential);
        }
        if parsed["apiVersion"] != self.api_version.as_str() {
            return Err(PluginError::WrongVersion { expected: self.api_version.clone() });
        }
        let status = &parsed["status"];
        let text = |field: &str| status[field].str();
        let certificate = text("clientCertificateData");
        let key = text("clientKeyData");
        if certificate.is_empty() != key.is_empty() {
            return Err(PluginError::IncompleteCertificate);
        }
        if text("token").is_empty() && certificate.is_empty() {
            return Err(PluginError::NoCredential);
        }
        let pair = ClientCertificate { certificate: certificate.into(), key: key.into() };
        Ok(Credential {
            token: redact::Secret::new(text("token")),
            certificate: Some(pair).filter(|pair| !pair.key.is_empty()),
            expiry: status["expirationTimestamp"].as_time(),
        })
    }
}

/// Returns the end of a plugin's stderr as one redacted line.
fn quote(stderr: &[u8]) -> String {
    let redacted = redact::free_text(&String::from_utf8_lossy(stderr));
    let line = redacted.split_whitespace().collect::<Vec<_>>().join(" ");
    let excess = line.chars().count().saturating_sub(QUOTED_CHARACTERS_MAX);
    line.chars().skip(excess).collect()
}
