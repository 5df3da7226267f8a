//! Checks the expiry of a server's certificates, whether or not TLS verified them.

use crate::codes;
use crate::result::ProbeResult;
use host::tls::Trust;
use object::Time;
use report::Outcome;
use report::duration::largest_unit;
use rustls::pki_types::CertificateDer;
use std::time::Duration;
use x509_cert::Certificate;
use x509_cert::der::Decode;

const DAY: Duration = Duration::from_hours(24);

/// The remaining validity below which a certificate fails or warns. For a short-lived certificate, the limit
/// is its lifetime divided by the third value.
const LIMITS: [(Outcome, Duration, u32); 2] =
    [(Outcome::Fail, DAY.saturating_mul(7), 9), (Outcome::Warn, DAY.saturating_mul(21), 3)];

/// What the expiry check needs of a certificate.
#[derive(PartialEq)]
struct Dates {
    subject: String,
    issuer: String,
    from: Time,
    until: Time,
}

impl Dates {
    fn read(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let fields = certificate.tbs_certificate();
        let time = |time: x509_cert::time::Time| {
            Time::from_unix_seconds(i64::try_from(time.to_unix_duration().as_secs()).unwrap_or(i64::MAX))
        };

        Some(Self {
            subject: fields.subject().to_string(),
            issuer: fields.issuer().to_string(),
            from: time(fields.validity().not_before),
            until: time(fields.validity().not_after),
        })
    }

    /// Returns the outcome and a description if the certificate has expired or expires soon.
    fn problem(&self, now: Time) -> Option<(Outcome, String)> {
        let Self { subject, from, until, .. } = self;
        let what = if subject.is_empty() {
            "the server certificate".to_owned()
        } else {
            format!("certificate {subject}")
        };

        if *until <= now {
            return Some((Outcome::Fail, format!("{what} expired {} ago", largest_unit(now.since(*until)))));
        }

        let left = until.since(now);
        let life = until.since(*from);
        let (outcome, ..) = LIMITS.iter().find(|(_, limit, share)| left < (*limit).min(life / *share))?;
        Some((*outcome, format!("{what} expires in {}, at {until}", largest_unit(left))))
    }
}

/// Reports the certificate that expires first, of those that a client needs. The finding is only a warning if the client
/// does not verify certificates.
pub(crate) fn examine(chain: &[CertificateDer<'_>], now: Time, trust: &Trust, result: &mut ProbeResult) {
    let sent: Vec<Dates> = chain.iter().filter_map(Dates::read).collect();

    // Reading the system's authorities is slow, and they matter only if a certificate of an issuer has a problem.
    let has_doubt = sent.iter().skip(1).any(|issuer| issuer.problem(now).is_some());
    let authorities = if has_doubt { trust.authorities() } else { Vec::new() };
    let authorities: Vec<Dates> = authorities.iter().filter_map(Dates::read).collect();
    let path = path(&sent, &authorities);

    let unneeded = sent.iter().filter(|certificate| !path.contains(certificate));
    for (_, problem) in unneeded.filter_map(|certificate| certificate.problem(now)) {
        result.add_fact(format!("{problem} (sent, but not needed)"));
    }

    let Some(first) = path.iter().min_by_key(|certificate| certificate.until) else { return };
    match first.problem(now) {
        Some((outcome, title)) => {
            let outcome = if trust.insecure_skip_verify { Outcome::Warn } else { outcome };
            result.add_finding_as(codes::SERVER_CERTIFICATE_EXPIRES, outcome, title);
        }
        None => result.add_fact(format!("certificates valid for {}", largest_unit(first.until.since(now)))),
    }
}

/// Returns the sent certificates that lead from the server's own to an authority. Servers often send more, such as a root
/// that an older authority has cross-signed. The handshake has checked the signatures, so names suffice here.
fn path<'a>(sent: &'a [Dates], authorities: &'a [Dates]) -> Vec<&'a Dates> {
    let issuer_in = |all: &'a [Dates], of: &Dates| {
        all.iter().filter(|issuer| issuer.subject == of.issuer).max_by_key(|issuer| issuer.until)
    };

    let mut path: Vec<&Dates> = sent.first().into_iter().collect();
    while let Some(last) = path.last() {
        // Clients prefer a trusted certificate to a sent one of the same name.
        let next = issuer_in(authorities, last).or_else(|| issuer_in(sent, last));
        match next.filter(|next| sent.contains(next) && !path.contains(next)) {
            Some(next) => path.push(next),
            None => break,
        }
    }
    path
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
        examine(&[signed.der().clone()], now, &Trust::default(), &mut result);
        result.findings.pop().map(|found| (found.outcome, found.title))
    }

    #[test]
    fn only_certificates_between_the_server_and_an_authority_are_needed() {
        let certificate = |subject: &str, issuer: &str, until| Dates {
            subject: subject.to_owned(),
            issuer: issuer.to_owned(),
            from: Time::from_unix_seconds(0),
            until: Time::from_unix_seconds(until),
        };
        let sent = [
            certificate("shop", "team", 1),
            certificate("team", "root", 2),
            certificate("team", "root", 3),
            certificate("root", "old", 4),
            certificate("stray", "stray", 5),
            certificate("old", "old", 6),
        ];
        let needed = |authority| {
            path(&sent, &[authority]).iter().map(|needed| needed.until.unix_seconds()).collect::<Vec<_>>()
        };

        assert_eq!(needed(certificate("root", "root", 9)), [1, 3]);
        assert_eq!(
            needed(certificate("old", "old", 6)),
            [1, 3, 4, 6],
            "the cross-signed root is the only way"
        );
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
