//! Valid and expired server certificates.

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The paths of a server certificate, its key and its CA certificate.
pub struct Certificate {
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub authority: PathBuf,
}

/// Issues a certificate that expires in `days`, or has expired if that is negative.
pub fn issue(directory: &Path, name: &str, days: i64) -> Certificate {
    const DAY: Duration = Duration::from_hours(24);
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority_key = KeyPair::generate().expect("a key");
    let authority_pem = authority.self_signed(&authority_key).expect("a certificate").pem();
    let mut server = CertificateParams::new([name.to_owned()]).expect("a name");
    let ends = DAY * u32::try_from(days.unsigned_abs()).expect("some days");
    server.distinguished_name.push(DnType::CommonName, name);
    // The extra hour keeps the reported number of whole days stable.
    let now = SystemTime::now() + Duration::from_hours(1);
    server.not_before = (now - DAY * 90).into();
    server.not_after = if days < 0 { now - ends } else { now + ends }.into();
    let key = KeyPair::generate().expect("a key");
    let signed = server.signed_by(&key, &Issuer::new(authority, authority_key)).expect("a certificate");
    let write = |file: &str, text: String| {
        let path = directory.join(format!("{name}{days}.{file}"));
        std::fs::write(&path, text).expect("the folder can be written");
        path
    };
    Certificate {
        certificate: write("crt", signed.pem()),
        key: write("key", key.serialize_pem()),
        authority: write("ca", authority_pem),
    }
}
