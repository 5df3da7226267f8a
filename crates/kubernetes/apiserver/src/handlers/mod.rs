//! The handlers of verbs and subresources. Upstream: `k8s.io/apiserver/pkg/endpoints/handlers` and `pkg/registry`.

mod component_status;
mod connect;
mod continue_token;
mod crd_lifecycle;
mod create;
mod delete;
mod dispatch;
mod eviction;
mod managed_fields;
pub(crate) mod metrics;
mod patch;
mod read;
mod service_allocation;
mod subresource;
mod update;

pub(crate) use dispatch::ResolvedResource;
