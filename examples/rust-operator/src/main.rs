//! The operator as it is deployed: it looks after the cluster of its kubeconfig, or the one in which it runs.
//!
//! `--crd` writes the definition of its kind, for `kubectl apply -f -`. `--names-follow-backups` cures the bug. Metrics are
//! served on port 8080, and the webhook on 9443 where `/certificates` holds `tls.crt` and `tls.key`.

#![expect(clippy::disallowed_methods, clippy::print_stdout, reason = "an operator is a program of its own")]

use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use kube::{Client, CustomResourceExt};
use rust_operator::{Backup, Naming, fill_in, lead, metrics, run};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

type Failed = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failed> {
    let mut naming = Naming::Generated;
    for flag in std::env::args().skip(1) {
        match flag.as_str() {
            "--crd" => {
                println!("{}", serde_json::to_string_pretty(&Backup::crd())?);
                return Ok(());
            }
            "--names-follow-backups" => naming = Naming::AfterBackup,
            _ => return Err(format!("{flag}: there are --crd and --names-follow-backups").into()),
        }
    }
    tokio::spawn(serve(8080, None));
    if let Ok(certificates) = CertificateDer::pem_file_iter("/certificates/tls.crt") {
        let key = PrivateKeyDer::from_pem_file("/certificates/tls.key")?;
        let certificates = certificates.collect::<Result<Vec<_>, _>>()?;
        let config = ServerConfig::builder().with_no_client_auth().with_single_cert(certificates, key)?;
        tokio::spawn(serve(9443, Some(TlsAcceptor::from(Arc::new(config)))));
    }
    let client = Client::try_default().await?;
    let identity = std::env::var("HOSTNAME").unwrap_or_else(|_| "backup-operator".to_owned());
    lead(client.clone(), &identity, run(client, naming)).await;
    Err("the lease is lost".into())
}

/// Serves metrics and the webhook, over TLS if there is a certificate.
async fn serve(port: u16, tls: Option<TlsAcceptor>) -> Result<(), Failed> {
    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
    loop {
        let (connection, _) = listener.accept().await?;
        match tls.clone() {
            None => drop(tokio::spawn(talk(connection))),
            Some(tls) => drop(tokio::spawn(async move {
                if let Ok(connection) = tls.accept(connection).await {
                    talk(connection).await;
                }
            })),
        }
    }
}

async fn talk(connection: impl AsyncRead + AsyncWrite + Unpin) {
    // A connection that breaks off concerns nobody but who opened it.
    let _ = http1::Builder::new().serve_connection(TokioIo::new(connection), service_fn(answer)).await;
}

async fn answer(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, hyper::Error> {
    let text = match request.uri().path() {
        "/metrics" => metrics(),
        _ => {
            let body = request.into_body().collect().await?.to_bytes();
            fill_in(serde_json::from_slice(&body).unwrap_or_default()).to_string()
        }
    };
    Ok(Response::new(Full::new(Bytes::from(text))))
}
