//! Sends the request of an HTTP probe, and follows its redirects.

use super::{HttpClient, HttpError, HttpResponse, path};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::ProbeResult;
use crate::target::HostPort;
use crate::target::http::Redirects;
use bytes::Bytes;
use http::header::LOCATION;
use http::{HeaderMap, Method};
use std::sync::Arc;
use url::{Position, Url};

/// The limit of Go's client, and so of blackbox_exporter.
pub(super) const REDIRECTS_MAX: usize = 10;

/// The connections of a probe, and where its last request went.
pub(super) struct Route {
    own: HttpClient,
    /// The client for the last other origin. It has no credentials and none of the user's headers.
    other: Option<HttpClient>,
    /// Whether a redirect left the URL's origin. A later redirect back gets no credentials either.
    has_left: bool,
    location: Option<Url>,
    /// What the redirects and their connections revealed.
    pub notes: ProbeResult,
}

impl Route {
    pub(super) fn new(own: HttpClient) -> Self {
        Self { own, other: None, has_left: false, location: None, notes: ProbeResult::default() }
    }

    /// Returns the client for the current location.
    pub(super) fn client(&mut self) -> &mut HttpClient {
        self.other.as_mut().filter(|_| self.has_left).unwrap_or(&mut self.own)
    }

    /// Returns the first response that is not a redirect, whose status `is_final`, or that the probe may not follow.
    pub(super) async fn follow(
        &mut self,
        headers: &HeaderMap,
        is_final: impl Fn(u16) -> bool,
    ) -> Result<HttpResponse, ProbeError> {
        self.has_left = false;
        self.location = None;
        self.notes = ProbeResult::default();

        let target = self.own.target.clone();
        let mut method = target.http.method.clone();
        let mut body = target.http.body.clone();
        let mut path = path(&target);

        for _ in 0..=REDIRECTS_MAX {
            let response = self.client().exchange(&method, &path, headers, &body).await?;
            let location = response
                .headers
                .get(LOCATION)
                .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
            let Some(location) = location.filter(|_| matches!(response.status, 301..=303 | 307 | 308)) else {
                return Ok(response);
            };
            if target.http.redirects == Redirects::None || is_final(response.status) {
                self.notes.add_fact(format!("redirect to {} not followed", without_query(&location)));
                return Ok(response);
            }

            let from = Url::parse(&format!("{}{path}", self.client().origin()))
                .map_err(|_| HttpError::InvalidHost)?;
            let to = from.join(&location).ok().filter(|to| matches!(to.scheme(), "http" | "https"));
            let to = to.ok_or(HttpError::InvalidRedirect)?;

            // Only 307 and 308 preserve the method and the body.
            if response.status <= 303 && method != Method::HEAD {
                (method, body) = (Method::GET, Bytes::new());
            }

            if to.origin() != from.origin() {
                let host = to.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
                let address = HostPort { host, port: to.port_or_known_default().unwrap_or_default() };
                if let Some(reason) = self.reason_to_stay(to.scheme(), &address) {
                    self.notes.add_fact(format!("redirect to {} not followed ({reason})", shown(&to)));
                    return Ok(response);
                }
                if !method.is_safe() || !body.is_empty() {
                    return Err(HttpError::RedirectedWrite { location: shown(&to) }.into());
                }
                (self.has_left, self.location) = (true, Some(to.clone()));
                self.connect(to.scheme(), address).await?;
            }

            path = to[Position::BeforePath..Position::AfterQuery].to_owned();
            self.location = Some(to);
        }

        Err(HttpError::TooManyRedirects.into())
    }

    /// Returns why the probe does not follow a redirect to another origin.
    fn reason_to_stay(&self, scheme: &str, address: &HostPort) -> Option<&'static str> {
        let target = &self.own.target;
        let own = target.first_host();
        let is_same_host = address.host.eq_ignore_ascii_case(&own.host);
        if target.http.redirects != Redirects::All
            && !(is_same_host && scheme == "https" && address.port == 443)
        {
            return Some("it leads to another site");
        }
        let is_port_replaced = target.dial_address(own).port != own.port;
        (is_same_host && is_port_replaced && address.port != own.port)
            .then_some("--connect-to names only one port")
    }

    async fn connect(&mut self, scheme: &str, address: HostPort) -> Result<(), ProbeError> {
        let target = self.own.target.without_credentials_at(scheme, address);
        let is_there = |client: &HttpClient| {
            client.target.scheme.name == target.scheme.name && client.target.hosts == target.hosts
        };
        if !self.other.as_ref().is_some_and(is_there) {
            let mut context = ProbeContext::for_known_server(&Arc::new(target), self.own.timeout);
            self.other = Some(HttpClient::open(&mut context, false).await?);
            self.notes.findings.append(&mut context.result.findings);
        }
        Ok(())
    }

    /// Adds the place to an error that occurred after a redirect.
    pub(super) fn locate(&self, error: ProbeError) -> ProbeError {
        let Some(location) = &self.location else { return error };
        let is_withheld = self.has_left && self.own.target.has_http_credentials();
        let note = if is_withheld { " (another origin, which gets no credentials)" } else { "" };
        let place = format!("after a redirect to {}{note}", shown(location));
        HttpError::Elsewhere { place, source: Box::new(error) }.into()
    }

    pub(super) fn report(&mut self, result: &mut ProbeResult) {
        result
            .facts
            .extend(self.location.iter().map(|location| format!("redirected to {}", shown(location))));
        result.facts.append(&mut self.notes.facts);
        result.unknown.append(&mut self.notes.unknown);
        result.findings.append(&mut self.notes.findings);
    }
}

/// Returns a URL without its login, query and fragment, which may contain secrets.
fn shown(url: &Url) -> String {
    format!("{}{}", url.origin().ascii_serialization(), url.path())
}

pub(super) fn without_query(location: &str) -> &str {
    location.split(['?', '#']).next().unwrap_or_default()
}
