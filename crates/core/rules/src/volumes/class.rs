//! The StorageClass of a PVC, and whether its provisioner is installed.

use std::collections::BTreeMap;

use object::{ObjectExt, Value};
use view::View;

/// The annotations that mark the default StorageClass.
const DEFAULT: [&str; 2] =
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];

/// In-tree provisioners and the CSI drivers that replaced them (`csi-translation-lib/plugins`).
const MIGRATED: [(&str, &str); 7] = [
    ("kubernetes.io/aws-ebs", "ebs.csi.aws.com"),
    ("kubernetes.io/azure-disk", "disk.csi.azure.com"),
    ("kubernetes.io/azure-file", "file.csi.azure.com"),
    ("kubernetes.io/cinder", "cinder.csi.openstack.org"),
    ("kubernetes.io/gce-pd", "pd.csi.storage.gke.io"),
    ("kubernetes.io/portworx-volume", "pxd.portworx.com"),
    ("kubernetes.io/vsphere-volume", "csi.vsphere.vmware.com"),
];

/// The resources that show an installed provisioner.
const MAIN_SIGNS: [&str; 2] = ["csidrivers.storage.k8s.io", "pods"];
const OTHER_SIGNS: [&str; 3] = ["csinodes.storage.k8s.io", "leases.coordination.k8s.io", "persistentvolumes"];

/// The provisioner of manually created PVs.
pub(super) const NONE: &str = "kubernetes.io/no-provisioner";

/// Returns a PVC's class: `None` if it is unset, and empty if the PVC explicitly has none.
pub(super) fn of_claim(claim: &Value) -> Option<&str> {
    claim["spec"]["storageClassName"]
        .as_str()
        .or_else(|| claim.annotation("volume.beta.kubernetes.io/storage-class"))
}

pub(super) fn waits_for_consumer(class: &Value) -> bool {
    class["volumeBindingMode"] == "WaitForFirstConsumer"
}

pub(super) fn is_default(class: &Value) -> bool {
    DEFAULT.iter().any(|key| class.annotation(key) == Some("true"))
}

pub(super) fn has_default(view: &View) -> bool {
    view.list("storageclasses.storage.k8s.io").any(is_default)
}

/// Returns the CSI driver that has replaced an in-tree provisioner, and any other provisioner itself.
pub(super) fn migrated(provisioner: &str) -> &str {
    MIGRATED.iter().find(|(old, _)| *old == provisioner).map_or(provisioner, |(_, new)| new)
}

/// Whether the provisioner of a StorageClass is installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Driver {
    Installed,
    Missing,
    /// The resources that would show it could not be read.
    Unknown,
    NotNeeded,
}

/// A cache of results, because many PVCs share a class.
#[derive(Default)]
pub(super) struct Drivers {
    known: BTreeMap<String, Driver>,
}

impl Drivers {
    pub(super) fn of(&mut self, view: &View, class: &Value) -> Driver {
        *self.known.entry(class.name().to_owned()).or_insert_with(|| driver(view, class))
    }
}

/// Looks for any sign of a provisioner: a CSIDriver, a node plugin, a PV that it created, its Lease, or a pod
/// configured with its name. A non-CSI provisioner has no object of its own.
pub(super) fn driver(view: &View, class: &Value) -> Driver {
    let provisioner = class["provisioner"].str();
    if provisioner == NONE {
        return Driver::NotNeeded;
    }
    let migrated = migrated(provisioner);
    let is_installed = has_csi_driver(view, migrated)
        || has_provisioned_volumes(view, provisioner)
        || has_provisioned_volumes(view, migrated)
        || has_lease(view, provisioner)
        || is_named_by_pod(view, provisioner)
        || has_own_pod(view, provisioner);
    if is_installed {
        return Driver::Installed;
    }

    // A provisioner may run in any namespace. Most dumps omit the other signs, so only a failed list of those counts.
    let is_read = |resource| view.readable(resource).is_ok();
    let has_failed = |resource| view.readable(resource).is_err_and(|unread| !unread.is_not_given);
    if MAIN_SIGNS.into_iter().all(is_read) && !OTHER_SIGNS.into_iter().any(has_failed) {
        Driver::Missing
    } else {
        Driver::Unknown
    }
}

fn has_csi_driver(view: &View, name: &str) -> bool {
    view.get("csidrivers.storage.k8s.io", "", name).is_some() || is_on_a_node(view, name)
}

pub(super) fn is_on_a_node(view: &View, name: &str) -> bool {
    let has_plugin =
        |node: &Value| node["spec"]["drivers"].items().iter().any(|driver| driver["name"] == name);
    view.list("csinodes.storage.k8s.io").any(has_plugin)
}

fn has_provisioned_volumes(view: &View, name: &str) -> bool {
    view.list("persistentvolumes").any(|volume| {
        volume.annotation("pv.kubernetes.io/provisioned-by") == Some(name)
            || volume["spec"]["csi"]["driver"] == name
    })
}

/// A provisioner's leader election Lease has its name, with invalid characters replaced
/// (`external-provisioner`, `sig-storage-lib-external-provisioner`).
fn has_lease(view: &View, name: &str) -> bool {
    let names = [name.replace('/', "-"), name.replace(['/', '.'], "-")];
    view.list("leases.coordination.k8s.io").any(|lease| names.iter().any(|name| name == lease.name()))
}

/// Provisioners and their image names, where the pods are not named after the provisioner.
const IMAGES: [(&str, &str); 4] = [
    ("docker.io/hostpath", "storage-provisioner"),
    ("k8s.io/minikube-hostpath", "storage-provisioner"),
    ("microk8s.io/hostpath", "hostpath-provisioner"),
    ("openebs.io/local", "provisioner-localpv"),
];

/// Finds the pod of a non-CSI provisioner by its image. For example, `rancher.io/local-path` of kind and k3s
/// runs `local-path-provisioner`.
fn has_own_pod(view: &View, provisioner: &str) -> bool {
    let Some((_, name)) = provisioner.rsplit_once('/') else { return false };
    let image = IMAGES.iter().find(|(known, _)| *known == provisioner).map(|(_, image)| (*image).to_owned());
    let image = image.unwrap_or_else(|| format!("{name}-provisioner"));
    view.list("pods").any(|pod| {
        let containers = pod["spec"]["containers"].items().iter();
        pod.name().contains(&image) || containers.into_iter().any(|c| c["image"].str().contains(&image))
    })
}

fn is_named_by_pod(view: &View, name: &str) -> bool {
    let has_name = |text: &Value| {
        text.str() == name || text.str().rsplit_once('=').is_some_and(|(_, value)| value == name)
    };
    view.list("pods").any(|pod| {
        pod["spec"]["containers"].items().iter().any(|container| {
            ["args", "command"].iter().any(|field| container[*field].items().iter().any(has_name))
                || container["env"].items().iter().any(|variable| variable["value"] == name)
        })
    })
}
