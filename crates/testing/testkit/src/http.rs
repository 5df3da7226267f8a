//! A mock HTTP server on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

/// How long a client may take to send its request.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// A request that the server received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRequest {
    pub method: String,
    /// The path with its query.
    pub target: String,
    /// The headers, names in lower case.
    pub headers: Vec<(String, String)>,
    pub body: String,
}

impl HttpRequest {
    /// Returns the path without its query.
    pub fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Returns a parameter of the query, still escaped.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        let (_, query) = self.target.split_once('?')?;
        query.split('&').filter_map(|pair| pair.split_once('=')).find(|(key, _)| *key == name).map(|(_, v)| v)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// A plain or TLS connection.
pub trait Connection: Read + Write + Send {}

impl<T: Read + Write + Send> Connection for T {}

/// An accepted connection, and headers to add to its requests.
pub type AcceptedConnection = (Box<dyn Connection>, Vec<(String, String)>);

#[derive(Debug, Clone, Default)]
pub struct HttpReply {
    /// 0 closes the connection without a response.
    pub status: u16,
    /// `Content-Length` and `Connection` are added automatically.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
    pub delay: Duration,
}

impl HttpReply {
    pub fn json(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self { status, body: body.into(), ..Self::default() }.with_header("Content-Type", "application/json")
    }

    #[must_use]
    pub fn with_header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Delays the response.
    #[must_use]
    pub fn after(mut self, delay: Duration) -> Self {
        self.delay = delay;
        self
    }
}

/// A server that runs until this value is dropped.
#[derive(Debug)]
pub struct HttpServer {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<HttpRequest>>>,
    stop: Arc<AtomicBool>,
    listening: Option<JoinHandle<()>>,
}

impl HttpServer {
    /// Starts a server on a free port. Each request has its own connection and thread.
    pub fn start(answer: impl Fn(&HttpRequest) -> HttpReply + Send + Sync + 'static) -> Self {
        Self::start_within(|stream| Ok((Box::new(stream), Vec::new())), answer)
    }

    /// Starts a server that passes each connection through `accept`, which can add TLS and identify the
    /// client.
    pub fn start_within(
        accept: impl Fn(TcpStream) -> std::io::Result<AcceptedConnection> + Send + Sync + 'static,
        answer: impl Fn(&HttpRequest) -> HttpReply + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("the loopback has a free port");
        let address = listener.local_addr().expect("a bound port has an address");
        let requests = Arc::new(Mutex::new(Vec::new()));
        let stop = Arc::new(AtomicBool::new(false));
        let seen = requests.clone();
        let stopped = stop.clone();
        let accept_answer = Arc::new((accept, answer));
        let listening = std::thread::spawn(move || {
            for stream in listener.incoming() {
                if stopped.load(Ordering::SeqCst) {
                    return;
                }
                let (Ok(stream), seen, both) = (stream, seen.clone(), accept_answer.clone()) else {
                    continue;
                };
                // Errors are ignored, because a client may disconnect at any time.
                std::thread::spawn(move || {
                    stream.set_read_timeout(Some(READ_TIMEOUT))?;
                    serve((both.0)(stream)?, &seen, &both.1)
                });
            }
        });
        Self { address, requests, stop, listening: Some(listening) }
    }

    /// Returns the address, such as `http://127.0.0.1:40123`.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns the requests so far, in order of arrival.
    pub fn requests(&self) -> Vec<HttpRequest> {
        self.requests.lock().expect("no request panicked").clone()
    }
}

fn serve(
    (stream, mut headers): AcceptedConnection,
    seen: &Mutex<Vec<HttpRequest>>,
    answer: &dyn Fn(&HttpRequest) -> HttpReply,
) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line)?;
    let mut words = line.split_whitespace().map(str::to_owned);
    let method = words.next().unwrap_or_default();
    let target = words.next().unwrap_or_default();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        let Some((name, value)) = line.split_once(':') else { break };
        headers.push((name.to_lowercase(), value.trim().to_owned()));
    }
    let mut request = HttpRequest { method, target, headers, body: String::new() };
    let length = request.header("content-length").and_then(|length| length.parse().ok());
    reader.by_ref().take(length.unwrap_or(0)).read_to_string(&mut request.body)?;
    if let Ok(mut seen) = seen.lock() {
        seen.push(request.clone());
    }
    let reply = answer(&request);
    std::thread::sleep(reply.delay);
    if reply.status == 0 {
        return Ok(());
    }
    let mut head = format!("HTTP/1.1 {} Status\r\n", reply.status);
    for (name, value) in &reply.headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    head.push_str(&format!("Content-Length: {}\r\nConnection: close\r\n\r\n", reply.body.len()));
    let stream = reader.get_mut();
    stream.write_all(head.as_bytes())?;
    stream.write_all(&reply.body)?;
    stream.flush()
}

impl Drop for HttpServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
        // A connection wakes the listener thread, which then sees the flag.
        drop(TcpStream::connect(self.address));
        if let Some(listening) = self.listening.take() {
            drop(listening.join());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    fn get(server: &HttpServer, target: &str) -> String {
        let mut stream = TcpStream::connect(server.address).unwrap();
        write!(stream, "GET {target} HTTP/1.1\r\nHost: test\r\nAccept: x\r\n\r\n").unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        text
    }

    #[test]
    fn sends_the_handlers_replies_and_records_requests() {
        let server = HttpServer::start(|request| match request.path() {
            "/pods" => HttpReply::json(200, request.parameter("limit").unwrap_or("none")),
            _ => HttpReply::json(404, "{}").with_header("Retry-After", "1"),
        });
        assert!(get(&server, "/pods?a=b&limit=5").ends_with("\r\n\r\n5"));
        let missing = get(&server, "/other");
        assert!(missing.starts_with("HTTP/1.1 404 ") && missing.contains("Retry-After: 1\r\n"), "{missing}");
        let targets: Vec<String> = server.requests().into_iter().map(|request| request.target).collect();
        assert_eq!(targets, ["/pods?a=b&limit=5", "/other"]);
        assert_eq!(server.requests()[0].header("accept"), Some("x"));
    }
}
