//! Parses the committed tables: lines of space-separated fields, and comment lines that start with `#`.

use object::Text;

use crate::resource::{Resource, Subresource, Verb, Verbs, split_api_version};
use crate::version::{KubernetesVersion, ReleaseSet};

/// A line of a committed table that cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error("{file}:{number}: {line}")]
pub(crate) struct TableError {
    file: &'static str,
    number: usize,
    line: String,
}

impl TableError {
    pub(crate) fn new(file: &'static str, number: usize, line: &str) -> Self {
        Self { file, number, line: line.to_owned() }
    }
}

/// A group-version of one release, and whether it is on by default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServedVersion {
    pub(crate) group: Text,
    pub(crate) version: Text,
    pub(crate) by_default: bool,
}

/// The content of `resources.txt` for one release.
#[derive(Debug, Default)]
pub(crate) struct ResourceTable {
    /// The group-versions in the order of `/apis`.
    pub(crate) served: Vec<ServedVersion>,
    /// The resources in the order of the table.
    pub(crate) resources: Vec<Resource>,
}

/// Returns the non-comment lines with their 1-based numbers.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.lines().enumerate().map(|(index, line)| (index + 1, line)).filter(|(_, line)| !line.starts_with('#'))
}

/// Reads the rows of one release.
pub(crate) fn read_resources(text: &str, version: KubernetesVersion) -> Result<ResourceTable, TableError> {
    let mut table = ResourceTable::default();
    let mut current = false;
    for (number, line) in lines(text) {
        let invalid = || TableError::new("resources.txt", number, line);
        let (what, rest) = line.split_once(' ').ok_or_else(invalid)?;
        let (releases, rest) = rest.split_once(' ').ok_or_else(invalid)?;
        let here = ReleaseSet::parse(releases).ok_or_else(invalid)?.contains(version);
        match what {
            "serve" if here => {
                table.served = rest.split(' ').map(served).collect::<Option<_>>().ok_or_else(invalid)?;
            }
            "resource" => {
                current = here;
                if here {
                    table.resources.push(resource(rest).ok_or_else(invalid)?);
                }
            }
            "sub" if here && current => {
                let resource = table.resources.last_mut().ok_or_else(invalid)?;
                resource.subresources.push(subresource(rest).ok_or_else(invalid)?);
            }
            "serve" | "sub" => {}
            _ => return Err(invalid()),
        }
    }
    Ok(table)
}

fn served(word: &str) -> Option<ServedVersion> {
    let by_default = word.starts_with('+');
    let (group, version) = split_api_version(word.strip_prefix(['+', '-'])?);
    Some(ServedVersion { group: group.into(), version: version.into(), by_default })
}

fn resource(rest: &str) -> Option<Resource> {
    let mut words = rest.split(' ');
    let (group, version) = split_api_version(words.next()?);
    let plural = words.next()?;
    let kind = words.next()?;
    let scope = words.next()?;
    let verb_list = words.next()?;
    let mut resource = Resource {
        group: group.into(),
        version: version.into(),
        kind: kind.into(),
        plural: plural.into(),
        singular: kind.to_lowercase().into(),
        short_names: Vec::new(),
        categories: Vec::new(),
        namespaced: scope == "namespaced",
        verbs: verbs(verb_list)?,
        subresources: Vec::new(),
    };
    for word in words {
        let (option, value) = word.split_once('=')?;
        let values = || value.split(',').map(Text::from).collect();
        match option {
            "singular" => resource.singular = value.into(),
            "short" => resource.short_names = values(),
            "categories" => resource.categories = values(),
            _ => return None,
        }
    }
    Some(resource)
}

fn subresource(rest: &str) -> Option<Subresource> {
    let words: Vec<&str> = rest.split(' ').collect();
    let [name, verb_list, body, kind] = words[..] else { return None };
    let (group, version) = split_api_version(body);
    Some(Subresource {
        name: name.into(),
        group: group.into(),
        version: version.into(),
        kind: kind.into(),
        verbs: verbs(verb_list)?,
    })
}

fn verbs(list: &str) -> Option<Verbs> {
    if list == "all" {
        return Some(Verbs::ALL);
    }
    list.split(',').map(|word| Verb::ALL.into_iter().find(|verb| verb.as_str() == word)).collect()
}
