//! The places in which a container is given addresses: its variables, its command line and its mounted files.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base64ct::{Base64, Encoding};
use object::{ObjectExt, OrderBy, Value};
use view::{PodSpec, Reference, ReferenceKind, View};

use super::address::UNKNOWN;
use super::configuration::{Found, TEXT_BYTES_MAX, Tree, Variables, holds_host, is_configuration};
use super::file_cache::{self, File};

/// What `source` leaves of a Secret's value that has no address.
const REDACTED: &str = "redacted";

/// A ConfigMap or a Secret in the caller's namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Holder<'a> {
    pub is_secret: bool,
    pub name: &'a str,
}

impl<'a> Holder<'a> {
    fn of(reference: &Reference<'a>) -> Self {
        Self { is_secret: reference.kind == ReferenceKind::Secret, name: reference.name }
    }

    pub fn resource(self) -> &'static str {
        if self.is_secret { "secrets" } else { "configmaps" }
    }
}

impl fmt::Display for Holder<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", if self.is_secret { "Secret" } else { "ConfigMap" }, self.name)
    }
}

/// Where an address was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin<'a> {
    Variable {
        name: String,
        port_variable: Option<String>,
        /// The object that has the value, unless it is in the pod's spec.
        holder: Option<Holder<'a>>,
        /// Whether the container imports the whole object with `envFrom`.
        is_imported: bool,
    },
    /// `command` or `args`.
    Argument { flag: String },
    /// A mounted file.
    File { holder: Holder<'a>, key: String },
    /// The annotation [`CALLS`](super::CALLS).
    Annotation,
}

impl<'a> Origin<'a> {
    pub(super) fn holder(&self) -> Option<Holder<'a>> {
        match self {
            Self::Variable { holder, .. } => *holder,
            Self::File { holder, .. } => Some(*holder),
            Self::Argument { .. } | Self::Annotation => None,
        }
    }

    /// Returns the object that has the address, if the container gets all of it and may use only a part.
    pub(crate) fn imported_from(&self) -> Option<Holder<'a>> {
        self.holder().filter(|_| !matches!(self, Self::Variable { is_imported: false, .. }))
    }
}

impl fmt::Display for Origin<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Variable { name, port_variable, holder, .. } => {
                match port_variable {
                    Some(port) => write!(f, "variables {name} and {port}")?,
                    None => write!(f, "variable {name}")?,
                }
                holder.map_or(Ok(()), |holder| write!(f, " from {holder}"))
            }
            Self::Argument { flag } if flag.starts_with("--") => write!(f, "argument {flag}"),
            Self::Argument { .. } => f.write_str("the command line"),
            Self::File { holder, key } => write!(f, "file {key} of {holder}"),
            Self::Annotation => write!(f, "annotation {}", super::CALLS),
        }
    }
}

/// What the view has of one container's configuration.
pub(super) struct Addresses<'a> {
    pub(super) found: Vec<(Found, Origin<'a>)>,
    /// The mounted Secrets that may have further addresses, but were not read.
    pub(super) unread_files: BTreeSet<Holder<'a>>,
    /// The objects that may have further addresses for its variables, but were not read.
    pub(super) unread: BTreeSet<Holder<'a>>,
}

/// The variables of a container, as far as they are known.
#[derive(Default)]
struct Environment<'a> {
    variables: Variables,
    /// The object of each variable, and whether it was imported whole.
    holders: BTreeMap<String, (Holder<'a>, bool)>,
    unread: BTreeSet<Holder<'a>>,
}

/// Reads containers.
pub(super) struct Reader<'a> {
    view: &'a View,
}

impl<'a> Reader<'a> {
    pub(super) fn new(view: &'a View) -> Self {
        Self { view }
    }

    pub(super) fn read(&self, namespace: &'a str, spec: &'a Value, container: &'a Value) -> Addresses<'a> {
        let Environment { variables, holders, unread } = self.environment(namespace, container);
        let mut addresses = Addresses { found: Vec::new(), unread_files: BTreeSet::new(), unread };

        for found in Tree::of_variables(&variables).addresses() {
            let holder = holders.get(&found.key);
            let origin = Origin::Variable {
                name: found.key.clone(),
                port_variable: found.port_key.clone(),
                holder: holder.map(|(holder, _)| *holder),
                is_imported: holder.is_some_and(|(_, is_imported)| *is_imported),
            };
            addresses.found.push((found, origin));
        }

        for found in Tree::of_command(container, &variables).addresses() {
            let origin = Origin::Argument { flag: found.key.clone() };
            addresses.found.push((found, origin));
        }

        for mount in mounts(spec, container) {
            let holder = mount.holder;
            let Some(object) = self.object(namespace, holder) else {
                let may_hide =
                    holder.is_secret && mount.may_have_configuration() && self.is_unread(namespace, holder);
                addresses.unread_files.extend(may_hide.then_some(holder));
                continue;
            };

            for key in keys(object).filter(|key| is_configuration(key) && mount.path_of(key).is_some()) {
                for found in addresses_in_file(object, key, &variables) {
                    addresses.found.push((found, Origin::File { holder, key: key.to_owned() }));
                }
            }
        }

        addresses
    }

    /// Resolves the variables in the kubelet's order: `envFrom` first, and then `env`, where each can use the earlier ones.
    fn environment(&self, namespace: &str, container: &'a Value) -> Environment<'a> {
        let mut environment = Environment::default();

        for source in container["envFrom"].items() {
            let Some(holder) = holder(&source["configMapRef"]["name"], &source["secretRef"]["name"]) else {
                continue;
            };
            let Some(object) = self.object(namespace, holder) else {
                environment.unread.extend(self.is_unread(namespace, holder).then_some(holder));
                environment.variables.is_partial = true;
                continue;
            };

            for key in keys(object) {
                let name = format!("{}{key}", source["prefix"].str());
                environment.set(name, text(object, key), Some((holder, true)));
            }
        }

        for variable in container["env"].items() {
            let name = variable["name"].str().to_owned();
            let from = &variable["valueFrom"];

            if let Some(holder) = holder(&from["configMapKeyRef"]["name"], &from["secretKeyRef"]["name"]) {
                let key =
                    from[if holder.is_secret { "secretKeyRef" } else { "configMapKeyRef" }]["key"].str();
                match self.object(namespace, holder) {
                    // An optional key that does not exist sets nothing.
                    Some(object) if keys(object).all(|known| known != key) => {}
                    None if !self.is_unread(namespace, holder) => {}
                    None => {
                        // A variable such as `MONGODB` may hold an address too.
                        environment.unread.extend((!redact::suggests_secret(&name)).then_some(holder));
                        environment.set(name, None, Some((holder, false)));
                    }
                    Some(object) => environment.set(name, text(object, key), Some((holder, false))),
                }
            } else if from.is_null() {
                let value = environment.variables.expand(variable["value"].str());
                environment.set(name, Some(value), None);
            } else {
                let is_namespace = from["fieldRef"]["fieldPath"] == "metadata.namespace";
                environment.set(name, is_namespace.then(|| namespace.to_owned()), None);
            }
        }

        environment
    }

    fn object(&self, namespace: &str, holder: Holder<'_>) -> Option<&'a Value> {
        self.view
            .get(holder.resource(), namespace, holder.name)
            .filter(|object| !view::is_metadata_only(object))
    }

    fn is_unread(&self, namespace: &str, holder: Holder<'_>) -> bool {
        self.view.readable_in(holder.resource(), namespace).is_err()
            || self.view.get(holder.resource(), namespace, holder.name).is_some()
    }
}

fn addresses_in_file(object: &Value, key: &str, variables: &Variables) -> Vec<Found> {
    let file = File::of(object, key);
    if let Some(found) = file_cache::get(&file) {
        return found;
    }

    let tree = Tree::of_file(key, &text(object, key).unwrap_or_default(), variables);
    let found = tree.addresses();

    // What a file with variables means depends on the container.
    if !tree.has_references {
        file_cache::insert(file, found.clone());
    }
    found
}

impl<'a> Environment<'a> {
    /// Sets a variable. `None` is a value that is not known.
    fn set(&mut self, name: String, value: Option<String>, holder: Option<(Holder<'a>, bool)>) {
        if value.is_none() && holds_host(&name) {
            self.unread.extend(holder.map(|(holder, _)| holder));
        }

        match holder {
            Some(holder) => self.holders.insert(name.clone(), holder),
            None => self.holders.remove(&name),
        };
        self.variables.values.insert(name, value.unwrap_or_else(|| UNKNOWN.to_owned()));
    }
}

/// A ConfigMap or Secret in a volume that a container mounts.
struct Mount<'a> {
    holder: Holder<'a>,
    items: &'a [Value],
    path: &'a str,
    sub_path: &'a str,
}

impl Mount<'_> {
    /// Returns the path at which the container has a key, if the object has that key.
    fn path_of(&self, key: &str) -> Option<String> {
        let in_volume = match self.items {
            [] => key,
            items => items.iter().find(|item| item["key"] == key)?["path"].str(),
        };
        let rest = in_volume.strip_prefix(self.sub_path)?;

        let parts = self.path.split('/').chain(rest.split('/')).filter(|part| !["", "."].contains(part));
        Some(parts.map(|part| format!("/{part}")).collect())
    }

    /// Returns false if the names show that it has only keys and certificates, which a probe pod should not get without need.
    fn may_have_configuration(&self) -> bool {
        let last_word = self.holder.name.rsplit('-').next().unwrap_or_default();

        !["ca", "cert", "certs", "tls"].contains(&last_word)
            && is_configuration(self.sub_path)
            && (self.items.is_empty() || self.items.iter().any(|item| is_configuration(item["path"].str())))
    }
}

fn mounts<'a>(spec: &'a Value, container: &'a Value) -> Vec<Mount<'a>> {
    let references: Vec<_> = references(spec).collect();
    let mut mounts = Vec::new();

    for mount in container["volumeMounts"].items() {
        let is_mounted = |volume: usize| spec["volumes"][volume]["name"] == mount["name"];

        for reference in references.iter().filter(|reference| reference.volume().is_some_and(is_mounted)) {
            mounts.push(Mount {
                holder: Holder::of(reference),
                items: reference.items(),
                path: mount["mountPath"].str(),
                sub_path: mount["subPath"].str(),
            });
        }
    }
    mounts
}

/// Returns the origin of a file in a container. Of the objects in a projected volume that could have it, a Secret is preferred.
pub(super) fn origin_of_file<'a>(spec: &'a Value, container: &'a Value, path: &str) -> Option<Origin<'a>> {
    let mut mounts = mounts(spec, container);
    mounts
        .order_by_key(|mount| (mount.items.is_empty() && mount.sub_path.is_empty(), !mount.holder.is_secret));

    mounts.iter().find_map(|mount| {
        let listed = mount.items.iter().map(|item| item["key"].str());
        let mut keys = listed.chain([mount.sub_path]).chain(path.rsplit('/').next());

        let key = keys.find(|key| mount.path_of(key).as_deref() == Some(path))?;
        Some(Origin::File { holder: mount.holder, key: key.to_owned() })
    })
}

/// Returns the names of the ConfigMaps and Secrets in which the containers of a pod may be given addresses.
pub fn holders(spec: &Value) -> BTreeSet<Holder<'_>> {
    references(spec).map(|reference| Holder::of(&reference)).collect()
}

fn references(spec: &Value) -> impl Iterator<Item = Reference<'_>> {
    PodSpec::new(spec).configuration().filter(|reference| !reference.is_token_volume)
}

fn holder<'a>(config_map: &'a Value, secret: &'a Value) -> Option<Holder<'a>> {
    let of_config_map = config_map.as_str().map(|name| Holder { is_secret: false, name });
    of_config_map.or(secret.as_str().map(|name| Holder { is_secret: true, name }))
}

fn keys(object: &Value) -> impl Iterator<Item = &str> {
    object["data"].entries().chain(object["stringData"].entries()).map(|(key, _)| key.as_str())
}

/// Returns the value of a key, or `None` if it was redacted.
fn text(object: &Value, key: &str) -> Option<String> {
    let value = &object["data"][key];
    let text = match object["stringData"][key].as_str() {
        Some(text) => text.to_owned(),
        None if object.kind() == "Secret" => String::from_utf8(Base64::decode_vec(value.str()).ok()?).ok()?,
        None if value.str().len() > TEXT_BYTES_MAX => String::new(),
        None => value.str().to_owned(),
    };

    (text != REDACTED).then_some(text)
}
