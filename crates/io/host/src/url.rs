//! Addresses of servers and proxies, of which no password is ever shown.

use std::fmt;

/// An address as kubeconfigs and environments write it.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    /// The scheme, in lower case.
    pub scheme: String,
    /// The name and password that stand before the host.
    pub login: Option<(String, String)>,
    /// The host, an IPv6 address without its brackets.
    pub host: String,
    /// The port, if it is written.
    pub port: Option<u16>,
    /// The path without a slash at its end; a query is left out, as client-go does.
    pub path: String,
}

impl Url {
    /// Reads an address that says its scheme and host.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.trim().split_once("://")?;
        let rest = rest.split(['?', '#']).next()?;
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (login, place) = match authority.rsplit_once('@') {
            Some((login, place)) => (Some(login.split_once(':').unwrap_or((login, ""))), place),
            None => (None, authority),
        };
        let (host, port) = match place.strip_prefix('[') {
            Some(address) => address.split_once(']')?,
            None => place.split_at(place.find(':').unwrap_or(place.len())),
        };
        let port = match port.strip_prefix(':') {
            Some("") => None,
            Some(port) => Some(port.parse().ok()?),
            None if port.is_empty() => None,
            None => return None,
        };
        let is_host = |letter: char| letter.is_alphanumeric() || "-._:%".contains(letter);
        let is_right = !scheme.is_empty() && !host.is_empty() && host.chars().all(is_host);
        is_right.then(|| Self {
            scheme: scheme.to_lowercase(),
            login: login.map(|(name, password)| (unescape(name), unescape(password))),
            host: host.to_owned(),
            port,
            path: path.trim_end_matches('/').to_owned(),
        })
    }

    /// Tells whether what goes there is encrypted.
    pub(super) fn is_secure(&self) -> bool {
        self.scheme == "https"
    }

    /// Gives the port, that of the scheme if none is written.
    pub(super) fn port(&self) -> u16 {
        self.port.unwrap_or(match self.scheme.as_str() {
            "https" => 443,
            "socks5" | "socks5h" => 1080,
            _ => 80,
        })
    }

    /// Gives host and port as a `CONNECT` names them.
    pub(super) fn place(&self) -> String {
        format!("{}:{}", self.bracketed(), self.port())
    }

    /// Gives the host, and the port if it is written, as the header `Host` has them.
    pub(super) fn authority(&self) -> String {
        let port = self.port.map(|port| format!(":{port}")).unwrap_or_default();
        format!("{}{port}", self.bracketed())
    }

    fn bracketed(&self) -> String {
        if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() }
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", self.scheme, self.authority(), self.path)
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// Replaces `%` and two digits by the byte they stand for.
pub fn unescape(text: &str) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, after)) = rest.split_first() {
        let digits = after.get(..2).and_then(|digits| std::str::from_utf8(digits).ok());
        let escaped =
            digits.filter(|_| *first == b'%').and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(escaped.unwrap_or(*first));
        rest = if escaped.is_some() { &after[2..] } else { after };
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, shown: &str, place: &str) {
        let url = Url::parse(text).unwrap_or_else(|| panic!("{text} is an address"));
        assert_eq!((url.to_string().as_str(), url.place().as_str()), (shown, place));
    }

    #[test]
    fn addresses_are_read_with_all_their_parts() {
        check("https://a.io", "https://a.io", "a.io:443");
        check("HTTPS://a.io:6443/", "https://a.io:6443", "a.io:6443");
        check("https://a.io/k8s/clusters/c-1/?x=y", "https://a.io/k8s/clusters/c-1", "a.io:443");
        check("https://[::1]:6443/a", "https://[::1]:6443/a", "[::1]:6443");
        check("http://[fd00::1]", "http://[fd00::1]", "[fd00::1]:80");
        check("socks5://127.0.0.1", "socks5://127.0.0.1", "127.0.0.1:1080");
    }

    #[test]
    fn passwords_are_read_and_never_shown() {
        let url = Url::parse("http://me:p%40ss%2@proxy:3128").unwrap();
        assert_eq!(url.login, Some(("me".to_owned(), "p@ss%2".to_owned())));
        assert_eq!(
            (url.to_string(), format!("{url:?}")),
            ("http://proxy:3128".into(), "http://proxy:3128".into())
        );
    }

    #[test]
    fn what_is_no_address_is_refused() {
        for text in [
            "",
            "a.io:6443",
            "https://",
            "https://a.io:port",
            "https://[::1",
            "https://[::1]6443",
            "://a",
            "https://a b",
        ] {
            assert_eq!(Url::parse(text), None, "{text}");
        }
    }
}
