//! Admission: what a write needs of other objects, gets from them, or is refused for.
//!
//! Plugins are asked in upstream's order, twice: first those that change the object, before the rules of its kind are
//! asked, then those that judge it as it would be stored.

mod certificates;
mod conditions;
mod limits;
mod matching;
mod namespace;
mod node;
mod pod_security;
mod policy;
mod priority;
mod runtime_class;
mod service_account;
mod storage;
mod tolerations;
mod webhook;

use self::webhook::Rounds;
use crate::call::{Ask, Call};
use crate::driver::Driver;
use crate::server::AdmissionPlugin;
use crate::status::Refusal;
use object::{ObjectExt, Value};

impl<D: Driver> Call<'_, D> {
    /// Has the plugins change an object, or refuse to.
    ///
    /// If a webhook or a policy changes it, all are asked once more.
    pub async fn admit(&self, ask: Ask<'_>, object: &mut Value) -> Result<(), Refusal> {
        let mut rounds = Rounds::default();
        if self.admit_once(ask, object, &mut rounds).await? {
            rounds.begin_second();
            self.admit_once(ask, object, &mut rounds).await?;
        }
        self.check_escalation(ask, object).await
    }

    /// Asks every plugin once; gives whether something outside the server changed the object.
    async fn admit_once(
        &self,
        ask: Ask<'_>,
        object: &mut Value,
        rounds: &mut Rounds,
    ) -> Result<bool, Refusal> {
        let mut changed = false;
        for plugin in self.server.admission_plugins() {
            match plugin {
                AdmissionPlugin::NamespaceLifecycle => self.admit_namespace(ask, object).await?,
                AdmissionPlugin::LimitRanger => self.set_limits(ask, object).await?,
                AdmissionPlugin::ServiceAccount => self.set_service_account(ask, object).await?,
                AdmissionPlugin::TaintNodesByCondition => self.taint_new_node(ask, object),
                AdmissionPlugin::Priority => self.set_priority(ask, object).await?,
                AdmissionPlugin::DefaultTolerationSeconds => self.set_tolerations(ask, object),
                AdmissionPlugin::DefaultStorageClass => self.set_storage_class(ask, object).await?,
                AdmissionPlugin::StorageObjectInUseProtection => self.protect_storage(ask, object),
                AdmissionPlugin::RuntimeClass => self.set_overhead(ask, object).await?,
                AdmissionPlugin::DefaultIngressClass => self.set_ingress_class(ask, object).await?,
                AdmissionPlugin::PodTopologyLabels => self.set_topology_labels(ask, object).await?,
                AdmissionPlugin::MutatingAdmissionWebhook => {
                    changed |= self.ask_mutating_webhooks(ask, object, rounds).await?;
                }
                _ => {}
            }
        }
        Ok(changed)
    }

    /// Has the plugins judge an object as it would be stored.
    pub async fn vet(&self, ask: Ask<'_>, object: &Value) -> Result<(), Refusal> {
        for plugin in self.server.admission_plugins() {
            match plugin {
                AdmissionPlugin::LimitRanger => self.judge_limits(ask, object).await?,
                AdmissionPlugin::PodSecurity => self.judge_pod_security(ask, object).await?,
                AdmissionPlugin::Priority => self.judge_priority_class(ask, object).await?,
                AdmissionPlugin::PersistentVolumeClaimResize => self.judge_resize(ask, object).await?,
                AdmissionPlugin::RuntimeClass => self.judge_overhead(ask, object).await?,
                AdmissionPlugin::CertificateApproval => self.judge_approval(ask, object).await?,
                AdmissionPlugin::CertificateSigning => self.judge_signing(ask, object).await?,
                AdmissionPlugin::CertificateSubjectRestriction => self.judge_subject(ask, object)?,
                AdmissionPlugin::ValidatingAdmissionPolicy => self.judge_policies(ask, object).await?,
                AdmissionPlugin::ValidatingAdmissionWebhook => {
                    self.ask_validating_webhooks(ask, object).await?;
                }
                AdmissionPlugin::ResourceQuota => self.charge_quota(ask, object).await?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Tells whether the request is about objects of a resource themselves, and no sub-resource of them.
    fn is_about(&self, group: &str, resource: &str) -> bool {
        self.request.subresource.is_empty()
            && &*self.storage.resource == resource
            && &*self.storage.group == group
    }

    /// Refuses an object that may not have its name yet.
    ///
    /// Upstream: `admission.NewForbidden`.
    pub(crate) fn forbidden(&self, object: &Value, why: &str) -> Refusal {
        let names = [&*self.request.name, object.name(), object["metadata"]["generateName"].str()];
        let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or("Unknown");
        Refusal::forbidden(&self.storage, name, why)
    }
}
