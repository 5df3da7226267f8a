//! Whether a target uses TLS, and how it verifies the server.

use super::Target;
use crate::error::ProbeError;
use host::tls::{ClientCertificate, NameCheck, TlsConfigError, Trust};
use rustls::ClientConfig;
use std::sync::{Arc, OnceLock};

/// The modes of libpq. From `Allowed` to `Required`, the server's certificate is verified only if CA certificates are given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TlsMode {
    Disabled,
    /// TLS only if the server refuses a connection without it.
    Allowed,
    /// TLS if the server offers it.
    Preferred,
    Required,
    /// TLS with a certificate from a trusted CA, for any name.
    VerifiedAuthority,
    /// TLS with a certificate from a trusted CA, for the server's name.
    Verified,
}

/// The words of libpq, of MySQL's clients, and of drivers for Go, Node.js and Java.
pub(super) const TLS_MODES: [(&str, TlsMode); 17] = [
    ("disable", TlsMode::Disabled),
    ("allow", TlsMode::Allowed),
    ("prefer", TlsMode::Preferred),
    ("require", TlsMode::Required),
    ("verify-ca", TlsMode::VerifiedAuthority),
    ("verify-full", TlsMode::Verified),
    ("disabled", TlsMode::Disabled),
    ("preferred", TlsMode::Preferred),
    ("required", TlsMode::Required),
    ("verify-identity", TlsMode::Verified),
    ("skip-verify", TlsMode::Required),
    ("no-verify", TlsMode::Required),
    ("trust", TlsMode::Required),
    ("true", TlsMode::Verified),
    ("false", TlsMode::Disabled),
    ("1", TlsMode::Verified),
    ("0", TlsMode::Disabled),
];

/// The options with which drivers accept any certificate.
const WITHOUT_VERIFICATION: [(&str, &str); 5] = [
    ("sslmode", "skip-verify"),
    ("sslmode", "no-verify"),
    ("sslfactory", "org.postgresql.ssl.NonValidatingFactory"),
    ("ssl_cert_reqs", "none"),
    ("ssl_cert_reqs", "cert_none"),
];

/// The TLS settings that are not part of the connection string, and take precedence over it.
#[derive(Clone, Default)]
pub(crate) struct TlsSettings {
    /// CA certificates in PEM, instead of the system's.
    pub authorities: Option<Vec<u8>>,
    pub skips_verification: bool,
    pub identity: Option<ClientCertificate>,
    pub(super) config: Arc<OnceLock<Result<Arc<ClientConfig>, TlsConfigError>>>,
}

impl Target {
    /// Turns off the verification of server certificates.
    pub fn skip_verification(&mut self) {
        self.tls.skips_verification = true;
    }

    /// Returns the TLS mode from the scheme and the options.
    pub(crate) fn tls_mode(&self) -> TlsMode {
        let has_authorities = self.tls.authorities.is_some() || self.option("sslrootcert") == Some("system");
        let written = self.option("sslmode").and_then(TlsMode::named);
        match (self.scheme.tls_mode, written.or_else(|| self.implied_mysql_tls_mode())) {
            // No option switches off the TLS that `rediss:` asks for.
            (TlsMode::Verified, Some(mode)) if mode < TlsMode::Required => TlsMode::Verified,
            // Anyone can get a certificate from a public CA, so libpq allows no weaker mode with them.
            _ if self.protocol.is_postgres() && self.option("sslrootcert") == Some("system") => {
                TlsMode::Verified
            }
            (_, Some(mode)) => mode,
            (TlsMode::Preferred, None) if has_authorities => TlsMode::Verified,
            (mode, None) => mode,
        }
    }

    /// Returns the mode that MySQL's clients use without `ssl-mode`: by the older options of JDBC, or because of `ssl-ca`.
    /// MySQL's generated certificates name no host, so `ssl-ca` verifies only the CA.
    fn implied_mysql_tls_mode(&self) -> Option<TlsMode> {
        self.protocol.find_option("useSSL")?;
        let has_authority_file = self.tls.authorities.is_none() && self.file("sslrootcert").is_some();
        match ["useSSL", "requireSSL", "verifyServerCertificate"].map(|name| self.flag(name)) {
            [Some(false), ..] => Some(TlsMode::Disabled),
            [.., Some(true)] => Some(TlsMode::VerifiedAuthority),
            [_, Some(true), _] => Some(TlsMode::Required),
            // MariaDB's driver does not fall back to plain text.
            [Some(true), ..] if self.scheme.name == "mariadb" => Some(TlsMode::Required),
            _ => has_authority_file.then_some(TlsMode::VerifiedAuthority),
        }
    }

    /// Returns whether a certificate that is expired or from an unknown CA ends the connection.
    pub(crate) fn verifies_certificates(&self) -> bool {
        let is_set = |(name, value): &(&str, &str)| self.options.get(name).is_some_and(|own| own == value);
        let skips = self.tls.skips_verification || WITHOUT_VERIFICATION.iter().any(is_set);
        // TLS that the URL did not ask for, as after a redirect or because NATS requires it, is verified.
        let is_lenient = (TlsMode::Allowed..=TlsMode::Required).contains(&self.tls_mode());
        !skips && (!is_lenient || self.authorities().is_some())
    }

    fn authorities(&self) -> Option<&[u8]> {
        self.tls.authorities.as_deref().or_else(|| self.file("sslrootcert"))
    }

    pub(crate) fn trust(&self) -> Trust {
        let ca_bundle = self.authorities().map(<[u8]>::to_vec);
        Trust { ca_bundle, insecure_skip_verify: !self.verifies_certificates() }
    }

    /// Returns the TLS client configuration, which is built once.
    pub(crate) fn tls_config(&self) -> Result<Arc<ClientConfig>, ProbeError> {
        let made = self.tls.config.get_or_init(|| {
            let names = match self.tls_mode() {
                // The clients of PostgreSQL and MySQL, the two protocols that negotiate TLS, also read the Common Name.
                TlsMode::Verified if self.scheme.tls_mode == TlsMode::Preferred => NameCheck::OrCommonName,
                TlsMode::Verified | TlsMode::Disabled => NameCheck::AlternativeNames,
                _ => NameCheck::None,
            };
            let of_options = self.file("sslcert").zip(self.file("sslkey"));
            let of_options = of_options.map(|(certificate, key)| ClientCertificate {
                certificate: certificate.to_vec(),
                key: key.to_vec(),
            });
            host::tls::client_with(&self.trust(), self.tls.identity.as_ref().or(of_options.as_ref()), names)
        });
        made.clone().map_err(ProbeError::TlsConfig)
    }
}
