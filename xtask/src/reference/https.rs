//! A blocking client for an API server on loopback, on top of [`host::http`].

use host::http::{Client, ClientOptions, Request, StreamingResponse};
use host::tls::Trust;
use std::io::{Error, Result};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::runtime::Runtime;

/// The limit for the response headers, and for each part of the body.
const TIMEOUT: Duration = Duration::from_secs(20);

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("a tokio runtime can be built"));

/// An API server on loopback, with the bearer token to use.
#[derive(Clone)]
pub(super) struct Endpoint {
    port: u16,
    client: Arc<Client>,
}

#[derive(Default)]
pub(super) struct ApiRequest<'a> {
    pub(super) method: &'a str,
    pub(super) path: &'a str,
    /// An `Authorization` header here replaces the endpoint's token.
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: Option<Vec<u8>>,
    /// Stops reading after this many lines of the response, for a watch.
    pub(super) lines: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct ApiResponse {
    pub(super) status: u16,
    /// The names are in lower case.
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: Vec<u8>,
}

impl ApiResponse {
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

impl Endpoint {
    pub(super) fn new(port: u16, token: &str) -> Self {
        let options = ClientOptions {
            // The server is a child process with a self-signed certificate.
            trust: Trust { insecure_skip_verify: true, ..Trust::default() },
            timeout: TIMEOUT,
            default_headers: vec![("authorization".to_owned(), format!("Bearer {token}"))],
            ..ClientOptions::default()
        };
        Self { port, client: Arc::new(Client::new(options)) }
    }

    pub(super) fn get(&self, path: &str) -> Result<ApiResponse> {
        self.send(&ApiRequest { method: "GET", path, ..ApiRequest::default() })
    }

    /// Sends a request. If the body stalls or is cut off, as in a watch, returns the part that has arrived.
    pub(super) fn send(&self, request: &ApiRequest<'_>) -> Result<ApiResponse> {
        let mut response = self.open(request)?;
        let headers = response.headers.iter();
        let headers = headers
            .map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()))
            .collect();
        let mut body = Vec::new();
        while request.lines.is_none_or(|lines| body.split(|byte| *byte == b'\n').count() <= lines) {
            let chunk = RUNTIME.block_on(async { tokio::time::timeout(TIMEOUT, response.chunk()).await });
            let Ok(Ok(Some(chunk))) = chunk else { break };
            body.extend_from_slice(&chunk);
        }
        Ok(ApiResponse { status: response.status.as_u16(), headers, body })
    }

    /// Calls `on_line` for each line of a watch until the server ends it. There is no timeout.
    pub(super) fn follow(&self, path: &str, mut on_line: impl FnMut(&str)) -> Result<()> {
        let mut response = self.open(&ApiRequest { method: "GET", path, ..ApiRequest::default() })?;
        if response.status != 200 {
            return Err(Error::other(format!("GET {path}: {}", response.status.as_u16())));
        }
        let mut unread = Vec::new();
        while let Ok(Some(chunk)) = RUNTIME.block_on(response.chunk()) {
            unread.extend_from_slice(&chunk);
            while let Some(end) = unread.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = unread.drain(..=end).collect();
                on_line(&String::from_utf8_lossy(&line));
            }
        }
        Ok(())
    }

    fn open(&self, request: &ApiRequest<'_>) -> Result<StreamingResponse> {
        let request = Request {
            method: request.method.parse().map_err(Error::other)?,
            url: format!("https://127.0.0.1:{}{}", self.port, request.path),
            headers: request.headers.clone(),
            body: request.body.clone().unwrap_or_default().into(),
        };
        RUNTIME.block_on(self.client.open(request)).map_err(Error::other)
    }
}
