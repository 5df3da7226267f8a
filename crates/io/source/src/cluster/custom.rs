//! Lists the custom resources that [`CUSTOM`](crate::CUSTOM) selects, with bounded memory.
//!
//! One short page of each resource is enough for most of them. The others are then read one at a time, the smallest
//! first, so that the limits exclude the same large resources in every run.

use super::discovery::Resource;
use super::list::{LISTS_AT_ONCE, ListError, ListOutcome, ListResults, Lister, PAGE_OBJECTS, items};
use super::page_size::PageSize;
use super::selection::Omission;
use futures::{StreamExt, stream};
use object::{OrderBy, Value, json};

/// The limit for the objects of one custom resource that is not requested by name, in bytes of JSON.
pub const CUSTOM_KIND_BYTES_MAX: usize = 128 << 20;

/// The limit for the objects of all custom resources that are not requested by name, in bytes of JSON.
pub const CUSTOM_BYTES_MAX: usize = 256 << 20;

/// The size of the first page, which is requested before the size of the objects is known.
const FIRST_PAGE_OBJECTS: usize = 100;

/// The intended size of later pages. The API server and Seaworthy each hold a whole page in memory.
const PAGE_BYTES: usize = 8 << 20;

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The bytes that may still be read.
struct Budget {
    left: usize,
}

impl Budget {
    /// Succeeds if a resource of this size is within both limits.
    fn allows(&self, bytes: usize) -> Result<(), ListError> {
        if bytes > CUSTOM_KIND_BYTES_MAX {
            Err(ListError::KindTooLarge)
        } else if bytes > self.left {
            Err(ListError::TotalTooLarge)
        } else {
            Ok(())
        }
    }
}

/// What the first page shows about a resource that has more pages.
struct Estimate<'r> {
    resource: &'r Resource,
    object_bytes: usize,
    /// `usize::MAX` if the server does not count the remaining objects.
    total_bytes: usize,
}

impl Lister<'_> {
    /// Lists custom resources. A forbidden list is not repeated in each namespace, because a cluster may have a
    /// thousand CRDs.
    pub(super) async fn list_custom(&self, resources: &[&Resource], listed: &mut ListResults) {
        let mut budget = Budget { left: CUSTOM_BYTES_MAX };
        let mut longer = Vec::new();

        let requests = resources.iter().filter(|resource| resource.omission().is_none());
        let requests = requests.map(|resource| async move {
            if self.is_custom_forbidden(resource).await {
                return (*resource, Err(ListError::Forbidden));
            }

            let path = self.path(resource, self.namespace_of(resource));
            (*resource, self.page(&path, resource, &mut PageSize::new(Some(FIRST_PAGE_OBJECTS))).await)
        });
        let mut pages = stream::iter(requests).buffered(LISTS_AT_ONCE);
        while let Some((resource, page)) = pages.next().await {
            let page = match page {
                Ok(page) => page,
                Err(error) => {
                    listed.add(self.outcome(resource, Err(error)));
                    continue;
                }
            };

            let mut objects = self.redacted(items(&page, resource));
            let bytes = trim(&mut objects);
            let metadata = &page["metadata"];
            if metadata["continue"].str().is_empty() {
                let read =
                    budget.allows(bytes).map(|()| (objects, metadata["resourceVersion"].str().to_owned()));
                budget.left -= if read.is_ok() { bytes } else { 0 };
                listed.add(self.outcome(resource, read));
            } else {
                // The page is dropped, because its continue token may expire before the resource's turn.
                let object_bytes = (bytes / objects.len().max(1)).max(1);
                let remaining =
                    usize::try_from(metadata["remainingItemCount"].int()).ok().filter(|count| *count > 0);
                let total_bytes =
                    remaining.unwrap_or(usize::MAX).saturating_mul(object_bytes).saturating_add(bytes);
                longer.push(Estimate { resource, object_bytes, total_bytes });
            }
        }

        // The smallest come first, so that the budget covers as many resources as possible.
        longer.order_by_key(|estimate| estimate.total_bytes);
        for estimate in longer {
            let mut read = self.all_pages(&estimate, &mut budget).await;
            // The continue token has expired, so the list starts again.
            if read.as_ref().is_err_and(|error| error.has_code(410)) {
                read = self.all_pages(&estimate, &mut budget).await;
            }
            listed.add(self.outcome(estimate.resource, read));
        }

        listed.notes.extend(omission_note(resources));
    }

    /// Returns all objects of a resource and their resourceVersion, and deducts their size from the budget.
    async fn all_pages(
        &self,
        estimate: &Estimate<'_>,
        budget: &mut Budget,
    ) -> Result<(Vec<Value>, String), ListError> {
        let Estimate { resource, object_bytes, .. } = *estimate;
        let mut objects = Vec::new();
        let mut bytes = 0;
        let mut keep = |mut page: Vec<Value>| {
            bytes += trim(&mut page);
            objects.append(&mut page);
            budget.allows(bytes)
        };
        let path = self.path(resource, self.namespace_of(resource));
        let page_objects = (PAGE_BYTES / object_bytes).clamp(1, PAGE_OBJECTS);
        let revision = self.pages(&path, resource, Some(page_objects), &mut keep).await?;
        budget.left -= bytes;
        Ok((objects, revision))
    }

    pub(super) fn outcome<'r>(
        &self,
        resource: &'r Resource,
        read: Result<(Vec<Value>, String), ListError>,
    ) -> ListOutcome<'r> {
        let ((objects, revision), error) = match read {
            Ok(read) => (read, None),
            // The CRD was deleted after discovery.
            Err(error) if error.has_code(404) => Default::default(),
            // The server's message names the resource, which would give each resource a reason of its own.
            Err(error) if error.has_code(403) => (Default::default(), Some(ListError::Forbidden)),
            Err(error) => (Default::default(), Some(error)),
        };
        self.count(objects.len());
        self.finish(resource);
        let namespace = self.namespace_of(resource).map(str::to_owned);
        ListOutcome { resource, namespace, objects, error, revision, is_stored_form: false, began: None }
    }
}

/// Removes the metadata that repeats the rest of each object, and returns the remaining size in bytes of JSON.
fn trim(objects: &mut [Value]) -> usize {
    let trim = |object: &mut Value| {
        // Who wrote the spec and the status, and when, shows whether an operator keeps up.
        let outline = |entry: &Value| {
            let fields: Value =
                entry["fieldsV1"].entries().map(|(field, _)| (field.clone(), Value::map())).collect();
            entry.clone().with(&["fieldsV1"], fields)
        };
        let managers: Value = object["metadata"]["managedFields"].items().iter().map(outline).collect();

        object.set_or_omit(&["metadata", "managedFields"], managers);
        object.remove(&["metadata", "annotations", LAST_APPLIED]);
        json::to_vec(object).len()
    };
    objects.iter_mut().map(trim).sum()
}

/// Names the API groups with stored objects that were not read.
fn omission_note(resources: &[&Resource]) -> Option<String> {
    let is_stored =
        |resource: &&&Resource| matches!(resource.omission(), Some(Omission::Credentials | Omission::Data));
    let mut groups: Vec<&str> = resources.iter().filter(is_stored).map(|resource| &*resource.group).collect();
    groups.dedup();
    (!groups.is_empty()).then(|| {
        format!(
            "custom resources that only store records or credentials were not read (in {})",
            groups.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_must_fit_its_own_limit_and_the_rest_of_the_total() {
        let check = |left, bytes| Budget { left }.allows(bytes);
        assert!(check(CUSTOM_BYTES_MAX, CUSTOM_KIND_BYTES_MAX).is_ok() && check(0, 0).is_ok());
        assert!(matches!(check(CUSTOM_BYTES_MAX, CUSTOM_KIND_BYTES_MAX + 1), Err(ListError::KindTooLarge)));
        assert!(matches!(check(10, 11), Err(ListError::TotalTooLarge)));
    }
}
