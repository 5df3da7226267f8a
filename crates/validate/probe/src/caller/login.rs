//! Finds the credentials and TLS settings of a call in the caller's environment.

use super::Callee;
use crate::target::{HostPort, Target, TargetError};
use host::url::escape;
use redact::Secret;
use std::collections::BTreeMap;

/// The options that are taken from the caller's URL. Others could write, read files or name another address.
const OPTIONS: [&str; 11] = [
    "channel_binding",
    "requireSSL",
    "sasl",
    "ssl_cert_reqs",
    "sslfactory",
    "sslmode",
    "sslnegotiation",
    "target_session_attrs",
    "tls_first",
    "useSSL",
    "verifyServerCertificate",
];

/// The endings of the variables in a family such as `DB_HOST`, `DB_USER` and `DB_PASSWORD`, each in the order of preference.
const ADDRESS: [&str; 14] = [
    "BOOTSTRAP_SERVERS",
    "CONNECTION_STRING",
    "JDBC_URL",
    "HOSTNAME",
    "HOST",
    "ADDRESS",
    "ADDR",
    "SERVER",
    "SERVICE",
    "ENDPOINT",
    "BROKERS",
    "URL",
    "URI",
    "DSN",
];
const USER: [&str; 2] = ["USER", "USERNAME"];
const PASSWORD: [&str; 4] = ["PASSWORD", "PASSWD", "PASS", "PWD"];
const DATABASE: [&str; 5] = ["DATABASE", "DBNAME", "DB_NAME", "NAME", "DB"];
const TLS: [&str; 6] = ["SSLMODE", "SSL_MODE", "SSL", "TLS", "USE_SSL", "TLS_ENABLED"];

/// A password that starts like this is replaced by the application or by an injector.
const PLACEHOLDERS: [&str; 4] = ["${", "$(", "ENC(", "vault:"];

/// The user of a login without a password. A failed login must not count against the caller's account.
const STRANGER: &str = "seaworthy";

/// Returns the target for a call. It has the callee's address whatever the variables say, and no HTTP path, which may be a webhook.
pub(super) fn target(callee: &Callee, variables: &BTreeMap<String, String>) -> Result<Target, TargetError> {
    let address = HostPort { host: callee.host.clone(), port: callee.port };
    let url = format!("{}://{address}", callee.scheme);
    let bare = Target::parse(&url)?;

    // The variable may have changed since Seaworthy read it, and then its credentials are for another server.
    let value = variables.get(&callee.variable).filter(|value| value.to_lowercase().contains(&callee.host));
    let Some(value) = value.filter(|_| callee.may_log_in()) else { return Ok(bare) };

    let family = family(callee, variables);
    let beside = |endings: &[&str]| sibling(variables, &family, endings);
    let written = Target::parse(value).and_then(|written| written.into_secret(beside(&PASSWORD).is_some()));
    let written = written.ok().filter(|written| std::ptr::eq(written.protocol, bare.protocol));
    let written = match written {
        Some(written) if !written.hosts.iter().any(|own| is_same(own, &address)) => return Ok(bare),
        written => written.unwrap_or_else(|| bare.clone()),
    };

    // Of several hosts, only one needs to have the role that the URL asks for.
    let applies = |name: &&str| {
        bare.protocol.options.iter().chain(crate::COMMON_OPTIONS).any(|option| option.name == *name)
            && (*name != "target_session_attrs" || written.hosts.len() == 1)
    };
    let own = OPTIONS.into_iter().filter(applies).filter_map(|name| Some((name, written.option(name)?)));
    let options = beside(&TLS).map(|mode| ("sslmode", mode)).into_iter().chain(own);
    let query: Vec<String> = options.map(|(name, value)| format!("{name}={}", escape(value))).collect();
    let mut target = Target::parse(&format!("{url}?{}", query.join("&")))?;

    let is_sql = is_sql(&target);
    let or_beside =
        |own: &str, endings| Some(own).filter(|own| !own.is_empty()).or(beside(endings)).map(str::to_owned);
    target.user = or_beside(&written.user, &USER).unwrap_or_default();
    target.path = match beside(&DATABASE) {
        Some(name) if is_sql && written.path.is_empty() => escape(name),
        _ => written.path.clone(),
    };

    // The certificate files are in the caller's volumes, so the probe could neither verify the server nor identify itself.
    let needs_files = !written.file_options().is_empty();
    let lacks_user = target.user.is_empty() && (is_sql || callee.scheme.starts_with("amqp"));
    if !needs_files && !lacks_user {
        let password = written.password.clone().or_else(|| beside(&PASSWORD).map(Secret::new));
        target.password = password
            .filter(|password| !PLACEHOLDERS.iter().any(|start| password.expose().starts_with(start)));
    }
    Ok(target)
}

/// Removes the password. The server's certificate is then not verified, because the caller's CAs are unknown.
pub(super) fn without_credentials(mut target: Target) -> Target {
    // PostgreSQL may trust the user without a password, and does not count the attempt if it asks for one.
    let keeps_user = target.protocol.is_postgres() && !target.user.is_empty();
    if !keeps_user {
        target.user = if is_sql(&target) { STRANGER.to_owned() } else { String::new() };
    }

    target.password = None;
    target.skip_verification();
    target
}

/// Masks the credentials in a message of the server. Servers put the user's name in quotes.
pub(super) fn mask(text: &str, target: &Target) -> String {
    let mut text = redact::text(text);
    for quote in ['"', '\''].into_iter().filter(|_| !target.user.is_empty()) {
        text = text
            .replace(&format!("{quote}{}{quote}", target.user), &format!("{quote}{}{quote}", redact::MASK));
    }
    text
}

fn is_sql(target: &Target) -> bool {
    target.protocol.is_postgres() || target.scheme.name == "mysql"
}

fn is_same(one: &HostPort, other: &HostPort) -> bool {
    one.port == other.port
        && one.host.trim_end_matches('.').eq_ignore_ascii_case(other.host.trim_end_matches('.'))
}

/// Returns the address variable whose siblings have the credentials. If the callee's own have no password, that can be the
/// family that the server's image uses, provided that it has no address of its own and there is no other such server.
fn family(callee: &Callee, variables: &BTreeMap<String, String>) -> String {
    let of_images = [("postgres", "POSTGRES_HOST"), ("mysql", "MYSQL_HOST"), ("redis", "REDIS_HOST")];
    let of_image =
        of_images.into_iter().find(|(scheme, _)| callee.scheme.starts_with(scheme)).map(|(_, name)| name);

    let is_meant = |name: &&str| {
        callee.is_only
            && sibling(variables, &callee.variable, &PASSWORD).is_none()
            && sibling(variables, name, &ADDRESS).is_none()
    };
    of_image.filter(is_meant).unwrap_or(&callee.variable).to_owned()
}

/// Returns the value of the variable that has one of `endings` in place of the ending of `address`.
fn sibling<'a>(variables: &'a BTreeMap<String, String>, address: &str, endings: &[&str]) -> Option<&'a str> {
    let address = address.to_uppercase();
    // A plain `PASSWORD` may be that of anything.
    let stem =
        ADDRESS.iter().find_map(|ending| address.strip_suffix(ending)).filter(|stem| !stem.is_empty())?;

    endings.iter().find_map(|ending| {
        let wanted = format!("{stem}{ending}");
        let found =
            variables.iter().find(|(name, value)| name.eq_ignore_ascii_case(&wanted) && !value.is_empty());
        found.map(|(_, value)| value.as_str())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Describes the login to `db:5432`, whose address is in the first variable.
    fn check(scheme: &str, variables: &[(&str, &str)]) -> String {
        let variable = variables[0].0.to_owned();
        let callee = Callee {
            scheme: scheme.to_owned(),
            is_guess: false,
            host: "db".to_owned(),
            port: 5432,
            variable,
            is_only: true,
            ..Callee::default()
        };
        let variables =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();

        let target = target(&callee, &variables).expect("the address is valid");
        assert!(
            !target.protocol.is_postgres()
                || target.flag("write").is_none() && target.option("hostaddr").is_none()
        );
        format!("{target} {}", target.password.as_ref().map_or("-", Secret::expose))
    }

    #[test]
    fn credentials_come_from_the_url_or_from_the_variables_beside_the_host() {
        let url = "postgres://app:first-word@db/orders?write=true&hostaddr=192.0.2.1";
        assert_eq!(check("postgres", &[("DATABASE_URL", url)]), "postgres://app@db/orders first-word");

        let family =
            [("PGHOST", "db"), ("PGUSER", "app"), ("PGPASSWORD", "second-word"), ("PGDATABASE", "orders")];
        assert_eq!(check("postgres", &family), "postgres://app@db/orders second-word");

        let of_image =
            [("DB_SERVER_HOST", "db"), ("POSTGRES_USER", "app"), ("POSTGRES_PASSWORD", "second-word")];
        assert_eq!(check("postgres", &of_image), "postgres://app@db second-word");
        assert_eq!(
            check("postgres", &[&of_image[..], &[("POSTGRES_HOST", "db2")]].concat()),
            "postgres://db -"
        );

        let spring = [
            ("DS_URL", "jdbc:postgresql://db/orders"),
            ("DS_USERNAME", "app"),
            ("DS_PASSWORD", "third-word"),
        ];
        assert_eq!(check("postgres", &spring), "postgres://app@db/orders third-word");
    }

    #[test]
    fn credentials_go_only_to_their_own_address() {
        let other_family = [("REPORTS_HOST", "db"), ("DB_USER", "app"), ("DB_PASSWORD", "second-word")];
        assert_eq!(check("postgres", &other_family), "postgres://db -");
        assert_eq!(check("postgres", &[("URL", "postgres://app:first-word@db2/db")]), "postgres://db -");
        assert_eq!(check("http", &[("URL", "http://app:first-word@db:5432/hook")]), "http://db:5432 -");

        let private_ca = "postgres://app:first-word@db/orders?sslrootcert=/etc/ca.crt";
        assert_eq!(check("postgres", &[("URL", private_ca)]), "postgres://app@db/orders -");
    }
}
