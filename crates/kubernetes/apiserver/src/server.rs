//! The server: finds what a request is about, checks its options, and hands it to its verb.

use crate::access::TokenTable;
use crate::admission::AdmissionPlugin;
use crate::call::Call;
use crate::custom::{CustomResource, Known};
use crate::driver::Driver;
use crate::metrics;
use crate::options;
use crate::response::Response;
use crate::status::Refusal;
use crate::update::Half;
use api::{Request, Verb};
use object::{ObjectExt, Text};
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An API server of one Kubernetes release.
///
/// It holds no state of the cluster: any number of requests may be handled at once, by one server or by several.
#[derive(Clone, Debug)]
pub struct Server {
    schema: &'static Schema,
    switched_on: BTreeSet<(String, String)>,
    options: ServerOptions,
    known: Known,
}

/// What a request is about.
#[derive(Clone, Debug)]
pub(crate) enum Subject {
    /// A built-in resource.
    BuiltIn(&'static Resource),
    /// A resource that a definition describes.
    Custom(Arc<CustomResource>),
    /// Nothing that is served.
    Unknown,
}

/// What an operator sets when starting a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerOptions {
    /// The first address of the range of services, as four numbers.
    pub service_range_start: [u8; 4],
    /// How many bits of the range's addresses are fixed.
    pub service_range_prefix: u8,
    /// The lowest port of services on nodes.
    pub node_port_min: u16,
    /// The highest port of services on nodes.
    pub node_port_max: u16,
    /// Whether the server keeps account of who manages which fields (`metadata.managedFields`).
    pub tracks_managed_fields: bool,
    /// Whether containers may be privileged (`--allow-privileged`).
    pub allow_privileged: bool,
    /// The users that the server knows by their bearer tokens.
    pub tokens: TokenTable,
    /// The key by which the tokens of service accounts are signed; who has it can be any of them.
    pub token_key: Text,
    /// Plugins of admission that are not asked (`--disable-admission-plugins`).
    pub without_plugins: BTreeSet<AdmissionPlugin>,
    /// Whether a service account that is not there is taken for one without settings.
    ///
    /// A real server refuses such pods. Where nothing makes the accounts, as in a simulation without their controller,
    /// there would be no pods at all.
    pub assumes_service_accounts: bool,
}

impl Default for ServerOptions {
    /// The defaults of kubeadm: 10.96.0.0/12, and ports 30000 to 32767.
    fn default() -> Self {
        Self {
            service_range_start: [10, 96, 0, 0],
            service_range_prefix: 12,
            node_port_min: 30_000,
            node_port_max: 32_767,
            tracks_managed_fields: true,
            allow_privileged: true,
            tokens: TokenTable::default(),
            token_key: "seaworthy".into(),
            without_plugins: BTreeSet::new(),
            assumes_service_accounts: false,
        }
    }
}

impl ServerOptions {
    /// Gives the options of a server that only models ask: managed fields, which none of them reads, are not tracked,
    /// and pods come before their service accounts.
    pub fn for_models() -> Self {
        Self { tracks_managed_fields: false, assumes_service_accounts: true, ..Self::default() }
    }
}

impl Server {
    /// Makes a server of a release, with what that serves by default.
    pub fn new(version: KubernetesVersion) -> Self {
        Self {
            schema: Schema::for_version(version),
            switched_on: BTreeSet::new(),
            options: ServerOptions::default(),
            known: Known::default(),
        }
    }

    /// Serves a group-version that the release knows but does not serve by default, as `--runtime-config` does.
    #[must_use]
    pub fn serving(mut self, group: &str, version: &str) -> Self {
        self.switched_on.insert((group.to_owned(), version.to_owned()));
        self
    }

    /// Replaces the options.
    #[must_use]
    pub fn with_options(self, options: ServerOptions) -> Self {
        Self { options, ..self }
    }

    /// Gives the release.
    pub fn version(&self) -> KubernetesVersion {
        self.schema.version()
    }

    /// Gives the options.
    pub fn options(&self) -> &ServerOptions {
        &self.options
    }

    /// Gives the release's schema.
    pub fn schema(&self) -> &'static Schema {
        self.schema
    }

    /// Gives what was read of definitions of custom resources.
    pub(crate) fn known(&self) -> &Known {
        &self.known
    }

    /// Gives the plugins of admission that are asked, in order.
    pub(crate) fn admission_plugins(&self) -> impl Iterator<Item = AdmissionPlugin> {
        let is_on = |plugin: &AdmissionPlugin| {
            plugin.is_in(self.version()) && !self.options.without_plugins.contains(plugin)
        };
        AdmissionPlugin::ALL.into_iter().filter(is_on)
    }

    fn serves(&self, group: &str, version: &str) -> bool {
        self.schema.served_by_default(group, version)
            || self.switched_on.contains(&(group.to_owned(), version.to_owned()))
    }

    /// Finds a resource that is served.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<&'static Resource> {
        self.schema.resource(group, version, plural).filter(|_| self.serves(group, version))
    }

    /// Answers a request.
    ///
    /// Every outcome is an answer: what the client did wrong, what it lost against another, and what the server could
    /// not do.
    pub async fn handle(&self, driver: &impl Driver, request: Request) -> Response {
        let subject = self.subject(driver, &request).await;
        self.handle_about(driver, request, subject).await
    }

    /// Finds what a request is about.
    pub(crate) async fn subject(&self, driver: &impl Driver, request: &Request) -> Subject {
        let (group, version, plural) = (&*request.group, &*request.version, &*request.resource);
        match self.resource(group, version, plural) {
            Some(resource) => Subject::BuiltIn(resource),
            None => match self.custom_resource(driver, group, version, plural).await {
                Some(custom) => Subject::Custom(custom),
                None => Subject::Unknown,
            },
        }
    }

    /// Answers a request whose subject was found.
    pub(crate) async fn handle_about(
        &self,
        driver: &impl Driver,
        request: Request,
        subject: Subject,
    ) -> Response {
        match &subject {
            Subject::BuiltIn(resource) if &*resource.plural == "bindings" && request.verb == Verb::Create => {
                let name = request.body.as_ref().map_or("", ObjectExt::name).into();
                let (resource, subresource) = ("pods".into(), "binding".into());
                // The older way to bind a pod, whose name stands in the body alone (`LegacyBindingREST`).
                let request = Request { resource, name, subresource, ..request };
                Box::pin(self.handle(driver, request)).await
            }
            Subject::BuiltIn(resource) => {
                self.answer(&Call::built_in(self, driver, &request, resource)).await
            }
            Subject::Custom(custom) => self.answer(&Call::custom(self, driver, &request, custom)).await,
            Subject::Unknown if &*request.group == metrics::GROUP => {
                let measured = metrics::answer(driver, &request).await;
                measured
                    .map_or_else(|| self.unknown(&request), |answer| answer.unwrap_or_else(Response::from))
            }
            Subject::Unknown => self.unknown(&request),
        }
    }

    async fn answer<D: Driver>(&self, call: &Call<'_, D>) -> Response {
        call.traits.deprecation.into_iter().for_each(|text| call.warn(text.to_owned()));
        if let Some(text) = call.custom.and_then(|custom| custom.deprecation.clone()) {
            call.warn(text);
        }
        let mut response = self.carried_out(call).await.unwrap_or_else(Response::from);
        response.warnings.splice(0..0, call.take_warnings());
        response
    }

    async fn carried_out<D: Driver>(&self, call: &Call<'_, D>) -> Result<Response, Refusal> {
        let (request, resource) = (call.request, call.resource);
        self.check_place(request, resource).map_err(|refusal| match call.custom {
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
            return call.review().await;
        }
        if &*resource.plural == "componentstatuses" {
            return call.component_statuses().await;
        }
        if !request.subresource.is_empty() {
            options::validate(request)?;
            return call.subresource().await;
        }
        if request.verb == Verb::Patch && request.patch_type.is_none() {
            return Err(Refusal::unsupported_patch_type());
        }
        options::validate(request)?;
        match request.verb {
            Verb::Get => call.get().await,
            Verb::List => call.list().await,
            Verb::Watch => call.watch(),
            Verb::Create => call.create().await,
            Verb::Update => call.update(Half::Main).await,
            Verb::Patch => call.patch(Half::Main).await,
            Verb::Delete => call.delete().await,
            Verb::DeleteCollection => call.delete_collection().await,
        }
    }

    /// Answers a request for a resource that is not served.
    fn unknown(&self, request: &Request) -> Response {
        // Whatever the version: below the path of a group, everything is taken for a resource.
        let group_is_known = request.group.is_empty()
            || self
                .schema
                .group_versions()
                .any(|(group, version, _)| group == &*request.group && self.serves(group, version));
        if group_is_known {
            Refusal::no_such_resource().into()
        } else {
            Response::text(404, "404 page not found\n")
        }
    }

    /// Checks that the resource knows the verb and lies where the path says.
    fn check_place(&self, request: &Request, resource: &Resource) -> Result<(), Refusal> {
        let verbs = if request.subresource.is_empty() {
            resource.verbs
        } else {
            resource.subresource(&request.subresource).ok_or_else(Refusal::no_such_resource)?.verbs
        };
        let in_namespace = !request.namespace.is_empty();
        if in_namespace && !resource.namespaced {
            return Err(Refusal::no_such_resource());
        }
        if !in_namespace && resource.namespaced && !matches!(request.verb, Verb::List | Verb::Watch) {
            // A namespaced resource has only collection paths outside of namespaces, for reading.
            let named = !request.name.is_empty();
            return Err(if named { Refusal::no_such_resource() } else { Refusal::method_not_allowed() });
        }
        if verbs.contains(request.verb) {
            return Ok(());
        }
        // What is only asked, as a review of access, has no objects that a path could name.
        let is_stored =
            [Verb::Get, Verb::Update, Verb::Patch, Verb::Delete].iter().any(|v| verbs.contains(*v));
        let names_nothing = !request.name.is_empty() && request.subresource.is_empty() && !is_stored;
        Err(if names_nothing { Refusal::no_such_resource() } else { Refusal::method_not_allowed() })
    }
}
