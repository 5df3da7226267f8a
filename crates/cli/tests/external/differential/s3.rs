//! The S3 probe beside rclone, against SeaweedFS. Stand-ins for STS and for the container's credential endpoint hand out
//! temporary credentials that SeaweedFS has issued and verifies.

use super::Expect::{BothConnect, BothFail, OnlyClientConnects, OnlyProbeConnects};
use super::{Case, Comparison};
use crate::common::probe::{PASSWORD, ProbeLog};
use crate::external::servers::{SEAWEEDFS_ROLE, directory, issue, seaweedfs};
use crate::external::tools::{conda_program, debian_program};
use std::process::Command;
use testkit::{HttpReply, HttpServer, Unavailable};

type Environment<'a> = &'a [(&'a str, &'a str)];

const IDENTITY_TOKEN: &str = "identity-horse";

/// Returns an access key ID, its secret and its session token.
fn assume_role(endpoint: &str) -> Result<[String; 3], Unavailable> {
    let mut curl = Command::new(debian_program(&["curl"])?);
    let form = format!("Action=AssumeRole&Version=2011-06-15&RoleArn={SEAWEEDFS_ROLE}&RoleSessionName=test");
    curl.env_clear().args(["--aws-sigv4", "aws:amz:us-east-1:sts", "-u", &format!("ADMIN:{PASSWORD}")]);
    let response = curl.args(["-d", &form, endpoint]).output().expect("curl runs").stdout;
    let response = String::from_utf8_lossy(&response);
    Ok(["AccessKeyId", "SecretAccessKey", "SessionToken"].map(|name| {
        let value = response.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split_once('<'));
        value.unwrap_or_else(|| panic!("{response}")).0.to_owned()
    }))
}

/// Exchanges [`IDENTITY_TOKEN`] for credentials, as STS and as a container's endpoint.
fn credential_server([key, secret, token]: [String; 3]) -> HttpServer {
    const EXPIRY: &str = "2100-01-01T00:00:00Z";
    HttpServer::start(move |request| match request.path() {
        "/container" if request.header("authorization") == Some(IDENTITY_TOKEN) => HttpReply::json(
            200,
            format!(
                r#"{{"AccessKeyId": "{key}", "SecretAccessKey": "{secret}", "Token": "{token}", "Expiration": "{EXPIRY}"}}"#
            ),
        ),
        "/" if request.body.contains(&format!("WebIdentityToken={IDENTITY_TOKEN}")) => HttpReply::json(
            200,
            format!(
                "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>{key}</AccessKeyId>\
                 <SecretAccessKey>{secret}</SecretAccessKey><SessionToken>{token}</SessionToken><Expiration>{EXPIRY}</Expiration>\
                 </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
            ),
        ),
        _ => HttpReply::json(
            403,
            "<ErrorResponse><Error><Code>AccessDenied</Code><Message>wrong-horse is not trusted</Message></Error></ErrorResponse>",
        ),
    })
}

#[test]
#[ignore = "needs real servers"]
fn the_s3_probe_lists_where_rclone_does() {
    compare_with_rclone().unwrap_or_else(Unavailable::skip);
}

fn compare_with_rclone() -> Result<(), Unavailable> {
    let program = conda_program("rclone", "rclone")?;
    let directory = directory();
    let certificate = issue(directory.path(), "localhost", 300);
    let (server, tls_port) = seaweedfs(directory.path(), &certificate)?;
    let host = format!("127.0.0.1:{}", server.port);
    let authority = certificate.authority.display().to_string();
    let http = &*format!("http://{host}");
    let https = &*format!("https://localhost:{tls_port}");
    let temporary = assume_role(http)?;
    let issuer = credential_server(temporary.clone());
    let issuer_url = issuer.url();
    let container_url = format!("{}/container", issuer.url());
    let rclone = |endpoint: &str, login: &str| {
        let mut command = Command::new(&program);
        // The proxy would catch a request for any host but loopback.
        command.env_clear().envs([("AWS_EC2_METADATA_DISABLED", "true"), ("HTTPS_PROXY", &issuer_url)]);
        command.env("HOME", directory.path()).args([
            "--config=/dev/null",
            "--retries=1",
            "--low-level-retries=1",
        ]);
        command.args(["--s3-provider=SeaweedFS", "--s3-endpoint", endpoint]);
        if let Some((key, secret)) = login.trim_end_matches('@').split_once(':') {
            command.args(["--s3-access-key-id", key, "--s3-secret-access-key", secret]);
        }
        command
    };
    let file = |name: &str, content: &str| directory.write(name, content).display().to_string();
    let [admin, reader, narrow] = ["ADMIN", "READER", "NARROW"].map(|key| format!("{key}:{PASSWORD}@"));
    for object in [":s3:shop/reports/a b+ä.txt", ":s3:public/a"] {
        let copy = || {
            rclone(http, &admin)
                .args(["copyto", &file("object", "42"), object])
                .output()
                .expect("rclone runs")
        };
        testkit::poll(copy, |output| output.status.success());
    }

    let good_token = file("good-token", IDENTITY_TOKEN);
    let bad_token = file("bad-token", "wrong-horse");
    let profiles = file(
        "config",
        &format!("[profile shop]\naws_access_key_id=READER\naws_secret_access_key={PASSWORD}\n"),
    );
    let profile = |name| [("AWS_CONFIG_FILE", &*profiles), ("AWS_PROFILE", name)];
    let web_identity = |token| {
        [
            ("AWS_WEB_IDENTITY_TOKEN_FILE", token),
            ("AWS_ROLE_ARN", SEAWEEDFS_ROLE),
            ("AWS_ENDPOINT_URL_STS", &*issuer_url),
            ("AWS_REGION", "eu-west-1"),
        ]
    };
    let container = |token| {
        [
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &*container_url),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token),
        ]
    };
    let session = [
        ("AWS_ACCESS_KEY_ID", &*temporary[0]),
        ("AWS_SECRET_ACCESS_KEY", &temporary[1]),
        ("AWS_SESSION_TOKEN", &temporary[2]),
    ];
    let key = [("AWS_ACCESS_KEY_ID", "READER"), ("AWS_SECRET_ACCESS_KEY", PASSWORD)];
    let web_server = HttpServer::start(|_| HttpReply::json(200, "hello"));
    let https_by_address = format!("https://127.0.0.1:{tls_port}");
    // The last column is a part of the probe's error, if it must fail.
    let cases: [(_, &str, _, &str, Environment<'_>, _); 22] = [
        ("access key", &reader, "shop", http, &[], ""),
        ("HTTPS", &reader, "shop", https, &[], ""),
        ("permitted prefix", &narrow, "shop/reports/", http, &[], ""),
        ("prefix without a slash", &narrow, "shop/reports", http, &[], ""),
        ("public bucket", "", "public", http, &[], ""),
        ("key in the environment", "", "shop", http, &key, ""),
        ("session token", "", "shop", http, &session, ""),
        ("another key beside a session", &reader, "shop", http, &session, ""),
        ("profile", "", "shop", http, &profile("shop"), ""),
        ("web identity", "", "shop", http, &web_identity(&*good_token), ""),
        ("container", "", "shop", http, &container(&*good_token), ""),
        ("wrong secret", "READER:wrong-horse@", "shop", http, &[], "SignatureDoesNotMatch"),
        ("unknown key", "NOBODY:wrong-horse@", "shop", http, &[], "InvalidAccessKeyId"),
        ("no credentials", "", "shop", http, &[], "the request had no credentials"),
        ("outside the prefix", &narrow, "shop", http, &[], "AccessDenied"),
        ("no such bucket", &admin, "stock", http, &[], "NoSuchBucket"),
        ("certificate for another host", &reader, "shop", &https_by_address, &[], "not 127.0.0.1"),
        ("missing session token", "", "shop", http, &session[..2], "InvalidAccessKeyId"),
        ("unknown profile", "", "public", http, &profile("stock"), "AWS_PROFILE does not exist"),
        ("rejected web identity", "", "public", http, &web_identity(&*bad_token), "is not trusted"),
        (
            "rejected container token",
            "",
            "public",
            http,
            &container(&*bad_token),
            "cannot load AWS credentials",
        ),
        ("web server", &reader, "shop", &web_server.url(), &[], "no S3 response"),
    ];
    let mut comparison = Comparison::default();
    for (name, login, path, endpoint, environment, error) in cases {
        let address = format!("s3://{login}{path}?endpoint={endpoint}&sslrootcert={authority}");
        let mut client = rclone(endpoint, login);
        client.args(["lsf", &format!(":s3:{path}"), "--ca-cert", &authority]);
        client.arg(format!("--s3-env-auth={}", !environment.is_empty()));
        let expect = match name {
            "prefix without a slash" => OnlyProbeConnects("The path is always a directory"),
            "web server" => OnlyClientConnects("A web server that answers 200 fails"),
            _ if error.is_empty() => BothConnect,
            _ => BothFail,
        };
        comparison.compare(Case { environment, ..Case::new(name, &address) }, &mut client, expect);
        let report = &comparison.last_report;
        assert!(report.contains(error), "{name}: {report}");
        assert!(
            ["horse", &temporary[1], &temporary[2]].iter().all(|text| !report.contains(text)),
            "{name}: {report}"
        );
    }
    comparison.finish(22);

    let mut log = ProbeLog::new();
    let mut record = |state: &str, key: &str, rest: &str, query: &str| {
        log.record(
            state,
            &[&format!("s3://{key}@{host}/{rest}"), "--password", "env:GOOD", "--query", query],
        );
    };
    record("healthy", "ADMIN", "shop?write=true", "");
    record("a write below the permitted prefix", "NARROW", "shop/reports?write=1", "");
    record("an object", "READER", "shop", "reports/a b+ä.txt");
    record("no such object", "READER", "shop", "2026/12.tar");
    record("no such bucket", "ADMIN", "stock?write=true", "");
    let denied =
        log.cli.run(["probe", &format!("s3://READER@{host}/shop?write=true"), "--password", "env:GOOD"]);
    assert!(denied.exits(1).contains("cannot write the test object"), "{}", denied.transcript());
    let objects =
        rclone(http, &admin).args(["lsf", "-R", "--files-only", ":s3:shop"]).output().expect("rclone runs");
    assert_eq!(String::from_utf8_lossy(&objects.stdout), "reports/a b+ä.txt\n", "a test object is left");
    log.assert_matches("s3");
    Ok(())
}
