//! The gRPC health checking protocol: <https://github.com/grpc/grpc/blob/master/doc/health-checking.md>.
//!
//! Each of its two messages has one field, which is less code than the setup of a protobuf library.

use super::http::HttpClient;
use super::{Protocol, Session, scheme};
use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::TlsMode;
use ::bytes::{Buf, Bytes};
use async_trait::async_trait;
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[
        scheme("grpc", TlsMode::Disabled).on_port(80),
        scheme("grpcs", TlsMode::Verified).on_port(443),
    ],
    proves: "the gRPC health service (grpc.health.v1) reports SERVING",
    query: "a gRPC service name, such as shop.v1.Orders (default: the whole server)",
    options: &[],
    variables: &[],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

const PATH: &str = "/grpc.health.v1.Health/Check";
/// `HealthCheckResponse.ServingStatus`.
const STATES: [&str; 4] = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];

struct Grpc(HttpClient);

#[derive(Debug, thiserror::Error)]
pub(crate) enum GrpcError {
    #[error("the gRPC service name is longer than 127 bytes")]
    ServiceNameTooLong,
    #[error("the gRPC server has no service {service:?} (NOT_FOUND)")]
    UnknownService { service: String },
    #[error("the server does not implement grpc.health.v1.Health (UNIMPLEMENTED)")]
    HealthUnimplemented,
    #[error("gRPC status {code}: {message}")]
    Status { code: String, message: String },
    #[error("the server returned HTTP {status} without a gRPC status")]
    NotGrpc { status: StatusCode },
    #[error("the gRPC server reports the health status {state}")]
    NotServing { state: &'static str },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    Ok(Box::new(Grpc(HttpClient::open(context, true).await?)))
}

#[async_trait]
impl Session for Grpc {
    async fn query(&mut self, service: &str) -> Result<String, ProbeError> {
        let length = u8::try_from(service.len()).ok().filter(|length| *length < 128);
        let length = length.ok_or(GrpcError::ServiceNameTooLong)?;
        // Field 1 is a string, which protobuf omits if it is empty.
        let message = if length == 0 { Vec::new() } else { [&[0x0a, length], service.as_bytes()].concat() };
        let size = u32::try_from(message.len()).expect("it is short").to_be_bytes();
        let body = Bytes::from([&[0], &size[..], &message].concat());
        let headers = [(CONTENT_TYPE, "application/grpc"), (TE, "trailers")];
        let headers =
            HeaderMap::from_iter(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        let response = self.0.send(Method::POST, PATH, &headers, body).await?;
        // A response without a body has its status in the headers.
        let field = |name: &str| response.trailers.get(name).or(response.headers.get(name))?.to_str().ok();
        let message = host::url::unescape(field("grpc-message").unwrap_or_default());
        match field("grpc-status") {
            Some("0") => {}
            Some("5") => return Err(GrpcError::UnknownService { service: service.to_owned() }.into()),
            Some("12") => return Err(GrpcError::HealthUnimplemented.into()),
            Some(code @ ("7" | "16")) => {
                let name = if code == "7" { "PERMISSION_DENIED" } else { "UNAUTHENTICATED" };
                let message = format!("gRPC status {name}: {message}");
                return Err(ProbeError::Server { code: Some(codes::SERVER_LOGIN), message });
            }
            Some(code) => return Err(GrpcError::Status { code: code.to_owned(), message }.into()),
            None => {
                let status = StatusCode::from_u16(response.status).unwrap_or_default();
                return Err(GrpcError::NotGrpc { status }.into());
            }
        }
        let mut rest = &*response.body;
        rest.try_get_u8()?;
        rest.try_get_u32()?;
        // Field 1 is an enum, which protobuf omits if it is 0.
        let state = if let [0x08, state, ..] = rest { usize::from(*state) } else { 0 };
        match STATES.get(state).copied().unwrap_or("UNKNOWN") {
            "SERVING" => Ok("SERVING".to_owned()),
            state => Err(GrpcError::NotServing { state }.into()),
        }
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        if context.result.failed.is_none() {
            context.result.add_fact("gRPC health service");
        }
        Ok(())
    }
}
