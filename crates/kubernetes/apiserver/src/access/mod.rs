//! Authentication and authorization.
//!
//! Upstream: the filters `WithAuthentication`, `WithImpersonation` and `WithAuthorization` of
//! `k8s.io/apiserver`. In-process requests from simulated components are trusted and bypass them.

mod attributes;
mod impersonate;
mod jwt;
mod rbac;
mod reviews;
mod rules;
mod tokens;

use self::tokens::{AuthenticatedToken, TokenError};
use crate::driver::Driver;
use crate::http_request::HttpRequest;
use crate::server::Server;
use crate::status::StatusError;
use api::User;
use object::Text;

pub(crate) use attributes::{Attributes, ResourceAttributes};
pub(crate) use rbac::Roles;
pub(crate) use reviews::user_info;

impl Server {
    /// Authenticates a request.
    ///
    /// # Errors
    /// Status 401 if its credentials are invalid.
    pub(crate) async fn authenticate(
        &self,
        driver: &impl Driver,
        request: &HttpRequest,
    ) -> Result<User, StatusError> {
        if let Some(user) = &request.certificate_user {
            return Ok(user.clone().authenticated());
        }
        let Some(token) = request.header("authorization").and_then(bearer_token) else {
            return Ok(User::anonymous());
        };
        let known = self.user_of_token(driver, token, &[]).await;
        known.map(|known| known.user).map_err(|_| StatusError::new(401, "Unauthorized", "Unauthorized"))
    }

    /// Authenticates a bearer token.
    async fn user_of_token(
        &self,
        driver: &impl Driver,
        token: &str,
        audiences: &[Text],
    ) -> Result<AuthenticatedToken, TokenError> {
        if let Some(user) = self.options().tokens.user(token) {
            // A static token has no audiences and is valid for this server.
            let own = Text::from(tokens::ISSUER);
            return if audiences.is_empty() || audiences.contains(&own) {
                Ok(AuthenticatedToken { user: user.authenticated(), audiences: vec![own] })
            } else {
                Err(TokenError::Unknown)
            };
        }
        let known = self.service_account_of(driver, token, audiences).await?;
        let known = known.ok_or(TokenError::Unknown)?;
        Ok(AuthenticatedToken { user: known.user.authenticated(), ..known })
    }

    /// Authorizes a request.
    ///
    /// # Errors
    /// Status 403 if it is not allowed.
    pub(crate) async fn authorize(
        &self,
        driver: &impl Driver,
        attributes: &Attributes<'_>,
    ) -> Result<(), StatusError> {
        let (allowed, reason) = self.decide(driver, attributes).await;
        if allowed { Ok(()) } else { Err(attributes.refusal(&reason)) }
    }
}

/// Extracts a bearer token from an `Authorization` header. Other schemes are ignored.
fn bearer_token(header: &str) -> Option<&str> {
    let mut parts = header.trim().split(' ');
    let is_bearer = parts.next()?.eq_ignore_ascii_case("bearer");
    parts.next().filter(|token| is_bearer && !token.is_empty())
}

#[cfg(test)]
mod tests {
    use super::bearer_token;

    #[test]
    fn only_bearer_tokens_are_read() {
        assert_eq!(bearer_token("Bearer a"), Some("a"));
        assert_eq!(bearer_token("bearer a b"), Some("a"));
        assert_eq!(bearer_token("Basic YTpi"), None);
        assert_eq!(bearer_token("Bearer"), None);
        assert_eq!(bearer_token("Bearer  a"), None, "a real server takes the empty text for the token");
    }
}
