//! The resources that the server reads while it handles requests for others.

use object::GroupResource;
use std::sync::LazyLock;

macro_rules! resources {
    ($($name:ident = $group:expr, $plural:literal;)*) => {
        $(pub(crate) static $name: LazyLock<GroupResource> = LazyLock::new(|| GroupResource::new($group, $plural));)*
    };
}

const ADMISSION: &str = "admissionregistration.k8s.io";

resources! {
    BUDGETS = "policy", "poddisruptionbudgets";
    LIMIT_RANGES = "", "limitranges";
    MUTATING_POLICIES = ADMISSION, "mutatingadmissionpolicies";
    MUTATING_POLICY_BINDINGS = ADMISSION, "mutatingadmissionpolicybindings";
    MUTATING_WEBHOOKS = ADMISSION, "mutatingwebhookconfigurations";
    NAMESPACES = "", "namespaces";
    NODES = "", "nodes";
    POLICIES = ADMISSION, "validatingadmissionpolicies";
    POLICY_BINDINGS = ADMISSION, "validatingadmissionpolicybindings";
    PRIORITY_CLASSES = "scheduling.k8s.io", "priorityclasses";
    QUOTAS = "", "resourcequotas";
    SERVICE_ACCOUNTS = "", "serviceaccounts";
    VALIDATING_WEBHOOKS = ADMISSION, "validatingwebhookconfigurations";
}
