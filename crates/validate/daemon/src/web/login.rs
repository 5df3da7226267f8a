//! Authentication. A session cookie contains its expiry time, signed with the token, so it survives a restart
//! and becomes invalid when the token changes.

use super::{ErrorResponse, ProxySignIn, RequestContext, WebResult};
use crate::server::{ServeError, random_token};
use http::header::{AUTHORIZATION, COOKIE, SET_COOKIE};
use http::{HeaderMap, StatusCode};
use object::sha256::{sha256, sha256_hex};
use redact::Secret;
use ring::hmac;
use std::net::IpAddr;

const SESSION_SECONDS: i64 = 12 * 3_600;
const TOKEN_CHARS_MIN: usize = 16;

pub(crate) struct Tokens {
    /// Each token, with whether it is the admin token.
    tokens: Vec<(Secret, bool)>,
    proxy: Option<ProxySignIn>,
    /// Signs the CSRF tokens of a proxy's users. Readers know their token, so it cannot be the key.
    proof_key: Secret,
}

pub(super) struct User {
    /// The name from a proxy's header. Empty for a token.
    pub name: String,
    pub is_admin: bool,
    /// The CSRF token that forms must include. Empty for a bearer token.
    pub proof: String,
}

/// Compares digests, so that timing reveals nothing about the secret.
fn is_same(one: &str, other: &str) -> bool {
    sha256(one.as_bytes()) == sha256(other.as_bytes())
}

fn signed(token: &Secret, text: &str) -> String {
    sha256_hex(
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, token.expose().as_bytes()), text.as_bytes()).as_ref(),
    )
}

impl Tokens {
    pub(crate) fn new(
        reader: Secret,
        admin: Option<Secret>,
        proxy: Option<ProxySignIn>,
    ) -> Result<Self, ServeError> {
        let tokens: Vec<_> = admin.map(|token| (token, true)).into_iter().chain([(reader, false)]).collect();
        if tokens.iter().any(|(token, _)| token.expose().len() < TOKEN_CHARS_MIN) {
            return Err(ServeError::TokenTooShort { chars_min: TOKEN_CHARS_MIN });
        }
        Ok(Self { tokens, proxy, proof_key: Secret::new(&random_token()?) })
    }

    fn find(&self, given: &str) -> Option<&(Secret, bool)> {
        self.tokens.iter().find(|(token, _)| is_same(token.expose(), given.trim()))
    }

    pub(super) fn user(&self, headers: &HeaderMap, peer: IpAddr, now: i64) -> Option<User> {
        self.token_user(headers, now).or_else(|| {
            let proxy = self.proxy.as_ref()?;
            let name = proxy.user(headers, peer)?;
            let is_admin = proxy.admins.iter().any(|admin| admin == name);
            Some(User {
                name: redact::printable(name).into_owned(),
                is_admin,
                proof: signed(&self.proof_key, name),
            })
        })
    }

    fn token_user(&self, headers: &HeaderMap, now: i64) -> Option<User> {
        let texts = |name| headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
        if let Some((_, is_admin)) =
            texts(AUTHORIZATION).find_map(|text| self.find(text.strip_prefix("Bearer ")?))
        {
            return Some(User { name: String::new(), is_admin: *is_admin, proof: String::new() });
        }
        let cookie = texts(COOKIE)
            .flat_map(|text| text.split(';'))
            .find_map(|pair| pair.trim().strip_prefix("seaworthy="))?;
        let (end, signature) = cookie.split_once('.')?;
        let (token, is_admin) =
            self.tokens.iter().find(|(token, _)| is_same(&signed(token, end), signature))?;
        (now < end.parse().ok()?).then(|| User {
            name: String::new(),
            is_admin: *is_admin,
            proof: signed(token, cookie),
        })
    }
}

impl RequestContext<'_> {
    pub(super) fn log_in(&self) -> WebResult {
        let wrong = || ErrorResponse(StatusCode::UNAUTHORIZED, "Invalid token.".to_owned());
        let (token, _) = self.server.tokens.find(&self.field("token")).ok_or_else(wrong)?;
        let end = (self.server.engine.now() + SESSION_SECONDS).to_string();
        let next = self.field("next");
        let is_here = next.starts_with('/')
            && !next.starts_with("//")
            && next.chars().all(|c| c.is_ascii_graphic() && c != '\\');
        self.set_cookie(
            if is_here { &next } else { "/" },
            &format!("{end}.{}", signed(token, &end)),
            SESSION_SECONDS,
        )
    }

    pub(super) fn log_out(&self) -> WebResult {
        self.set_cookie("/", "", 0)
    }

    fn set_cookie(&self, next: &str, value: &str, seconds: i64) -> WebResult {
        let is_secure = self.head.headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
        let secure = if is_secure { "; Secure" } else { "" };
        let mut response = self.redirect(next)?;
        let path = if self.server.prefix.0.is_empty() { "/" } else { &self.server.prefix.0 };
        let cookie =
            format!("seaworthy={value}; Max-Age={seconds}; Path={path}; HttpOnly; SameSite=Lax{secure}");
        response.headers_mut().insert(SET_COOKIE, cookie.parse()?);
        Ok(response)
    }

    /// Appends the user's name to the description of an action, if a proxy has named the user.
    pub(super) fn by_user(&self, action: &str) -> String {
        let user = self.user.as_ref().filter(|user| !user.name.is_empty());
        user.map_or_else(|| action.to_owned(), |user| format!("{action} by {}", user.name))
    }

    pub(super) fn require_admin(&self) -> Result<(), ErrorResponse> {
        let reason = match self.user.as_ref().filter(|user| user.is_admin) {
            None if self.user.as_ref().is_some_and(|user| !user.name.is_empty()) => {
                "Your access is read-only. Only users who are named in --proxy-admin can start or stop runs."
            }
            None => {
                "This token is read-only. To start or stop runs, log in with the token from --admin-token."
            }
            Some(user) if !is_same(&user.proof, &self.field("proof")) => {
                "The form has expired. Reload the page and try again."
            }
            Some(_) => return Ok(()),
        };
        Err(ErrorResponse(StatusCode::FORBIDDEN, reason.to_owned()))
    }
}
