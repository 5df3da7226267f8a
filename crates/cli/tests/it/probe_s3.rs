//! What the S3 probe sends, and to whom. The tests with a real server are in `external/differential/s3.rs`.

use testkit::{Cli, HttpReply, HttpRequest, HttpServer};

fn store() -> HttpServer {
    HttpServer::start(|_| HttpReply::json(200, "<ListBucketResult></ListBucketResult>"))
}

fn cli(environment: &[(&str, &str)]) -> Cli {
    let cli = Cli::new(testkit::binary("seaworthy"));
    environment.iter().fold(cli, |cli, (name, value)| cli.with_env(name, value))
}

fn last_request(server: &HttpServer) -> HttpRequest {
    server.requests().pop().expect("the server got a request")
}

fn is_signed_with(request: &HttpRequest, key: &str, region: &str) -> bool {
    let signature = request.header("authorization").unwrap_or_default();
    signature.contains(&format!("Credential={key}/")) && signature.contains(&format!("/{region}/s3/"))
}

#[test]
fn the_endpoint_and_the_region_come_from_the_url_then_the_environment_then_the_profile() {
    let of_url = store();
    let of_variable = store();
    let of_profile = store();
    let with_profile = |environment: &[(&str, &str)], url: &str| {
        let cli = cli(environment).with_env("AWS_CONFIG_FILE", "config");
        let key = "aws_access_key_id=KEY\naws_secret_access_key=correct-horse";
        cli.write(
            "config",
            format!("[default]\n{key}\nregion=eu-north-1\nendpoint_url={}/base\n", of_profile.url()),
        );
        cli.run(["probe", url]).exits(0);
    };
    with_profile(&[], "s3://shop/a%20b");
    assert!(is_signed_with(&last_request(&of_profile), "KEY", "eu-north-1"));
    assert_eq!(last_request(&of_profile).target, "/base/shop?list-type=2&max-keys=1&prefix=a%20b%2F");
    let environment = [("AWS_ENDPOINT_URL", &*of_variable.url()), ("AWS_REGION", "eu-west-1")];
    with_profile(&environment, "s3://shop");
    assert!(is_signed_with(&last_request(&of_variable), "KEY", "eu-west-1"));
    with_profile(&environment, &format!("{}/shop?region=us-west-2", of_url.url().replace("http", "s3")));
    assert!(is_signed_with(&last_request(&of_url), "KEY", "us-west-2"));
    with_profile(&environment, &format!("s3://shop?endpoint={}&anonymous=true", of_url.url()));
    assert_eq!(last_request(&of_url).header("authorization"), None);
    assert_eq!([of_url, of_variable, of_profile].map(|server| server.requests().len()), [2, 1, 1]);
}

#[test]
fn a_service_annotation_gets_no_local_credentials() {
    let server = store();
    let issuer = store();
    let cli = cli(&[
        ("AWS_ACCESS_KEY_ID", "KEY"),
        ("AWS_SECRET_ACCESS_KEY", "correct-horse"),
        ("AWS_SESSION_TOKEN", "session-horse"),
        ("AWS_CONFIG_FILE", "config"),
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &issuer.url()),
    ]);
    cli.write("config", "[default]\naws_access_key_id=OTHER\naws_secret_access_key=correct-horse\n");
    let url = format!("s3://shop?endpoint={}", server.url());
    let metadata =
        format!("{{name: store, namespace: shop, annotations: {{probe.seaworthy.dev/url: '{url}'}}}}");
    cli.write("service.yaml", format!("{{apiVersion: v1, kind: Service, metadata: {metadata}}}"));
    let credentials =
        || ["authorization", "x-amz-security-token"].map(|name| last_request(&server).header(name).is_some());
    cli.run(["probe", "--services", "-f", "service.yaml"]).exits(0);
    assert_eq!((credentials(), issuer.requests().len()), ([false, false], 0));
    cli.run(["probe", &url]).exits(0);
    assert_eq!(credentials(), [true, true]);
}

#[test]
fn a_service_annotation_can_write_only_to_its_own_service() {
    for (url, spec, writes) in [
        ("s3://store.shop.svc:9000/a?write=true", "{selector: {app: store}}", true),
        ("s3://a?write=true&endpoint=http://store.shop:9000", "{selector: {app: store}}", true),
        ("s3://store.prod.svc:9000/a?write=true", "{selector: {app: store}}", false),
        ("s3://store.shop.svc?write=true&endpoint=http://other.example", "{selector: {app: store}}", false),
        ("s3://store.shop.svc:9000/a?write=true", "{type: ExternalName, externalName: other.example}", false),
    ] {
        let server = store();
        let cli = cli(&[]);
        let metadata =
            format!("{{name: store, namespace: shop, annotations: {{probe.seaworthy.dev/url: '{url}'}}}}");
        cli.write(
            "service.yaml",
            format!("{{apiVersion: v1, kind: Service, metadata: {metadata}, spec: {spec}}}"),
        );

        let address = server.url().replace("http://", "");
        let ran = cli.run(["probe", "--services", "-f", "service.yaml", "--connect-to", &address]);
        assert_eq!(
            server.requests().iter().any(|request| request.method == "PUT"),
            writes,
            "{}",
            ran.transcript()
        );
        assert!(writes || ran.exits(3).contains("nothing was written"), "{}", ran.transcript());
    }
}

#[test]
fn instance_metadata_is_not_requested_without_the_option() {
    let server = store();
    let stand_in = store();
    let cli =
        cli(&[("AWS_EC2_METADATA_SERVICE_ENDPOINT", &stand_in.url()), ("AWS_ENDPOINT_URL", &server.url())]);
    let cli = cli.with_env("AWS_CONFIG_FILE", "config");
    cli.run(["probe", "s3://shop"]).exits(0);
    cli.write(
        "config",
        "[default]\nrole_arn=arn:aws:iam::123456789012:role/app\ncredential_source=Ec2InstanceMetadata\n",
    );
    assert!(cli.run(["probe", "s3://shop"]).exits(1).contains("imds=true"));
    assert_eq!(stand_in.requests().len(), 0);
}

#[test]
fn a_web_server_is_not_an_object_store_and_gets_no_write() {
    let server = HttpServer::start(|_| HttpReply::json(200, "hello"));
    let url = format!("s3://shop?write=true&endpoint={}", server.url());
    for query in ["", "index.html"] {
        let ran = cli(&[]).run(["probe", &url, "--query", query]);
        assert!(
            ran.exits(1).contains("no S3 response") && ran.stdout.contains("nothing written"),
            "{}",
            ran.stdout
        );
    }
    assert!(server.requests().iter().all(|request| request.method == "GET"));
    // Some object stores send no request ID.
    let server = store();
    cli(&[]).run(["probe", &format!("s3://shop?endpoint={}", server.url()), "--query", "a"]).exits(0);
}

#[test]
fn unusable_credentials_are_explained() {
    let server = store();
    let url = format!("s3://shop?endpoint={}", server.url());
    let secret = ("AWS_SECRET_ACCESS_KEY", "correct-horse");
    assert!(cli(&[secret]).run(["probe", &url]).exits(1).contains("needs both its ID"));
    assert!(
        cli(&[secret, ("AWS_ACCESS_KEY_ID", "A\nB")]).run(["probe", &url]).exits(1).contains("HTTP header")
    );
    assert!(server.requests().iter().all(|request| request.method != "GET"));
}
