//! Giving an answer the form that its client asked for.
//!
//! Upstream: `pkg/endpoints/handlers/response.go` of `k8s.io/apiserver`.

use crate::table::{Include, Printer};
use object::{List, Time, Value, value};
use std::borrow::Cow;

/// A version of the kinds into which objects are turned, `meta.k8s.io`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetaVersion {
    /// `meta.k8s.io/v1`
    V1,
    /// `meta.k8s.io/v1beta1`
    V1Beta1,
}

impl MetaVersion {
    /// Gives the `apiVersion`.
    pub fn api_version(self) -> &'static str {
        match self {
            Self::V1 => "meta.k8s.io/v1",
            Self::V1Beta1 => "meta.k8s.io/v1beta1",
        }
    }
}

/// What objects are turned into before they are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OutputForm {
    /// Nothing: they are written whole.
    #[default]
    Whole,
    /// `PartialObjectMetadata`
    Metadata(MetaVersion),
    /// `PartialObjectMetadataList`
    MetadataList(MetaVersion),
    /// `Table`
    Table(MetaVersion),
}

/// Says why an answer cannot have the form asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotAcceptable {
    message: String,
    code: u16,
    /// The refusal is the router's, whose `details` are there and empty.
    by_router: bool,
}

impl NotAcceptable {
    pub(crate) fn new(message: String) -> Self {
        Self { message, code: 406, by_router: false }
    }

    pub(crate) fn by_router(message: String) -> Self {
        Self { message, code: 406, by_router: true }
    }

    /// Gives the HTTP status.
    pub fn code(&self) -> u16 {
        self.code
    }

    /// Gives the `Status` with which the server answers.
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

/// Gives the answers to one request the form that it asked for.
#[derive(Clone, Debug, PartialEq)]
pub struct Presenter<'a> {
    printer: Cow<'a, Printer>,
    form: OutputForm,
    include: Include,
    /// The columns were told, as they are once in a watch.
    headless: bool,
}

impl<'a> Presenter<'a> {
    /// Makes a presenter of one kind; rows carry the metadata of their object.
    pub fn new(printer: &'a Printer, form: OutputForm) -> Self {
        Self { printer: Cow::Borrowed(printer), form, include: Include::default(), headless: false }
    }

    /// Makes one that owns its columns, and so outlives the request: a watch.
    pub fn into_owned(self) -> Presenter<'static> {
        let printer = Cow::Owned(self.printer.into_owned());
        Presenter { printer, form: self.form, include: self.include, headless: self.headless }
    }

    /// Says what the rows of a table carry.
    #[must_use]
    pub fn including(mut self, include: Include) -> Self {
        self.include = include;
        self
    }

    /// Gives the form.
    pub fn form(&self) -> OutputForm {
        self.form
    }

    /// Shows one object as a client asked for it. A `Status` stays one.
    ///
    /// # Errors
    /// When one object cannot have the form of a list.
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

    /// Shows a list, given as it goes over the wire except that its items may carry their kind.
    ///
    /// # Errors
    /// When a list cannot have the form of one object.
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

    /// Shows the object of a watch event; of a table's columns only the first event tells.
    ///
    /// # Errors
    /// When no event can have the form asked for: upstream's server then ends the watch without a word.
    pub fn event(&mut self, object: &Value, now: Time) -> Result<Value, NotAcceptable> {
        let shown = self.object(object, now);
        self.headless = true;
        shown
    }

    /// Names the type that holds an object within upstream's server, which its messages show.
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

/// Gives the metadata of a list. Lists of custom resources have the token also when it is empty, other forms do not.
fn of_list(list: &Value) -> Value {
    let mut metadata = list["metadata"].clone();
    if metadata["continue"].is_empty() {
        metadata.remove(&["continue"]);
    }
    metadata
}

/// Gives an object's metadata as an object of its own, without the annotations named.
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
