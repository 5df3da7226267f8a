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

const WELL_KNOWN_PORTS: [(u16, &str); 12] = [
    (80, "http"),
    (443, "https"),
    (3306, "mysql"),
    (4222, "nats"),
    (4317, "grpc"),
    (5432, "postgres"),
    (5671, "amqps"),
    (5672, "amqp"),
    (6379, "redis"),
    (6432, "postgres"),
    (9092, "kafka"),
    (50051, "grpc"),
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
    let of_number = WELL_KNOWN_PORTS.iter().find(|(known, _)| *known == number).map(|(_, scheme)| *scheme);

    of_words(app_protocol).or_else(|| of_words(name)).or(of_number).unwrap_or("tcp")
}

#[cfg(test)]
mod tests {
    use super::*;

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
