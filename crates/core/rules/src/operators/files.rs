//! The built-in rule files.

use std::sync::LazyLock;

use crate::rule_file::{Owners, RuleSet};

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        &[$((concat!($name, ".yaml"), include_str!(concat!("../../operators/", $name, ".yaml")))),*]
    };
}

/// The name and the text of each built-in rule file.
pub const OPERATOR_FILES: &[(&str, &str)] = files![
    "argo-cd",
    "argo-rollouts",
    "cert-manager",
    "cloudnative-pg",
    "cluster-api",
    "crossplane",
    "elastic",
    "external-secrets",
    "flux",
    "gloo",
    "helm",
    "istio",
    "karpenter",
    "keda",
    "knative",
    "kserve",
    "kubevirt",
    "longhorn",
    "minio",
    "olm",
    "openshift",
    "percona",
    "prometheus-operator",
    "rabbitmq",
    "rook-ceph",
    "strimzi",
    "velero",
    "volume-snapshots",
    "zalando-postgres",
];

/// The rules of all files. Their tests are most of the text, so they are not parsed.
pub(crate) static RULES: LazyLock<RuleSet> = LazyLock::new(|| {
    let mut all = RuleSet::default();
    for (name, text) in OPERATOR_FILES {
        let rules = text.split_once("\ntests:").map_or(*text, |(rules, _)| rules);
        all.extend(
            RuleSet::parse_for(name, rules, Owners::only(&super::CHECK))
                .unwrap_or_else(|error| panic!("a built-in rule is invalid: {error}")),
        );
    }
    all
});
