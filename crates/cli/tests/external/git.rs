//! `content.git` against `git-http-backend` behind nginx, and against OpenSSH.

use crate::common::workflow::{cli, run};
use crate::external::servers::{Server, directory, issue, nginx};
use crate::external::tools::{debian_program, is_root, run_tool};
use serde_json::{Value, json};
use std::process::Command;
use testkit::{Cli, TestDir, Unavailable, free_port, with_tools};

pub const TOKEN: &str = "made-up/t0ken@$x";

/// `main` has `tests/a` = two. The tag `v1` and the branch `old` are its parent, which has `tests/a` = one.
const REPOSITORY: &str = r#"set -e
git init -q -b main tests.git && cd tests.git && mkdir tests other cgi-bin
commit() { git add tests other top && git -c user.name=a -c user.email=a@example.com commit -qm "$1"; }
echo one > tests/a && echo b > other/b && echo top > top && commit one && git tag v1 && git branch old
git rev-parse HEAD > ../first && echo two > tests/a && commit two
git config uploadpack.allowFilter true && git update-server-info
cat > cgi-bin/git <<END
#!/bin/sh
GIT_PROJECT_ROOT=$(dirname "$PWD") GIT_HTTP_EXPORT_ALL=1 exec git http-backend
END
chmod +x cgi-bin/git && cd ..
for key in host client stranger; do ssh-keygen -q -t ed25519 -N '' -f $key; done
for login in ada:$0 git:$0 x-access-token:$0 $0:; do printf %s "$login" | base64 > "login-${login%%[:/]*}"; done"#;

/// One repository, served over HTTPS and SSH.
pub struct GitServers {
    directory: TestDir,
    pub authority: String,
    https: Server,
    ssh: Server,
    _backend: Server,
}

impl GitServers {
    pub fn start() -> Result<Self, Unavailable> {
        let sshd = debian_program(&["sshd"])?;
        let busybox = debian_program(&["busybox"])?;
        let directory = directory();
        let path = directory.path();
        run_tool(path, &["sh", "-c", REPOSITORY, TOKEN]).unwrap();
        let read = |name: &str| std::fs::read_to_string(path.join(name)).unwrap().trim().to_owned();

        let port = free_port();
        let httpd = ["httpd", "-f", "-h", "tests.git", "-p", &format!("127.0.0.1:{port}")];
        let backend = Server::start(Command::new(busybox).args(httpd), path, port);

        // Each location accepts one Authorization header. nginx would expand the token's `$x`.
        let basic = |user: &str| format!("= \"Basic {}\"", read(&format!("login-{user}")));
        let accepted = [
            ("ada", basic("ada")),
            ("token", basic("git")),
            ("github", basic("x-access-token")),
            ("as-user", basic("made-up")),
            ("bearer", "~ \"^Bearer made-up/t0ken@.x$\"".to_owned()),
        ];
        let locations = accepted.map(|(name, test)| {
            format!(
                "location /{name}/ {{ add_header WWW-Authenticate 'Basic realm=git' always;
                   if ($http_authorization !{test}) {{ return 401; }} proxy_pass http://127.0.0.1:{port}/cgi-bin/git/; }}"
            )
        });
        let dumb = format!("location /dumb/ {{ proxy_pass http://127.0.0.1:{port}/.git/; }}");
        let certificate = issue(path, "localhost", 30);
        let https = nginx(path, &(locations.concat() + &dumb), Some(&certificate))?;

        // As root, sshd needs its privilege separation directory.
        if is_root() {
            std::fs::create_dir_all("/run/sshd").unwrap();
        }
        let port = free_port();
        let at = path.display();
        let config = format!(
            "ListenAddress 127.0.0.1:{port}\nHostKey {at}/host\nAuthorizedKeysFile {at}/client.pub\nPidFile none\n\
             StrictModes no\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nUsePAM yes\n"
        );
        let config = directory
            .write("sshd.conf", if is_root() { config } else { config.replace("PAM yes", "PAM no") });
        let ssh = Server::start(Command::new(sshd).args(["-D", "-e", "-f"]).arg(config), path, port);

        let authority = std::fs::read_to_string(certificate.authority).unwrap();
        Ok(Self { directory, authority, https, ssh, _backend: backend })
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.directory.path().join(name)).unwrap()
    }

    pub fn https(&self, location: &str) -> String {
        format!("https://localhost:{}/{location}/tests.git", self.https.port)
    }

    pub fn ssh(&self) -> String {
        let user = String::from_utf8(Command::new("id").arg("-un").output().unwrap().stdout).unwrap();
        format!(
            "ssh://{}@127.0.0.1:{}{}/tests.git",
            user.trim(),
            self.ssh.port,
            self.directory.path().display()
        )
    }

    /// Returns a line of `known_hosts` that expects this key of the SSH server.
    pub fn known_host(&self, key: &str) -> String {
        format!("[127.0.0.1]:{} {}", self.ssh.port, self.read(&format!("{key}.pub")))
    }

    /// Runs a workflow that fetches `git` and runs `script`. Checks that no output has a credential.
    #[track_caller]
    fn check(&self, cli: &Cli, git: Value, host_key: &str, script: &str) -> Result<(), String> {
        let env = json!([
            {"name": "GIT_SSL_CAINFO", "value": "/data/ca.crt"},
            {"name": "GIT_SSH_KNOWN_HOSTS", "value": self.known_host(host_key)},
            {"name": "FROM_ENV", "valueFrom": {"secretKeyRef": {"name": "git", "key": "token"}}},
        ]);
        let data = json!({"token": format!("{TOKEN}\n"), "key": self.read("client")});
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "git"}, "stringData": data});
        cli.write("secret.yaml", secret.to_string());
        let spec = json!({
            "content": {"git": git, "files": [{"path": "/data/ca.crt", "content": self.authority}]},
            "container": {"env": env, "workingDir": "/data/repo"},
            "steps": [{"name": "reads", "shell": format!("{script} && ! grep -rq t0ken .git")}],
        });
        let (ran, _) =
            run(cli, &format!("  {spec}"), &["--with=secret.yaml", "--kubeconfig=/dev/null", "-v"]);
        let output = ran.transcript();
        assert!(
            !output.contains("t0ken") && !output.contains("wrong-one") && !output.contains("PRIVATE KEY"),
            "{output}"
        );
        if ran.code == Some(0) { Ok(()) } else { Err(output) }
    }
}

fn from_secret(key: &str) -> Value {
    json!({"secretKeyRef": {"name": "git", "key": key}})
}

#[test]
#[ignore = "needs git and sshd"]
fn tokens_and_keys_authenticate_and_wrong_ones_are_reported() {
    with_tools(|| {
        let servers = GitServers::start()?;
        let cli = cli();
        let with_login = |login: &str| servers.https("ada").replace("://", &format!("://{login}@"));
        for git in [
            json!({"uri": servers.https("ada"), "username": "ada", "tokenFrom": from_secret("token")}),
            json!({"uri": servers.https("token"), "token": "{{ env.FROM_ENV }}"}),
            json!({"uri": servers.https("as-user"), "token": TOKEN}),
            json!({"uri": servers.https("github"), "authType": "github", "token": TOKEN}),
            json!({"uri": servers.https("bearer"), "authType": "header", "token": TOKEN, "paths": ["tests"]}),
            json!({"uri": with_login("ada:made-up%2Ft0ken%40%24x")}),
            json!({"uri": servers.ssh(), "sshKeyFrom": from_secret("key"), "paths": ["tests"]}),
        ] {
            servers.check(&cli, git, "host", "grep two tests/a").unwrap_or_else(|output| panic!("{output}"));
        }
        let by_address = servers.https("ada").replace("localhost", "127.0.0.1");
        for (git, host_key, cause) in [
            (json!({"uri": with_login("ada:wrong-one")}), "host", "Authentication failed"),
            (
                json!({"uri": servers.https("bearer"), "authType": "header", "token": "wrong-one"}),
                "host",
                "could not read Username",
            ),
            (json!({"uri": by_address, "token": TOKEN, "retry": {"count": 1}}), "host", "certificate"),
            (json!({"uri": servers.ssh(), "sshKey": servers.read("stranger")}), "host", "Permission denied"),
            (
                json!({"uri": servers.ssh(), "sshKeyFrom": from_secret("key")}),
                "stranger",
                "Host key verification failed",
            ),
        ] {
            let output = servers.check(&cli, git, host_key, "true").unwrap_err();
            assert!(output.contains("could not be fetched") && output.contains(cause), "{output}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs git and sshd"]
fn an_unknown_ssh_host_is_a_warning() {
    with_tools(|| {
        let servers = GitServers::start()?;
        let cli = cli();

        // ssh ignores HOME, and must not record the host in the user's own file.
        let hosts = cli.write("known_hosts", "");
        let path = std::env::var("PATH").unwrap();
        let script =
            format!("#!/bin/sh\nPATH='{path}' exec ssh -o UserKnownHostsFile='{}' \"$@\"\n", hosts.display());
        let ssh = cli.write("bin/ssh", script);
        assert!(Command::new("chmod").arg("+x").arg(&ssh).status().unwrap().success());
        let cli = cli.with_env("PATH", &format!("{}:{path}", ssh.parent().unwrap().display()));

        let git = json!({"uri": servers.ssh(), "sshKey": servers.read("client")});
        let spec = json!({"content": {"git": git}, "steps": [{"shell": "true"}]});
        for is_new in [true, false] {
            let (ran, _) = run(&cli, &format!("  {spec}"), &["--kubeconfig=/dev/null"]);
            assert_eq!(ran.exits(0).contains("GIT_HOST_KEY_UNVERIFIED"), is_new, "{}", ran.transcript());
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs git and sshd"]
fn revisions_and_paths_select_files_and_are_never_options() {
    with_tools(|| {
        let servers = GitServers::start()?;
        let cli = cli();
        let check = |mut git: Value, script: &str| {
            if git["uri"].is_null() {
                git["uri"] = servers.https("token").into();
            }
            (git["token"], git["retry"]) = (TOKEN.into(), json!({"count": 1}));
            servers.check(&cli, git, "host", script)
        };

        let first = servers.read("first");
        let dumb = servers.https("dumb").replace("tests.git", "");
        for (git, script) in [
            (
                json!({}),
                "test $(git branch --show-current) = main && git diff --quiet HEAD && test -e other/b",
            ),
            (json!({"revision": "old"}), "grep one tests/a && test $(git branch --show-current) = old"),
            (json!({"revision": "v1"}), "grep one tests/a"),
            (json!({"revision": first.trim(), "paths": ["/tests/a"]}), "grep one tests/a && test ! -e other"),
            (json!({"revision": &first[..8]}), "grep one tests/a"),
            (
                json!({"paths": ["./tests/", "--help"]}),
                "grep two tests/a && test ! -e other && test ! -e top",
            ),
            (
                json!({"paths": ["/tests"], "cone": true, "revision": "main"}),
                "grep two tests/a && test ! -e other && test -e top",
            ),
            (json!({"paths": ["."]}), "test -e other/b"),
            (json!({"mountPath": "../code"}), "cd /data/code && grep two tests/a"),
            (json!({"uri": dumb, "revision": "old"}), "grep one tests/a"),
        ] {
            check(git, script).unwrap_or_else(|output| panic!("{output}"));
        }

        for (git, cause) in [
            (json!({"revision": "no-such-branch"}), "find remote ref no-such-branch"),
            (json!({"revision": "--all"}), "git.revision"),
            (json!({"uri": "--help"}), "git.uri"),
        ] {
            let output = check(git, "true").unwrap_err();
            assert!(output.contains(cause), "{output}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs git and sshd"]
fn a_timeout_and_sigterm_stop_a_clone_from_an_unresponsive_server() {
    let cli = cli();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let content = format!("content: {{git: {{uri: 'http://{}/a.git'}}}}", silent.local_addr().unwrap());
    let (ran, _) = run(&cli, &format!("  steps: [{{name: clones, timeout: 1s, {content}}}]"), &[]);
    assert!(ran.code != Some(0) && ran.stdout.contains("git was stopped"), "{}", ran.transcript());

    cli.write("own.yaml", cli.read("own.yaml").replace("timeout: 1s,", ""));
    let mut running = cli.spawn(["workflow", "run", "own.yaml"]);
    running.wait_for_stderr("> clones");
    let ran = running.terminate();
    assert!(ran.transcript().contains("git was stopped"), "{}", ran.transcript());
}
