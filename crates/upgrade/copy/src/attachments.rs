//! VolumeAttachment names, which are hashes of other names and so change when those are replaced.

use object::{CollectMap, GroupResource, ObjectExt, Value};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The length of a VolumeAttachment's name: `csi-` and 32 bytes in hexadecimal.
const ATTACHMENT_BYTES: usize = 4 + 64;

/// Gives VolumeAttachments the names that their controller expects (`getAttachmentName` in `pkg/volume/csi`).
/// Otherwise it would create new ones, and a volume would be attached to two nodes.
pub(crate) fn recompute_attachment_names(objects: &mut [(GroupResource, Value)]) {
    let volumes = objects.iter().filter(|(_, object)| object.kind() == "PersistentVolume");
    let handles = volumes.map(|(_, volume)| {
        (volume.name().to_owned(), volume["spec"]["csi"]["volumeHandle"].str().to_owned())
    });
    let handles: BTreeMap<String, String> = handles.collect_map();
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
