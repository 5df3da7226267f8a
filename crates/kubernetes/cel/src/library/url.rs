//! URL parsing compatible with `ParseRequestURI` of Go's `net/url`.

use std::collections::BTreeMap;

/// A URL: absolute, or a path that begins with a slash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    pub(crate) text: String,
    pub(crate) scheme: String,
    /// The host, including the port.
    pub(crate) host: String,
    /// The escaped path.
    pub(crate) path: String,
    query: String,
}

/// A string that is not a URL, worded as by Go's `net/url`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("parse {text:?}: {source}")]
pub struct UrlError {
    text: String,
    source: UrlSyntaxError,
}

/// The cause of a [`UrlError`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum UrlSyntaxError {
    #[error("net/url: invalid control character in URL")]
    ControlCharacter,
    #[error("empty url")]
    Empty,
    #[error("invalid URI for request")]
    Relative,
    #[error("missing protocol scheme")]
    MissingScheme,
    #[error("missing ']' in host")]
    MissingBracket,
    #[error("invalid port {0:?} after host")]
    InvalidPort(String),
    #[error("invalid character {0:?} in host name")]
    InvalidHostCharacter(String),
    #[error("invalid URL escape {0:?}")]
    InvalidEscape(String),
}

impl Url {
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        read(text).map_err(|source| UrlError { text: text.to_owned(), source })
    }

    /// Returns the URL as it was written.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the host without port and brackets.
    pub(crate) fn hostname(&self) -> &str {
        let host = self.host.strip_suffix(self.port()).unwrap_or(&self.host);
        let host = if self.port().is_empty() { host } else { host.strip_suffix(':').unwrap_or(host) };
        host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
    }

    /// Returns the port, empty if there is none.
    pub(crate) fn port(&self) -> &str {
        let after_bracket = self.host.rfind(']').map_or(0, |at| at + 1);
        self.host[after_bracket..].rsplit_once(':').map_or("", |(_, port)| port)
    }

    /// Returns the values of each parameter, in the order of their names.
    pub(crate) fn queries(&self) -> BTreeMap<String, Vec<String>> {
        let mut queries: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for part in self.query.split('&').filter(|part| !part.is_empty() && !part.contains(';')) {
            let (key, value) = part.split_once('=').unwrap_or((part, ""));
            if let (Some(key), Some(value)) = (unescape(key, true), unescape(value, true)) {
                queries.entry(key).or_default().push(value);
            }
        }
        queries
    }
}

fn read(text: &str) -> Result<Url, UrlSyntaxError> {
    if text.bytes().any(|byte| byte < b' ' || byte == 0x7f) {
        return Err(UrlSyntaxError::ControlCharacter);
    }
    if text.is_empty() {
        return Err(UrlSyntaxError::Empty);
    }
    let (scheme, rest) = split_scheme(text)?;
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    if !rest.starts_with('/') {
        if scheme.is_empty() {
            return Err(UrlSyntaxError::Relative);
        }
        // An opaque URL such as `mailto:user` has neither host nor path.
        let host = String::new();
        let path = String::new();
        return Ok(Url { text: text.to_owned(), scheme, host, path, query: query.to_owned() });
    }
    let authority = rest.strip_prefix("//").filter(|_| !scheme.is_empty() || !rest.starts_with("///"));
    let (host, path) = match authority {
        Some(rest) => {
            let end = rest.find('/').unwrap_or(rest.len());
            (host_of(&rest[..end])?, &rest[end..])
        }
        None => (String::new(), rest),
    };
    let Some(plain) = unescape(path, false) else { return Err(bad_escape(path)) };
    let path = if path.bytes().all(is_path_byte) { path.to_owned() } else { escape(&plain) };
    Ok(Url { text: text.to_owned(), scheme, host, path, query: query.to_owned() })
}

fn split_scheme(text: &str) -> Result<(String, &str), UrlSyntaxError> {
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' => {}
            b'0'..=b'9' | b'+' | b'-' | b'.' if at > 0 => {}
            b':' if at == 0 => return Err(UrlSyntaxError::MissingScheme),
            b':' => return Ok((text[..at].to_lowercase(), &text[at + 1..])),
            _ => break,
        }
    }
    Ok((String::new(), text))
}

fn host_of(authority: &str) -> Result<String, UrlSyntaxError> {
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    let after = match host.strip_prefix('[') {
        Some(inside) => match inside.find(']') {
            Some(end) => &inside[end + 1..],
            None => return Err(UrlSyntaxError::MissingBracket),
        },
        None => host.find(':').map_or("", |at| &host[at..]),
    };
    let port_is_good = after.is_empty()
        || after.strip_prefix(':').is_some_and(|port| port.bytes().all(|byte| byte.is_ascii_digit()));
    if !port_is_good {
        return Err(UrlSyntaxError::InvalidPort(after.to_owned()));
    }
    if let Some(wrong) = host.chars().find(|c| " \"<>^`{}|\\".contains(*c)) {
        return Err(UrlSyntaxError::InvalidHostCharacter(wrong.to_string()));
    }
    unescape(host, false).ok_or_else(|| bad_escape(host))
}

fn is_path_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_.~$&+,/:;=@!'()*%[]".contains(&byte)
}

fn escape(path: &str) -> String {
    let keep = |byte: u8| is_path_byte(byte) && !b"%[]!'()*;,".contains(&byte);
    path.bytes()
        .map(|byte| if keep(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

fn bad_escape(text: &str) -> UrlSyntaxError {
    let is_bad = |at: &usize| {
        let digits = text.as_bytes().get(at + 1..at + 3);
        !digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    let at = text.match_indices('%').map(|(at, _)| at).find(is_bad).unwrap_or(0);
    UrlSyntaxError::InvalidEscape(text[at..].chars().take(3).collect())
}

fn unescape(text: &str, plus: bool) -> Option<String> {
    let bytes = text.as_bytes();
    let mut plain = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        if *byte == b'%' {
            let digits =
                bytes.get(at + 1..at + 3).filter(|digits| digits.iter().all(u8::is_ascii_hexdigit))?;
            plain.push(u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?);
            at += 3;
        } else {
            plain.push(if plus && *byte == b'+' { b' ' } else { *byte });
            at += 1;
        }
    }
    Some(String::from_utf8_lossy(&plain).into_owned())
}

#[cfg(test)]
mod tests {
    use super::Url;

    #[test]
    fn urls_are_parsed_into_components() {
        let url = Url::parse("https://u:p@[::1]:80/a%20b?x=1&x=2&y").expect("a URL");
        assert_eq!((&*url.host, url.hostname(), url.port(), &*url.path), ("[::1]:80", "::1", "80", "/a%20b"));
        assert_eq!(url.queries()["x"], ["1", "2"]);
        assert_eq!(Url::parse("/a").expect("a path").path, "/a");
        let message = |text: &str| Url::parse(text).expect_err("no URL").to_string();
        assert_eq!(message("x"), "parse \"x\": invalid URI for request");
        assert_eq!(message("https://a:b/"), "parse \"https://a:b/\": invalid port \":b\" after host");
        assert_eq!(message("/%zz"), "parse \"/%zz\": invalid URL escape \"%zz\"");
    }
}
