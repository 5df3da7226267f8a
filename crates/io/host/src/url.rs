//! URLs of servers and proxies, and percent coding.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::fmt;
use url::Host;

/// Everything but the unreserved characters of RFC 3986, §2.3.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The URL of a server or proxy. `Display` and `Debug` omit the user name and password.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    /// In lower case.
    pub scheme: String,
    /// The user name and password, percent-decoded.
    pub login: Option<(String, String)>,
    /// An IPv6 address has no brackets.
    pub host: String,
    /// The port if the URL states one, even if it is the scheme's default.
    pub port: Option<u16>,
    /// Without a trailing slash. The query is dropped, as in client-go.
    pub path: String,
}

impl Url {
    /// Parses an absolute URL with a host. There is no error value, because the text may contain a password.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.trim().split_once("://")?;
        // The WHATWG parser rejects the zone of a link-local IPv6 address, as in `[fe80::1%eth0]`.
        let authority = &rest[..rest.find(['/', '?', '#']).unwrap_or(rest.len())];
        let zone = authority.strip_prefix('[').and_then(|host| host.get(host.find('%')?..host.find(']')?));
        let (zone, rest) = zone.map_or(("", rest.to_owned()), |zone| (zone, rest.replacen(zone, "", 1)));
        // For `http` and `https` the WHATWG parser drops default ports and rewrites hosts (`0x7f.1`), which Go does not.
        // It does neither for a scheme that it does not know.
        let url = url::Url::parse(&format!("generic://{rest}")).ok()?;
        let host = match url.host()? {
            Host::Domain(name) => unescape(name),
            Host::Ipv4(address) => address.to_string(),
            Host::Ipv6(address) => format!("{address}{zone}"),
        };
        let is_host = |character: char| character.is_alphanumeric() || "-._:%".contains(character);
        let is_valid = !scheme.is_empty() && !host.is_empty() && host.chars().all(is_host);
        let has_login = !url.username().is_empty() || url.password().is_some();
        is_valid.then(|| Self {
            scheme: scheme.to_lowercase(),
            login: has_login
                .then(|| (unescape(url.username()), unescape(url.password().unwrap_or_default()))),
            host,
            port: url.port(),
            path: url.path().trim_end_matches('/').to_owned(),
        })
    }

    /// Returns whether the scheme is `http` or `https`.
    pub fn is_http(&self) -> bool {
        matches!(self.scheme.as_str(), "http" | "https")
    }

    /// Returns whether the scheme is `https`.
    pub fn is_secure(&self) -> bool {
        self.scheme == "https"
    }

    /// Returns the port, or the scheme's default.
    pub fn port(&self) -> u16 {
        self.port.unwrap_or(match self.scheme.as_str() {
            "https" => 443,
            "socks5" | "socks5h" => 1080,
            _ => 80,
        })
    }

    /// Returns `host:port`, as in a `CONNECT` request.
    pub fn host_port(&self) -> String {
        format!("{}:{}", self.bracketed(), self.port())
    }

    /// Returns the value of the `Host` header.
    pub fn authority(&self) -> String {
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

/// Percent-encodes a path segment or a query value.
pub fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Percent-decodes a text. Malformed escapes are kept, and invalid UTF-8 becomes U+FFFD.
pub fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, shown: &str, place: &str) {
        let url = Url::parse(text).unwrap_or_else(|| panic!("{text} is an address"));
        assert_eq!((url.to_string().as_str(), url.host_port().as_str()), (shown, place));
    }

    #[test]
    fn urls_are_parsed_into_their_parts() {
        check("https://a.io", "https://a.io", "a.io:443");
        check("HTTPS://a.io:6443/", "https://a.io:6443", "a.io:6443");
        check("https://a.io/k8s/clusters/c-1/?x=y", "https://a.io/k8s/clusters/c-1", "a.io:443");
        check("https://[::1]:6443/a", "https://[::1]:6443/a", "[::1]:6443");
        check("http://[fd00::1]", "http://[fd00::1]", "[fd00::1]:80");
        check("tcp://[fe80::1%eth0]:80", "tcp://[fe80::1%eth0]:80", "[fe80::1%eth0]:80");
        check("https://A.io:443", "https://A.io:443", "A.io:443");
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
    fn invalid_urls_are_rejected() {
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
