//! HTTP/1.1 over TCP or TLS, directly or through an HTTP, HTTPS or SOCKS5 proxy.
//!
//! [`Client`] is the general-purpose client, for webhooks, downloads and the like. [`Transport`] is the layer below it:
//! connections and single exchanges. The Kubernetes client builds on that layer too.

mod client;
mod connect;
mod error;
pub mod proxy;
mod transport;

pub use client::{Client, ClientOptions, Request, Response};
pub use connect::{Stream, basic_auth, open_tunnel, proxy_authorization};
pub use error::{ConnectError, HttpError, ProxyError};
pub use http::{HeaderMap, Method, StatusCode};
pub use hyper::body::Bytes;
pub use transport::{StreamingResponse, Transport, USER_AGENT, header_map};
