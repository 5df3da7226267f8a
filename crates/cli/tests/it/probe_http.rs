//! The settings of HTTP probes, and the names of probes. `external/differential/http.rs` compares the requests with curl's.

use crate::common::probe::{PASSWORD, ProbeLog};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use testkit::{HttpReply, HttpServer};

const PROBES: &str = "apiVersion: seaworthy.dev/v1alpha1\nkind: Probes\nprobes:\n";

#[test]
#[ignore = "slow"]
fn the_status_and_the_body_decide() {
    let server = HttpServer::start(|request| match request.path() {
        "/up" => HttpReply::json(
            200,
            r#"{"status": "yellow", "parts": [{"name": "db", "up": true}, {"name": "bus", "up": false}]}"#,
        ),
        "/moved" => HttpReply::json(302, "").with_header("Location", "/down?token=horse"),
        "/other" => HttpReply::json(302, "").with_header("Location", "about:blank"),
        "/damaged" => HttpReply::json(200, "{}").with_header("Content-Encoding", "gzip"),
        _ => HttpReply::json(500, "no database"),
    });
    let mut log = ProbeLog::new();
    for (path, arguments) in [
        ("up", "--query {.status} --expect-regex ^(green|yellow)$"),
        ("up", "--query {.status} --expect-regex ^green$"),
        ("up", "--expect-regex (?i)YELLOW"),
        ("up", "--query $.parts[?(@.name==\"db\")].up --expect true"),
        ("up", "--query {.parts[*].up} --expect true"),
        ("up", "--query {.state}"),
        ("up?q={job=\"ü\"}&a=%20", ""),
        ("up", "--expect-status 201-299"),
        ("down", "--query status"),
        ("down", "--query status --expect 500"),
        ("down", "--expect-status 200,5xx"),
        ("moved", ""),
        ("moved", "--expect-status 302"),
        ("moved", "--query status --expect 302"),
        ("other", ""),
        ("damaged", "--expect {}"),
    ] {
        let url = format!("{}/{path}", server.url());
        let words: Vec<&str> = [url.as_str()].into_iter().chain(arguments.split_whitespace()).collect();
        log.record(format!("{path} {arguments}").trim(), &words);
    }
    log.assert_matches("http");
    assert!(server.requests().iter().any(|request| request.target == "/up?q={job=%22%C3%BC%22}&a=%20"));
}

/// Starts a server that answers one request on each connection, and closes the connection when the next one arrives.
fn start_closing_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));

    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
            let status = match head.first().and_then(|line| line.split(' ').nth(1)) {
                Some("/ok") => "200 OK",
                Some("/to-ok") => "307 Temporary Redirect\r\nLocation: /ok",
                Some("/to-dropped") => "307 Temporary Redirect\r\nLocation: /dropped",
                _ => continue,
            };

            write!(&stream, "HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n").expect("the probe is waiting");
            lines.next();
        }
    });
    url
}

#[test]
fn a_redirected_get_is_repeated_once_if_its_connection_closes() {
    let url = start_closing_server();
    let cli = ProbeLog::new().cli;

    cli.run(["probe", &format!("{url}/to-ok")]).exits(0);
    cli.run(["probe", &format!("{url}/to-ok"), "--method", "POST"]).exits(1);
    cli.run(["probe", &format!("{url}/to-dropped")]).exits(1);
}

#[test]
fn a_secret_header_reaches_only_its_origin_and_no_output() {
    let other = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let location = other.url();
    let server = HttpServer::start(move |request| match request.path() {
        "/echo" => HttpReply::json(500, request.header("authorization").unwrap_or_default()),
        _ => HttpReply::json(302, "").with_header("Location", &location),
    });
    let cli = ProbeLog::new().cli;
    let url = server.url();
    cli.write("token", format!("{PASSWORD}\n"));
    let headers = "headers: {Authorization: 'Bearer file:token', X-Tenant: 7}";
    let post = "method: POST, body: '{}', expectStatus: [200, 204]";
    cli.write(
        "probes.yaml",
        format!("{PROBES}- {{url: '{url}/echo', {headers}, {post}}}\n- {{url: '{url}/', {headers}}}"),
    );
    let ran = cli.run(["probe", "--targets-from", "probes.yaml", "--verbose"]);
    assert!(ran.exits(1).contains("500") && !ran.transcript().contains("horse"), "{}", ran.transcript());
    let own = server.requests();
    let redirected = other.requests();
    assert_eq!((own.len(), redirected.len()), (2, 1));
    for request in &own {
        assert_eq!(request.header("authorization"), Some(format!("Bearer {PASSWORD}").as_str()));
        assert_eq!(request.header("x-tenant"), Some("7"));
    }
    let post = own.iter().find(|request| request.method == "POST").expect("one probe has a method");
    assert_eq!((post.body.as_str(), post.header("content-type")), ("{}", Some("application/json")));
    assert_eq!(["authorization", "x-tenant"].map(|name| redirected[0].header(name)), [None, None]);
}

#[test]
fn a_service_annotation_sends_only_get_requests_to_its_own_site() {
    let other = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let location = other.url();
    let server = HttpServer::start(move |_| HttpReply::json(302, "").with_header("Location", &location));
    let cli = ProbeLog::new().cli;
    let run = |annotation: &str| {
        let annotations =
            format!("probe.seaworthy.dev/url: '{}', probe.seaworthy.dev/{annotation}", server.url());
        let metadata = format!("{{name: web, namespace: shop, annotations: {{{annotations}}}}}");
        cli.write("service.yaml", format!("{{apiVersion: v1, kind: Service, metadata: {metadata}}}"));
        cli.run(["probe", "--services", "-f", "service.yaml", "--password", "env:GOOD", "--format=json"])
    };
    for (annotation, message) in [
        ("method: POST", "unknown annotation"),
        ("body: x", "unknown annotation"),
        ("headers: 'Authorization: Bearer env:GOOD'", "only a Secret in the Service's namespace"),
        ("headers: 'X-HTTP-Method-Override: DELETE'", "can set only Accept, Host"),
    ] {
        let ran = run(annotation);
        assert!(ran.exits(1).contains(message), "{}", ran.transcript());
    }
    run("headers: 'Accept: text/plain'").exits(0);
    let requests = server.requests();
    assert_eq!((requests.len(), other.requests().len()), (1, 0));
    assert_eq!(["accept", "authorization"].map(|name| requests[0].header(name)), [Some("text/plain"), None]);
}

#[test]
fn an_invalid_annotation_is_one_finding_and_the_other_services_are_probed() {
    let server = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let url = server.url();
    let service = |name: &str, url: &str, more: &str| {
        let metadata = format!(
            "{{name: {name}, namespace: shop, annotations: {{probe.seaworthy.dev/url: '{url}', {more}}}}}"
        );
        format!("---\n{{apiVersion: v1, kind: Service, metadata: {metadata}}}\n")
    };
    let cli = ProbeLog::new().cli;
    cli.write("good.yaml", service("web", &url, ""));
    cli.write(
        "bad.yaml",
        service("typo", &url.replace("http", "htpp"), "")
            + &service("leak", &url.replace("//", "//app:wrong-horse@"), "")
            + &service("locked", &url, "probe.seaworthy.dev/password: 'secret:absent/token'"),
    );

    let ran = cli.run(["probe", "--services", "-f", "good.yaml", "-f", "bad.yaml", "--format=json"]);
    let report: serde_json::Value = serde_json::from_str(ran.exits(1)).expect("it is JSON");
    let checks = report["chapters"][0]["checks"].as_array().expect("there are checks");
    let findings = checks.iter().flat_map(|check| check["findings"].as_array().into_iter().flatten());
    let invalid = findings.filter(|finding| finding["code"] == "PROBE_ANNOTATION_INVALID");
    let subjects: Vec<_> = invalid.map(|finding| finding["subject"].clone()).collect();

    assert_eq!(subjects, ["Service shop/leak", "Service shop/locked", "Service shop/typo"]);
    assert_eq!(server.requests().len(), 1);
    assert!(!ran.transcript().contains("horse"), "{}", ran.transcript());

    cli.run(["probe", "--services", "-f", "good.yaml"]).exits(0);
    cli.run(["probe", "--services", "-f", "bad.yaml"]).exits(1);
    cli.run(["probe", "--services", "-f", "good.yaml", "--ca", "absent.pem"]).exits(2);
}

#[test]
fn cookies_are_kept_across_redirects() {
    let server = HttpServer::start(|request| match (request.path(), request.header("cookie")) {
        ("/splash", Some("visit=1" | "own=token-of-horse; visit=1")) => HttpReply::json(200, "{}"),
        ("/login", _) => HttpReply::json(302, "")
            .with_header("Location", "/echo")
            .with_header("Set-Cookie", "id=session-of-horse"),
        ("/echo", cookie) => HttpReply::json(500, cookie.unwrap_or_default()),
        (path, _) => {
            HttpReply::json(302, "").with_header("Location", path).with_header("Set-Cookie", "visit=1")
        }
    });
    let cli = ProbeLog::new().cli.with_env("COOKIE", "own=token-of-horse");
    let probe =
        |path: &str, more: &[&str]| cli.run([&["probe", &format!("{}{path}", server.url())], more].concat());

    probe("/splash", &[]).exits(0);
    probe("/splash", &["--header", "Cookie: env:COOKIE"]).exits(0);
    assert_eq!(server.requests()[3].header("cookie"), Some("own=token-of-horse; visit=1"));

    assert!(probe("/loop", &[]).exits(1).contains("loop,"));

    let echoed = probe("/login", &["--password", "env:GOOD"]);
    assert!(echoed.exits(1).contains("id=") && !echoed.stdout.contains("horse"), "{}", echoed.stdout);
}

#[test]
fn invalid_http_settings_are_usage_errors() {
    let server = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let cli = ProbeLog::new().cli.with_env("LINES", "wrong-horse\nX-Other: 1");
    let url = server.url();
    for (flag, value, message) in [
        ("--header", "wrong-horse", "expected NAME: VALUE"),
        ("--header", "Authorization: Bearer wrong-horse", "visible in process lists"),
        ("--header", "X-Key: env:LINES", "line break"),
        ("--header", "X-Key: env:UNSET", "UNSET is not set"),
        ("--header", "Content-Length: 7", "sets the header content-length itself"),
        ("--method", "GET /", "invalid method"),
        ("--body", "{}", "--method"),
        ("--expect-status", "ok", "invalid status"),
        ("--expect-regex", "(", "invalid regular expression"),
        ("--http-version", "3", "expected 1.1 or 2"),
        ("--proxy", &url.replace("http", "ftp"), "invalid proxy URL"),
        ("--proxy", &url.replace("//", "//app:wrong-horse@"), "contains a password"),
    ] {
        let ran = cli.run(["probe", &url, flag, value]);
        assert!(ran.code == Some(2) && ran.stderr.contains(message), "{}", ran.transcript());
        assert!(!ran.stderr.contains("horse"), "{}", ran.stderr);
    }
    let ran = cli.run(["probe", &url.replace("http", "tcp"), "--method", "POST"]);
    assert!(ran.code == Some(2) && ran.stderr.contains("only HTTP probes"), "{}", ran.transcript());
    assert!(server.requests().is_empty());
}

#[test]
fn two_probes_of_one_address_have_different_names_in_junit_and_in_metrics() {
    let server = HttpServer::start(|_| HttpReply::json(200, "{}"));
    let cli = ProbeLog::new().cli;
    let url = server.url();
    let probe = |status: u16| format!("- {{url: '{url}', query: status, expect: {status}}}\n");
    cli.write("probes.yaml", [PROBES, &probe(200), &probe(204)].concat());
    let report =
        |format| cli.run(["probe", "--targets-from", "probes.yaml", "--format", format]).exits(1).to_owned();
    for (text, start) in [(report("junit"), "<testcase "), (report("prometheus"), "seaworthy_check_errors{")]
    {
        let lines: Vec<&str> =
            text.lines().filter(|line| line.contains(start) && line.contains(&url)).collect();
        assert_eq!(lines.len(), 2, "{text}");
        for name in [format!("\"{url}\""), format!("\"{url} (2)\"")] {
            assert!(lines.iter().any(|line| line.contains(&name)), "{name}: {text}");
        }
    }
}
