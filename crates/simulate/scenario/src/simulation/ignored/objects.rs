//! The objects that a scenario contains, at the start or in a step, and the paths by which the table looks into them.

use crate::Scenario;
use object::{ObjectExt, Value};
use schema::{Resource, Schema};
use steps::Action;
use view::PodTemplate;

/// Where an object comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Initial,
    Step,
    /// A step changes an existing object, and the value has only the fields that it sets.
    Patch,
}

pub(super) struct InputObject {
    pub(super) value: Value,
    pub(super) origin: Origin,
    /// `None` for a custom resource.
    pub(super) resource: Option<&'static Resource>,
}

impl InputObject {
    /// Lists the objects of a scenario, apart from those that every API server creates.
    pub(super) fn all_of(scenario: &Scenario) -> Vec<Self> {
        let schema = Schema::for_version(scenario.version);
        let given = scenario.objects.iter().filter(|object| !is_bootstrapped(object));
        let mut values: Vec<(Value, Origin)> =
            given.map(|object| (object.clone(), Origin::Initial)).collect();

        for step in &scenario.steps {
            match &step.action {
                Action::Create(objects) | Action::Apply(objects) => {
                    values.extend(objects.iter().map(|(_, object)| (object.clone(), Origin::Step)));
                }
                Action::Patch { target, merge, .. } => {
                    let resource = &target.resource;
                    let Some(resource) =
                        schema.resource(&resource.group, &resource.version, &resource.resource)
                    else {
                        continue;
                    };

                    let mut patch = merge.clone();
                    patch.set(&["apiVersion"], resource.api_version());
                    patch.set(&["kind"], &resource.kind);
                    patch.set(&["metadata", "name"], &target.name);
                    patch.set(&["metadata", "namespace"], &target.namespace);
                    values.push((patch, Origin::Patch));
                }
                _ => {}
            }
        }

        let with_resource = |(value, origin): (Value, Origin)| {
            let (group, version) = schema::split_api_version(value.api_version());
            let resource = schema.resource_for_kind(group, version, value.kind());
            Self { value, origin, resource }
        };
        values.into_iter().map(with_resource).collect()
    }

    /// Returns whether it is of a built-in kind. A custom resource may have the same `kind`.
    pub(super) fn is(&self, kind: &str) -> bool {
        self.resource.is_some() && self.value.kind() == kind
    }

    /// Returns the object if it is of a kind. For `Pod`, the template of a workload counts too.
    pub(super) fn as_kind(&self, kind: &str) -> Option<&Value> {
        if self.is(kind) {
            return Some(&self.value);
        }

        let template = PodTemplate::in_spec(&self.value["spec"]).value;
        (kind == "Pod" && self.resource.is_some() && !template.is_null()).then_some(template)
    }

    /// Returns its kind and name. The API server has not yet validated a name in a step.
    pub(super) fn describe(&self) -> String {
        let object = &self.value;
        let generated = if object.name().is_empty() { object["metadata"]["generateName"].str() } else { "" };
        format!("{} {}{generated}", object.kind(), object.full_name()).escape_debug().to_string()
    }
}

/// Returns whether an API server creates an object by itself, so that dumps and scenarios have it without asking for it.
fn is_bootstrapped(object: &Value) -> bool {
    object.label("kubernetes.io/bootstrapping").is_some()
        || object.label("kube-aggregator.kubernetes.io/automanaged").is_some()
        || object.annotation("apf.kubernetes.io/autoupdate-spec") == Some("true")
        || object.name() == "kubernetes" && matches!(object.kind(), "Endpoints" | "ServiceCIDR")
}

/// Returns the fields at a path that are set, each with its name. In a path, `*` stands for all items of a list and
/// `a|b` for both fields. A path may end with `=VALUE` or `!=VALUE`.
pub(super) fn fields_at<'a>(object: &'a Value, path: &'static str) -> Vec<(&'static str, &'a Value)> {
    if let Some((path, wanted)) = path.split_once('=') {
        let other = path.strip_suffix('!');
        let mut fields = fields_at(object, other.unwrap_or(path));
        fields.retain(|(_, value)| (value.str() == wanted) == other.is_none());
        return fields;
    }

    let mut fields = vec![("", object)];
    for step in path.split('.') {
        let mut inner = Vec::new();
        for (name, value) in fields {
            if step == "*" {
                inner.extend(value.items().iter().map(|item| (name, item)));
            } else {
                inner.extend(step.split('|').filter_map(|name| Some((name, value.get(name)?))));
            }
        }
        fields = inner;
    }

    fields.retain(|(_, value)| !value.is_empty());
    fields
}
