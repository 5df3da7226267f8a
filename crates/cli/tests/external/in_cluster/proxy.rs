//! The web UI behind nginx and oauth2-proxy.

use super::{ADMIN, Daemon, cli, curl};
use crate::external::servers::{self, Server};
use crate::external::tools::conda_program;
use std::process::Command;
use testkit::{free_port, with_tools};

const TASKS: &str = "tasks: [{name: t, run: [check, -f, tasks.yaml]}]";
const SIGN_IN: [&str; 3] =
    ["--path-prefix=/tools/sw/", "--proxy-user-header=X-Forwarded-User", "--proxy-admin=alice"];

fn proof(page: &str) -> &str {
    page.split("name=\"proof\" value=\"")
        .nth(1)
        .and_then(|rest| rest.split('"').next())
        .unwrap_or_else(|| panic!("{page}"))
}

#[test]
#[ignore = "needs real servers"]
fn links_forms_and_cookies_stay_under_the_prefix_whether_or_not_nginx_strips_it() {
    with_tools(|| {
        let cli = cli();
        let directory = servers::directory();
        let daemon = Daemon::start_with(&cli, TASKS, &SIGN_IN[..1]);
        for strip in ["", "/"] {
            let location = format!("location /tools/sw/ {{ proxy_pass {}{strip}; }}", daemon.url);
            let nginx = servers::nginx(directory.path(), &location, None)?;
            let jar = cli.write("cookies", "").display().to_string();
            let request = |path: &str, options: &[&str]| {
                curl(
                    &format!("http://127.0.0.1:{}{path}", nginx.port),
                    &[&["-L", "-b", &jar, "-c", &jar], options].concat(),
                )
            };
            assert!(request("/tools/sw/tasks", &[]).1.contains("name=\"next\" value=\"/tasks\""));
            let (_, tasks) = request("/tools/sw/login", &[&format!("-dtoken={ADMIN}&next=/tasks")]);
            assert!(cli.read("cookies").contains("\t/tools/sw\t"));
            let (_, run) = request("/tools/sw/runs", &[&format!("-dtask=t&proof={}", proof(&tasks))]);
            assert!(run.contains("started manually"), "{run}");
            let pages = [tasks, run, request("/tools/sw/", &[]).1].concat();
            assert_eq!(pages.matches("action=\"").count(), pages.matches("action=\"/tools/sw/").count());
            for link in pages
                .split("href=\"")
                .filter(|rest| rest.starts_with('/'))
                .filter_map(|rest| rest.split('"').next())
            {
                assert_eq!(request(&link.replace("&#38;", "&"), &[]).0, 200, "{link}");
            }
            assert_eq!(request("/tools/sw/logout", &["-d", ""]).0, 401);
        }
        for path in ["/healthz", "/metrics", "/tools/sw/healthz"] {
            assert_eq!(curl(&format!("{}{path}", daemon.url), &[]).0, 200, "{path}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn the_users_of_oauth2_proxy_can_read_and_only_admins_start_runs() {
    with_tools(|| {
        let cli = cli();
        let port = free_port();
        let mut command = Command::new(conda_program("oauth2-proxy", "oauth2-proxy")?);
        let daemon =
            Daemon::start_with(&cli, TASKS, &[&SIGN_IN[..], &["--trusted-proxy=127.0.0.1/32"]].concat());

        // The password of both users is "password". The provider is required, but never contacted.
        cli.write(
            "users",
            ["alice", "bob"].map(|user| format!("{user}:{{SHA}}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n")).concat(),
        );
        command.args([
            "--htpasswd-file=users",
            "--client-id=a",
            "--client-secret=b",
            "--email-domain=*",
            "--provider=keycloak",
        ]);
        command.args(
            ["login", "redeem", "profile", "validate"]
                .map(|name| format!("--{name}-url=http://127.0.0.1:{port}/none")),
        );
        command.args(["--cookie-secure=false", "--cookie-secret=0123456789abcdef"]);
        command.args([format!("--http-address=127.0.0.1:{port}"), format!("--upstream={}", daemon.url)]);
        let _proxy = Server::start(&mut command, &cli.directory(), port);

        let request = |user: &str, path: &str, options: &[&str]| {
            let jar = cli.directory().join(user).display().to_string();
            curl(&format!("http://127.0.0.1:{port}{path}"), &[&["-b", &jar, "-c", &jar], options].concat())
        };
        for user in ["alice", "bob"] {
            assert_eq!(
                request(user, "/oauth2/sign_in", &[&format!("-dusername={user}&password=password")]).0,
                302
            );
        }

        let (_, page) = request("bob", "/tools/sw/tasks", &["-HX-Forwarded-User: alice"]);
        assert!(page.contains("read-only</span> bob") && !page.contains("Run now"), "{page}");

        let form = format!("-dtask=t&proof={}", proof(&request("alice", "/tools/sw/tasks", &[]).1));
        for (user, options, status) in [
            ("bob", &[form.as_str()][..], 403),
            ("alice", &["-dtask=t"], 403),
            ("alice", &[&form, "-HSec-Fetch-Site: cross-site"], 403),
            ("alice", &[&form], 303),
        ] {
            assert_eq!(request(user, "/tools/sw/runs", options).0, status, "{user} {options:?}");
        }
        assert!(request("bob", "/tools/sw/api/v1/runs", &[]).1.contains("started manually by alice"));
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn the_header_counts_only_from_a_trusted_address() {
    let cli = cli();
    let trusting = |network: &'static str| [SIGN_IN[1], network];
    for (flags, status) in [
        (&[][..], 401),
        (&trusting("--trusted-proxy=192.0.2.0/24"), 401),
        (&trusting("--trusted-proxy=127.0.0.1"), 200),
    ] {
        let daemon = Daemon::start_with(&cli, TASKS, flags);
        assert_eq!(
            curl(&daemon.url, &["-HX-Forwarded-User: alice", "-HX-Forwarded-For: 192.0.2.1"]).0,
            status
        );
        assert_eq!(curl(&daemon.url, &["-HX-Forwarded-User: alice", "-HX-Forwarded-User: bob"]).0, 401);
    }
    for (flags, error) in [
        (&[SIGN_IN[1]][..], "--trusted-proxy"),
        (&trusting("--trusted-proxy=0.0.0.0/0"), "every client"),
        (&["--path-prefix=//elsewhere.test"], "expected a path"),
        (&["--path-prefix=/runs"], "its own path"),
    ] {
        let ran = cli.run(["serve", "--dry-run"].iter().chain(flags));
        assert!(ran.code == Some(2) && ran.stderr.contains(error), "{}", ran.transcript());
    }
}
