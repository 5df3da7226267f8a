//! The test server of a fixture, which stands in for a server that a simulated cluster cannot run.

use object::Value;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

/// How long the server waits for a request.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// The server closes a connection after this many bytes that match no rule.
const UNMATCHED_BYTES_MAX: usize = 1 << 20;

/// Starts an HTTP server that responds with the given status codes in order, and then repeats the last.
pub(super) fn with_statuses(codes: &Value) -> io::Result<SocketAddr> {
    let codes: Vec<i64> = codes.items().iter().filter_map(Value::as_i64).collect();
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    std::thread::spawn(move || {
        for (at, stream) in listener.incoming().enumerate() {
            let Ok(mut stream) = stream else { return };
            let code = codes.get(at).or(codes.last()).copied().unwrap_or(200);
            // Errors are ignored, because a client may disconnect early.
            drop(stream.set_read_timeout(Some(Duration::from_secs(2))));
            drop(stream.read(&mut [0; 4096]));
            drop(write!(stream, "HTTP/1.1 {code} X\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"));
        }
    });
    Ok(address)
}

#[derive(Clone)]
struct Rule {
    /// A part of the request. Empty for the greeting of a server that speaks first.
    request: Vec<u8>,
    response: Vec<u8>,
}

/// Starts a TCP server that sends the `response` of a rule whenever it receives the rule's `request`. Of two rules with the
/// same request, the first applies.
pub(super) fn with_rules(rules: &[&Value]) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let rules = rules.iter().map(|rule| read_rule(rule, address.port()));
    let rules: Vec<Rule> = rules.collect::<io::Result<_>>()?;
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let rules = rules.clone();
            // Errors are ignored, because a client may disconnect early.
            std::thread::spawn(move || drop(respond(stream, &rules)));
        }
    });
    Ok(address)
}

fn read_rule(rule: &Value, port: u16) -> io::Result<Rule> {
    let invalid = || {
        io::Error::other(format!(
            "invalid rule of the test server: {rule}; expected request, response and optionally status, with characters up to \\xff"
        ))
    };
    let bytes = |text: &str| {
        text.chars()
            .map(|character| u8::try_from(character).map_err(|_| invalid()))
            .collect::<io::Result<Vec<u8>>>()
    };
    let (request, response) = rule["request"].as_str().zip(rule["response"].as_str()).ok_or_else(invalid)?;
    let port: String = port.to_be_bytes().into_iter().map(char::from).collect();
    let body = bytes(&response.replace("$(port)", &port))?;
    let head = rule["status"]
        .as_i64()
        .map(|status| format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n", body.len()));
    Ok(Rule { request: bytes(request)?, response: [head.unwrap_or_default().into_bytes(), body].concat() })
}

fn respond(mut stream: TcpStream, rules: &[Rule]) -> io::Result<()> {
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    if let Some(greeting) = rules.iter().find(|rule| rule.request.is_empty()) {
        stream.write_all(&greeting.response)?;
    }
    let mut received = Vec::<u8>::new();
    let mut buffer = [0; 4096];
    while received.len() < UNMATCHED_BYTES_MAX {
        let matches = rules.iter().filter(|rule| !rule.request.is_empty()).filter_map(|rule| {
            Some((received.windows(rule.request.len()).position(|window| window == rule.request)?, rule))
        });
        if let Some((at, rule)) = matches.min_by_key(|(at, _)| *at) {
            received.drain(..at + rule.request.len());
            stream.write_all(&rule.response)?;
            continue;
        }
        match stream.read(&mut buffer)? {
            0 => break,
            count => received.extend_from_slice(&buffer[..count]),
        }
    }
    Ok(())
}
