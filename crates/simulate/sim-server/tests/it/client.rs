//! A client over HTTP/1.1 or HTTP/2, as real ones are: it trusts the cluster's authority and nobody else.

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use object::{Value, json};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject};
use rustls::{ClientConfig, RootCertStore};
use sim_server::SimServer;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The token that [`crate::up`] lets do everything.
pub const TOKEN: &str = "admintoken";

/// Which HTTP a client speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Http1,
    Http2,
}

enum Sender {
    One(http1::SendRequest<Full<Bytes>>),
    Two(http2::SendRequest<Full<Bytes>>),
}

/// One connection.
pub struct Client {
    sender: Sender,
    authority: String,
    pub token: Option<String>,
}

/// What a client shows of itself in the handshake: certificate and key, in PEM.
pub type Identity<'a> = (&'a str, &'a str);

/// Creates TLS for clients that trust some authorities, in PEM.
pub fn tls(authorities: &str, protocol: Protocol, identity: Option<Identity<'_>>) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(authorities.as_bytes()) {
        roots.add(certificate.expect("a certificate")).expect("a good certificate");
    }
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has them")
        .with_root_certificates(roots);
    let mut config = match identity {
        None => config.with_no_client_auth(),
        Some((certificate, key)) => {
            let certificate = CertificateDer::from_pem_slice(certificate.as_bytes()).expect("a certificate");
            let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("a key");
            config.with_client_auth_cert(vec![certificate], key).expect("a pair")
        }
    };
    config.alpn_protocols = vec![match protocol {
        Protocol::Http1 => b"http/1.1".to_vec(),
        Protocol::Http2 => b"h2".to_vec(),
    }];
    TlsConnector::from(Arc::new(config))
}

impl Client {
    /// Connects to a cluster as its admin.
    pub async fn new(server: &SimServer, protocol: Protocol) -> Self {
        let tls = tls(&server.authority().certificate, protocol, None);
        Self::connect(server.address(), &tls, protocol).await.with_token(Some(TOKEN))
    }

    /// Connects without any credentials but those of TLS.
    pub async fn connect(address: SocketAddr, tls: &TlsConnector, protocol: Protocol) -> Self {
        let stream = TcpStream::connect(address).await.expect("the server listens");
        stream.set_nodelay(true).expect("a socket");
        let name = ServerName::from(address.ip());
        let stream =
            TokioIo::new(tls.connect(name, stream).await.expect("the certificate is for this address"));
        let sender = match protocol {
            Protocol::Http1 => {
                let (sender, connection) = http1::handshake(stream).await.expect("HTTP/1.1");
                tokio::spawn(connection);
                Sender::One(sender)
            }
            Protocol::Http2 => {
                let (sender, connection) =
                    http2::handshake(TokioExecutor::new(), stream).await.expect("HTTP/2");
                tokio::spawn(connection);
                Sender::Two(sender)
            }
        };
        Self { sender, authority: address.to_string(), token: None }
    }

    /// Changes the token.
    pub fn with_token(self, token: Option<&str>) -> Self {
        Self { token: token.map(str::to_owned), ..self }
    }

    /// Sends a request and returns the response as it begins.
    pub async fn send(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> hyper::Result<Response<Incoming>> {
        let mut request = Request::builder().method(method).header("user-agent", "suite/1.0");
        request = match &self.sender {
            Sender::One(_) => request.uri(path).header("host", &self.authority),
            Sender::Two(_) => request.uri(format!("https://{}{path}", self.authority)),
        };
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::new(body.into())).expect("a good request");
        match &mut self.sender {
            Sender::One(sender) => {
                sender.ready().await?;
                sender.send_request(request).await
            }
            Sender::Two(sender) => {
                sender.ready().await?;
                sender.send_request(request).await
            }
        }
    }

    /// Sends JSON, or nothing, and returns the status and the whole answer.
    pub async fn ask(&mut self, method: &str, path: &str, body: Option<&Value>) -> (u16, Value) {
        let headers: &[(&str, &str)] =
            if body.is_some() { &[("content-type", "application/json")] } else { &[] };
        let body = body.map(json::to_vec).unwrap_or_default();
        let answer = self.send(method, path, headers, body).await.expect("an answer");
        let code = answer.status().as_u16();
        let bytes = answer.into_body().collect().await.expect("all of it").to_bytes();
        (
            code,
            json::parse(&bytes)
                .unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned().as_str().into()),
        )
    }
}

/// The lines of a response that goes on.
pub struct Lines {
    body: Incoming,
    waiting: Vec<u8>,
}

impl Lines {
    pub fn new(answer: Response<Incoming>) -> Self {
        Self { body: answer.into_body(), waiting: Vec::new() }
    }

    /// Returns the next line; `None` when the response is over.
    pub async fn next(&mut self) -> Option<Value> {
        loop {
            if let Some(end) = self.waiting.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.waiting.drain(..=end).collect();
                return Some(json::parse(&line).expect("a line of JSON"));
            }
            let frame = self.body.frame().await?.ok()?;
            self.waiting.extend(frame.data_ref().into_iter().flatten());
        }
    }
}
