//! Compares cluster access with kubectl's: both get the same kubeconfigs, environment, servers and proxies on
//! loopback, and the tests record which requests arrive.
//!
//! `tests/access/table.txt` has the results. `UPDATE_EXPECT=1` records kubectl's side with the newest kubectl
//! found. Every secret here contains `hunter2`, and none may appear in the output.

mod children;
mod network;
mod renewal;

use crate::external::tools::kubectls;
use base64ct::{Base64, Base64UrlUnpadded, Encoding};
use network::{CertificateAuthority, KeyPairPem, Proxy, cluster, http, plain, self_signed, socks, tls};
use object::json;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use testkit::{Cli, HttpRequest, HttpServer};

/// An exec credential plugin that logs its input and prints `$GIVES`.
const PLUGIN: &str = "#!/bin/sh\necho \"$KUBERNETES_EXEC_INFO\" >> told\nprintf '%s' \"$GIVES\"\n";

/// An exec credential plugin that prints its secrets and fails.
const LEAKING_PLUGIN: &str = "#!/bin/sh\necho \"$@ $KEY\"\necho \"$@ $KEY\" >&2\nexit 7\n";

/// The servers and proxies on loopback, and the placeholders by which test cases refer to them.
struct Fixture {
    servers: Vec<HttpServer>,
    proxies: Vec<Proxy>,
    words: Vec<(String, String)>,
}

/// One way to access a cluster.
struct AccessCase {
    name: &'static str,
    files: Vec<(&'static str, String)>,
    environment: Vec<(&'static str, &'static str)>,
    arguments: &'static [&'static str],
}

impl Fixture {
    fn new() -> Self {
        let authority = CertificateAuthority::new();
        let other = CertificateAuthority::new();
        let names = ["127.0.0.1", "0.0.0.0", "cluster.test"];
        let own = self_signed(&names);

        let accept = |pair: &KeyPairPem| tls(pair, &authority.certificate);
        let signed = authority.server(&names, 2090);
        let servers = vec![
            cluster(accept(&signed)),
            cluster(accept(&own)),
            cluster(accept(&authority.server(&names, 2020))),
        ];
        let open = cluster(plain);
        let proxies =
            vec![Proxy::start(plain, http), Proxy::start(accept(&signed), http), Proxy::start(plain, socks)];

        let user = authority.user(2090);
        let former = authority.user(2020);
        let port = |server: &HttpServer| server.url().rsplit(':').next().unwrap_or_default().to_owned();
        let text = |text: &str| Base64::encode_string(text.as_bytes());
        let word = |name: &str, value: String| (format!("<{name}>"), value);
        let words = vec![
            word("signed", port(&servers[0])),
            word("own", port(&servers[1])),
            word("expired", port(&servers[2])),
            word("plain", port(&open)),
            word("http-proxy", proxies[0].port.to_string()),
            word("https-proxy", proxies[1].port.to_string()),
            word("socks-proxy", proxies[2].port.to_string()),
            word("authority", text(&authority.certificate)),
            word("other-authority", text(&other.certificate)),
            word("own-certificate", text(&own.certificate)),
            word("certificate", text(&user.certificate)),
            word("key", text(&user.key)),
            word("former-certificate", text(&former.certificate)),
            word("former-key", text(&former.key)),
            word("other-key", text(&own.key)),
            word("authority-file", authority.certificate.clone()),
            word("certificate-file", user.certificate.clone()),
            word("key-file", user.key.clone()),
        ];

        let servers = servers.into_iter().chain([open]).collect();
        Self { servers, proxies, words }
    }

    /// Replaces placeholders with their values.
    fn fill(&self, text: &str) -> String {
        self.words.iter().fold(text.to_owned(), |text, (word, value)| text.replace(word, value))
    }

    /// Replaces values with their placeholders.
    fn normalise(&self, text: &str) -> String {
        self.words.iter().fold(text.to_owned(), |text, (word, value)| text.replace(value.as_str(), word))
    }

    /// Runs a program, and describes the requests that arrived and how it exited.
    fn run(&self, form: &AccessCase, program: &Path, arguments: &[&str]) -> String {
        let before: Vec<usize> = self.servers.iter().map(|server| server.requests().len()).collect();
        self.proxies.iter().for_each(|proxy| drop(proxy.take_requests()));
        let mut cli = Cli::new(program).with_env("KUBECONFIG", "config");
        for (name, value) in &form.environment {
            cli = cli.with_env(name, &self.fill(value));
        }
        for (name, text) in &form.files {
            let path = cli.write(name, self.fill(text));
            let mode = if text.starts_with("#!") { 0o755 } else { 0o600 };
            std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).expect("a file of the test");
        }
        let ran = cli.run(arguments.iter().chain(form.arguments));
        assert!(
            !ran.transcript().contains("hunter2") || program != seaworthy(),
            "{}: {}",
            form.name,
            ran.transcript()
        );

        let requests =
            self.servers.iter().zip(before).flat_map(|(server, before)| server.requests().split_off(before));
        let requests: Vec<HttpRequest> =
            requests.filter(|request| request.path().ends_with("/version")).collect();
        let mut events: Vec<String> = requests.iter().map(seen).collect();
        events.dedup();
        let first = self.proxies.iter().filter_map(|proxy| proxy.take_requests().into_iter().next());
        events.extend(first.map(|request| format!("by {request}")));
        if let Ok(lines) = std::fs::read_to_string(cli.directory().join("told")) {
            let info =
                |line: &str| json::to_string(&json::parse(line.as_bytes()).expect("an ExecCredential"));
            events.extend(
                lines
                    .lines()
                    .filter(|line| !line.is_empty())
                    .map(|line| format!("plugin told {}", info(line))),
            );
        }
        // Seaworthy cannot prove an empty cluster healthy, which is irrelevant here.
        let is_ours = program == seaworthy();
        let refuses = if is_ours { !ran.stderr.is_empty() } else { ran.code != Some(0) };
        let stderr = if is_ours { ran.stderr.trim() } else { "" };
        if refuses {
            events.push(format!("refuses {}", stderr.split_whitespace().collect::<Vec<_>>().join(" ")));
        }
        self.normalise(&events.join("\n            "))
            .replace("?timeout=20s", "")
            .replace(" \n", "\n")
            .trim_end()
            .to_owned()
    }
}

/// Describes a request as the server saw it.
fn seen(request: &HttpRequest) -> String {
    let mut who: Vec<String> = request.header("authorization").map(str::to_owned).into_iter().collect();
    who.extend(request.header("x-certificate").map(|_| "a certificate".to_owned()));
    let others = request.headers.iter().filter(|(name, _)| name.starts_with("impersonate-"));
    let mut others: Vec<String> = others.map(|(name, value)| format!("{name}: {value}")).collect();
    others.sort();
    who.extend(others);
    if who.is_empty() {
        who.push("nobody".to_owned());
    }
    let packed = if request.header("accept-encoding") == Some("gzip") { "" } else { ", not packed" };
    format!("GET {} as {}{packed}", request.path(), who.join(", "))
}

fn seaworthy() -> &'static Path {
    Path::new(testkit::binary("seaworthy"))
}

/// Builds a case with one kubeconfig from its `cluster` and `user` fields.
fn form(name: &'static str, cluster: &str, user: &str) -> AccessCase {
    let cluster = match cluster {
        "" => "server: 'https://127.0.0.1:<signed>', certificate-authority-data: <authority>",
        cluster => cluster,
    };
    let config = format!(
        "{{kind: Config, apiVersion: v1, current-context: play, \
         contexts: [{{name: play, context: {{cluster: c, user: u}}}}], \
         clusters: [{{name: c, cluster: {{{cluster}}}}}], users: [{{name: u, user: {{{user}}}}}]}}"
    );
    AccessCase { name, files: vec![("config", config)], environment: Vec::new(), arguments: &[] }
}

impl AccessCase {
    fn file(mut self, name: &'static str, text: &str) -> Self {
        self.files.push((name, text.to_owned()));
        self
    }

    fn variable(mut self, name: &'static str, value: &'static str) -> Self {
        self.environment.push((name, value));
        self
    }
}

/// Builds a case with a credential plugin from its `exec` fields.
fn plugin(name: &'static str, cluster: &str, exec: &str, version: &str, status: &str) -> AccessCase {
    let gives = format!(
        "{{\"kind\": \"ExecCredential\", \"apiVersion\": \"client.authentication.k8s.io/{version}\", \"status\": {{{status}}}}}"
    );
    let user = format!(
        "exec: {{apiVersion: client.authentication.k8s.io/{version}, command: ./plugin, \
         env: [{{name: GIVES, value: '{gives}'}}], {exec}}}"
    );
    form(name, cluster, &user).file("plugin", PLUGIN)
}

const TOKEN: &str = "token: hunter2";
const OF_ANY: &str = "server: 'https://0.0.0.0:<signed>', certificate-authority-data: <authority>";

fn users() -> Vec<AccessCase> {
    let never = "interactiveMode: Never";
    let status = "\"token\": \"hunter2\"";
    let old = "exec: {apiVersion: client.authentication.k8s.io/v1alpha1, command: ./plugin}";
    let missing = "exec: {apiVersion: client.authentication.k8s.io/v1, command: no-such-plugin, interactiveMode: Never, \
                   args: [hunter2], env: [{name: KEY, value: hunter2}], installHint: 'get it at https://example.com'}";
    let leaking = "exec: {apiVersion: client.authentication.k8s.io/v1, command: ./plugin, interactiveMode: Never, \
                    args: [--secret, hunter2], env: [{name: KEY, value: hunter2}]}";
    let claims = Base64UrlUnpadded::encode_string(b"{\"exp\": 3786912000}");
    let oidc = format!(
        "auth-provider: {{name: oidc, config: {{client-id: me, client-secret: hunter2, \
         idp-issuer-url: 'https://127.0.0.1:1', id-token: 'e30.{claims}.hunter2'}}}}"
    );

    vec![
        form("token", "", TOKEN),
        form(
            "token that is not accepted",
            "server: 'https://127.0.0.1:<signed>/closed', certificate-authority-data: <authority>",
            TOKEN,
        ),
        form("token that is a number", "", "token: 12345"),
        form("tokenFile", "", "tokenFile: token").file("token", "hunter2-of-the-file\n"),
        form("tokenFile and token", "", "tokenFile: token, token: hunter2")
            .file("token", "hunter2-of-the-file\n"),
        form("tokenFile that is missing", "", "tokenFile: token"),
        form("username and password", "", "username: me, password: hunter2"),
        form("token and password", "", "token: hunter2, username: me, password: hunter2"),
        form("client certificate", "", "client-certificate-data: <certificate>, client-key-data: <key>"),
        form("client certificate in files", "", "client-certificate: pki/me.crt, client-key: pki/me.key")
            .file("pki/me.crt", "<certificate-file>")
            .file("pki/me.key", "<key-file>"),
        form("client certificate without key", "", "client-certificate-data: <certificate>"),
        form(
            "client certificate with another's key",
            "",
            "client-certificate-data: <certificate>, client-key-data: <other-key>",
        ),
        form(
            "client certificate that has expired",
            "",
            "client-certificate-data: <former-certificate>, client-key-data: <former-key>",
        ),
        plugin("exec v1", "", never, "v1", status),
        plugin("exec v1beta1", "", "args: [a]", "v1beta1", status),
        plugin("exec v1 without interactiveMode", "", "args: [a]", "v1", status),
        plugin("exec that asks, without a terminal", "", "interactiveMode: Always", "v1", status),
        plugin(
            "exec that is told of the cluster",
            "",
            "interactiveMode: IfAvailable, provideClusterInfo: true",
            "v1",
            status,
        ),
        plugin("exec that gives nothing", "", never, "v1", ""),
        plugin(
            "exec that is not accepted",
            "server: 'https://127.0.0.1:<signed>/closed', certificate-authority-data: <authority>",
            never,
            "v1",
            status,
        ),
        form("exec v1alpha1", "", old).file("plugin", PLUGIN),
        form("exec that is not installed", "", missing),
        form("exec that fails", "", leaking).file("plugin", LEAKING_PLUGIN),
        form(
            "exec and client certificate",
            "",
            &format!("client-certificate-data: <certificate>, client-key-data: <key>, {leaking}"),
        )
        .file("plugin", LEAKING_PLUGIN),
        form("auth-provider oidc", "", &oidc),
        form("auth-provider gcp", "", "auth-provider: {name: gcp}"),
        form(
            "impersonation",
            "",
            "token: hunter2, as: jane, as-uid: u1, as-groups: [dev, ops], as-user-extra: {example.com/reason: [a]}",
        ),
        form("impersonation of a group alone", "", "token: hunter2, as-groups: [dev]"),
    ]
}

fn servers() -> Vec<AccessCase> {
    let at = |path: &str| {
        format!("server: 'https://127.0.0.1:<signed>{path}', certificate-authority-data: <authority>")
    };
    let own = "certificate-authority-data: <own-certificate>";

    vec![
        form(
            "certificate-authority in a file",
            "server: 'https://127.0.0.1:<signed>', certificate-authority: pki/ca.crt",
            TOKEN,
        )
        .file("pki/ca.crt", "<authority-file>"),
        form("server that is its own authority", &format!("server: 'https://127.0.0.1:<own>', {own}"), TOKEN),
        form(
            "server of an unknown authority",
            "server: 'https://127.0.0.1:<signed>', certificate-authority-data: <other-authority>",
            TOKEN,
        ),
        form(
            "server whose certificate has expired",
            "server: 'https://127.0.0.1:<expired>', certificate-authority-data: <authority>",
            TOKEN,
        ),
        form(
            "server of another name",
            "server: 'https://localhost:<signed>', certificate-authority-data: <authority>",
            TOKEN,
        ),
        form(
            "tls-server-name",
            "server: 'https://localhost:<signed>', tls-server-name: cluster.test, certificate-authority-data: <authority>",
            TOKEN,
        ),
        form(
            "insecure-skip-tls-verify",
            "server: 'https://localhost:<expired>', insecure-skip-tls-verify: true",
            TOKEN,
        ),
        form(
            "insecure-skip-tls-verify and an authority",
            &format!("{}, insecure-skip-tls-verify: true", at("")),
            TOKEN,
        ),
        form(
            "https to a server without TLS",
            "server: 'https://127.0.0.1:<plain>', insecure-skip-tls-verify: true",
            TOKEN,
        ),
        form("http, over which no token goes", "server: 'http://127.0.0.1:<plain>'", TOKEN),
        form("http, over which no token goes, refused", "server: 'http://127.0.0.1:<plain>/closed'", TOKEN),
        form("server without a scheme", "server: '127.0.0.1:<plain>'", "token: hunter2, as: jane"),
        form(
            "server with an IPv6 address",
            "server: 'https://[::ffff:127.0.0.1]:<signed>', tls-server-name: cluster.test, certificate-authority-data: <authority>",
            TOKEN,
        ),
        form("server below a path", &at("/k8s/clusters/c-1/"), TOKEN),
        form("server that redirects", &at("/moved"), TOKEN),
        form("server that is busy at first", &at("/busy"), TOKEN),
        form("server that hangs up at first", &at("/deaf"), TOKEN),
        form("disable-compression", &format!("{}, disable-compression: true", at("")), TOKEN),
        form("server where nobody listens", "server: 'https://127.0.0.1:1'", TOKEN),
    ]
}

fn proxies() -> Vec<AccessCase> {
    let through = |proxy: &str| format!("{OF_ANY}, proxy-url: '{proxy}'");
    let by_name =
        "server: 'https://cluster.test:<signed>', certificate-authority-data: <authority>, proxy-url: ";
    let environment = |name, server: &str| form(name, server, TOKEN);

    vec![
        form("proxy-url http", &through("http://127.0.0.1:<http-proxy>"), TOKEN),
        form("proxy-url http with a password", &through("http://me:hunter2@127.0.0.1:<http-proxy>"), TOKEN),
        form("proxy-url https", &through("https://127.0.0.1:<https-proxy>"), TOKEN),
        form("proxy-url socks5", &through("socks5://127.0.0.1:<socks-proxy>"), TOKEN),
        form(
            "proxy-url socks5 with a password",
            &through("socks5://me:hunter2@127.0.0.1:<socks-proxy>"),
            TOKEN,
        ),
        form(
            "proxy-url and a name that only the proxy knows",
            &format!("{by_name}'http://127.0.0.1:<http-proxy>'"),
            TOKEN,
        ),
        form(
            "proxy-url socks5 and a name that only the proxy knows",
            &format!("{by_name}'socks5://127.0.0.1:<socks-proxy>'"),
            TOKEN,
        ),
        form("proxy-url of another scheme", &through("ftp://me:hunter2@127.0.0.1:<http-proxy>"), TOKEN),
        form(
            "proxy-url and a loopback server",
            "server: 'https://127.0.0.1:<signed>', certificate-authority-data: <authority>, proxy-url: 'http://127.0.0.1:<http-proxy>'",
            TOKEN,
        ),
        form(
            "proxy that does not want to",
            "server: 'https://127.0.0.1:1', proxy-url: 'http://me:hunter2@127.0.0.1:<http-proxy>'",
            TOKEN,
        ),
        environment("HTTPS_PROXY", OF_ANY).variable("HTTPS_PROXY", "http://127.0.0.1:<http-proxy>"),
        environment("HTTPS_PROXY without a scheme", OF_ANY).variable("HTTPS_PROXY", "127.0.0.1:<http-proxy>"),
        environment("https_proxy socks5", OF_ANY).variable("https_proxy", "socks5://127.0.0.1:<socks-proxy>"),
        environment("HTTPS_PROXY and a loopback server", "")
            .variable("HTTPS_PROXY", "http://127.0.0.1:<http-proxy>"),
        environment("HTTP_PROXY and an http server", "server: 'http://0.0.0.0:<plain>'")
            .variable("HTTP_PROXY", "http://me:hunter2@127.0.0.1:<http-proxy>"),
        environment("HTTP_PROXY and an https server", OF_ANY)
            .variable("HTTP_PROXY", "127.0.0.1:<http-proxy>"),
        environment("NO_PROXY with the address", OF_ANY)
            .variable("HTTPS_PROXY", "127.0.0.1:<http-proxy>")
            .variable("NO_PROXY", "example.com,0.0.0.0"),
        environment("NO_PROXY with a network", OF_ANY)
            .variable("HTTPS_PROXY", "127.0.0.1:<http-proxy>")
            .variable("NO_PROXY", "0.0.0.0/8"),
        environment("NO_PROXY with another port", OF_ANY)
            .variable("HTTPS_PROXY", "127.0.0.1:<http-proxy>")
            .variable("NO_PROXY", "0.0.0.0:443"),
        environment("NO_PROXY with the proxy's own address", OF_ANY)
            .variable("HTTPS_PROXY", "127.0.0.1:<http-proxy>")
            .variable("no_proxy", "127.0.0.1"),
    ]
}

fn kubeconfigs() -> Vec<AccessCase> {
    let several = |name| {
        let mut form = form(name, "", TOKEN);
        form.files = Vec::new();
        form
    };
    let clusters = "clusters: [{name: c, cluster: {server: 'https://127.0.0.1:<signed>', certificate-authority-data: <authority>}}]";
    let contexts = "contexts: [{name: play, context: {cluster: c, user: u}}, {name: other, context: {cluster: c, user: v}}]";
    let whole = format!(
        "{clusters}\n{contexts}\nusers: [{{name: u, user: {{token: hunter2}}}}, {{name: v, user: {{token: hunter2-of-v}}}}]\n"
    );
    let mut other = several("--context").file("config", &format!("current-context: play\n{whole}"));
    other.arguments = &["--context", "other"];
    let mut unknown =
        several("--context that is not there").file("config", &format!("current-context: play\n{whole}"));
    unknown.arguments = &["--context", "staging"];
    vec![
        several("several files, the first with an empty current-context")
            .variable("KUBECONFIG", "absent:one:a/two")
            .file("one", &format!("current-context: ''\n{clusters}\nusers: [{{name: u, user: {{tokenFile: token}}}}]\n"))
            .file("a/two", &format!("current-context: play\n{contexts}\nusers: [{{name: u, user: {{token: hunter2-of-two}}}}]\n"))
            .file("token", "hunter2-of-one"),
        several("paths as seen from their file")
            .variable("KUBECONFIG", "one:a/two")
            .file("one", &format!("current-context: play\n{clusters}\n{contexts}\n"))
            .file("a/two", "users: [{name: u, user: {tokenFile: token}}]\n")
            .file("a/token", "hunter2-of-a"),
        other,
        unknown,
        several("kubeconfig that is broken").file("config", "users: [{name: u, user: {token: hunter2\nclusters: {"),
        several("kubeconfig with a name twice")
            .file("config", &format!("current-context: play\n{clusters}\n{contexts}\nusers: [{{name: u, user: {{token: hunter2}}}}, {{name: u}}]\n")),
    ]
}

/// Returns kubectl's recorded behaviour for a case.
fn recorded(table: &str, form: &AccessCase) -> String {
    let row = table.split("\n\n").find(|row| row.lines().next() == Some(form.name));
    let theirs = row.and_then(|row| row.split_once("\n  kubectl   ")?.1.split_once("\n  seaworthy"));
    theirs.map(|(theirs, _)| theirs.to_owned()).unwrap_or_default()
}

/// Returns the newest kubectl, or records a skip.
fn newest_kubectl() -> Option<PathBuf> {
    kubectls().map_err(|missing| missing.skip()).ok()?.pop().map(|kubectl| kubectl.path)
}

#[test]
#[ignore = "needs real servers"]
fn connections_and_authentication_match_kubectl() {
    // Without kubectl our side is still compared with the table, but the test counts as skipped.
    let kubectl = newest_kubectl();
    let name = "tests/access/table.txt";
    let table = std::fs::read_to_string(Path::new(testkit::crate_directory()).join(name)).unwrap_or_default();
    let rows = |forms: Vec<AccessCase>| {
        let fixture = Fixture::new();
        let row = |form: &AccessCase| {
            let theirs = match &kubectl {
                // Some builds of kubectl have no auth providers, so those cases use the recording.
                Some(kubectl) if !form.name.starts_with("auth-provider") => {
                    fixture.run(form, kubectl, &["version", "-o", "json", "--request-timeout=20s"])
                }
                _ => recorded(&table, form),
            };
            let ours =
                fixture.run(form, seaworthy(), &["check", "--only", "pod-health", "--request-timeout=20s"]);
            format!("{}\n  kubectl   {theirs}\n  seaworthy {ours}\n\n", form.name)
        };
        forms.iter().map(row).collect::<String>()
    };
    // Each part has its own servers, because requests are attributed to cases by their order.
    let written: String = std::thread::scope(|scope| {
        let parts = [users(), servers(), proxies(), kubeconfigs()];
        let parts = parts.map(|forms| scope.spawn(|| rows(forms)));
        parts.map(|part| part.join().expect("no part panicked")).concat()
    });
    testkit::expect_file(name, &written);
}

/// The ServiceAccount token is at a fixed system path, so this test needs its own mount namespace.
#[test]
#[ignore = "needs real servers"]
fn a_pod_authenticates_as_its_service_account() {
    let fixture = Fixture::new();
    let shell =
        Cli::new("/bin/sh").with_env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
    let may = "unshare --mount --map-root-user sh -c 'mount -t tmpfs tmpfs /var/run' 2>&1";
    if shell.run(["-c", may]).code != Some(0) {
        return testkit::skip("needs a mount namespace: run as root, or enable user namespaces");
    }
    let mut programs = vec![(seaworthy().to_owned(), "check --only pod-health")];
    programs.extend(newest_kubectl().map(|kubectl| (kubectl, "version -o json")));
    for (program, arguments) in programs {
        let before = fixture.servers[0].requests().len();
        let script = format!(
            "mount -t tmpfs tmpfs /var/run && account=/var/run/secrets/kubernetes.io/serviceaccount && \
             mkdir -p $account && cp ca.crt token $account && exec {} {arguments}",
            program.display()
        );
        let cli = Cli::new("/bin/sh")
            .with_env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
            .with_env("KUBERNETES_SERVICE_HOST", "127.0.0.1")
            .with_env("KUBERNETES_SERVICE_PORT", &fixture.fill("<signed>"));
        cli.write("ca.crt", fixture.fill("<authority-file>"));
        cli.write("token", "hunter2-of-the-pod");
        cli.write("script", script);
        let ran = cli.run(["-c", "exec unshare --mount --map-root-user sh script"]);
        let requests = fixture.servers[0].requests().split_off(before);
        let first = requests.first().map(seen).unwrap_or_default();
        assert_eq!(first, "GET /version as Bearer hunter2-of-the-pod", "{}", ran.transcript());
    }
}
