//! What the built-in admission plugins read of a new pod, so that pods which agree in it can share a dry run.
//!
//! A field of the spec counts unless it is removed here.

use super::class::settings_among;
use object::{ObjectExt, Value, json, value};
use view::View;

pub(super) fn of(whole: &View, pod: &Value) -> String {
    let mut spec = pod["spec"].clone();

    edit_items(&mut spec, "containers", |container| {
        let sources: Value =
            container["env"].items().iter().filter_map(|it| it.get("valueFrom")).cloned().collect();
        container.set(&["env"], sources);

        for field in ["args", "command", "image"] {
            container.remove(&[field]);
        }
    });
    edit_items(&mut spec, "volumes", |volume| {
        if !volume["configMap"].is_null() {
            volume.set(&["configMap", "name"], "");
        }
    });
    edit_items(&mut spec, "topologySpreadConstraints", remove_selector);

    let mut anti_affinity = spec["affinity"]["podAntiAffinity"].clone();
    edit_items(&mut anti_affinity, "requiredDuringSchedulingIgnoredDuringExecution", remove_selector);
    edit_items(&mut anti_affinity, "preferredDuringSchedulingIgnoredDuringExecution", |preference| {
        let mut term = preference["podAffinityTerm"].clone();
        remove_selector(&mut term);
        preference.set(&["podAffinityTerm"], term);
    });
    spec.set(&["affinity", "podAntiAffinity"], anti_affinity);

    // An account that exists counts by its content.
    let name = pod["spec"]["serviceAccountName"].str();
    if let Some(account) = whole.snapshot().get("serviceaccounts", pod.namespace(), name) {
        let settings = settings_among(&account["metadata"]["annotations"]);
        spec.set(&["serviceAccountName"], account.clone().with(&["metadata"], settings));
        spec.remove(&["serviceAccount"]);
    }

    // The validation of `matchLabelKeys` depends on which labels a pod has.
    let keys: Value = pod.labels().entries().map(|(key, _)| Value::from(key.as_str())).collect();
    json::to_string(&value!([pod.namespace(), keys, settings_among(&pod["metadata"]["annotations"]), spec]))
}

fn remove_selector(term: &mut Value) {
    // The API server merges these keys into the selector, and rejects a conflict.
    if term["matchLabelKeys"].is_empty() && term["mismatchLabelKeys"].is_empty() {
        term.remove(&["labelSelector"]);
    }
}

fn edit_items(spec: &mut Value, field: &str, edit: fn(&mut Value)) {
    let mut items = spec[field].items().to_vec();
    items.iter_mut().for_each(edit);
    spec.set(&[field], Value::from(items));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_share_a_dry_run_only_if_admission_treats_them_alike() {
        let account = |name: &str| {
            let metadata = value!({"namespace": "shop", "name": name});
            value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})
        };
        let strict = account("strict")
            .with(&["metadata", "annotations", "kubernetes.io/enforce-mountable-secrets"], "true");
        let view = View::from_objects([account("cart"), account("web"), strict], object::Time::from_nanos(0));

        let pod = |name: &str| {
            let spec = value!({"serviceAccountName": name, "containers": [{"image": name}]});
            value!({"metadata": {"namespace": "shop"}, "spec": spec})
        };
        let web = of(&view, &pod("web"));
        assert_eq!(of(&view, &pod("cart")), web);

        for other in [
            pod("missing"),
            pod("strict"),
            pod("web").with(&["spec", "hostPID"], true),
            pod("web").with(
                &["metadata", "annotations", "container.apparmor.security.beta.kubernetes.io/app"],
                "unconfined",
            ),
        ] {
            assert_ne!(of(&view, &other), web, "{other}");
        }
    }
}
