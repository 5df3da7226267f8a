//! Impersonation through the `Impersonate-*` headers.
//!
//! Upstream: `pkg/endpoints/filters/impersonation` of `k8s.io/apiserver`. Since 1.36 there are separate verbs
//! per type of user and per impersonated action (KEP-5284). The legacy verb `impersonate` covers all of them.

use super::{Attributes, ResourceAttributes};
use crate::driver::Driver;
use crate::http_request::{HttpRequest, percent_decode};
use crate::server::Server;
use crate::status::StatusError;
use api::User;
use object::Text;
use schema::KubernetesVersion;

const AUTHENTICATION: &str = "authentication.k8s.io";
const EXTRA: &str = "impersonate-extra-";

impl Server {
    /// Returns the effective user of a request, which is the sender unless it impersonates another.
    ///
    /// # Errors
    /// Status 403 if the sender may not impersonate that user, and 400 if the headers name no user.
    pub(crate) async fn impersonate(
        &self,
        driver: &impl Driver,
        sender: User,
        request: &HttpRequest,
    ) -> Result<User, StatusError> {
        let wanted = wanted(request);
        if wanted == User::default() {
            return Ok(sender);
        }
        if wanted.name.is_empty() {
            return Err(StatusError::bad_request(format!(
                "requested {} without impersonating a user name",
                shown(&wanted)
            )));
        }
        let mut first = None;
        if self.version() >= KubernetesVersion::V1_36 && !sender.is_master() {
            let mode = mode_for(&wanted);
            match self.check_mode(driver, &sender, &wanted, request, mode).await {
                Ok(()) => return Ok(complete(wanted)),
                Err(refusal) => first = Some(refusal),
            }
        }
        match self.check_parts(driver, &sender, &wanted, "impersonate", "").await {
            Ok(()) => Ok(complete(wanted)),
            Err(refusal) => Err(first.unwrap_or(refusal)),
        }
    }

    /// Checks the constrained impersonation verbs for both the action and the identity.
    async fn check_mode(
        &self,
        driver: &impl Driver,
        sender: &User,
        wanted: &User,
        request: &HttpRequest,
        mode: &str,
    ) -> Result<(), StatusError> {
        let mut attributes = Attributes::parse(sender, &request.method, &request.target);
        attributes.verb = format!("impersonate-on:{mode}:{}", attributes.verb);
        self.authorize(driver, &attributes).await?;
        self.check_parts(driver, sender, wanted, &format!("impersonate:{mode}"), AUTHENTICATION).await
    }

    async fn check_parts(
        &self,
        driver: &impl Driver,
        sender: &User,
        wanted: &User,
        verb: &str,
        group: &str,
    ) -> Result<(), StatusError> {
        let part = |group: &str, namespace: &str, resource: &str, subresource: &str, name: &str| Attributes {
            user: sender,
            verb: verb.to_owned(),
            path: String::new(),
            resource: Some(ResourceAttributes {
                group: group.to_owned(),
                version: "v1".to_owned(),
                namespace: namespace.to_owned(),
                resource: resource.to_owned(),
                subresource: subresource.to_owned(),
                name: name.to_owned(),
            }),
        };

        let mut parts = Vec::new();
        // Only constrained impersonation, which passes its API group, treats nodes differently from users.
        let node = wanted.name.strip_prefix("system:node:").filter(|_| !group.is_empty());
        parts.push(match (wanted.service_account(), node) {
            (Some((namespace, name)), _) => part(group, namespace, "serviceaccounts", "", name),
            (None, Some(name)) => part(group, "", "nodes", "", name),
            (None, None) => part(group, "", "users", "", &wanted.name),
        });
        if !wanted.uid.is_empty() {
            parts.push(part(AUTHENTICATION, "", "uids", "", &wanted.uid));
        }
        parts.extend(wanted.groups.iter().map(|name| part(group, "", "groups", "", name)));
        for (key, texts) in &wanted.extra {
            parts.extend(texts.iter().map(|text| part(AUTHENTICATION, "", "userextras", key, text)));
        }

        for part in &parts {
            self.authorize(driver, part).await?;
        }
        Ok(())
    }
}

/// Parses the user from the headers.
fn wanted(request: &HttpRequest) -> User {
    let text = |name: &str| Text::from(request.header(name).unwrap_or(""));
    let mut wanted = User { name: text("impersonate-user"), uid: text("impersonate-uid"), ..User::default() };
    for (name, value) in &request.headers {
        if &**name == "impersonate-group" {
            wanted.groups.push(value.clone());
        } else if let Some(key) = name.strip_prefix(EXTRA) {
            let key = percent_decode(key, false);
            wanted.extra.entry(key.as_str().into()).or_default().push(value.clone());
        }
    }
    wanted
}

/// Returns the part of the constrained verbs that names the type of user.
fn mode_for(wanted: &User) -> &'static str {
    if wanted.service_account().is_some() {
        "serviceaccount"
    } else if wanted.name.starts_with("system:node:") {
        "arbitrary-node"
    } else {
        "user-info"
    }
}

/// Adds the groups implied by the user name.
fn complete(mut user: User) -> User {
    if user.groups.is_empty()
        && let Some((namespace, _)) = user.service_account()
    {
        let own = format!("system:serviceaccounts:{namespace}");
        user.groups = vec!["system:serviceaccounts".into(), own.into()];
    }
    let unauthenticated = "system:unauthenticated";
    if &*user.name == "system:anonymous" {
        if !user.is_in(unauthenticated) {
            user.groups.push(unauthenticated.into());
        }
        user
    } else if user.is_in(unauthenticated) {
        user
    } else {
        user.authenticated()
    }
}

/// Formats a user like Go prints its struct.
fn shown(user: &User) -> String {
    let list = |texts: &[Text]| {
        let texts: Vec<String> = texts.iter().map(|text| format!("{text:?}")).collect();
        format!("[]string{{{}}}", texts.join(", "))
    };
    let groups = if user.groups.is_empty() { "[]string(nil)".to_owned() } else { list(&user.groups) };
    let extra: Vec<String> =
        user.extra.iter().map(|(key, texts)| format!("{key:?}:{}", list(texts))).collect();
    let extra = if extra.is_empty() { "(nil)".to_owned() } else { format!("{{{}}}", extra.join(", ")) };
    format!(
        "&user.DefaultInfo{{Name:{:?}, UID:{:?}, Groups:{groups}, Extra:map[string][]string{extra}}}",
        &*user.name, &*user.uid
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(headers: &[(&str, &str)]) -> HttpRequest {
        let headers = headers.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        HttpRequest { headers, ..HttpRequest::default() }
    }

    #[test]
    fn headers_name_a_user() {
        let found = wanted(&request(&[
            ("impersonate-user", "system:serviceaccount:shop:cart"),
            ("impersonate-extra-x%2fy", "1"),
        ]));
        assert_eq!(found.extra.get("x/y"), Some(&vec!["1".into()]));
        let groups = ["system:serviceaccounts", "system:serviceaccounts:shop", "system:authenticated"];
        assert_eq!(complete(found).groups, groups.map(Text::from));
        let found = wanted(&request(&[("impersonate-group", "a"), ("impersonate-group", "b")]));
        assert_eq!(
            shown(&found),
            "&user.DefaultInfo{Name:\"\", UID:\"\", Groups:[]string{\"a\", \"b\"}, Extra:map[string][]string(nil)}"
        );
    }
}
