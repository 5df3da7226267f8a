//! The built-in workflows, and the verification of catalog entries.
//!
//! [`policy`] checks an entry statically, [`required_roles`] computes its minimal RBAC roles, and a [`Verifier`] runs it
//! against simulated clusters.

mod fixture;
pub mod policy;
mod roles;
mod server;
mod verify;
mod work_dir;

pub use fixture::{FixtureError, FixturesFileError};
pub use roles::{CommandRoles, RolesError, required_roles, service_account_manifests};
pub use verify::{FixtureOutcome, Verifier};
pub use work_dir::WorkDirError;

use crate::Library;

/// A built-in workflow.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// The category, which is also its directory in `catalog/`.
    pub layer: &'static str,
    pub name: &'static str,
    /// The YAML source.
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

/// All built-in workflows, grouped by layer.
pub const ENTRIES: &[Entry] = entries![
    "compute" / "capacity",
    "compute" / "node-health",
    "compute" / "pod-health",
    "compute" / "rollout",
    "compute" / "workload-health",
    "storage" / "volume-attachment",
    "storage" / "volume-data",
    "networking" / "gateway-api",
    "networking" / "gateway-health",
    "networking" / "ingress-health",
    "networking" / "ingress-nginx",
    "networking" / "route-health",
    "networking" / "service-health",
    "dependencies" / "api-health",
    "dependencies" / "backup-restore",
    "dependencies" / "certificate-renewal",
    "dependencies" / "database-failover",
    "dependencies" / "kafka",
    "dependencies" / "minio",
    "dependencies" / "mysql",
    "dependencies" / "operator-health",
    "dependencies" / "policy-denies",
    "dependencies" / "postgresql",
    "dependencies" / "prometheus",
    "dependencies" / "rabbitmq",
    "dependencies" / "redis",
    "dependencies" / "secret-rotation",
    "dependencies" / "setting-drift",
    "dependencies" / "setting-health",
    "dependencies" / "upgrade-readiness",
    "accelerators" / "device-health",
];

impl Entry {
    /// Returns the built-in entry with this name.
    pub fn find(name: &str) -> Option<&'static Self> {
        ENTRIES.iter().find(|entry| entry.name == name)
    }

    /// Parses the entry.
    pub fn library(&self) -> Library {
        let mut library = Library::default();
        library.add(self.name, self.text);
        library.primary_count = library.workflows.len();
        library
    }

    /// Returns the entry's YAML with a reference to the Seaworthy image, for its own container and for its test pods. The
    /// digest in the source is a placeholder.
    pub fn text_with_image(&self, image: &str) -> String {
        let in_source = concat!("default: \"seaworthy:", env!("CARGO_PKG_VERSION"), "\"");
        let text = self.text.replace(in_source, &format!("default: {image:?}"));
        let line = |line: &str| {
            let head = line.split_once("image: seaworthy@sha256:").map(|(head, _)| head);
            head.map_or_else(|| format!("{line}\n"), |head| format!("{head}image: {image}\n"))
        };
        text.lines().map(line).collect()
    }
}
