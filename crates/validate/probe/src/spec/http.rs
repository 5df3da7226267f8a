//! The HTTP settings of a probe, as users write them.

use super::{SecretRef, SecretResolver, SpecError};
use crate::target::Target;
use crate::target::http::{Redirects, Statuses};
use document::{Fields, Node, Read};
use host::http::{ConnectError, proxy};
use http::header::{self, HeaderName, HeaderValue};
use http::{Method, Version};
use object::{Value, json};

const PROXY_VARIABLES: [&str; 6] =
    ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy"];

/// A larger body is data rather than a credential, and masking it would be slow.
const SECRET_BODY_BYTES_MAX: usize = 16 << 10;

/// The HTTP settings of a [`super::ProbeSpec`], before their references are resolved.
#[derive(Clone, Debug, Default)]
pub struct HttpSpec {
    pub method: Option<String>,
    /// Each is `NAME: VALUE`. The value may be a [`SecretRef`], also after a word such as `Bearer`.
    pub headers: Vec<String>,
    /// The request body, or a [`SecretRef`] to it.
    pub body: Option<String>,
    /// Statuses, ranges and classes, such as `200,3xx,401-403`.
    pub expect_status: Option<String>,
    /// `1.1` or `2`.
    pub version: Option<String>,
    /// The URL of a proxy, a [`SecretRef`] to it, or `none`.
    pub proxy: Option<String>,
    pub follows_redirects: Option<bool>,
}

/// The reason why an [`HttpSpec`] cannot be used. No message contains the value of a header.
#[derive(Debug, thiserror::Error)]
pub enum HttpSpecError {
    #[error("only {protocols} probes can have {setting}")]
    WrongProtocol { setting: &'static str, protocols: &'static str },
    #[error("invalid {setting} {text:?}; expected {expected}")]
    InvalidValue { setting: &'static str, text: String, expected: &'static str },
    #[error("a request with a body needs a method, such as POST")]
    BodyWithoutMethod,
    #[error("invalid header; expected NAME: VALUE")]
    InvalidHeader,
    #[error("the value of the header {name} contains a line break or another control character")]
    InvalidHeaderValue { name: HeaderName },
    #[error("Seaworthy sets the header {name} itself")]
    ReservedHeader { name: HeaderName },
    #[error("the header authorization conflicts with the password; remove one of them")]
    TwoAuthorizations,
    #[error(
        "the header authorization would be visible in process lists and logs; pass its value as env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY, as in `Authorization: Bearer env:TOKEN`"
    )]
    LiteralAuthorization,
    #[error("invalid proxy URL; expected http://, https:// or socks5://, followed by HOST:PORT")]
    InvalidProxy,
    #[error(
        "the proxy URL contains a password, which would be visible in process lists and logs; pass the URL as env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY"
    )]
    PasswordInProxyUrl,
    #[error(transparent)]
    InvalidProxyVariable(ConnectError),
    #[error("a Service annotation can set only Accept, Host and headers for credentials, not {name}")]
    HeaderInAnnotation { name: HeaderName },
}

/// Reads a string, a number or a boolean as text.
pub(super) fn scalar(node: &Node<'_>) -> Read<String> {
    match node.value {
        Value::Int(_) | Value::Float(_) | Value::Bool(_) => Ok(node.value.to_string()),
        _ => node.text().map(str::to_owned),
    }
}

/// Splits a header into the text before its reference, such as `Authorization: Bearer `, and the reference.
pub(super) fn split_reference(header: &str) -> Option<(&str, &str)> {
    let header = header.trim_end();
    let value = header.split_once(':')?.1.trim_start();
    let after_word = value.split_once(' ').map_or("", |(_, rest)| rest.trim_start());
    let reference = [value, after_word].into_iter().find(|text| is_reference(text))?;
    Some((header.strip_suffix(reference)?, reference))
}

fn is_reference(text: &str) -> bool {
    ["env:", "file:", "secret:"].iter().any(|prefix| text.starts_with(prefix))
}

/// Returns the content that `text` refers to, or `None` if `text` is not a reference.
fn content(text: &str, resolve: SecretResolver<'_>) -> Result<Option<String>, SpecError> {
    if !is_reference(text) {
        return Ok(None);
    }
    let reference =
        SecretRef::parse(text).ok_or_else(|| SpecError::InvalidSecretRef { text: text.to_owned() })?;
    String::from_utf8(resolve(&reference)?).map(Some).map_err(|_| SpecError::NotUtf8 { reference })
}

impl HttpSpec {
    pub(super) fn read(fields: &mut Fields<'_>) -> Read<Self> {
        let list = |node: &Node<'_>| node.items()?.iter().map(scalar).collect::<Read<Vec<String>>>();
        Ok(Self {
            method: fields.maybe("method", scalar)?,
            headers: fields.or("headers", Vec::new(), |node| match node.value {
                Value::List(_) => list(node),
                _ => node
                    .entries()?
                    .iter()
                    .map(|(name, value)| Ok(format!("{name}: {}", scalar(value)?)))
                    .collect(),
            })?,
            body: fields.maybe("body", scalar)?,
            expect_status: fields.maybe("expectStatus", |node| match node.value {
                Value::List(_) => Ok(list(node)?.join(",")),
                _ => scalar(node),
            })?,
            version: fields.maybe("httpVersion", scalar)?,
            proxy: fields.maybe("proxy", scalar)?,
            follows_redirects: fields.maybe("followRedirects", Node::bool)?,
        })
    }

    /// Writes the fields that [`Self::read`] reads.
    pub(super) fn export(&self, item: &mut Value) {
        let texts = [
            ("method", &self.method),
            ("body", &self.body),
            ("expectStatus", &self.expect_status),
            ("httpVersion", &self.version),
            ("proxy", &self.proxy),
        ];
        for (name, text) in texts.into_iter().filter_map(|(name, text)| Some((name, text.as_deref()?))) {
            item.set(&[name], text);
        }
        if !self.headers.is_empty() {
            item.set(
                &["headers"],
                self.headers.iter().map(|line| Value::from(line.as_str())).collect::<Vec<_>>(),
            );
        }
        if let Some(follows) = self.follows_redirects {
            item.set(&["followRedirects"], follows);
        }
    }

    /// Resolves the references, and stores the settings in the target.
    pub(super) fn apply(&self, target: &mut Target, resolve: SecretResolver<'_>) -> Result<(), SpecError> {
        let headers = self.headers.iter().map(|header| {
            let Some((before, reference)) = split_reference(header) else {
                return Ok((header.clone(), false));
            };
            let secret = content(reference, resolve)?.unwrap_or_default();
            // A server may repeat the token of `Bearer TOKEN` alone.
            redact::register(secret.split_whitespace().next_back().unwrap_or_default());
            redact::register(&secret);
            Ok((format!("{before}{secret}"), true))
        });
        let headers: Vec<(String, bool)> = headers.collect::<Result<_, SpecError>>()?;
        let body = content(self.body.as_deref().unwrap_or_default(), resolve)?;
        body.iter()
            .filter(|body| body.len() <= SECRET_BODY_BYTES_MAX)
            .for_each(|body| redact::register(body));
        target.http.body = body.or(self.body.clone()).unwrap_or_default().into();
        let proxy = content(self.proxy.as_deref().unwrap_or_default(), resolve)?;
        let applied = self
            .check_protocol(target)
            .and_then(|()| {
                headers.iter().try_for_each(|(line, is_secret)| add_header(target, line, *is_secret))
            })
            .and_then(|()| self.set_request(target))
            .and_then(|()| self.set_proxy(target, proxy.as_deref()));
        applied.map_err(|source| SpecError::Http { server: target.to_string(), source })
    }

    fn check_protocol(&self, target: &Target) -> Result<(), HttpSpecError> {
        let has_http_url = target.protocol.is_http();
        let is_grpc = target.protocol.is_grpc();
        let is_plain = has_http_url && target.protocol.prefix.is_empty();
        let misplaced = [
            (self.method.is_some() && !is_plain, "a method", "HTTP"),
            (self.body.is_some() && !is_plain, "a body", "HTTP"),
            (self.expect_status.is_some() && !is_plain, "an expected status", "HTTP"),
            (self.version.is_some() && !has_http_url, "an HTTP version", "HTTP and OpenAPI"),
            (!(self.headers.is_empty() || has_http_url || is_grpc), "headers", "HTTP, gRPC and OpenAPI"),
        ];
        let first = misplaced.into_iter().find(|(is_misplaced, ..)| *is_misplaced);
        first.map_or(Ok(()), |(_, setting, protocols)| {
            Err(HttpSpecError::WrongProtocol { setting, protocols })
        })
    }

    fn set_request(&self, target: &mut Target) -> Result<(), HttpSpecError> {
        let invalid = |setting, text: &str, expected| HttpSpecError::InvalidValue {
            setting,
            text: text.to_owned(),
            expected,
        };
        let http = &mut target.http;
        match &self.method {
            Some(text) => {
                let method =
                    text.to_uppercase().parse().ok().filter(|method: &Method| method != Method::CONNECT);
                http.method =
                    method.ok_or_else(|| invalid("method", text, "a method such as GET, HEAD or POST"))?;
            }
            None if self.body.is_some() => return Err(HttpSpecError::BodyWithoutMethod),
            None => {}
        }
        if json::parse(&http.body).is_ok() {
            http.headers.entry(header::CONTENT_TYPE).or_insert(HeaderValue::from_static("application/json"));
        }
        if let Some(text) = &self.expect_status {
            let error = || invalid("status", text, "statuses, ranges or classes, such as 200,3xx,401-403");
            http.expected_statuses = Some(Statuses::parse(text).ok_or_else(error)?);
        }
        http.version = match self.version.as_deref() {
            None => None,
            Some("1.1") => Some(Version::HTTP_11),
            Some("2" | "2.0") => Some(Version::HTTP_2),
            Some(text) => return Err(invalid("HTTP version", text, "1.1 or 2")),
        };
        http.redirects = match self.follows_redirects {
            Some(false) => Redirects::None,
            _ if target.is_untrusted => Redirects::OwnSite,
            _ => Redirects::All,
        };
        Ok(())
    }

    /// `resolved` is the URL if the setting is a reference.
    fn set_proxy(&self, target: &mut Target, resolved: Option<&str>) -> Result<(), HttpSpecError> {
        let text = resolved.or(self.proxy.as_deref()).map(str::trim).filter(|text| *text != "none");
        let Some(text) = text else { return Ok(()) };
        let proxy = parse_proxy(text).ok_or(HttpSpecError::InvalidProxy)?;
        if resolved.is_none() && proxy.login.is_some() {
            return Err(HttpSpecError::PasswordInProxyUrl);
        }
        target.http.proxy = Some(proxy);
        Ok(())
    }

    /// Reads the proxy variables of the machine that runs the probe.
    pub(super) fn read_proxy_variables(
        &self,
        target: &mut Target,
        resolve: SecretResolver<'_>,
    ) -> Result<(), SpecError> {
        if self.proxy.is_some() || target.is_untrusted {
            return Ok(());
        }
        for name in PROXY_VARIABLES {
            let value = content(&format!("env:{name}"), resolve).ok().flatten();
            if let Some(value) = value.filter(|value| !value.is_empty()) {
                parse_proxy(&value);
                target.http.proxy_variables.push((name, value));
            }
        }
        if (target.protocol.is_http() || target.protocol.is_grpc())
            && let Err(error) = target.proxy()
        {
            let source = HttpSpecError::InvalidProxyVariable(error);
            return Err(SpecError::Http { server: target.to_string(), source });
        }
        Ok(())
    }
}

/// Parses the URL of a proxy, and masks its password from now on.
fn parse_proxy(text: &str) -> Option<host::url::Url> {
    proxy::parse(text)
        .inspect(|proxy| proxy.login.iter().for_each(|(_, password)| redact::register(password)))
}

fn add_header(target: &mut Target, line: &str, is_from_reference: bool) -> Result<(), HttpSpecError> {
    let (name, text) = line.split_once(':').ok_or(HttpSpecError::InvalidHeader)?;
    let name: HeaderName = name.trim().parse().map_err(|_| HttpSpecError::InvalidHeader)?;
    let is_credential = name == header::COOKIE || redact::suggests_secret(name.as_str());
    if [header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::PROXY_AUTHORIZATION].contains(&name) {
        return Err(HttpSpecError::ReservedHeader { name });
    }
    if name == header::AUTHORIZATION && !is_from_reference {
        return Err(HttpSpecError::LiteralAuthorization);
    }
    if name == header::AUTHORIZATION && target.password.is_some() {
        return Err(HttpSpecError::TwoAuthorizations);
    }
    // Other headers can turn a GET into a write (`X-HTTP-Method-Override`), or unlock a cloud's metadata service.
    if target.is_untrusted && !is_credential && ![header::ACCEPT, header::HOST].contains(&name) {
        return Err(HttpSpecError::HeaderInAnnotation { name });
    }
    let Ok(mut value) = HeaderValue::from_bytes(text.trim().as_bytes()) else {
        return Err(HttpSpecError::InvalidHeaderValue { name });
    };
    if is_credential {
        redact::register(text.trim());
    }
    value.set_sensitive(is_credential || is_from_reference);
    target.http.headers.append(name, value);
    Ok(())
}
