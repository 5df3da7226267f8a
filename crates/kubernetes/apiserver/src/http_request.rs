//! An HTTP request before authentication and routing.

use api::{Upgrade, User};
use object::Text;
use percent_encoding::percent_decode_str;

/// The WebSocket subprotocols for container streams, newest first
/// (`k8s.io/apimachinery/pkg/util/remotecommand`).
const CHANNEL_PROTOCOLS: [&str; 2] = ["v5.channel.k8s.io", "v4.channel.k8s.io"];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpRequest {
    /// The method, in upper case.
    pub method: Text,
    /// The path with its query, still percent-encoded.
    pub target: Text,
    /// The headers in their order, names in lower case.
    pub headers: Vec<(Text, Text)>,
    /// The body, with any transfer encoding removed.
    pub body: Vec<u8>,
    /// The user from a verified client certificate.
    pub certificate_user: Option<User>,
}

impl HttpRequest {
    /// Returns the first header of a name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(found, _)| **found == *name).map(|(_, value)| &**value)
    }

    /// Returns the protocol upgrade that the `Connection` header requests.
    pub(crate) fn upgrade(&self) -> Option<Upgrade> {
        let upgrades = self.header("connection")?.to_ascii_lowercase().contains("upgrade");
        let offered = self.headers.iter().filter(|(name, _)| &**name == "sec-websocket-protocol");
        let offered: Vec<&str> = offered.flat_map(|(_, names)| names.split(',')).map(str::trim).collect();
        let known = CHANNEL_PROTOCOLS.into_iter().find(|known| offered.contains(known));
        upgrades.then(|| known.map_or(Upgrade::Other, Upgrade::Channels))
    }

    /// Returns a query parameter whose value needs no decoding.
    pub(crate) fn query(&self, name: &str) -> Option<&str> {
        let (_, query) = self.target.split_once('?')?;
        query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
    }
}

/// Percent-decodes a path segment or, if `in_query`, a query component, where `+` is a space. Invalid escapes are kept.
pub(crate) fn percent_decode(text: &str, in_query: bool) -> String {
    let text = if in_query { text.replace('+', " ") } else { text.to_owned() };
    percent_decode_str(&text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::percent_decode;

    #[test]
    fn a_plus_is_a_space_only_in_a_query_and_invalid_escapes_are_kept() {
        assert_eq!(percent_decode("a+b%2Bc%zz%4", true), "a b+c%zz%4");
        assert_eq!(percent_decode("a+b%20%ff", false), "a+b \u{fffd}");
    }
}
