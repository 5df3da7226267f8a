//! Joins an address with its sibling keys, which have the credentials and the TLS settings.
//!
//! A password must reach only its own server, and a wrong one may lock an account. Where a value is in doubt, it is therefore unknown.

use std::collections::BTreeMap;

use super::super::address::{UNKNOWN, usual_port};
use super::found::Located;
use super::keys::{HOST_ENDINGS, SYNONYMS, holds_password, letters, stem_of_host};
use super::tree::{UNNAMED, is_unnamed};
use super::{Configuration, Part, Source};

/// Keys that only group the settings of a connection, as in Django's `OPTIONS`.
const GROUPS: [&str; 5] = ["", "auth", "options", "properties", "sasl"];

/// One place in which a container is given the address of a server.
pub struct Connection {
    /// The value that has the address. It may be a URL with credentials and options of its own.
    pub written: String,
    /// The keys that lead to it, in lowercase and without separators.
    pub path: String,
    pub settings: Settings,
    pub source: Source,
}

/// The sibling keys of an address.
#[derive(Clone, Default)]
pub struct Settings(BTreeMap<String, String>);

impl Settings {
    /// Returns a value, which may be a [placeholder](super::is_placeholder). The usual settings have the names that libpq gives them.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(&normalized(name)).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns a copy that also has the options of a URL.
    pub fn with<'o>(&self, options: impl Iterator<Item = (&'o str, String)>) -> Self {
        let mut all = self.0.clone();
        for (name, value) in options {
            let name = normalized(name);
            all.insert(common_name(&name).map_or(name, str::to_owned), value);
        }
        Self(all)
    }

    /// Lists the settings that have no common name. Their names are in lowercase, without separators, and have `ssl` for `tls`.
    pub fn others(&self) -> impl Iterator<Item = (&str, &str)> {
        let others = self.0.iter().filter(|(name, _)| common_name(name).is_none());

        others.map(|(name, value)| {
            let inner = ["options", "properties"].iter().find_map(|group| name.split_once(group));
            (inner.map_or(name.as_str(), |(_, rest)| rest), value.as_str())
        })
    }
}

/// Returns the name in [`SYNONYMS`] for a normalized key.
fn common_name(key: &str) -> Option<&'static str> {
    let is_form_of = |synonym: &&str| {
        let mut suffixes = GROUPS.iter().filter_map(|group| key.strip_prefix(*group)?.strip_prefix(*synonym));
        suffixes.any(|suffix| ["", "file", "path"].contains(&suffix))
    };

    SYNONYMS.iter().find(|(_, synonyms)| synonyms.iter().any(is_form_of)).map(|(name, _)| *name)
}

/// Which source wins if several have a key. The first has the highest precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    Own,
    Variable,
    Profile,
    Other,
}

impl Configuration {
    /// Returns the connections to a server, with those of variables first.
    pub fn connections(&self, host: &str, port: u16) -> Vec<Connection> {
        let mut connections = Vec::new();
        let mut of_other_profiles = Vec::new();
        let mut has_profile = false;

        for part in &self.parts {
            for located in part.tree.locate().iter().filter(|located| leads_to(located, host, port)) {
                let setting = located.setting;
                let path = &*setting.node.path;

                // `DB_DSN="host=db"` has siblings within its value, and beside it.
                let mut siblings = BTreeMap::new();
                let stems = std::iter::successors(Some(path), |stem| {
                    stem_of_host(stem).or(stem.strip_suffix("service")).or(stem.strip_suffix("connection"))
                });
                for (level, stem) in stems.enumerate().filter(|_| setting.is_value) {
                    if level > 1 && (stem.is_empty() || has_other_server(part, stem, host, port)) {
                        break;
                    }

                    let closer =
                        std::mem::replace(&mut siblings, self.siblings(part, path, stem, host, port));
                    siblings.extend(closer);
                }

                let connection = Connection {
                    written: setting.value.clone(),
                    path: path.to_owned(),
                    settings: self.settings(siblings),
                    source: part.source.clone(),
                };
                match &part.source {
                    Source::File(file) if !self.is_of_profile(file, path) => {
                        of_other_profiles.push(connection)
                    }
                    source => {
                        has_profile |= matches!(source, Source::File(_));
                        connections.push(connection);
                    }
                }
            }
        }

        connections.extend(of_other_profiles.into_iter().filter(|_| !has_profile));
        connections
    }

    /// Returns the variables that start with a prefix such as `PG`, unless they have the address of another server.
    pub fn family(&self, prefix: &str, host: &str, port: u16) -> Settings {
        let stem = letters(prefix);
        let variables = self.parts.first().filter(|part| !has_other_server(part, &stem, host, port));
        let siblings = variables.into_iter().flat_map(|part| values_under(part, &stem));

        self.settings(siblings.map(|(name, value)| (normalized(name), value.to_owned())).collect())
    }

    /// Returns whether no other host can be a server of the same kind, so that a password without an address is for this one.
    pub fn is_only_server(&self, host: &str, port: u16, scheme: &str) -> bool {
        let ports = [Some(port), view::ports::of_scheme(scheme)];

        !self.addresses().iter().filter(|(_, found)| found.address.host != host).any(|(source, found)| {
            let of_scheme = found.address.scheme.as_deref().and_then(view::ports::of_scheme);
            match of_scheme.or(usual_port(&letters(&found.key))).or(found.address.port) {
                None => *source == Source::Variables,
                other => ports.contains(&other),
            }
        })
    }

    /// Merges the values below `stem` from all sources that may complete the address at `path` of `own`.
    fn siblings(
        &self,
        own: &Part,
        path: &str,
        stem: &str,
        host: &str,
        port: u16,
    ) -> BTreeMap<String, String> {
        let mut best: BTreeMap<String, (Precedence, &str)> = BTreeMap::new();

        for part in &self.parts {
            let is_own = part.source == own.source;
            let is_overridden =
                || own.source == Source::Variables && values_under(part, path).next().is_some();
            let applies = match stem {
                _ if is_own && is_redefined(own, path) => false,
                // A variable `PASSWORD` may be that of anything.
                "" if is_own => own.source != Source::Variables,
                "" => {
                    directory_of_value(own).is_some() && directory_of_value(own) == directory_of_value(part)
                }
                _ => {
                    is_own
                        || !stem.contains(UNNAMED)
                            && (is_overridden() || !has_other_server(part, stem, host, port))
                }
            };

            let precedence = match &part.source {
                Source::File(file) if self.is_of_profile(file, "") => Precedence::Profile,
                Source::Variables | Source::Command if is_own => Precedence::Own,
                Source::Variables => Precedence::Variable,
                _ => Precedence::Other,
            };

            for (name, mut value) in values_under(part, stem).filter(|_| applies) {
                if precedence > Precedence::Variable && self.may_override(stem, name, value) {
                    value = UNKNOWN;
                }

                let known = best.entry(normalized(name)).or_insert((precedence, value));
                if precedence < known.0 {
                    *known = (precedence, value);
                } else if precedence == known.0 && value != known.1 {
                    known.1 = UNKNOWN;
                }
            }
        }

        if is_unnamed(stem) || stem == path {
            best.remove("name");
        }
        best.into_iter().map(|(name, (_, value))| (name, value.to_owned())).collect()
    }

    /// Returns whether a variable with the program's prefix may replace a password, as `GF_DATABASE_PASSWORD` does for Grafana.
    fn may_override(&self, stem: &str, name: &str, value: &str) -> bool {
        let variables = &self.variables.values;

        !stem.is_empty()
            && holds_password(name)
            && variables.values().all(|known| known != value)
            && variables.keys().any(|variable| letters(variable).ends_with(&[stem, name].concat()))
    }

    /// Gives the usual settings their common names, and reads those that are in a file of their own, such as `DB_PASSWORD_FILE`.
    fn settings(&self, mut siblings: BTreeMap<String, String>) -> Settings {
        for value in siblings.values_mut() {
            if let Some(provided) = self.provided(value) {
                *value = provided.to_owned();
            }
        }

        for (name, synonyms) in SYNONYMS {
            let find = |suffix: &str| {
                let keys = GROUPS
                    .iter()
                    .flat_map(|group| synonyms.iter().map(move |key| format!("{group}{key}{suffix}")));
                keys.filter_map(|key| siblings.get(&key)).find(|value| !value.is_empty()).map(String::as_str)
            };

            let path = find("file").or_else(|| find("path"));
            let in_file = match name {
                "dbindex" | "schema" | "sslmode" => None,
                "sslrootcert" | "sslcert" | "sslkey" => path,
                _ => path.map(|path| self.value_in(path).unwrap_or(UNKNOWN)),
            };

            if let Some(value) =
                in_file.filter(|value| *value != UNKNOWN).or(find("")).or(in_file).map(str::to_owned)
            {
                siblings.insert(name.to_owned(), value);
            }
        }

        Settings(siblings)
    }

    /// Resolves Grafana's `$__file{PATH}` and `$__env{NAME}`.
    fn provided(&self, value: &str) -> Option<&str> {
        match value.strip_suffix('}')?.split_once('{')? {
            ("$__file", path) => self.file(path).map(str::trim),
            ("$__env", name) => self.variables.values.get(name).map(String::as_str),
            _ => None,
        }
    }

    /// Returns the only value in a file. That of `PGPASSFILE` is a table with five columns instead.
    fn value_in(&self, path: &str) -> Option<&str> {
        let value = self.file(path)?.trim_end_matches(['\r', '\n']);

        (!value.contains('\n') && value.matches(':').count() < 4).then_some(value)
    }

    /// Returns whether a file, or the top level of a path in it, is named after the environment that `RAILS_ENV` or the like selects.
    fn is_of_profile(&self, file: &str, path: &str) -> bool {
        let selects = |name: &str| {
            ["_ENV", "_ENVIRONMENT", "_PROFILE", "_PROFILES_ACTIVE"].iter().any(|end| name.ends_with(end))
        };
        let selected = self.variables.values.iter().filter(|(name, _)| selects(name));

        let mut profiles: Vec<String> =
            selected.flat_map(|(_, value)| value.split(',')).map(letters).collect();
        profiles.retain(|profile| !profile.is_empty());
        if profiles.is_empty() {
            profiles.push("production".to_owned());
        }

        let name = file.rsplit('/').next().unwrap_or_default();
        profiles.iter().any(|profile| {
            path.starts_with(profile)
                || name.split(['.', '-', '_']).any(|word| word.eq_ignore_ascii_case(profile))
        })
    }
}

fn normalized(name: &str) -> String {
    letters(name).replace("tls", "ssl")
}

fn leads_to(located: &Located<'_>, host: &str, port: u16) -> bool {
    let address = &located.found.address;

    address.host == host && address.effective_port().is_none_or(|own| own == port)
}

/// Returns the values whose paths start with `stem`, each with the rest of its path.
fn values_under<'p>(part: &'p Part, stem: &str) -> impl Iterator<Item = (&'p str, &'p str)> {
    let values = part.tree.settings.iter().filter(|setting| setting.is_value);

    values.filter_map(move |setting| Some((setting.node.path.strip_prefix(stem)?, setting.value.as_str())))
}

/// Returns whether the keys below `stem` have an address, but not this one.
fn has_other_server(part: &Part, stem: &str, host: &str, port: u16) -> bool {
    let is_this = |located: &Located<'_>| {
        let own = [&*located.setting.node.path, &letters(&located.setting.variable)]
            .map(|path| stem_of_host(path) == Some(stem));
        own.contains(&true) && leads_to(located, host, port)
    };

    values_under(part, stem).any(|(name, value)| HOST_ENDINGS.contains(&name) && !value.is_empty())
        && !part.tree.locate().iter().any(is_this)
}

/// Returns whether a key has different values in separate places, as in the documents of a file, so that its siblings may belong to
/// either. The items of a list are adjacent.
fn is_redefined(part: &Part, path: &str) -> bool {
    let settings = &part.tree.settings;
    let is_at_path =
        |at: &usize| settings[*at].is_value && settings[*at].is_leaf && *settings[*at].node.path == *path;
    let places: Vec<usize> = (0..settings.len()).filter(is_at_path).collect();

    places.windows(2).any(|pair| pair[0] + 1 < pair[1] && settings[pair[0]].value != settings[pair[1]].value)
}

/// Returns the directory of a file with a single value. Such files are siblings, because they are the keys of one Secret.
fn directory_of_value(part: &Part) -> Option<&str> {
    let Source::File(path) = &part.source else { return None };
    let (directory, name) = path.rsplit_once('/')?;

    matches!(&part.tree.settings[..], [only] if *only.node.key == *name).then_some(directory)
}
