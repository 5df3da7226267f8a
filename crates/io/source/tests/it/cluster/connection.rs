//! Errors of kubeconfigs, credentials and connections.

use super::{access, read_cluster, refuse};
use kubeclient::{ClientConfig, OpenError};
use source::{Options, SourceError};
use testkit::{HttpServer, TestDir};

#[test]
fn rejected_credentials_abort_the_read() {
    let server = HttpServer::start(|_| refuse(401, "Unauthorized"));
    let folder = TestDir::new();
    let error = read_cluster(&access(&folder, &server.url()), &Options::default()).unwrap_err();
    assert!(matches!(&error, SourceError::Discovery { source, .. } if source.code() == Some(401)), "{error}");
}

#[test]
fn an_unreachable_server_is_named_in_the_error() {
    let folder = TestDir::new();
    // No server listens on the loopback port 9, "discard".
    let error = read_cluster(&access(&folder, "http://127.0.0.1:9"), &Options::default()).unwrap_err();
    let text = error.to_string();
    assert!(text.starts_with("cannot reach the API server http://127.0.0.1:9 (context play): "), "{text}");
    assert!(text.contains("refused"), "{text}");
}

#[test]
fn invalid_kubeconfigs_report_the_reason() {
    let folder = TestDir::new();
    let good = access(&folder, "http://127.0.0.1:9");
    let error = |access: &ClientConfig| read_cluster(access, &Options::default()).unwrap_err();

    let other = ClientConfig { context: Some("staging".to_owned()), ..good.clone() };
    assert!(
        matches!(error(&other), SourceError::Open(OpenError::NoSuchContext { known, .. }) if known == ["play", "other"])
    );

    let missing = ClientConfig { kubeconfigs: vec![folder.path().join("nothing")], ..good.clone() };
    assert!(matches!(error(&missing), SourceError::Open(OpenError::NoSuchFile { .. })));
    let optional = ClientConfig { all_must_exist: false, ..missing };
    assert!(matches!(error(&optional), SourceError::Open(OpenError::NoKubeconfig { .. })));

    let broken =
        ClientConfig { kubeconfigs: vec![folder.write("broken", "clusters: [{name")], ..good.clone() };
    assert!(matches!(error(&broken), SourceError::Open(OpenError::Kubeconfig { .. })));

    let empty = ClientConfig { kubeconfigs: vec![folder.write("empty", "kind: Config")], ..good };
    assert!(matches!(error(&empty), SourceError::Open(OpenError::NoCurrentContext { .. })));
}
