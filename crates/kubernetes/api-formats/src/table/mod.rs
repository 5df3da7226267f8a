//! The tables of `kubectl get`.
//!
//! A [`Printer`] holds the columns of one kind. The server returns all columns; the client hides those with a
//! priority unless `-o wide` is set.

mod access;
mod autoscaling;
mod cells;
mod cluster;
mod columns;
mod custom;
mod devices;
mod kinds;
mod network;
mod pods;
mod storage;
mod workloads;

use crate::presenter::{MetaVersion, metadata_of};
use cells::{Cells, cells};
use custom::CustomColumn;
use object::{Time, Value, value};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The `includeObject` query parameter: how much of its object a row includes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Include {
    None,
    /// The default.
    #[default]
    Metadata,
    Object,
}

/// An invalid value of the `includeObject` query parameter. The server responds with status 400.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "Unable to convert to Table as requested: includeObject: Invalid value: {value:?}: must be 'Metadata', \
     'Object', 'None', or empty"
)]
pub struct IncludeError {
    value: String,
}

impl Include {
    /// Parses the query parameter.
    pub fn parse(text: &str) -> Result<Self, IncludeError> {
        match text {
            "None" => Ok(Self::None),
            "" | "Metadata" => Ok(Self::Metadata),
            "Object" => Ok(Self::Object),
            other => Err(IncludeError { value: other.to_owned() }),
        }
    }
}

/// The columns and row function of one kind.
#[derive(Clone, Debug, PartialEq)]
pub struct Printer {
    columns: Value,
    rows: Rows,
}

/// How the cells of a row are computed.
#[derive(Clone, Debug)]
enum Rows {
    /// By the row function of a built-in kind.
    Of(&'static str, fn(&Value, Time) -> Cells),
    /// Name and time of creation, for built-in kinds that have no columns of their own.
    Created,
    /// From the printer columns of a CRD.
    Custom(Vec<CustomColumn>),
}

impl PartialEq for Rows {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Of(kind, _), Self::Of(other, _)) => kind == other,
            (Self::Created, Self::Created) => true,
            (Self::Custom(columns), Self::Custom(others)) => columns == others,
            _ => false,
        }
    }
}

/// The printers of built-in kinds with their own columns, and the default printer.
static BUILT_IN: LazyLock<(BTreeMap<&'static str, Printer>, Printer)> = LazyLock::new(|| {
    let columns = columns::by_kind();
    let created = Printer::created(&columns["Pod"]);
    let services = ("APIService", access::api_service_columns(&columns["Namespace"]));
    let printers = columns.into_iter().chain([services]).filter_map(|(kind, columns)| {
        let rows = Rows::Of(kind, kinds::cells_of(kind)?);
        Some((kind, Printer { columns, rows }))
    });
    (printers.collect(), created)
});

impl Printer {
    /// Returns the printer of a built-in kind.
    pub fn of_kind(kind: &str) -> &'static Self {
        let (printers, created) = &*BUILT_IN;
        printers.get(kind).unwrap_or(created)
    }

    /// Creates the printer of a custom resource from its version's `additionalPrinterColumns`, null if it has none.
    pub fn custom(declared: &Value) -> Self {
        let described = |at: usize| Self::of_kind("Namespace").columns[at]["description"].clone();
        let (columns, cells) = custom::read(declared, described(0), described(2));
        Self { columns, rows: Rows::Custom(cells) }
    }

    /// Creates the default printer, which reuses the column descriptions of a Pod.
    fn created(pod: &Value) -> Self {
        let columns = vec![
            pod[0].clone(),
            columns::definition("Created At", "date", "", pod[4]["description"].clone(), 0),
        ];
        Self { columns: columns.into(), rows: Rows::Created }
    }

    pub fn columns(&self) -> &Value {
        &self.columns
    }

    /// Lists the annotations that are omitted from metadata.
    pub(crate) fn hidden_annotations(&self) -> &'static [&'static str] {
        if let Rows::Of(kind, _) = self.rows { kinds::fields_in_annotations(kind) } else { &[] }
    }

    /// Returns whether the columns are those of custom resources.
    pub(crate) fn is_custom(&self) -> bool {
        matches!(self.rows, Rows::Custom(_))
    }

    /// Returns one row for each object.
    pub(crate) fn rows(&self, objects: &[Value], include: Include, version: MetaVersion, now: Time) -> Value {
        let kind = if let Rows::Of(kind, _) = self.rows { kind } else { "" };
        let row = |object: &Value| {
            let mut row = value!({
                "cells": self.cells(object, now),
                "object": self.carried(object, include, version),
            });
            if let Some(conditions) = kinds::conditions(kind, object) {
                row.set(&["conditions"], conditions);
            }
            row
        };
        if objects.is_empty() && matches!(self.rows, Rows::Created) {
            return Value::Null;
        }
        kinds::in_order(kind, objects).iter().map(row).collect()
    }

    fn cells(&self, object: &Value, now: Time) -> Cells {
        match &self.rows {
            Rows::Of(_, cells) => cells(object, now),
            Rows::Custom(columns) => custom::cells(columns, object, now),
            Rows::Created => {
                let metadata = &object["metadata"];
                let created = metadata["creationTimestamp"].as_str().unwrap_or("0001-01-01T00:00:00Z");
                cells![metadata["name"].str(), created]
            }
        }
    }

    /// Returns the part of an object that its row includes.
    fn carried(&self, object: &Value, include: Include, version: MetaVersion) -> Value {
        // The bookmark that ends a watch's initial events is marked by an annotation, which the client must
        // receive.
        let ends_initial_events = || object["metadata"]["annotations"]["k8s.io/initial-events-end"] == "true";
        match include {
            Include::Object => object.clone(),
            Include::None if !ends_initial_events() => Value::Null,
            Include::None | Include::Metadata => metadata_of(object, self.hidden_annotations(), version),
        }
    }
}
