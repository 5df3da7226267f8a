//! Lists resources in pages, and namespace by namespace if RBAC forbids a cluster-wide list.

use super::discovery::{Discovered, Resource, retry_policy};
use super::page_size::{PageSize, has_broken_off, has_timed_out, with_parameter};
use super::permissions::Permissions;
use super::{is_namespace, names, watch_list};
use crate::helm::{RELEASE_TYPE, keep_manifests};
use crate::redact::{redact_except, redact_for_copy};
use crate::{CUSTOM_BYTES_MAX, CUSTOM_KIND_BYTES_MAX, Options, Progress, ReadList, SourceError};
use futures::StreamExt;
use futures::stream;
use kubeclient::{Client, JSON, Request, RequestError, escape, expect_list, path_of};
use object::{GroupResource, GroupVersionResource, ObjectExt, OrderBy, Time, Value};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use view::{BackendTarget, METADATA_ONLY, Route, Unread, UnreadCause};

/// The page size of list requests.
pub const PAGE_OBJECTS: usize = 500;

/// The limit for the number of objects read from one cluster.
pub const OBJECTS_MAX: usize = 5_000_000;

/// The number of concurrent lists.
pub(super) const LISTS_AT_ONCE: usize = 6;

/// Asks for only the metadata of objects. A proxy that ignores this returns whole objects, which serve as well.
const METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";
const METADATA_LIST: &str = "PartialObjectMetadataList";

/// After this many consecutive requests without a response, no more are sent.
const UNANSWERED_MAX: u32 = 8;

/// The page size of each attempt. A list whose continue token expires is restarted, the second time without
/// pagination, as client-go's `tools/pager` does.
const ATTEMPTS: [Option<usize>; 3] = [Some(PAGE_OBJECTS), Some(PAGE_OBJECTS), None];

/// The limit for per-namespace lists after forbidden cluster-wide lists, over all resources.
const NAMESPACE_LISTS_MAX: usize = 2_000;

/// The limit for per-namespace lists of custom resources, if the user may list pods in all namespaces. The role of such a
/// user most likely omits the resource everywhere.
const CUSTOM_NAMESPACE_LISTS_MAX: usize = 200;

/// Why a list is incomplete.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum ListError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("Seaworthy skipped this resource type, because the API server had stopped responding")]
    Skipped,
    #[error("the total number of objects exceeds the limit of {}", OBJECTS_MAX)]
    TooManyObjects,
    #[error("the API server returned the same page of a list twice")]
    RepeatedPage,
    #[error("forbidden (403): RBAC does not allow the verb list")]
    Forbidden,
    #[error("the objects exceed the limit of {} MiB for one kind of custom resource", CUSTOM_KIND_BYTES_MAX >> 20)]
    KindTooLarge,
    #[error("the objects exceed the limit of {} MiB for all custom resources together", CUSTOM_BYTES_MAX >> 20)]
    TotalTooLarge,
}

impl ListError {
    pub(super) fn unread_cause(&self) -> UnreadCause {
        match self {
            Self::Forbidden => UnreadCause::Forbidden,
            Self::TooManyObjects | Self::KindTooLarge | Self::TotalTooLarge => UnreadCause::TooLarge,
            _ if self.has_code(403) => UnreadCause::Forbidden,
            _ => UnreadCause::Other,
        }
    }

    pub(super) fn is_forbidden(&self) -> bool {
        self.unread_cause() == UnreadCause::Forbidden
    }

    pub(super) fn has_code(&self, code: u16) -> bool {
        matches!(self, Self::Request(error) if error.code() == Some(code))
    }
}

/// The result of all lists.
#[derive(Debug, Default)]
pub(super) struct ListResults {
    pub objects: Vec<Value>,
    pub unread: Vec<Unread>,
    pub notes: Vec<String>,
    /// Resources that were not requested, but were listed because objects refer to them.
    pub named: Vec<GroupResource>,
    /// The complete lists.
    pub lists: Vec<ReadList>,
    /// See [`Loaded::is_namespaced_user`](crate::Loaded::is_namespaced_user).
    pub is_namespaced_user: bool,
    /// The start of the list of Leases, if that is complete and covers all namespaces.
    pub leases_listed_at: Option<Time>,
}

/// The pages of cluster-scoped lists by their path, which the reads of several namespaces share.
pub(super) type SharedPages = RefCell<BTreeMap<String, Result<Value, ListError>>>;

/// Lists resources and reports progress.
pub(super) struct Lister<'a> {
    pub client: &'a Client,
    pub options: &'a Options<'a>,
    pub permissions: Permissions,
    shared: Option<&'a SharedPages>,
    total: usize,
    objects: Cell<usize>,
    done: Cell<usize>,
    /// The number of consecutive requests without a response.
    unanswered: Cell<u32>,
    /// Whether streaming lists are still tried.
    streams: Cell<bool>,
    /// Groups whose aggregated API server is down, with the error.
    down: RefCell<BTreeMap<String, ListError>>,
}

/// The objects of one list, and the error if it is incomplete.
pub(super) struct ListOutcome<'a> {
    pub resource: &'a Resource,
    pub namespace: Option<String>,
    pub objects: Vec<Value>,
    pub error: Option<ListError>,
    pub revision: String,
    pub is_stored_form: bool,
    /// The API server's time before the first request. However slow the list is, its objects are not older.
    pub began: Option<Time>,
}

impl ListOutcome<'_> {
    pub(super) fn is_forbidden(&self) -> bool {
        self.error.as_ref().is_some_and(ListError::is_forbidden)
    }
}

impl<'a> Lister<'a> {
    pub(super) fn new(client: &'a Client, options: &'a Options<'a>, shared: Option<&'a SharedPages>) -> Self {
        let objects = Cell::new(0);
        let done = Cell::new(0);
        let unanswered = Cell::new(0);
        let streams = Cell::new(true);
        let down = RefCell::default();
        let permissions = Permissions::default();
        Self { client, options, permissions, shared, total: 0, objects, done, unanswered, streams, down }
    }

    /// Lists the requested resources among the discovered ones.
    pub(super) async fn list_all(mut self, discovered: &Discovered) -> Result<ListResults, SourceError> {
        let mut listed = ListResults::default();
        let namespaces = discovered.resources.iter().find(|resource| is_namespace(&resource.name()));
        let options = self.options;
        let is_named = |resource: &Resource| options.names_served(resource);
        let is_wanted =
            |resource: &&Resource| is_named(resource) && (resource.is_stored || !options.stored_form);
        let is_custom =
            |resource: &&Resource| options.wants_custom() && resource.is_extension && !is_named(resource);
        let mut custom: Vec<&Resource> = discovered.resources.iter().filter(is_custom).collect();
        let mut wanted: Vec<&Resource> = discovered.resources.iter().filter(is_wanted).collect();
        // Extension APIs come last, so that an aggregated API server that hangs delays nothing else.
        wanted.order_by_key(|resource| resource.is_extension);
        self.total = wanted.len() + custom.iter().filter(|resource| resource.omission().is_none()).count();

        if let (Some(namespace), Some(namespaces)) = (self.options.namespace, namespaces) {
            let mut outcome = self.list(namespaces, None).await;
            if outcome.is_forbidden() {
                listed.is_namespaced_user = true;
                self.get_namespace(namespace, &mut outcome).await;
            }
            if outcome.error.is_none() && outcome.objects.is_empty() {
                // A missing namespace would otherwise look healthy.
                let place = format!("context {}", self.client.context());
                return Err(SourceError::NoSuchNamespace { namespace: namespace.to_owned(), place });
            }
            let before = wanted.len();
            wanted.retain(|resource| !is_namespace(&resource.name()));
            if wanted.len() < before {
                listed.add(outcome);
            }
        }

        let within = |resource: &Resource| self.namespace_of(resource).map(str::to_owned);
        let outcomes = self.list_each(wanted).await;

        if let Some(nodes) = outcomes.iter().find(|outcome| outcome.resource.name().to_string() == "nodes") {
            listed.is_namespaced_user = nodes.is_forbidden() && self.options.namespace.is_some();
        }

        // RBAC may forbid a cluster-wide list, but allow it in some namespaces.
        let may_list_per_namespace = |outcome: &ListOutcome<'_>| {
            outcome.is_forbidden() && outcome.resource.namespaced && self.options.namespace.is_none()
        };
        let (forbidden, read): (Vec<_>, Vec<_>) = outcomes.into_iter().partition(may_list_per_namespace);
        let names = match read.iter().find(|outcome| is_namespace(&outcome.resource.name())) {
            Some(outcome) => names(&outcome.objects),
            None if forbidden.is_empty() => Vec::new(),
            None => match namespaces {
                Some(namespaces) => names(&self.list(namespaces, None).await.objects),
                None => Vec::new(),
            },
        };
        listed.extend(read);
        self.list_per_namespace(forbidden, &names, &mut listed).await;

        let named: Vec<&Resource> =
            named(&listed.objects, discovered).into_iter().filter(|resource| !is_named(resource)).collect();
        listed.named = named.iter().map(|resource| resource.name()).collect();
        for resource in named {
            listed.add(self.list(resource, within(resource)).await);
        }

        custom.retain(|resource| !listed.named.contains(&resource.name()));
        self.list_custom(&custom, &mut listed).await;
        self.add_definitions(discovered, &mut listed).await;
        self.add_bodies(discovered, &mut listed).await;

        Ok(listed)
    }

    /// Adds the CRDs of the requested custom objects, so that users' rules can be checked against their schemas. No role
    /// has to allow this, so a failure only leaves the CRDs unknown.
    async fn add_definitions(&self, discovered: &Discovered, listed: &mut ListResults) {
        let crds = discovered.resources.iter().find(|resource| resource.kind == "CustomResourceDefinition");
        let Some(crds) = crds.filter(|crds| !self.options.names_served(crds)) else { return };

        for resource in
            discovered.resources.iter().filter(|of| of.is_extension && self.options.names_served(of))
        {
            let name = resource.name().to_string();
            if listed.lists.iter().any(|list| list.resource == name && list.objects > 0) {
                let path =
                    format!("{}?fieldSelector=metadata.name%3D{}", self.path(crds, None), escape(&name));
                let Ok(page) = self.page(&path, crds, &mut PageSize::new(None)).await else { return };
                listed.objects.extend(self.redacted(items(&page, crds)));
            }
        }
    }

    /// Returns the namespace in which a resource is listed, or `None` for all namespaces.
    pub(super) fn namespace_of(&self, resource: &Resource) -> Option<&str> {
        self.options.namespace.filter(|_| resource.namespaced)
    }

    /// Lists resources namespace by namespace after their cluster-wide lists were forbidden.
    async fn list_per_namespace(
        &self,
        mut refused: Vec<ListOutcome<'_>>,
        namespaces: &[String],
        listed: &mut ListResults,
    ) {
        let mut tried = 0;
        let mut abandoned = Vec::new();
        refused.order_by_key(|outcome| (outcome.resource.is_extension, outcome.resource.name()));
        let is_tenant = refused.iter().any(|outcome| outcome.resource.kind == "Pod");
        let mut tried_custom = 0;
        for outcome in refused {
            tried += namespaces.len();
            tried_custom += if outcome.resource.is_extension && !is_tenant { namespaces.len() } else { 0 };
            if tried > NAMESPACE_LISTS_MAX || tried_custom > CUSTOM_NAMESPACE_LISTS_MAX {
                abandoned.push(outcome.resource.name().to_string());
                listed.add(outcome);
                continue;
            }
            let resource = outcome.resource;
            let lists = namespaces.iter().map(|namespace| self.list_if_allowed(resource, namespace));
            let single: Vec<ListOutcome<'_>> =
                stream::iter(lists).buffer_unordered(LISTS_AT_ONCE).collect().await;
            if single.iter().all(|outcome| outcome.error.is_some() && outcome.objects.is_empty()) {
                // Report one failure instead of one per namespace.
                listed.add(outcome);
            } else {
                listed.extend(single);
            }
        }
        if !abandoned.is_empty() {
            let what = abandoned.join(", ");
            listed.notes.push(format!(
                "too many namespaces to list {what} in each of them; select one with --namespace"
            ));
        }
    }

    /// Reads one list completely, and restarts it if it expires.
    pub(super) async fn list<'r>(
        &self,
        resource: &'r Resource,
        namespace: Option<String>,
    ) -> ListOutcome<'r> {
        let outcome = self.list_at(&self.path(resource, namespace.as_deref()), resource, namespace).await;
        self.finish(resource);
        outcome
    }

    /// Like [`Self::list`], for a path that may have selectors.
    pub(super) async fn list_at<'r>(
        &self,
        path: &str,
        resource: &'r Resource,
        namespace: Option<String>,
    ) -> ListOutcome<'r> {
        let objects = Vec::new();
        let revision = String::new();
        let began = self.client.server_time();
        let mut outcome =
            ListOutcome { resource, namespace, objects, error: None, revision, is_stored_form: false, began };
        if let Some((objects, revision)) = self.stream(path, resource).await {
            self.count(objects.len());
            outcome.objects = self.redacted(objects);
            outcome.revision = revision;
            outcome.is_stored_form = true;
            return outcome;
        }
        for page_objects in ATTEMPTS {
            self.objects.set(self.objects.get() - outcome.objects.len());
            outcome.objects.clear();
            let mut keep = |page: Vec<Value>| {
                self.count(page.len());
                outcome.objects.extend(page);
                if self.objects.get() > OBJECTS_MAX { Err(ListError::TooManyObjects) } else { Ok(()) }
            };
            let read = self.pages(path, resource, page_objects, &mut keep).await;
            (outcome.revision, outcome.error) = match read {
                Ok(revision) => (revision, None),
                Err(error) => (String::new(), Some(error)),
            };
            // The first page cannot expire, so a 410 for it means something else.
            let has_expired = outcome.error.as_ref().is_some_and(|error| error.has_code(410));
            if !has_expired || outcome.objects.is_empty() {
                break;
            }
        }
        outcome
    }

    /// Tries a streaming list if the stored form is requested. `None` means that the caller must paginate.
    async fn stream(&self, path: &str, resource: &Resource) -> Option<(Vec<Value>, String)> {
        if !self.options.stored_form || !self.streams.get() {
            return None;
        }
        let streamed = watch_list::read(self.client, path, &resource.kind).await;
        // If one stream hangs, all of them would.
        self.streams.set(streamed.is_ok() && self.streams.get());
        streamed.ok().flatten()
    }

    pub(super) fn count(&self, objects: usize) {
        self.objects.set(self.objects.get() + objects);
    }

    /// Reports that the list of a resource has ended.
    pub(super) fn finish(&self, resource: &Resource) {
        self.done.set((self.done.get() + 1).min(self.total));
        self.report(resource);
    }

    fn report(&self, resource: &Resource) {
        if let Some(report) = self.options.progress {
            let done = self.done.get();
            let total = self.total;
            let objects = self.objects.get();
            report(&Progress { done, total, objects, last: resource.name().to_string() });
        }
    }

    /// Returns one page. It is not requested if it has been read before, or is known to be forbidden.
    pub(super) async fn page(
        &self,
        path: &str,
        resource: &Resource,
        size: &mut PageSize,
    ) -> Result<Value, ListError> {
        let key = size.add_to(path);
        let shared = self.shared.filter(|_| !resource.namespaced);
        if let Some(page) = shared.and_then(|shared| shared.borrow().get(&key).cloned()) {
            return page;
        }
        if self.permissions.denies_list(resource) {
            return Err(ListError::Forbidden);
        }

        let page = self.request_page(path, resource, size).await;
        if page.as_ref().is_err_and(ListError::is_forbidden) {
            if resource.is_extension {
                self.permissions.was_custom_forbidden.set(true);
            }
            if let Some(namespace) = self.options.namespace {
                self.permissions.review(self.client, namespace).await;
            }
        }
        if let Some(shared) = shared {
            shared.borrow_mut().insert(key, page.clone());
        }
        page
    }

    /// Requests one page, unless the server is already known not to respond.
    async fn request_page(
        &self,
        path: &str,
        resource: &Resource,
        size: &mut PageSize,
    ) -> Result<Value, ListError> {
        if let Some(error) = self.down.borrow().get(&resource.group) {
            return Err(error.clone());
        }
        if self.unanswered.get() >= UNANSWERED_MAX {
            return Err(ListError::Skipped);
        }
        let answer = self.request_shrinking(path, resource, size).await;
        let code = answer.as_ref().err().map(RequestError::code);
        match &answer {
            Err(error) if resource.is_extension && matches!(error.code(), None | Some(503)) => {
                let is_new =
                    self.down.borrow_mut().insert(resource.group.clone(), error.clone().into()).is_none();
                // If one group after another does not respond, the API server itself is down.
                self.unanswered.set(self.unanswered.get() + u32::from(is_new && error.code().is_none()));
            }
            _ => self.unanswered.set(if code == Some(None) { self.unanswered.get() + 1 } else { 0 }),
        }

        let answer = expect_list(answer?)?;
        if !is_list_of(&answer, resource) {
            return Err(RequestError::unexpected(&format!("a list of {}", resource.plural), &answer).into());
        }
        Ok(answer)
    }

    /// Requests a page, with a smaller limit each time that it breaks off.
    async fn request_shrinking(
        &self,
        path: &str,
        resource: &Resource,
        size: &mut PageSize,
    ) -> Result<Value, RequestError> {
        let accept = if resource.is_on_demand { METADATA } else { JSON };
        // A timeout may also mean that the server is down, and each further attempt would take as long.
        let mut retries_timeout = !resource.is_extension && self.unanswered.get() == 0;

        loop {
            let retry = retry_policy(resource.is_extension, size.can_shrink());
            match self.client.request(Request::get(&size.add_to(path)).accept(accept).retry(retry)).await {
                Err(error) if size.can_shrink() && has_broken_off(&error) => {}
                Err(error) if size.can_shrink() && has_timed_out(&error) && retries_timeout => {
                    retries_timeout = false
                }
                response => return response,
            }
            size.shrink();
        }
    }

    /// Passes the objects of each page to `keep`, and returns the resourceVersion of the list.
    pub(super) async fn pages(
        &self,
        path: &str,
        resource: &Resource,
        page_objects: Option<usize>,
        keep: &mut impl FnMut(Vec<Value>) -> Result<(), ListError>,
    ) -> Result<String, ListError> {
        let mut token = String::new();
        let mut size = PageSize::new(page_objects);
        loop {
            let page =
                if token.is_empty() { path.to_owned() } else { with_parameter(path, "continue", &token) };
            let answer = self.page(&page, resource, &mut size).await?;
            size.count_complete_page();
            keep(self.redacted(items(&answer, resource)))?;
            match answer["metadata"]["continue"].str() {
                "" => return Ok(answer["metadata"]["resourceVersion"].str().to_owned()),
                same if same == token => {
                    return Err(ListError::RepeatedPage);
                }
                next => next.clone_into(&mut token),
            }
            self.report(resource);
        }
    }

    /// Redacts objects as the options require.
    pub(super) fn redacted(&self, mut objects: Vec<Value>) -> Vec<Value> {
        for object in &mut objects {
            if self.options.releases && !view::is_metadata_only(object) {
                keep_manifests(object);
            }
            ::redact::learn(object);
            match (self.options.secrets, self.options.stored_form) {
                (true, _) => {}
                (false, true) => redact_for_copy(object),
                (false, false) => redact_except(object, self.options.reduce_secrets),
            }
        }
        objects
    }

    pub(super) fn path(&self, resource: &Resource, namespace: Option<&str>) -> String {
        let Resource { group, version, plural, .. } = resource;
        let name = GroupVersionResource::new(group, version, plural);
        let path = path_of(&name, namespace.unwrap_or_default(), None);
        let omits_releases = self.options.on_demand.is_some_and(|on_demand| on_demand.omits_releases);
        match self.options.namespace {
            _ if omits_releases && resource.is_on_demand && plural == "secrets" => {
                format!("{path}?fieldSelector={}", escape(&format!("type!={RELEASE_TYPE}")))
            }
            Some(only) if is_namespace(&resource.name()) => {
                format!("{path}?fieldSelector=metadata.name%3D{}", escape(only))
            }
            _ => path,
        }
    }
}

/// Returns whether a list has the objects of this resource, and not those of another one or only their metadata.
fn is_list_of(list: &Value, resource: &Resource) -> bool {
    if list.kind().strip_suffix("List") == Some(&resource.kind)
        || resource.is_on_demand && list.kind() == METADATA_LIST
    {
        return true;
    }

    // A CRD can choose any `listKind`.
    let may_be_own =
        list.kind() == "List" || resource.is_extension && list.api_version() == resource.api_version();
    may_be_own && list["items"].items().iter().all(|item| ["", &resource.kind].contains(&item.kind()))
}

/// Returns the items of a page, with the `apiVersion` and `kind` that list items lack.
pub(super) fn items(page: &Value, resource: &Resource) -> Vec<Value> {
    let api_version = Value::from(resource.api_version());
    let kind = Value::from(&resource.kind);
    let item = |item: &Value| {
        let mut item = item.clone();
        item.set(&["apiVersion"], api_version.clone());
        item.set(&["kind"], kind.clone());
        if page.kind() == METADATA_LIST {
            item.set(&[METADATA_ONLY], true);
        }
        item
    };
    page["items"].items().iter().map(item).collect()
}

/// Returns the resources that Ingresses use as backends, which may be of any kind.
fn named<'d>(objects: &[Value], discovered: &'d Discovered) -> Vec<&'d Resource> {
    let mut kinds = BTreeSet::new();
    for ingress in objects.iter().filter(|object| object.kind() == "Ingress") {
        for backend in Route::all_of(ingress).into_iter().flat_map(|route| route.backends) {
            if let BackendTarget::Resource { group, kind } = backend.target {
                kinds.insert((group, kind));
            }
        }
    }
    let is_named = |resource: &&Resource| kinds.contains(&(resource.group.as_str(), resource.kind.as_str()));
    discovered.resources.iter().filter(is_named).collect()
}

impl ListResults {
    fn extend(&mut self, outcomes: Vec<ListOutcome<'_>>) {
        for outcome in outcomes {
            self.add(outcome);
        }
    }

    pub(super) fn add(&mut self, outcome: ListOutcome<'_>) {
        if let Some(error) = outcome.error {
            let read = outcome.objects.len();
            let reason = match read {
                0 => error.to_string(),
                _ => format!("{error} after {read} objects"),
            };
            let unread = Unread::new(&outcome.resource.name(), outcome.namespace.as_deref(), &reason);
            self.unread.push(unread.with_cause(error.unread_cause()));
        } else {
            let is_of_leases = outcome.resource.name() == GroupResource::new("coordination.k8s.io", "leases");
            if is_of_leases && outcome.namespace.is_none() {
                self.leases_listed_at = outcome.began;
            }
            self.lists.push(ReadList {
                resource: outcome.resource.name().to_string(),
                namespace: outcome.namespace,
                revision: outcome.revision,
                objects: outcome.objects.len(),
                is_stored_form: outcome.is_stored_form,
            });
        }
        self.objects.extend(outcome.objects);
    }
}
