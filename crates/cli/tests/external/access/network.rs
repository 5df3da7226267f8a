//! A fake API server with TLS on loopback, and HTTP and SOCKS proxies in front of it.

use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use std::io::{Error, ErrorKind, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use testkit::{AcceptedConnection, Connection, HttpReply, HttpRequest, HttpServer};

/// How long a proxy waits for one side before it polls the other.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A certificate and its key, in PEM.
#[derive(Clone)]
pub struct KeyPairPem {
    pub certificate: String,
    pub key: String,
}

/// A certificate authority.
pub struct CertificateAuthority {
    pub certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl CertificateAuthority {
    pub fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("signed").pem();
        let issuer = Issuer::from_ca_cert_pem(&certificate, key).expect("an issuer");
        Self { certificate, issuer }
    }

    /// Signs a server certificate that expires in the year `until`.
    pub fn server(&self, names: &[&str], until: i32) -> KeyPairPem {
        self.sign(names, until, ExtendedKeyUsagePurpose::ServerAuth)
    }

    /// Signs a certificate for a user.
    pub fn user(&self, until: i32) -> KeyPairPem {
        self.sign(&[], until, ExtendedKeyUsagePurpose::ClientAuth)
    }

    fn sign(&self, names: &[&str], until: i32, usage: ExtendedKeyUsagePurpose) -> KeyPairPem {
        let key = KeyPair::generate().expect("a key");
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).expect("good names");
        params.extended_key_usages = vec![usage];
        params.not_after = rcgen::date_time_ymd(until, 1, 1);
        let certificate = params.signed_by(&key, &self.issuer).expect("signed").pem();
        KeyPairPem { certificate, key: key.serialize_pem() }
    }
}

/// Returns a self-signed certificate that is not marked as a CA, as some single-node clusters have.
pub fn self_signed(names: &[&str]) -> KeyPairPem {
    let key = KeyPair::generate().expect("a key");
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let certificate =
        CertificateParams::new(names).expect("good names").self_signed(&key).expect("signed").pem();
    KeyPairPem { certificate, key: key.serialize_pem() }
}

/// Returns a function that adds TLS to a connection and records whether the client presented a certificate
/// from the CA.
pub fn tls(
    pair: &KeyPairPem,
    users: &str,
) -> impl Fn(TcpStream) -> std::io::Result<AcceptedConnection> + Send + Sync + use<> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_slice(users.as_bytes()).expect("a certificate"))
        .expect("an authority");
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    let verifier = verifier.allow_unauthenticated().build().expect("a verifier");
    let chain = vec![CertificateDer::from_pem_slice(pair.certificate.as_bytes()).expect("a certificate")];
    let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes()).expect("a key");
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.expect("versions").with_client_cert_verifier(verifier).with_single_cert(chain, key);
    let config = Arc::new(config.expect("a certificate and its key"));
    move |mut stream| {
        let mut connection = ServerConnection::new(config.clone()).map_err(Error::other)?;
        while connection.is_handshaking() {
            retry(|| connection.complete_io(&mut stream))?;
        }
        let shown = connection.peer_certificates().map(|_| ("x-certificate".to_owned(), "yes".to_owned()));
        Ok((Box::new(StreamOwned::new(connection, stream)), shown.into_iter().collect()))
    }
}

/// Accepts plain connections. A TLS handshake gets the response of a web server without TLS.
pub fn plain(mut stream: TcpStream) -> std::io::Result<AcceptedConnection> {
    let mut first = [0];
    retry(|| stream.peek(&mut first))?;
    if first == [0x16] {
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n")?;
        return Err(ErrorKind::InvalidData.into());
    }
    Ok((Box::new(stream), Vec::new()))
}

/// Repeats an operation on a stream with a short timeout until it completes.
fn retry<T>(mut action: impl FnMut() -> std::io::Result<T>) -> std::io::Result<T> {
    loop {
        match action() {
            Err(error) if [ErrorKind::WouldBlock, ErrorKind::TimedOut].contains(&error.kind()) => {}
            done => return done,
        }
    }
}

/// Starts an empty cluster under any path prefix. Some paths fail on every other request.
pub fn cluster(
    accept: impl Fn(TcpStream) -> std::io::Result<AcceptedConnection> + Send + Sync + 'static,
) -> HttpServer {
    let version_requests = AtomicUsize::new(0);
    HttpServer::start_within(accept, move |request| {
        let path = request.path();
        let is_first =
            path.ends_with("/version") && version_requests.fetch_add(1, Ordering::SeqCst).is_multiple_of(2);
        match path.split('/').nth(1) {
            Some("busy") if is_first => HttpReply::json(503, "{}").with_header("Retry-After", "1"),
            Some("deaf") if is_first => HttpReply::default(),
            Some("moved") => {
                let target = request.target.replacen("/moved", "/k8s", 1);
                HttpReply { status: 307, ..HttpReply::default() }.with_header("Location", &target)
            }
            Some("closed") => {
                HttpReply::json(401, "{\"kind\": \"Status\", \"code\": 401, \"message\": \"Unauthorized\"}")
            }
            _ => answer(request),
        }
    })
}

fn answer(request: &HttpRequest) -> HttpReply {
    let path = request.path();
    let discovery = |items: &str| {
        HttpReply::json(200, format!("{{\"kind\": \"APIGroupDiscoveryList\", \"items\": [{items}]}}"))
    };
    if path.ends_with("/version") {
        HttpReply::json(200, "{\"major\": \"1\", \"minor\": \"36\", \"gitVersion\": \"v1.36.3\"}")
    } else if path.ends_with("/api") {
        discovery(
            "{\"metadata\": {\"name\": \"\"}, \"versions\": [{\"version\": \"v1\", \"resources\": [{\"resource\": \
             \"pods\", \"responseKind\": {\"kind\": \"Pod\"}, \"scope\": \"Namespaced\", \"verbs\": [\"list\"]}]}]}",
        )
    } else if path.ends_with("/apis") {
        discovery("")
    } else {
        HttpReply::json(200, "{\"kind\": \"PodList\", \"items\": []}")
    }
}

/// Serves one proxy connection and logs its request.
type Protocol = fn(&mut dyn Connection, &dyn Fn(String)) -> std::io::Result<()>;

/// A proxy that connects to loopback for any host name, and logs its requests.
pub struct Proxy {
    pub port: u16,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    /// Starts a proxy that speaks one of the two protocols.
    pub fn start(
        accept: impl Fn(TcpStream) -> std::io::Result<AcceptedConnection> + Send + Sync + 'static,
        serve: Protocol,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("the loopback has a free port");
        let port = listener.local_addr().expect("a bound port has an address").port();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let accept = Arc::new(accept);
        let log = requests.clone();
        // The thread ends with the process.
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let log = log.clone();
                let accept = accept.clone();
                std::thread::spawn(move || {
                    stream.set_read_timeout(Some(POLL_INTERVAL))?;
                    let note = |line: String| log.lock().expect("no proxy panicked").push(line);
                    serve(&mut *accept(stream)?.0, &note)
                });
            }
        });
        Self { port, requests }
    }

    /// Returns the requests since the last call.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.requests.lock().expect("no proxy panicked"))
    }
}

fn read(stream: &mut dyn Connection, count: usize) -> std::io::Result<Vec<u8>> {
    let mut bytes = vec![0; count];
    for at in 0..count {
        if retry(|| stream.read(&mut bytes[at..=at]))? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(bytes)
}

fn connect(port: &str) -> std::io::Result<TcpStream> {
    let server = TcpStream::connect(format!("127.0.0.1:{port}"))?;
    server.set_read_timeout(Some(POLL_INTERVAL))?;
    Ok(server)
}

/// Passes bytes both ways until one side ends.
fn pass(client: &mut dyn Connection, server: &mut TcpStream) -> std::io::Result<()> {
    let mut buffer = vec![0; 16 << 10];
    let mut forward = |from: &mut dyn Connection, to: &mut dyn Connection| match from.read(&mut buffer) {
        Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
        Ok(count) => to.write_all(&buffer[..count]),
        Err(error) if [ErrorKind::WouldBlock, ErrorKind::TimedOut].contains(&error.kind()) => Ok(()),
        Err(error) => Err(error),
    };
    loop {
        forward(client, server)?;
        forward(server, client)?;
    }
}

/// Serves one HTTP proxy connection: a CONNECT tunnel or a request with an absolute URL. Port 1 is refused.
pub fn http(client: &mut dyn Connection, note: &dyn Fn(String)) -> std::io::Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.extend(read(client, 1)?);
    }
    let text = String::from_utf8_lossy(&head).into_owned();
    let mut words = text.split_whitespace();
    let method = words.next().unwrap_or_default();
    let target = words.next().unwrap_or_default();
    let login = text.lines().find_map(|line| {
        line.strip_prefix("Proxy-Authorization: ").or_else(|| line.strip_prefix("proxy-authorization: "))
    });
    let login = login.map(|login| format!(" with {login}")).unwrap_or_default();
    note(format!("{method} {target}{login}"));
    let place = target.trim_start_matches("http://").split('/').next().unwrap_or_default();
    let port = place.rsplit(':').next().unwrap_or_default();
    if port == "1" {
        return client.write_all(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
    }
    let mut server = connect(port)?;
    if method == "CONNECT" {
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    } else {
        server.write_all(text.replacen(&format!("http://{place}"), "", 1).as_bytes())?;
    }
    pass(client, &mut server)
}

/// Serves one SOCKS5 connection, with password authentication if the client offers it.
pub fn socks(client: &mut dyn Connection, note: &dyn Fn(String)) -> std::io::Result<()> {
    let count = usize::from(read(client, 2)?[1]);
    let mut login = String::new();
    if read(client, count)?.contains(&2) {
        client.write_all(&[5, 2])?;
        read(client, 1)?;
        for _ in 0..2 {
            let length = usize::from(read(client, 1)?[0]);
            login.push_str(&format!(" {}", String::from_utf8_lossy(&read(client, length)?)));
        }
        client.write_all(&[1, 0])?;
    } else {
        client.write_all(&[5, 0])?;
    }
    let host = match read(client, 4)?[3] {
        3 => {
            let length = usize::from(read(client, 1)?[0]);
            String::from_utf8_lossy(&read(client, length)?).into_owned()
        }
        _ => read(client, 4)?.iter().map(u8::to_string).collect::<Vec<_>>().join("."),
    };
    let port = read(client, 2)?;
    let port = u16::from_be_bytes([port[0], port[1]]);
    let login = if login.is_empty() { login } else { format!(" with{login}") };
    note(format!("SOCKS {host}:{port}{login}"));
    let mut server = connect(&port.to_string())?;
    client.write_all(&[5, 0, 0, 1, 127, 0, 0, 1, 0, 0])?;
    pass(client, &mut server)
}
