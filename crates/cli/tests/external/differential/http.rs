//! Compares the HTTP probe with curl, against nginx and Tinyproxy.

use super::Expect::{BothConnect, BothFail, OnlyClientConnects, OnlyProbeConnects};
use super::{Case, Comparison, Expect};
use crate::external::servers::{self, Server, directory, issue};
use crate::external::tools::debian_program;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::{Unavailable, free_port};

/// Each location returns 503 unless the request has what the location tests. The proxy connects from 127.0.0.2.
const LOCATIONS: &str = r#"
    root .; absolute_redirect off; default_type application/json; gzip on; gzip_types *; gzip_min_length 1;
    location /ok { return 200 '{"state": "up"}'; }
    location /error { return 500; }
    location /private { return 401; }
    location /query { if ($args != "ssl=1&tls=true&a=%20") { return 503; } return 200; }
    location /accept { if ($http_accept = "") { return 503; } return 200; }
    location /post { if ($request_method != POST) { return 503; } if ($content_length != 2) { return 503; } return 200; }
    location /key { if ($http_x_api_key != "made-up-key") { return 503; } return 200; }
    location /login { if ($http_authorization != "Basic YXBwOm1hZGUtdXA=") { return 401; } return 200; }
    location /h2 { if ($server_protocol != "HTTP/2.0") { return 503; } return 200; }
    location /proxied { if ($remote_addr != 127.0.0.2) { return 503; } return 200; }
    location /gzip { if ($http_accept_encoding !~ gzip) { return 503; } return 200 '{"state": "up"}'; }
    location /loop { return 302 /loop; }
    location ~ ^/see(/.*) { return 303 $1; }
    location ~ ^/to(/.*) { return 307 $1; }
    location ~ ^/away(/.*) { return 307 http://localhost:$server_port$1; }
"#;

struct Curl {
    program: PathBuf,
    comparison: Comparison,
}

impl Curl {
    /// `arguments` are those of curl and those of the probe, separated by spaces.
    fn compare(&mut self, address: &str, environment: &[(&str, &str)], arguments: [&str; 2], expect: Expect) {
        let mut client = Command::new(&self.program);
        client.env_clear().args(["--disable", "--silent", "--show-error", "--fail", "--location"]);
        client
            .args(["--max-time", "30", "--output", "/dev/null", address])
            .args(arguments[0].split_whitespace());
        let probe_arguments: Vec<&str> = arguments[1].split_whitespace().collect();
        let name = format!("{address} {} {environment:?}", arguments[1]);
        let case = Case { name: &name, address, environment, probe_arguments: &probe_arguments };
        self.comparison.compare(case, &mut client, expect);
    }
}

fn with_curl(cases: usize, test: impl FnOnce(&mut Curl, &Path) -> Result<(), Unavailable>) {
    let directory = directory();
    let ran = debian_program(&["curl"]).and_then(|program| {
        let mut curl = Curl { program, comparison: Comparison::default() };
        test(&mut curl, directory.path()).map(|()| curl.comparison.finish(cases))
    });
    ran.unwrap_or_else(|missing| missing.skip());
}

fn tinyproxy(directory: &Path) -> Result<Server, Unavailable> {
    let port = free_port();
    let config = format!("Port {port}\nListen 127.0.0.1\nBind 127.0.0.2\nBasicAuth app made-up\n");
    std::fs::write(directory.join("tinyproxy.conf"), config).expect("the directory is writable");
    let mut command = Command::new(debian_program(&["tinyproxy"])?);
    Ok(Server::start(command.args(["-d", "-c", "tinyproxy.conf"]), directory, port))
}

#[test]
#[ignore = "needs real servers"]
fn requests_and_redirects_agree_with_curl() {
    with_curl(24, |curl, directory| {
        let server = servers::nginx(directory, LOCATIONS, None)?;
        // Larger than the probe's limit of 16 MiB for a body.
        let large = std::fs::File::create(directory.join("large")).and_then(|file| file.set_len(17 << 20));
        large.expect("the directory is writable");

        let key = ["--header X-Api-Key:made-up-key", "--header X-Api-Key:env:KEY"];
        let post = ["--data {}", "--method post --body {}"];
        for (path, arguments, expect) in [
            ("ok", ["", ""], BothConnect),
            ("ok", ["--head", "--method HEAD"], BothConnect),
            ("error", ["", "--query status"], BothFail),
            ("missing", ["", ""], BothFail),
            ("private", ["", ""], OnlyProbeConnects("401 and 403 pass")),
            ("private", ["", "--expect-status 2xx"], BothFail),
            ("query?ssl=1&tls=true&a=%20", ["", ""], BothConnect),
            ("accept", ["", ""], BothConnect),
            ("post", post, BothConnect),
            ("key", key, BothConnect),
            ("gzip", ["--compressed", "--query {.state} --expect up"], BothConnect),
            ("large", ["", ""], BothConnect),
            ("large", ["--compressed", "--expect-regex ."], OnlyClientConnects("larger than 16 MiB")),
            ("loop", ["", ""], BothFail),
            ("loop", ["--no-location", "--no-follow-redirects"], BothConnect),
            ("to/error", ["", ""], BothFail),
            ("to/key", key, BothConnect),
            ("to/post", post, BothConnect),
            ("see/post", post, BothFail),
            ("away/ok", ["", ""], BothConnect),
            ("away/key", key, OnlyClientConnects("to another origin")),
            ("away/post", post, OnlyClientConnects("to another origin")),
        ] {
            let address = format!("http://127.0.0.1:{}/{path}", server.port);
            curl.compare(&address, &[("KEY", "made-up-key")], arguments, expect);
        }

        for (path, expect) in [("to/login", BothConnect), ("away/login", BothFail)] {
            curl.compare(
                &format!("http://app:made-up@127.0.0.1:{}/{path}", server.port),
                &[],
                ["", ""],
                expect,
            );
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn http_versions_and_proxies_agree_with_curl() {
    with_curl(22, |curl, directory| {
        let h2c = free_port();
        let h2 = free_port();
        let certificate = issue(directory, "localhost", 60);
        let upgrade = format!("location /secure {{ return 301 https://localhost:{h2}/h2; }}");
        let plain =
            servers::nginx(directory, &format!("listen 127.0.0.1:{h2c} http2; {upgrade} {LOCATIONS}"), None)?;
        let locations = format!("listen 127.0.0.1:{h2} ssl http2; {LOCATIONS}");
        let secure = servers::nginx(directory, &locations, Some(&certificate))?;
        let ca = certificate.authority.display();
        let prior_knowledge = ["--http2-prior-knowledge", "--http-version 2"];
        for (address, [for_curl, for_probe], expect) in [
            (format!("https://localhost:{h2}/h2"), ["", ""], BothConnect),
            (format!("https://localhost:{h2}/h2"), ["--http1.1", "--http-version 1.1"], BothFail),
            (format!("https://localhost:{}/ok?ssl=false", secure.port), ["", ""], BothConnect),
            (format!("https://127.0.0.1:{h2}/ok"), ["", ""], BothFail),
            (format!("http://127.0.0.1:{}/secure", plain.port), ["", ""], BothConnect),
            (format!("http://127.0.0.1:{h2c}/h2"), prior_knowledge, BothConnect),
            (format!("http://127.0.0.1:{h2c}/h2"), ["", ""], BothFail),
            (format!("http://127.0.0.1:{}/ok", plain.port), prior_knowledge, BothFail),
        ] {
            curl.compare(
                &address,
                &[],
                [&format!("--cacert {ca} {for_curl}"), &format!("--ca {ca} {for_probe}")],
                expect,
            );
        }

        let proxy = tinyproxy(directory)?;
        let [good, wrong, anonymous] =
            ["app:made-up@", "app:wrong@", ""].map(|login| format!("http://{login}127.0.0.1:{}", proxy.port));
        let good = good.as_str();
        let wrong = wrong.as_str();
        let anonymous = anonymous.as_str();
        // The resolver reads 127.1 as 127.0.0.1, but the rule that loopback bypasses a proxy does not.
        let address = format!("http://127.1:{}/proxied", plain.port);
        for (environment, arguments, expect) in [
            (&[("http_proxy", good)][..], ["", ""], BothConnect),
            (&[("http_proxy", anonymous)], ["", ""], BothFail),
            (&[("http_proxy", wrong)], ["", "--expect-status 200"], BothFail),
            (&[("https_proxy", good)], ["", ""], BothFail),
            (&[("HTTP_PROXY", good)], ["", ""], OnlyProbeConnects("`HTTP_PROXY` in upper case")),
            (&[("http_proxy", good), ("no_proxy", "127.1,127.0.0.1")], ["", ""], BothFail),
            (&[("http_proxy", good)], ["--noproxy *", "--proxy none"], BothFail),
        ] {
            curl.compare(&address, environment, arguments, expect);
        }
        let address = format!("http://127.0.0.1:{}/to/proxied", plain.port);
        curl.compare(&address, &[("http_proxy", good)], ["", ""], OnlyClientConnects("loopback"));
        curl.compare(
            &address,
            &[("PROXY", good)],
            [&format!("--proxy {good}"), "--proxy env:PROXY"],
            BothConnect,
        );

        let for_curl = format!("--insecure --connect-to ::127.1:{h2}");
        let for_probe = format!("--insecure --connect-to 127.1:{h2}");
        for (environment, expect) in [
            (&[("https_proxy", good)][..], BothConnect),
            (&[("HTTPS_PROXY", good), ("NO_PROXY", "other.test")], BothConnect),
            (&[("https_proxy", good), ("no_proxy", ".test")], BothFail),
            (&[("https_proxy", wrong)], BothFail),
            (&[("http_proxy", good)], BothFail),
        ] {
            curl.compare("https://www.shop.test/proxied", environment, [&for_curl, &for_probe], expect);
        }
        Ok(())
    });
}
