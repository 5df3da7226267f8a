//! ComponentStatuses, the health of the other control plane components.
//!
//! They are not stored: each component is probed per request. Upstream: `pkg/registry/core/componentstatus`,
//! and `componentStatusStorage` in `pkg/registry/core/rest/storage_core.go`.

use crate::call::Call;
use crate::driver::{Driver, ReadAt};
use crate::response::{Body, List, Response};
use crate::status::StatusError;
use api::Verb;
use object::{GroupResource, ObjectExt, Value, value};

/// The components on the server's host, with their health ports.
const NEIGHBOURS: [(&str, u16); 2] = [("controller-manager", 10_257), ("scheduler", 10_259)];

impl<D: Driver> Call<'_, D> {
    /// Handles get and list.
    pub async fn component_statuses(&self) -> Result<Response, StatusError> {
        let (labels, fields) = self.selectors()?;
        let mut items = self.components().await;
        if self.request.verb == Verb::Get {
            let name = &*self.request.name;
            let found = items.into_iter().find(|component| component.name() == name);
            let found = found.ok_or_else(|| StatusError::internal(format!("Component not found: {name}")))?;
            return Ok(Response::object(200, found));
        }
        items.retain(|component| {
            labels.matches(component.labels())
                && crate::field_selectors::matches(&self.storage, &fields, component)
        });
        let list = List {
            kind: "ComponentStatusList".into(),
            api_version: self.api_version.clone(),
            revision: 0,
            continue_token: String::new(),
            remaining: None,
            items,
            is_custom: false,
        };
        Ok(Response { body: Body::List(Box::new(list)), ..Response::object(200, Value::Null) })
    }

    async fn components(&self) -> Vec<Value> {
        let component = |name: &str, (status, message): (&str, String)| {
            value!({
                "kind": "ComponentStatus", "apiVersion": "v1", "metadata": {"name": name},
                "conditions": [{"type": "Healthy", "status": status, "message": message}],
            })
        };
        let well = || ("True", "ok".to_owned());
        let mut components: Vec<Value> = NEIGHBOURS
            .into_iter()
            .map(|(name, port)| {
                let refused = || {
                    let address = format!("127.0.0.1:{port}");
                    format!(
                        "Get \"https://{address}/healthz\": dial tcp {address}: connect: connection refused"
                    )
                };
                component(name, if self.driver.is_listening(port) { well() } else { ("False", refused()) })
            })
            .collect();
        let read =
            self.driver.get(&GroupResource::new("", "namespaces"), "", "default", ReadAt::Latest).await;
        components
            .push(component("etcd-0", read.map_or_else(|error| ("False", error.to_string()), |_| well())));
        components
    }
}
