//! Converts the objects of a request between the requested version and the storage version of a CRD.
//!
//! One watch cache serves all versions, so the webhook is called for each read and watcher. Managed fields are matched by
//! name, and objects that are loaded before the cluster starts keep their version.

use crate::call::Call;
use crate::custom::Converter;
use crate::driver::{CommitError, Driver};
use crate::status::StatusError;
use object::Value;
use store::{Committed, Op, Transaction};

impl<D: Driver> Call<'_, D> {
    /// Returns the conversion webhook of the requested resource, if one must be called.
    pub fn converter(&self) -> Option<&Converter> {
        self.custom?.converter.as_ref().filter(|_| self.driver.asks_converters())
    }

    /// Converts objects to the requested version if that requires a webhook.
    pub async fn convert(&self, objects: &mut [Value]) -> Result<(), StatusError> {
        let Some(converter) = self.converter() else { return Ok(()) };
        Box::pin(converter.convert(self.driver, objects, &self.api_version)).await?;
        for object in objects {
            *object = self.shown(object.clone());
        }
        Ok(())
    }

    /// Commits a transaction. Both its object and the result are in the requested version.
    pub async fn commit(
        &self,
        mut transaction: Transaction,
    ) -> Result<Result<Committed, CommitError>, StatusError> {
        if let (Some(converter), Some(custom), Op::Put(object)) =
            (self.converter(), self.custom, &mut transaction.op)
        {
            Box::pin(converter.convert(
                self.driver,
                std::slice::from_mut(object),
                &converter.storage_version,
            ))
            .await?;
            *object = custom.pruned_for_storage(object);
        }
        let mut outcome = self.driver.commit(transaction).await;
        let stored = match &mut outcome {
            Ok(committed) => std::slice::from_mut(&mut committed.object),
            Err(CommitError::Conflict(conflict)) => conflict.current.as_mut_slice(),
            Err(_) => &mut [],
        };
        self.convert(stored).await?;
        Ok(outcome)
    }
}
