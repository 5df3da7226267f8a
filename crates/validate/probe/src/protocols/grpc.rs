//! gRPC's own protocol of health: <https://github.com/grpc/grpc/blob/master/doc/health-checking.md>.

use super::{Answering, Protocol, Session, scheme};
use crate::context::Ask;
use crate::error::Fault;
use crate::target::{Encryption, Place};
use ::bytes::{Buf, Bytes};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, Request};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("grpc", 80, Encryption::Never), scheme("grpcs", 443, Encryption::Proven)],
    proves: "a gRPC server says by grpc.health.v1 that it serves",
    question: "the name of one of its services, such as shop.v1.Orders; all of them if there is none",
    options: &[],
    password_variable: "",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

const PATH: &str = "/grpc.health.v1.Health/Check";
/// `HealthCheckResponse.ServingStatus`.
const STATES: [&str; 4] = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
/// An answer is some bytes long.
const ANSWER_BYTES_MAX: usize = 64 << 10;

struct Grpc {
    sender: SendRequest<Full<Bytes>>,
    scheme: &'static str,
    place: Place,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let encryption = ask.target.encryption()?;
    let mut wire = ask.connect().await?;
    if encryption != Encryption::Never {
        wire = ask.secure(wire, encryption, &[b"h2"]).await?;
    }
    let (sender, connection) = handshake(TokioExecutor::new(), TokioIo::new(wire.into_stream()?)).await?;
    tokio::spawn(connection);
    let scheme = if encryption == Encryption::Never { "http" } else { "https" };
    Ok(Box::new(Grpc { sender, scheme, place: ask.target.place().clone() }))
}

impl Grpc {
    async fn check(&mut self, service: &str) -> Result<String, Fault> {
        let length = u8::try_from(service.len()).ok().filter(|length| *length < 128);
        let length = length.ok_or_else(|| Fault::new("the service's name is too long"))?;
        // The message's first field is a text; one that is empty is left out.
        let message = if length == 0 { Vec::new() } else { [&[0x0a, length], service.as_bytes()].concat() };
        let size = u32::try_from(message.len()).expect("it is short").to_be_bytes();
        let body = Bytes::from([&[0], &size[..], &message].concat());
        let uri = format!("{}://{}{PATH}", self.scheme, self.place);
        let request = Request::post(uri).header(CONTENT_TYPE, "application/grpc").header(TE, "trailers");
        let request =
            request.body(Full::new(body)).map_err(|_| Fault::new("the host is none that HTTP can name"))?;
        self.sender.ready().await?;
        let (head, body) = self.sender.send_request(request).await?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
        let body = body.map_err(|error| Fault::new(source::reason(&*error)))?;
        let trailers = body.trailers().cloned().unwrap_or_default();
        let said = |headers: &HeaderMap, name: &str| {
            headers.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned)
        };
        // An answer without a body has its status among the first headers.
        let status = said(&trailers, "grpc-status").or_else(|| said(&head.headers, "grpc-status"));
        let message = said(&trailers, "grpc-message").or_else(|| said(&head.headers, "grpc-message"));
        match status.as_deref() {
            Some("0") => {}
            Some("5") => return Err(Fault::new(format!("it does not know the service {service:?}"))),
            Some("12") => {
                return Err(Fault::new(
                    "it does not say how it is: it lacks the service grpc.health.v1.Health",
                ));
            }
            Some("16" | "7") => return Err(Fault::of("SERVER_LOGIN", message.unwrap_or_default())),
            Some(code) => return Err(Fault::new(format!("status {code}: {}", message.unwrap_or_default()))),
            None => return Err(Fault::new(format!("it answers {} and does not speak gRPC", head.status))),
        }
        let bytes = body.to_bytes();
        let mut rest = &*bytes;
        rest.try_get_u8()?;
        let size = rest.try_get_u32()?;
        // The first field is a number; 0 is left out.
        let state = if size < 2 { 0 } else { usize::from(rest.get(1).copied().unwrap_or_default()) };
        Ok(STATES.get(state).copied().unwrap_or("UNKNOWN").to_owned())
    }
}

impl Session for Grpc {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(async move {
            let state = self.check(question).await?;
            if state == STATES[1] {
                Ok(state)
            } else {
                Err(Fault::new(format!("it says that it is {state}")))
            }
        })
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        ask.seen.learn("it serves");
        Box::pin(async { Ok(()) })
    }
}
