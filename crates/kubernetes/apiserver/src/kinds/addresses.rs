//! Parsing and validation of IP addresses and CIDRs, compatible with Go.
//!
//! Upstream: `k8s.io/apimachinery/pkg/util/validation/ip.go`.

use super::path::{ErrorList, PathRef};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An IP address and the irregularities of its spelling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Address {
    /// The address. As in Go, an IPv4-mapped IPv6 address is treated as IPv4.
    pub ip: IpAddr,
    /// Whether a number has a leading zero.
    padded: bool,
    /// Whether it was written as an IPv4-mapped IPv6 address.
    mapped: bool,
}

/// Parses an address like Go's legacy parser, which ignores leading zeros.
pub fn parse(text: &str) -> Option<Address> {
    if text.contains(':') {
        let ip: Ipv6Addr = text.parse().ok()?;
        let inner = ip.to_ipv4_mapped();
        return Some(Address {
            ip: inner.map_or(ip.into(), Into::into),
            padded: false,
            mapped: inner.is_some(),
        });
    }
    let mut parts = text.split('.');
    let mut bytes = [0_u8; 4];
    let mut padded = false;
    for byte in &mut bytes {
        let part = parts.next()?;
        if part.is_empty() || !part.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        *byte = part.parse().ok()?;
        padded |= part.len() > 1 && part.starts_with('0');
    }
    parts.next().is_none().then(|| Address { ip: Ipv4Addr::from(bytes).into(), padded, mapped: false })
}

/// A CIDR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    address: Address,
    prefix: u8,
    padded: bool,
}

impl Range {
    /// Parses a CIDR like Go's legacy parser.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, length) = text.split_once('/')?;
        let address = parse(address)?;
        let good = !length.is_empty() && length.bytes().all(|b| b.is_ascii_digit());
        let prefix: u8 = length.parse().ok().filter(|_| good)?;
        let bits = if address.ip.is_ipv4() && !address.mapped { 32 } else { 128 };
        let padded = length.len() > 1 && length.starts_with('0');
        (prefix <= bits).then_some(Self { address, prefix, padded })
    }

    pub fn is_v6(self) -> bool {
        self.address.ip.is_ipv6()
    }

    pub fn first(self) -> IpAddr {
        match self.address.ip {
            IpAddr::V4(ip) => {
                let mask = u32::MAX.checked_shl(32 - u32::from(self.prefix.min(32))).unwrap_or(0);
                Ipv4Addr::from(u32::from(ip) & mask).into()
            }
            IpAddr::V6(ip) => {
                let mask = u128::MAX.checked_shl(128 - u32::from(self.prefix)).unwrap_or(0);
                Ipv6Addr::from(u128::from(ip) & mask).into()
            }
        }
    }

    /// Returns whether this CIDR strictly contains the other.
    pub fn holds(self, other: Self) -> bool {
        let within = Self { address: other.address, ..self };
        within.first() == self.first() && self.prefix < other.prefix && self.is_v6() == other.is_v6()
    }

    /// Writes the range in its canonical form.
    pub fn canonical(self) -> String {
        format!("{}/{}", self.first(), self.prefix)
    }
}

/// Validates an IP address in a legacy field, which accepts non-canonical forms.
pub fn address(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    at.messages(errors, text, messages(text));
}

fn messages(text: &str) -> Vec<String> {
    let Some(found) = parse(text) else {
        return vec!["must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)".to_owned()];
    };
    let rules = [
        (found.padded, "must not have leading 0s"),
        (found.mapped, "must not be an IPv4-mapped IPv6 address"),
    ];
    rules.iter().filter(|(broken, _)| *broken).map(|(_, detail)| (*detail).to_owned()).collect()
}

/// Returns the errors of an IP address that must be canonical.
pub fn canonical_address_errors(text: &str) -> Vec<String> {
    let canonical = parse(text).map(|found| found.ip.to_string());
    match (messages(text), canonical) {
        (messages, Some(canonical)) if messages.is_empty() && canonical != text => {
            vec![format!("must be in canonical form ({canonical:?})")]
        }
        (messages, _) => messages,
    }
}

/// Checks an address that must be in its canonical form.
pub fn canonical_address(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    at.messages(errors, text, canonical_address_errors(text));
}

/// Validates a CIDR in a legacy field, which accepts non-canonical forms.
pub fn range(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let Some(found) = Range::parse(text) else {
        let detail = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
        return at.invalid(errors, text, detail);
    };
    if found.padded || found.address.padded {
        at.invalid(errors, text, "must not have leading 0s in IP or prefix length");
    } else if found.address.mapped {
        at.invalid(errors, text, "must not have an IPv4-mapped IPv6 address");
    } else if found.address.ip != found.first() {
        at.invalid(errors, text, "must not have bits set beyond the prefix length");
    }
}

/// Validates a CIDR that must be canonical.
pub fn canonical_range(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let before = errors.len();
    range(text, at, errors);
    if let (Some(found), true) = (Range::parse(text), before == errors.len()) {
        let canonical = found.canonical();
        if canonical != text {
            at.invalid(errors, text, &format!("must be in canonical form ({canonical:?})"));
        }
    }
}

/// Checks that an IP address is usable as an endpoint.
pub fn endpoint(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    let Some(Address { ip, .. }) = parse(text) else {
        return at.invalid(errors, text, "must be a valid IP address");
    };
    let (local, group) = match ip {
        IpAddr::V4(ip) => (ip.is_link_local(), ip.octets()[..3] == [224, 0, 0]),
        IpAddr::V6(ip) => (ip.is_unicast_link_local(), ip.segments()[0] & 0xff0f == 0xff02),
    };
    let rules = [
        (ip.is_unspecified(), format!("may not be unspecified ({text})")),
        (ip.is_loopback(), "may not be in the loopback range (127.0.0.0/8, ::1/128)".to_owned()),
        (local, "may not be in the link-local range (169.254.0.0/16, fe80::/10)".to_owned()),
        (group, "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)".to_owned()),
    ];
    for (_, detail) in rules.iter().filter(|(broken, _)| *broken) {
        at.invalid(errors, text, detail);
    }
}

/// Warns about a non-canonical IP address.
pub fn warn_address(text: &str, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let Some(found) = parse(text) else { return };
    let canonical = found.ip.to_string();
    if found.padded || found.mapped {
        warnings.push(format!("{at}: non-standard IP address {text:?} is invalid: use {canonical:?}"));
    } else if canonical != text {
        warnings.push(format!(
            "{at}: IPv6 address {text:?} should be in RFC 5952 canonical format ({canonical:?})"
        ));
    }
}

/// Warns about a non-canonical CIDR.
pub fn warn_range(text: &str, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let Some(found) = Range::parse(text) else { return };
    let canonical = found.canonical();
    if found.address.ip != found.first() {
        let single = format!("{}/{}", found.address.ip, if found.is_v6() { 128 } else { 32 });
        warnings.push(format!(
            "{at}: CIDR value {text:?} is ambiguous in this context (should be {canonical:?} or {single:?}?)"
        ));
    }
    if found.padded || found.address.padded || found.address.mapped {
        warnings.push(format!("{at}: non-standard CIDR value {text:?} is invalid: use {canonical:?}"));
    } else if found.is_v6() && found.address.ip == found.first() && canonical != text {
        warnings.push(format!(
            "{at}: IPv6 CIDR value {text:?} should be in RFC 5952 canonical format ({canonical:?})"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::{Range, parse};

    #[test]
    fn addresses_are_read_as_go_reads_them() {
        for (text, expected) in [
            ("10.0.0.1", Some("10.0.0.1")),
            ("010.0.0.01", Some("10.0.0.1")),
            ("::ffff:1.2.3.4", Some("1.2.3.4")),
            ("2001:DB8::0:1", Some("2001:db8::1")),
            ("1.2.3", None),
            ("1.2.3.256", None),
            ("1.2.3.+4", None),
            ("", None),
        ] {
            let found = parse(text).map(|address| address.ip.to_string());
            assert_eq!(found.as_deref(), expected, "{text:?}");
        }
    }

    #[test]
    fn cidrs_are_masked_to_their_network_address() {
        for (text, expected) in [
            ("10.1.2.3/8", Some("10.0.0.0/8")),
            ("0.0.0.0/0", Some("0.0.0.0/0")),
            ("2001:db8::1/64", Some("2001:db8::/64")),
            ("::/0", Some("::/0")),
            ("10.0.0.0/33", None),
            ("10.0.0.0", None),
        ] {
            assert_eq!(Range::parse(text).map(Range::canonical).as_deref(), expected, "{text:?}");
        }
        let range = |text: &str| Range::parse(text).expect("the text is a range");
        assert!(range("10.0.0.0/8").holds(range("10.1.0.0/16")));
        assert!(!range("10.0.0.0/8").holds(range("11.1.0.0/16")));
        assert!(!range("10.0.0.0/8").holds(range("10.0.0.0/8")));
    }
}
