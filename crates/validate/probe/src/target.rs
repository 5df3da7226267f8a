//! A parsed connection string with its credentials and TLS settings.

mod address;
pub(crate) mod http;
pub(crate) mod options;
mod tls;

pub(crate) use tls::TlsMode;

use self::http::HttpSettings;
use crate::expected::Expected;
use crate::protocols::{self, ContractError, Protocol, Scheme};
use address::Address;
use host::url::{Url, escape, unescape};
use object::{OrderBy, Value};
use options::OptionValue;
use redact::Secret;
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use tls::TlsSettings;

/// Returns the value of an environment variable.
pub(crate) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Where libpq looks for its socket in the packages of Debian and Red Hat.
const POSTGRES_SOCKETS: &str = "/var/run/postgresql";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HostPort {
    /// A host name, an IP address without brackets, or the path of a Unix socket or of PostgreSQL's socket directory.
    pub host: String,
    pub port: u16,
}

impl HostPort {
    pub(crate) fn is_socket(&self) -> bool {
        self.host.starts_with('/')
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if self.is_socket() {
            write!(out, "{}:{port}", escape(host))
        } else if host.contains(':') {
            write!(out, "[{host}]:{port}")
        } else {
            write!(out, "{host}:{port}")
        }
    }
}

/// Path segments that are not secret, without the `z` of `healthz`.
const USUAL_PATH_PARTS: [&str; 9] =
    ["api", "health", "healthy", "live", "metrics", "ping", "ready", "status", "openapi.json"];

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
    /// The query string of an HTTP URL, still percent-encoded.
    pub(crate) url_query: String,
    /// The known options by their main name, from the connection string or the environment.
    pub(crate) options: BTreeMap<&'static str, String>,
    /// The names of the other options.
    unknown_options: Vec<String>,
    /// The contents of the files that options name.
    pub(crate) files: BTreeMap<&'static str, Vec<u8>>,
    /// Whether the connection string itself has a password or another secret.
    pub(crate) has_written_secret: bool,
    /// Whether the URL has the form `USER:@HOST`, in which the user cannot be a token.
    has_empty_password: bool,
    /// Whether someone else may have written the connection string. Such a target gets no credentials of this machine.
    pub(crate) is_untrusted: bool,
    /// Whether it is the Service whose annotation has the connection string.
    pub(crate) is_own_service: bool,
    /// The number of earlier targets with the same name.
    earlier_duplicates: usize,
    /// The query to send. Empty selects the protocol's default.
    pub query: String,
    pub expected: Option<Expected>,
    /// The OpenAPI document that clients were written against.
    pub(crate) contract: Option<Arc<Value>>,
    /// Whether the address came from `env:`, `file:` or `secret:`, so that messages must not repeat its options.
    pub(crate) is_secret: bool,
    /// The addresses to connect to instead of the hosts: none, one for all, or one for each.
    via: Vec<HostPort>,
    pub(crate) tls: TlsSettings,
    pub(crate) http: HttpSettings,
}

impl Target {
    /// Parses a connection string such as `postgres://app@db.shop:5432/shop`. Errors never contain a password.
    pub fn parse(text: &str) -> Result<Self, TargetError> {
        Self::parse_at(text, "", &|_| None)
    }

    /// Parses a connection string that may omit its host, such as `postgres://app@/shop` in a Service annotation. What it omits is
    /// taken from the environment variables that the protocol's usual client reads.
    pub(crate) fn parse_at(
        text: &str,
        default_host: &str,
        variables: Variables<'_>,
    ) -> Result<Self, TargetError> {
        let Address { protocol, scheme, user, password, hosts, path, query } = Address::parse(text)?;

        let mut options = BTreeMap::new();
        let mut unknown_options = Vec::new();
        for (name, value) in
            [("user", user), ("password", password)].into_iter().filter(|(_, value)| !value.is_empty())
        {
            options.insert(name, value);
        }

        // The query of an HTTP URL belongs to the request. In other protocols it holds the connection's options.
        let (url_query, query) =
            if protocol.is_http() { (query, String::new()) } else { (String::new(), query) };
        let mut pairs: Vec<(&str, &str)> =
            query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect();
        // In `sslmode=require&ssl=true`, the more exact option wins.
        pairs.order_by_key(|(name, _)| *name != "ssl");
        for (name, value) in pairs.into_iter().filter(|(name, _)| !name.is_empty()) {
            match protocol.find_option(name) {
                Some(option) => drop(options.insert(option.name, option.read(name, &unescape(value))?)),
                None => unknown_options.push(name.to_owned()),
            }
        }

        let is_secret =
            |name: &str| protocol.find_option(name).is_some_and(|option| option.value == OptionValue::Secret);
        let has_written_secret = options.iter().any(|(name, value)| is_secret(name) && !value.is_empty());
        let written_hosts = options.remove("host");
        let written_ports = options.remove("port");

        // Environment variables fill only what the connection string omits.
        for (variable, name) in protocol.variables {
            let option = protocol.find_option(name).expect("a variable sets a known option");
            let is_written = options.contains_key(option.name) || *name == "dbname" && !path.is_empty();
            if let Some(value) = variables(variable).filter(|value| !is_written && !value.is_empty()) {
                options.insert(option.name, option.read(variable, &value)?);
            }
        }

        for (_, value) in options.iter().filter(|(name, _)| is_secret(name)) {
            redact::register(value);
        }

        let hosts = if hosts.is_empty() && protocol.needs_host { default_host } else { &hosts };
        let (hosts, has_port) =
            read_hosts(hosts, [written_hosts, written_ports], &options, protocol, scheme)?;
        let user = options.remove("user").unwrap_or_default();
        let path = options.remove("dbname").map_or(path, |name| escape(&name));

        if user.contains('\0')
            || unescape(&path).contains('\0')
            || options.values().any(|value| value.contains('\0'))
        {
            return Err(TargetError::NulByte);
        }

        let mut target = Self {
            protocol,
            scheme,
            user,
            password: options
                .remove("password")
                .filter(|text| !text.is_empty())
                .map(|text| Secret::new(&text)),
            hosts,
            has_port,
            path,
            url_query,
            options,
            unknown_options,
            files: BTreeMap::new(),
            has_written_secret,
            has_empty_password: text.contains(":@"),
            is_untrusted: false,
            is_own_service: false,
            earlier_duplicates: 0,
            query: String::new(),
            expected: None,
            contract: None,
            is_secret: false,
            via: Vec::new(),
            tls: TlsSettings::default(),
            http: HttpSettings::default(),
        };

        if let Some(list) = target.option("hostaddr").filter(|list| !list.is_empty()) {
            target.via = read_host_addresses(list, &target.hosts)?;
        }
        Ok(target)
    }

    /// Makes the names of targets unique, so that reports and metrics can tell two probes of one server apart.
    pub fn number_duplicates(targets: &mut [Self]) {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for target in targets {
            let count = counts.entry(target.to_string()).or_default();
            target.earlier_duplicates = std::mem::replace(count, *count + 1);
        }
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
        let (host, port) = split_host(host)?;
        if host.is_empty() || host.starts_with('/') {
            return Err(TargetError::InvalidHost { host });
        }
        let port = port
            .or(self.hosts.first().map(|address| address.port))
            .or(self.scheme.port())
            .unwrap_or_default();
        self.via = vec![HostPort { host, port }];
        Ok(())
    }

    /// Returns a copy with the scheme and hosts of `address`, keeping credentials and TLS settings.
    pub(crate) fn at(&self, address: Self) -> Self {
        let Self { scheme, hosts, .. } = address;
        Self {
            scheme,
            hosts,
            tls: TlsSettings { config: Arc::default(), ..self.tls.clone() },
            ..self.clone()
        }
    }

    pub(crate) fn first_host(&self) -> &HostPort {
        self.hosts.first().expect("protocols that need a host have one")
    }

    /// Returns the address to connect to, which [`Self::connect_to`] may override.
    pub(crate) fn dial_address<'a>(&'a self, address: &'a HostPort) -> &'a HostPort {
        // A name may be in the list twice, with different addresses.
        let at = self.hosts.iter().position(|host| std::ptr::eq(host, address));
        at.and_then(|at| self.via.get(at)).or(self.via.first()).unwrap_or(address)
    }

    /// Returns the value of an option, by its main name.
    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        assert!(
            name == "hostaddr" || self.protocol.all_options().any(|option| option.name == name),
            "{name}"
        );
        self.options.get(name).map(String::as_str)
    }

    pub(crate) fn number<T: std::str::FromStr>(&self, name: &str) -> Option<T> {
        self.option(name)?.parse().ok()
    }

    pub(crate) fn flag(&self, name: &str) -> Option<bool> {
        self.number(name)
    }

    /// Returns the content of the file that an option names.
    pub(crate) fn file(&self, name: &str) -> Option<&[u8]> {
        self.files.get(name).map(Vec::as_slice)
    }

    /// Returns the options that name files, with their paths.
    pub(crate) fn file_options(&self) -> Vec<(&'static str, String)> {
        let files = self.protocol.all_options().filter(|option| option.value == OptionValue::File);
        let named = files.filter_map(|option| Some((option.name, self.options.get(option.name)?.clone())));
        named
            .filter(|(name, path)| !path.is_empty() && (*name, path.as_str()) != ("sslrootcert", "system"))
            .collect()
    }

    /// Returns the unknown options, each with a suggested correction. Applications often set options that a probe does not need.
    pub(crate) fn unknown_options(&self) -> Vec<(&str, Option<&'static str>)> {
        // With two edits, options of other drivers would match: `pool` and `port`, or `sslcrl` and `sslcert`.
        let meant = |name: &str| {
            let mut known = self.protocol.all_options().map(|option| option.name);
            known.find(|known| strsim::osa_distance(&name.to_lowercase(), &known.to_lowercase()) == 1)
        };
        let unknown = self.unknown_options.iter().map(|name| (name.as_str(), meant(name.as_str())));
        // An unescaped `&` turns the rest of a password into the name of an option.
        unknown.filter(|(_, meant)| meant.is_some() || !self.is_secret).collect()
    }

    /// Treats the address as a secret, except for what identifies the server.
    pub(crate) fn into_secret(mut self, has_other_password: bool) -> Result<Self, TargetError> {
        if self.path.contains('@') && !self.protocol.is_http() {
            return Err(TargetError::SlashInPassword);
        }
        self.is_secret = true;
        // `nats://TOKEN@host` and `redis://PASSWORD@host`, as their own clients read them.
        let takes_token = ["nats", "redis", "valkey"].iter().any(|name| self.scheme.name.starts_with(name));
        let takes_token = takes_token && !self.has_empty_password;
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
                let usual = format!(":{}", self.scheme.port().unwrap_or_default());
                written.strip_suffix(&usual).map_or(written.clone(), str::to_owned)
            });
            let user = if self.user.is_empty() { String::new() } else { format!("{}@", self.user) };
            write!(out, "//{user}{}", hosts.collect::<Vec<_>>().join(","))?;
        }
        let slash = if self.hosts.is_empty() || self.path.is_empty() { "" } else { "/" };
        write!(out, "{slash}{}", self.path)?;
        if self.earlier_duplicates == 0 { Ok(()) } else { write!(out, " ({})", self.earlier_duplicates + 1) }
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
    #[error("the user name, the path and the options of a URL cannot contain a null byte (%00)")]
    NulByte,
    #[error(
        "invalid connection string: expected KEY=VALUE, separated by spaces; put a value with spaces in single quotes"
    )]
    InvalidPairs,
    #[error("{message}")]
    InvalidOption { option: &'static str, expected: String, message: String },
    #[error("the option `port` needs one port, or one for each host")]
    InvalidPorts,
}

/// Returns the hosts, and whether a port is explicit. As in libpq, the written options `host` and `port` override the URL's
/// `authority`, and those from the environment, which are in `options`, fill its gaps.
fn read_hosts(
    authority: &str,
    [written_hosts, written_ports]: [Option<String>; 2],
    options: &BTreeMap<&str, String>,
    protocol: &Protocol,
    scheme: &Scheme,
) -> Result<(Vec<HostPort>, bool), TargetError> {
    let in_url = authority.split(',').filter(|host| !host.is_empty()).map(split_host);
    let (mut names, mut ports): (Vec<String>, Vec<Option<u16>>) = in_url.collect::<Result<_, _>>()?;
    let default = options.get("host").or(options.get("hostaddr")).map(String::as_str);
    let default = default.or(protocol.is_postgres().then_some(POSTGRES_SOCKETS));
    if let Some(list) = written_hosts.as_deref().or(default.filter(|_| names.iter().all(String::is_empty))) {
        names = list.split(',').map(str::to_owned).collect();
    }
    let is_unset = ports.iter().all(Option::is_none);
    if let Some(list) = written_ports.as_ref().or(options.get("port").filter(|_| is_unset)) {
        let port = |text: &str| if text.is_empty() { Ok(None) } else { text.parse().map(Some) };
        ports = list.split(',').map(port).collect::<Result<_, _>>().map_err(|_| TargetError::InvalidPorts)?;
    }
    if ports.len() > 1 && ports.len() != names.len() {
        return Err(TargetError::InvalidPorts);
    }
    if names.iter().any(String::is_empty) || names.is_empty() && protocol.needs_host {
        return Err(TargetError::MissingHost { scheme: scheme.name.to_owned() });
    }
    let hosts = names.into_iter().enumerate().map(|(at, host)| {
        if host.starts_with('/') && !protocol.has_unix_sockets() {
            return Err(TargetError::InvalidHost { host });
        }
        let port = ports.get(at).or(ports.first()).copied().flatten().or(scheme.port());
        let port =
            port.ok_or_else(|| TargetError::MissingPort { scheme: scheme.name, host: host.clone() })?;
        Ok(HostPort { host, port })
    });
    Ok((hosts.collect::<Result<_, _>>()?, ports.iter().any(Option::is_some)))
}

/// Parses libpq's option `hostaddr`.
fn read_host_addresses(list: &str, hosts: &[HostPort]) -> Result<Vec<HostPort>, TargetError> {
    let addresses: Vec<&str> = list.split(',').collect();
    if addresses.len() != hosts.len() || addresses.iter().any(|text| text.parse::<IpAddr>().is_err()) {
        let expected = "one IP address for each host".to_owned();
        let message = format!("invalid option hostaddr={list:?}: expected {expected}");
        return Err(TargetError::InvalidOption { option: "hostaddr", expected, message });
    }
    let pairs = addresses.into_iter().zip(hosts);
    Ok(pairs.map(|(address, host)| HostPort { host: address.to_owned(), port: host.port }).collect())
}

/// Parses `HOST[:PORT]`. The host may be empty, or the percent-encoded path of a socket.
fn split_host(text: &str) -> Result<(String, Option<u16>), TargetError> {
    let invalid = || TargetError::InvalidHost { host: text.to_owned() };
    let (host, port) = text.rsplit_once(':').map_or((text, None), |(host, port)| (host, Some(port)));
    if host.is_empty() || unescape(host).starts_with('/') {
        return Ok((unescape(host), port.map(str::parse).transpose().map_err(|_| invalid())?));
    }
    let url = Url::parse(&format!("x://{text}")).filter(|url| url.path.is_empty() && url.login.is_none());
    url.map(|url| (url.host, url.port)).ok_or_else(invalid)
}

fn protocol_names() -> Vec<&'static str> {
    protocols::names().collect()
}

#[cfg(test)]
mod tests;
