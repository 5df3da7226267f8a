//! The operation that admission plugins are asked about.

use object::Value;

/// What is done to the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    /// It, or something in a sub-resource of it, is created.
    Create,
    /// It is changed.
    Update,
    /// It is deleted.
    Delete,
}

/// What admission is asked to judge, beside the object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdmissionRequest<'a> {
    /// What is done.
    pub operation: Operation,
    /// The object as it is stored; null if it is not.
    pub old: &'a Value,
}

impl<'a> AdmissionRequest<'a> {
    /// Asks about a new object.
    pub const CREATE: AdmissionRequest<'static> =
        AdmissionRequest { operation: Operation::Create, old: &Value::Null };

    /// Asks about a change.
    pub fn update(old: &'a Value) -> Self {
        Self { operation: Operation::Update, old }
    }

    /// Asks about a deletion.
    pub fn delete(old: &'a Value) -> Self {
        Self { operation: Operation::Delete, old }
    }

    /// Tells whether the object is new.
    pub fn creates(&self) -> bool {
        self.operation == Operation::Create
    }

    /// Tells whether the object is changed.
    pub fn updates(&self) -> bool {
        self.operation == Operation::Update
    }
}
