//! The DefaultTolerationSeconds admission plugin: pods tolerate a NotReady or unreachable node for five
//! minutes.

use crate::call::{AdmissionRequest, Call};
use crate::driver::Driver;
use object::{Value, value};
use std::sync::LazyLock;

const SECONDS: i64 = 300;

/// The default tolerations, which all pods share.
static DEFAULTS: LazyLock<[Value; 2]> = LazyLock::new(|| {
    ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"].map(
        |key| value!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": SECONDS}),
    )
});

impl<D: Driver> Call<'_, D> {
    pub(super) fn set_tolerations(&self, admission: AdmissionRequest<'_>, pod: &mut Value) {
        if !(admission.creates() || admission.updates()) || !self.is_for_resource("", "pods") {
            return;
        }
        for default in &*DEFAULTS {
            let key = &default["key"];
            let covers = |toleration: &Value| {
                toleration.same(default)
                    || matches!(toleration["effect"].str(), "" | "NoExecute")
                        && (toleration["key"].is_empty() || toleration["key"] == *key)
            };
            if !pod["spec"]["tolerations"].items().iter().any(covers) {
                pod.push(&["spec", "tolerations"], default);
            }
        }
    }
}
