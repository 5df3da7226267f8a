//! The settings for a reverse proxy: a path prefix, and sign-in by a header.

use http::{HeaderMap, HeaderName};
use ipnet::IpNet;
use std::net::IpAddr;
use std::str::FromStr;

/// The first segments of the server's own paths. With one as the prefix, it would be unclear whether a proxy stripped it.
const ROUTES: [&str; 11] = [
    "api",
    "findings",
    "healthz",
    "login",
    "logout",
    "metrics",
    "pages",
    "rehearsals",
    "runs",
    "style.css",
    "tasks",
];
const USER_BYTES_MAX: usize = 256;

/// The reason why a setting for a reverse proxy is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    #[error("expected a path such as /seaworthy, with only letters, digits and the characters - _ . ~")]
    Prefix,
    #[error("the web UI has its own path /{0}; choose a prefix that starts differently")]
    PrefixIsRoute(String),
    #[error("expected an IP address or a CIDR range, such as 10.42.0.0/16")]
    Network,
    #[error("this range would let every client sign in as any user; name only the addresses of the proxy")]
    AllAddresses,
    #[error("expected the name of an HTTP header, such as X-Forwarded-User")]
    Header,
}

/// The path under which browsers reach the web UI: empty, or with a slash at its start and none at its end.
#[derive(Clone, Debug, Default)]
pub struct PathPrefix(pub(crate) String);

impl FromStr for PathPrefix {
    type Err = ProxyError;

    fn from_str(text: &str) -> Result<Self, ProxyError> {
        let path = text.trim_end_matches('/');
        let is_plain = |part: &str| {
            !part.trim_matches('.').is_empty()
                && part.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.~".contains(letter))
        };
        if !path.is_empty() && !path.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_plain)) {
            return Err(ProxyError::Prefix);
        }
        match path.split('/').nth(1).filter(|first| ROUTES.contains(first)) {
            Some(route) => Err(ProxyError::PrefixIsRoute(route.to_owned())),
            None => Ok(Self(path.to_owned())),
        }
    }
}

impl PathPrefix {
    /// Returns a request's path without the prefix, which the proxy may have stripped already.
    pub(super) fn strip<'a>(&self, path: &'a str) -> &'a str {
        match path.strip_prefix(&self.0) {
            Some("") => "/",
            Some(rest) if rest.starts_with('/') => rest,
            _ => path,
        }
    }
}

/// The addresses of a proxy.
#[derive(Clone, Debug)]
pub struct TrustedProxy(IpNet);

impl FromStr for TrustedProxy {
    type Err = ProxyError;

    fn from_str(text: &str) -> Result<Self, ProxyError> {
        let network = text.parse::<IpNet>().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
        let network = network.ok_or(ProxyError::Network)?;
        if network.prefix_len() == 0 { Err(ProxyError::AllAddresses) } else { Ok(Self(network)) }
    }
}

/// The header in which a proxy names the user.
#[derive(Clone, Debug)]
pub struct UserHeader(HeaderName);

impl FromStr for UserHeader {
    type Err = ProxyError;

    fn from_str(text: &str) -> Result<Self, ProxyError> {
        text.parse().map(Self).map_err(|_| ProxyError::Header)
    }
}

/// Sign-in by a reverse proxy that has authenticated the user.
#[derive(Clone, Debug)]
pub struct ProxySignIn {
    pub header: UserHeader,
    pub trusted: Vec<TrustedProxy>,
    /// The users who may start and stop runs.
    pub admins: Vec<String>,
}

impl ProxySignIn {
    /// Returns the user, if the connection comes from a trusted proxy. With two headers, one may be the client's.
    /// `X-Forwarded-For` is ignored.
    pub(super) fn user<'a>(&self, headers: &'a HeaderMap, peer: IpAddr) -> Option<&'a str> {
        let is_trusted = self.trusted.iter().any(|proxy| proxy.0.contains(&peer.to_canonical()));
        let mut values = headers.get_all(&self.header.0).iter();
        let name = std::str::from_utf8(values.next()?.as_bytes()).ok()?.trim();
        (is_trusted && values.next().is_none() && (1..=USER_BYTES_MAX).contains(&name.len())).then_some(name)
    }
}
