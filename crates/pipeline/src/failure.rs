//! Errors that end a command. Each becomes a problem kind, a message and hints.

use host::tls::HandshakeError;
use kubeclient::{ConnectError, OpenError};
use report::{Draft, Problem, ProblemKind, Report, Source};
use source::SourceError;

/// Why a command produced no report.
#[derive(Debug)]
pub struct Failure {
    pub kind: ProblemKind,
    /// What went wrong and where.
    pub message: String,
    /// Suggested fixes, one sentence each.
    pub hints: Vec<String>,
}

impl Failure {
    /// An invalid command line, or an invalid file that it names.
    pub fn usage(message: impl Into<String>) -> Self {
        Self { kind: ProblemKind::Usage, message: message.into(), hints: Vec::new() }
    }

    /// Something that could not be read or checked: exit code 3.
    pub fn unchecked(message: impl Into<String>) -> Self {
        Self { kind: ProblemKind::CouldNotLook, message: message.into(), hints: Vec::new() }
    }

    /// A bug in Seaworthy.
    pub fn internal(message: impl Into<String>) -> Self {
        Self { kind: ProblemKind::Internal, message: message.into(), hints: Vec::new() }
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    #[must_use]
    pub fn with_hints(mut self, hints: impl IntoIterator<Item = String>) -> Self {
        self.hints.extend(hints);
        self
    }

    /// Returns the report of a command that ended with this failure.
    pub fn report(&self, command: &str) -> Report {
        let mut draft = Draft::new(command, Source::default());
        draft.problems.push(self.problem());
        draft.conclude()
    }

    /// Converts it to a problem in a report.
    pub fn problem(&self) -> Problem {
        let problem = Problem::new(self.kind, &self.message);
        if self.hints.is_empty() { problem } else { problem.hint(self.hints.join("; ")) }
    }
}

impl From<scenario::RunError> for Failure {
    fn from(error: scenario::RunError) -> Self {
        match error {
            scenario::RunError::TimedOut { .. } => Self::unchecked(error.to_string()),
            _ => Self::usage(error.to_string()),
        }
    }
}

impl From<SourceError> for Failure {
    fn from(error: SourceError) -> Self {
        let (kind, hints) = classify(&error);
        Self { kind, message: error.to_string(), hints }
    }
}

impl From<host::secret::SecretError> for Failure {
    fn from(error: host::secret::SecretError) -> Self {
        Self::usage(error.to_string())
    }
}

impl From<OpenError> for Failure {
    fn from(error: OpenError) -> Self {
        SourceError::Open(error).into()
    }
}

/// Returns whether the command line or the source is at fault, and hints.
fn classify(error: &SourceError) -> (ProblemKind, Vec<String>) {
    use ProblemKind::{CouldNotLook, Usage};
    let (kind, hint) = match error {
        SourceError::NoSuchPath { .. } | SourceError::Open(OpenError::NoSuchFile { .. }) => {
            return (Usage, Vec::new());
        }
        // The caller suggests a namespace, because it can list the existing ones.
        SourceError::Unreadable { .. }
        | SourceError::NoSuchNamespace { .. }
        | SourceError::Open(OpenError::Credentials { .. }) => return (CouldNotLook, Vec::new()),
        SourceError::Open(OpenError::NoSuchContext { known, context, .. }) => {
            let near = did_you_mean(context, known.iter().map(String::as_str));
            return (Usage, near.into_iter().chain([contexts(known)]).collect());
        }
        SourceError::Open(OpenError::NoCurrentContext { known, .. }) => {
            return (Usage, vec![contexts(known)]);
        }
        SourceError::Open(OpenError::Proxy { context, source, .. }) => {
            return (CouldNotLook, unreachable(context, Some(&**source)));
        }
        SourceError::Unreachable { context, source, .. } => {
            return (CouldNotLook, unreachable(context, source.connect_error()));
        }
        SourceError::SeveralEnvironments { known, .. } | SourceError::NoSuchEnvironment { known, .. } => {
            return (
                Usage,
                vec![format!("select one with --environment: {}", report::abbreviate(known, 30))],
            );
        }
        SourceError::Empty { .. } => (
            CouldNotLook,
            "pass .yaml, .yml or .json manifests, or the output of a command such as `kubectl get pods -A \
             -o json`",
        ),
        SourceError::TooLarge { .. } => {
            (CouldNotLook, "split the input into smaller files, or pass only a part of the input")
        }
        SourceError::Open(OpenError::NoKubeconfig { .. }) => (
            Usage,
            "set KUBECONFIG or pass --kubeconfig FILE; to read files instead of a cluster, pass -f PATH",
        ),
        SourceError::Open(OpenError::Kubeconfig { .. }) => {
            (Usage, "run `kubectl config view` to see how kubectl reads this kubeconfig")
        }
        SourceError::Discovery { source, .. } if source.code() == Some(401) => (
            CouldNotLook,
            "the API server rejected the credentials; log in again, or select another --context",
        ),
        SourceError::Discovery { .. } => (
            CouldNotLook,
            "API discovery needs the ClusterRole system:discovery, which all authenticated users have by \
             default",
        ),
    };
    (kind, vec![hint.to_owned()])
}

/// Returns a hint with the known name that is closest to a misspelled one.
pub fn did_you_mean<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let known: Vec<&str> = known.into_iter().collect();
    document::nearest(name, &known).map(|near| format!("did you mean {near}?"))
}

fn contexts(known: &[String]) -> String {
    match known {
        [] => "the kubeconfig has no contexts; see `kubectl config get-contexts`".to_owned(),
        known => format!("pass --context with one of: {}", known.join(", ")),
    }
}

/// Returns the hints for an API server that does not respond.
fn unreachable(context: &str, error: Option<&ConnectError>) -> Vec<String> {
    use ConnectError::{Dns, InvalidProxyVariable, InvalidServerName, Proxy, Refused, Tls};
    use HandshakeError::{
        Alert, Expired, InvalidCertificate, NotTls, NotYetValid, UnknownAuthority, WrongName,
    };
    let cause = match error {
        Some(error) if matches!(error.root_cause(), Tls(NotTls)) => {
            "if the server does not use TLS, its URL in the kubeconfig must start with http://"
        }
        Some(Proxy { .. }) => {
            "check the proxy settings: proxy-url in the kubeconfig, HTTPS_PROXY and NO_PROXY"
        }
        Some(InvalidProxyVariable { .. }) => {
            "set the proxy environment variable to the URL of a proxy, or unset the variable"
        }
        Some(Refused) => "check that the cluster is running, and that any VPN or tunnel to it is connected",
        Some(Dns { .. }) => {
            "check the server's host name in the kubeconfig, and that any VPN to the server is connected"
        }
        Some(Tls(UnknownAuthority)) => {
            "check that certificate-authority or certificate-authority-data in the kubeconfig is this \
             cluster's CA"
        }
        Some(Tls(WrongName { .. })) => {
            "set tls-server-name in the kubeconfig to a name in the server's certificate"
        }
        Some(InvalidServerName | Tls(Alert(_) | Expired(_) | NotYetValid(_) | InvalidCertificate(_))) => {
            "check this machine's clock, and that the client and server certificates are valid"
        }
        _ => "check that the API server is running and reachable from this machine",
    };
    let test =
        format!("test the connection with `kubectl --context {} version`", redact::shell_word(context));
    vec![cause.to_owned(), test]
}
