//! Reads the properties of a field that OpenAPI omits: its Go type, whether it is a pointer, whether its zero
//! value is serialized, and its protobuf field number.
//!
//! They come from the API's struct declarations, which gofmt keeps to one field per line. A field that is in
//! OpenAPI but has no declaration is an error.

use std::collections::BTreeMap;
use std::path::Path;

use super::Outcome;
use super::gotext::quoted;
use super::releases::Release;

/// Each module, its directory with API types, and the prefix of their names in the tables.
const SOURCES: [(&str, &str, &str); 4] = [
    ("k8s.io/api", "", ""),
    ("k8s.io/apimachinery", "pkg/apis/meta/v1", "meta.v1"),
    ("k8s.io/apiextensions-apiserver", "pkg/apis/apiextensions/v1", "apiextensions.v1"),
    ("k8s.io/kube-aggregator", "pkg/apis/apiregistration/v1", "apiregistration.v1"),
];

/// Structs that are declared elsewhere and are scalars in the tables.
const OTHER_STRUCTS: [&str; 5] =
    ["v1.Time", "v1.MicroTime", "resource.Quantity", "intstr.IntOrString", "runtime.RawExtension"];

/// The declarations of a release.
#[derive(Default)]
pub struct Structs {
    structs: BTreeMap<String, Vec<FieldDeclaration>>,
    /// The underlying type of each type that is defined as another type of the tables.
    others: BTreeMap<String, String>,
}

/// One field of a struct as declared.
#[derive(Clone, Debug, PartialEq)]
struct FieldDeclaration {
    /// The JSON name, or `""` for an inlined struct.
    json: String,
    /// The type as Go's reflection prints it, such as `[]v1.Container`.
    go: String,
    /// The type's name in the tables, without pointers and lists.
    target: String,
    omits_empty: bool,
    omits_zero: bool,
    number: String,
}

/// The Go-specific properties of a field.
pub struct GoField {
    /// The type as Go's reflection prints it, without a leading `*`.
    pub go: String,
    pub pointer: bool,
    /// Whether the zero value is serialized.
    pub kept: bool,
    /// The dot-separated path of protobuf field numbers from the owner's message.
    pub number: String,
}

impl Structs {
    /// Reads the declarations that belong to a release.
    pub fn read(release: &Release) -> Outcome<Self> {
        let mut all = Self::default();
        for (module, directory, name) in SOURCES {
            let module = release.staging(module)?;
            if !directory.is_empty() {
                all.read_folder(&module, directory, name)?;
                continue;
            }
            for group in module.directories("")? {
                for version in module.directories(&group)?.into_iter().filter(|name| name.starts_with('v')) {
                    all.read_folder(&module, &format!("{group}/{version}"), &format!("{group}.{version}"))?;
                }
            }
        }
        Ok(all)
    }

    fn read_folder(&mut self, module: &Release, directory: &str, name: &str) -> Outcome<()> {
        for file in module.files(directory)? {
            let declares = file.starts_with("types")
                || matches!(&*file, "group_version.go" | "namedresources.go" | "watch.go");
            if declares && Path::new(&file).extension().is_some_and(|extension| extension == "go") {
                self.read_file(&module.text(&format!("{directory}/{file}"))?, name);
            }
        }
        Ok(())
    }

    fn read_file(&mut self, source: &str, package: &str) {
        let mut imports: BTreeMap<String, String> = BTreeMap::new();
        let mut owner = None;
        for line in source.lines() {
            let code = line.trim();
            if let Some(rest) = line.strip_prefix("type ") {
                owner = None;
                let Some((name, declared)) = rest.split_once(' ') else { continue };
                let name = format!("{package}.{name}");
                if declared.starts_with("struct") {
                    self.structs.insert(name.clone(), Vec::new());
                    owner = Some(name).filter(|_| !declared.ends_with('}'));
                } else {
                    let (_, target) = resolve(declared.trim_start_matches("= "), package, &imports);
                    self.others.insert(name, target);
                }
            } else if line.starts_with('}') {
                owner = None;
            } else if let Some(owner) = &owner {
                if let Some(field) = field(code, package, &imports) {
                    self.structs.entry(owner.clone()).or_default().push(field);
                }
            } else if let Some(path) = quoted(code).filter(|path| path.contains('/')) {
                let last = path.rsplit('/').next().unwrap_or(path);
                let alias = code.split('"').next().map_or("", str::trim).trim_start_matches("import ");
                let alias = if alias.is_empty() { last } else { alias };
                imports.insert(alias.to_owned(), path.to_owned());
            }
        }
    }

    /// Returns the properties of a field, or `None` if the type or the field is not declared.
    pub fn facts(&self, owner: &str, json: &str) -> Option<GoField> {
        if let Some(other) = self.others.get(owner) {
            return self.facts(other, json);
        }
        for field in self.structs.get(owner)? {
            if field.json == json {
                let pointer = field.go.starts_with('*');
                let go = field.go.trim_start_matches('*').to_owned();
                // Go's `omitempty` never omits a struct.
                let is_struct = go == go_name(&field.target) && self.structs.contains_key(&field.target);
                let is_struct = !pointer && (is_struct || OTHER_STRUCTS.contains(&&*go));
                let kept = !field.omits_zero && (!field.omits_empty || is_struct);
                return Some(GoField { go, pointer, kept, number: field.number.clone() });
            }
            if field.json.is_empty()
                && let Some(facts) = self.facts(&field.target, json)
            {
                // Kind and version are in the protobuf envelope, not in the message.
                let is_sent = !field.number.is_empty();
                let number =
                    if is_sent { format!("{}.{}", field.number, facts.number) } else { String::new() };
                return Some(GoField { number, ..facts });
            }
        }
        None
    }

    /// Lists the fields of a type in the order in which Go's encoder writes them.
    pub fn order(&self, owner: &str) -> Vec<&str> {
        if let Some(other) = self.others.get(owner) {
            return self.order(other);
        }
        let fields = self.structs.get(owner).into_iter().flatten();
        fields
            .flat_map(|field| match field.json.as_str() {
                "" => self.order(&field.target),
                name => vec![name],
            })
            .collect()
    }
}

/// Returns a type's name as Go prints it: `core.v1.Pod` is `v1.Pod`.
pub fn go_name(name: &str) -> &str {
    name.split_once('.').map_or(name, |(_, rest)| rest)
}

/// Reads `Name Type `tags`` or, of an embedded struct, `Type `tags``.
fn field(code: &str, package: &str, imports: &BTreeMap<String, String>) -> Option<FieldDeclaration> {
    if code.starts_with("//") {
        return None;
    }
    let (declared, tags) = code.split_once('`')?;
    let mut words = declared.split_whitespace();
    let first = words.next()?;
    let ty = words.next().unwrap_or(first);
    let json = tag(tags, "json")?;
    let mut options = json.split(',');
    let name = options.next().unwrap_or_default();
    if name == "-" {
        return None;
    }
    let options: Vec<&str> = options.collect();
    let number = tag(tags, "protobuf").and_then(|tag| tag.split(',').nth(1)).unwrap_or_default();
    let (go, target) = resolve(ty, package, imports);
    Some(FieldDeclaration {
        json: name.to_owned(),
        go,
        target,
        omits_empty: options.contains(&"omitempty"),
        omits_zero: options.contains(&"omitzero"),
        number: number.to_owned(),
    })
}

fn tag<'a>(tags: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = tags.split_once(&format!("{name}:\""))?;
    rest.split_once('"').map(|(value, _)| value)
}

/// Returns a type as Go's reflection prints it, and the innermost one by its name in the tables.
fn resolve(ty: &str, package: &str, imports: &BTreeMap<String, String>) -> (String, String) {
    for prefix in ["*", "[]", "map[string]"] {
        if let Some(inner) = ty.strip_prefix(prefix) {
            let (go, target) = resolve(inner, package, imports);
            return (format!("{prefix}{go}"), target);
        }
    }
    if let Some((key, value)) = ty.strip_prefix("map[").and_then(|rest| rest.split_once(']')) {
        let (key, _) = resolve(key, package, imports);
        let (value, target) = resolve(value, package, imports);
        return (format!("map[{key}]{value}"), target);
    }
    let is_plain = ty.chars().next().is_none_or(char::is_lowercase) && !ty.contains('.');
    match ty.split_once('.') {
        None if ty == "byte" => ("uint8".to_owned(), String::new()),
        None if is_plain => (ty.to_owned(), String::new()),
        None => {
            let name = format!("{package}.{ty}");
            (go_name(&name).to_owned(), name)
        }
        Some((alias, ty)) => {
            let path = imports.get(alias).map_or(alias, String::as_str);
            let mut parts = path.rsplit('/');
            let last = parts.next().unwrap_or(alias);
            let before = parts.next().unwrap_or_default();
            (format!("{last}.{ty}"), format!("{before}.{last}.{ty}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declarations_are_read_through_embedded_structs() {
        let source = "import (\n\tmetav1 \"k8s.io/apimachinery/pkg/apis/meta/v1\"\n)\n\
            type Protocol string\n\
            type Source struct {\n\t// A comment `json:\"no\"`\n\tPath *string `json:\"path,omitempty\" protobuf:\"bytes,3,opt,name=path\"`\n}\n\
            type Volume struct {\n\tSource `json:\",inline\" protobuf:\"bytes,2,opt,name=source\"`\n\
            \tLabels metav1.LabelSelector `json:\"labels,omitempty\" protobuf:\"bytes,4,opt,name=labels\"`\n\
            \tProtocols []Protocol `json:\"protocols\" protobuf:\"bytes,5,rep,name=protocols\"`\n}\n";
        let mut structs = Structs::default();
        structs.read_file(source, "core.v1");
        let check = |field: &str, expected: Option<(&str, bool, bool, &str)>| {
            let facts = structs.facts("core.v1.Volume", field);
            let found = facts.as_ref().map(|facts| (&*facts.go, facts.pointer, facts.kept, &*facts.number));
            assert_eq!(found, expected, "{field}");
        };
        check("path", Some(("string", true, false, "2.3")));
        check("protocols", Some(("[]v1.Protocol", false, true, "5")));
        check("no", None);
        assert_eq!(structs.order("core.v1.Volume"), ["path", "labels", "protocols"]);
    }
}
