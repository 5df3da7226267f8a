//! How objects are shown to people and light clients.
//!
//! An API server holds whole objects. Clients ask for them in other forms: `kubectl get` wants a [`table`] with columns
//! fit for people, controllers that only look at labels want metadata alone, and each may be had as JSON or YAML.
//! [`accept`] reads from a request which form is wanted, [`Presenter`] gives an answer that form.
//!
//! ```
//! use object::{Time, value};
//! use api_formats::{OutputForm, MetaVersion, Presenter, table::Printer};
//!
//! let pod = value!({"metadata": {"name": "cart"}, "status": {"phase": "Pending"}, "spec": {"containers": [{}]}});
//! let presenter = Presenter::new(Printer::of_kind("Pod"), OutputForm::Table(MetaVersion::V1));
//! let table = presenter.object(&pod, Time::UNIX_EPOCH)?;
//! assert_eq!(table["columnDefinitions"][2]["name"], "Status");
//! assert_eq!(table["rows"][0]["cells"][2], "Pending");
//! # Ok::<(), api_formats::NotAcceptable>(())
//! ```
//!
//! What clients ask before they ask for objects is answered here, too: a [`NonResourceRequest`] about what is [`ServedApis`] gets its
//! [`answer`], be it discovery, the published schemas or the server's health.
//!
//! This crate must never know where objects come from, what a request may do, or what time it is: ages are relative to
//! a moment that is given.

pub mod accept;
mod age;
mod digest;
mod discovery;
mod health;
mod node;
mod non_resource;
mod openapi;
mod openapi_cache;
mod presenter;
mod served;
pub mod table;

pub use age::human_duration;
pub use non_resource::{Document, NonResourceRequest, NonResourceResponse, answer};
pub use object::JsonPath; // TRANSITION
pub use openapi::RETURN_DELETED;
pub use openapi_cache::prepare;
pub use presenter::{MetaVersion, NotAcceptable, OutputForm, Presenter};
pub use served::{CustomVersion, ServedApis};
