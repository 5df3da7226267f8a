//! The metadata of a cluster copy: `.seaworthy/copy.json` in its archive.
//!
//! The file is hidden, so other readers, including Velero, skip it.

use object::{GroupResource, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use view::{RequestedApi, Unread, UnreadCause};

/// The path of the metadata in an archive.
pub const RECORD_PATH: &str = ".seaworthy/copy.json";

/// Marks an object that a copy contains only for Velero. The real object is elsewhere in the archive.
pub const PLACEHOLDER_ANNOTATION: &str = "seaworthy.dev/placeholder";

/// The format version that is written.
pub const RECORD_FORMAT: u32 = 1;

/// The size limit for the metadata: 64 MiB.
pub(crate) const RECORD_BYTES_MAX: u64 = 64 << 20;

/// The metadata of a cluster copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// The format version. Versions after [`RECORD_FORMAT`] are rejected.
    pub format: u32,
    /// When it was taken, by the API server's clock (RFC 3339).
    pub taken: String,
    /// The version that the API server reported.
    #[serde(default)]
    pub kubernetes_version: String,
    /// Whether the copy contains Secret values.
    #[serde(default)]
    pub secrets: bool,
    /// The namespace, if only one was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The lists that were read.
    #[serde(default)]
    pub lists: Vec<ReadList>,
    /// The lists that could not be read.
    #[serde(default)]
    pub unread: Vec<UnreadList>,
    /// The served group versions, such as `apps/v1`.
    #[serde(default)]
    pub served: Vec<String>,
    /// The deprecated APIs that clients had requested, if the API server's metrics could be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested_deprecated_apis: Option<Vec<RequestedApi>>,
    /// Each distinct kubelet configuration, in JSON, with the nodes that have it.
    #[serde(default)]
    pub kubelets: BTreeMap<String, Vec<String>>,
    /// The operations applied to the copy since it was taken, such as `rename`.
    #[serde(default)]
    pub changed_by: Vec<String>,
}

/// A list that was read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReadList {
    /// The resource, as in `deployments.apps`.
    pub resource: String,
    /// The namespace, unless all were listed at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The resourceVersion of the list.
    pub revision: String,
    /// The number of objects.
    pub objects: usize,
    /// Whether the list was streamed, so that objects are as stored. The API server fills in some fields of a
    /// plain list.
    pub is_stored_form: bool,
}

/// A list that could not be read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadList {
    /// The resource, as in `deployments.apps`.
    pub resource: String,
    /// The namespace, if only one is affected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    pub reason: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<UnreadCause>,
    /// Whether the copy was made from files that lacked the resource, as opposed to a failed request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_not_given: bool,
}

impl From<&Unread> for UnreadList {
    fn from(unread: &Unread) -> Self {
        Self {
            resource: unread.resource.to_string(),
            namespace: unread.namespace.as_deref().map(str::to_owned),
            reason: unread.reason.to_string(),
            cause: Some(unread.cause)
                .filter(|cause| matches!(cause, UnreadCause::Forbidden | UnreadCause::TooLarge)),
            is_not_given: unread.is_not_given,
        }
    }
}

/// Why the metadata of a copy cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    #[error(transparent)]
    Unreadable(std::io::Error),
    #[error(transparent)]
    Malformed(#[from] serde_json::Error),
    #[error(
        "the archive has a newer format (version {format}) than Seaworthy supports (up to \
         {}); upgrade Seaworthy",
        RECORD_FORMAT
    )]
    NewerFormat { format: u32 },
}

impl Record {
    /// Parses the JSON file.
    pub fn parse(text: &str) -> Result<Self, RecordError> {
        let record: Self = serde_json::from_str(text)?;
        if record.format > RECORD_FORMAT {
            return Err(RecordError::NewerFormat { format: record.format });
        }
        Ok(record)
    }

    /// Returns the time at which the archive was taken.
    pub fn taken(&self) -> Option<Time> {
        Time::parse(&self.taken).ok()
    }

    /// Returns how many of the listed objects were removed from a copy that now has `present` ones.
    pub(crate) fn missing_objects(&self, present: usize) -> usize {
        // A copy of one namespace may have been cut from a larger one, whose lists it keeps.
        let lists =
            self.lists.iter().filter(|list| self.namespace.is_none() || list.namespace == self.namespace);
        lists.map(|list| list.objects).fold(0, usize::saturating_add).saturating_sub(present)
    }

    /// Returns the unread lists in the form that a view uses.
    pub fn unread(&self) -> impl Iterator<Item = Unread> {
        self.unread.iter().map(|unread| {
            let (resource, group) = unread.resource.split_once('.').unwrap_or((&unread.resource, ""));
            let resource = GroupResource::new(group, resource);
            if unread.is_not_given {
                return Unread::not_given(&resource, &unread.reason, BTreeSet::new());
            }

            // Older copies record the HTTP status only in the reason.
            let implied =
                if unread.reason.contains("(403)") { UnreadCause::Forbidden } else { UnreadCause::Other };
            Unread::new(&resource, unread.namespace.as_deref(), &unread.reason)
                .with_cause(unread.cause.unwrap_or(implied))
        })
    }
}
