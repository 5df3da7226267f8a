//! Splits a connection string into its parts: a URL, libpq's `key=value` form, or a DSN of Go's MySQL driver.
//!
//! The parsers of the client libraries do not fit: they reject options that they do not know, and several values of `sslmode`,
//! and their errors repeat the password.

use super::TargetError;
use crate::protocols::{self, Protocol, Scheme};
use host::url::{escape, unescape};

/// The parts of a connection string.
pub(super) struct Address {
    pub protocol: &'static Protocol,
    pub scheme: &'static Scheme,
    pub user: String,
    pub password: String,
    /// `HOST[:PORT]`, separated by commas. The path of a Unix socket is percent-encoded.
    pub hosts: String,
    /// Without its leading slash, and percent-encoded.
    pub path: String,
    /// Percent-encoded.
    pub query: String,
}

impl Address {
    pub(super) fn parse(text: &str) -> Result<Self, TargetError> {
        let text = text.trim();
        if let Some((protocol, rest)) = protocols::by_prefix(text) {
            return Ok(Self { protocol, ..Self::parse(rest)? });
        }
        if let Some(address) = Self::of_go_dsn(text) {
            return Ok(address);
        }
        let first_word = text.split_once('=').map(|(key, _)| key.trim_end());
        if first_word.is_some_and(|key| {
            !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
        }) {
            return Ok(Self { query: libpq_pairs(text)?, ..Self::empty("postgres") });
        }
        Self::of_url(text)
    }

    fn empty(scheme: &str) -> Self {
        let (protocol, scheme) = protocols::by_scheme(scheme).expect("the scheme is in the table");
        let [user, password, hosts, path, query] = Default::default();
        Self { protocol, scheme, user, password, hosts, path, query }
    }

    /// Parses `[mysql://][USER[:PASSWORD]@]tcp(HOST:PORT)/DATABASE?OPTIONS`, or the same with `unix(PATH)`. The password is not
    /// encoded (github.com/go-sql-driver/mysql, "DSN").
    fn of_go_dsn(text: &str) -> Option<Self> {
        let (before, rest) = text.strip_prefix("mysql://").unwrap_or(text).rsplit_once(")/")?;
        let (before, address) = before.rsplit_once('(').filter(|(before, _)| !before.contains("://"))?;
        let (login, network) = before.rsplit_once('@').unwrap_or(("", before));
        let hosts = match network {
            "tcp" | "tcp4" | "tcp6" if address.is_empty() => "127.0.0.1".to_owned(),
            "tcp" | "tcp4" | "tcp6" => address.to_owned(),
            "unix" => escape(address),
            _ => return None,
        };
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let [user, password, path, query] = [user, password, path, query].map(str::to_owned);
        Some(Self { user, password, hosts, path, query, ..Self::empty("mysql") })
    }

    fn of_url(text: &str) -> Result<Self, TargetError> {
        // Java programs use `jdbc:postgresql://…`, and Python programs name their driver: `postgresql+asyncpg://…`.
        let (is_jdbc, text) = text.strip_prefix("jdbc:").map_or((false, text), |rest| (true, rest));
        let (written, mut rest) = text.split_once(':').ok_or(TargetError::MissingProtocol)?;
        if let Some((mode, _)) = rest
            .split_once("://")
            .filter(|(mode, _)| is_jdbc && mode.bytes().all(|byte| byte.is_ascii_alphabetic()))
        {
            // `jdbc:mysql:loadbalance://…`
            rest = &rest[mode.len() + 1..];
        }

        let name = written.split('+').next().unwrap_or_default().to_lowercase();
        let (protocol, scheme) = protocols::by_scheme(&name).ok_or_else(|| {
            // In `Server=db;Pwd=a:b` and `user:password@db`, the text before the colon is not a scheme and must not be shown.
            if !name.is_empty() && name.chars().all(|character| character.is_ascii_alphanumeric()) {
                TargetError::UnknownProtocol { name: name.clone() }
            } else {
                TargetError::MissingProtocol
            }
        })?;

        // Each host in a list may repeat the scheme.
        let rest =
            &if protocol.is_http() { rest.to_owned() } else { rest.replace(&format!(",{written}://"), ",") };
        let rest = &escape_login(rest)?;
        // The URLs of libpq have no fragment.
        let rest = if protocol.is_postgres() { rest } else { rest.split('#').next().unwrap_or_default() };
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
            // `jdbc:postgresql:DATABASE`
            None if is_jdbc => ("localhost", rest.trim_start_matches('/')),
            None if protocol.needs_host => return Err(TargetError::MissingSlashes { scheme: name }),
            None => ("", rest),
        };

        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        // In `app:123/rest@db`, a password with a slash looks like a port and a path.
        if login.is_empty() && hosts.contains(':') && path.contains('@') && !protocol.is_http() {
            return Err(TargetError::SlashInPassword);
        }
        let (user, password) = login.split_once(':').unwrap_or((login, ""));

        // JDBC drivers decode their options as forms do.
        let query = if is_jdbc { query.replace('+', "%20") } else { query.to_owned() };
        let hosts = hosts.to_owned();
        let path = path.to_owned();
        Ok(Self { protocol, scheme, user: unescape(user), password: unescape(password), hosts, path, query })
    }
}

/// Converts `key=value key = 'a \' b'` to a query (PostgreSQL's manual, "Keyword/Value Connection Strings").
fn libpq_pairs(text: &str) -> Result<String, TargetError> {
    let mut pairs = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let (key, after) = rest.split_once('=').ok_or(TargetError::InvalidPairs)?;
        let key = key.trim_end();
        let after = after.trim_start();
        let is_quoted = after.starts_with('\'');
        let mut characters = after[usize::from(is_quoted)..].chars();
        let mut value = String::new();
        loop {
            match characters.next() {
                None if is_quoted => return Err(TargetError::InvalidPairs),
                None => break,
                Some('\'') if is_quoted => break,
                Some(character) if character.is_whitespace() && !is_quoted => break,
                Some('\\') => value.extend(characters.next()),
                Some(character) => value.push(character),
            }
        }
        if key.is_empty() || key.contains(char::is_whitespace) {
            return Err(TargetError::InvalidPairs);
        }
        // libpq treats an empty value as no value.
        pairs.extend((!value.is_empty()).then(|| format!("{}={}", escape(key), escape(&value))));
        rest = characters.as_str().trim_start();
    }
    Ok(pairs.join("&"))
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
