//! The workflows that come with this program.

pub mod policy;

/// One of them, as its file has it.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// The layer that it is about, which is its folder.
    pub layer: &'static str,
    /// Its name.
    pub name: &'static str,
    /// Its text.
    pub text: &'static str,
}

macro_rules! entries {
    ($($layer:literal / $name:literal),* $(,)?) => {
        &[$(Entry {
            layer: $layer,
            name: $name,
            text: include_str!(concat!("../../../../../catalog/", $layer, "/", $name, ".yaml")),
        }),*]
    };
}

/// All of them, layer by layer.
pub const ENTRIES: &[Entry] = entries![
    "compute" / "capacity",
    "compute" / "node-health",
    "compute" / "pod-health",
    "compute" / "rollout",
    "compute" / "workload-health",
    "storage" / "volume-attachment",
    "storage" / "volume-data",
    "networking" / "gateway-health",
    "networking" / "ingress-health",
    "networking" / "route-health",
    "networking" / "service-health",
    "dependencies" / "api-health",
    "dependencies" / "backup-restore",
    "dependencies" / "certificate-renewal",
    "dependencies" / "database-failover",
    "dependencies" / "operator-health",
    "dependencies" / "policy-denies",
    "dependencies" / "secret-rotation",
    "dependencies" / "setting-drift",
    "dependencies" / "setting-health",
    "dependencies" / "upgrade-readiness",
    "accelerators" / "device-health",
];
