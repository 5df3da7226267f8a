//! Formats structs for error messages like upstream's internal types.
//!
//! Upstream uses `encoding/json` on untagged structs, which yields Go field names in declaration order,
//! including empty values.

use crate::kinds::line_diff;
use object::Value;
use schema::{InternalShape, internal_struct};

/// Fields whose Go name differs from their API name.
const RENAMED: [(&str, &str); 9] = [
    ("CephMonitors", "monitors"),
    ("DataDiskURI", "diskURI"),
    ("DoNotUseExternalID", "externalID"),
    ("EndpointsName", "endpoints"),
    ("RBDImage", "image"),
    ("RBDPool", "pool"),
    ("RadosUser", "user"),
    ("DiscoveryCHAPAuth", "chapAuthDiscovery"),
    ("SessionCHAPAuth", "chapAuthSession"),
];

/// Fields that are in the security context of the internal type but in the pod spec of the API.
const HOST_FIELDS: [&str; 5] = ["hostNetwork", "hostPID", "hostIPC", "shareProcessNamespace", "hostUsers"];

/// The metadata fields in Go's order. Empty ones are omitted.
const METADATA: [&str; 14] = [
    "name",
    "generateName",
    "namespace",
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "labels",
    "annotations",
    "ownerReferences",
    "finalizers",
    "managedFields",
];

/// Formats a struct on one line.
pub fn shown(name: &str, value: &Value) -> String {
    let mut writer = GoFormatter { text: String::new(), is_pretty: false, depth: 0 };
    writer.shape(&InternalShape::Struct(name.into()), value);
    writer.text
}

/// Formats a struct pointer that may be nil.
pub fn shown_pointer(name: &str, value: &Value) -> String {
    if value.is_null() { "null".to_owned() } else { shown(name, value) }
}

/// Formats a unified diff of two structs.
///
/// Upstream: `k8s.io/apimachinery/pkg/util/diff`.
pub fn difference(name: &str, old: &Value, new: &Value) -> String {
    let pretty = |value: &Value| {
        let mut writer = GoFormatter { text: String::new(), is_pretty: true, depth: 0 };
        writer.shape(&InternalShape::Struct(name.into()), value);
        writer.text
    };
    line_diff::difference(&pretty(old), &pretty(new))
}

struct GoFormatter {
    text: String,
    is_pretty: bool,
    depth: usize,
}

impl GoFormatter {
    fn shape(&mut self, shape: &InternalShape, value: &Value) {
        match shape {
            InternalShape::Pointer(_) | InternalShape::List(_) | InternalShape::Map(_) if value.is_null() => {
                self.text.push_str("null");
            }
            InternalShape::Pointer(inner) => self.shape(inner, value),
            InternalShape::List(inner) => {
                self.items('[', ']', value.items().iter(), |writer, item| writer.shape(inner, item));
            }
            InternalShape::Map(inner) => {
                self.items('{', '}', value.entries(), |writer, (key, item)| {
                    writer.name(key.as_str());
                    writer.shape(inner, item);
                });
            }
            InternalShape::Text => self.scalar(&object::value!(value.str())),
            InternalShape::Number | InternalShape::Any if value.is_null() => self.text.push('0'),
            InternalShape::Bool if value.is_null() => self.text.push_str("false"),
            InternalShape::Quantity if value.is_null() => self.text.push_str("\"0\""),
            InternalShape::Struct(name) => self.structure(name, value),
            _ => self.scalar(value),
        }
    }

    fn structure(&mut self, name: &str, value: &Value) {
        let mut fields = Vec::new();
        gather(name, value, &mut fields);
        self.items('{', '}', fields.into_iter(), |writer, (name, shape, value)| {
            writer.name(&name);
            writer.shape(&shape, &value);
        });
    }

    fn name(&mut self, name: &str) {
        self.scalar(&name.into());
        self.text.push_str(if self.is_pretty { ": " } else { ":" });
    }

    fn items<T>(
        &mut self,
        open: char,
        close: char,
        items: impl Iterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        self.text.push(open);
        self.depth += 1;
        let mut count = 0;
        for item in items {
            if count > 0 {
                self.text.push(',');
            }
            count += 1;
            self.line();
            write(self, item);
        }
        self.depth -= 1;
        if count > 0 {
            self.line();
        }
        self.text.push(close);
    }

    fn line(&mut self) {
        if self.is_pretty {
            self.text.push('\n');
            self.text.extend(std::iter::repeat_n(' ', self.depth));
        }
    }

    fn scalar(&mut self, value: &Value) {
        // Go escapes HTML characters.
        let text = object::json::to_string(value);
        let text = text.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026");
        self.text.push_str(&text);
    }
}

/// Lists a struct's fields and values, flattening embedded structs.
fn gather(name: &str, value: &Value, fields: &mut Vec<(String, InternalShape, Value)>) {
    let given = |names: &[&str], fields: &mut Vec<(String, InternalShape, Value)>| {
        for name in names.iter().filter(|name| !value[**name].is_empty()) {
            fields.push(((*name).to_owned(), InternalShape::Any, value[*name].clone()));
        }
    };
    match name {
        "meta.ObjectMeta" => return given(&METADATA, fields),
        "meta.LabelSelector" => return given(&["matchLabels", "matchExpressions"], fields),
        _ => {}
    }
    for field in internal_struct(name).unwrap_or_default() {
        if let ("-", InternalShape::Struct(inner)) = (&*field.name, &field.shape) {
            let value = if &**inner == "meta.ObjectMeta" { &value["metadata"] } else { value };
            gather(inner, value, fields);
            continue;
        }
        let mut found = value_of(value, &field.name).clone();
        if name == "core.PodSpec" && &*field.name == "SecurityContext" && !value.is_null() {
            for outer in HOST_FIELDS {
                if !value[outer].is_null() {
                    found.set(&[outer], &value[outer]);
                }
            }
        }
        fields.push((field.name.to_string(), field.shape.clone(), found));
    }
}

/// Finds the API field for a Go name. With few exceptions, they differ only in case.
fn value_of<'a>(value: &'a Value, name: &str) -> &'a Value {
    static NONE: Value = Value::Null;
    let renamed = RENAMED.iter().find(|(go, _)| *go == name).map_or(name, |(_, renamed)| renamed);
    value
        .entries()
        .find(|(key, _)| key.as_str().eq_ignore_ascii_case(renamed))
        .map_or(&NONE, |(_, found)| found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn structs_are_printed_with_empty_fields() {
        assert_eq!(
            shown("core.SeccompProfile", &value!({"type": "RuntimeDefault", "localhostProfile": "<x>"})),
            "{\"Type\":\"RuntimeDefault\",\"LocalhostProfile\":\"\\u003cx\\u003e\"}"
        );
        let strategy = shown("apps.DeploymentStrategy", &value!({"type": "X"}));
        assert_eq!(strategy, "{\"Type\":\"X\",\"RollingUpdate\":null}");
        assert_eq!(shown("meta.LabelSelector", &value!({})), "{}");
    }

    #[test]
    fn a_pods_host_fields_belong_to_its_security_context() {
        let spec = value!({"hostNetwork": true, "securityContext": {}});
        let text = shown("core.PodSpec", &spec);
        assert!(text.contains("\"SecurityContext\":{\"HostNetwork\":true,"), "{text}");
    }
}
