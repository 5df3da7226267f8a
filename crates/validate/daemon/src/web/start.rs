//! "Run now", with a form for the object if the task needs one.

use super::page::{Block, Input, Item, text};
use super::{ErrorResponse, RequestContext, WebResult, not_found};
use crate::manual::{ManualError, NamedObject};
use crate::queue::{Run, RunRequest};
use crate::task::Task;
use http::StatusCode;
use object::Value;
use report::ObjectRef;

/// Returns the button that starts a task.
pub(super) fn button(task: &Task) -> Item {
    let link = if task.needs_event() { "/runs/new" } else { "/runs" };
    Item { posts: Some(task.name.clone()), ..text("Run now").link(link) }
}

impl RequestContext<'_> {
    /// Shows the form for the object of a run.
    pub(super) fn new_run(&self) -> WebResult {
        self.require_admin()?;
        let task = self.server.engine.task(&self.field("task")).ok_or_else(|| not_found("task"))?;
        self.object_form(&task, None)
    }

    fn object_form(&self, task: &Task, error: Option<&ManualError>) -> WebResult {
        let input = |name: &'static str| {
            let mut value = self.field(name);
            if name == "namespace"
                && error.is_none()
                && let Some(trigger) = task.triggers.first()
            {
                value = trigger.target.namespace.clone();
            }
            Input { name, value, choices: if name == "kind" { task.kinds() } else { Vec::new() } }
        };
        let about = match error {
            Some(error) => text(redact::text(&format!("The run was not started: {error}."))).class("problem"),
            None => text("This task runs for one object. Name the object."),
        };
        let form = Block::Start(task.name.clone(), task.object_fields().into_iter().map(input).collect());
        let mut response =
            self.page(&format!("Run task {}", task.name), &[("", vec![Block::Line(vec![about]), form])])?;
        *response.status_mut() = match error {
            None => StatusCode::OK,
            Some(ManualError::Cluster(_)) => StatusCode::BAD_GATEWAY,
            Some(ManualError::Missing(_)) => StatusCode::CONFLICT,
            Some(_) => StatusCode::BAD_REQUEST,
        };
        Ok(response)
    }

    pub(super) async fn start(&self) -> WebResult {
        let engine = &self.server.engine;
        self.require_admin()?;
        let task = engine.task(&self.field("task")).ok_or_else(|| not_found("task"))?;
        let mut object = Value::Null;
        let mut cause = self.by_user("started manually");
        if task.needs_event() {
            let [kind, namespace, name] =
                ["kind", "namespace", "name"].map(|name| self.field(name).trim().to_owned());
            object = match engine.object_for(&task, &NamedObject { kind, namespace, name }).await {
                Ok(object) => object,
                Err(error) => return self.object_form(&task, Some(&error)),
            };
            cause += &format!(" for {}", ObjectRef::of(&object).to_string().trim());
        }
        let variables = task.variables_of(&object);
        let request =
            RunRequest { cause: &cause, variables: &variables, upgrade_began: None, is_for_rollouts: false };
        self.change(&mut || engine.queue(&task, &request).map(drop))?;
        let sql = "SELECT * FROM runs WHERE task = ? ORDER BY id DESC LIMIT 1";
        match engine.store.rows::<Run>(sql, &[&task.name])?.pop().filter(|run| run.variables == variables) {
            Some(run) => self.redirect(&format!("/runs/{}", run.id)),
            None => Err(ErrorResponse(
                StatusCode::CONFLICT,
                "The task is busy with another object. Try again when that run has finished.".to_owned(),
            )),
        }
    }
}
