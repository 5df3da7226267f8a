//! Converts and encodes responses as the client negotiated.
//!
//! Upstream: `pkg/endpoints/handlers/response.go` and `responsewriters/writers.go` of `k8s.io/apiserver`.

use crate::container_stream::ContainerRequest;
use crate::handlers::ResolvedResource;
use crate::http_request::HttpRequest;
use crate::protobuf;
use crate::response::{Body, List, Response};
use crate::status::StatusError;
use crate::watch::{WatchEvent, WatchStart};
use api::{Request, Upgrade, Verb};
use api_formats::accept::{Encoding, Endpoint, Negotiated, negotiate, negotiate_watch, wants_pretty};
use api_formats::table::{Include, Printer};
use api_formats::{NotAcceptable, OutputForm, Presenter};
use object::{Time, Value, json, yaml};
use schema::Schema;

/// The response to an [`HttpRequest`].
#[derive(Clone, Debug, PartialEq)]
pub struct HttpResponse {
    pub code: u16,
    /// The headers, with lower-case names. The transport adds length and transfer encoding.
    pub headers: Vec<(&'static str, String)>,
    pub body: HttpBody,
}

/// A response body. Serialization is deferred so that another thread can do it.
#[derive(Clone, Debug, PartialEq)]
pub enum HttpBody {
    Bytes(Vec<u8>),
    /// An object as JSON.
    Object(Value),
    /// A list as JSON.
    List(Box<List>),
    /// A stream of watch events; see [`EventEncoder`].
    Watch(Box<WatchStart>, EventEncoder),
    /// A stream of container output.
    Container(Box<ContainerRequest>, EventEncoder),
}

impl HttpResponse {
    /// Encodes a response that was produced without handling the request, such as an overload error.
    pub fn of(response: Response, request: &HttpRequest, now: Time) -> Self {
        ResponseEncoder::default().write(response, request, now)
    }
}

impl HttpBody {
    /// Serializes the body. A stream yields no bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        let line = |value: &Value| {
            let mut bytes = json::to_vec(value);
            bytes.push(b'\n');
            bytes
        };
        match self {
            Self::Bytes(bytes) => bytes,
            Self::Object(object) => line(&object),
            Self::List(list) => line(&list.to_value()),
            Self::Watch(..) | Self::Container(..) => Vec::new(),
        }
    }

    /// Returns the encoder of a stream, or `None` if the body is complete.
    pub fn events(&self) -> Option<&EventEncoder> {
        match self {
            Self::Watch(_, form) | Self::Container(_, form) => Some(form),
            Self::Bytes(_) | Self::Object(_) | Self::List(_) => None,
        }
    }
}

/// The negotiated form of a response.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResponseEncoder {
    accepted: Negotiated,
    /// `None` if objects are not converted.
    presenter: Option<Presenter<'static>>,
    /// The schema for protobuf encoding, where that is possible.
    schema: Option<&'static Schema>,
}

/// Encodes the events of a streaming response.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum EventEncoder {
    /// Watch events with whole objects.
    #[default]
    Whole,
    /// Watch events with objects converted to the negotiated form.
    Converted(Box<Presenter<'static>>),
    /// Raw container output.
    Text,
    /// Container output with a channel number before each frame.
    Channels,
}

impl EventEncoder {
    /// Encodes an event. Ages are relative to `now`.
    pub fn write(&mut self, event: &WatchEvent, now: Time) -> Vec<u8> {
        let text = event.object["text"].str().as_bytes();
        match self {
            Self::Whole => line(&event.to_value()),
            Self::Converted(presenter) => match presenter.event(&event.object, now) {
                Ok(shown) => line(&event.to_value().with(&["object"], shown)),
                Err(_) => Vec::new(),
            },
            Self::Text => text.to_vec(),
            Self::Channels => {
                let channel = u8::try_from(event.object["channel"].int()).unwrap_or_default();
                [&[channel], text].concat()
            }
        }
    }
}

impl ResponseEncoder {
    /// Negotiates the form of the response.
    ///
    /// # Errors
    /// The response to send if no form is acceptable.
    pub fn choose(
        http: &HttpRequest,
        request: &Request,
        subject: &ResolvedResource,
    ) -> Result<Self, Response> {
        let Some(endpoint) = endpoint(request, subject) else { return Ok(Self::default()) };
        let accept = http.header("accept").unwrap_or("");
        let choose = if request.verb == Verb::Watch { negotiate_watch } else { negotiate };
        let accepted = choose(accept, endpoint).map_err(|refused| refusal(&refused))?;
        let include = match accepted.form {
            OutputForm::Table(_) => Include::parse(http.query("includeObject").unwrap_or("")),
            _ => Ok(Include::default()),
        };
        let include = include.map_err(|error| StatusError::bad_request(error.to_string()))?;
        let printer = match subject {
            _ if accepted.form == OutputForm::Whole => return Ok(Self { accepted, ..Self::default() }),
            ResolvedResource::BuiltIn(_) if &*request.subresource == "scale" => Printer::of_kind("Scale"),
            ResolvedResource::BuiltIn(built_in) => Printer::of_kind(&built_in.resource.kind),
            ResolvedResource::Custom(resource) => &resource.printer,
            ResolvedResource::Unknown => return Ok(Self::default()),
        };
        let presenter = Presenter::new(printer, accepted.form).including(include).into_owned();
        Ok(Self { accepted, presenter: Some(presenter), schema: None })
    }

    /// Sets the schema, which enables protobuf encoding.
    #[must_use]
    pub fn of(self, schema: &'static Schema) -> Self {
        Self { schema: Some(schema), ..self }
    }

    /// Encodes a response and sets its headers.
    pub fn write(self, response: Response, http: &HttpRequest, now: Time) -> HttpResponse {
        let code = response.code;
        let warnings = response.warnings;
        let retry_after_s = response.retry_after_s;

        let written = match response.body {
            Body::Text(text) => EncodedBody {
                code,
                content_type: "text/plain; charset=utf-8",
                body: HttpBody::Bytes(text.into_bytes()),
            },
            Body::Object(status) if code >= 400 => EncodedBody::refusal(code, status, http),
            Body::Object(object) => match self.presenter.as_ref().map(|it| it.object(&object, now)) {
                None => self.written(code, object, http),
                Some(Ok(shown)) => self.written(code, shown, http),
                Some(Err(refused)) => EncodedBody::refusal(refused.code(), refused.status(), http),
            },
            Body::List(list) => match self.presenter.as_ref().map(|it| it.list(&list.to_value(), now)) {
                None if self.is_plain(http) => EncodedBody {
                    code,
                    content_type: Encoding::Json.media_type(),
                    body: HttpBody::List(list),
                },
                None => self.written(code, list.to_value(), http),
                Some(Ok(shown)) => self.written(code, shown, http),
                Some(Err(refused)) => EncodedBody::refusal(refused.code(), refused.status(), http),
            },
            Body::Watch(start) => {
                let form =
                    self.presenter.map_or(EventEncoder::Whole, |it| EventEncoder::Converted(Box::new(it)));
                EncodedBody {
                    code,
                    content_type: Encoding::Json.watch_media_type(),
                    body: HttpBody::Watch(start, form),
                }
            }
            Body::Container(call) => {
                let form = if code == 101 { EventEncoder::Channels } else { EventEncoder::Text };
                EncodedBody { code, content_type: "text/plain", body: HttpBody::Container(call, form) }
            }
        };

        let mut headers = vec![
            ("cache-control", "no-cache, private".to_owned()),
            ("content-type", written.content_type.to_owned()),
        ];
        // A response without content has no content type.
        headers.retain(|(name, _)| !matches!(code, 101 | 204) || *name != "content-type");

        if let (101, Some(Upgrade::Channels(protocol))) = (code, http.upgrade()) {
            let answers =
                [("connection", "Upgrade"), ("upgrade", "websocket"), ("sec-websocket-protocol", protocol)];
            headers.extend(answers.map(|(name, value)| (name, value.to_owned())));
        }

        headers.extend(warnings.iter().map(|text| ("warning", format!("299 - {text:?}"))));
        headers.extend(retry_after_s.map(|seconds| ("retry-after", seconds.to_string())));
        HttpResponse { code: written.code, headers, body: written.body }
    }

    /// Returns whether the response is compact JSON.
    fn is_plain(&self, http: &HttpRequest) -> bool {
        self.accepted.encoding != Encoding::Yaml
            && !self.accepted.pretty
            && !http.wants_pretty()
            && self.protobuf(http).is_none()
    }

    /// Returns the schema if the client accepts only protobuf.
    fn protobuf(&self, http: &HttpRequest) -> Option<&'static Schema> {
        let accepts_json = http.header("accept").unwrap_or("").contains("json");
        self.schema.filter(|_| self.accepted.encoding == Encoding::Protobuf && !accepts_json)
    }

    fn written(&self, code: u16, object: Value, http: &HttpRequest) -> EncodedBody {
        if self.accepted.encoding == Encoding::Yaml {
            let body = HttpBody::Bytes(yaml::to_string(&object).into_bytes());
            return EncodedBody { code, content_type: Encoding::Yaml.media_type(), body };
        }
        if let Some(bytes) = self.protobuf(http).and_then(|schema| protobuf::encode(&object, schema)) {
            let body = HttpBody::Bytes(bytes);
            return EncodedBody { code, content_type: Encoding::Protobuf.media_type(), body };
        }
        // A client that accepts both gets JSON. Kubernetes clients decode by content type.
        let body = if self.is_plain(http) {
            HttpBody::Object(object)
        } else {
            HttpBody::Bytes(json::to_string_pretty(&object).into_bytes())
        };
        EncodedBody { code, content_type: Encoding::Json.media_type(), body }
    }
}

/// An encoded body with its status code and content type.
struct EncodedBody {
    code: u16,
    content_type: &'static str,
    body: HttpBody,
}

impl EncodedBody {
    /// Encodes an error in the client's preferred encoding, where possible.
    fn refusal(code: u16, status: Value, http: &HttpRequest) -> Self {
        let accepted = negotiate(http.header("accept").unwrap_or(""), Endpoint::Plain).unwrap_or_default();
        ResponseEncoder { accepted, ..ResponseEncoder::default() }.written(code, status, http)
    }
}

impl HttpRequest {
    /// Returns whether to indent the response.
    fn wants_pretty(&self) -> bool {
        wants_pretty(self.query("pretty"), self.header("user-agent").unwrap_or(""))
    }
}

/// Returns the endpoint type for content negotiation, or `None` for unknown resources and streaming
/// subresources.
fn endpoint(request: &Request, subject: &ResolvedResource) -> Option<Endpoint> {
    Some(match (subject, &*request.subresource) {
        (ResolvedResource::Unknown, _) | (_, "log" | "exec" | "attach" | "portforward" | "proxy") => {
            return None;
        }
        (ResolvedResource::Custom(_), _) => Endpoint::Custom,
        (ResolvedResource::BuiltIn(built_in), _)
            if matches!(&*built_in.resource.group, "authentication.k8s.io" | "authorization.k8s.io") =>
        {
            Endpoint::Action
        }
        (_, "") if matches!(request.verb, Verb::List | Verb::Watch) => Endpoint::Collection,
        (_, "" | "status" | "scale") => Endpoint::Object,
        _ => Endpoint::Action,
    })
}

fn refusal(refused: &NotAcceptable) -> Response {
    Response::object(refused.code(), refused.status())
}

fn line(value: &Value) -> Vec<u8> {
    let mut bytes = json::to_vec(value);
    bytes.push(b'\n');
    bytes
}
