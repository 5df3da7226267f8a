//! The validity period and host names of an X.509 certificate.

use base64ct::{Base64, Encoding};
use object::Time;
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

const BEGIN: &str = "-----BEGIN ";

pub(crate) struct Certificate {
    pub(crate) not_before: Time,
    pub(crate) not_after: Time,
    /// The DNS names, or `None` if they could not be parsed.
    pub(crate) names: Option<Vec<String>>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CertificateError {
    NoBlock,
    NotX509(String),
}

/// Parses the first certificate of a PEM text, which is the leaf.
pub(crate) fn read(pem: &str) -> Result<Certificate, CertificateError> {
    let der = block(pem, |label| label == "CERTIFICATE").ok_or(CertificateError::NoBlock)?;
    let parsed = CertificateInner::<Raw>::from_der(&der)
        .map_err(|error| CertificateError::NotX509(error.to_string()))?;
    let body = parsed.tbs_certificate();
    let time = |time: x509_cert::time::Time| {
        Time::from_unix_seconds(i64::try_from(time.to_unix_duration().as_secs()).unwrap_or(i64::MAX))
    };
    let validity = body.validity();
    Ok(Certificate {
        not_before: time(validity.not_before),
        not_after: time(validity.not_after),
        names: names(body),
    })
}

pub(crate) fn holds_private_key(pem: &str) -> bool {
    block(pem, |label| label.ends_with("PRIVATE KEY")).is_some()
}

/// Returns whether one of the names covers a host. A wildcard matches exactly one label (RFC 6125).
pub(crate) fn covers(names: &[String], host: &str) -> bool {
    names.iter().any(|name| {
        if name.eq_ignore_ascii_case(host) {
            return true;
        }
        let Some(parent) = name.strip_prefix("*.") else { return false };
        host.split_once('.').is_some_and(|(label, rest)| {
            !label.is_empty() && label != "*" && rest.eq_ignore_ascii_case(parent)
        })
    })
}

fn names(body: &x509_cert::certificate::TbsCertificateInner<Raw>) -> Option<Vec<String>> {
    let alternatives = body.get_extension::<SubjectAltName>().ok()?;
    if let Some((_, SubjectAltName(names))) = alternatives {
        let dns = names.iter().filter_map(|name| match name {
            GeneralName::DnsName(name) => Some(name.as_str().to_owned()),
            _ => None,
        });
        return Some(dns.collect());
    }
    // Clients ignore the common name (RFC 9110, 4.3.4).
    Some(Vec::new())
}

/// Returns the contents of the first PEM block with a matching label (RFC 7468).
fn block(pem: &str, is_wanted: impl Fn(&str) -> bool) -> Option<Vec<u8>> {
    let mut rest = pem;
    while let Some(start) = rest.find(BEGIN) {
        rest = &rest[start + BEGIN.len()..];
        let (label, after) = rest.split_once("-----")?;
        let Some(end) = after.find(&format!("-----END {label}-----")) else { continue };
        if is_wanted(label) {
            // Legacy keys have headers before an empty line.
            let body = &after[..end];
            let body = body.split_once("\n\n").map_or(body, |(_, body)| body);
            let text: String = body.chars().filter(|c| !c.is_ascii_whitespace()).collect();
            return Base64::decode_vec(&text).ok().filter(|bytes| !bytes.is_empty());
        }
        rest = after;
    }
    None
}
