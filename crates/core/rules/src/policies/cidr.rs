//! The CIDR blocks of `ipBlock`.

use std::net::IpAddr;

use object::Value;

/// Returns whether an address is in a block and outside of its exceptions.
pub(crate) fn is_in_block(block: &str, except: &[Value], address: IpAddr) -> bool {
    contains(block, address) && !except.iter().any(|block| contains(block.str(), address))
}

pub(crate) fn contains(block: &str, address: IpAddr) -> bool {
    let (first, length) = block.split_once('/').unwrap_or((block, "128"));
    let common = match (first.parse::<IpAddr>(), address) {
        (Ok(first), _) if first == address => return true,
        (Ok(IpAddr::V4(first)), IpAddr::V4(address)) => (first.to_bits() ^ address.to_bits()).leading_zeros(),
        (Ok(IpAddr::V6(first)), IpAddr::V6(address)) => (first.to_bits() ^ address.to_bits()).leading_zeros(),
        _ => return false,
    };
    length.parse::<u32>().is_ok_and(|length| common >= length)
}
