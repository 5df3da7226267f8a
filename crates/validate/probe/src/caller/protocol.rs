//! Chooses the protocol for a call.

/// The schemes of probes, each with the other words that stand for it in URLs and in the names of ports.
///
/// S3 is missing on purpose, because its probe would look for the credentials of the pod's node.
const WORDS: [(&str, &[&str]); 12] = [
    ("postgres", &["postgresql", "pgsql", "pgbouncer"]),
    ("mysql", &["mariadb", "mysql2"]),
    ("redis", &["valkey"]),
    ("rediss", &["valkeys"]),
    ("amqp", &[]),
    ("amqps", &[]),
    ("nats", &[]),
    ("kafka", &[]),
    ("grpc", &[]),
    ("grpcs", &[]),
    ("http", &["ws"]),
    ("https", &["wss"]),
];

/// Returns the probe's scheme for that of a URL, such as `postgres` for `jdbc:postgresql` and `postgresql+asyncpg`.
pub fn known_scheme(written: &str) -> Option<&'static str> {
    let word = written.trim_start_matches("jdbc:").split('+').next()?.to_lowercase();
    let known = WORDS.iter().find(|(scheme, others)| *scheme == word || others.contains(&word.as_str()));

    known.map(|(scheme, _)| *scheme)
}

/// Returns the scheme that the `appProtocol`, the name or the number of a port suggests, or else `tcp`.
pub fn scheme_of_port(app_protocol: &str, name: &str, number: u16) -> &'static str {
    // The last word is the most specific one: `tcp-redis`, `http-grpc`, `kubernetes.io/ws`.
    let of_words = |text: &str| text.rsplit(['-', '/']).find_map(known_scheme);
    let of_number = view::ports::find(number).and_then(|port| port.probe.as_deref());

    of_words(app_protocol).or_else(|| of_words(name)).or(of_number).unwrap_or("tcp")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scheme_except_tcp_has_a_default_port() {
        for scheme in crate::protocols::PROTOCOLS.iter().flat_map(|protocol| protocol.schemes) {
            assert_eq!(scheme.port().is_none(), scheme.name == "tcp", "{}", scheme.name);
        }
    }

    #[test]
    fn the_protocol_comes_from_the_scheme_or_else_the_port() {
        assert_eq!(known_scheme("postgresql+asyncpg"), Some("postgres"));
        assert_eq!(known_scheme("s3"), None);

        assert_eq!(scheme_of_port("grpc", "http", 80), "grpc");
        assert_eq!(scheme_of_port("", "tcp-redis", 7000), "redis");
        assert_eq!(scheme_of_port("", "db", 5432), "postgres");
        assert_eq!(scheme_of_port("", "mongo", 27017), "tcp");
    }
}
