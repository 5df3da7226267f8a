//! IP addresses and CIDRs, with the error messages of Go's `net/netip`.

use std::fmt::{self, Display};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An address with a prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cidr {
    pub(crate) address: IpAddr,
    pub(crate) bits: u8,
}

/// A string that is not an acceptable IP address.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IpError {
    #[error("IP Address {text:?} parse error during conversion from string: ParseAddr({text:?}): {reason}")]
    Syntax { text: String, reason: &'static str },
    #[error("IP address {text:?} with zone value is not allowed")]
    Zone { text: String },
    #[error("IPv4-mapped IPv6 address {text:?} is not allowed")]
    Ipv4Mapped { text: String },
}

/// A string that is not a CIDR. Upstream repeats the prefix of the message.
#[derive(Debug, thiserror::Error)]
#[error(
    "network address parse error during conversion from string: network address parse error during conversion \
     from string: netip.ParsePrefix({text:?}): {source}"
)]
pub(crate) struct CidrError {
    text: String,
    source: PrefixError,
}

/// The cause of a [`CidrError`].
#[derive(Debug, thiserror::Error)]
enum PrefixError {
    #[error("no '/'")]
    NoSlash,
    #[error("ParseAddr({text:?}): {reason}")]
    Address { text: String, reason: &'static str },
    #[error("bad bits after slash: {text:?}")]
    InvalidLength { text: String },
    #[error("prefix length out of range")]
    LengthOutOfRange,
}

pub(crate) fn parse_ip(text: &str) -> Result<IpAddr, IpError> {
    if let Some((address, _)) = text.split_once('%')
        && address.parse::<Ipv6Addr>().is_ok()
    {
        return Err(IpError::Zone { text: text.to_owned() });
    }
    match text.parse::<IpAddr>() {
        Ok(IpAddr::V6(address)) if address.to_ipv4_mapped().is_some() => {
            Err(IpError::Ipv4Mapped { text: text.to_owned() })
        }
        Ok(address) => Ok(address),
        Err(_) => Err(IpError::Syntax { text: text.to_owned(), reason: address_error_reason(text) }),
    }
}

/// Returns Go's reason why a string is not an IP address.
fn address_error_reason(text: &str) -> &'static str {
    match text.find(['.', ':']).map(|at| &text[at..=at]) {
        Some(".") => {
            let parts: Vec<&str> = text.split('.').collect();
            if parts.iter().any(|part| part.is_empty()) {
                "IPv4 field must have at least one digit"
            } else if parts.iter().any(|part| part.bytes().any(|byte| !byte.is_ascii_digit())) {
                "unexpected character"
            } else if parts.iter().any(|part| part.len() > 1 && part.starts_with('0')) {
                "IPv4 field has octet with leading zero"
            } else if parts.iter().any(|part| part.parse::<u8>().is_err()) {
                "IPv4 field has value >255"
            } else if parts.len() < 4 {
                "IPv4 address too short"
            } else {
                "IPv4 address too long"
            }
        }
        Some(_) => "unexpected character",
        None => "unable to parse IP",
    }
}

impl Cidr {
    pub(crate) fn parse(text: &str) -> Result<Self, CidrError> {
        let fails = |source| CidrError { text: text.to_owned(), source };
        let (address, bits) = text.rsplit_once('/').ok_or_else(|| fails(PrefixError::NoSlash))?;
        let address: IpAddr = address.parse().map_err(|_| {
            fails(PrefixError::Address { text: address.to_owned(), reason: address_error_reason(address) })
        })?;
        let plain = !bits.is_empty() && bits.bytes().all(|byte| byte.is_ascii_digit());
        if !plain || (bits.len() > 1 && bits.starts_with('0')) {
            return Err(fails(PrefixError::InvalidLength { text: bits.to_owned() }));
        }
        let bits_max = if address.is_ipv4() { 32 } else { 128 };
        let bits = bits.parse().ok().filter(|bits| *bits <= bits_max);
        let bits = bits.ok_or_else(|| fails(PrefixError::LengthOutOfRange))?;
        Ok(Self { address, bits })
    }

    /// Returns the CIDR with its host bits cleared.
    pub(crate) fn masked(self) -> Self {
        let address = match self.address {
            IpAddr::V4(address) => {
                let mask = u32::MAX.checked_shl(32 - u32::from(self.bits)).unwrap_or(0);
                IpAddr::V4(Ipv4Addr::from(u32::from(address) & mask))
            }
            IpAddr::V6(address) => {
                let mask = u128::MAX.checked_shl(128 - u32::from(self.bits)).unwrap_or(0);
                IpAddr::V6(Ipv6Addr::from(u128::from(address) & mask))
            }
        };
        Self { address, ..self }
    }

    pub(crate) fn contains(self, address: IpAddr) -> bool {
        address.is_ipv4() == self.address.is_ipv4()
            && Self { address, ..self }.masked().address == self.masked().address
    }
}

impl Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.bits)
    }
}

pub(crate) fn is_link_local_multicast(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.octets()[..3] == [224, 0, 0],
        IpAddr::V6(address) => address.segments()[0] & 0xff0f == 0xff02,
    }
}

pub(crate) fn is_link_local_unicast(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

pub(crate) fn is_global_unicast(address: IpAddr) -> bool {
    let broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
    !broadcast
        && !address.is_unspecified()
        && !address.is_loopback()
        && !address.is_multicast()
        && !is_link_local_unicast(address)
}
