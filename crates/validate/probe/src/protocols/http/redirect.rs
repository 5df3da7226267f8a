//! Sends the request of an HTTP probe, and follows its redirects.

use super::cookies::CookieJar;
use super::{HttpClient, HttpError, HttpResponse, path};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::ProbeResult;
use crate::target::HostPort;
use crate::target::http::Redirects;
use bytes::Bytes;
use http::header::{COOKIE, HeaderValue, LOCATION};
use http::{HeaderMap, Method};
use std::sync::Arc;
use url::{Position, Url};

/// The limit of Go's client, and so of blackbox_exporter.
pub(super) const REDIRECTS_MAX: usize = 10;

/// A shorter cookie is a flag rather than a session, and masking it would hide ordinary words.
const SESSION_BYTES_MIN: usize = 12;

/// The connections of a probe, and where its last request went.
pub(super) struct Route {
    own: HttpClient,
    /// The client for the last other origin. It has no credentials and none of the user's headers.
    other: Option<HttpClient>,
    /// Whether a redirect left the URL's origin. A later redirect back gets no credentials either.
    has_left: bool,
    location: Option<Url>,
    cookies: CookieJar,
    /// What the redirects and their connections revealed.
    pub notes: ProbeResult,
}

impl Route {
    pub(super) fn new(own: HttpClient) -> Self {
        Self {
            own,
            other: None,
            has_left: false,
            location: None,
            cookies: CookieJar::default(),
            notes: ProbeResult::default(),
        }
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
        self.cookies = CookieJar::default();
        self.notes = ProbeResult::default();

        let target = self.own.target.clone();
        let mut method = target.http.method.clone();
        let mut body = target.http.body.clone();
        let mut path = path(&target);

        for redirects in 0..=REDIRECTS_MAX {
            let headers = self.with_cookies(headers);
            let response = self.client().exchange(&method, &path, &headers, &body, redirects > 0).await?;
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
            self.cookies.store(&from, &response.headers, host::clock::now());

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

    /// Adds the cookies that earlier redirects have set for the current location.
    fn with_cookies(&self, headers: &HeaderMap) -> HeaderMap {
        let mut headers = headers.clone();
        let stored = self.location.as_ref().map(|url| self.cookies.pairs_for(url)).unwrap_or_default();
        if stored.is_empty() {
            return headers;
        }

        // This header replaces the user's, so it repeats those of the user's cookies that the server has not set again.
        let of_user = self.own.target.http.headers.get_all(COOKIE).iter().filter(|_| !self.has_left);
        let of_user =
            of_user.filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(';')).map(str::trim);
        let is_kept = |pair: &&str| !stored.iter().any(|new| new.split('=').next() == pair.split('=').next());
        let pairs: Vec<&str> = of_user.filter(is_kept).chain(stored.iter().map(String::as_str)).collect();

        if let Ok(mut value) = HeaderValue::from_str(&pairs.join("; ")) {
            value.set_sensitive(true);
            headers.insert(COOKIE, value);
        }
        headers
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
        // The session that a login started is as secret as the password, and an error page may repeat it.
        if self.own.target.has_http_credentials() {
            self.cookies.values().filter(|value| value.len() >= SESSION_BYTES_MIN).for_each(redact::register);
        }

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
