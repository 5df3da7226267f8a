//! Writes archives in Velero's backup format 1.1.0 (`pkg/backup/item_backupper.go`).

use flate2::Compression;
use flate2::write::GzEncoder;
use host::files::Readers;
use object::{GroupResource, ObjectExt, Time, Value, json, value};
use source::{PLACEHOLDER_ANNOTATION, RECORD_PATH, Record};
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use tar::{Builder, Header};

/// The content of `metadata/version`.
const FORMAT: &str = "1.1.0";
/// Velero must not restore these, because they point at the disks and snapshots of the cluster that was copied. They are kept
/// below `withheld/`, which it does not read.
const WITHHELD: [&str; 3] = [
    "persistentvolumes",
    "volumeattachments.storage.k8s.io",
    "volumesnapshotcontents.snapshot.storage.k8s.io",
];

/// The path and size of an archive that was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenArchive {
    pub archive: PathBuf,
    pub objects: usize,
    pub bytes: u64,
}

/// Writes a copy. If `path` is a directory, writes the files that Velero keeps for one backup below
/// `backups/`, named after the directory, so that Velero can find and restore it.
///
/// Each file is written atomically, and only its owner can read it.
pub fn write<'a>(
    path: &Path,
    objects: impl Iterator<Item = (&'a GroupResource, &'a Value)>,
    record: &Record,
) -> io::Result<WrittenArchive> {
    let (bytes, objects, listed) = pack_archive(objects, record)?;
    let mut archive = path.to_owned();
    let write = |path: &Path, bytes: &[u8]| host::files::write(path, bytes, Readers::Owner);
    if path.is_dir() || path.to_string_lossy().ends_with('/') {
        fs::create_dir_all(path)?;
        let name = path.canonicalize()?.file_name().unwrap_or_default().to_string_lossy().into_owned();
        archive.push(format!("{name}.tar.gz"));
        write(&archive, &bytes)?;
        let listed = crate::encoding::gzip(serde_json::to_string(&listed)?.as_bytes()).unwrap_or_default();
        write(&path.join(format!("{name}-resource-list.json.gz")), &listed)?;
        write(&path.join("velero-backup.json"), json::to_string(&backup(&name, objects, record)).as_bytes())?;
    } else {
        write(&archive, &bytes)?;
    }
    Ok(WrittenArchive { archive, objects, bytes: bytes.len() as u64 })
}

/// The names of objects, by `VERSION/KIND`.
type ResourceList = BTreeMap<String, Vec<String>>;

fn pack_archive<'a>(
    objects: impl Iterator<Item = (&'a GroupResource, &'a Value)>,
    record: &Record,
) -> io::Result<(Vec<u8>, usize, ResourceList)> {
    let mut count = 0;
    let mut listed = ResourceList::new();

    let time = record.taken().map_or(0, |taken| taken.as_nanos() / 1_000_000_000);
    let mut archive = Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    let mut add = |path: &str, text: &str| {
        let mut header = Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(u64::try_from(time).unwrap_or_default());
        archive.append_data(&mut header, path, text.as_bytes())
    };

    // The record comes first, so that it can be read without decompressing the rest.
    add(RECORD_PATH, &serde_json::to_string(record)?)?;
    add("metadata/version", &format!("{FORMAT}\n"))?;

    for (resource, object) in objects {
        let scope = match object.namespace() {
            "" => "cluster".to_owned(),
            namespace => format!("namespaces/{namespace}"),
        };
        let name = object.name();
        let api_version = object.api_version();
        let version = api_version.rsplit('/').next().unwrap_or_default();
        let mut text = json::to_string(object);
        count += 1;

        if WITHHELD.contains(&resource.to_string().as_str()) {
            add(&format!("withheld/{resource}/{name}.json"), &text)?;
            let Some(placeholder) = placeholder(object) else { continue };
            text = json::to_string(&placeholder);
        }

        // Velero's layout has each object twice: with and without its API version.
        add(&format!("resources/{resource}/{scope}/{name}.json"), &text)?;
        add(&format!("resources/{resource}/{version}-preferredversion/{scope}/{name}.json"), &text)?;
        let kind = format!("{api_version}/{}", object.kind());
        listed.entry(kind).or_default().push(object.full_name());
    }

    Ok((archive.into_inner()?.finish()?, count, listed))
}

/// Returns a PV without a disk. Velero skips a PV whose reclaim policy is Delete, and has its PVC provisioned again; without
/// the PV, the PVC would keep its `volumeName` and never bind (`restoreItem` in `pkg/restore/restore.go`).
fn placeholder(volume: &Value) -> Option<Value> {
    (volume.kind() == "PersistentVolume").then(|| {
        value!({
            "apiVersion": "v1", "kind": "PersistentVolume",
            "metadata": {"name": volume.name(), "annotations": {PLACEHOLDER_ANNOTATION: "true"}},
            "spec": {"persistentVolumeReclaimPolicy": "Delete", "claimRef": &volume["spec"]["claimRef"]},
        })
    })
}

/// Returns the Backup by which Velero finds an archive in its store. Without `status.expiration`, Velero never deletes it
/// (`pkg/controller/gc_controller.go`).
fn backup(name: &str, objects: usize, record: &Record) -> Value {
    let taken = record.taken().unwrap_or_else(|| Time::from_unix_seconds(0));
    let minor = record.kubernetes_version.split('.').nth(1).unwrap_or_default();
    let count = i64::try_from(objects).unwrap_or(i64::MAX);
    value!({
        "apiVersion": "velero.io/v1", "kind": "Backup",
        "metadata": {
            "name": name, "namespace": "velero", "creationTimestamp": taken,
            "labels": {"velero.io/storage-location": "default"},
            "annotations": {
                "velero.io/source-cluster-k8s-gitversion": record.kubernetes_version.as_str(),
                "velero.io/source-cluster-k8s-major-version": "1",
                "velero.io/source-cluster-k8s-minor-version": minor,
            },
        },
        "spec": {"includedNamespaces": ["*"], "storageLocation": "default"},
        "status": {
            "version": 1, "formatVersion": FORMAT, "phase": "Completed", "startTimestamp": taken,
            "completionTimestamp": taken,
            "progress": {"totalItems": count, "itemsBackedUp": count},
        },
    })
}
