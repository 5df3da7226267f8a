//! A cache of serialized OpenAPI documents.
//!
//! The built-in documents of a Kubernetes version are generated once per process. Only documents affected by
//! CRDs are regenerated.

use std::sync::{Arc, LazyLock, OnceLock};

use schema::{KubernetesVersion, Schema};

use crate::digest;
use crate::node::{Fields, Node};
use crate::openapi;
use crate::served::ServedApis;

/// A serialized document and its hash.
#[derive(Debug)]
pub(crate) struct CachedDocument {
    pub(crate) text: Arc<[u8]>,
    pub(crate) digest: String,
    /// The protobuf form, generated on first use.
    protobuf: OnceLock<Arc<[u8]>>,
}

/// The documents of one Kubernetes version without CRDs.
struct VersionDocuments {
    v2: OnceLock<Arc<CachedDocument>>,
    /// Sorted by name.
    v3: Vec<(String, OnceLock<Arc<CachedDocument>>)>,
}

static DOCUMENTS: [LazyLock<VersionDocuments>; KubernetesVersion::SUPPORTED.len()] = [
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_29)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_30)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_31)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_32)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_33)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_34)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_35)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_36)),
    LazyLock::new(|| VersionDocuments::new(KubernetesVersion::V1_37)),
];

impl CachedDocument {
    fn new(text: String) -> Arc<Self> {
        let text = text.into_bytes();
        Arc::new(Self { digest: digest::document(&text), text: text.into(), protobuf: OnceLock::new() })
    }

    /// Returns OpenAPI v2 as a protocol buffer.
    pub(crate) fn v2_protobuf(&self, served: &ServedApis<'_>) -> Arc<[u8]> {
        let make = || openapi::protobuf::v2(&openapi::v2_document(served)).into();
        self.protobuf.get_or_init(make).clone()
    }

    /// Returns a document of OpenAPI v3 as a protocol buffer.
    pub(crate) fn v3_protobuf(&self, served: &ServedApis<'_>, name: &str) -> Arc<[u8]> {
        let make =
            || openapi::v3_document(served, name).map_or_else(Vec::new, |it| openapi::protobuf::v3(&it));
        self.protobuf.get_or_init(|| make().into()).clone()
    }
}

impl VersionDocuments {
    fn new(version: KubernetesVersion) -> Self {
        let names = openapi::v3_names(&own(Schema::for_version(version)));
        Self { v2: OnceLock::new(), v3: names.into_iter().map(|name| (name, OnceLock::new())).collect() }
    }
}

/// Returns the built-in APIs, without CRDs.
fn own(schema: &'static Schema) -> ServedApis<'static> {
    ServedApis { schema, custom: &[] }
}

fn documents_of(served: &ServedApis<'_>) -> &'static VersionDocuments {
    &DOCUMENTS[served.schema.version().index()]
}

pub(crate) fn v2(served: &ServedApis<'_>) -> Arc<CachedDocument> {
    let make = |served: &ServedApis<'_>| CachedDocument::new(openapi::v2_document(served).to_plain_json());
    if served.custom.is_empty() {
        return documents_of(served).v2.get_or_init(|| make(&own(served.schema))).clone();
    }
    make(served)
}

/// Returns a document of OpenAPI v3 by its name.
pub(crate) fn v3(served: &ServedApis<'_>, name: &str) -> Option<Arc<CachedDocument>> {
    let documents_of = documents_of(served);
    match documents_of.v3.binary_search_by(|(known, _)| (**known).cmp(name)) {
        Ok(found) => {
            let (name, document) = &documents_of.v3[found];
            let make =
                || openapi::v3_document(&own(served.schema), name).unwrap_or_else(|| Fields::new().into());
            Some(document.get_or_init(|| CachedDocument::new(make().to_json())).clone())
        }
        Err(_) => openapi::v3_document(served, name).map(|document| CachedDocument::new(document.to_json())),
    }
}

/// Returns the OpenAPI v3 index, which lists the URL and hash of each document.
pub(crate) fn index(served: &ServedApis<'_>) -> String {
    let place = |name: String| {
        let digest = v3(served, &name).map(|document| document.digest.clone()).unwrap_or_default();
        let place = Fields::new().with("serverRelativeURL", format!("/openapi/v3/{name}?hash={digest}"));
        (name.into(), place.into())
    };
    let paths = openapi::v3_names(served).into_iter().map(place).collect();
    Node::from(Fields::new().with("paths", Fields(paths))).to_json()
}

/// Generates all documents of a version ahead of the first request.
///
/// This takes tens of milliseconds, so a server calls it on a background thread at startup.
pub fn prepare(version: KubernetesVersion) {
    let served = own(Schema::for_version(version));
    drop((index(&served), v2(&served)));
}
