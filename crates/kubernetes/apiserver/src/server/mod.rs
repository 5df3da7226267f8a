//! The server: finds what a request is about, checks its options, and hands it to its verb.

mod admission_plugin;
mod token_table;

pub use admission_plugin::AdmissionPlugin;
pub use token_table::TokenTable;

use crate::custom::{CustomResource, CustomResourceCache, definitions};
use crate::driver::{Driver, ReadAt};
use object::Text;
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
    custom_resources: CustomResourceCache,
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
            custom_resources: CustomResourceCache::default(),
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

    /// Gives the plugins of admission that are asked, in order.
    pub(crate) fn admission_plugins(&self) -> impl Iterator<Item = AdmissionPlugin> {
        let is_on = |plugin: &AdmissionPlugin| {
            plugin.is_in(self.version()) && !self.options.without_plugins.contains(plugin)
        };
        AdmissionPlugin::ALL.into_iter().filter(is_on)
    }

    pub(crate) fn serves(&self, group: &str, version: &str) -> bool {
        self.schema.served_by_default(group, version)
            || self.switched_on.contains(&(group.to_owned(), version.to_owned()))
    }

    /// Finds a resource that is served.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<&'static Resource> {
        self.schema.resource(group, version, plural).filter(|_| self.serves(group, version))
    }

    /// Finds a custom resource among the definitions that are stored.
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
