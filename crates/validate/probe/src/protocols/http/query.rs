//! The part of an HTTP response that `--query` selects.

use super::{HttpError, HttpResponse};
use crate::target::Target;
use object::{JsonPath, Pointer, Value, json};

pub(super) enum Query {
    Body,
    Status,
    Header(String),
    Pointer(Pointer),
    Path(JsonPath),
}

impl Query {
    pub(super) fn parse(text: &str, is_untrusted: bool) -> Result<Self, HttpError> {
        let query = match text {
            "" => Some(Self::Body),
            "status" => Some(Self::Status),
            _ if text.starts_with("header ") => {
                Some(Self::Header(text["header ".len()..].trim().to_lowercase()))
            }
            _ if text.starts_with(['{', '$', '.']) => {
                // Each union and each recursive descent multiplies the number of values in memory.
                if is_untrusted && (text.contains(',') || text.contains("..")) {
                    return Err(HttpError::CostlyQuery);
                }
                let path = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
                // The parser would ignore everything after a closing brace.
                JsonPath::parse(path).filter(|_| !path.contains('}')).map(Self::Path)
            }
            _ => Pointer::parse(text).ok().map(Self::Pointer),
        };
        query.ok_or_else(|| HttpError::InvalidQuery { query: text.to_owned() })
    }

    pub(super) fn needs_body(&self, target: &Target) -> bool {
        match self {
            Self::Body => target.expected.is_some(),
            Self::Status | Self::Header(_) => false,
            Self::Pointer(_) | Self::Path(_) => true,
        }
    }

    /// Returns whether the query is about a redirect with this status, and not about the response that it leads to.
    pub(super) fn wants(&self, status: u16, target: &Target) -> bool {
        match (self, &target.expected) {
            (Self::Status, Some(expected)) => expected.is_met_by(&status.to_string()),
            (Self::Header(name), _) => name == "location",
            _ => false,
        }
    }

    /// Returns the selected part. Several JSON values are separated by spaces, as in kubectl.
    pub(super) fn select(&self, response: &HttpResponse, text: &str) -> Result<String, HttpError> {
        let document = || json::parse(&response.body).map_err(HttpError::InvalidJson);
        let values: Vec<Value> = match self {
            Self::Body => return Ok(String::from_utf8_lossy(&response.body).into_owned()),
            Self::Status => return Ok(response.status.to_string()),
            Self::Header(name) => return Ok(response.header(name).to_owned()),
            Self::Pointer(pointer) => pointer.get(&document()?).cloned().into_iter().collect(),
            Self::Path(path) => path.all(&document()?),
        };
        if values.is_empty() {
            return Err(HttpError::NoValue { query: text.to_owned() });
        }
        let texts =
            values.iter().map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        Ok(texts.collect::<Vec<_>>().join(" "))
    }
}
