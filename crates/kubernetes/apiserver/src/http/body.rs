//! Parses a request body according to its media type.

use crate::call::check_delete_options;
use crate::decode::document::{Node, SyntaxError};
use crate::decode::go_yaml;
use crate::protobuf;
use crate::server::Server;
use crate::status::StatusError;
use api::{BodySource, PatchType, Request, Verb};
use object::json::{self, JsonError, Limits};
use object::{Value, value, yaml};
use patch::go::quoted;

/// The maximum size of a body. Upstream uses the same limit, except for some uploads.
pub const BODY_BYTES_MAX: usize = 3 * 1024 * 1024;

/// The maximum nesting depth of a body.
const DEPTH_MAX: usize = 128;

/// The maximum number of nodes in a YAML body, which bounds alias expansion.
const NODES_MAX: usize = 1 << 20;

/// A body that is malformed in its media type.
#[derive(Debug, thiserror::Error)]
enum ParseError {
    #[error(transparent)]
    JsonSyntax(SyntaxError),
    #[error(transparent)]
    Json(JsonError),
    #[error("{message}")]
    Yaml { message: String },
    #[error(transparent)]
    Protobuf(protobuf::ProtobufError),
}

impl Server {
    /// Parses an HTTP body and attaches it to the request.
    ///
    /// The bodies of reads and empty bodies of deletes are ignored.
    ///
    /// # Errors
    /// Status 413 if the body is too large, 415 if its media type is unsupported, and 400 if `DeleteOptions`
    /// are malformed. Other parse errors are reported later by the verb's handler.
    pub fn with_body(
        &self,
        mut request: Request,
        content_type: &str,
        bytes: &[u8],
    ) -> Result<Request, StatusError> {
        let deletes = matches!(request.verb, Verb::Delete | Verb::DeleteCollection);
        let reads = matches!(request.verb, Verb::Get | Verb::List | Verb::Watch);
        let connects = matches!(&*request.subresource, "exec" | "attach" | "portforward" | "proxy");
        if reads || connects || (deletes && bytes.is_empty()) {
            return Ok(request);
        }

        if bytes.len() > BODY_BYTES_MAX {
            let message = format!("Request entity too large: limit is {BODY_BYTES_MAX}");
            return Err(StatusError::new(413, "RequestEntityTooLarge", message).with_details(value!({})));
        }

        let media_type = content_type.split(';').next().unwrap_or("").trim();
        let form = if request.verb == Verb::Patch {
            request.patch_type = PatchType::from_media_type(media_type);
            let patch_type = request.patch_type.ok_or_else(StatusError::unsupported_patch_type)?;
            if patch_type == PatchType::Apply { BodyFormat::Yaml } else { BodyFormat::Json }
        } else {
            BodyFormat::of(media_type)?
        };

        let mut source = BodySource {
            text: Some(bytes.into()),
            is_json: form == BodyFormat::Json,
            ..BodySource::default()
        };
        let body = match form {
            BodyFormat::Json => read_json(bytes, &mut source),
            BodyFormat::Yaml => read_yaml(bytes, &mut source),
            BodyFormat::Protobuf => protobuf::decode(bytes, self.schema(), &self.default_kind(&request))
                .map_err(ParseError::Protobuf),
        };

        match body {
            // The body of a delete request holds its options, not an object.
            Ok(body) if deletes => {
                check_delete_options(&body, &source, self.schema())
                    .map_err(|error| StatusError::bad_request(error.to_string()))?;
                request.options.read_delete_body(&body);
            }
            Ok(body) => request.body = Some(body),
            Err(cause) if deletes => {
                let prefix = if form == BodyFormat::Json {
                    "couldn't get version/kind; json parse error: "
                } else {
                    ""
                };
                return Err(StatusError::bad_request(format!("{prefix}{cause}")));
            }
            // The handler reports the error, because the message depends on the verb and the kind.
            Err(cause) => source.parse_error = Some(cause.to_string()),
        }

        request.source = source;
        Ok(request)
    }

    /// Returns the `GROUP/VERSION/KIND` assumed for a body that declares none.
    fn default_kind(&self, request: &Request) -> String {
        if matches!(request.verb, Verb::Delete | Verb::DeleteCollection) {
            return "v1/DeleteOptions".to_owned();
        }
        let resource = self.resource(&request.group, &request.version, &request.resource);
        let part = resource.and_then(|resource| resource.subresource(&request.subresource));
        match (resource, part) {
            (_, Some(part)) => format!("{}/{}", schema::api_version(&part.group, &part.version), part.kind),
            (Some(resource), None) => format!("{}/{}", resource.api_version(), resource.kind),
            (None, None) => String::new(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum BodyFormat {
    Json,
    Yaml,
    Protobuf,
}

impl BodyFormat {
    fn of(media_type: &str) -> Result<Self, StatusError> {
        match media_type {
            "" | "application/json" => Ok(Self::Json),
            "application/yaml" => Ok(Self::Yaml),
            protobuf::MEDIA_TYPE => Ok(Self::Protobuf),
            _ => Err(StatusError::new(
                415,
                "UnsupportedMediaType",
                "the body of the request was in an unknown format - accepted media types include: application/json, \
                 application/yaml, application/vnd.kubernetes.protobuf",
            )),
        }
    }
}

fn read_json(bytes: &[u8], source: &mut BodySource) -> Result<Value, ParseError> {
    let limits = Limits { bytes_max: BODY_BYTES_MAX, depth_max: DEPTH_MAX };
    match json::parse_noting_repeats(bytes, limits) {
        Ok((body, repeats)) => {
            source.has_duplicate_fields = repeats;
            Ok(body)
        }
        Err(error @ JsonError::Syntax(_)) => match Node::parse(bytes) {
            Err(error) => Err(ParseError::JsonSyntax(error)),
            Ok(_) => Err(ParseError::Json(error)),
        },
        Err(error) => Err(ParseError::Json(error)),
    }
}

fn read_yaml(bytes: &[u8], source: &mut BodySource) -> Result<Value, ParseError> {
    let text = String::from_utf8_lossy(bytes);
    let limits = yaml::Limits { bytes_max: BODY_BYTES_MAX, depth_max: DEPTH_MAX, nodes_max: NODES_MAX };
    let read = yaml::parse_with_positions(&text, limits);
    let (body, positions) =
        read.map_err(|error| ParseError::Yaml { message: go_yaml::message(&error, &text) })?;
    let repeats = positions.duplicates().iter().map(|(pointer, at)| {
        let key = pointer.rsplit('/').next().unwrap_or_default().replace("~1", "/").replace("~0", "~");
        format!("line {}: key {} already set in map", at.line, quoted(&key))
    });
    source.yaml_duplicate_fields = repeats.collect();
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::GroupVersionResource;
    use schema::KubernetesVersion;

    fn check(content_type: &str, bytes: &[u8], expected: Result<Value, (u16, &str)>) {
        let request = Request::new(Verb::Create, &GroupVersionResource::new("", "v1", "configmaps"), "a");
        let read = Server::new(KubernetesVersion::V1_36).with_body(request, content_type, bytes);
        let read = read.map(|request| request.body.unwrap_or_default());
        let read = read.map_err(|refusal| (refusal.code(), refusal.to_status()["message"].str().to_owned()));
        assert_eq!(read, expected.map_err(|(code, message)| (code, message.to_owned())), "{content_type}");
    }

    #[test]
    fn bodies_are_parsed_or_rejected() {
        check("", b"{\"a\": 1}", Ok(value!({"a": 1})));
        check("application/json; charset=utf-8", b"{\"a\": 1}", Ok(value!({"a": 1})));
        check("application/yaml", b"a: 1\n", Ok(value!({"a": 1})));
        check(
            "text/plain",
            b"x",
            Err((
                415,
                "the body of the request was in an unknown format - accepted media types include: application/json, \
                 application/yaml, application/vnd.kubernetes.protobuf",
            )),
        );
        let large = vec![b' '; BODY_BYTES_MAX + 1];
        check("", &large, Err((413, "Request entity too large: limit is 3145728")));
        let mut deep = vec![b'['; DEPTH_MAX + 1];
        deep.extend(vec![b']'; DEPTH_MAX + 1]);
        let request = Request::new(Verb::Create, &GroupVersionResource::new("", "v1", "configmaps"), "a");
        let read =
            Server::new(KubernetesVersion::V1_36).with_body(request, "", &deep).expect("its verb refuses it");
        assert!(read.body.is_none() && read.source.parse_error.is_some());
    }
}
