//! The requests of one user to the local API server.

use crate::{CalibrationError, Result};
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use object::{Value, json};
use real_control_plane::{Http2Connection, LocalApiServer};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

/// Longer than the server's own timeout.
const TIMEOUT: Duration = Duration::from_secs(70);

#[derive(Clone, Debug)]
pub(crate) struct Call {
    method: Method,
    path: String,
    body: Bytes,
}

impl Call {
    pub(crate) fn new(method: Method, path: String, body: Option<&Value>) -> Self {
        Self { method, path, body: body.map(json::to_string).unwrap_or_default().into() }
    }

    pub(crate) fn get(path: String) -> Self {
        Self::new(Method::GET, path, None)
    }

    pub(crate) fn failed(&self, code: u16, message: &str) -> CalibrationError {
        CalibrationError::Status {
            request: format!("{} {}", self.method, self.path),
            code,
            message: message.to_owned(),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Client {
    sender: Http2Connection,
    address: SocketAddr,
    authorization: String,
}

fn broken(error: impl std::fmt::Display) -> CalibrationError {
    CalibrationError::Connection(error.to_string())
}

impl Client {
    /// Connects as one of the server's users, or else as its administrator.
    pub(crate) async fn connect(server: &LocalApiServer, user: Option<&str>) -> Result<Self> {
        let sender = server.connect().await.map_err(broken)?;
        let address = server.address();
        Ok(Self { sender, address, authorization: format!("Bearer {}", server.token(user).expose()) })
    }

    /// Sends a request, and returns when the response headers have arrived.
    pub(crate) async fn open(&self, call: &Call) -> Result<Response<Incoming>> {
        let content_type =
            if call.method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let request = Request::builder()
            .method(&call.method)
            .uri(format!("https://{}{}", self.address, call.path))
            .header(AUTHORIZATION, &self.authorization)
            .header(CONTENT_TYPE, content_type)
            .header(USER_AGENT, host::http::USER_AGENT)
            .body(Full::new(call.body.clone()));
        let response = self.sender.clone().send_request(request.map_err(broken)?);
        timeout(TIMEOUT, response).await.map_err(broken)?.map_err(broken)
    }

    /// Returns the status of a response, after reading and dropping its body.
    pub(crate) async fn status(&self, call: &Call) -> Result<u16> {
        let response = self.open(call).await?;
        let code = response.status().as_u16();
        timeout(TIMEOUT, drain(response)).await.map_err(broken)?.map(|()| code)
    }

    /// Returns the body of a successful response.
    pub(crate) async fn text(&self, call: &Call) -> Result<String> {
        let response = self.open(call).await?;
        let status = response.status();
        let body = timeout(TIMEOUT, response.into_body().collect()).await.map_err(broken)?.map_err(broken)?;
        let text = String::from_utf8_lossy(&body.to_bytes()).into_owned();
        if status.is_success() {
            Ok(text)
        } else {
            Err(call
                .failed(status.as_u16(), json::parse(text.as_bytes()).unwrap_or_default()["message"].str()))
        }
    }
}

pub(crate) async fn drain(mut response: Response<Incoming>) -> Result<()> {
    while let Some(frame) = response.body_mut().frame().await {
        frame.map_err(broken)?;
    }
    Ok(())
}
