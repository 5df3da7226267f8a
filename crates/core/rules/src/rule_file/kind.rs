//! The names of kinds in rule files.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::LazyLock;

use object::GroupResource;
use schema::{KubernetesVersion, Schema, Verb};
use view::{KnownKind, Plurals, View};

const WILDCARD: &str = "*";

/// The kinds of the newest Kubernetes version that can be listed, as group and kind.
static BUILT_IN: LazyLock<BTreeSet<(&str, &str)>> = LazyLock::new(|| {
    let resources = Schema::for_version(KubernetesVersion::LATEST).resources().iter();
    let listed = resources.filter(|resource| resource.verbs.contains(Verb::List));
    listed.map(|resource| (&*resource.group, &*resource.kind)).collect()
});

/// A kind with its API group, or all kinds of a group and its subgroups.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KindName {
    /// Empty for the core group.
    pub group: String,
    /// `*` for all kinds.
    pub kind: String,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum KindError {
    #[error("unknown kind {name:?}; did you mean {meant:?}?")]
    Misspelled { name: String, meant: String },
    #[error(
        "{0:?} is not a built-in kind; write a custom resource with its API group, as in \
         KafkaTopic.kafka.strimzi.io"
    )]
    NoGroup(String),
    #[error(
        "invalid kind {0:?}; expected a kind and its API group without a version, as in \
         KafkaTopic.kafka.strimzi.io"
    )]
    Invalid(String),
}

impl KindName {
    /// Parses `Deployment`, `KafkaTopic.kafka.strimzi.io` or `*.strimzi.io`. As in kubectl, a plural or a short name can
    /// replace the kind. That of a custom kind is kept until [`KindName::resolve`].
    pub(super) fn parse(name: &str) -> Result<Self, KindError> {
        if let Some(built_in) = Self::built_in(name) {
            return Ok(built_in);
        }

        let (kind, group) = name.split_once('.').map_or((name, None), |(kind, group)| (kind, Some(group)));
        // The group of a CRD has a dot.
        if group.is_none_or(|group| !group.contains('.') || BUILT_IN.iter().any(|(known, _)| *known == group))
        {
            let kinds: Vec<&str> = BUILT_IN.iter().map(|(_, kind)| *kind).collect();
            let in_other_group = Self::built_in(kind).map(|meant| meant.kind);
            return Err(
                match in_other_group.or_else(|| document::nearest(kind, &kinds).map(str::to_owned)) {
                    Some(meant) => KindError::Misspelled { name: name.to_owned(), meant },
                    None => KindError::NoGroup(name.to_owned()),
                },
            );
        }

        let group = group.unwrap_or_default();
        let is_label = |label: &str| {
            !label.is_empty()
                && label.bytes().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-')
        };
        let is_version = |label: &str| {
            label.strip_prefix('v').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
        };
        let is_group = group.contains('.') && group.split('.').all(is_label) && !is_version(group);
        let is_kind = kind == WILDCARD
            || !kind.is_empty() && kind.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
        if !is_group || !is_kind {
            return Err(KindError::Invalid(name.to_owned()));
        }
        Ok(Self { group: group.to_owned(), kind: kind.to_owned() })
    }

    fn built_in(name: &str) -> Option<Self> {
        let resource = Schema::for_version(KubernetesVersion::LATEST).find(&name.to_lowercase())?;
        Some(Self { group: resource.group.to_string(), kind: resource.kind.to_string() })
            .filter(Self::is_built_in)
    }

    pub(super) fn of(known: &KnownKind) -> Self {
        Self { group: known.resource.group.to_string(), kind: known.kind.to_string() }
    }

    /// Returns whether this is one of the names of a kind.
    pub(super) fn names(&self, known: &KnownKind) -> bool {
        self.matches(&known.resource.group, &known.kind) || known.is_called(&self.group, &self.kind)
    }

    /// Replaces a plural, a short name or another spelling with the kind that it stands for in a view.
    pub(crate) fn resolve(&self, view: &View) -> Self {
        // The built-in rules name many operators that are not installed, which must cost little.
        let mut listed = view.resources().chain(view.unread().iter().map(|unread| &unread.resource));
        if self.is_wildcard() || self.is_built_in() || !listed.any(|resource| *resource.group == *self.group)
        {
            return self.clone();
        }

        view.known_kinds()
            .find(|known| self.names(known))
            .map_or_else(|| self.clone(), |known| Self::of(&known))
    }

    /// Returns false if the scope is unknown.
    pub(super) fn is_cluster_scoped(&self, known: &[KnownKind]) -> bool {
        let mut built_in = Schema::for_version(KubernetesVersion::LATEST).resources().iter();

        !self.is_wildcard()
            && (built_in
                .any(|resource| self.matches(&resource.group, &resource.kind) && !resource.namespaced)
                || known.iter().any(|known| self.names(known) && known.is_namespaced == Some(false)))
    }

    /// Tells `kafkatopics` from a singular such as `prometheus` and a short name such as `ks`, without a CRD.
    fn looks_plural(&self) -> bool {
        let stem = self.kind.strip_suffix('s').unwrap_or_default();
        stem.len() >= 4 && !stem.ends_with(['s', 'u', 'i']) && !stem.contains(char::is_uppercase)
    }

    pub fn is_wildcard(&self) -> bool {
        self.kind == WILDCARD
    }

    pub fn is_built_in(&self) -> bool {
        BUILT_IN.contains(&(self.group.as_str(), self.kind.as_str()))
    }

    /// Returns the resource. The plural of a custom kind is a guess; [`View::resource_of`] knows the real one.
    pub fn resource(&self) -> GroupResource {
        if self.is_wildcard() || self.looks_plural() {
            GroupResource::new(&self.group, &self.kind)
        } else {
            Plurals::new().resource(&self.group, &self.kind)
        }
    }

    /// Returns the name by which to request it from a live cluster: the resource of a built-in kind,
    /// `Kind.group` for a custom kind, or `*.group` for a wildcard.
    pub fn to_read(&self) -> String {
        if self.is_built_in() || self.looks_plural() {
            return self.resource().to_string();
        }

        // A name in lower case would be taken for the plural, and written into roles.
        let mut name = self.to_string();
        if let Some(first) = name.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        name
    }

    pub(crate) fn matches(&self, group: &str, kind: &str) -> bool {
        if self.is_wildcard() {
            group.strip_suffix(&self.group).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
        } else {
            self.group == group && self.kind == kind
        }
    }

    /// Like [`KindName::matches`], with all names that the kind has in a view.
    pub(crate) fn matches_in(&self, view: &View, group: &str, kind: &str) -> bool {
        self.matches(group, kind) || self.group == group && self.resolve(view).kind == kind
    }

    /// Returns the resource of a name that [`KindName::resolve`] has returned.
    pub(super) fn resource_in(&self, view: &View) -> GroupResource {
        let resource = view.resource_of(&self.group, &self.kind);
        if self.looks_plural() && view.count(&resource) == 0 { self.resource() } else { resource }
    }

    /// Returns the resources that it stands for in a view, including those that could not be read.
    pub(super) fn resources_in(&self, view: &View) -> BTreeSet<GroupResource> {
        if !self.is_wildcard() {
            return BTreeSet::from([self.resolve(view).resource_in(view)]);
        }
        let known = view.resources().chain(view.unread().iter().map(|unread| &unread.resource));
        known.filter(|resource| self.matches(&resource.group, "")).cloned().collect()
    }
}

impl fmt::Display for KindName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_built_in() { f.write_str(&self.kind) } else { write!(f, "{}.{}", self.kind, self.group) }
    }
}
