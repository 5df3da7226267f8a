//! The requests of a group of clients, and the pages of their lists.

use super::{Clients, Group};
use crate::machinery::{ListScope, Transport};
use apiserver::{Body, PatchType, Request, Verb};
use object::{ObjectExt, Selector, Value, value};
use std::rc::Rc;

/// The annotation that patches change.
const ANNOTATION: &str = "seaworthy.dev/load";

impl Group {
    /// Returns the next request; `None` if it needs an object and there is none.
    pub(super) fn request(&self, scope: &ListScope) -> Option<Request> {
        let clients = &self.clients;
        let resource = &clients.resource;

        let request = match clients.verb {
            Verb::List => Request::list(resource, &clients.namespace).with(|options| {
                options.label_selector = scope.label_selector.clone();
                options.field_selector = scope.field_selector.clone();
                options.resource_version = if clients.is_consistent { "" } else { "0" }.into();
                options.limit = clients.limit.unwrap_or(0);
            }),
            Verb::Get => self.next_object().map(|it| Request::get(resource, it.namespace(), it.name()))?,
            Verb::Create => Request::create(resource, self.copy()?),
            Verb::Delete => {
                // When no object is left, the rate stays the same and the server responds with 404.
                let object = self.next_object().or_else(|| self.last.borrow().clone())?;
                Request::delete(resource, object.namespace(), object.name())
            }
            _ => {
                let object = self.next_object()?;
                let patch = value!({"metadata": {"annotations": {ANNOTATION: self.ctx.now().as_nanos().to_string()}}});
                Request::patch(resource, object.namespace(), object.name(), PatchType::Merge, patch)
            }
        };

        Some(request.by(&clients.name.as_str().into()))
    }

    /// Returns the simulated objects in the group's namespace that match its label selector.
    fn selected(&self) -> Vec<Value> {
        let clients = &self.clients;
        let resource = clients.resource.group_resource();
        let namespace = Some(&*clients.namespace).filter(|namespace| !namespace.is_empty());
        let selector = Selector::parse(&clients.label_selector).expect("checked when the scenario was read");

        let state = self.world.snapshot();
        let objects = state.list(&resource, namespace);
        objects.filter(|object| selector.matches(object.labels())).cloned().collect()
    }

    fn next_object(&self) -> Option<Value> {
        let mut round = self.round.borrow_mut();
        if round.is_empty() {
            *round = self.selected();
        }

        let object = round.pop()?;
        self.last.replace(Some(object.clone()));
        Some(object)
    }

    /// Returns a new object like the first one that the group selected.
    fn copy(&self) -> Option<Value> {
        let known = self.last.borrow().clone();
        let mut object = known.or_else(|| self.next_object())?;

        // Other groups create objects too, and a process can restart, so the number alone is not unique.
        let number = self.created.replace(self.created.get() + 1);
        let name = format!("load-{:x}-{number}", self.ctx.now().as_nanos());
        let mut metadata = value!({"name": name});
        metadata.set_or_omit(&["namespace"], object.namespace());
        metadata.set_or_omit(&["labels"], object["metadata"]["labels"].clone());
        metadata.set(&["labels", Clients::CREATED_LABEL], "true");

        object.set(&["metadata"], metadata);
        object.remove(&["status"]);

        // These fields are generated for one object, and would be rejected in another.
        if object.kind() == "Job" {
            object.set(&["spec", "manualSelector"], true);
        }
        if object.kind() == "Service" && object["spec"]["clusterIP"].str() != "None" {
            object.remove(&["spec", "clusterIP"]);
            object.remove(&["spec", "clusterIPs"]);
        }
        Some(object)
    }

    /// Sends a request, and for a paginated list those of all later pages.
    pub(super) async fn perform(self: Rc<Self>, transport: Rc<Transport>, mut request: Request) {
        let clients = &self.clients;
        // A list at resourceVersion=0 ignores its limit.
        let Some(page) = clients.limit.filter(|_| clients.reads_all_pages && clients.is_consistent) else {
            self.send(&transport, request).await;
            return;
        };

        let mut remaining = self.listed_objects(&request);
        while let Some(Body::List(list)) = self.send(&transport, request.clone()).await.map(|it| it.body) {
            remaining = remaining.saturating_sub(page);
            if remaining == 0 {
                return;
            }

            // These clients receive no objects, and so no continue token. A read at the revision of the first page is
            // served from the same source.
            request.options.resource_version = list.revision.to_string().into();
            request.options.resource_version_match = "Exact".into();
            request.options.limit = remaining.min(page);
        }
    }

    /// Returns the number of objects on all pages of a list.
    fn listed_objects(&self, request: &Request) -> usize {
        let model = self.world.capacity.get().expect("clients need a capacity");
        model.selected(request, &self.world.snapshot()) as usize
    }
}
