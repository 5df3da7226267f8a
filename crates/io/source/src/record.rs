//! What a copy of a cluster says of itself: `.seaworthy/copy.json` in its archive, beside the objects.
//!
//! Hidden files are no manifests, so every other reader passes it over, Velero too.

use object::{GroupResource, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use view::Unread;

/// Where it lies in an archive.
pub const RECORD_PATH: &str = ".seaworthy/copy.json";

/// Marks an object that a copy holds only for Velero. The real object lies elsewhere in the archive.
pub const PLACEHOLDER_ANNOTATION: &str = "seaworthy.dev/placeholder";

/// The format that is written.
pub const RECORD_FORMAT: u32 = 1;

/// The largest record that is read: 64 MiB.
pub(crate) const RECORD_BYTES_MAX: u64 = 64 << 20;

/// What a copy of a cluster says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// The format, [`RECORD_FORMAT`]; what is of a later one is not understood.
    pub format: u32,
    /// When it was taken, by the API server's clock (RFC 3339).
    pub taken: String,
    /// The release that the API server told.
    #[serde(default)]
    pub kubernetes_version: String,
    /// Whether the values of Secrets are in it.
    #[serde(default)]
    pub secrets: bool,
    /// The only namespace that was read, if it was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The lists that were read.
    #[serde(default)]
    pub lists: Vec<ReadList>,
    /// What could not be read.
    #[serde(default)]
    pub unread: Vec<UnreadList>,
    /// The versions of groups that were served, as in `apps/v1`.
    #[serde(default)]
    pub served: Vec<String>,
    /// The configurations of kubelets, in JSON, each with the nodes that have it.
    #[serde(default)]
    pub kubelets: BTreeMap<String, Vec<String>>,
    /// What was done to the copy since, such as `rename`.
    #[serde(default)]
    pub changed_by: Vec<String>,
}

/// A list that was read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReadList {
    /// The resource, as in `deployments.apps`.
    pub resource: String,
    /// The namespace, where not all were read at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The revision as of which it was read.
    pub revision: String,
    /// How many objects there were.
    pub objects: usize,
    /// Whether they are as they were stored: a list that was not streamed has fields that the API server fills in.
    pub is_stored_form: bool,
}

/// A list that could not be read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadList {
    /// The resource, as in `deployments.apps`.
    pub resource: String,
    /// The namespace, if it is only that of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Why.
    pub reason: String,
    /// Whether nobody refused anything: the copy was made of files that did not hold it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_not_given: bool,
}

impl From<&Unread> for UnreadList {
    fn from(unread: &Unread) -> Self {
        Self {
            resource: unread.resource.to_string(),
            namespace: unread.namespace.as_deref().map(str::to_owned),
            reason: unread.reason.to_string(),
            is_not_given: unread.is_not_given,
        }
    }
}

impl Record {
    /// Reads one.
    ///
    /// # Errors
    /// With what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        let record: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if record.format > RECORD_FORMAT {
            return Err(format!(
                "the copy is of format {}, and this program knows up to {RECORD_FORMAT}: a newer one reads it",
                record.format
            ));
        }
        Ok(record)
    }

    /// Gives when it was taken.
    pub fn taken(&self) -> Option<Time> {
        Time::parse(&self.taken).ok()
    }

    /// Gives what could not be read, as views have it.
    pub fn unread(&self) -> impl Iterator<Item = Unread> {
        self.unread.iter().map(|unread| {
            let (resource, group) = unread.resource.split_once('.').unwrap_or((&unread.resource, ""));
            let resource = GroupResource::new(group, resource);
            if unread.is_not_given {
                return Unread::not_given(&resource, &unread.reason, BTreeSet::new());
            }
            Unread::new(&resource, unread.namespace.as_deref(), &unread.reason)
        })
    }
}
