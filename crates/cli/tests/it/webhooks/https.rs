//! A minimal HTTPS webhook server and API client, with one connection per request.

use object::{Value, json};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

/// An HTTP request or response: the first line, the headers in lower case, and the body.
pub struct Message {
    pub first: String,
    pub headers: Vec<String>,
    pub body: Vec<u8>,
}

fn read(stream: impl Read) -> std::io::Result<Message> {
    let mut lines = BufReader::new(stream);
    let mut line = || {
        let mut line = String::new();
        lines.read_line(&mut line).map(|_| line.trim_end().to_owned())
    };
    let first = line()?;
    let mut headers = Vec::new();
    loop {
        match line()? {
            end if end.is_empty() => break,
            header => headers.push(header),
        }
    }
    let length = headers.iter().find_map(|header| {
        let (name, value) = header.split_once(": ")?;
        name.eq_ignore_ascii_case("content-length").then(|| value.parse().ok())?
    });
    let mut body = vec![0; length.unwrap_or(0)];
    lines.read_exact(&mut body)?;
    Ok(Message { first, headers, body })
}

/// A client for the cluster in a kubeconfig.
#[derive(Clone)]
pub struct ApiClient {
    address: SocketAddr,
    tls: Arc<ClientConfig>,
    token: String,
}

impl ApiClient {
    pub fn new(address: SocketAddr, authority: &[u8], token: &str) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(authority).expect("a certificate")).expect("a good one");
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring has them")
            .with_root_certificates(roots)
            .with_no_client_auth();
        Self { address, tls: Arc::new(tls), token: token.to_owned() }
    }

    /// Sends a request, and returns the status, the warnings and the response body.
    pub fn request(&self, method: &str, path: &str, body: &Value) -> (u16, Vec<String>, Value) {
        let name = ServerName::from(self.address.ip());
        let connection = ClientConnection::new(self.tls.clone(), name).expect("a connection");
        let stream = TcpStream::connect(self.address).expect("the cluster listens");
        let mut stream = StreamOwned::new(connection, stream);
        let body = if body.is_null() { String::new() } else { json::to_string(body) };
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: test\r\nAuthorization: Bearer {}\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
            self.token,
            body.len()
        );
        stream.write_all(request.as_bytes()).expect("the cluster reads");
        let answer = read(stream).expect("the cluster answers");
        let status = answer.first.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        let warning = |header: &String| header.strip_prefix("Warning: ").map(str::to_owned);
        let warnings = answer.headers.iter().filter_map(warning).collect();
        (status, warnings, json::parse(&answer.body).expect("JSON"))
    }
}

/// A webhook's server; it listens until it is stopped.
pub struct WebhookServer {
    pub address: SocketAddr,
    stopping: Arc<AtomicBool>,
    listening: JoinHandle<()>,
}

impl WebhookServer {
    /// Starts a server with a PEM certificate and key. The handler maps a path and a body to a status and a
    /// body.
    pub fn start(
        (certificate, key): (&str, &str),
        answer: impl Fn(&str, &Value) -> (u16, String) + Send + Sync + 'static,
    ) -> Self {
        let certificates =
            vec![CertificateDer::from_pem_slice(certificate.as_bytes()).expect("a certificate")];
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("a key");
        let tls = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring has them")
            .with_no_client_auth()
            .with_single_cert(certificates, key)
            .expect("a pair");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        let stopping = Arc::new(AtomicBool::new(false));
        let stopped = stopping.clone();
        let tls = Arc::new(tls);
        let answer = Arc::new(answer);
        let listening = std::thread::spawn(move || {
            for stream in listener.incoming() {
                if stopped.load(Ordering::SeqCst) {
                    return;
                }
                let (Ok(stream), tls, answer) = (stream, tls.clone(), answer.clone()) else { continue };
                // Some clients deliberately disconnect after the handshake.
                std::thread::spawn(move || drop(serve(stream, tls, &*answer)));
            }
        });
        Self { address, stopping, listening }
    }

    /// Stops listening.
    pub fn stop(self) {
        self.stopping.store(true, Ordering::SeqCst);
        drop(TcpStream::connect(self.address));
        self.listening.join().expect("it ends well");
    }
}

fn serve(
    stream: TcpStream,
    tls: Arc<ServerConfig>,
    answer: &dyn Fn(&str, &Value) -> (u16, String),
) -> std::io::Result<()> {
    let connection = ServerConnection::new(tls).map_err(std::io::Error::other)?;
    let mut stream = StreamOwned::new(connection, stream);
    let request = read(&mut stream)?;
    let path = request.first.split(' ').nth(1).unwrap_or_default();
    let (status, body) = answer(path, &json::parse(&request.body).unwrap_or_default());
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 {status} Status\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )?;
    stream.conn.send_close_notify();
    stream.flush()
}
