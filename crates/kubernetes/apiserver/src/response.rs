//! The response to a request, before encoding.

use crate::container_stream::ContainerRequest;
use crate::status::StatusError;
use crate::watch::WatchStart;
use api::ApiError;
use object::{Text, Value, value};
use std::sync::LazyLock;

#[derive(Clone, Debug, PartialEq)]
pub struct Response {
    pub code: u16,
    pub body: Body,
    /// The texts of `Warning: 299` headers, in order.
    pub warnings: Vec<String>,
    /// The `Retry-After` header, in seconds.
    pub retry_after_s: Option<u32>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// One object, or a Status.
    Object(Value),
    List(Box<List>),
    Text(String),
    /// The start of a watch. The caller streams its events.
    Watch(Box<WatchStart>),
    /// A container stream. The caller streams its output.
    Container(Box<ContainerRequest>),
}

/// A list of objects of one kind.
///
/// The items have `kind` and `apiVersion`. On the wire, items of built-in kinds do not; see
/// [`List::to_value`].
#[derive(Clone, Debug, PartialEq)]
pub struct List {
    /// The list's kind, such as `PodList`.
    pub kind: Text,
    /// The list's and the items' `apiVersion`.
    pub api_version: Text,
    /// The list's resourceVersion, or 0 if the resource is not stored.
    pub revision: u64,
    /// The token for the next page, or `""` on the last one.
    pub continue_token: String,
    /// The number of remaining objects, if known.
    pub remaining: Option<usize>,
    /// The objects, sorted by namespace and name.
    pub items: Vec<Value>,
    /// Whether the items are custom resources, which keep `kind` and `apiVersion` on the wire.
    pub is_custom: bool,
}

impl List {
    /// Returns the list in wire form.
    pub fn to_value(&self) -> Value {
        let mut list = value!({"kind": &self.kind, "apiVersion": &self.api_version, "metadata": {}});
        if self.revision > 0 {
            list.set(&["metadata", "resourceVersion"], self.revision.to_string());
        }
        if self.is_custom || !self.continue_token.is_empty() {
            list.set(&["metadata", "continue"], &self.continue_token);
        }
        if let Some(remaining) = self.remaining {
            list.set(&["metadata", "remainingItemCount"], remaining);
        }
        let bare = |item: &Value| {
            let mut item = item.clone();
            if self.is_custom {
                return item;
            }
            item.remove(&["kind"]);
            item.remove(&["apiVersion"]);
            item
        };
        list.set(&["items"], self.items.iter().map(bare).collect::<Value>());
        list
    }
}

impl Response {
    pub fn object(code: u16, object: Value) -> Self {
        Self { code, body: Body::Object(object), warnings: Vec::new(), retry_after_s: None }
    }

    pub fn text(code: u16, text: &str) -> Self {
        Self { code, body: Body::Text(text.to_owned()), warnings: Vec::new(), retry_after_s: None }
    }

    /// Creates a response with a success `Status`.
    pub fn success(code: u16) -> Self {
        static SUCCESS: LazyLock<Value> = LazyLock::new(
            || value!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 0}),
        );
        Self::object(code, SUCCESS.clone().with(&["code"], u32::from(code)))
    }

    /// Returns whether the status code is below 400.
    pub fn is_success(&self) -> bool {
        self.code < 400
    }

    /// Returns the object or `Status`, or null for other bodies.
    pub fn value(&self) -> &Value {
        static NONE: Value = Value::Null;
        if let Body::Object(object) = &self.body { object } else { &NONE }
    }

    /// Returns the items of a list, or nothing for other bodies.
    pub fn items(&self) -> &[Value] {
        if let Body::List(list) = &self.body { &list.items } else { &[] }
    }

    /// Converts a failed response into the error that a client sees.
    ///
    /// # Panics
    /// If the body is a list or a stream, which a failed response never has.
    pub fn to_error(&self) -> ApiError {
        let mut error = match &self.body {
            Body::Object(status) => ApiError::from_status(status),
            Body::Text(text) => {
                ApiError::from_status(&value!({"code": i64::from(self.code), "message": text.as_str()}))
            }
            Body::List(_) | Body::Watch(_) | Body::Container(_) => {
                unreachable!("a failed response has neither a list nor a stream")
            }
        };
        if let ApiError::Status { code, retry_after_s, .. } = &mut error {
            *code = self.code;
            *retry_after_s = self.retry_after_s;
        }
        error
    }

    /// Returns `reason` of a Status, `""` otherwise.
    pub fn reason(&self) -> &str {
        let body = self.value();
        if body["kind"] == "Status" { body["reason"].str() } else { "" }
    }
}

impl From<StatusError> for Response {
    fn from(refusal: StatusError) -> Self {
        Self {
            code: refusal.code(),
            body: Body::Object(refusal.to_status()),
            warnings: Vec::new(),
            retry_after_s: refusal.retry_after_s(),
        }
    }
}
