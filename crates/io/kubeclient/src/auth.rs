//! Who we are to a server: what each request and each connection shows, obtained once and renewed when it runs out.

use super::dial::basic;
use super::kubeconfig::{Credentials, User};
use super::url::Url;
use crate::gather::clock;
use crate::redact::decode;
use crate::tls::{self, Pair, Trust};
use http::HeaderValue;
use object::{Time, json};
use rustls::ClientConfig;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// How long a token that was read from a file counts (`NewCachedFileTokenSource` in client-go's `transport`).
const TOKEN_FILE_PERIOD: Duration = Duration::from_mins(1);

/// What a server is shown.
#[derive(Clone)]
pub(super) struct Identity {
    pub authorization: Option<HeaderValue>,
    pub tls: Option<Arc<ClientConfig>>,
    pair: Option<Pair>,
    until: Option<Time>,
}

/// The user of a kubeconfig on a server.
pub(super) struct Login {
    user: User,
    server: Url,
    /// None where no connection needs TLS.
    trust: Option<Trust>,
    held: Mutex<Option<Identity>>,
}

impl Login {
    pub(super) fn new(user: User, server: &Url, trust: Option<Trust>) -> Self {
        Self { user, server: server.clone(), trust, held: Mutex::new(None) }
    }

    /// Gives what to show now. Only one request at a time obtains it, the others wait for that.
    pub(super) async fn identity(&self) -> Result<Identity, String> {
        let mut held = self.held.lock().await;
        if let Some(identity) =
            held.as_ref().filter(|identity| identity.until.is_none_or(|until| clock() < until))
        {
            return Ok(identity.clone());
        }
        let identity = self.obtain(held.as_ref()).await?;
        *held = Some(identity.clone());
        Ok(identity)
    }

    /// Runs a plugin again whose credentials were not accepted; tells whether there are others now.
    pub(super) async fn renew(&self, refused: &Identity) -> bool {
        if !matches!(self.user.credentials, Credentials::Plugin(_)) || !self.server.is_secure() {
            return false;
        }
        let mut held = self.held.lock().await;
        let is_same =
            |held: &Identity| held.authorization == refused.authorization && held.pair == refused.pair;
        if held.as_ref().is_some_and(is_same) {
            match self.obtain(held.as_ref()).await {
                Ok(identity) => *held = Some(identity),
                Err(_) => return false,
            }
        }
        !held.as_ref().is_some_and(is_same)
    }

    async fn obtain(&self, former: Option<&Identity>) -> Result<Identity, String> {
        let (mut authorization, mut pair, mut until) = (String::new(), self.user.pair.clone(), None);
        match &self.user.credentials {
            // As kubectl, nothing that proves who we are goes over a line that others may read
            // (`DirectClientConfig.ClientConfig` in client-go).
            _ if !self.server.is_secure() => pair = None,
            Credentials::None => {}
            Credentials::Token(token) => authorization = format!("Bearer {}", token.expose().trim()),
            Credentials::Password(name, password) => authorization = basic(name, password.expose()),
            Credentials::TokenFile(path, otherwise) => {
                let token = std::fs::read_to_string(path).map(|token| token.trim().to_owned());
                let token = match token {
                    Ok(token) if !token.is_empty() => ::redact::Secret::new(&token),
                    _ if !otherwise.expose().is_empty() => otherwise.clone(),
                    Ok(_) => return Err(format!("the tokenFile {} is empty", path.display())),
                    Err(error) => return Err(format!("the tokenFile {}: {error}", path.display())),
                };
                authorization = format!("Bearer {}", token.expose());
                until = Some(clock() + TOKEN_FILE_PERIOD);
            }
            Credentials::Plugin(plugin) => {
                let given = plugin.run().await?;
                if !given.token.expose().is_empty() {
                    authorization = format!("Bearer {}", given.token.expose());
                }
                (pair, until) = (pair.or(given.pair), given.until);
            }
        }
        if let Some((name, password)) = self.server.login.as_ref().filter(|_| authorization.is_empty()) {
            authorization = basic(name, password);
        }
        let authorization = Some(authorization).filter(|text| !text.is_empty()).map(|text| {
            let header = HeaderValue::from_str(&text).map(|mut header| {
                header.set_sensitive(true);
                header
            });
            header
                .map_err(|_| "the token holds characters that no token has, such as a line break".to_owned())
        });
        let tls = match (former, &self.trust) {
            (_, None) => None,
            (Some(former), _) if former.pair == pair => former.tls.clone(),
            (_, Some(trust)) => Some(tls::client(trust, pair.as_ref())?),
        };
        Ok(Identity { authorization: authorization.transpose()?, tls, pair, until })
    }

    /// Says what is known to be amiss with our credentials, for who is refused.
    pub(super) async fn flaw(&self) -> Option<String> {
        let is_nobody = matches!(self.user.credentials, Credentials::None) && self.user.pair.is_none();
        if !self.server.is_secure() {
            let why =
                "over plain http no credentials are sent: the kubeconfig's server should begin with https://";
            return (!is_nobody).then(|| why.to_owned());
        }
        let held = self.held.lock().await;
        let identity = held.as_ref()?;
        let bearer =
            identity.authorization.as_ref().and_then(|header| header.to_str().ok()?.strip_prefix("Bearer "));
        let certificate = identity.pair.as_ref().and_then(|pair| tls::valid_until(&pair.certificate));
        let ends = [("client certificate", certificate), ("token", bearer.and_then(token_valid_until))];
        ends.into_iter().find_map(|(what, until)| {
            let until = until.filter(|until| *until < clock())?;
            Some(format!("the {what} expired at {}", until.rfc3339()))
        })
    }
}

/// Gives the time until which a token is valid, if it is a JSON Web Token that says so.
fn token_valid_until(token: &str) -> Option<Time> {
    let claims = token.split('.').nth(1)?.replace('-', "+").replace('_', "/");
    let claims = json::parse(&decode(&claims)?).ok()?;
    claims["exp"].as_i64().map(Time::from_unix_seconds)
}
