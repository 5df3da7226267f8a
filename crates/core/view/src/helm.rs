//! The revisions of Helm releases. Helm stores each in a Secret, or with `HELM_DRIVER=configmap` in a ConfigMap.

use crate::View;
use object::{ObjectExt, Value};

/// Returns the objects that store a deployed revision, which `source` has decoded into their field `release`.
pub fn deployed(view: &View) -> impl Iterator<Item = &Value> {
    view.list("secrets").chain(config_maps(view)).filter(|stored| !stored["release"].is_null())
}

/// Returns the object that stores the latest revision of a release, whatever its status.
pub fn latest<'a>(view: &'a View, namespace: &str, name: &str) -> Option<&'a Value> {
    let all = view.with_label("secrets", "owner", "helm").chain(config_maps(view));
    let revisions =
        all.filter(|stored| stored.namespace() == namespace && stored.label("name") == Some(name));

    revisions.max_by_key(|stored| revision(stored))
}

/// Returns the number of a stored revision.
pub fn revision(stored: &Value) -> Option<u32> {
    stored.label("version")?.parse().ok()
}

/// Few clusters use this driver, so an input without ConfigMaps is not recorded as lacking releases.
fn config_maps(view: &View) -> impl Iterator<Item = &Value> {
    view.snapshot().with_label("configmaps", "owner", "helm")
}
