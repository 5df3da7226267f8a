//! Binds a pod, and first its volumes, to the node that was chosen.

use super::Scheduler;
use super::failure::Nomination;
use crate::constants::VOLUME_BIND_TIMEOUT;
use crate::kinds::{CLAIMS, PODS, VOLUMES};
use crate::machinery::{ApiError, EventType};
use crate::volumes::SELECTED_NODE;
use apiserver::{Request, Verb};
use object::{ObjectExt, Value, value};
use std::rc::Rc;
use std::time::Duration;
use view::placement::VolumeBinding;

/// How often a PVC that is being provisioned is polled.
const CLAIM_POLL: Duration = Duration::from_millis(100);

/// Why a pod could not be bound, in the words of the scheduling framework.
#[derive(Debug, thiserror::Error)]
enum BindError {
    #[error("running PreBind plugin \"VolumeBinding\": binding volumes: context deadline exceeded")]
    VolumesTimedOut,
    #[error("running PreBind plugin \"VolumeBinding\": {0}")]
    Volumes(#[source] ApiError),
    #[error("running Bind plugin \"DefaultBinder\": {0}")]
    Pod(#[source] ApiError),
}

impl Scheduler {
    pub(super) async fn bind(
        self: Rc<Self>,
        pod: Value,
        node: String,
        bindings: Vec<VolumeBinding>,
        moves: u64,
    ) {
        if let Err(error) = self.try_bind(&pod, &node, &bindings).await {
            self.ctx.trace("bind-failed", &pod.full_name(), || error.to_string());
            self.cache.borrow_mut().remove_pod(pod.uid());
            let known = self.pods.get(pod.namespace(), pod.name());
            let Some(known) =
                known.filter(|known| known.uid() == pod.uid() && !crate::bugs::has(&self.ctx, "k8s-49314"))
            else {
                return self.queue.remove(pod.uid());
            };
            self.queue.put(&pod);
            self.queue.park(pod.uid(), moves.wrapping_sub(1));
            let nomination =
                if self.clears_nomination(&known) { Nomination::Clear } else { Nomination::Keep };
            self.write_failure(&pod, "SchedulerError", &error.to_string(), nomination).await;
        } else {
            let message = format!("Successfully assigned {} to {node}", pod.full_name());
            self.client.record(&pod, "", EventType::Normal, "Scheduled", message);
            self.queue.remove(pod.uid());
        }
    }

    /// Binds a pod after binding its volumes.
    async fn try_bind(&self, pod: &Value, node: &str, bindings: &[VolumeBinding]) -> Result<(), BindError> {
        let volumes = self.bind_volumes(pod, node, bindings).await;
        volumes.map_err(|error| match error {
            ApiError::TimedOut => BindError::VolumesTimedOut,
            other => BindError::Volumes(other),
        })?;
        let body = value!({
            "apiVersion": "v1", "kind": "Binding",
            "metadata": {"name": pod.name(), "namespace": pod.namespace(), "uid": pod.uid()},
            "target": {"apiVersion": "v1", "kind": "Node", "name": node},
        });
        let request = Request::new(Verb::Create, &PODS, pod.namespace()).named(pod.name());
        let bound = self.client.request(request.with_subresource("binding").with_body(body)).await;
        bound.map(|_| ()).map_err(BindError::Pod)
    }

    async fn bind_volumes(
        &self,
        pod: &Value,
        node: &str,
        bindings: &[VolumeBinding],
    ) -> Result<(), ApiError> {
        if !bindings.is_empty() {
            // The wait may be long, so others must see that the capacity is reserved.
            let patch = value!({"metadata": {"uid": pod.uid()}, "status": {"nominatedNodeName": node}});
            self.client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await?;
        }
        for binding in bindings {
            self.write_binding(binding, node).await?;
        }
        for binding in bindings {
            let (VolumeBinding::Provision(claim) | VolumeBinding::Claim(claim, _)) = binding;
            self.wait_until_bound(claim).await?;
        }
        Ok(())
    }

    async fn write_binding(&self, binding: &VolumeBinding, node: &str) -> Result<(), ApiError> {
        match binding {
            VolumeBinding::Provision(claim) => {
                let patch = value!({"metadata": {
                    "resourceVersion": &claim["metadata"]["resourceVersion"],
                    "annotations": {SELECTED_NODE: node},
                }});
                self.client.merge_patch(&CLAIMS, claim.namespace(), claim.name(), "", patch).await.map(|_| ())
            }
            VolumeBinding::Claim(claim, volume) => {
                let mut next = volume.clone();
                next.set(
                    &["spec", "claimRef"],
                    value!({
                        "kind": "PersistentVolumeClaim", "apiVersion": "v1", "namespace": claim.namespace(),
                        "name": claim.name(), "uid": claim.uid(),
                    }),
                );
                next.set(&["metadata", "annotations", "pv.kubernetes.io/bound-by-controller"], "yes");
                self.client.update(&VOLUMES, &next).await.map(|_| ())
            }
        }
    }

    async fn wait_until_bound(&self, claim: &Value) -> Result<(), ApiError> {
        let deadline = self.ctx.now() + VOLUME_BIND_TIMEOUT;
        while self.ctx.now() < deadline {
            let present = self.storage.claims.get(claim.namespace(), claim.name());
            if present.is_some_and(|c| c.annotation("pv.kubernetes.io/bind-completed").is_some()) {
                return Ok(());
            }
            self.ctx.sleep(CLAIM_POLL).await;
        }
        Err(ApiError::TimedOut)
    }
}
