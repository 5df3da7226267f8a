//! ServiceAccount tokens: issued on request, and valid until they expire or a bound object is deleted.
//!
//! Upstream: `pkg/registry/core/serviceaccount/storage/token.go` and `pkg/serviceaccount`.

use super::jwt;
use crate::call::Call;
use crate::driver::{Driver, ReadAt};
use crate::field_error::{FieldError, FieldPath};
use crate::response::Response;
use crate::server::Server;
use crate::status::StatusError;
use api::User;
use object::{GroupKind, GroupResource, ObjectExt, Text, Value, value};
use std::time::Duration;

/// The issuer and default audience of tokens.
pub(super) const ISSUER: &str = "https://kubernetes.default.svc";

const SECONDS_DEFAULT: i64 = 3_600;
const SECONDS_MIN: i64 = 600;
const SECONDS_MAX: i64 = 1 << 32;

/// The lifetime that kubelets request. Such tokens are extended to one year.
const SECONDS_OF_KUBELETS: i64 = 3_607;
const SECONDS_EXTENDED: i64 = 365 * 24 * 3_600;

impl<D: Driver> Call<'_, D> {
    /// Handles a TokenRequest.
    pub async fn issue_token(&self) -> Result<Response, StatusError> {
        let token_request = self.body()?;
        let name = &*self.request.name;
        let metadata = &token_request["metadata"];
        let invalid = |name: &str, errors: &[FieldError]| {
            Err(StatusError::invalid(&GroupKind::new("authentication.k8s.io", "TokenRequest"), name, errors))
        };

        for (field, wanted) in [("name", name), ("namespace", &*self.request.namespace)] {
            if !metadata[field].is_empty() && metadata[field] != wanted {
                let path = FieldPath::new("metadata").child(field);
                let detail = format!("must match the service account {field} if specified");
                return invalid(name, &[FieldError::invalid(&path, &metadata[field], &detail)]);
            }
        }

        let account = self.read_present(ReadAt::Latest).await?;
        if !metadata["uid"].is_empty() && metadata["uid"] != account.uid() {
            let message = format!(
                "the UID in the token request ({}) does not match the UID of the service account ({})",
                metadata["uid"].str(),
                account.uid()
            );
            let resource = GroupResource::new("authentication.k8s.io", "TokenRequest");
            return Err(StatusError::conflict(&resource, name, &message));
        }

        let spec = &token_request["spec"];
        let seconds = spec["expirationSeconds"].as_i64().unwrap_or(SECONDS_DEFAULT);
        let audiences =
            if spec["audiences"].is_empty() { value!([ISSUER]) } else { spec["audiences"].clone() };
        let path = FieldPath::new("spec").child("expirationSeconds");
        if seconds < SECONDS_MIN {
            let detail = "may not specify a duration less than 10 minutes";
            return invalid("", &[FieldError::invalid(&path, &Value::from(seconds), detail)]);
        }
        if seconds > SECONDS_MAX {
            let detail = "may not specify a duration larger than 2^32 seconds";
            return invalid("", &[FieldError::invalid(&path, &Value::from(seconds), detail)]);
        }

        let mut bound = value!({
            "namespace": account.namespace(), "serviceaccount": {"name": account.name(), "uid": account.uid()},
        });
        let reference = &spec["boundObjectRef"];
        if !reference.is_null() {
            self.bind_token(reference, &mut bound).await?;
        }

        let now = self.driver.now();
        // The token stays valid for a year, but the response reports the requested expiration.
        let extended =
            seconds == SECONDS_OF_KUBELETS && !bound["pod"].is_null() && audiences == value!([ISSUER]);
        if extended {
            bound.set(&["warnafter"], now.unix_seconds() + seconds);
        }
        let lifetime = if extended { SECONDS_EXTENDED } else { seconds };
        let claims = value!({
            "aud": &audiences, "exp": now.unix_seconds() + lifetime, "iat": now.unix_seconds(), "iss": ISSUER,
            "jti": self.driver.uid(), "kubernetes.io": bound, "nbf": now.unix_seconds(),
            "sub": format!("system:serviceaccount:{}:{}", account.namespace(), account.name()),
        });

        let mut response = value!({
            "kind": "TokenRequest", "apiVersion": "authentication.k8s.io/v1",
            "metadata": {
                "name": account.name(), "namespace": account.namespace(), "uid": account.uid(),
                "creationTimestamp": now,
            },
            "spec": {"audiences": audiences, "expirationSeconds": seconds, "boundObjectRef": null},
            "status": {
                "token": jwt::sign(self.server.options().token_key.as_bytes(), &claims),
                "expirationTimestamp": now + Duration::from_secs(seconds.unsigned_abs()),
            },
        });
        if !reference.is_null() {
            response.set(&["spec", "boundObjectRef"], reference);
        }
        Ok(Response::object(201, response))
    }

    /// Binds a token to the lifetime of a Pod, Node or Secret.
    async fn bind_token(&self, reference: &Value, claims: &mut Value) -> Result<(), StatusError> {
        let version = reference["apiVersion"].str();
        let kind = reference["kind"].str();
        let (plural, namespace) = match (version, kind) {
            ("v1", "Pod") => ("pods", &*self.request.namespace),
            ("v1", "Secret") => ("secrets", &*self.request.namespace),
            ("v1", "Node") => ("nodes", ""),
            _ => {
                let (group, version) = schema::split_api_version(version);
                let message = format!("cannot bind token to object of type {group}/{version}, Kind={kind}");
                return Err(StatusError::bad_request(message));
            }
        };

        let resource = GroupResource::new("", plural);
        let name = reference["name"].str();
        let found = self.read_other(&resource, namespace, name, ReadAt::Latest).await?;
        let found = found.ok_or_else(|| StatusError::not_found(&resource, name))?;

        let account = &*self.request.name;
        if kind == "Pod" && found["spec"]["serviceAccountName"] != account {
            return Err(StatusError::bad_request(format!(
                "cannot bind token for serviceaccount {account:?} to pod running with different serviceaccount name."
            )));
        }
        let expected_uid = &reference["uid"];
        if !expected_uid.is_empty() && *expected_uid != found.uid() {
            let reason = format!(
                "the UID in the bound object reference ({}) does not match the UID in record. The object might have been \
                 deleted and then recreated",
                expected_uid.str()
            );
            return Err(StatusError::conflict(&GroupResource::new("", kind), name, &reason));
        }

        claims.set(&[&kind.to_lowercase()], value!({"name": name, "uid": found.uid()}));
        let node = found.node_name();
        if kind == "Pod" && !node.is_empty() {
            let nodes = GroupResource::new("", "nodes");
            let found = self.read_other(&nodes, "", node, ReadAt::Any).await?.unwrap_or_default();
            claims.set(&["node", "name"], node);
            claims.set(&["node"], claims["node"].clone());
            claims.slot(&["node"]).set_or_omit(&["uid"], found.uid());
        }

        Ok(())
    }
}

/// The result of authenticating a token.
pub(super) struct AuthenticatedToken {
    pub user: User,
    /// The token's audiences that are among the requested ones.
    pub audiences: Vec<Text>,
}

/// Why a bearer token was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TokenError {
    #[error("invalid bearer token")]
    Unknown,
    #[error("service account token has expired")]
    Expired,
    #[error("token audiences {} is invalid for the target audiences {}", go_list(.token), go_list(.target))]
    WrongAudience { token: Vec<Text>, target: Vec<Text> },
    #[error("service account token has been invalidated: {kind} {name:?} is gone")]
    BoundObjectGone { kind: &'static str, name: String },
}

fn go_list(audiences: &[Text]) -> String {
    super::rules::go_list(audiences.iter().map(|text| &**text))
}

impl Server {
    /// Authenticates a ServiceAccount token. Returns `None` if this server did not sign it.
    pub(super) async fn service_account_of(
        &self,
        driver: &impl Driver,
        token: &str,
        audiences: &[Text],
    ) -> Result<Option<AuthenticatedToken>, TokenError> {
        let Some(claims) = jwt::verified(self.options().token_key.as_bytes(), token) else { return Ok(None) };
        if claims["exp"].int() < driver.now().unix_seconds() {
            return Err(TokenError::Expired);
        }

        let token_audiences: Vec<Text> =
            claims["aud"].items().iter().filter_map(Value::as_text).cloned().collect();
        let default = [Text::from(ISSUER)];
        let requested = if audiences.is_empty() { &default } else { audiences };
        let matching: Vec<Text> =
            requested.iter().filter(|one| token_audiences.contains(one)).cloned().collect();
        if matching.is_empty() {
            return Err(TokenError::WrongAudience { token: token_audiences, target: requested.to_vec() });
        }

        let bound = &claims["kubernetes.io"];
        let namespace = bound["namespace"].str();
        let account = &bound["serviceaccount"];

        let mut extra = std::collections::BTreeMap::new();
        let mut add_extra = |key: &str, text: &str| {
            extra.insert(Text::from(format!("authentication.kubernetes.io/{key}")), vec![Text::from(text)]);
        };
        add_extra("credential-id", &format!("JTI={}", claims["jti"].str()));
        // Deleting or recreating an object invalidates the tokens that are bound to it.
        for (field, plural, place) in [
            ("serviceaccount", "serviceaccounts", namespace),
            ("pod", "pods", namespace),
            ("secret", "secrets", namespace),
        ] {
            let reference = &bound[field];
            if reference.is_null() {
                continue;
            }
            let resource = GroupResource::new("", plural);
            let name = reference["name"].str();
            let found = driver.get(&resource, place, name, ReadAt::Latest).await.ok().flatten();
            if found.is_none_or(|found| found.uid() != reference["uid"].str()) {
                return Err(TokenError::BoundObjectGone { kind: field, name: name.to_owned() });
            }
        }

        for field in ["pod", "node"] {
            if !bound[field].is_null() {
                add_extra(&format!("{field}-name"), bound[field]["name"].str());
                add_extra(&format!("{field}-uid"), bound[field]["uid"].str());
            }
        }

        let groups = ["system:serviceaccounts", &format!("system:serviceaccounts:{namespace}")];
        let mut user = User::new(claims["sub"].str(), &groups);
        user.uid = account["uid"].as_text().cloned().unwrap_or_default();
        user.extra = extra;
        Ok(Some(AuthenticatedToken { user, audiences: matching }))
    }
}
