//! Names that follow from others by a hash: under other names they are others.

use object::{GroupResource, ObjectExt, Value};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// How long the name of an attachment is: `csi-` and 32 bytes.
const ATTACHMENT_BYTES: usize = 4 + 64;

/// Gives attachments of volumes the names by which their controller finds them (`getAttachmentName` in `pkg/volume/csi`); it would
/// make others, and a volume would be on two nodes.
pub(crate) fn recompute_attachment_names(objects: &mut [(GroupResource, Value)]) {
    let volumes = objects.iter().filter(|(_, object)| object.kind() == "PersistentVolume");
    let handles = volumes.map(|(_, volume)| {
        (volume.name().to_owned(), volume["spec"]["csi"]["volumeHandle"].str().to_owned())
    });
    let handles: BTreeMap<String, String> = handles.collect();
    let attachments = objects.iter_mut().filter(|(_, object)| object.kind() == "VolumeAttachment");
    for (_, attachment) in attachments {
        let name = attachment.name();
        if name.len() != ATTACHMENT_BYTES || !name.starts_with("csi-") {
            continue;
        }
        let spec = &attachment["spec"];
        let Some(handle) = handles.get(spec["source"]["persistentVolumeName"].str()) else { continue };
        let hashed = Sha256::digest(format!("{handle}{}{}", spec["attacher"].str(), spec["nodeName"].str()));
        let name: String = hashed.iter().map(|byte| format!("{byte:02x}")).collect();
        attachment.set(&["metadata", "name"], format!("csi-{name}"));
    }
}
