//! A parsed connection URL with its credentials and TLS settings.

use crate::error::ProbeError;
use crate::protocols::{self, ContractError, Protocol, Scheme};
use host::tls::{ClientCertificate, TlsConfigError, Trust};
use host::url::{Url, unescape};
use object::Value;
use redact::Secret;
use rustls::ClientConfig;
use std::fmt;
use std::sync::{Arc, OnceLock};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HostPort {
    /// A host name or IP address, without brackets.
    pub host: String,
    pub port: u16,
}

impl fmt::Display for HostPort {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(out, "[{host}]:{port}") } else { write!(out, "{host}:{port}") }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TlsMode {
    Disabled,
    /// TLS if the server offers it, without verification.
    Preferred,
    /// TLS without verification.
    Required,
    /// TLS with verification of the server's certificate.
    Verified,
}

/// The values of PostgreSQL's `sslmode`, MySQL's `ssl-mode`, and `tls` and `ssl` of other protocols.
pub(crate) const TLS_MODES: [(&str, TlsMode); 14] = [
    ("disable", TlsMode::Disabled),
    ("disabled", TlsMode::Disabled),
    ("false", TlsMode::Disabled),
    ("allow", TlsMode::Preferred),
    ("prefer", TlsMode::Preferred),
    ("preferred", TlsMode::Preferred),
    ("require", TlsMode::Required),
    ("required", TlsMode::Required),
    ("true", TlsMode::Verified),
    ("verify-ca", TlsMode::Verified),
    ("verify_ca", TlsMode::Verified),
    ("verify-full", TlsMode::Verified),
    ("verify_identity", TlsMode::Verified),
    ("verify-identity", TlsMode::Verified),
];

const TLS_MODE_OPTIONS: [&str; 5] = ["sslmode", "ssl-mode", "ssl_mode", "ssl", "tls"];

/// Path segments that are not secret, without the `z` of `healthz`.
const USUAL_PATH_PARTS: [&str; 9] =
    ["api", "health", "healthy", "live", "metrics", "ping", "ready", "status", "openapi.json"];

/// The expected response to a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    /// The response equals this text, ignoring surrounding whitespace.
    Text(String),
    /// The response contains this text.
    Part(String),
}

impl Expected {
    /// Parses `--expect`. A leading `~` selects a substring match.
    pub fn parse(text: &str) -> Self {
        match text.strip_prefix('~') {
            Some(part) => Self::Part(part.to_owned()),
            None => Self::Text(text.trim().to_owned()),
        }
    }

    pub(crate) fn is_met_by(&self, answer: &str) -> bool {
        match self {
            Self::Text(text) => answer.trim() == text,
            Self::Part(part) => answer.contains(part),
        }
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => write!(out, "{text:?}"),
            Self::Part(part) => write!(out, "text that contains {part:?}"),
        }
    }
}

/// A server to probe, with the query to send.
#[derive(Clone)]
pub struct Target {
    pub(crate) protocol: &'static Protocol,
    pub(crate) scheme: &'static Scheme,
    pub(crate) user: String,
    pub password: Option<Secret>,
    /// Empty if the protocol needs no host.
    pub(crate) hosts: Vec<HostPort>,
    /// Whether the URL has an explicit port.
    pub(crate) has_port: bool,
    /// The path without its leading slash, still percent-encoded.
    pub(crate) path: String,
    /// The query string, still percent-encoded.
    pub(crate) url_query: String,
    /// The query to send. Empty selects the protocol's default.
    pub query: String,
    pub expected: Option<Expected>,
    /// The OpenAPI document that clients were written against.
    pub(crate) contract: Option<Arc<Value>>,
    /// Whether the address came from `env:`, `file:` or `secret:`, so that messages must not repeat its options.
    pub(crate) is_secret: bool,
    via: Option<HostPort>,
    trust: Option<Vec<u8>>,
    skips_verification: bool,
    pair: Option<ClientCertificate>,
    tls: Arc<OnceLock<Result<Arc<ClientConfig>, TlsConfigError>>>,
}

impl Target {
    /// Parses a URL such as `postgres://app@db.shop:5432/shop`. Errors never contain a password.
    pub fn parse(text: &str) -> Result<Self, TargetError> {
        Self::parse_at(text, "")
    }

    /// Parses a URL that may omit its host, such as `postgres://app@/shop` in a Service annotation.
    pub fn parse_at(text: &str, default_host: &str) -> Result<Self, TargetError> {
        let text = text.trim();
        if let Some((protocol, rest)) = protocols::by_prefix(text) {
            return Ok(Self { protocol, ..Self::parse_at(rest, default_host)? });
        }
        // Java programs use `jdbc:postgresql://…`, and Python programs name their driver:
        // `postgresql+asyncpg://…`.
        let text = text.strip_prefix("jdbc:").unwrap_or(text);
        let (written, rest) = text.split_once(':').ok_or(TargetError::MissingProtocol)?;
        let name = written.split('+').next().unwrap_or_default().to_lowercase();
        // Each host in a list may repeat the scheme.
        let rest = &rest.replace(&format!(",{written}://"), ",");
        let (protocol, scheme) = protocols::by_scheme(&name).ok_or_else(|| {
            // In `host=db password=a:b`, the text before the colon is not a scheme and must not be shown.
            if !name.is_empty() && name.chars().all(|character| character.is_ascii_alphanumeric()) {
                TargetError::UnknownProtocol { name: name.clone() }
            } else {
                TargetError::MissingProtocol
            }
        })?;
        let rest = &escape_login(rest)?;
        let rest = rest.split('#').next().unwrap_or_default();
        let (rest, url_query) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
            None if protocol.needs_host => {
                return Err(TargetError::MissingSlashes { scheme: name });
            }
            None => ("", rest),
        };
        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let host_list = if hosts.is_empty() && protocol.needs_host { default_host } else { hosts };
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        // PostgreSQL clients also accept the password as an option.
        let option = || url_query.split('&').find_map(|pair| pair.strip_prefix("password="));
        let password = if password.is_empty() && !protocol.options.is_empty() {
            option().unwrap_or("")
        } else {
            password
        };
        let mut hosts = Vec::new();
        let mut has_port = false;
        for host in host_list.split(',').filter(|host| !host.is_empty()) {
            let (address, is_written) = parse_host(host, scheme)?;
            has_port |= is_written;
            hosts.push(address);
        }
        // In `app:123/rest@db`, a password with a slash looks like a port and a path.
        if login.is_empty() && has_port && path.contains('@') && !protocol.is_http() {
            return Err(TargetError::SlashInPassword);
        }
        if hosts.is_empty() && protocol.needs_host {
            return Err(TargetError::MissingHost { scheme: name });
        }
        if [user, path].iter().any(|part| unescape(part).contains('\0')) {
            return Err(TargetError::NulByte);
        }
        Ok(Self {
            protocol,
            scheme,
            user: unescape(user),
            password: (!password.is_empty()).then(|| Secret::new(&unescape(password))),
            hosts,
            has_port,
            path: path.to_owned(),
            url_query: url_query.to_owned(),
            query: String::new(),
            expected: None,
            contract: None,
            is_secret: false,
            via: None,
            trust: None,
            skips_verification: false,
            pair: None,
            tls: Arc::default(),
        })
    }

    /// Sets the OpenAPI document that clients were written against.
    pub fn set_contract(&mut self, contract: &[u8]) -> Result<(), ContractError> {
        if self.protocol.prefix.is_empty() {
            return Err(ContractError::WrongProtocol);
        }
        self.contract = Some(Arc::new(protocols::read_contract(contract)?));
        Ok(())
    }

    /// Connects to a different host, but keeps the URL's host for TLS and the `Host` header.
    pub fn connect_to(&mut self, host: &str) -> Result<(), TargetError> {
        let (address, is_written) = parse_host(host, self.scheme)?;
        let own = self.hosts.first().map(|address| address.port).filter(|_| !is_written);
        let port = own.unwrap_or(address.port);
        self.via = Some(HostPort { port, ..address });
        Ok(())
    }

    /// Trusts these CA certificates (PEM) instead of the system's.
    pub fn trust(&mut self, authorities: Vec<u8>) {
        self.trust = Some(authorities);
    }

    /// Accepts any server certificate.
    pub fn skip_verification(&mut self) {
        self.skips_verification = true;
    }

    /// Sets the client certificate and its key, both in PEM.
    pub fn set_client_certificate(&mut self, certificate: Vec<u8>, key: Vec<u8>) {
        self.pair = Some(ClientCertificate { certificate, key });
    }

    /// Returns the environment variable from which this protocol's usual clients read the password.
    pub fn password_variable(&self) -> Option<&'static str> {
        Some(self.protocol.password_variable).filter(|name| !name.is_empty())
    }

    /// Returns a copy with the scheme and hosts of `address`, keeping credentials and TLS settings.
    pub(crate) fn at(&self, address: Self) -> Self {
        let Self { scheme, hosts, .. } = address;
        Self { scheme, hosts, ..self.clone() }
    }

    pub(crate) fn first_host(&self) -> &HostPort {
        self.hosts.first().expect("protocols that need a host have one")
    }

    /// Returns the address to connect to, which [`Self::connect_to`] may override.
    pub(crate) fn dial_address<'a>(&'a self, address: &'a HostPort) -> &'a HostPort {
        self.via.as_ref().unwrap_or(address)
    }

    /// Returns the last value of a URL option, decoded.
    pub(crate) fn option(&self, name: &str) -> Option<String> {
        let pairs = self.url_query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.filter(|(key, _)| *key == name).map(|(_, value)| unescape(value)).next_back()
    }

    /// Returns the unknown URL options, each with a suggested correction. Applications' URLs often have
    /// options that a probe does not need, and the query of an HTTP URL belongs to the server.
    pub(crate) fn unknown_options(&self) -> Vec<(&str, Option<&'static str>)> {
        let own = self.protocol.options.iter().map(|(name, _)| *name);
        let known: Vec<&'static str> = own.chain(TLS_MODE_OPTIONS).chain(["user", "password"]).collect();
        let named = self.url_query.split('&').map(|pair| pair.split('=').next().unwrap_or_default());
        let unknown = named.filter(|name| !name.is_empty() && !known.contains(name));
        let unknown = unknown.filter(|_| !self.protocol.options.is_empty());
        let unknown = unknown.map(|name| (name, document::nearest(name, &known)));
        // An unescaped `&` turns the rest of a password into the name of an option.
        unknown.filter(|(_, meant)| meant.is_some() || !self.is_secret).collect()
    }

    /// Returns a numeric URL option.
    pub(crate) fn number(&self, name: &'static str) -> Result<Option<u64>, ProbeError> {
        let Some(text) = self.option(name) else { return Ok(None) };
        let number = text.parse().map_err(|_| ProbeError::InvalidNumberOption {
            option: name,
            value: self.shown(&text).to_owned(),
        })?;
        Ok(Some(number))
    }

    /// Returns the value of an option for a message.
    fn shown<'a>(&self, value: &'a str) -> &'a str {
        if self.is_secret { redact::MASK } else { value }
    }

    /// Returns the TLS mode from the scheme and the URL options.
    pub(crate) fn tls_mode(&self) -> Result<TlsMode, ProbeError> {
        let named = TLS_MODE_OPTIONS.iter().find_map(|name| Some((name, self.option(name)?)));
        let requested = match named {
            None => self.scheme.tls_mode,
            Some((name, word)) => {
                let known = TLS_MODES.iter().find(|(known, _)| known.eq_ignore_ascii_case(&word));
                let known = known.ok_or_else(|| ProbeError::UnknownTlsMode {
                    option: name,
                    value: self.shown(&word).to_owned(),
                });
                known?.1
            }
        };
        // No option switches off the TLS that `https:` or `rediss:` asks for. The query of a web address is the server's own.
        let requested = match (self.scheme.tls_mode, requested) {
            (TlsMode::Verified, TlsMode::Disabled | TlsMode::Preferred) => TlsMode::Verified,
            (_, requested) => requested,
        };
        // A given CA implies verification.
        let is_given = self.trust.is_some() && requested != TlsMode::Disabled;
        Ok(if is_given { TlsMode::Verified } else { requested })
    }

    /// Returns the TLS client configuration, which is built once.
    pub(crate) fn tls(&self, tls_mode: TlsMode) -> Result<Arc<ClientConfig>, ProbeError> {
        let insecure_skip_verify = self.skips_verification || tls_mode != TlsMode::Verified;
        let trust = || Trust { ca_bundle: self.trust.clone(), insecure_skip_verify };
        let made = self.tls.get_or_init(|| host::tls::client(&trust(), self.pair.as_ref()));
        made.clone().map_err(ProbeError::TlsConfig)
    }

    /// Treats the address as a secret, except for what identifies the server.
    pub(crate) fn into_secret(mut self, has_other_password: bool) -> Result<Self, TargetError> {
        if self.path.contains('@') && !self.protocol.is_http() {
            return Err(TargetError::SlashInPassword);
        }
        self.is_secret = true;
        // `nats://TOKEN@host` and `redis://PASSWORD@host`, as their own clients read them.
        let takes_token = ["nats", "redis", "valkey"].iter().any(|name| self.scheme.name.starts_with(name));
        if takes_token && self.password.is_none() && !has_other_password && !self.user.is_empty() {
            self.password = Some(Secret::new(&std::mem::take(&mut self.user)));
        }
        // The path of a webhook is its credential.
        let is_usual = |part: &str| part.len() <= 2 || USUAL_PATH_PARTS.contains(&part.trim_end_matches('z'));
        if self.protocol.is_http() && !self.path.split('/').all(is_usual) {
            redact::register(&self.path);
        }
        Ok(self)
    }

    /// Keeps the server's name readable if the password is the same word, as with `postgres`.
    pub(crate) fn keep_name_visible(&self) {
        let path = if self.protocol.is_http() { "" } else { &self.path };
        let hosts = self.hosts.iter().map(|address| address.host.as_str());
        redact::keep_visible([self.scheme.name, &self.user, path].into_iter().chain(hosts));
    }
}

impl fmt::Display for Target {
    /// Writes the URL without its password and its options, which may also contain passwords.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}{}:", self.protocol.prefix, self.scheme.name)?;
        if !self.hosts.is_empty() {
            let hosts = self.hosts.iter().map(|address| {
                let written = address.to_string();
                let usual = format!(":{}", self.scheme.port);
                written.strip_suffix(&usual).map_or(written.clone(), str::to_owned)
            });
            let user = if self.user.is_empty() { String::new() } else { format!("{}@", self.user) };
            write!(out, "//{user}{}", hosts.collect::<Vec<_>>().join(","))?;
        }
        let slash = if self.hosts.is_empty() || self.path.is_empty() { "" } else { "/" };
        write!(out, "{slash}{}", self.path)
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{self}")
    }
}

/// The reason why a URL is not a valid target.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    #[error("invalid URL: expected PROTOCOL://HOST, where PROTOCOL is one of {}", protocol_names().join(", "))]
    MissingProtocol,
    #[error("{}", document::unknown("protocol", .name, &protocol_names()))]
    UnknownProtocol { name: String },
    #[error("invalid URL: expected {scheme}://HOST")]
    MissingSlashes { scheme: String },
    #[error("invalid URL: the host is missing after {scheme}://")]
    MissingHost { scheme: String },
    #[error("invalid host {host:?}")]
    InvalidHost { host: String },
    #[error("{host} needs a port, as in {scheme}://{host}:PORT")]
    MissingPort { scheme: &'static str, host: String },
    #[error(
        "the URL is ambiguous, because it has `@` after `/`; encode any `/` in the password as %2F, and any `@` in the path as %40"
    )]
    SlashInPassword,
    #[error("the user name and the path of a URL cannot contain a null byte (%00)")]
    NulByte,
}

/// Percent-encodes `#` and `?` in the password of `//user:password@host`, which libpq also accepts there.
fn escape_login(rest: &str) -> Result<String, TargetError> {
    let Some(inner) = rest.strip_prefix("//") else { return Ok(rest.to_owned()) };
    let before_path = inner.split('/').next().unwrap_or_default();
    let first = before_path.split(['?', '#']).next().unwrap_or_default();
    let is_host = |text: &str| {
        text.ends_with(']') || text.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_ok())
    };
    match before_path.rsplit_once('@') {
        // `//db:5432?user=a@b` has no login.
        _ if (first.contains('@') || is_host(first))
            && (!first.contains(':') || before_path.contains('=')) =>
        {
            Ok(rest.to_owned())
        }
        Some((login, _)) => {
            Ok(format!("//{}{}", login.replace('#', "%23").replace('?', "%3F"), &inner[login.len()..]))
        }
        None if inner.contains('@') && !is_host(first) => Err(TargetError::SlashInPassword),
        None => Ok(rest.to_owned()),
    }
}

/// Parses `HOST[:PORT]`, and also returns whether the port was explicit.
fn parse_host(text: &str, scheme: &Scheme) -> Result<(HostPort, bool), TargetError> {
    let url = Url::parse(&format!("x://{text}")).filter(|url| url.path.is_empty() && url.login.is_none());
    let url = url.ok_or_else(|| TargetError::InvalidHost { host: text.to_owned() })?;
    let port = url.port.or((scheme.port != 0).then_some(scheme.port));
    let port = port.ok_or_else(|| TargetError::MissingPort { scheme: scheme.name, host: text.to_owned() })?;
    Ok((HostPort { host: url.host, port }, url.port.is_some()))
}

fn protocol_names() -> Vec<&'static str> {
    protocols::names().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        Target::parse(text).map_or_else(|error| format!("error: {error}"), |target| target.to_string())
    }

    #[test]
    fn addresses_are_shown_without_passwords_and_options() {
        for (text, expected) in [
            ("postgres://app:p%40ss@db.shop:5432/shop?sslmode=require", "postgres://app@db.shop/shop"),
            ("POSTGRESQL://[::1]:6432", "postgresql://[::1]:6432"),
            ("kafka://a:9092,b:19092", "kafka://a,b:19092"),
            ("nats://a:4222,nats://b:4222", "nats://a,b"),
            ("jdbc:postgresql://db.shop/shop?user=app", "postgresql://db.shop/shop"),
            ("postgresql+asyncpg://app@db.shop/shop", "postgresql://app@db.shop/shop"),
            ("mysql2://app@db.shop/shop", "mysql2://app@db.shop/shop"),
            ("dns:example.org?type=MX", "dns:example.org"),
            ("dns://10.96.0.10/kubernetes.default", "dns://10.96.0.10/kubernetes.default"),
            ("openapi:https://api.shop/openapi.json", "openapi:https://api.shop/openapi.json"),
            ("tcp://db.shop", "error: db.shop needs a port, as in tcp://db.shop:PORT"),
            ("postgres:db.shop", "error: invalid URL: expected postgres://HOST"),
            ("postgres://app@/shop", "error: invalid URL: the host is missing after postgres://"),
            ("postgres://app:p#a?s@s@db/shop", "postgres://app@db/shop"),
            ("postgres://db:6432?user=a@b", "postgres://db:6432"),
            ("postgres://app:pa/ss@db", &format!("error: {}", TargetError::SlashInPassword)),
            ("postgres://app:12/ss@db", &format!("error: {}", TargetError::SlashInPassword)),
            ("https://registry:8443/@scope/name", "https://registry:8443/@scope/name"),
            ("postgras://db", "error: unknown protocol \"postgras\"; did you mean \"postgres\"?"),
        ] {
            assert_eq!(shown(text), expected, "{text}");
        }
    }

    #[test]
    fn a_password_is_read_and_shown_nowhere() {
        let target = Target::parse("redis://:s%3Acret@cache").unwrap();
        assert_eq!(target.password.as_ref().map(Secret::expose), Some("s:cret"));
        assert!(!format!("{target} {target:?}").contains("cret"));
        let option = Target::parse("postgres://db/shop?user=app&password=s%3Acret").unwrap();
        assert_eq!(
            (option.to_string().as_str(), option.password.as_ref().map(Secret::expose)),
            ("postgres://db/shop", Some("s:cret"))
        );
        assert_eq!(redact::text("ERR unknown user s:cret"), "ERR unknown user *****");
    }

    #[test]
    fn an_option_that_is_misspelt_is_not_taken_for_one_of_others() {
        let target = Target::parse("postgres://db?replica=1&schema=public&sslmode=require").unwrap();
        assert_eq!(target.unknown_options(), [("replica", Some("replicas")), ("schema", None)]);
        assert!(Target::parse("http://shop/?replica=1").unwrap().unknown_options().is_empty());
    }

    #[test]
    fn encryption_is_asked_for_in_the_words_of_each_protocol() {
        for (text, expected) in [
            ("postgres://db", TlsMode::Preferred),
            ("postgres://db?sslmode=verify-full", TlsMode::Verified),
            ("mysql://db?ssl-mode=REQUIRED", TlsMode::Required),
            ("redis://db?tls=true", TlsMode::Verified),
            ("rediss://db", TlsMode::Verified),
            ("https://shop/logo.png?ssl=false", TlsMode::Verified),
        ] {
            assert_eq!(Target::parse(text).unwrap().tls_mode().unwrap(), expected, "{text}");
        }
        let error = Target::parse("postgres://db?sslmode=requires").unwrap().tls_mode().unwrap_err();
        assert_eq!(error.to_string(), "unknown sslmode \"requires\"; did you mean \"require\"?");
    }
}
