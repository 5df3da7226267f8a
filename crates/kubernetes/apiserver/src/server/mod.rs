//! The server's configuration and the resources that it serves.

mod admission_plugin;
mod built_in;
mod pod_templates;
mod programs;
mod token_table;

pub use admission_plugin::AdmissionPlugin;
pub(crate) use built_in::BuiltIn;
pub use token_table::TokenTable;

use crate::custom::{CustomResource, CustomResourceCache, definitions};
use crate::driver::{Driver, ReadAt};
use crate::kinds::{admission_environment, mutation_environment};
use object::Text;
use pod_templates::PodTemplateCache;
use programs::ProgramCache;
use schema::{KubernetesVersion, Resource, Schema};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

/// An API server of one Kubernetes version.
///
/// It holds no cluster state, so one or several servers can handle any number of concurrent requests.
#[derive(Clone, Debug)]
pub struct Server {
    schema: &'static Schema,
    switched_on: BTreeSet<(String, String)>,
    options: ServerOptions,
    custom_resources: CustomResourceCache,
    programs: ProgramCache,
    mutations: ProgramCache,
    pod_templates: PodTemplateCache,
}

/// The startup configuration of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerOptions {
    /// The base address of the Service CIDR.
    pub service_range_start: [u8; 4],
    /// The prefix length of the Service CIDR.
    pub service_range_prefix: u8,
    /// The lowest node port.
    pub node_port_min: u16,
    /// The highest node port.
    pub node_port_max: u16,
    /// Whether to maintain `metadata.managedFields`.
    pub tracks_managed_fields: bool,
    /// Whether containers may be privileged (`--allow-privileged`).
    pub allow_privileged: bool,
    /// The static bearer tokens.
    pub tokens: TokenTable,
    /// The signing key of ServiceAccount tokens. Anyone who has it can act as any ServiceAccount.
    pub token_key: Text,
    /// The disabled admission plugins (`--disable-admission-plugins`).
    pub without_plugins: BTreeSet<AdmissionPlugin>,
    /// Whether to treat a missing ServiceAccount as an empty one.
    ///
    /// A real server rejects such pods. A simulation without the ServiceAccount controller could otherwise
    /// create no pods.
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
    /// Returns the options for a server that only simulated controllers use. They never read managed fields,
    /// so tracking is off, and pods do not need an existing ServiceAccount.
    pub fn for_models() -> Self {
        Self { tracks_managed_fields: false, assumes_service_accounts: true, ..Self::default() }
    }
}

impl Server {
    /// Creates a server with the default APIs of a Kubernetes version.
    pub fn new(version: KubernetesVersion) -> Self {
        Self {
            schema: Schema::for_version(version),
            switched_on: BTreeSet::new(),
            options: ServerOptions::default(),
            custom_resources: CustomResourceCache::default(),
            programs: ProgramCache::default(),
            mutations: ProgramCache::default(),
            pod_templates: PodTemplateCache::default(),
        }
    }

    /// Enables a group-version that is disabled by default, like `--runtime-config`.
    #[must_use]
    pub fn serving(mut self, group: &str, version: &str) -> Self {
        self.switched_on.insert((group.to_owned(), version.to_owned()));
        self
    }

    #[must_use]
    pub fn with_options(self, options: ServerOptions) -> Self {
        Self { options, ..self }
    }

    pub fn version(&self) -> KubernetesVersion {
        self.schema.version()
    }

    pub fn options(&self) -> &ServerOptions {
        &self.options
    }

    pub fn schema(&self) -> &'static Schema {
        self.schema
    }

    pub(crate) fn is_enabled(&self, plugin: AdmissionPlugin) -> bool {
        plugin.is_in(self.version()) && !self.options.without_plugins.contains(&plugin)
    }

    pub(crate) fn serves(&self, group: &str, version: &str) -> bool {
        self.schema.served_by_default(group, version)
            || self.switched_on.contains(&(group.to_owned(), version.to_owned()))
    }

    /// Finds a built-in resource that is served.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<&'static Resource> {
        self.schema.resource(group, version, plural).filter(|_| self.serves(group, version))
    }

    /// Like [`Self::resource`], with what requests need to know about the resource.
    pub(crate) fn built_in(&self, group: &str, version: &str, plural: &str) -> Option<&'static BuiltIn> {
        BuiltIn::find(self.schema, group, version, plural)
            .filter(|found| found.is_served_by_default || self.serves(group, version))
    }

    /// Compiles a CEL expression of an admission policy or webhook.
    pub(crate) fn program(&self, source: &str) -> Rc<Result<cel::Program, cel::Issues>> {
        self.programs.get(source, admission_environment)
    }

    /// Compiles the CEL expression of a mutation.
    pub(crate) fn mutation(&self, source: &str) -> Rc<Result<cel::Program, cel::Issues>> {
        self.mutations.get(source, mutation_environment)
    }

    pub(crate) fn pod_templates(&self) -> &PodTemplateCache {
        &self.pod_templates
    }

    /// Finds a custom resource among the stored CRDs.
    pub(crate) async fn custom_resource(
        &self,
        driver: &impl Driver,
        group: &str,
        version: &str,
        plural: &str,
    ) -> Option<Arc<CustomResource>> {
        let name = format!("{plural}.{group}");
        let definition = driver.get(&definitions(), "", &name, ReadAt::Any).await.ok()??;
        let metadata = self.schema().type_named("meta.v1.ObjectMeta");
        self.custom_resources
            .get(&definition, version, || CustomResource::read(&definition, version, metadata))
    }
}
