//! Checks the expiry of a server's certificates, whether or not TLS verified them.

use crate::result::ProbeResult;
use object::Time;
use report::duration::largest_unit;
use report::{Code, Outcome};
use rustls::pki_types::CertificateDer;
use std::time::Duration;
use x509_cert::Certificate;
use x509_cert::der::Decode;

const DAY: Duration = Duration::from_hours(24);

/// The remaining validity below which a certificate fails or warns. For a short-lived certificate, the limit
/// is its lifetime divided by the third value.
const LIMITS: [(Outcome, Duration, u32); 2] =
    [(Outcome::Fail, DAY.saturating_mul(7), 9), (Outcome::Warn, DAY.saturating_mul(21), 3)];

/// Reports the certificate of a chain that expires first. The finding is only a warning if the client does
/// not verify certificates.
pub(crate) fn examine(chain: &[CertificateDer<'_>], now: Time, is_verified: bool, result: &mut ProbeResult) {
    let read = chain.iter().filter_map(|certificate| Certificate::from_der(certificate).ok());
    let ends = read.map(|certificate| {
        let of = certificate.tbs_certificate();
        let time = |time: x509_cert::time::Time| {
            Time::from_unix_seconds(i64::try_from(time.to_unix_duration().as_secs()).unwrap_or(i64::MAX))
        };
        let from = time(of.validity().not_before);
        let until = time(of.validity().not_after);
        (until, from, of.subject().to_string())
    });
    let Some((until, from, subject)) = ends.min() else { return };
    let what = if subject.is_empty() {
        "the server certificate".to_owned()
    } else {
        format!("certificate {subject}")
    };
    if until <= now {
        let title = format!("{what} expired {} ago", largest_unit(now.since(until)));
        let outcome = if is_verified { Outcome::Fail } else { Outcome::Warn };
        return result.add_finding_as(Code::SERVER_CERTIFICATE_EXPIRES, outcome, title);
    }
    let left = until.since(now);
    let life = until.since(from);
    let near = LIMITS.iter().find(|(_, limit, share)| left < (*limit).min(life / *share));
    match near {
        Some((outcome, ..)) => {
            let title = format!("{what} expires in {}, at {until}", largest_unit(left));
            let outcome = if is_verified { *outcome } else { Outcome::Warn };
            result.add_finding_as(Code::SERVER_CERTIFICATE_EXPIRES, outcome, title);
        }
        None => result.add_fact(format!("certificates valid for {}", largest_unit(left))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(lives_days: i64, left_days: i64) -> Option<(Outcome, String)> {
        let now = Time::from_unix_seconds(1_800_000_000);
        let date = |days: i64| {
            let seconds = u64::try_from(now.unix_seconds() + days * 86400).unwrap();
            (std::time::UNIX_EPOCH + Duration::from_secs(seconds)).into()
        };
        let mut params = rcgen::CertificateParams::new(["db.shop".to_owned()]).unwrap();
        (params.not_before, params.not_after) = (date(left_days - lives_days), date(left_days));
        let signed = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        let mut result = ProbeResult::default();
        examine(&[signed.der().clone()], now, true, &mut result);
        result.findings.pop().map(|found| (found.outcome, found.title))
    }

    #[test]
    fn expiry_is_reported_by_remaining_days_and_share_of_lifetime() {
        let title = |text: &str| format!("certificate CN=rcgen self signed cert {text}");
        assert_eq!(found(90, 60), None);
        let warns = title("expires in 20 days, at 2027-02-04T08:00:00Z");
        assert_eq!(found(90, 20), Some((Outcome::Warn, warns)));
        assert_eq!(found(365, 6).map(|found| found.0), Some(Outcome::Fail));
        assert_eq!(found(90, -2), Some((Outcome::Fail, title("expired 2 days ago"))));
        assert_eq!(found(6, 5), None, "one of six days is renewed every few");
        assert_eq!(found(6, 1).map(|found| found.0), Some(Outcome::Warn));
    }
}
