//! The function declarations from `tables/functions.txt`, parsed on first use.

use crate::types::Type;
use object::Text;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

const TABLE: &str = include_str!("../tables/functions.txt");

/// One signature of a function.
#[derive(Debug)]
pub(crate) struct Overload {
    pub id: Text,
    /// Whether the first argument is the receiver.
    pub member: bool,
    pub args: Vec<Type>,
    pub result: Type,
    /// The number of type parameters.
    pub params: u32,
}

static FUNCTIONS: LazyLock<BTreeMap<&str, Vec<Overload>>> = LazyLock::new(|| {
    let mut functions: BTreeMap<&str, Vec<Overload>> = BTreeMap::new();
    for line in TABLE.lines().filter(|line| !line.starts_with('#')) {
        let (name, overload) = read(line).unwrap_or_else(|| panic!("a committed table is broken: {line}"));
        functions.entry(name).or_default().push(overload);
    }
    functions
});

/// Returns the overloads of a function, or `None` if it is unknown.
pub(crate) fn overloads(name: &str) -> Option<&'static [Overload]> {
    FUNCTIONS.get(name).map(Vec::as_slice)
}

/// Lists the names of all functions.
#[cfg(test)]
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    FUNCTIONS.keys().copied()
}

/// Reads `name kind id (types) type`.
fn read(line: &'static str) -> Option<(&'static str, Overload)> {
    let mut words = line.splitn(4, ' ');
    let name = words.next()?;
    let kind = words.next()?;
    let id = words.next()?;
    let signature = words.next()?;
    let mut letters = Vec::new();
    let mut rest = signature.strip_prefix('(')?;
    let args = read_types(&mut rest, &mut letters)?;
    let result = read_type(&mut rest.trim_start(), &mut letters)?;
    let params = letters.len() as u32;
    Some((name, Overload { id: id.into(), member: kind == "member", args, result, params }))
}

/// Reads types up to a closing bracket.
fn read_types(rest: &mut &str, letters: &mut Vec<char>) -> Option<Vec<Type>> {
    let mut types = Vec::new();
    loop {
        if let Some(after) = rest.strip_prefix(')') {
            *rest = after;
            return Some(types);
        }
        types.push(read_type(rest, letters)?);
        *rest = rest.strip_prefix(", ").unwrap_or(rest);
    }
}

fn read_type(rest: &mut &str, letters: &mut Vec<char>) -> Option<Type> {
    let end = rest.find(['(', ')', ',', ' ']).unwrap_or(rest.len());
    let (name, after) = rest.split_at(end);
    *rest = after;
    let inner = match after.strip_prefix('(') {
        Some(inside) => {
            *rest = inside;
            read_types(rest, letters)?
        }
        None => Vec::new(),
    };
    Some(match (name, inner.as_slice()) {
        ("dyn", _) => Type::Dyn,
        ("bool", _) => Type::Bool,
        ("int", _) => Type::Int,
        ("uint", _) => Type::Uint,
        ("double", _) => Type::Double,
        ("string", _) => Type::String,
        ("bytes", _) => Type::Bytes,
        ("duration", _) => Type::Duration,
        ("timestamp", _) => Type::Timestamp,
        ("list", [items]) => Type::list(items.clone()),
        ("map", [keys, values]) => Type::map(keys.clone(), values.clone()),
        ("type", [of]) => Type::Kind(Some(Arc::new(of.clone()))),
        (name, []) if name.len() == 1 => {
            let letter = name.chars().next()?;
            let known = letters.iter().position(|known| *known == letter);
            Type::Param(known.unwrap_or_else(|| {
                letters.push(letter);
                letters.len() - 1
            }) as u32)
        }
        ("", _) => return None,
        (name, _) => Type::Opaque(name.into(), inner.into()),
    })
}

#[cfg(test)]
mod tests {
    use super::{names, overloads};

    #[test]
    fn every_declared_function_is_implemented() {
        // The interpreter implements these itself, because they do not evaluate all arguments.
        let special = ["_&&_", "_||_", "_?_:_", "@not_strictly_false"];
        let missing: Vec<&str> =
            names().filter(|name| !special.contains(name) && crate::library::find(name).is_none()).collect();
        assert_eq!(missing, Vec::<&str>::new());
        let query = &overloads("getQuery").expect("a function")[0];
        assert_eq!((query.member, query.result.to_string()), (true, "map(string, list(string))".to_owned()));
    }
}
