//! Authentication: the `Authorization` header and client certificate, cached until they expire.

use crate::error::{CredentialError, CredentialProblem};
use crate::kubeconfig::{Credentials, User};
use base64ct::{Base64UrlUnpadded, Encoding};
use host::clock::now;
use host::http::basic_auth;
use host::tls::{self, ClientCertificate, Trust};
use host::url::Url;
use http::HeaderValue;
use object::{Time, json};
use rustls::ClientConfig;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;

/// How long a token from a file is cached (`NewCachedFileTokenSource` in client-go's `transport`).
const TOKEN_FILE_PERIOD: Duration = Duration::from_mins(1);

/// The credentials that are presented to the server.
#[derive(Clone)]
pub(super) struct Identity {
    pub authorization: Option<HeaderValue>,
    pub tls: Option<Arc<ClientConfig>>,
    certificate: Option<ClientCertificate>,
    expiry: Option<Time>,
}

/// Obtains and renews the credentials of a kubeconfig user.
pub(super) struct Authenticator {
    user: User,
    server: Url,
    /// `None` if neither the server nor its proxy uses TLS.
    trust: Option<Trust>,
    cached: Mutex<Option<Identity>>,
    /// False from a renewal until the server accepts a request, so that the plugin does not run for every rejection.
    may_renew: AtomicBool,
}

impl Authenticator {
    pub(super) fn new(user: User, server: &Url, trust: Option<Trust>) -> Self {
        Self {
            user,
            server: server.clone(),
            trust,
            cached: Mutex::new(None),
            may_renew: AtomicBool::new(true),
        }
    }

    /// Returns the current credentials. One request at a time renews them, while the others wait.
    pub(super) async fn identity(&self) -> Result<Identity, CredentialError> {
        let mut cached = self.cached.lock().await;
        if let Some(identity) =
            cached.as_ref().filter(|identity| identity.expiry.is_none_or(|expiry| now() < expiry))
        {
            return Ok(identity.clone());
        }
        let identity = self.obtain(cached.as_ref()).await?;
        *cached = Some(identity.clone());
        Ok(identity)
    }

    pub(super) fn note_accepted(&self) {
        self.may_renew.store(true, Ordering::Relaxed);
    }

    /// Runs the credential plugin again after a 401, unless a parallel request has just done so. Returns whether there
    /// are different credentials now.
    pub(super) async fn renew(&self, rejected: &Identity) -> bool {
        if !matches!(self.user.credentials, Credentials::Plugin(_)) || !self.server.is_secure() {
            return false;
        }
        let mut cached = self.cached.lock().await;
        let is_same = |cached: &Identity| {
            cached.authorization == rejected.authorization && cached.certificate == rejected.certificate
        };
        if cached.as_ref().is_some_and(is_same) && self.may_renew.swap(false, Ordering::Relaxed) {
            match self.obtain(cached.as_ref()).await {
                Ok(identity) => *cached = Some(identity),
                Err(_) => return false,
            }
        }
        !cached.as_ref().is_some_and(is_same)
    }

    async fn obtain(&self, previous: Option<&Identity>) -> Result<Identity, CredentialError> {
        let mut authorization = String::new();
        let mut certificate = self.user.certificate.clone();
        let mut expiry = None;
        match &self.user.credentials {
            // Like kubectl, send no credentials without TLS
            // (`DirectClientConfig.ClientConfig` in client-go).
            _ if !self.server.is_secure() => certificate = None,
            Credentials::None => {}
            Credentials::Token(token) => authorization = format!("Bearer {}", token.expose().trim()),
            Credentials::Password(name, password) => authorization = basic_auth(name, password.expose()),
            Credentials::TokenFile(path, fallback) => {
                let token = std::fs::read_to_string(path).map(|token| token.trim().to_owned());
                let token = match token {
                    Ok(token) if !token.is_empty() => redact::Secret::new(&token),
                    _ if !fallback.expose().is_empty() => fallback.clone(),
                    Ok(_) => return Err(CredentialError::EmptyTokenFile { path: path.clone() }),
                    Err(error) => {
                        return Err(CredentialError::UnreadableTokenFile {
                            path: path.clone(),
                            source: Arc::new(error),
                        });
                    }
                };
                authorization = format!("Bearer {}", token.expose());
                expiry = Some(now() + TOKEN_FILE_PERIOD);
            }
            Credentials::Plugin(plugin) => {
                let output = plugin.run().await?;
                if !output.token.expose().is_empty() {
                    authorization = format!("Bearer {}", output.token.expose());
                }
                certificate = output.certificate;
                expiry = output.expiry;
            }
        }

        // A login in the server's URL applies only if there are no other credentials.
        if let Some((name, password)) = self.server.login.as_ref().filter(|_| authorization.is_empty()) {
            authorization = basic_auth(name, password);
        }
        let authorization = Some(authorization).filter(|text| !text.is_empty()).map(|text| {
            let header = HeaderValue::from_str(&text).map(|mut header| {
                header.set_sensitive(true);
                header
            });
            header.map_err(|_| CredentialError::InvalidToken)
        });

        let tls = match (previous, &self.trust) {
            (_, None) => None,
            (Some(previous), _) if previous.certificate == certificate => previous.tls.clone(),
            (_, Some(trust)) => Some(tls::client(trust, certificate.as_ref())?),
        };

        Ok(Identity { authorization: authorization.transpose()?, tls, certificate, expiry })
    }

    /// Returns a known reason why the server may reject the credentials.
    pub(super) async fn problem(&self) -> Option<CredentialProblem> {
        if !self.server.is_secure() {
            let is_anonymous =
                matches!(self.user.credentials, Credentials::None) && self.user.certificate.is_none();
            return (!is_anonymous).then_some(CredentialProblem::PlainHttp);
        }
        let cached = self.cached.lock().await;
        let identity = cached.as_ref()?;
        let bearer =
            identity.authorization.as_ref().and_then(|header| header.to_str().ok()?.strip_prefix("Bearer "));
        let certificate_expiry =
            identity.certificate.as_ref().and_then(|client| tls::valid_until(&client.certificate));
        let is_past = |expiry: &Time| *expiry < now();
        let certificate = certificate_expiry.filter(is_past).map(CredentialProblem::CertificateExpired);
        certificate
            .or_else(|| bearer.and_then(token_expiry).filter(is_past).map(CredentialProblem::TokenExpired))
    }
}

/// Returns the `exp` claim if the token is a JSON Web Token.
fn token_expiry(token: &str) -> Option<Time> {
    let claims = Base64UrlUnpadded::decode_vec(token.split('.').nth(1)?.trim_end_matches('=')).ok()?;
    json::parse(&claims).ok()?["exp"].as_i64().map(Time::from_unix_seconds)
}
