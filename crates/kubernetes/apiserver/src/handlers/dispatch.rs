//! Resolves the resource of a request and passes the request to the handler of its verb.

use super::metrics;
use super::update::UpdateScope;
use crate::call::Call;
use crate::custom::CustomResource;
use crate::driver::Driver;
use crate::options;
use crate::response::Response;
use crate::server::{BuiltIn, Server};
use crate::status::StatusError;
use api::{Request, Verb};
use object::ObjectExt;
use schema::Resource;
use std::sync::Arc;

/// The resource that a request refers to.
#[derive(Clone, Debug)]
pub(crate) enum ResolvedResource {
    BuiltIn(&'static BuiltIn),
    Custom(Arc<CustomResource>),
    Unknown,
}

impl Server {
    /// Handles a request.
    ///
    /// Client errors, conflicts and server errors are all returned as responses.
    pub async fn handle(&self, driver: &impl Driver, request: Request) -> Response {
        self.respond(driver, &request).await
    }

    /// Like [`Self::handle`], for a caller that keeps the request.
    pub async fn respond(&self, driver: &impl Driver, request: &Request) -> Response {
        let subject = self.subject(driver, request).await;
        self.handle_resolved(driver, request, subject).await
    }

    /// Resolves the resource of a request.
    pub(crate) async fn subject(&self, driver: &impl Driver, request: &Request) -> ResolvedResource {
        let group = &*request.group;
        let version = &*request.version;
        let plural = &*request.resource;
        match self.built_in(group, version, plural) {
            Some(resource) => ResolvedResource::BuiltIn(resource),
            None => match Box::pin(self.custom_resource(driver, group, version, plural)).await {
                Some(custom) => ResolvedResource::Custom(custom),
                None => ResolvedResource::Unknown,
            },
        }
    }

    /// Handles a request whose resource is already resolved.
    pub(crate) async fn handle_resolved(
        &self,
        driver: &impl Driver,
        request: &Request,
        subject: ResolvedResource,
    ) -> Response {
        let call = match &subject {
            ResolvedResource::BuiltIn(built_in)
                if &*built_in.resource.plural == "bindings" && request.verb == Verb::Create =>
            {
                let name = request.body.as_ref().map_or("", ObjectExt::name).into();
                let resource = "pods".into();
                let subresource = "binding".into();
                // The legacy `bindings` resource has the pod's name only in the body (`LegacyBindingREST`).
                let request = Request { resource, name, subresource, ..request.clone() };
                return Box::pin(self.handle(driver, request)).await;
            }
            ResolvedResource::BuiltIn(built_in) => Call::built_in(self, driver, request, built_in),
            ResolvedResource::Custom(custom) => Call::custom(self, driver, request, custom),
            ResolvedResource::Unknown if &*request.group == metrics::GROUP => {
                let measured = Box::pin(metrics::answer(driver, request)).await;
                return measured
                    .map_or_else(|| self.unknown(request), |answer| answer.unwrap_or_else(Response::from));
            }
            ResolvedResource::Unknown => return self.unknown(request),
        };
        self.answer(&call).await
    }

    async fn answer<D: Driver>(&self, call: &Call<'_, D>) -> Response {
        call.traits.deprecation.into_iter().for_each(|text| call.warn(text.to_owned()));
        if let Some(text) = call.custom.and_then(|custom| custom.deprecation.clone()) {
            call.warn(text);
        }
        let mut response = self.dispatch(call).await.unwrap_or_else(Response::from);
        let warnings = call.take_warnings();
        if !warnings.is_empty() {
            response.warnings.splice(0..0, warnings);
        }
        response
    }

    /// Calls the handler of the request. Each one but `get` is boxed, so that a request does not pay for the size of
    /// the others.
    async fn dispatch<D: Driver>(&self, call: &Call<'_, D>) -> Result<Response, StatusError> {
        let request = call.request;
        let resource = call.resource;
        self.check_route(request, resource).map_err(|refusal| match call.custom {
            Some(_)
                if resource.subresource(&request.subresource).is_none()
                    && !request.subresource.is_empty() =>
            {
                call.not_found()
            }
            _ => refusal,
        })?;
        if matches!(&*resource.group, "authentication.k8s.io" | "authorization.k8s.io") {
            options::validate(request)?;
            return Box::pin(call.review()).await;
        }
        if &*resource.plural == "componentstatuses" {
            return Box::pin(call.component_statuses()).await;
        }
        if !request.subresource.is_empty() {
            options::validate(request)?;
            return call.subresource().await;
        }
        if request.verb == Verb::Patch && request.patch_type.is_none() {
            return Err(StatusError::unsupported_patch_type());
        }
        options::validate(request)?;
        match request.verb {
            Verb::Get => call.get().await,
            Verb::List => Box::pin(call.list()).await,
            Verb::Watch => call.watch(),
            Verb::Create => Box::pin(call.create()).await,
            Verb::Update => Box::pin(call.update(UpdateScope::Main)).await,
            Verb::Patch => Box::pin(call.patch(UpdateScope::Main)).await,
            Verb::Delete => Box::pin(call.delete()).await,
            Verb::DeleteCollection => Box::pin(call.delete_collection()).await,
        }
    }

    /// Responds to a request for a resource that is not served.
    fn unknown(&self, request: &Request) -> Response {
        // Any path below a known group is treated as a resource, whatever the version.
        let group_is_known = request.group.is_empty()
            || self
                .schema()
                .group_versions()
                .any(|(group, version, _)| group == &*request.group && self.serves(group, version));
        if group_is_known {
            StatusError::no_such_resource().into()
        } else {
            Response::text(404, "404 page not found\n")
        }
    }

    /// Checks that the resource supports the verb and that its scope matches the path.
    fn check_route(&self, request: &Request, resource: &Resource) -> Result<(), StatusError> {
        let verbs = if request.subresource.is_empty() {
            resource.verbs
        } else {
            resource.subresource(&request.subresource).ok_or_else(StatusError::no_such_resource)?.verbs
        };
        let in_namespace = !request.namespace.is_empty();
        if in_namespace && !resource.namespaced {
            return Err(StatusError::no_such_resource());
        }
        if !in_namespace && resource.namespaced && !matches!(request.verb, Verb::List | Verb::Watch) {
            // Outside a namespace, a namespaced resource supports only list and watch.
            let named = !request.name.is_empty();
            return Err(if named {
                StatusError::no_such_resource()
            } else {
                StatusError::method_not_allowed()
            });
        }
        if verbs.contains(request.verb) {
            return Ok(());
        }
        // Resources that are not stored, such as reviews, have no named objects.
        let is_stored =
            [Verb::Get, Verb::Update, Verb::Patch, Verb::Delete].iter().any(|v| verbs.contains(*v));
        let names_nothing = !request.name.is_empty() && request.subresource.is_empty() && !is_stored;
        Err(if names_nothing { StatusError::no_such_resource() } else { StatusError::method_not_allowed() })
    }
}
