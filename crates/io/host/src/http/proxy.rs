//! Proxy selection from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.
//!
//! The rules are those of `golang.org/x/net/http/httpproxy`, which kubectl uses.

use super::error::ConnectError;
use crate::url::Url;
use std::net::IpAddr;

/// The supported proxy schemes.
const SCHEMES: [&str; 4] = ["http", "https", "socks5", "socks5h"];

/// Returns the proxy that the environment selects for a server.
pub fn from_environment(
    server: &Url,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<Option<Url>, ConnectError> {
    let set = |names: [&'static str; 2]| {
        let mut found = names.into_iter().filter_map(|name| Some((name, variable(name)?)));
        found.find(|(_, value)| !value.trim().is_empty())
    };
    let names =
        if server.is_secure() { ["HTTPS_PROXY", "https_proxy"] } else { ["HTTP_PROXY", "http_proxy"] };
    let Some((name, value)) = set(names) else { return Ok(None) };
    let exceptions = set(["NO_PROXY", "no_proxy"]).map(|(_, value)| value).unwrap_or_default();
    if is_direct(&server.host, server.port(), &exceptions) {
        return Ok(None);
    }
    parse(&value).map(Some).ok_or(ConnectError::InvalidProxyVariable { name })
}

/// Parses the URL of a proxy. The default scheme is `http`.
pub fn parse(text: &str) -> Option<Url> {
    let proxy = Url::parse(text).or_else(|| Url::parse(&format!("http://{text}")));
    proxy.filter(|proxy| SCHEMES.contains(&proxy.scheme.as_str()))
}

/// Returns whether a server bypasses the proxy.
fn is_direct(host: &str, port: u16, exceptions: &str) -> bool {
    let host = host.to_lowercase();
    let address: Option<IpAddr> = host.parse().ok();
    if host == "localhost" || address.is_some_and(|address| address.to_canonical().is_loopback()) {
        return true;
    }
    exceptions.split(',').any(|rule| matches(rule.trim().to_lowercase().as_str(), &host, address, port))
}

/// Returns whether one entry of `NO_PROXY` matches a server.
fn matches(rule: &str, host: &str, address: Option<IpAddr>, port: u16) -> bool {
    if rule == "*" {
        return true;
    }
    if let Some((network, bits)) = rule.split_once('/') {
        let network = network.parse::<IpAddr>();
        let bits = bits.parse::<u32>();
        return matches!((network, bits, address), (Ok(network), Ok(bits), Some(address)) if contains(network, bits, address));
    }
    let (name, rule_port) = split_port(rule);
    if name.is_empty() || rule_port.is_some_and(|rule_port| rule_port != port.to_string()) {
        return false;
    }
    match (name.parse::<IpAddr>(), address) {
        (Ok(named), Some(address)) => named.to_canonical() == address.to_canonical(),
        (Ok(_), None) | (Err(_), Some(_)) => false,
        (Err(_), None) => match name.strip_prefix("*.").or_else(|| name.strip_prefix('.')) {
            // A leading dot matches subdomains only.
            Some(domain) => host.strip_suffix(domain).is_some_and(|before| before.ends_with('.')),
            None => host.strip_suffix(name).is_some_and(|before| before.is_empty() || before.ends_with('.')),
        },
    }
}

/// Splits `host:port` and `[address]:port`; an IPv6 address may stand alone.
fn split_port(rule: &str) -> (&str, Option<&str>) {
    if let Some((address, port)) = rule.strip_prefix('[').and_then(|rule| rule.split_once(']')) {
        return (address, port.strip_prefix(':'));
    }
    match rule.split_once(':') {
        Some((host, port)) if !port.contains(':') => (host, Some(port)),
        _ => (rule, None),
    }
}

/// Returns whether an address is in the CIDR range `network/bits`.
fn contains(network: IpAddr, bits: u32, address: IpAddr) -> bool {
    let number = |address: IpAddr| match address.to_canonical() {
        IpAddr::V4(address) => (32_u32, u128::from(address.to_bits())),
        IpAddr::V6(address) => (128, address.to_bits()),
    };
    let (width, network) = number(network);
    let (other_width, address) = number(address);
    let shift = width.checked_sub(bits);
    width == other_width
        && shift.is_some_and(|shift| {
            network.checked_shr(shift).unwrap_or(0) == address.checked_shr(shift).unwrap_or(0)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(server: &str, environment: &[(&str, &str)]) -> Result<String, String> {
        let variable = |name: &str| {
            environment.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        };
        let proxy =
            from_environment(&Url::parse(server).unwrap(), &variable).map_err(|error| error.to_string())?;
        Ok(proxy.map(|proxy| proxy.to_string()).unwrap_or_default())
    }

    #[test]
    fn the_proxy_is_chosen_by_scheme_and_its_own_scheme_is_optional() {
        let both = [("HTTPS_PROXY", "proxy:3128"), ("http_proxy", "http://plain:80/")];
        assert_eq!(proxy("https://a.io", &both).unwrap(), "http://proxy:3128");
        assert_eq!(proxy("http://a.io", &both).unwrap(), "http://plain:80");
        assert_eq!(proxy("https://a.io", &both[1..]).unwrap(), "");
        let socks = [("https_proxy", "socks5://127.0.0.1:1080")];
        assert_eq!(proxy("https://a.io", &socks).unwrap(), "socks5://127.0.0.1:1080");
        let wrong = proxy("https://a.io", &[("HTTPS_PROXY", "ftp://me:hunter2@proxy")]).unwrap_err();
        assert!(
            wrong.starts_with("HTTPS_PROXY is not a valid proxy URL") && !wrong.contains("hunter2"),
            "{wrong}"
        );
    }

    #[test]
    fn an_empty_variable_does_not_hide_its_lowercase_form() {
        let empty =
            [("HTTPS_PROXY", ""), ("https_proxy", "proxy:3128"), ("NO_PROXY", ""), ("no_proxy", "b.io")];
        assert_eq!(proxy("https://a.io", &empty).unwrap(), "http://proxy:3128");
        assert_eq!(proxy("https://b.io", &empty).unwrap(), "");
    }

    #[test]
    fn some_servers_are_reached_directly() {
        // What `NO_PROXY` says, the server, and whether it is reached without the proxy.
        let table = [
            ("", "localhost:6443", true),
            ("", "127.0.0.1:6443", true),
            ("", "[::1]:6443", true),
            ("", "api.localhost", false),
            ("*", "a.io", true),
            ("a.io", "a.io", true),
            ("a.io", "api.A.io", true),
            ("a.io", "data.io", false),
            (".a.io", "a.io", false),
            ("b.io, .a.io", "api.a.io", true),
            ("*.a.io", "api.a.io", true),
            ("a.io:6443", "a.io:6443", true),
            ("a.io:6443", "a.io", false),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("0.0.0.0/0", "11.1.2.3", true),
            ("10.1.2.3", "10.1.2.3:6443", true),
            ("10.1.2.3:443", "10.1.2.3:6443", false),
            ("fd00::/8", "[fd00::1]", true),
            ("fd00::1", "[fd00::1]:6443", true),
            ("[fd00::1]:6443", "[fd00::1]:6443", true),
            ("2.3", "10.1.2.3", false),
            ("10.0.0.0/99,:80,/", "10.1.2.3", false),
        ];
        for (exceptions, server, direct) in table {
            let environment = [("HTTPS_PROXY", "http://proxy"), ("NO_PROXY", exceptions)];
            let expected = if direct { "" } else { "http://proxy" };
            assert_eq!(
                proxy(&format!("https://{server}"), &environment).unwrap(),
                expected,
                "{exceptions} {server}"
            );
        }
    }
}
