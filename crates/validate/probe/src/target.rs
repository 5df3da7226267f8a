//! What is asked: an address as connection strings write it, and what proves who asks.

use crate::error::Fault;
use crate::protocols::{self, Protocol, Scheme};
use object::Value;
use redact::Secret;
use rustls::ClientConfig;
use source::tls::{Pair, Trust};
use source::{Url, unescape};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// A host and a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    /// An IPv6 address without its brackets.
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Place {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(out, "[{host}]:{port}") } else { write!(out, "{host}:{port}") }
    }
}

/// How a connection is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encryption {
    Never,
    /// If the server can, whoever it is.
    IfOffered,
    /// Always, whoever the server is.
    Always,
    /// Always, and the server proves that it is who it should be.
    Proven,
}

/// The words that connection strings have for that: `sslmode` of PostgreSQL, `ssl-mode` of MySQL, `tls` and `ssl` of others.
const ENCRYPTION: [(&str, Encryption); 14] = [
    ("disable", Encryption::Never),
    ("disabled", Encryption::Never),
    ("false", Encryption::Never),
    ("allow", Encryption::IfOffered),
    ("prefer", Encryption::IfOffered),
    ("preferred", Encryption::IfOffered),
    ("require", Encryption::Always),
    ("required", Encryption::Always),
    ("true", Encryption::Proven),
    ("verify-ca", Encryption::Proven),
    ("verify_ca", Encryption::Proven),
    ("verify-full", Encryption::Proven),
    ("verify_identity", Encryption::Proven),
    ("verify-identity", Encryption::Proven),
];

/// The options in which they stand.
const ENCRYPTION_OPTIONS: [&str; 5] = ["sslmode", "ssl-mode", "ssl_mode", "ssl", "tls"];

/// The parts of a path that are not secret, without the `z` of `healthz`.
const USUAL_PATH_PARTS: [&str; 9] =
    ["api", "health", "healthy", "live", "metrics", "ping", "ready", "status", "openapi.json"];

/// What an answer must be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    /// This text, but for space around it.
    Text(String),
    /// A text in which this one stands.
    Part(String),
}

impl Expected {
    /// Reads it as people write it: `~` before a text lets more stand around it.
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
            Self::Part(part) => write!(out, "a text with {part:?}"),
        }
    }
}

/// A server, and what is asked of it.
#[derive(Clone)]
pub struct Target {
    pub(crate) protocol: &'static Protocol,
    pub(crate) scheme: &'static Scheme,
    pub(crate) user: String,
    /// What proves who asks.
    pub password: Option<Secret>,
    /// The hosts; none where a protocol needs none.
    pub(crate) places: Vec<Place>,
    /// Whether the port of the first host was written.
    pub(crate) has_port: bool,
    /// What stands behind the host, without the slash before it and as it was written.
    pub(crate) path: String,
    /// What stands behind the question mark, as it was written.
    pub(crate) search: String,
    /// What is asked; empty for the simplest question there is.
    pub question: String,
    /// What the answer must be.
    pub expected: Option<Expected>,
    /// The OpenAPI document for which clients were written.
    pub(crate) contract: Option<Arc<Value>>,
    /// Whether the address came from `env:`, `file:` or `secret:`, so that messages must not repeat its options.
    pub(crate) is_kept: bool,
    via: Option<Place>,
    trust: Option<Vec<u8>>,
    trusts_anybody: bool,
    pair: Option<Pair>,
    tls: Arc<OnceLock<Result<Arc<ClientConfig>, String>>>,
}

impl Target {
    /// Reads an address, such as `postgres://app@db.shop:5432/shop`.
    ///
    /// # Errors
    /// When it is none, or of a protocol that is not spoken. The text never holds a password.
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::parse_at(text, "")
    }

    /// Reads an address that may leave out its host, such as `postgres://app@/shop` of a Service.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn parse_at(text: &str, usual_host: &str) -> Result<Self, String> {
        let text = text.trim();
        if let Some((protocol, rest)) = protocols::by_prefix(text) {
            return Ok(Self { protocol, ..Self::parse_at(rest, usual_host)? });
        }
        // Programs in Java write `jdbc:postgresql://…`, those in Python name their driver: `postgresql+asyncpg://…`.
        let text = text.strip_prefix("jdbc:").unwrap_or(text);
        let (written, rest) = text.split_once(':').ok_or_else(|| unknown_protocol(""))?;
        let name = written.split('+').next().unwrap_or_default().to_lowercase();
        // Each host of a list may have the protocol again.
        let rest = &rest.replace(&format!(",{written}://"), ",");
        let (protocol, scheme) = protocols::by_scheme(&name).ok_or_else(|| {
            // In `host=db password=a:b`, what stands before the colon is no protocol.
            unknown_protocol(if name.chars().all(|letter| letter.is_ascii_alphanumeric()) {
                &name
            } else {
                ""
            })
        })?;
        let rest = &escape_login(rest)?;
        let rest = rest.split('#').next().unwrap_or_default();
        let (rest, search) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
            None if protocol.needs_host => {
                return Err(format!("{name}: is followed by two slashes and a host"));
            }
            None => ("", rest),
        };
        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let hosts = if hosts.is_empty() && protocol.needs_host { usual_host } else { hosts };
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        // PostgreSQL's clients take it from the options, too.
        let option = || search.split('&').find_map(|pair| pair.strip_prefix("password="));
        let password = if password.is_empty() && !protocol.options.is_empty() {
            option().unwrap_or("")
        } else {
            password
        };
        let mut places = Vec::new();
        let mut has_port = false;
        for host in hosts.split(',').filter(|host| !host.is_empty()) {
            let (place, is_written) = place(host, scheme)?;
            has_port |= is_written;
            places.push(place);
        }
        // In `app:123/rest@db`, a password with a slash looks like a port and a path.
        if login.is_empty() && has_port && path.contains('@') && !protocol.is_http() {
            return Err(SLASH_IN_PASSWORD.to_owned());
        }
        if places.is_empty() && protocol.needs_host {
            return Err(format!("{name}:// names no host"));
        }
        if [user, path].iter().any(|part| unescape(part).contains('\0')) {
            return Err("the user and the path of an address cannot contain %00".to_owned());
        }
        Ok(Self {
            protocol,
            scheme,
            user: unescape(user),
            password: (!password.is_empty()).then(|| Secret::new(&unescape(password))),
            places,
            has_port,
            path: path.to_owned(),
            search: search.to_owned(),
            question: String::new(),
            expected: None,
            contract: None,
            is_kept: false,
            via: None,
            trust: None,
            trusts_anybody: false,
            pair: None,
            tls: Arc::default(),
        })
    }

    /// Says for which OpenAPI document the clients of an interface were written.
    ///
    /// # Errors
    /// When it is none, or another protocol has none.
    pub fn hold_to(&mut self, contract: &[u8]) -> Result<(), String> {
        if self.protocol.prefix.is_empty() {
            return Err("only openapi: has a contract".to_owned());
        }
        self.contract = Some(Arc::new(protocols::read_contract(contract)?));
        Ok(())
    }

    /// Connects to another host than the address names; the server is still asked as the one that it names.
    ///
    /// # Errors
    /// When it is no host.
    pub fn connect_to(&mut self, host: &str) -> Result<(), String> {
        let (place, is_written) = place(host, self.scheme)?;
        let own = self.places.first().map(|place| place.port).filter(|_| !is_written);
        let port = own.unwrap_or(place.port);
        self.via = Some(Place { port, ..place });
        Ok(())
    }

    /// Trusts servers that these authorities vouch for, in PEM, instead of those that the system trusts.
    pub fn trust(&mut self, authorities: Vec<u8>) {
        self.trust = Some(authorities);
    }

    /// Talks to a server whoever it is.
    pub fn trust_anybody(&mut self) {
        self.trusts_anybody = true;
    }

    /// Proves who asks by a certificate and its key, both in PEM.
    pub fn identify(&mut self, certificate: Vec<u8>, key: Vec<u8>) {
        self.pair = Some(Pair { certificate, key });
    }

    /// Gives the variable of the environment in which this protocol's own clients look for a password.
    pub fn password_variable(&self) -> Option<&'static str> {
        Some(self.protocol.password_variable).filter(|name| !name.is_empty())
    }

    /// Gives the same, who asks and whom that trusts, for another address.
    pub(crate) fn at(&self, address: Self) -> Self {
        let Self { scheme, places, .. } = address;
        Self { scheme, places, ..self.clone() }
    }

    /// Gives the host that was named first.
    pub(crate) fn place(&self) -> &Place {
        self.places.first().expect("protocols that need a host have one")
    }

    /// Gives where to connect for a host.
    pub(crate) fn way_to<'a>(&'a self, place: &'a Place) -> &'a Place {
        self.via.as_ref().unwrap_or(place)
    }

    /// Gives an option of the address.
    pub(crate) fn option(&self, name: &str) -> Option<String> {
        let pairs = self.search.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.filter(|(key, _)| *key == name).map(|(_, value)| unescape(value)).next_back()
    }

    /// Gives the options that nobody here knows, each with the one that was probably meant. Addresses of applications have
    /// more than a probe needs; those of HTTP are the server's own.
    pub(crate) fn unknown_options(&self) -> Vec<(&str, Option<&'static str>)> {
        let own = self.protocol.options.iter().map(|(name, _)| *name);
        let known: Vec<&'static str> = own.chain(ENCRYPTION_OPTIONS).chain(["user", "password"]).collect();
        let named = self.search.split('&').map(|pair| pair.split('=').next().unwrap_or_default());
        let unknown = named.filter(|name| !name.is_empty() && !known.contains(name));
        let unknown = unknown.filter(|_| !self.protocol.options.is_empty());
        let unknown = unknown.map(|name| (name, document::nearest(name, &known)));
        // An unescaped `&` turns the rest of a password into the name of an option.
        unknown.filter(|(_, meant)| meant.is_some() || !self.is_kept).collect()
    }

    /// Gives an option that is a number.
    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>, Fault> {
        let Some(text) = self.option(name) else { return Ok(None) };
        let number = text
            .parse()
            .map_err(|_| Fault::new(format!("the option {name}={} is no number", self.shown(&text))))?;
        Ok(Some(number))
    }

    /// Returns the value of an option for a message.
    fn shown<'a>(&self, value: &'a str) -> &'a str {
        if self.is_kept { redact::MASK } else { value }
    }

    /// Says how the connection is encrypted.
    pub(crate) fn encryption(&self) -> Result<Encryption, Fault> {
        let named = ENCRYPTION_OPTIONS.iter().find_map(|name| Some((name, self.option(name)?)));
        let wish = match named {
            None => self.scheme.encryption,
            Some((name, word)) => {
                let known = ENCRYPTION.iter().find(|(known, _)| known.eq_ignore_ascii_case(&word));
                let known = known.ok_or_else(|| {
                    let words: Vec<&str> = ENCRYPTION.iter().map(|(word, _)| *word).collect();
                    Fault::new(document::unknown(name, self.shown(&word), &words))
                });
                known?.1
            }
        };
        // No option switches off the TLS that `https:` or `rediss:` asks for. The query of a web address is the server's own.
        let wish = match (self.scheme.encryption, wish) {
            (Encryption::Proven, Encryption::Never | Encryption::IfOffered) => Encryption::Proven,
            (_, wish) => wish,
        };
        // Who says by whom a server must be vouched for wants to see that.
        let is_given = self.trust.is_some() && wish != Encryption::Never;
        Ok(if is_given { Encryption::Proven } else { wish })
    }

    /// Gives the client's side of TLS, made once.
    pub(crate) fn tls(&self, encryption: Encryption) -> Result<Arc<ClientConfig>, Fault> {
        let anybody = self.trusts_anybody || encryption != Encryption::Proven;
        let trust = || Trust { authorities: self.trust.clone(), anybody };
        let made = self.tls.get_or_init(|| source::tls::client(&trust(), self.pair.as_ref()));
        made.clone().map_err(Fault::new)
    }

    /// Treats the address as a secret, except for what identifies the server.
    pub(crate) fn into_kept(mut self, has_other_password: bool) -> Result<Self, String> {
        if self.path.contains('@') && !self.protocol.is_http() {
            return Err(SLASH_IN_PASSWORD.to_owned());
        }
        self.is_kept = true;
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
        let hosts = self.places.iter().map(|place| place.host.as_str());
        redact::keep_visible([self.scheme.name, &self.user, path].into_iter().chain(hosts));
    }
}

impl fmt::Display for Target {
    /// Writes the address without its password and its options, some of which are passwords, too.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}{}:", self.protocol.prefix, self.scheme.name)?;
        if !self.places.is_empty() {
            let places = self.places.iter().map(|place| {
                let written = place.to_string();
                let usual = format!(":{}", self.scheme.port);
                written.strip_suffix(&usual).map_or(written.clone(), str::to_owned)
            });
            let user = if self.user.is_empty() { String::new() } else { format!("{}@", self.user) };
            write!(out, "//{user}{}", places.collect::<Vec<_>>().join(","))?;
        }
        let slash = if self.places.is_empty() || self.path.is_empty() { "" } else { "/" };
        write!(out, "{slash}{}", self.path)
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{self}")
    }
}

const SLASH_IN_PASSWORD: &str =
    "the address has an @ after a slash; write / in a password as %2F, and @ in a path as %40";

/// Percent-encodes `#` and `?` in the password of `//user:password@host`, which libpq also accepts there.
fn escape_login(rest: &str) -> Result<String, String> {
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
        None if inner.contains('@') && !is_host(first) => Err(SLASH_IN_PASSWORD.to_owned()),
        None => Ok(rest.to_owned()),
    }
}

/// Reads a host with its port, and whether that was written.
fn place(text: &str, scheme: &Scheme) -> Result<(Place, bool), String> {
    let url = Url::parse(&format!("x://{text}")).filter(|url| url.path.is_empty() && url.login.is_none());
    let url = url.ok_or_else(|| format!("{text:?} is no host"))?;
    let port = url.port.or((scheme.port != 0).then_some(scheme.port));
    let port = port.ok_or_else(|| format!("{text} needs a port, as in {}://{text}:PORT", scheme.name))?;
    Ok((Place { host: url.host, port }, url.port.is_some()))
}

fn unknown_protocol(name: &str) -> String {
    let known: Vec<&str> = protocols::names().collect();
    if name.is_empty() {
        return format!("it begins with no protocol; known are {}", known.join(", "));
    }
    document::unknown("protocol", name, &known)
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
            ("postgres:db.shop", "error: postgres: is followed by two slashes and a host"),
            ("postgres://app@/shop", "error: postgres:// names no host"),
            ("postgres://app:p#a?s@s@db/shop", "postgres://app@db/shop"),
            ("postgres://db:6432?user=a@b", "postgres://db:6432"),
            ("postgres://app:pa/ss@db", &format!("error: {SLASH_IN_PASSWORD}")),
            ("postgres://app:12/ss@db", &format!("error: {SLASH_IN_PASSWORD}")),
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
            ("postgres://db", Encryption::IfOffered),
            ("postgres://db?sslmode=verify-full", Encryption::Proven),
            ("mysql://db?ssl-mode=REQUIRED", Encryption::Always),
            ("redis://db?tls=true", Encryption::Proven),
            ("rediss://db", Encryption::Proven),
            ("https://shop/logo.png?ssl=false", Encryption::Proven),
        ] {
            assert_eq!(Target::parse(text).unwrap().encryption(), Ok(expected), "{text}");
        }
        let error = Target::parse("postgres://db?sslmode=requires").unwrap().encryption().unwrap_err();
        assert_eq!(error.reason, "unknown sslmode \"requires\"; did you mean \"require\"?");
    }
}
