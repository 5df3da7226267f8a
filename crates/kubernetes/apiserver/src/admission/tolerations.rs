//! The DefaultTolerationSeconds admission plugin: pods tolerate a NotReady or unreachable node for five
//! minutes.

use crate::call::{AdmissionRequest, Call};
use crate::driver::Driver;
use object::{Value, value};

const SECONDS: i64 = 300;

impl<D: Driver> Call<'_, D> {
    pub(super) fn set_tolerations(&self, admission: AdmissionRequest<'_>, pod: &mut Value) {
        if !(admission.creates() || admission.updates()) || !self.is_for_resource("", "pods") {
            return;
        }
        for key in ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"] {
            let covers = |toleration: &Value| {
                matches!(toleration["effect"].str(), "" | "NoExecute")
                    && (toleration["key"].is_empty() || toleration["key"] == key)
            };
            if !pod["spec"]["tolerations"].items().iter().any(covers) {
                let toleration = value!({
                    "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": SECONDS,
                });
                pod.push(&["spec", "tolerations"], toleration);
            }
        }
    }
}
