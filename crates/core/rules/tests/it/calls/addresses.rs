//! Which addresses are found, and what they resolve to.

use object::{Time, Value, value};
use rules::calls::{CallGraph, addresses_only};
use view::{Unread, View};

use super::{caller, deployment, in_namespace, service};
use crate::objects::{object, with};

/// Returns `server:port (origin)` for each call, in a cluster with the Services shop/db, shop/web and data/cache.
fn calls(objects: &[Value]) -> Vec<String> {
    let services = [service("db", 5432), service("web", 80), in_namespace(&service("cache", 6379), "data")];
    let view = View::from_objects(objects.iter().cloned().chain(services), Time::from_unix_seconds(0));

    let table = CallGraph::of(&view).table(|_| true);
    table
        .rows
        .iter()
        .map(|row| format!("{}:{} ({})", row[1].trim_start_matches("Service "), row[2], row[3]))
        .collect()
}

fn servers(objects: &[Value]) -> String {
    let servers: Vec<String> =
        calls(objects).iter().map(|call| call.rsplit_once(" (").unwrap().0.to_owned()).collect();
    servers.join(", ")
}

fn with_container(field: &str, value: Value) -> Value {
    let mut workload = deployment("orders", "image: orders");
    workload.set(&["spec", "template", "spec", "containers"], value!([{"name": "app", field: value}]));
    workload
}

fn of_variables(variables: &[(&str, &str)]) -> String {
    let env = variables.iter().map(|(name, text)| value!({"name": *name, "value": *text})).collect();
    servers(&[with_container("env", env)])
}

fn of_file(name: &str, text: &str) -> String {
    let mut config = object("v1", "ConfigMap", "settings", &[]);
    config.set(&["data", name], text);

    let workload = deployment(
        "orders",
        "env: [{name: DB, value: db}], volumeMounts: [{name: etc, mountPath: /etc/app}]",
    );
    servers(&[
        with(&workload, &[("spec.template.spec.volumes", "[{name: etc, configMap: {name: settings}}]")]),
        config,
    ])
}

#[test]
fn the_usual_forms_of_an_address_are_found() {
    for value in [
        "db:5432",
        "db.shop:5432",
        "db.shop.svc.cluster.local.:5432",
        "db.shop.svc.corp.example:5432",
        "postgres://db/orders",
        "postgresql+psycopg2://app:p;a,s/s@db/orders?sslmode=disable",
        "postgres://app:$(UNSET)@db:5432/orders",
        "jdbc:postgresql://db:5432/orders",
        "app:secret@tcp(db:5432)/orders",
        "host=db port=5432 dbname=orders",
        "Server=db;Port=5432;Database=orders",
        "Server=tcp:db,5432;User Id=app",
        "postgres://app:a@b/c@db/orders?owner=d@e",
        "dns:///db:5432",
        "Data Source=db,5432;Initial Catalog=orders",
        r#"{"database":{"host":"db","port":5432}}"#,
        "-Xmx1g -Dspring.datasource.url=jdbc:postgresql://db/orders",
    ] {
        assert_eq!(of_variables(&[("DATABASE", value)]), "shop/db:5432", "{value}");
    }

    assert_eq!(of_variables(&[("PGHOST", "db"), ("PGPORT", "5432"), ("PORT", "8080")]), "shop/db:5432");
    assert_eq!(of_variables(&[("PGHOST", "db")]), "shop/db:5432");
    assert_eq!(of_variables(&[("GATEWAY", "web"), ("GATEWAYPORT", "80")]), "shop/web:80");
    assert_eq!(of_variables(&[("NAME", "db"), ("STORE", "tcp://$(NAME):5432")]), "shop/db:5432");
    assert_eq!(of_variables(&[("PEERS", "http://web,redis://cache.data")]), "shop/web:80, data/cache:6379");
    assert_eq!(of_variables(&[("API_URL", "https://api.example.com/v1")]), "api.example.com (external):443");
    assert_eq!(of_variables(&[("PG", "host=db.example.com dbname=a")]), "db.example.com (external):5432");
    assert_eq!(
        of_file("wp-config.php", "define('DB_HOST', 'db.example.com');"),
        "db.example.com (external):"
    );
}

#[test]
fn words_that_only_resemble_an_address_are_not_calls() {
    for (name, value) in [
        ("DB_NAME", "db"),
        ("OTEL_SERVICE_NAME", "web"),
        ("SIDECAR_IMAGE", "db:5432"),
        ("ENGINE", "db:16"),
        ("NO_PROXY", "db.shop.svc,web:80"),
        ("CORS_ORIGINS", "http://web"),
        ("ADVERTISED_LISTENERS", "PLAINTEXT://db:5432"),
        ("BACKUPS", "s3://db/daily"),
        ("API_URL", "http://localhost:8080"),
        ("API_URL", "http://$(UNSET)web"),
        ("LISTENADDR", "web:80"),
        ("URL_MATCHES", "http://web"),
        ("SQLITE", "Data Source=db;Cache=Shared"),
        ("OWNER", "user:1000"),
    ] {
        assert_eq!(of_variables(&[(name, value)]), "", "{name}={value}");
    }

    assert_eq!(servers(&[caller("web", "http://web")]), "", "its own address");
}

#[test]
fn command_lines_and_mounted_files_are_read() {
    let of_arguments =
        |words: &[&str]| servers(&[with_container("args", words.iter().copied().map(Value::from).collect())]);

    assert_eq!(of_arguments(&["--db-host", "db", "--db-port=5432", "--listen=web:80"]), "shop/db:5432");
    assert_eq!(of_arguments(&["-c", "until nc -z -w 2 db 5432; do sleep 1; done"]), "shop/db:5432");
    assert_eq!(of_arguments(&["-c", "pg_isready -h db -p 5432 -d web"]), "shop/db:5432");

    assert_eq!(of_file("app.yaml", "db:\n  host: ${DB}\n  port: 5432\n# url: http://web\n"), "shop/db:5432");
    assert_eq!(
        of_file("app.yaml", "server:\n  port: 8080\ndb:\n  host: db\n"),
        "shop/db:",
        "the port of something else"
    );
    assert_eq!(
        of_file("nginx.conf", "upstream app {\n server web:80;\n}\nproxy_pass http://app;"),
        "shop/web:80"
    );
    assert_eq!(
        of_file("nginx.conf", "set $db http://db;\nproxy_pass $db:5432;"),
        "shop/db:",
        "the start of a URL"
    );
    assert_eq!(of_file("index.html", "<a href='http://web'>"), "");
}

#[test]
fn a_key_is_judged_by_its_whole_words() {
    for name in ["MATCHMAKER", "ORIGINATION_URL", "publicationsUrl", "MATCH_SERVICE_URL"] {
        assert_eq!(of_variables(&[(name, "http://web")]), "shop/web:80", "{name}");
    }
}

#[test]
fn the_default_of_a_placeholder_counts_if_its_variable_is_not_set() {
    assert_eq!(of_file("app.yaml", "url: jdbc:postgresql://${UNSET:db}:5432/orders"), "shop/db:5432");
    assert_eq!(of_file("app.yaml", "url: jdbc:postgresql://${DB:web}:5432/orders"), "shop/db:5432");
    assert_eq!(of_file("run.sh", "psql -h ${UNSET:-${DB}} -p 5432"), "shop/db:5432");
    assert_eq!(of_file("app.yaml", "host: ${other.property:db}"), "");
}

#[test]
fn in_program_code_only_strings_are_addresses() {
    assert_eq!(of_file("settings.py", "BROKER_URL = 'redis://cache.data/0'"), "data/cache:6379");
    assert_eq!(of_file("app.py", "connect(host=os.environ['DB'], port=5432)"), "shop/db:5432");
    assert_eq!(of_file("app.py", "connect(host=db, port=5432)"), "");
    assert_eq!(of_file("config.js", "window.api = 'http://web';"), "", "a browser calls it");
}

#[test]
fn a_changed_file_is_read_again() {
    let first = of_file("app.yaml", "upstream: db:5432");
    let changed = of_file("app.yaml", "upstream: web:80");

    assert!(!first.contains("shop/web:80"), "{first}");
    assert!(changed.contains("shop/web:80"), "{changed}");
    assert_eq!(of_file("app.yaml", "upstream: db:5432"), first);
}

#[test]
fn an_unread_mounted_secret_may_hide_an_address_unless_it_has_only_certificates() {
    let is_unread = |items: &str| {
        let volumes = format!("[{{name: etc, secret: {{secretName: login, items: [{items}]}}}}]");
        let mounts = deployment("orders", "volumeMounts: [{name: etc, mountPath: /etc/app}]");
        let view = View::from_objects(
            [with(&mounts, &[("spec.template.spec.volumes", &volumes)])],
            Time::from_unix_seconds(0),
        );

        !CallGraph::of(&view.with_unread(Unread::new("secrets", None, "forbidden"))).unread().is_empty()
    };

    assert!(is_unread("") && is_unread("{key: a, path: database.yml}"));
    assert!(!is_unread("{key: a, path: tls.crt}"));
}

#[test]
fn each_call_records_where_it_was_found() {
    let config = object(
        "v1",
        "ConfigMap",
        "settings",
        &[("data", "{HOST: db, PORT: '5432', cache: 'redis://cache.data'}")],
    );
    let imports = deployment(
        "orders",
        "envFrom: [{prefix: DB_, configMapRef: {name: settings}}], env: [{name: DB_cache, value: off}]",
    );
    let by_key = deployment(
        "orders",
        "env: [{name: CACHE, valueFrom: {configMapKeyRef: {name: settings, key: cache}}}]",
    );

    assert_eq!(
        calls(&[imports, config.clone()]),
        ["shop/db:5432 (variables DB_HOST and DB_PORT from ConfigMap settings)"]
    );
    assert_eq!(calls(&[by_key, config]), ["data/cache:6379 (variable CACHE from ConfigMap settings)"]);
}

#[test]
fn names_resolve_as_in_the_cluster_dns() {
    let with_spec = |address, field: &str, text| {
        servers(&[with(&caller("orders", address), &[(&format!("spec.template.spec.{field}"), text)])])
    };
    let alias = object(
        "v1",
        "Service",
        "store",
        &[("spec", "{type: ExternalName, externalName: cache.data.svc.cluster.local}")],
    );

    assert_eq!(servers(&[caller("orders", "cache:6379")]), "cache (no such Service):6379");
    assert_eq!(servers(&[caller("orders", "store:6379"), alias]), "data/cache:6379");
    assert_eq!(
        with_spec("cache:6379", "dnsConfig", "{searches: [data.svc.cluster.local]}"),
        "data/cache:6379"
    );
    assert_eq!(
        with_spec("db:5432", "hostAliases", "[{ip: 192.0.2.1, hostnames: [db]}]"),
        "db (external):5432"
    );
}

#[test]
fn annotations_add_and_remove_calls() {
    let annotated = |annotations| {
        servers(&[with(&caller("orders", "db.shop:5432"), &[("metadata.annotations", annotations)])])
    };

    assert_eq!(
        annotated("{seaworthy.dev/calls: 'http://web, cache.data:6379'}"),
        "shop/web:80, data/cache:6379, shop/db:5432"
    );
    assert_eq!(annotated("{seaworthy.dev/ignore-calls: db}"), "");
    assert_eq!(annotated("{seaworthy.dev/ignore-calls: SERVER_URL}"), "");
    assert_eq!(annotated("{seaworthy.dev/ignore-calls: 'db:80, d'}"), "shop/db:5432");
}

#[test]
fn only_the_addresses_of_a_secret_are_kept() {
    assert_eq!(
        addresses_only("url", "postgres://app:hunter2@db:5432/orders?password=x").unwrap(),
        "postgres://db:5432"
    );
    assert_eq!(addresses_only("url", "postgres://app:1234/56@db/orders").unwrap(), "postgres://db");
    assert_eq!(addresses_only("main", "Server=db;Password=hunter2").unwrap(), "host=db");
    assert_eq!(addresses_only("host", "db").unwrap(), "db");
    assert_eq!(addresses_only("DB_PORT_NUMBER", "5432").unwrap(), "5432");

    for (key, value) in [("password", "http://db"), ("auth", "admin:1234"), ("pin", "5432"), ("user", "db")] {
        assert_eq!(addresses_only(key, value), None, "{key}");
    }
}

#[test]
fn what_is_kept_of_a_connection_string_is_still_a_call() {
    for (port, expected) in
        [("", "db.example.com (external):"), ("Port=5432;", "db.example.com (external):5432")]
    {
        let kept = addresses_only("main", &format!("Host=db.example.com;{port}Password=hunter2")).unwrap();
        assert_eq!(of_variables(&[("MAIN", &kept)]), expected);
    }
}

#[test]
fn a_host_from_a_secret_is_shown_only_as_the_name_of_a_service() {
    let reads = deployment("orders", "envFrom: [{secretRef: {name: login}}]");
    let secret = object(
        "v1",
        "Secret",
        "login",
        &[("stringData", "{A_URL: 'postgres://db', B_URL: 'https://k3y.example.com'}")],
    );

    assert_eq!(servers(&[reads, secret]), "shop/db:5432, ***** (external):443");
}

#[test]
fn an_unread_secret_may_hide_an_address_unless_its_variable_is_a_credential() {
    let is_unread = |name: &str| {
        let reads = deployment(
            "orders",
            &format!("env: [{{name: {name}, valueFrom: {{secretKeyRef: {{name: login, key: a}}}}}}]"),
        );
        let view = View::from_objects([reads], Time::from_unix_seconds(0)).with_unread(Unread::new(
            "secrets",
            None,
            "forbidden",
        ));

        !CallGraph::of(&view).unread().is_empty()
    };

    assert!(is_unread("DATABASE_URL") && is_unread("ConnectionStrings__Orders"));
    assert!(!is_unread("DB_PASSWORD"));
}

#[test]
fn a_url_without_a_port_has_the_port_that_probes_use() {
    assert_eq!(servers(&[caller("orders", "valkey://cache.data")]), "data/cache:6379");
    assert_eq!(servers(&[caller("orders", "kafka://events"), service("events", 9092)]), "shop/events:9092");
    assert_eq!(
        servers(&[caller("orders", "kafka://events:9093"), service("events", 9093)]),
        "shop/events:9093"
    );
}
