//! The addresses in one word: a URL, a DSN, `host:port`, or a list of those.

use std::fmt;
use std::net::Ipv4Addr;

/// Stands for a part of a text that is only known when the container runs.
pub(super) const UNKNOWN: &str = "\u{fffd}";

/// The authority of these URLs is a bucket, a path or an identity, not a server.
const SCHEMES_WITHOUT_SERVER: [&str; 18] = [
    "abfs",
    "abfss",
    "azure",
    "classpath",
    "configmap",
    "docker",
    "env",
    "file",
    "gcs",
    "gs",
    "oci",
    "s3",
    "s3a",
    "secret",
    "spiffe",
    "sqlite",
    "unix",
    "wasbs",
];

/// Any other number below 80 is more likely the tag of an image, as in `postgres:16`.
const LOW_PORTS: [u16; 3] = [22, 25, 53];

/// The address of a server, without credentials and path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// In lowercase, and without `jdbc:` or the name of a driver.
    pub scheme: Option<String>,
    /// A DNS name or an IPv4 address.
    pub host: String,
    /// The port as it is configured.
    pub port: Option<u16>,
}

impl Address {
    /// Returns the configured port, or else the default port of the scheme.
    pub fn effective_port(&self) -> Option<u16> {
        self.port.or_else(|| view::ports::of_scheme(self.scheme.as_deref()?))
    }

    /// Returns whether the host has the form `….svc[.DOMAIN]`, which only Services have.
    pub fn names_service(&self) -> bool {
        self.host.split('.').skip(2).take(2).any(|label| label == "svc")
    }

    pub(super) fn is_http(&self) -> bool {
        self.scheme.as_deref().is_some_and(|scheme| scheme.starts_with("http"))
    }

    /// Returns whether it leads to the pod itself or to its node.
    pub(super) fn is_local(&self) -> bool {
        self.host
            .parse::<Ipv4Addr>()
            .is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified() || ip.is_link_local())
    }

    /// Parses `host` or `host:port`.
    fn parse(scheme: Option<&str>, text: &str) -> Option<Self> {
        let (host, port) = text.split_once(':').map_or((text, None), |(host, port)| (host, Some(port)));

        // A name for SRV records starts with the port's name and protocol.
        let host = host.rsplit_once("._tcp.").map_or(host, |(_, service)| service);
        if !is_host(host) {
            return None;
        }

        let (scheme, port) = match port {
            // The default port of the scheme does not apply either.
            Some(port) if port.contains(UNKNOWN) || port.contains('$') => (None, None),
            Some(port) => (scheme, Some(parse_port(port)?)),
            None => (scheme, None),
        };
        Some(Self { scheme: scheme.map(str::to_owned), host: host.to_owned(), port })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(scheme) = &self.scheme {
            write!(f, "{scheme}://")?;
        }
        f.write_str(&self.host)?;

        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

/// Returns the default port of the server that a normalized key such as `redishost` names.
pub(super) fn usual_port(key: &str) -> Option<u16> {
    let aliases = [("pghost", "postgres"), ("mongo", "mongodb"), ("rabbit", "amqp")];
    let servers = ["amqp", "mariadb", "mysql", "postgres", "redis"].map(|name| (name, name));

    let (_, scheme) = aliases
        .into_iter()
        .chain(servers)
        .find(|(part, _)| key.contains(part) && !key.contains("sentinel"))?;
    view::ports::of_scheme(scheme)
}

pub(super) fn parse_port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port > 0 && text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns whether a text names a machine. Uppercase is valid in DNS, but here it is the sign of a placeholder.
fn is_host(text: &str) -> bool {
    if text.parse::<Ipv4Addr>().is_ok() {
        return true;
    }

    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    let last = name.rsplit('.').next().unwrap_or_default();

    name.len() <= 253
        && name.split('.').all(is_label)
        && last.starts_with(|first: char| first.is_ascii_lowercase())
        && !["localhost", "true", "false", "none", "null"].contains(&last)
}

/// Returns the addresses of other machines in an entry of an annotation.
pub(super) fn in_entry(entry: &str) -> Vec<Address> {
    all_in_word(entry, true).into_iter().filter(|address| !address.is_local()).collect()
}

/// Returns the addresses in a word. A name without a port counts only if `expects_host`, or if it is that of a Service.
pub(super) fn all_in_word(word: &str, expects_host: bool) -> Vec<Address> {
    // Most words are plain, and only their key could make them an address.
    if !expects_host && !word.bytes().any(|byte| matches!(byte, b'.' | b':' | b'@')) {
        return Vec::new();
    }

    // The DSN of Go's MySQL driver: `user:password@tcp(host:port)/database`.
    if let Some((_, rest)) = word.rsplit_once("@tcp(") {
        let inside = rest.split(')').next().unwrap_or_default();
        return Address::parse(Some("mysql"), inside).into_iter().collect();
    }

    // gRPC names its resolver in the scheme.
    let word = word.strip_prefix("dns:///").unwrap_or(word);
    if word.contains("://") {
        return urls(word).into_iter().flat_map(in_url).collect();
    }

    // ADO.NET puts a comma before the port.
    if let Some((host, port)) = word
        .trim_start_matches("tcp:")
        .split_once(',')
        .filter(|(_, port)| expects_host && parse_port(port).is_some())
    {
        return Address::parse(None, &format!("{host}:{port}")).into_iter().collect();
    }

    let of_item = |item: &str| {
        let item = item.trim_matches(['(', ')']);
        let item = item.rsplit('@').next().filter(|rest| rest.contains(':')).unwrap_or(item);

        // Thanos, Loki and Mimir put the kind of lookup first, as in `dns+store:10901`.
        let item =
            item.split_once('+').filter(|(kind, _)| kind.starts_with("dns")).map_or(item, |(_, rest)| rest);
        let item =
            item.split_once('/').filter(|(first, _)| first.contains(':')).map_or(item, |(first, _)| first);

        let address = Address::parse(None, item)?;
        let has_port = address.port.is_some_and(|port| port >= 80 || LOW_PORTS.contains(&port));
        (expects_host || has_port || address.names_service()).then_some(address)
    };
    word.split(',').filter_map(of_item).collect()
}

/// Splits a list of URLs. A comma may also be part of a password, or separate the hosts of one URL.
fn urls(word: &str) -> Vec<&str> {
    let mut urls = Vec::new();
    let mut start = 0;

    for (at, _) in word.match_indices(',') {
        if word[at + 1..].split(',').next().is_some_and(|next| next.contains("://")) {
            urls.push(&word[start..at]);
            start = at + 1;
        }
    }

    urls.push(&word[start..]);
    urls
}

fn in_url(url: &str) -> Vec<Address> {
    let Some((before, rest)) = url.split_once("://") else { return Vec::new() };

    // SQLAlchemy adds a driver, as in `postgresql+psycopg2`, and Celery a prefix, as in `db+postgresql`.
    let scheme = before.rsplit(|letter: char| !letter.is_ascii_alphanumeric() && letter != '+').next();
    let scheme = scheme.unwrap_or_default().to_ascii_lowercase();
    let is_srv = scheme.ends_with("+srv");
    let scheme = scheme.split('+').find(|part| *part != "db").unwrap_or_default();
    if SCHEMES_WITHOUT_SERVER.contains(&scheme) {
        return Vec::new();
    }

    // Many clients accept a password with a slash or a question mark, so no part before an `@` may be taken for the host.
    let first = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let has_password = first.contains(':') && !scheme.starts_with("http");
    let before_query = rest.split('?').next().filter(|start| start.contains('@')).unwrap_or(rest);
    let hosts = if has_password { before_query } else { first }.rsplit('@').next().unwrap_or_default();
    let hosts = hosts.split(['/', '?', '#', ';', ')']).next().unwrap_or_default();

    let scheme = Some(scheme).filter(|scheme| !scheme.is_empty() && !is_srv);
    hosts.split(',').filter_map(|host| Address::parse(scheme, host)).collect()
}
