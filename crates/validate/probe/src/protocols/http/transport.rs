//! HTTP/1.1 and HTTP/2 over a connection that a probe has opened and timed itself.
//!
//! The client of `host::http` is not used here: its pool would hide the DNS, connect and TLS phases that a probe reports.

use super::{HttpError, HttpResponse};
use crate::connection::{Connection, RESPONSE_BYTES_MAX};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::TlsMode;
use bytes::Bytes;
use host::http::ConnectError;
use http::{HeaderMap, Request, Version};
use http_body_util::{BodyExt, Full};
use hyper::body::Body;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};

pub(super) enum Transport {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

impl Transport {
    /// Starts TLS unless it is disabled, and then HTTP. Without a `version`, the server may select HTTP/2.
    pub(super) async fn start(
        context: &mut ProbeContext,
        mut connection: Connection,
        version: Option<Version>,
    ) -> Result<Self, ProbeError> {
        if context.target.tls_mode() != TlsMode::Disabled {
            let offered: &[&[u8]] = match version {
                None => &[b"h2", b"http/1.1"],
                Some(Version::HTTP_2) => &[b"h2"],
                Some(_) => &[b"http/1.1"],
            };
            connection = context.start_tls(connection, offered).await?;
        }
        let is_http2 =
            version == Some(Version::HTTP_2) || connection.application_protocol == Some(b"h2".to_vec());
        let io = TokioIo::new(connection.into_buffered_stream());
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

    /// Sends a request, and reads the response up to the size limit. Returns `None` if the request was not sent, because
    /// the server had closed the connection. With `may_repeat`, it also does if the server closes it without a response.
    pub(super) async fn send(
        &mut self,
        request: Request<Full<Bytes>>,
        may_repeat: bool,
    ) -> Result<Option<HttpResponse>, HttpError> {
        let response = match self {
            Self::Http1(sender) => {
                // If the connection is closed, hyper cancels the request.
                drop(sender.ready().await);
                sender.send_request(request).await
            }
            Self::Http2(sender) => sender.send_request(request).await,
        };
        if let Err(error) = &response {
            let is_closed = matches!(ConnectError::from_error(error), ConnectError::Closed);
            if error.is_canceled() || is_closed && may_repeat {
                return Ok(None);
            }
        }

        let failed = if matches!(self, Self::Http2(_)) { HttpError::Http2 } else { HttpError::Protocol };
        let (head, mut incoming) = response.map_err(failed)?.into_parts();
        let mut body = Vec::new();
        let mut trailers = HeaderMap::new();
        let mut is_truncated = incoming.size_hint().lower() > RESPONSE_BYTES_MAX as u64;
        while !is_truncated && let Some(frame) = incoming.frame().await {
            match frame.map_err(failed)?.into_data() {
                Ok(data) => body.extend_from_slice(&data),
                Err(frame) => trailers = frame.into_trailers().unwrap_or_default(),
            }
            is_truncated = body.len() > RESPONSE_BYTES_MAX;
        }
        let status = head.status.as_u16();
        let is_http2 = head.version == Version::HTTP_2;
        Ok(Some(HttpResponse { status, is_http2, headers: head.headers, trailers, body, is_truncated }))
    }
}
