//! HTTP/1.1 and HTTP/2 over a connection that a probe has opened and timed itself.
//!
//! `host::http` is not used here: its pool would hide the DNS, connect and TLS phases that a probe reports.

use super::{HttpError, HttpResponse};
use crate::connection::Connection;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::TlsMode;
use bytes::Bytes;
use http::{Request, Version};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};

pub(in crate::protocols) enum Transport {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

impl Transport {
    /// Starts TLS unless it is disabled, and then HTTP.
    pub(in crate::protocols) async fn start(
        context: &mut ProbeContext,
        mut connection: Connection,
        tls_mode: TlsMode,
        version: Version,
    ) -> Result<Self, ProbeError> {
        let is_http2 = version == Version::HTTP_2;
        if tls_mode != TlsMode::Disabled {
            let alpn: &[u8] = if is_http2 { b"h2" } else { b"http/1.1" };
            connection = context.start_tls(connection, &[alpn]).await?;
        }
        let io = TokioIo::new(connection.into_stream()?);
        if is_http2 {
            let (sender, driver) =
                http2::handshake(TokioExecutor::new(), io).await.map_err(HttpError::Protocol)?;
            tokio::spawn(driver);
            Ok(Self::Http2(sender))
        } else {
            let (sender, driver) = http1::handshake(io).await.map_err(HttpError::Protocol)?;
            tokio::spawn(driver);
            Ok(Self::Http1(sender))
        }
    }

    /// Waits until a request can be sent. Fails if the server has closed the connection.
    pub(in crate::protocols) async fn ready(&mut self) -> Result<(), HttpError> {
        let ready = match self {
            Self::Http1(sender) => sender.ready().await,
            Self::Http2(sender) => sender.ready().await,
        };
        ready.map_err(HttpError::Protocol)
    }

    /// Sends a request and reads the whole response.
    pub(in crate::protocols) async fn send(
        &mut self,
        request: Request<Full<Bytes>>,
        body_bytes_max: usize,
    ) -> Result<HttpResponse, HttpError> {
        let response = match self {
            Self::Http1(sender) => sender.send_request(request).await,
            Self::Http2(sender) => sender.send_request(request).await,
        };
        let (head, body) = response.map_err(HttpError::Protocol)?.into_parts();
        let body = Limited::new(body, body_bytes_max).collect().await.map_err(HttpError::Body)?;
        Ok(HttpResponse {
            status: head.status.as_u16(),
            headers: head.headers,
            trailers: body.trailers().cloned().unwrap_or_default(),
            body: body.to_bytes().to_vec(),
        })
    }
}
