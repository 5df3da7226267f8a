//! The errors of this crate. They may name a kubeconfig field, but never contain a credential.

use crate::exec_plugin::API_VERSIONS;
use host::http::{ConnectError, HttpError, StatusCode};
use host::tls::TlsConfigError;
use object::{Time, Value};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Why a request failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RequestError {
    /// The server responded with an error status.
    #[error("{}", describe_status(*.code, .message, .credential_problem.as_ref()))]
    Status {
        code: u16,
        /// The message of the `Status` object, or the redacted start of any other body.
        message: String,
        /// The body if it is JSON, normally a `Status` object.
        status: Value,
        credential_problem: Option<CredentialProblem>,
        retry_after: Option<Duration>,
    },
    /// No complete response arrived, so the server may or may not have processed the request.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// Expired credentials could not be renewed.
    #[error(transparent)]
    Credentials(#[from] CredentialError),
    /// A successful response is not JSON, so it probably comes from a proxy. `message` is the parser's.
    #[error("the response is not valid JSON: {message}")]
    NotJson { message: String },
    /// A successful response is JSON, but not what was requested.
    #[error("the response is not {expected}: {found}")]
    UnexpectedResponse { expected: String, found: String },
    #[error(
        "the server redirects to {url}; if that URL is the API server, put the URL in the field `server` of \
         the kubeconfig"
    )]
    RedirectToOtherScheme { url: String },
    #[error(transparent)]
    WebSocketHandshake(Arc<tokio_tungstenite::tungstenite::Error>),
    /// The WebSocket, or the local input or output, failed during `exec`.
    #[error("the connection was lost: {0}")]
    ExecInterrupted(#[source] Arc<dyn std::error::Error + Send + Sync>),
    #[error("the connection was closed before the command exited")]
    ExecClosed,
    /// The command of `exec` failed. `message` is its stderr, or else the kubelet's message.
    #[error("{message}")]
    CommandFailed { message: String },
}

impl From<ConnectError> for RequestError {
    fn from(error: ConnectError) -> Self {
        Self::Http(error.into())
    }
}

impl RequestError {
    /// Returns the HTTP status code if the server responded with an error status.
    pub fn code(&self) -> Option<u16> {
        match self {
            Self::Status { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Returns the `Status` object if the server responded with an error status.
    pub fn status(&self) -> Option<&Value> {
        match self {
            Self::Status { status, .. } => Some(status),
            _ => None,
        }
    }

    /// Returns the cause if the connection failed.
    pub fn connect_error(&self) -> Option<&ConnectError> {
        match self {
            Self::Http(HttpError::Connect(error)) => Some(error),
            _ => None,
        }
    }

    /// Returns whether the failure may pass by itself: no response, 429 or 5xx.
    pub fn is_transient(&self) -> bool {
        matches!(self.code(), None | Some(429 | 500..))
    }

    /// Returns whether the API server, or the way to it, is unavailable. An `exec` that fails so has not started.
    pub fn is_outage(&self) -> bool {
        use tokio_tungstenite::tungstenite::{Error, error::ProtocolError};

        match self {
            // A 500 can also come from a kubelet or an admission webhook, and those tend to last.
            Self::Status { code: 500, message, .. } => message.contains("etcd"),
            Self::Status { code, .. } => matches!(code, 429 | 502..=504),
            Self::Http(_) => true,
            Self::WebSocketHandshake(error) => {
                matches!(**error, Error::Io(_) | Error::Protocol(ProtocolError::HandshakeIncomplete))
            }
            _ => false,
        }
    }

    /// Returns whether client-go would retry: the server sent `Retry-After`, or closed the connection.
    pub fn invites_retry(&self) -> bool {
        self.retry_after().is_some()
            || matches!(self.connect_error().map(ConnectError::root_cause), Some(ConnectError::Closed))
    }

    pub(crate) fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Status { retry_after, .. } => *retry_after,
            _ => None,
        }
    }
}

fn describe_status(code: u16, message: &str, problem: Option<&CredentialProblem>) -> String {
    let name =
        StatusCode::from_u16(code).ok().and_then(|status| status.canonical_reason()).unwrap_or("refused");
    let problem = problem.map(ToString::to_string).unwrap_or_default();
    let parts: Vec<&str> =
        [message.trim(), problem.as_str()].into_iter().filter(|part| !part.is_empty()).collect();
    let colon = if parts.is_empty() { "" } else { ": " };
    format!("{} ({code}){colon}{}", name.to_lowercase(), parts.join("; "))
}

/// A known reason why the server may have rejected the credentials.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum CredentialProblem {
    #[error("credentials are not sent over plain HTTP; use an https:// server URL in the kubeconfig")]
    PlainHttp,
    #[error("the client certificate expired at {}", .0.rfc3339())]
    CertificateExpired(Time),
    #[error("the token expired at {}", .0.rfc3339())]
    TokenExpired(Time),
}

/// Why a [`Client`](crate::Client) could not be created.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// A kubeconfig that was named explicitly does not exist.
    #[error("{path}: no such file or directory")]
    NoSuchFile { path: PathBuf },
    /// There is no kubeconfig, and no service account of a pod.
    #[error("no kubeconfig: {} does not exist", path_list(.searched))]
    NoKubeconfig { searched: Vec<PathBuf> },
    #[error("kubeconfig {path}: {source}")]
    Kubeconfig { path: PathBuf, source: Box<KubeconfigError> },
    /// `paths` lists the kubeconfigs, and `known` their contexts.
    #[error("kubeconfig {paths} has no context {context}")]
    NoSuchContext { paths: String, context: String, known: Vec<String> },
    #[error("kubeconfig {paths} sets no current context")]
    NoCurrentContext { paths: String, known: Vec<String> },
    #[error("cannot get credentials for {server}: {source}")]
    Credentials { server: String, source: Box<CredentialError> },
    /// A proxy variable is invalid.
    #[error("cannot connect to the API server {server} of context {context}: {source}")]
    Proxy { server: String, context: String, source: Box<ConnectError> },
}

fn path_list(paths: &[PathBuf]) -> String {
    let paths: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
    if paths.is_empty() { "the default file".to_owned() } else { paths.join(", ") }
}

/// What is wrong with a kubeconfig file. `kind` is `cluster`, `user` or `context`.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    #[error("cannot read the file: {0}")]
    Unreadable(#[source] io::Error),
    #[error("the file is not a text file")]
    NotText,
    /// The parser's message is omitted, because it may quote a secret.
    #[error("line {line} column {column}: invalid YAML")]
    NotYaml { line: usize, column: usize },
    #[error("the file is not a kubeconfig; expected a map with clusters, users and contexts")]
    NotAMap,
    #[error("{kind} {name} is defined twice")]
    Duplicate { kind: &'static str, name: String },
    #[error("KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT do not form a valid address")]
    InvalidServiceAddress,
    #[error("the {kind} {name} {source}")]
    Entry { kind: &'static str, name: String, source: KubeconfigEntryError },
}

/// What is wrong with one cluster, user or context of a kubeconfig.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigEntryError {
    #[error("refers to {kind} {name:?}, which does not exist")]
    DanglingReference { kind: &'static str, name: String },
    #[error("has an invalid server URL; expected a URL such as https://10.0.0.1:6443")]
    InvalidServer,
    #[error("has a `proxy-url` that does not start with http://, https:// or socks5://")]
    InvalidProxyUrl,
    #[error("sets both `certificate-authority` and `insecure-skip-tls-verify`; remove one of them")]
    CaWithSkipVerify,
    #[error("has a value for `{field}` that is not a string; put the value in quotes")]
    NotAString { field: String },
    #[error("has a value for `{field}` that is not true or false")]
    NotABoolean { field: &'static str },
    #[error("has a value for `{field}` that is not a list of strings")]
    NotAStringList { field: &'static str },
    #[error("has a value for `{field}-data` that is not valid base64")]
    NotBase64 { field: &'static str },
    #[error("has a {field} file that cannot be read: {path}: {source}")]
    UnreadableFile { field: &'static str, path: PathBuf, source: io::Error },
    #[error("sets `client-certificate` but not `client-key`")]
    MissingClientKey,
    #[error("sets both a token and a password; remove one of them")]
    TokenWithPassword,
    #[error("has an invalid credential plugin: {0}")]
    Plugin(#[source] PluginConfigError),
    #[error(
        "has an `auth-provider` without an `id-token`; run any kubectl command to add the token to the \
         kubeconfig"
    )]
    MissingIdToken,
    #[error(
        "uses auth-provider {name}, which was removed in Kubernetes 1.26; use the credential plugin \
         {plugin} instead"
    )]
    RemovedProvider { name: &'static str, plugin: &'static str },
    #[error("uses the unknown auth-provider {name:?}")]
    UnknownProvider { name: String },
    #[error(
        "sets impersonation fields (`as-groups`, `as-uid` or `as-user-extra`) but no user to impersonate \
         (`as`)"
    )]
    ImpersonationWithoutUser,
}

/// What is wrong with the `exec` section of a user.
#[derive(Debug, thiserror::Error)]
pub enum PluginConfigError {
    #[error("the field `exec.command` is missing")]
    MissingCommand,
    #[error("exec.apiVersion is {version:?} but must be {}; update the credential plugin and regenerate the kubeconfig", API_VERSIONS.join(" or "))]
    UnsupportedVersion { version: String },
    #[error("the field `exec.interactiveMode` must be Never, IfAvailable or Always")]
    InvalidInteractiveMode,
}

/// Why credentials could not be obtained.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CredentialError {
    #[error("the token file {path} (`tokenFile` in the kubeconfig) is empty")]
    EmptyTokenFile { path: PathBuf },
    #[error("cannot read the token file {path} (`tokenFile` in the kubeconfig): {source}")]
    UnreadableTokenFile { path: PathBuf, source: Arc<io::Error> },
    #[error("the token contains invalid characters, such as a line break")]
    InvalidToken,
    #[error(transparent)]
    InvalidImpersonation(HttpError),
    #[error(transparent)]
    Tls(#[from] TlsConfigError),
    #[error("the credential plugin {command} {source}")]
    Plugin { command: String, source: PluginError },
    /// The thread that ran the plugin panicked or was cancelled.
    #[error("the credential plugin {command}: {source}")]
    PluginTask { command: String, source: Arc<tokio::task::JoinError> },
}

const STDERR_HINT: &str = "to see the plugin's error output, run kubectl, or run this command in a terminal";

/// Why a credential plugin returned no credential.
#[derive(Clone, Debug, thiserror::Error)]
pub enum PluginError {
    #[error("needs interactive input, but there is no terminal")]
    NoTerminal,
    /// `hint` is the kubeconfig's `installHint`.
    #[error("is not installed: {}", if .hint.is_empty() { "install it, or add its directory to PATH" } else { .hint.as_str() })]
    NotInstalled { hint: String },
    #[error("could not be started: {0}")]
    Spawn(#[source] Arc<io::Error>),
    /// `stderr` is redacted, and empty if it went to the terminal.
    #[error("failed with exit code {code}{}{stderr}", if .stderr.is_empty() { "" } else { ": " })]
    ExitCode { code: i32, stderr: String },
    #[error("was terminated by a signal; {}", STDERR_HINT)]
    Signal,
    /// Waiting for it failed or timed out.
    #[error("{source}; {}", STDERR_HINT)]
    Wait { source: Arc<io::Error> },
    #[error("did not print credentials in the expected format (an ExecCredential object)")]
    NotAnExecCredential,
    #[error("did not return its credentials with apiVersion {expected}, which the kubeconfig requires")]
    WrongVersion { expected: String },
    #[error("must return both a client certificate and its key, but returned only one of them")]
    IncompleteCertificate,
    #[error("returned neither a token nor a certificate")]
    NoCredential,
}
