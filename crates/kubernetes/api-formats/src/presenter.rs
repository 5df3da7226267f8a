//! Converts a response to the negotiated output form.
//!
//! Upstream: `pkg/endpoints/handlers/response.go` of `k8s.io/apiserver`.

use crate::table::{Include, Printer};
use object::{List, Time, Value, value};
use std::borrow::Cow;

/// The version of `meta.k8s.io` to convert to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetaVersion {
    /// `meta.k8s.io/v1`
    V1,
    /// `meta.k8s.io/v1beta1`
    V1Beta1,
}

impl MetaVersion {
    pub fn api_version(self) -> &'static str {
        match self {
            Self::V1 => "meta.k8s.io/v1",
            Self::V1Beta1 => "meta.k8s.io/v1beta1",
        }
    }
}

/// The form to which objects are converted before encoding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OutputForm {
    /// No conversion.
    #[default]
    Whole,
    /// `PartialObjectMetadata`
    Metadata(MetaVersion),
    /// `PartialObjectMetadataList`
    MetadataList(MetaVersion),
    /// `Table`
    Table(MetaVersion),
}

/// A response that cannot be produced in the requested form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotAcceptable {
    message: String,
    code: u16,
    /// Whether the error comes from the router, whose `Status` has empty `details`.
    by_router: bool,
}

impl NotAcceptable {
    pub(crate) fn new(message: String) -> Self {
        Self { message, code: 406, by_router: false }
    }

    pub(crate) fn by_router(message: String) -> Self {
        Self { message, code: 406, by_router: true }
    }

    pub fn code(&self) -> u16 {
        self.code
    }

    /// Returns the `Status` for the response.
    pub fn status(&self) -> Value {
        let mut status = value!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": &self.message, "code": u32::from(self.code),
        });
        if self.code == 406 {
            status.set(&["reason"], "NotAcceptable");
        }
        if self.by_router {
            status.set(&["details"], Value::map());
        }
        status
    }
}

impl std::fmt::Display for NotAcceptable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for NotAcceptable {}

/// Converts the responses of one request to its output form.
#[derive(Clone, Debug, PartialEq)]
pub struct Presenter<'a> {
    printer: Cow<'a, Printer>,
    form: OutputForm,
    include: Include,
    /// Whether the column definitions were already sent. A watch sends them only once.
    headless: bool,
}

impl<'a> Presenter<'a> {
    /// Creates a presenter for one kind. Table rows include their object's metadata.
    pub fn new(printer: &'a Printer, form: OutputForm) -> Self {
        Self { printer: Cow::Borrowed(printer), form, include: Include::default(), headless: false }
    }

    /// Returns a presenter that owns its printer, so that a watch can outlive the request.
    pub fn into_owned(self) -> Presenter<'static> {
        let printer = Cow::Owned(self.printer.into_owned());
        Presenter { printer, form: self.form, include: self.include, headless: self.headless }
    }

    /// Sets how much of its object a table row includes.
    #[must_use]
    pub fn including(mut self, include: Include) -> Self {
        self.include = include;
        self
    }

    pub fn form(&self) -> OutputForm {
        self.form
    }

    /// Converts one object. A `Status` is returned unchanged.
    ///
    /// # Errors
    /// If a list form was requested.
    pub fn object(&self, object: &Value, now: Time) -> Result<Value, NotAcceptable> {
        let is_status = object["kind"] == "Status" && object["apiVersion"] == "v1";
        match self.form {
            _ if is_status => Ok(object.clone()),
            OutputForm::Whole => Ok(object.clone()),
            OutputForm::Metadata(version) => {
                Ok(metadata_of(object, self.printer.hidden_annotations(), version))
            }
            OutputForm::MetadataList(_) if self.printer.is_custom() => {
                Err(NotAcceptable { code: 500, ..NotAcceptable::new("content is not a list".to_owned()) })
            }
            OutputForm::MetadataList(_) => Err(NotAcceptable::new(format!(
                "you requested PartialObjectMetadataList, but the requested object is not a list ({})",
                self.go_type(object)
            ))),
            OutputForm::Table(version) => {
                let metadata = match &object["metadata"]["resourceVersion"] {
                    Value::Null => Value::map(),
                    revision => value!({"resourceVersion": revision}),
                };
                Ok(self.table(std::slice::from_ref(object), metadata, version, now))
            }
        }
    }

    /// Converts a list in wire form, whose items may additionally have a `kind`.
    ///
    /// # Errors
    /// If a single-object form was requested.
    pub fn list(&self, list: &Value, now: Time) -> Result<Value, NotAcceptable> {
        let items = list["items"].items();
        match self.form {
            OutputForm::Whole => Ok(list.clone()),
            OutputForm::Metadata(_) => Err(NotAcceptable::new(format!(
                "you requested PartialObjectMetadata, but the requested object is a list ({})",
                self.go_type(list)
            ))),
            OutputForm::MetadataList(version) => {
                let hidden = self.printer.hidden_annotations();
                let metadata: List = items.iter().map(|item| metadata_of(item, hidden, version)).collect();
                Ok(value!({
                    "kind": "PartialObjectMetadataList", "apiVersion": version.api_version(),
                    "metadata": of_list(list),
                    "items": if items.is_empty() { Value::Null } else { metadata.into() },
                }))
            }
            OutputForm::Table(version) if self.include == Include::Object => {
                let kind = list["kind"].str();
                let kind = kind.strip_suffix("List").unwrap_or(kind);
                let named = |item: &Value| {
                    item.clone().with(&["kind"], kind).with(&["apiVersion"], &list["apiVersion"])
                };
                let items: Vec<Value> = items.iter().map(named).collect();
                Ok(self.table(&items, of_list(list), version, now))
            }
            OutputForm::Table(version) => Ok(self.table(items, of_list(list), version, now)),
        }
    }

    /// Converts the object of a watch event. Only the first event has the column definitions.
    ///
    /// # Errors
    /// If events cannot have the requested form. The real server then closes the watch silently.
    pub fn event(&mut self, object: &Value, now: Time) -> Result<Value, NotAcceptable> {
        let shown = self.object(object, now);
        self.headless = true;
        shown
    }

    /// Returns the Go type of an object, as upstream's messages show it.
    fn go_type(&self, object: &Value) -> String {
        if self.printer.is_custom() {
            return "*unstructured.UnstructuredList".to_owned();
        }
        let group = object["apiVersion"].str().split_once('/').map_or("", |(group, _)| group);
        let package = match group.split('.').next().unwrap_or_default() {
            "" | "events" => "core",
            "internal" => "apiserverinternal",
            package => package,
        };
        format!("*{package}.{}", object["kind"].str())
    }

    fn table(&self, objects: &[Value], metadata: Value, version: MetaVersion, now: Time) -> Value {
        let columns = if self.headless { Value::Null } else { self.printer.columns().clone() };
        value!({
            "kind": "Table", "apiVersion": version.api_version(), "metadata": metadata,
            "columnDefinitions": columns,
            "rows": self.printer.rows(objects, self.include, version, now),
        })
    }
}

/// Returns the metadata of a list. Custom resource lists have `continue` even if it is empty; converted forms
/// do not.
fn of_list(list: &Value) -> Value {
    let mut metadata = list["metadata"].clone();
    if metadata["continue"].is_empty() {
        metadata.remove(&["continue"]);
    }
    metadata
}

/// Returns an object's `PartialObjectMetadata`, without the `hidden` annotations.
pub(crate) fn metadata_of(object: &Value, hidden: &[&str], version: MetaVersion) -> Value {
    let mut metadata = match &object["metadata"] {
        Value::Null => Value::map(),
        metadata => metadata.clone(),
    };
    for key in hidden {
        if metadata.remove(&["annotations", key]).is_some() && metadata["annotations"].is_empty() {
            metadata.remove(&["annotations"]);
        }
    }
    value!({"kind": "PartialObjectMetadata", "apiVersion": version.api_version(), "metadata": metadata})
}
