//! Helm releases. Helm stores each revision in a Secret or a ConfigMap, with its manifests and values.
//!
//! `data.release` is JSON, compressed with gzip, encoded in base64, and encoded again like all Secret data
//! (`pkg/storage/driver/util.go` of Helm). A view gets only the chart's metadata and the manifests of the deployed
//! revision, without Secrets. The values and templates are read separately, as a [`StoredRelease`].

use crate::redact::REDACTED_DATA;
use crate::render::ChartContents;
use base64ct::{Base64, Encoding};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use host::text::decode_base64;
use object::{ObjectExt, Value, json, value, yaml};
use std::io::{Read, Write};

/// The `type` of a release's Secret.
pub(crate) const RELEASE_TYPE: &str = "helm.sh/release.v1";

/// The size limit for a decompressed release. A Secret holds 1 MiB.
const RELEASE_BYTES_MAX: usize = 64 << 20;

/// The field that marks a release whose values were left out of a copy. Helm ignores it.
const VALUES_REMOVED: &str = "seaworthy_values_removed";

/// The chart and the values of a revision. It has no `Debug`, because values may be secret.
pub struct StoredRelease {
    /// A copy without Secrets has only its metadata.
    pub chart: ChartContents,
    /// The user's values, or `None` if a copy has left them out.
    pub values: Option<Value>,
}

impl StoredRelease {
    /// Decodes a Secret or ConfigMap that has not been redacted.
    pub fn of(stored: &Value) -> Option<Self> {
        let release = parse(stored).ok()?;
        let chart = &release["chart"];

        let files = chart["templates"].items().iter().filter_map(|file| decode_base64(file["data"].str()));
        let templates = String::from_utf8_lossy(&files.flatten().collect::<Vec<u8>>()).into_owned();

        Some(Self {
            chart: ChartContents {
                metadata: chart["metadata"].clone(),
                defaults: chart["values"].clone(),
                templates,
            },
            values: (!release[VALUES_REMOVED].bool()).then(|| release["config"].clone()),
        })
    }
}

/// Why a release cannot be read.
#[derive(Debug, thiserror::Error)]
enum ReleaseError {
    #[error(
        "cannot read the Helm manifests, because the exported Helm release Secret is redacted; export the \
         cluster again with `seaworthy copy take`"
    )]
    Redacted,
    #[error("the data of the Helm release is not valid base64")]
    NotBase64,
    #[error("the data of the Helm release is not valid gzip")]
    InvalidGzip(#[source] std::io::Error),
    #[error("the data of the Helm release is larger than {} bytes after decompression", RELEASE_BYTES_MAX)]
    TooLarge,
    #[error(transparent)]
    InvalidJson(#[from] json::JsonError),
    #[error(transparent)]
    InvalidManifest(#[from] yaml::YamlError),
}

/// Adds the installed objects to the Secret or ConfigMap of a deployed release, in the field `release`. Other objects are
/// unchanged.
pub(crate) fn keep_manifests(stored: &mut Value) {
    let is_superseded = stored.label("status").is_some_and(|status| status != "deployed");
    if is_superseded || stored["type"] != RELEASE_TYPE && !is_release_config_map(stored) {
        return;
    }

    let name = stored.label("name").unwrap_or(stored.name()).to_owned();
    let release = read(stored).unwrap_or_else(|error| Some(value!({"error": error.to_string()})));
    if let Some(release) = release {
        stored.set(&["release"], release.with(&["name"], name));
    }
}

/// Returns whether the metadata of a Secret is that of a revision of a release.
pub fn is_release(secret: &Value) -> bool {
    secret.kind() == "Secret"
        && secret.label("owner") == Some("helm")
        && secret.name().starts_with("sh.helm.release.v1.")
}

/// Returns whether an object is a release stored with `HELM_DRIVER=configmap`, which is base64-encoded only
/// once.
pub(crate) fn is_release_config_map(object: &Value) -> bool {
    object.kind() == "ConfigMap"
        && object.label("owner") == Some("helm")
        && !object["data"]["release"].is_null()
}

/// Returns `data.release` of a release without what may be secret: its values, its chart's files, its notes, and the data of
/// the Secrets in its manifests. Helm can still list, upgrade and uninstall it.
pub(crate) fn without_secrets(object: &Value) -> Option<String> {
    let is_secret = object.kind() == "Secret" && object["type"] == RELEASE_TYPE;
    if !is_secret && !is_release_config_map(object) {
        return None;
    }

    let whole = parse(object).ok()?;
    let mut release = value!({"chart": {"metadata": &whole["chart"]["metadata"]}});
    if !whole["config"].is_empty() || whole[VALUES_REMOVED].bool() {
        release.set(&[VALUES_REMOVED], true);
    }
    for field in ["name", "namespace", "version", "apply_method"] {
        release.set_or_omit(&[field], &whole[field]);
    }
    for field in ["status", "first_deployed", "last_deployed"] {
        release.set_or_omit(&["info", field], &whole["info"][field]);
    }
    let manifest = |of: &Value| manifest_without_secrets(of["manifest"].str());
    release.set(&["manifest"], manifest(&whole));
    let hooks = whole["hooks"].items().iter().map(|hook| hook.clone().with(&["manifest"], manifest(hook)));
    release.set_or_omit(&["hooks"], hooks.collect::<Value>());
    let mut packer = GzEncoder::new(Vec::new(), Compression::default());
    packer.write_all(json::to_string(&release).as_bytes()).ok()?;
    let stored = Base64::encode_string(&packer.finish().ok()?);
    Some(if is_secret { Base64::encode_string(stored.as_bytes()) } else { stored })
}

/// Redacts the Secrets in a manifest and serializes it again, which also drops its comments.
fn manifest_without_secrets(manifest: &str) -> String {
    let Ok(mut objects) = objects_of(manifest) else {
        // It stays unreadable, because an empty manifest would pass every check.
        return "{ # The manifest was not valid YAML, and may have held secrets.\n".to_owned();
    };
    objects.iter_mut().for_each(crate::redact::redact);
    yaml::to_string_all(&objects)
}

fn objects_of(manifest: &str) -> Result<Vec<Value>, ReleaseError> {
    let documents = yaml::parse_all(manifest)?;
    let open = |document: Value| match document["items"].items() {
        [] => vec![document],
        items => items.to_vec(),
    };
    Ok(documents.into_iter().flat_map(open).filter(|object| !object.kind().is_empty()).collect())
}

fn parse(stored: &Value) -> Result<Value, ReleaseError> {
    let text = stored["data"]["release"].str();
    if text == REDACTED_DATA {
        return Err(ReleaseError::Redacted);
    }

    let mut packed = decode_base64(text).ok_or(ReleaseError::NotBase64)?;
    if stored.kind() != "ConfigMap" {
        packed = std::str::from_utf8(&packed).ok().and_then(decode_base64).ok_or(ReleaseError::NotBase64)?;
    }

    let release = if packed.starts_with(&[0x1f, 0x8b]) { unpack(&packed)? } else { packed };
    let limits = json::Limits { bytes_max: RELEASE_BYTES_MAX, ..json::Limits::default() };
    Ok(json::parse_within(&release, limits)?)
}

fn read(stored: &Value) -> Result<Option<Value>, ReleaseError> {
    let release = parse(stored)?;
    if release["info"]["status"] != "deployed" {
        return Ok(None);
    }
    let mut objects = objects_of(release["manifest"].str())?;
    objects.retain(|object| object.kind() != "Secret");
    Ok(Some(value!({
        "revision": &release["version"], "chart": &release["chart"]["metadata"]["name"],
        "kubeVersion": &release["chart"]["metadata"]["kubeVersion"],
        "hasValues": !release["config"].is_empty(), "objects": objects,
    })))
}

fn unpack(packed: &[u8]) -> Result<Vec<u8>, ReleaseError> {
    let mut release = Vec::new();
    let read = GzDecoder::new(packed).take(RELEASE_BYTES_MAX as u64 + 1).read_to_end(&mut release);
    read.map_err(ReleaseError::InvalidGzip)?;
    if release.len() > RELEASE_BYTES_MAX {
        return Err(ReleaseError::TooLarge);
    }
    Ok(release)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(status: &str, manifest: &str) -> Value {
        let release = value!({
            "name": "web", "version": 3, "info": {"status": status}, "config": {"password": "hunter2"}, "manifest": manifest,
        });
        let mut packer = GzEncoder::new(Vec::new(), Compression::default());
        packer.write_all(json::to_string(&release).as_bytes()).unwrap();
        let once = Base64::encode_string(&packer.finish().unwrap());
        value!({
            "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "metadata": {"name": "sh.helm.release.v1.web.v3"},
            "data": {"release": Base64::encode_string(once.as_bytes())},
        })
    }

    #[test]
    fn manifests_are_kept_without_values_and_secrets() {
        let manifest = "---\n# Source: a.yaml\nkind: ConfigMap\nmetadata: {name: a}\n---\nkind: Secret\ndata: {p: aHVudGVyMg==}\n";
        let mut kept = secret("deployed", manifest);
        keep_manifests(&mut kept);
        let objects = value!([{"kind": "ConfigMap", "metadata": {"name": "a"}}]);
        assert_eq!(kept["release"]["objects"], objects);
        assert_eq!(kept["release"]["revision"], 3);
        crate::redact::redact(&mut kept);
        let text = kept.to_string();
        assert!(!text.contains("hunter2") && !text.contains("aHVudGVyMg"), "{text}");
        let mut old = secret("superseded", manifest);
        keep_manifests(&mut old);
        assert!(old["release"].is_null());
    }

    #[test]
    fn a_release_in_a_config_map_is_read_and_copied_without_its_values() {
        let secret = secret("deployed", "{kind: Service, metadata: {name: a}}");
        let once = String::from_utf8(decode_base64(secret["data"]["release"].str()).unwrap()).unwrap();
        let mut stored = value!({"kind": "ConfigMap", "metadata": {"labels": {"owner": "helm"}}, "data": {"release": once}});
        assert_eq!(StoredRelease::of(&stored).unwrap().values, Some(value!({"password": "hunter2"})));

        crate::redact::redact_for_copy(&mut stored);
        assert_eq!(StoredRelease::of(&stored).unwrap().values, None);
        assert!(!parse(&stored).unwrap().to_string().contains("hunter2"));

        keep_manifests(&mut stored);
        assert_eq!(stored["release"]["objects"][0].kind(), "Service");
    }

    #[test]
    fn an_unreadable_release_reports_the_reason() {
        let mut broken = secret("deployed", "").with(&["data", "release"], "b29wcw==");
        keep_manifests(&mut broken);
        assert_eq!(broken["release"]["error"], "expected value at line 1 column 1");
    }
}
