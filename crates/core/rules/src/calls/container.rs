//! The places in which a container is given addresses: its variables, its command line and its mounted files.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

use base64ct::{Base64, Encoding};
use object::{ObjectExt, Value};
use view::{PodSpec, Reference, ReferenceKind, View};

use super::address::{Address, UNKNOWN};
use super::resolve::Resolver;
use super::settings::{Found, holds_host, in_text, in_variables};

/// A longer file or variable is data, such as a dashboard, rather than configuration.
const TEXT_BYTES_MAX: usize = 256 << 10;
/// Files with these extensions are content or program code. The addresses in them are links and examples.
const NOT_CONFIGURATION: [&str; 11] =
    [".crt", ".css", ".html", ".js", ".key", ".lua", ".md", ".pem", ".py", ".sql", ".tmpl"];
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
    File { holder: Holder<'a>, key: &'a str },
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

/// The configuration of one container.
#[derive(Default)]
pub(super) struct Configuration<'a> {
    /// Each address, its origin and its key.
    pub(super) addresses: Vec<(Address, Origin<'a>, String)>,
    /// The objects that may have further addresses for its variables, but were not read.
    pub(super) unread: BTreeSet<Holder<'a>>,
}

/// The variables of a container, as far as they are known.
#[derive(Default)]
struct Environment<'a> {
    values: BTreeMap<String, String>,
    /// The object of each variable, and whether it was imported whole.
    holders: BTreeMap<String, (Holder<'a>, bool)>,
    unread: BTreeSet<Holder<'a>>,
}

/// Reads containers. It remembers the files, because many workloads may mount the same ones.
pub(super) struct Reader<'a> {
    view: &'a View,
    resolver: Rc<Resolver<'a>>,
    files: BTreeMap<(&'a str, Holder<'a>, &'a str), Vec<Found>>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(view: &'a View, resolver: Rc<Resolver<'a>>) -> Self {
        Self { view, resolver, files: BTreeMap::new() }
    }

    pub(super) fn read(
        &mut self,
        namespace: &'a str,
        spec: &'a Value,
        container: &'a Value,
    ) -> Configuration<'a> {
        let Environment { values, holders, unread } = self.environment(namespace, container);
        let mut addresses = Vec::new();

        for Found { address, key, port_key } in in_variables(&values) {
            let holder = holders.get(&key);
            let origin = Origin::Variable {
                name: key.clone(),
                port_variable: port_key,
                holder: holder.map(|(holder, _)| *holder),
                is_imported: holder.is_some_and(|(_, is_imported)| *is_imported),
            };
            addresses.push((address, origin, key));
        }

        let words = container["command"].items().iter().chain(container["args"].items());
        let command = words.map(Value::str).collect::<Vec<_>>().join(" ");
        for Found { address, key, .. } in in_text("", &expand(&command, &values, true)) {
            addresses.push((address, Origin::Argument { flag: key.clone() }, key));
        }

        for (holder, key) in self.mounted_files(namespace, spec, container) {
            for Found { mut address, key: setting, port_key } in self.file(namespace, holder, key, &values) {
                // Without the structure of the file, a port beside a host may belong to something else.
                if port_key.is_some() && self.resolver.lacks_port(namespace, spec, &address) {
                    address.port = None;
                }
                addresses.push((address, Origin::File { holder, key }, setting));
            }
        }

        Configuration { addresses, unread }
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
                let value = expand(variable["value"].str(), &environment.values, false);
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

    fn mounted_files(
        &self,
        namespace: &str,
        spec: &'a Value,
        container: &'a Value,
    ) -> Vec<(Holder<'a>, &'a str)> {
        let references: Vec<_> = references(spec).collect();
        let mut files = Vec::new();

        for mount in container["volumeMounts"].items() {
            let Some(volume) =
                spec["volumes"].items().iter().position(|volume| volume["name"] == mount["name"])
            else {
                continue;
            };

            for reference in references.iter().filter(|reference| reference.volume() == Some(volume)) {
                let holder = Holder::of(reference);
                let items = reference.items();
                let Some(object) = self.object(namespace, holder) else { continue };

                let path = |key: &'a str| match items {
                    [] => Some(key),
                    _ => items.iter().find(|item| item["key"] == key).map(|item| item["path"].str()),
                };
                let is_mounted =
                    |key: &&'a str| path(key).is_some_and(|path| path.starts_with(mount["subPath"].str()));
                let is_configuration = |key: &&str| !NOT_CONFIGURATION.iter().any(|end| key.ends_with(end));

                files.extend(
                    keys(object).filter(is_mounted).filter(is_configuration).map(|key| (holder, key)),
                );
            }
        }

        files
    }

    fn file(
        &mut self,
        namespace: &'a str,
        holder: Holder<'a>,
        key: &'a str,
        values: &BTreeMap<String, String>,
    ) -> Vec<Found> {
        if let Some(found) = self.files.get(&(namespace, holder, key)) {
            return found.clone();
        }

        let content = self.object(namespace, holder).and_then(|object| text(object, key)).unwrap_or_default();
        let expanded = expand(&content, values, true);
        let found = in_text(key, &expanded);

        // What a file with variables means depends on the container.
        if !content.contains('$') {
            self.files.insert((namespace, holder, key), found.clone());
        }
        found
    }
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
        self.values.insert(name, value.unwrap_or_else(|| UNKNOWN.to_owned()));
    }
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

/// Replaces `$(NAME)` as the kubelet does, and with `as_shell` also `$NAME` and `${NAME}`, as a shell or the program does.
/// Any other reference becomes [`UNKNOWN`].
fn expand(text: &str, values: &BTreeMap<String, String>, as_shell: bool) -> String {
    let mut parts = text.split('$');
    let mut expanded = parts.next().unwrap_or_default().to_owned();

    for part in parts {
        let (name, rest, is_expanded) = match part.as_bytes().first() {
            Some(b'(') => {
                part[1..].split_once(')').map_or(("", part, false), |(name, rest)| (name, rest, true))
            }
            Some(b'{') => {
                part[1..].split_once('}').map_or(("", part, false), |(name, rest)| (name, rest, as_shell))
            }
            _ => {
                let end = part.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
                let (name, rest) = part.split_at(end.unwrap_or(part.len()));
                (name, rest, as_shell)
            }
        };

        // The OpenTelemetry Collector writes `${env:NAME}`, and a default may follow the name.
        let name = name.trim_start_matches("env:").split(':').next().unwrap_or_default();
        let value = values.get(name).filter(|_| is_expanded && expanded.len() < TEXT_BYTES_MAX);

        expanded.push_str(value.map_or(UNKNOWN, String::as_str));
        expanded.push_str(rest);
    }

    expanded
}
