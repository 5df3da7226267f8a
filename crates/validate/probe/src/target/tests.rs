//! Tests the forms of connection strings.

use super::*;

fn shown(text: &str) -> String {
    Target::parse(text).map_or_else(|error| format!("error: {error}"), |target| target.to_string())
}

#[test]
fn addresses_are_shown_without_passwords_and_options() {
    for (text, expected) in [
        ("postgres://app:p%40ss@db.shop:5432/shop?sslmode=require", "postgres://app@db.shop/shop"),
        ("POSTGRESQL://[::1]:6432", "postgresql://[::1]:6432"),
        ("kafka://a:9092,b:19092", "kafka://a,b:19092"),
        ("nats://a:4222,nats://b:4222", "nats://a,b"),
        ("jdbc:postgresql://db.shop/shop?user=app", "postgresql://app@db.shop/shop"),
        ("jdbc:postgresql:shop", "postgresql://localhost/shop"),
        ("jdbc:mysql:loadbalance://a,b:3307/shop?user=a+b", "mysql://a b@a,b:3307/shop"),
        ("app:p@ss/w:rd@tcp(db:3307)/shop?tls=skip-verify", "mysql://app@db:3307/shop"),
        ("app@unix(/run/mysqld.sock)/shop", "mysql://app@%2Frun%2Fmysqld.sock/shop"),
        (
            "host=a,::1 port = 1,2 dbname='my \\'shop' user=app password=a:b",
            "postgres://app@a:1,[::1]:2/my%20%27shop",
        ),
        ("host=a,b,c port=1,2", "error: the option `port` needs one port, or one for each host"),
        (
            "host=a,b hostaddr=::1",
            "error: invalid option hostaddr=\"::1\": expected one IP address for each host",
        ),
        (
            "host=a hostaddr=/tmp",
            "error: invalid option hostaddr=\"/tmp\": expected one IP address for each host",
        ),
        ("host=db password='open", &format!("error: {}", TargetError::InvalidPairs)),
        ("postgresql:///shop?host=db&port=6432", "postgresql://db:6432/shop"),
        ("postgres://a:1,b/shop", "postgres://a:1,b/shop"),
        ("postgres://%2Ftmp:5433/shop", "postgres://%2Ftmp:5433/shop"),
        ("http://%2Ftmp/", "error: invalid host \"/tmp\""),
        ("postgres://db?replicas=two", "error: invalid option replicas=\"two\": expected a number"),
        ("postgres://db?sslmode=requires", "error: unknown sslmode \"requires\"; did you mean \"require\"?"),
        ("http://shop/logo.png?ssl=maybe&user=x", "http://shop/logo.png"),
        ("postgresql+asyncpg://app@db.shop/shop", "postgresql://app@db.shop/shop"),
        ("mysql2://app@db.shop/shop", "mysql2://app@db.shop/shop"),
        ("dns:example.org?type=MX", "dns:example.org"),
        ("dns://10.96.0.10/kubernetes.default", "dns://10.96.0.10/kubernetes.default"),
        ("openapi:https://api.shop/openapi.json", "openapi:https://api.shop/openapi.json"),
        ("tcp://db.shop", "error: db.shop needs a port, as in tcp://db.shop:PORT"),
        ("postgres:db.shop", "error: invalid URL: expected postgres://HOST"),
        ("postgres://app@/shop", "postgres://app@%2Fvar%2Frun%2Fpostgresql/shop"),
        ("redis://app@/0", "error: invalid URL: the host is missing after redis://"),
        ("postgres://app:p#a?s@s@db/shop", "postgres://app@db/shop"),
        ("postgres://db:6432?user=a@b", "postgres://a@b@db:6432"),
        ("postgres://app:pa/ss@db", &format!("error: {}", TargetError::SlashInPassword)),
        ("postgres://app:12/ss@db", &format!("error: {}", TargetError::SlashInPassword)),
        ("https://registry:8443/@scope/name", "https://registry:8443/@scope/name"),
        ("postgras://db", "error: unknown protocol \"postgras\"; did you mean \"postgres\"?"),
    ] {
        assert_eq!(shown(text), expected, "{text}");
    }
}

#[test]
fn a_password_is_read_and_shown_nowhere() {
    let target = Target::parse("redis://:s%3Acret@cache").unwrap();
    assert_eq!(target.password.as_ref().map(Secret::expose), Some("s:cret"));
    assert!(!format!("{target} {target:?}").contains("cret"));
    let option = Target::parse("postgres://db/shop?user=app&password=s%3Acret").unwrap();
    assert_eq!(
        (option.to_string().as_str(), option.password.as_ref().map(Secret::expose)),
        ("postgres://app@db/shop", Some("s:cret"))
    );
    assert_eq!(redact::text("ERR unknown user s:cret"), "ERR unknown user *****");
}

#[test]
fn a_misspelled_option_gets_a_suggestion() {
    let target = Target::parse("postgres://db?replica=1&pool=5&sslaccept=strict&sslmdoe=require").unwrap();
    assert_eq!(
        target.unknown_options(),
        [("replica", Some("replicas")), ("pool", None), ("sslaccept", None), ("sslmdoe", Some("sslmode"))]
    );
    assert!(Target::parse("http://shop/?replica=1").unwrap().unknown_options().is_empty());
}

#[test]
fn each_protocol_has_its_own_tls_options() {
    for (text, expected) in [
        ("postgres://db", TlsMode::Preferred),
        ("postgres://db?sslmode=verify-full", TlsMode::Verified),
        ("mysql://db?ssl-mode=REQUIRED", TlsMode::Required),
        ("redis://db?tls=true", TlsMode::Verified),
        ("jdbc:mysql://db?sslMode=VERIFY_CA", TlsMode::VerifiedAuthority),
        ("postgres://db?ssl", TlsMode::Verified),
        ("postgres://db?sslmode=require&sslrootcert=system", TlsMode::Verified),
        ("postgres://db?sslmode=require&ssl=true", TlsMode::Required),
        ("http://shop/?tls=true", TlsMode::Disabled),
        ("rediss://db", TlsMode::Verified),
        ("https://shop/logo.png?ssl=false", TlsMode::Verified),
    ] {
        assert_eq!(Target::parse(text).unwrap().tls_mode(), expected, "{text}");
    }
}

#[test]
fn the_environment_fills_only_what_the_connection_string_omits() {
    let variables = |name: &str| {
        let all = [("PGHOST", "other"), ("PGPORT", "1"), ("PGUSER", "cashier"), ("PGDATABASE", "till")];
        all.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
    };
    let shown = |text| Target::parse_at(text, "", &variables).unwrap().to_string();
    assert_eq!(shown("postgres://"), "postgres://cashier@other:1/till");
    assert_eq!(shown("host=db"), "postgres://cashier@db:1/till");
    assert_eq!(shown("postgres://app@db:2/shop"), "postgres://app@db:2/shop");
}

#[test]
fn two_probes_of_one_server_have_different_names() {
    let mut targets =
        ["redis://a", "redis://b", "redis://a?replicas=1"].map(|text| Target::parse(text).unwrap());
    Target::number_duplicates(&mut targets);
    assert_eq!(targets.map(|target| target.to_string()), ["redis://a", "redis://b", "redis://a (2)"]);
}
