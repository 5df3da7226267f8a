//! The admission plugins, in the order in which they run.

use schema::KubernetesVersion;

/// An admission plugin that the real server enables by default.
///
/// Upstream: `AllOrderedPlugins` in `pkg/kubeapiserver/options/plugins.go`. Plugins that are disabled by
/// default are not implemented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "each plugin has the name that the real server's options know")]
pub enum AdmissionPlugin {
    NamespaceLifecycle,
    LimitRanger,
    ServiceAccount,
    TaintNodesByCondition,
    PodSecurity,
    Priority,
    DefaultTolerationSeconds,
    DefaultStorageClass,
    StorageObjectInUseProtection,
    PersistentVolumeClaimResize,
    RuntimeClass,
    CertificateApproval,
    CertificateSigning,
    CertificateSubjectRestriction,
    DefaultIngressClass,
    PodTopologyLabels,
    MutatingAdmissionPolicy,
    MutatingAdmissionWebhook,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionWebhook,
    ResourceQuota,
}

impl AdmissionPlugin {
    /// Every plugin, in order.
    pub const ALL: [Self; 21] = [
        Self::NamespaceLifecycle,
        Self::LimitRanger,
        Self::ServiceAccount,
        Self::TaintNodesByCondition,
        Self::PodSecurity,
        Self::Priority,
        Self::DefaultTolerationSeconds,
        Self::DefaultStorageClass,
        Self::StorageObjectInUseProtection,
        Self::PersistentVolumeClaimResize,
        Self::RuntimeClass,
        Self::CertificateApproval,
        Self::CertificateSigning,
        Self::CertificateSubjectRestriction,
        Self::DefaultIngressClass,
        Self::PodTopologyLabels,
        Self::MutatingAdmissionPolicy,
        Self::MutatingAdmissionWebhook,
        Self::ValidatingAdmissionPolicy,
        Self::ValidatingAdmissionWebhook,
        Self::ResourceQuota,
    ];

    /// Finds a plugin by the name that `--disable-admission-plugins` takes.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|plugin| format!("{plugin:?}") == name)
    }

    /// Returns whether a Kubernetes version enables the plugin by default.
    pub fn is_in(self, version: KubernetesVersion) -> bool {
        match self {
            Self::ValidatingAdmissionPolicy => version >= KubernetesVersion::V1_30,
            Self::PodTopologyLabels => version >= KubernetesVersion::V1_35,
            // Before 1.36 its API is not served by default, so a policy exists only if the feature gate is on too.
            Self::MutatingAdmissionPolicy => version >= KubernetesVersion::V1_32,
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plugins_are_found_by_their_flag_names() {
        assert_eq!(AdmissionPlugin::from_name("LimitRanger"), Some(AdmissionPlugin::LimitRanger));
        assert_eq!(AdmissionPlugin::from_name("limitranger"), None);
        assert!(AdmissionPlugin::ALL.is_sorted(), "the order is that of the declaration");
    }
}
