//! Tracks the objects that a run creates, so that its cleanup deletes nothing else.

use crate::{Client, ClientError, Step, StepError, Target, execute};
use api::{ApiError, Request, Verb};
use object::{ObjectExt, Value};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

/// The UIDs of created objects, by `GROUP/RESOURCE/NAMESPACE/NAME`.
pub type CreatedObjects = BTreeMap<String, String>;

/// A client that records what it creates.
pub struct TrackingClient<'a, C> {
    client: &'a C,
    created: RefCell<CreatedObjects>,
    /// Whether only recorded objects are deleted.
    protects_others: bool,
    on_create: &'a dyn Fn(&CreatedObjects),
}

fn key(request: &Request, name: &str) -> String {
    format!("{}/{}/{}/{name}", request.group, request.resource, request.namespace)
}

impl<'a, C: Client> TrackingClient<'a, C> {
    /// Starts with nothing recorded. Deletions pass unchanged.
    pub fn new(client: &'a C) -> Self {
        Self { client, created: RefCell::default(), protects_others: false, on_create: &|_| {} }
    }

    /// Deletes only recorded objects, with their UID as a precondition. `on_create` can store the record for a later process.
    pub fn protecting_others(
        client: &'a C,
        created: CreatedObjects,
        on_create: &'a dyn Fn(&CreatedObjects),
    ) -> Self {
        Self { client, created: RefCell::new(created), protects_others: true, on_create }
    }

    pub fn into_created(self) -> CreatedObjects {
        self.created.into_inner()
    }

    /// Executes a step, unless its `ifCreated` names an object that this run has not created.
    pub async fn step(&self, step: &Step) -> Result<(), StepError> {
        if let Some(target) = &step.if_created
            && !self.has_created(target).await.map_err(|error| StepError::request(target, error))?
        {
            return Ok(());
        }
        execute(self, &step.action, step.patience, 0).await
    }

    async fn has_created(&self, target: &Target) -> Result<bool, ApiError> {
        let get = Request::get(&target.resource, &target.namespace, &target.name);
        let Some(uid) = self.uid(&get) else { return Ok(false) };
        match self.client.request(get).await {
            Err(error) if error.is_not_found() => Ok(false),
            found => Ok(found?.uid() == uid),
        }
    }

    fn uid(&self, request: &Request) -> Option<String> {
        self.created.borrow().get(&key(request, &request.name)).cloned()
    }
}

impl<C: Client> Client for TrackingClient<'_, C> {
    async fn request(&self, request: Request) -> Result<Value, ApiError> {
        match request.verb {
            Verb::Create if request.subresource.is_empty() && request.options.dry_run.is_empty() => {
                let object = self.client.request(request.clone()).await?;
                self.created.borrow_mut().insert(key(&request, object.name()), object.uid().to_owned());
                (self.on_create)(&self.created.borrow());
                Ok(object)
            }
            Verb::Delete if self.protects_others => {
                let Some(uid) = self.uid(&request) else { return Ok(Value::Null) };
                match self
                    .client
                    .request(request.with(|options| options.preconditions.uid = Some(uid.as_str().into())))
                    .await
                {
                    // Another object has taken the name.
                    Err(error) if error.is_conflict() && error.to_string().contains("UID") => Ok(Value::Null),
                    other => other,
                }
            }
            _ => self.client.request(request).await,
        }
    }

    async fn sleep(&self, time: Duration) {
        self.client.sleep(time).await;
    }

    fn watch(&self, target: &Target) -> impl AsyncFnMut(Duration) {
        self.client.watch(target)
    }

    fn elapsed(&self) -> Duration {
        self.client.elapsed()
    }

    async fn snapshot(&self) -> Result<View, ClientError> {
        self.client.snapshot().await
    }

    async fn run_command(&self, command: &str, variables: &[(&str, &str)]) -> Result<String, ClientError> {
        self.client.run_command(command, variables).await
    }
}
