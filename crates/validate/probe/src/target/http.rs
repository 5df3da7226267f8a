//! What the user chose for the HTTP requests of a target.

use super::{HostPort, Target, TlsMode};
use crate::protocols;
use bytes::Bytes;
use host::http::{ConnectError, proxy};
use host::url::Url;
use http::{HeaderMap, Method, Version};
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

#[derive(Clone, Default)]
pub(crate) struct HttpSettings {
    pub method: Method,
    /// Credentials are marked as sensitive.
    pub headers: HeaderMap,
    pub body: Bytes,
    pub expected_statuses: Option<Statuses>,
    pub redirects: Redirects,
    /// Set if the target is a route of an Ingress or HTTPRoute.
    pub route: Option<PathMatch>,
    /// Without a version, ALPN selects one, and a connection without TLS uses HTTP/1.1.
    pub version: Option<Version>,
    /// The proxy for all hosts. It takes precedence over the variables.
    pub proxy: Option<Url>,
    /// The values of `HTTPS_PROXY` and the like.
    pub proxy_variables: Vec<(&'static str, String)>,
}

/// How a route matches the path of its probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PathMatch {
    Prefix,
    Exact,
}

impl PathMatch {
    /// Returns whether a working application may reject a plain GET request with this status.
    pub(crate) fn tolerates(self, status: u16) -> bool {
        // An API often has no page at its bare prefix, but an exact path names something that should exist.
        (400..500).contains(&status) && (status != 404 || self == Self::Prefix)
    }
}

/// The redirects that a probe follows.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Redirects {
    None,
    /// Those within the URL's origin, and those to HTTPS on port 443 of the same host.
    #[default]
    OwnSite,
    All,
}

/// A set of HTTP statuses, such as `200,3xx,401-403`.
#[derive(Clone)]
pub(crate) struct Statuses {
    text: String,
    ranges: Vec<RangeInclusive<u16>>,
}

impl Statuses {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let status =
            |text: &str| text.trim().parse().ok().filter(|status: &u16| (100..1000).contains(status));
        let range = |part: &str| match part.trim().to_lowercase().strip_suffix("xx") {
            Some(class) => status(&format!("{class}00")).map(|first| first..=first + 99),
            None => {
                let (first, last) = part.split_once('-').unwrap_or((part, part));
                Some(status(first)?..=status(last)?).filter(|range| !range.is_empty())
            }
        };
        Some(Self { text: text.to_owned(), ranges: text.split(',').map(range).collect::<Option<_>>()? })
    }

    pub(crate) fn contains(&self, status: u16) -> bool {
        self.ranges.iter().any(|range| range.contains(&status))
    }
}

impl fmt::Display for Statuses {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl Target {
    /// Returns the target for a redirect or a proxy, whose `scheme` is `http` or `https`. It has no password and no headers.
    /// The client certificate and [`Self::connect_to`] apply only to the same host.
    pub(crate) fn without_credentials_at(&self, scheme: &str, address: HostPort) -> Self {
        let (_, scheme) = protocols::by_scheme(scheme).expect("the scheme is in the table");
        let mut target = Self { scheme, password: None, ..self.clone() };
        target.http.headers.clear();
        target.tls.config = Arc::default();
        if !address.host.eq_ignore_ascii_case(&self.first_host().host) {
            (target.via, target.tls.identity) = (Vec::new(), None);
            target.files.remove("sslcert");
        }
        if let Some(via) = target.via.first_mut().filter(|_| address.port != self.first_host().port) {
            via.port = address.port;
        }
        target.hosts = vec![address];
        target
    }

    /// Returns whether requests carry a password or a secret header.
    pub(crate) fn has_http_credentials(&self) -> bool {
        self.password.is_some() || self.http.headers.values().any(http::HeaderValue::is_sensitive)
    }

    /// Returns `http` or `https`.
    pub(crate) fn http_scheme(&self) -> &'static str {
        if self.tls_mode() == TlsMode::Disabled { "http" } else { "https" }
    }

    /// Returns the proxy for the first host. `NO_PROXY` may match that host, or the one of `--connect-to`.
    pub(crate) fn proxy(&self) -> Result<Option<Url>, ConnectError> {
        let HttpSettings { proxy: chosen, proxy_variables, .. } = &self.http;
        if chosen.is_some() {
            return Ok(chosen.clone());
        }
        let variable = |name: &str| {
            proxy_variables.iter().find(|(known, _)| *known == name).map(|(_, value)| value.clone())
        };
        // gRPC clients read HTTPS_PROXY even without TLS.
        let scheme = if self.protocol.is_grpc() { "https" } else { self.http_scheme() };
        let select = |address| proxy::from_environment(&server_url(scheme, address), &variable);
        Ok(select(self.first_host())?.and(select(self.dial_address(self.first_host()))?))
    }
}

pub(crate) fn server_url(scheme: &str, address: &HostPort) -> Url {
    let scheme = scheme.to_owned();
    let host = address.host.clone();
    Url { scheme, login: None, host, port: Some(address.port), path: String::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_numbers_ranges_and_classes() {
        let statuses = Statuses::parse("200, 3XX,472-473").expect("the list is valid");
        let members = [199, 200, 201, 300, 399, 400, 472, 473].map(|status| statuses.contains(status));
        assert_eq!(members, [false, true, false, true, true, false, true, true]);
        for text in ["", "ok", "20", "200,", "299-200", "200-", "xx", "20xx", "70000"] {
            assert!(Statuses::parse(text).is_none(), "{text}");
        }
    }
}
