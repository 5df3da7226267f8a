//! The controllers that are not simulated.

use controlplane::controllers;

/// The upstream controllers that are not simulated
/// (`cmd/kube-controller-manager/names/controller_names.go`); see `controllers-missing` in
/// `docs/DIVERGENCE.md`.
const MISSING: &[&str] = &[
    "bootstrap-signer-controller",
    "certificatesigningrequest-approving-controller",
    "certificatesigningrequest-cleaner-controller",
    "certificatesigningrequest-signing-controller",
    "device-taint-eviction-controller",
    "endpointslice-mirroring-controller",
    "ephemeral-volume-controller",
    "kube-apiserver-serving-clustertrustbundle-publisher-controller",
    "legacy-serviceaccount-token-cleaner-controller",
    "node-ipam-controller",
    "persistentvolume-expander-controller",
    "podcertificaterequest-cleaner-controller",
    "podgroup-protection-controller",
    "resourceclaim-controller",
    "resourcepoolstatusrequest-controller",
    "selinux-warning-controller",
    "service-cidr-controller",
    "serviceaccount-token-controller",
    "storage-version-migrator-controller",
    "storageversion-garbage-collector-controller",
    "token-cleaner-controller",
    "validatingadmissionpolicy-status-controller",
    "volumeattributesclass-protection-controller",
];

#[test]
fn controllers_that_are_missing_are_known() {
    let built: Vec<&str> = MISSING
        .iter()
        .copied()
        .filter(|name| controllers::all().iter().any(|known| known.name == *name))
        .collect();
    assert_eq!(built, [""; 0], "docs/DIVERGENCE.md says that they are missing");
}
