//! Prefix-preserving anonymization of IP addresses: addresses in one subnet stay in one subnet, and private
//! addresses stay private (Xu, Fan, Ammar, Moon: Prefix-preserving IP address anonymization, 2002).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The maximum length of an address in text.
const ADDRESS_BYTES_MAX: usize = 45;

/// Returns the length of the address or CIDR at the start of a text. Node names write addresses with dashes.
pub(super) fn length(text: &str) -> Option<usize> {
    let end = |is_part: fn(u8) -> bool| {
        text.bytes().take(ADDRESS_BYTES_MAX).take_while(|byte| is_part(*byte)).count()
    };
    let dotted = end(|byte| byte.is_ascii_digit() || byte == b'.');
    let lined = end(|byte| byte.is_ascii_digit() || byte == b'-');
    let long = end(|byte| byte.is_ascii_hexdigit() || byte == b':' || byte == b'.');
    let is_whole = |length: usize| !text[length..].starts_with(|c: char| c.is_alphanumeric());
    let dotted =
        Some(text[..dotted].trim_end_matches('.').len()).filter(|at| text[..*at].parse::<Ipv4Addr>().is_ok());
    let lined = || {
        let address = text[..lined].trim_end_matches('-');
        (address.matches('-').count() == 3 && address.replace('-', ".").parse::<Ipv4Addr>().is_ok())
            .then_some(address.len())
    };
    // A trailing port is not part of the address.
    let long = || {
        (2..=long).rev().find(|at| {
            text[..*at].contains("::") && text[..*at].parse::<Ipv6Addr>().is_ok()
                || text[..*at].matches(':').count() == 7 && text[..*at].parse::<Ipv6Addr>().is_ok()
        })
    };
    let address = dotted.or_else(lined).or_else(long).filter(|length| is_whole(*length))?;
    let network = text[address..].strip_prefix('/').map_or(0, |rest| {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        if (1..=3).contains(&digits) && is_whole(address + 1 + digits) { 1 + digits } else { 0 }
    });
    Some(address + network)
}

/// Returns the anonymized address in the same notation. `bit` decides from the preceding bits whether to flip
/// a bit.
pub(super) fn replace(text: &str, bit: &dyn Fn(&[u8]) -> bool) -> String {
    let (address, network) =
        text.split_once('/').map_or((text, None), |(address, network)| (address, Some(network)));
    let is_lined = address.contains('-');
    let Ok(parsed) = address.replace('-', ".").parse::<IpAddr>() else { return text.to_owned() };
    let size = if parsed.is_ipv4() { 32 } else { 128 };
    let network_bits = network.and_then(|bits| bits.parse::<u32>().ok()).unwrap_or(size).min(size);
    let (value, kept) = match parsed {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96, well_known(address)),
        IpAddr::V6(address) if address.is_loopback() || address.is_unspecified() => (address.to_bits(), 128),
        IpAddr::V6(address) => (address.to_bits(), 16),
    };
    let mut new = value;
    for at in kept..network_bits {
        // Later bits have no influence, so equal prefixes map to equal prefixes.
        let before = if at == 0 { 0 } else { value >> (128 - at) << (128 - at) };
        let mut known = before.to_be_bytes().to_vec();
        known.push(at as u8);
        known.push(size as u8);
        if bit(&known) {
            new ^= 1 << (127 - at);
        }
    }
    let new = match parsed {
        IpAddr::V4(_) => Ipv4Addr::from_bits((new >> 96) as u32).to_string(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(new).to_string(),
    };
    let new = if is_lined { new.replace('.', "-") } else { new };
    network.map_or(new.clone(), |network| format!("{new}/{network}"))
}

/// Returns the number of leading bits that identify the kind of address, and are kept.
fn well_known(address: Ipv4Addr) -> u32 {
    match address.octets() {
        [127 | 0 | 255, ..] => 32,
        [10, ..] => 8,
        [172, 16..=31, ..] => 12,
        [192, 168, ..] | [169, 254, ..] => 16,
        [100, 64..=127, ..] => 10,
        _ => 8,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_one_subnet_stay_in_one_subnet() {
        let sum = |known: &[u8]| {
            known.iter().fold(7_u8, |sum, byte| sum.wrapping_mul(31).wrapping_add(*byte)) > 127
        };
        let new = |text: &str| replace(text, &sum);
        let network = new("10.96.0.0/12");
        let one = new("10.96.0.10");
        let other = new("10.96.0.11");
        let head = |text: &str| {
            text.split('/')
                .next()
                .and_then(|text| text.parse::<Ipv4Addr>().ok())
                .expect("an address")
                .to_bits()
        };
        assert_eq!((head(&network) >> 20, head(&one) >> 1), (head(&one) >> 20, head(&other) >> 1));
        assert!(
            network.starts_with("10.") && network.ends_with("/12") && head(&network) << 12 == 0,
            "{network}"
        );
        assert_ne!(one, other);
        assert_ne!(new("203.0.113.7"), "203.0.113.7");
        assert_eq!(new("10-96-0-10"), one.replace('.', "-"));
        for same in ["127.0.0.1", "0.0.0.0/0", "::1", "255.255.255.0"] {
            assert_eq!(new(same), same);
        }
        assert!(new("fd00:10::5").starts_with("fd00:"));
    }
}
