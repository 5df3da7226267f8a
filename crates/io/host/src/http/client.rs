//! One request to a server that is no API server, by the same connections and proxies.

use super::kubeconfig::{Target, User};
use super::server::Server;
use super::url::Url;
use crate::tls::Trust;
use futures::future::LocalBoxFuture;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

/// A request of which only the status of the answer matters.
#[derive(Clone, Debug, Default)]
pub struct Outgoing {
    /// The method.
    pub method: http::Method,
    /// The address. Its password, path and query may be secret, and stand in no error.
    pub url: String,
    /// More headers.
    pub headers: Vec<(String, String)>,
    /// The media type of the body; empty where there is none.
    pub media_type: &'static str,
    /// The body.
    pub body: String,
}

impl Outgoing {
    /// Sends it once, follows no redirect, and gives the status.
    pub fn send(self) -> LocalBoxFuture<'static, Result<u16, String>> {
        Box::pin(async move {
            let url = Url::parse(&self.url).filter(|url| matches!(url.scheme.as_str(), "http" | "https"));
            let url = url.ok_or("its address must begin with http:// or https://")?;
            let (_, rest) = self.url.trim().split_once("://").unwrap_or_default();
            let path = rest.find(['/', '?']).map_or("", |at| &rest[at..]);
            let target = Target {
                context: String::new(),
                server: Url { path: String::new(), ..url },
                proxy: None,
                server_name: String::new(),
                trust: Trust::default(),
                compresses: false,
                user: User { impersonation: self.headers.clone(), ..User::default() },
            };
            let server = Server::connect(target, TIMEOUT).await.map_err(|error| error.to_string())?;
            let path = format!("/{}", path.strip_prefix('/').unwrap_or(path));
            server.status(&path, self).await.map_err(|refusal| refusal.reason)
        })
    }
}
