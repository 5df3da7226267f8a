//! Replaces certificates with self-signed ones for the anonymized names.

use rcgen::{BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, KeyPair, SanType};
use std::net::IpAddr;
use x509_cert::der::{Decode, asn1::OctetString};
use x509_cert::ext::pkix::{BasicConstraints as Constraints, SubjectAltName, name::GeneralName};

pub(super) const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// Replaces each PEM certificate in a text with one for the renamed SANs and the same validity period.
/// Returns `None` if one cannot be parsed.
pub(super) fn renew(text: &str, rename: &mut dyn FnMut(&str) -> String) -> Option<String> {
    let mut new = String::new();
    let mut rest = text;
    while let Some(begin) = rest.find(BEGIN) {
        let end = begin + rest[begin..].find(END)? + END.len();
        new.push_str(&rename(&rest[..begin]));
        new.push_str(made(&rest[begin..end], rename)?.trim_end());
        rest = &rest[end..];
    }
    new.push_str(&rename(rest));
    Some(new)
}

fn made(pem: &str, rename: &mut dyn FnMut(&str) -> String) -> Option<String> {
    let old = x509_cert::Certificate::from_der(&crate::encoding::pem(pem)?).ok()?;
    let old = old.tbs_certificate();
    let mut new = CertificateParams::default();
    let time = |time: x509_cert::time::Time| {
        Some(time.to_date_time()).map(|time| {
            rcgen::date_time_ymd(i32::from(time.year()), time.month(), time.day())
                + std::time::Duration::from_secs(
                    u64::from(time.hour()) * 3600
                        + u64::from(time.minutes()) * 60
                        + u64::from(time.seconds()),
                )
        })
    };
    (new.not_before, new.not_after) = (time(old.validity().not_before)?, time(old.validity().not_after)?);
    new.distinguished_name = DistinguishedName::new();
    new.distinguished_name.push(DnType::CommonName, "anonymous");
    for extension in old.extensions().into_iter().flatten() {
        let value: &OctetString = &extension.extn_value;
        if let Ok(names) = SubjectAltName::from_der(value.as_bytes()) {
            new.subject_alt_names.extend(names.0.iter().filter_map(|name| renamed(name, rename)));
        } else if Constraints::from_der(value.as_bytes()).is_ok_and(|constraints| constraints.ca) {
            new.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
    }
    let key = KeyPair::generate().ok()?;
    Some(new.self_signed(&key).ok()?.pem())
}

fn renamed(name: &GeneralName, rename: &mut dyn FnMut(&str) -> String) -> Option<SanType> {
    match name {
        GeneralName::DnsName(name) => Some(SanType::DnsName(rename(name.as_str()).try_into().ok()?)),
        GeneralName::IpAddress(bytes) => {
            let address = match bytes.as_bytes() {
                [a, b, c, d] => IpAddr::from([*a, *b, *c, *d]),
                bytes => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
            };
            Some(SanType::IpAddress(rename(&address.to_string()).parse().ok()?))
        }
        _ => None,
    }
}
