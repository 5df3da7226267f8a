//! The gRPC health checking protocol: <https://github.com/grpc/grpc/blob/master/doc/health-checking.md>.

use super::http::{HttpError, Transport};
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::target::{HostPort, TlsMode};
use ::bytes::{Buf, Bytes};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, Request, StatusCode, Version};
use http_body_util::Full;
use report::Code;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("grpc", 80, TlsMode::Disabled), scheme("grpcs", 443, TlsMode::Verified)],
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
/// A valid response has only a few bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

struct Grpc {
    transport: Transport,
    scheme: &'static str,
    address: HostPort,
}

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
    NotServing { state: String },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let tls_mode = context.target.tls_mode();
    let connection = context.connect().await?;
    let transport = Transport::start(context, connection, tls_mode, Version::HTTP_2).await?;
    let scheme = if tls_mode == TlsMode::Disabled { "http" } else { "https" };
    Ok(Box::new(Grpc { transport, scheme, address: context.target.first_host().clone() }))
}

impl Grpc {
    async fn check(&mut self, service: &str) -> Result<String, ProbeError> {
        let length = u8::try_from(service.len()).ok().filter(|length| *length < 128);
        let length = length.ok_or(GrpcError::ServiceNameTooLong)?;
        // Field 1 is a string, which protobuf omits if it is empty.
        let message = if length == 0 { Vec::new() } else { [&[0x0a, length], service.as_bytes()].concat() };
        let size = u32::try_from(message.len()).expect("it is short").to_be_bytes();
        let body = Bytes::from([&[0], &size[..], &message].concat());
        let uri = format!("{}://{}{PATH}", self.scheme, self.address);
        let request = Request::post(uri).header(CONTENT_TYPE, "application/grpc").header(TE, "trailers");
        let request = request.body(Full::new(body)).map_err(|_| HttpError::InvalidHost)?;
        self.transport.ready().await?;
        let response = self.transport.send(request, RESPONSE_BYTES_MAX).await?;
        let header = |headers: &HeaderMap, name: &str| {
            headers.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned)
        };
        // A response without a body has its status in the headers.
        let status =
            header(&response.trailers, "grpc-status").or_else(|| header(&response.headers, "grpc-status"));
        let message =
            header(&response.trailers, "grpc-message").or_else(|| header(&response.headers, "grpc-message"));
        match status.as_deref() {
            Some("0") => {}
            Some("5") => return Err(GrpcError::UnknownService { service: service.to_owned() }.into()),
            Some("12") => {
                return Err(GrpcError::HealthUnimplemented.into());
            }
            Some("16" | "7") => {
                return Err(ProbeError::Server {
                    code: Some(Code::SERVER_LOGIN),
                    message: message.unwrap_or_default(),
                });
            }
            Some(code) => {
                return Err(GrpcError::Status {
                    code: code.to_owned(),
                    message: message.unwrap_or_default(),
                }
                .into());
            }
            None => {
                return Err(GrpcError::NotGrpc {
                    status: StatusCode::from_u16(response.status).unwrap_or_default(),
                }
                .into());
            }
        }
        let mut rest = &*response.body;
        rest.try_get_u8()?;
        let size = rest.try_get_u32()?;
        // Field 1 is an enum, which protobuf omits if it is 0.
        let state = if size < 2 { 0 } else { usize::from(rest.get(1).copied().unwrap_or_default()) };
        Ok(STATES.get(state).copied().unwrap_or("UNKNOWN").to_owned())
    }
}

impl Session for Grpc {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            let state = self.check(query).await?;
            if state == STATES[1] { Ok(state) } else { Err(GrpcError::NotServing { state }.into()) }
        })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        context.result.add_fact("gRPC health service");
        Box::pin(async { Ok(()) })
    }
}
