//! Errors that end a command. Each becomes a problem kind, a message and hints.

use host::tls::HandshakeError;
use kubeclient::{ConnectError, OpenError};
use report::{Problem, ProblemKind};
use source::SourceError;

/// Why a command produced no report.
#[derive(Debug)]
pub(crate) struct Failure {
    pub kind: ProblemKind,
    /// What went wrong and where.
    pub message: String,
    /// Suggested fixes, one sentence each.
    pub hints: Vec<String>,
}

impl Failure {
    /// An invalid command line, or an invalid file that it names.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self { kind: ProblemKind::Usage, message: message.into(), hints: Vec::new() }
    }

    /// A bug in Seaworthy.
    pub(crate) fn internal(message: impl Into<String>) -> Self {
        Self { kind: ProblemKind::Internal, message: message.into(), hints: Vec::new() }
    }

    #[must_use]
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    /// Converts it to a problem in a report.
    pub(crate) fn problem(&self) -> Problem {
        let problem = Problem::new(self.kind, &self.message);
        if self.hints.is_empty() { problem } else { problem.hint(self.hints.join("; ")) }
    }
}

impl From<scenario::RunError> for Failure {
    fn from(error: scenario::RunError) -> Self {
        Self::usage(error.to_string())
    }
}

impl From<SourceError> for Failure {
    fn from(error: SourceError) -> Self {
        let (kind, hint) = classify(&error);
        Self { kind, message: error.to_string(), hints: hint.into_iter().collect() }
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

/// Returns whether the command line or the source is at fault, and a hint.
fn classify(error: &SourceError) -> (ProblemKind, Option<String>) {
    use ProblemKind::{CouldNotLook, Usage};
    let (kind, hint) = match error {
        SourceError::NoSuchPath { .. } | SourceError::Open(OpenError::NoSuchFile { .. }) => {
            return (Usage, None);
        }
        SourceError::Unreadable { .. } | SourceError::Open(OpenError::Credentials { .. }) => {
            return (CouldNotLook, None);
        }
        SourceError::Open(
            OpenError::NoSuchContext { known, .. } | OpenError::NoCurrentContext { known, .. },
        ) => {
            return (Usage, Some(contexts(known)));
        }
        SourceError::Open(OpenError::Proxy { context, source, .. }) => {
            return (CouldNotLook, Some(unreachable(context, Some(&**source))));
        }
        SourceError::Unreachable { context, source, .. } => {
            return (CouldNotLook, Some(unreachable(context, source.connect_error())));
        }
        SourceError::Empty { .. } => (
            CouldNotLook,
            "give a folder or file with .json, .yaml or .yml manifests, or the output of kubectl get -A -o json",
        ),
        SourceError::TooLarge { .. } => (CouldNotLook, "split it, or give one part of it"),
        SourceError::Open(OpenError::NoKubeconfig { .. }) => {
            (Usage, "name one by --kubeconfig or KUBECONFIG, or look at files by --manifests")
        }
        SourceError::Open(OpenError::Kubeconfig { .. }) => {
            (Usage, "kubectl config view shows what kubectl makes of it")
        }
        SourceError::Discovery { source, .. } if source.code() == Some(401) => {
            (CouldNotLook, "the credentials are not accepted: log in again, or choose another --context")
        }
        SourceError::Discovery { .. } => {
            (CouldNotLook, "the user needs the role system:discovery, which all users have by default")
        }
        SourceError::NoSuchNamespace { .. } => (CouldNotLook, "names of namespaces are case-sensitive"),
    };
    (kind, Some(hint.to_owned()))
}

fn contexts(known: &[String]) -> String {
    match known {
        [] => "it has no contexts at all; kubectl config get-contexts shows the same".to_owned(),
        known => format!("choose one by --context; it has {}", known.join(", ")),
    }
}

/// Returns the hint for an API server that does not respond.
fn unreachable(context: &str, error: Option<&ConnectError>) -> String {
    use ConnectError::{Dns, InvalidProxyVariable, InvalidServerName, Proxy, Refused, Tls};
    use HandshakeError::{
        Alert, Expired, InvalidCertificate, NotTls, NotYetValid, UnknownAuthority, WrongName,
    };
    let cause = match error {
        Some(error) if matches!(error.root_cause(), Tls(NotTls)) => {
            "the kubeconfig's server may have to begin with http://."
        }
        Some(Proxy { .. }) => {
            "proxy-url in the kubeconfig, HTTPS_PROXY and NO_PROXY say which proxy is used."
        }
        Some(InvalidProxyVariable { .. }) => "is the variable meant for this?",
        Some(Refused) => "nothing listens there: is the cluster up, and a VPN or tunnel it needs?",
        Some(Dns { .. }) => "its name is not known here: is it spelt right, and is a VPN it needs up?",
        Some(Tls(UnknownAuthority)) => "does the kubeconfig hold this cluster's certificate authority?",
        Some(Tls(WrongName { .. })) => "tls-server-name in the kubeconfig says which name to expect.",
        Some(InvalidServerName | Tls(Alert(_) | Expired(_) | NotYetValid(_) | InvalidCertificate(_))) => {
            "is this machine's clock right, and was the certificate renewed?"
        }
        _ => "is it up, and reachable from here?",
    };
    format!("{cause} kubectl --context {} version asks the same server", redact::shell_word(context))
}
