//! The document of kind `Names`, which maps old names to new ones.

use aho_corasick::{AhoCorasick, BuildError};
use document::{Document, Node, Read};
use object::OrderBy;
use std::borrow::Cow;

const KIND: &str = "Names";
const NAMES_MAX: usize = 10_000;

/// The minimum length of a name that is unlikely to occur in binary data by coincidence.
const DISTINCTIVE_BYTES_MIN: usize = 6;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replacement {
    /// The text to replace: a host, a registry, a class, a region, or a word that occurs in many names.
    pub from: String,
    pub to: String,
}

/// A list of replacements, compiled for a single search.
#[derive(Clone, Debug)]
pub struct NameMap {
    names: Vec<Replacement>,
    search: AhoCorasick,
}

impl NameMap {
    /// Parses a document. `file` is its name in error messages.
    pub fn parse(file: &str, text: &str) -> Read<Self> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;
        let node = fields.require("names")?;
        let mut names: Vec<Replacement> = Vec::new();
        for item in node.items()? {
            let name = read(&item)?;
            if names.iter().any(|known| known.from == name.from) {
                return Err(item.error(format!("{:?} is listed twice in `from`", name.from)));
            }
            names.push(name);
        }
        fields.finish()?;
        match names.len() {
            0 => Err(node.error("`names` is empty; add an entry such as {from: OLD, to: NEW}")),
            1..=NAMES_MAX => Self::new(names).map_err(|error| node.error(error.to_string())),
            _ => Err(node.error(format!("too many names: the limit is {NAMES_MAX}"))),
        }
    }

    fn new(names: Vec<Replacement>) -> Result<Self, BuildError> {
        let search = AhoCorasick::new(names.iter().map(|name| &name.from))?;
        Ok(Self { names, search })
    }

    pub fn names(&self) -> &[Replacement] {
        &self.names
    }

    /// Replaces whole-word matches, longest first, and adds them to `counts`. `shop` matches in
    /// `shop-db.example`, but not in `workshop`.
    pub fn replace<'t>(&self, text: &'t str, counts: &mut [usize]) -> Cow<'t, str> {
        let mut found: Vec<_> = self
            .search
            .find_overlapping_iter(text)
            .filter(|found| is_alone(text, found.start(), found.end()))
            .collect();
        if found.is_empty() {
            return Cow::Borrowed(text);
        }
        found.order_by_key(|found| (found.start(), std::cmp::Reverse(found.end())));
        let mut replaced = String::with_capacity(text.len());
        let mut done = 0;
        for found in found {
            if found.start() < done {
                continue;
            }
            let name = found.pattern().as_usize();
            replaced.push_str(&text[done..found.start()]);
            replaced.push_str(&self.names[name].to);
            counts[name] += 1;
            done = found.end();
        }
        replaced.push_str(&text[done..]);
        Cow::Owned(replaced)
    }

    /// Finds a name in binary data. There are no word boundaries there, so short names are ignored.
    pub(crate) fn within(&self, bytes: &[u8]) -> Option<&Replacement> {
        let found = self.search.find_overlapping_iter(bytes);
        found
            .map(|found| &self.names[found.pattern().as_usize()])
            .find(|name| name.from.len() >= DISTINCTIVE_BYTES_MIN)
    }
}

fn read(node: &Node<'_>) -> Read<Replacement> {
    let mut fields = node.fields()?;
    let [from, to] = ["from", "to"].map(|field| fields.require(field));
    let from = from?;
    let to = to?;
    fields.finish()?;
    for node in [&from, &to] {
        if node.text()?.trim().is_empty() {
            return Err(node.error("a name must not be empty"));
        }
    }
    Ok(Replacement { from: from.text()?.to_owned(), to: to.text()?.to_owned() })
}

fn is_alone(text: &str, start: usize, end: usize) -> bool {
    let is_part = |letter: Option<char>| letter.is_some_and(char::is_alphanumeric);
    !is_part(text[..start].chars().next_back()) && !is_part(text[end..].chars().next())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_whole_name_matches() {
        let text = "apiVersion: seaworthy.dev/v1alpha1\nkind: Names\nnames:\n\
                    - {from: shop, to: stage}\n- {from: shop.example, to: shop.test}\n- {from: eu-1, to: eu-9}\n";
        let names = NameMap::parse("names.yaml", text).expect("names");
        let mut counts = [0; 3];
        for (text, expected) in [
            ("https://shop.example/cart", "https://shop.test/cart"),
            ("shop.examples", "stage.examples"),
            ("workshop shop-db Shop", "workshop stage-db Shop"),
            ("rack-eu-1a eu-1", "rack-eu-1a eu-9"),
        ] {
            assert_eq!(names.replace(text, &mut counts), expected);
        }
        assert_eq!(counts, [2, 1, 1]);
        assert_eq!(names.within(b"\x0c\x0cshop.example0").map(|name| &*name.from), Some("shop.example"));
        let twice = text.replace("eu-1,", "shop,");
        let error = NameMap::parse("names.yaml", &twice).expect_err("twice").to_string();
        assert_eq!(error, "names.yaml:6:3: \"shop\" is listed twice in `from`");
    }
}
