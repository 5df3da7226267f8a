//! One release's schema, and what changes between releases.

use std::cmp::Ordering;
use std::sync::{LazyLock, OnceLock};

use object::{GroupVersionKind, GroupVersionResource, OrderBy};

use crate::descriptions::{self, Descriptions};
use crate::resource::Resource;
use crate::table::{self, ServedVersion, TableError};
use crate::type_table;
use crate::types::{TypeGraph, TypeRef};
use crate::version::KubernetesVersion;

const RESOURCES: &str = include_str!("../tables/resources.txt");
const TYPES: &str = include_str!("../tables/types.txt");
const DESCRIPTIONS: &str = include_str!("../tables/descriptions.txt");

/// The API of one Kubernetes release. It is immutable and shared by the whole process.
#[derive(Debug)]
pub struct Schema {
    version: KubernetesVersion,
    served: Vec<ServedVersion>,
    /// In the order of `/apis`, then by plural.
    resources: Vec<Resource>,
    /// Indexes into `resources`, by group, version and plural.
    by_plural: Vec<usize>,
    /// Indexes into `resources`, by group, version and kind.
    by_kind: Vec<usize>,
    /// Parsed on first use, so that resource lookups do not pay for it.
    types: OnceLock<TypeGraph>,
    /// Parsed on first use.
    descriptions: OnceLock<Descriptions>,
}

static SCHEMAS: [LazyLock<Schema>; KubernetesVersion::SUPPORTED.len()] = [
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_29)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_30)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_31)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_32)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_33)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_34)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_35)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_36)),
    LazyLock::new(|| Schema::load(KubernetesVersion::V1_37)),
];

impl Schema {
    /// Returns a release's schema, read from the tables at its first use.
    pub fn for_version(version: KubernetesVersion) -> &'static Self {
        &SCHEMAS[version.index()]
    }

    fn load(version: KubernetesVersion) -> Self {
        let table = committed(table::read_resources(RESOURCES, version));
        let mut resources = table.resources;
        let place = |resource: &Resource| {
            table.served.iter().position(|gv| gv.group == resource.group && gv.version == resource.version)
        };
        resources.order_by(|a, b| place(a).cmp(&place(b)).then_with(|| a.plural.cmp(&b.plural)));
        let sorted_by = |key: fn(&Resource) -> [&str; 3]| {
            let mut order: Vec<usize> = (0..resources.len()).collect();
            order.order_by(|a, b| key(&resources[*a]).cmp(&key(&resources[*b])));
            order
        };
        let by_plural = sorted_by(plural_key);
        let by_kind = sorted_by(kind_key);
        Self {
            version,
            served: table.served,
            resources,
            by_plural,
            by_kind,
            types: OnceLock::new(),
            descriptions: OnceLock::new(),
        }
    }

    pub fn version(&self) -> KubernetesVersion {
        self.version
    }

    /// Returns the patch release from which the tables were generated, such as `v1.36.3`.
    pub fn patch_version(&self) -> &'static str {
        let minor = format!("# module v{}.", self.version);
        let line = RESOURCES.lines().find(|line| line.starts_with(&minor));
        line.and_then(|line| line.split(' ').nth(2)).expect("the head of a committed table names its modules")
    }

    /// Lists every resource the release knows, also of group-versions that are off by default, in the order of
    /// `/apis` (core group first, preferred version first), then by plural.
    pub fn resources(&self) -> &[Resource] {
        &self.resources
    }

    /// Lists the resources of the group-versions that are on by default, in the same order.
    pub fn resources_by_default(&self) -> impl Iterator<Item = &Resource> {
        self.resources.iter().filter(|resource| self.served_by_default(&resource.group, &resource.version))
    }

    /// Finds a resource by group, version and plural.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<&Resource> {
        self.search(&self.by_plural, plural_key, [group, version, plural])
    }

    /// Finds a resource by its full name.
    pub fn resource_of(&self, name: &GroupVersionResource) -> Option<&Resource> {
        self.resource(&name.group, &name.version, &name.resource)
    }

    /// Finds the resource for a kind. List kinds and subresource kinds such as `Scale` have none.
    pub fn resource_for_kind(&self, group: &str, version: &str, kind: &str) -> Option<&Resource> {
        self.search(&self.by_kind, kind_key, [group, version, kind])
    }

    fn search(
        &self,
        order: &[usize],
        key: fn(&Resource) -> [&str; 3],
        wanted: [&str; 3],
    ) -> Option<&Resource> {
        let compare = |index: &usize| -> Ordering { key(&self.resources[*index]).cmp(&wanted) };
        order.binary_search_by(compare).ok().map(|found| &self.resources[order[found]])
    }

    /// Finds a resource like `kubectl`: by plural, singular, short name or kind, optionally followed by
    /// `.GROUP` or `.VERSION.GROUP`. Examples: `po`, `Deployment`, `events.events.k8s.io`,
    /// `deployments.v1.apps`.
    ///
    /// Group-versions that are disabled by default are used only if no enabled one matches.
    pub fn find(&self, name: &str) -> Option<&Resource> {
        let (word, qualifier) = name.split_once('.').map_or((name, None), |(word, rest)| (word, Some(rest)));
        let fits = |resource: &&Resource| {
            resource.is_called(word)
                && qualifier.is_none_or(|qualifier| {
                    let versioned = qualifier.strip_prefix(&*resource.version);
                    *resource.group == *qualifier
                        || versioned
                            .is_some_and(|rest| rest.strip_prefix('.').unwrap_or(rest) == &*resource.group)
                })
        };
        self.resources_by_default().find(fits).or_else(|| self.resources.iter().find(fits))
    }

    /// Returns the type of a kind. This includes lists (`PodList`), subresource bodies (`Scale`) and the
    /// kinds that every group-version has (`DeleteOptions`, `WatchEvent`).
    pub fn type_for_kind(&self, group: &str, version: &str, kind: &str) -> Option<TypeRef<'_>> {
        self.types().kind([group, version, kind])
    }

    /// Returns the type of a kind by the kind's full name.
    pub fn type_of(&self, kind: &GroupVersionKind) -> Option<TypeRef<'_>> {
        self.type_for_kind(&kind.group, &kind.version, &kind.kind)
    }

    /// Returns a type by its short name, such as `core.v1.PodSpec` or `meta.v1.ObjectMeta`.
    pub fn type_named(&self, name: &str) -> Option<TypeRef<'_>> {
        self.types().named(name)
    }

    fn types(&self) -> &TypeGraph {
        self.types.get_or_init(|| committed(type_table::read_types(TYPES, self.version)))
    }

    /// Returns the release's OpenAPI descriptions, which are parsed on first use.
    pub fn descriptions(&self) -> &Descriptions {
        self.descriptions
            .get_or_init(|| committed(descriptions::read_descriptions(DESCRIPTIONS, self.version)))
    }

    /// Lists the group-versions the release knows, in the order of `/apis` (core group first, preferred version
    /// first), each with whether it is on by default.
    pub fn group_versions(&self) -> impl Iterator<Item = (&str, &str, bool)> {
        self.served.iter().map(|gv| (&*gv.group, &*gv.version, gv.by_default))
    }

    /// Returns whether the release serves a group-version by default.
    ///
    /// Source: `DefaultAPIResourceConfigSource` in upstream's `pkg/controlplane/instance.go`. Stable versions
    /// are enabled, alpha versions are disabled, and new beta versions are disabled since 1.24 (KEP-3136). In
    /// these releases, no stable resource depends on a feature gate that is disabled by default.
    pub fn served_by_default(&self, group: &str, version: &str) -> bool {
        self.group_versions().any(|listed| listed == (group, version, true))
    }

    /// Returns a group's preferred version, which is the first one enabled by default. Returns `None` if the
    /// group is disabled or unknown.
    pub fn preferred_version(&self, group: &str) -> Option<&str> {
        self.group_versions().find(|(named, _, on)| *named == group && *on).map(|(_, version, _)| version)
    }
}

/// Unwraps a parsed table. The tables are compiled in, so an error means that the build is broken.
fn committed<T>(read: Result<T, TableError>) -> T {
    read.unwrap_or_else(|error| panic!("a committed table is broken: {error}"))
}

fn plural_key(resource: &Resource) -> [&str; 3] {
    [&resource.group, &resource.version, &resource.plural]
}

fn kind_key(resource: &Resource) -> [&str; 3] {
    [&resource.group, &resource.version, &resource.kind]
}

/// The supported releases in which a kind exists and is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lifecycle {
    /// The releases that have the kind, enabled by default or not, oldest first. Never empty.
    pub known: Vec<KubernetesVersion>,
    /// The releases that serve the kind by default.
    pub by_default: Vec<KubernetesVersion>,
}

impl Lifecycle {
    /// Returns the first supported release with the kind. Older, unsupported releases may have it too.
    pub fn first(&self) -> KubernetesVersion {
        self.known[0]
    }

    /// Returns the last supported release with the kind. Newer, unsupported releases may have it too.
    pub fn last(&self) -> KubernetesVersion {
        self.known[self.known.len() - 1]
    }

    /// Returns the release that removed the kind, or `None` if the newest release still has it.
    pub fn removed_in(&self) -> Option<KubernetesVersion> {
        self.last().next()
    }
}

/// Returns a kind's lifecycle, or `None` if no supported release has a resource of that kind.
pub fn lifecycle(group: &str, version: &str, kind: &str) -> Option<Lifecycle> {
    let having = |default_only: bool| {
        let has = |release: &KubernetesVersion| {
            let schema = Schema::for_version(*release);
            schema.resource_for_kind(group, version, kind).is_some()
                && (!default_only || schema.served_by_default(group, version))
        };
        KubernetesVersion::SUPPORTED.iter().copied().filter(has).collect::<Vec<_>>()
    };
    let known = having(false);
    (!known.is_empty()).then(|| Lifecycle { known, by_default: having(true) })
}
