//! The operation under admission.

use object::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Create,
    Update,
    Delete,
}

/// The admission attributes other than the object itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdmissionRequest<'a> {
    pub operation: Operation,
    /// The stored object, or null on create.
    pub old: &'a Value,
}

impl<'a> AdmissionRequest<'a> {
    pub const CREATE: AdmissionRequest<'static> =
        AdmissionRequest { operation: Operation::Create, old: &Value::Null };

    pub fn update(old: &'a Value) -> Self {
        Self { operation: Operation::Update, old }
    }

    pub fn delete(old: &'a Value) -> Self {
        Self { operation: Operation::Delete, old }
    }

    pub fn creates(&self) -> bool {
        self.operation == Operation::Create
    }

    pub fn updates(&self) -> bool {
        self.operation == Operation::Update
    }
}
