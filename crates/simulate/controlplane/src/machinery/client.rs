//! A rate-limited API client, one per controller, that behaves like client-go's typed clients.

use super::events::EventCache;
use super::ratelimit::TokenBucket;
use super::transport::{Events, Purpose, Transport, TransportError};
use apiserver::{ApiError, Body, PatchType, Request, Response, WatchEvent};
use object::{GroupVersionResource, Text, Value};
use sim::Ctx;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

/// Maximum retries of a request whose response asks for a retry (client-go `rest/with_retry.go`).
const RETRIES_MAX: u32 = 10;

/// Which objects of a resource a list or a watch covers.
#[derive(Clone, Debug, Default)]
pub struct ListScope {
    /// The namespace; empty for all.
    pub namespace: Text,
    /// A label selector in the query's syntax; empty for all.
    pub label_selector: Text,
    /// A field selector in the query's syntax; empty for all.
    pub field_selector: Text,
}

/// The `resourceVersion` semantics of a list or watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadFrom {
    /// Whatever the cache has (`resourceVersion=0`).
    Any,
    /// The newest state (no `resourceVersion`).
    Newest,
    /// Anything from this revision on.
    NotOlderThan(u64),
    /// What happened after this revision (watch only).
    After(u64),
    /// All objects first, then a bookmark (watch only), not older than the revision if there is one.
    WatchList(Option<u64>),
}

/// A list response.
#[derive(Clone, Debug)]
pub struct ListResponse {
    pub items: Vec<Value>,
    /// The list's own resourceVersion.
    pub revision: u64,
}

/// An open watch.
pub struct WatchStream(Events);

impl WatchStream {
    /// Waits for the next event; `None` when the watch is over.
    pub async fn next(&self) -> Option<WatchEvent> {
        self.0.next().await
    }
}

#[derive(Clone, Debug, Default)]
pub struct DeleteOptions {
    /// The grace period in seconds; `None` for the object's default.
    pub grace_period_s: Option<i64>,
    /// A precondition on the object's UID.
    pub uid: Option<Text>,
    /// A precondition on the object's resourceVersion.
    pub resource_version: Option<Text>,
    /// `Orphan`, `Background` or `Foreground`; `None` for the kind's default.
    pub propagation: Option<&'static str>,
}

/// A client of the API with its own user agent and its own rate limit.
pub struct Client {
    pub(super) ctx: Ctx,
    transport: Rc<Transport>,
    user_agent: Text,
    bucket: TokenBucket,
    timeout: Option<Duration>,
    watch_list: Cell<bool>,
    pub(super) recorded: RefCell<EventCache>,
}

impl Client {
    /// Creates a client. `qps` and `burst` are not shared with other clients of the process.
    pub fn new(ctx: &Ctx, transport: &Rc<Transport>, user_agent: &str, qps: f64, burst: f64) -> Rc<Self> {
        Rc::new(Self {
            ctx: ctx.clone(),
            transport: transport.clone(),
            user_agent: user_agent.into(),
            bucket: TokenBucket::new(qps, burst, ctx.now()),
            timeout: None,
            watch_list: Cell::new(true),
            recorded: RefCell::default(),
        })
    }

    /// Creates a client whose requests time out after `timeout`, as for leader election.
    pub fn with_timeout(
        ctx: &Ctx,
        transport: &Rc<Transport>,
        user_agent: &str,
        (qps, burst): (f64, f64),
        timeout: Duration,
    ) -> Rc<Self> {
        Rc::new(Self {
            ctx: ctx.clone(),
            transport: transport.clone(),
            user_agent: user_agent.into(),
            bucket: TokenBucket::new(qps, burst, ctx.now()),
            timeout: (!crate::bugs::has(ctx, "k8s-65094")).then_some(timeout),
            watch_list: Cell::new(true),
            recorded: RefCell::default(),
        })
    }

    /// Chooses whether reflectors list by watching (client-go's gate `WatchListClient`, on since 1.35).
    pub fn set_watch_list(&self, on: bool) {
        self.watch_list.set(on);
    }

    pub(super) fn user_agent(&self) -> &str {
        &self.user_agent
    }

    pub(super) fn uses_watch_list(&self) -> bool {
        self.watch_list.get()
    }

    /// Adds the user agent, and moves the request out of the futures that send it, which are often copied.
    fn prepare(&self, mut request: Request) -> Rc<Request> {
        request.user_agent = self.user_agent.clone();
        Rc::new(request)
    }

    async fn send(
        &self,
        request: Rc<Request>,
        purpose: Purpose,
    ) -> Result<(Response, Option<Events>), ApiError> {
        let mut tries = 0;
        loop {
            let wait = self.bucket.reserve(self.ctx.now());
            if !wait.is_zero() {
                self.ctx.sleep(wait).await;
            }
            let sent = self.transport.send(&request, purpose);
            let outcome = match self.timeout {
                Some(limit) => self.ctx.timeout(limit, sent).await.map_err(|_| ApiError::TimedOut)?,
                None => sent.await,
            };
            let (response, events) = outcome.map_err(|error| match error {
                TransportError::Refused => ApiError::Refused,
                TransportError::Lost => ApiError::Disconnected,
            })?;
            if response.code < 400 {
                return Ok((response, events));
            }
            match response.retry_after_s {
                Some(seconds) if tries < RETRIES_MAX && (response.code == 429 || response.code >= 500) => {
                    tries += 1;
                    self.ctx.sleep(Duration::from_secs(seconds.into())).await;
                    self.ctx.world::<crate::World>().retried(&self.ctx, &request);
                }
                _ => return Err(response.to_error()),
            }
        }
    }

    /// Sends a request and returns the object in the response.
    pub fn request(&self, request: Request) -> impl Future<Output = Result<Value, ApiError>> {
        let request = self.prepare(request);
        async move {
            let (response, _) = self.send(request, Purpose::Answer).await?;
            match response.body {
                Body::Object(object) => Ok(object),
                Body::List(list) => Ok(list.to_value()),
                Body::Text(_) | Body::Watch(_) | Body::Container(_) => Ok(Value::Null),
            }
        }
    }

    /// Reads the latest state of an object.
    pub async fn get(
        &self,
        resource: &GroupVersionResource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, ApiError> {
        self.request(Request::get(resource, namespace, name)).await
    }

    /// Creates an object in the namespace of its metadata.
    pub async fn create(&self, resource: &GroupVersionResource, object: &Value) -> Result<Value, ApiError> {
        let outcome = self.request(Request::create(resource, object.clone())).await;
        if outcome.as_ref().is_err_and(ApiError::is_outcome_unknown) {
            let world = self.ctx.world::<crate::World>();
            world.create_outcome_unknown(self.ctx.now(), resource, object);
        }
        outcome
    }

    pub async fn update(&self, resource: &GroupVersionResource, object: &Value) -> Result<Value, ApiError> {
        self.request(Request::update(resource, object.clone())).await
    }

    /// Updates an object's status subresource.
    pub async fn update_status(
        &self,
        resource: &GroupVersionResource,
        object: &Value,
    ) -> Result<Value, ApiError> {
        self.request(Request::update(resource, object.clone()).with_subresource("status")).await
    }

    /// Applies a merge patch. `subresource` is `""` or `status`.
    pub async fn merge_patch(
        &self,
        resource: &GroupVersionResource,
        namespace: &str,
        name: &str,
        subresource: &str,
        patch: Value,
    ) -> Result<Value, ApiError> {
        let request = Request::patch(resource, namespace, name, PatchType::Merge, patch);
        self.request(request.with_subresource(subresource)).await
    }

    /// Applies a JSON patch.
    pub async fn json_patch(
        &self,
        resource: &GroupVersionResource,
        namespace: &str,
        name: &str,
        patch: Value,
    ) -> Result<Value, ApiError> {
        self.request(Request::patch(resource, namespace, name, PatchType::Json, patch)).await
    }

    pub async fn delete(
        &self,
        resource: &GroupVersionResource,
        namespace: &str,
        name: &str,
        options: &DeleteOptions,
    ) -> Result<Value, ApiError> {
        let request = Request::delete(resource, namespace, name).with(|wanted| {
            wanted.grace_period_seconds = options.grace_period_s;
            wanted.preconditions.uid.clone_from(&options.uid);
            wanted.preconditions.resource_version.clone_from(&options.resource_version);
            wanted.propagation_policy = options.propagation.map(Text::from);
        });
        self.request(request).await
    }

    /// Lists the latest state of the objects in `scope`.
    pub async fn list_newest(
        &self,
        resource: &GroupVersionResource,
        scope: &ListScope,
    ) -> Result<ListResponse, ApiError> {
        self.list(resource, scope, ReadFrom::Newest, Purpose::Answer).await
    }

    /// Lists on behalf of a reflector.
    pub(super) async fn reflect(
        &self,
        resource: &GroupVersionResource,
        scope: &ListScope,
        from: ReadFrom,
    ) -> Result<ListResponse, ApiError> {
        self.list(resource, scope, from, Purpose::Reflection).await
    }

    async fn list(
        &self,
        resource: &GroupVersionResource,
        scope: &ListScope,
        from: ReadFrom,
        purpose: Purpose,
    ) -> Result<ListResponse, ApiError> {
        let mut request = Request::list(resource, &scope.namespace);
        select(&mut request, scope);
        match from {
            ReadFrom::Any => request.options.resource_version = "0".into(),
            ReadFrom::NotOlderThan(revision) | ReadFrom::After(revision) => {
                request.options.resource_version = revision.to_string().into();
            }
            ReadFrom::Newest | ReadFrom::WatchList(_) => {}
        }
        let (response, _) = self.send(self.prepare(request), purpose).await?;
        let Body::List(list) = response.body else { unreachable!("a list is answered with a list") };
        Ok(ListResponse { items: list.items, revision: list.revision })
    }

    pub(crate) async fn watch(
        &self,
        resource: &GroupVersionResource,
        scope: &ListScope,
        from: ReadFrom,
        timeout: Duration,
    ) -> Result<WatchStream, ApiError> {
        let mut request = Request::watch(resource, &scope.namespace);
        select(&mut request, scope);
        let options = &mut request.options;
        options.allow_watch_bookmarks = true;
        options.timeout_s = Some(timeout.as_secs());
        match from {
            ReadFrom::Any => options.resource_version = "0".into(),
            ReadFrom::After(revision) | ReadFrom::NotOlderThan(revision) => {
                options.resource_version = revision.to_string().into();
            }
            ReadFrom::WatchList(revision) => {
                options.send_initial_events = Some(true);
                options.resource_version_match = "NotOlderThan".into();
                if let Some(revision) = revision {
                    options.resource_version = revision.to_string().into();
                }
            }
            ReadFrom::Newest => {}
        }
        let (_, events) = self.send(self.prepare(request), Purpose::Watch).await?;
        Ok(WatchStream(events.expect("a watch was asked for")))
    }
}

fn select(request: &mut Request, scope: &ListScope) {
    request.options.label_selector = scope.label_selector.clone();
    request.options.field_selector = scope.field_selector.clone();
}
