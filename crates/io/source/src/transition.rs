// TRANSITION: the former API of this crate. Delete this file when its last user has moved to `host` and `kubeclient`.

use crate::{Loaded, Options, SourceError};
use host::http::{ConnectError, Method};
use kubeclient::{Client, RequestError};
use object::Value;
use std::io::{Read, Write};

pub use crate::LoadProblem as Trouble;
pub use host::clock::now as clock;
pub use host::text::decode as read_text;
pub use host::url::{Url, escape, unescape};
pub use kubeclient::{BodyStream as Log, ClientConfig as Access, Container, OpenError, path_of};

pub fn reason(error: &(dyn std::error::Error + 'static)) -> String {
    ConnectError::from_error(error).to_string()
}

pub mod tls {
    pub use host::tls::{ClientCertificate as Pair, valid_until};

    #[derive(Clone, Default)]
    pub struct Trust {
        pub authorities: Option<Vec<u8>>,
        pub anybody: bool,
    }

    pub fn client(
        trust: &Trust,
        pair: Option<&Pair>,
    ) -> Result<std::sync::Arc<rustls::ClientConfig>, String> {
        let trust =
            host::tls::Trust { ca_bundle: trust.authorities.clone(), insecure_skip_verify: trust.anybody };
        host::tls::client(&trust, pair).map_err(|error| error.to_string())
    }
}

#[derive(Clone, Debug)]
pub struct Refusal {
    pub code: u16,
    pub reason: String,
    pub status: Value,
}

impl From<RequestError> for Refusal {
    fn from(error: RequestError) -> Self {
        Self {
            code: error.code().unwrap_or(0),
            reason: error.to_string(),
            status: error.status().cloned().unwrap_or_default(),
        }
    }
}

pub struct Connection(pub Client);

impl Connection {
    pub async fn open(access: &Access) -> Result<Self, SourceError> {
        Ok(Self(Client::open(access).await?))
    }

    pub fn context(&self) -> &str {
        self.0.context()
    }

    pub async fn read(&self, options: &Options<'_>) -> Result<Loaded, SourceError> {
        crate::read_cluster(&self.0, options).await
    }

    pub async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<(&'static str, &Value)>,
    ) -> Result<Value, Refusal> {
        Ok(self.0.send(method, path, body).await?)
    }

    pub async fn log(&self, namespace: &str, pod: &str) -> Result<String, Refusal> {
        Ok(self.0.log(namespace, pod).await?)
    }

    pub async fn watch(&self, path: &str) -> Result<Log, Refusal> {
        Ok(self.0.watch(path).await?)
    }

    pub async fn follow(&self, container: Container<'_>, since: &str) -> Result<Option<Log>, Refusal> {
        Ok(self.0.follow(container, since).await?)
    }

    pub async fn exec(
        &self,
        container: Container<'_>,
        words: &[&str],
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), Refusal> {
        Ok(self.0.exec(container, words, input, output).await?)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Outgoing {
    pub method: Method,
    pub url: String,
    pub headers: Vec<(String, String)>,
    pub media_type: &'static str,
    pub body: String,
}

impl Outgoing {
    pub fn send(self) -> futures::future::LocalBoxFuture<'static, Result<u16, String>> {
        Box::pin(async move {
            let mut request = host::http::Request {
                headers: self.headers,
                ..host::http::Request::new(self.method, self.url)
            };
            if !self.media_type.is_empty() {
                request = request.body(self.media_type, self.body);
            }
            let response = host::http::Client::default().open(request).await;
            response.map(|response| response.status.as_u16()).map_err(|error| error.to_string())
        })
    }
}
