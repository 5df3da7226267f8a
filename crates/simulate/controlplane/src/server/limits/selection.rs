//! The namespace and selectors of a list or watch.

use apiserver::{Request, Verb, WatchFilter};
use object::{FieldSelector, GroupResource, Selector, Text};
use std::rc::Rc;

/// The objects that the selectors of a request narrow it to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    One,
    Node(Text),
    Many,
}

impl Scope {
    pub(super) fn of(request: &Request) -> Self {
        let Ok(fields) = FieldSelector::parse(&request.options.field_selector) else { return Self::One };
        match fields.exact("spec.nodeName").filter(|node| !node.is_empty() && &*request.resource == "pods") {
            _ if !request.name.is_empty() || fields.exact("metadata.name").is_some() => Self::One,
            Some(node) => Self::Node(node.into()),
            None => Self::Many,
        }
    }
}

/// What a client asked for. The request that is handled selects nothing if the client ignores objects.
pub(in crate::server) struct Selection {
    resource: GroupResource,
    /// Empty for all.
    pub namespace: Text,
    pub labels: Selector,
    pub fields: FieldSelector,
}

impl Selection {
    pub(super) fn of(request: &Request) -> Self {
        // The handler rejects an invalid selector.
        Self {
            resource: request.group_resource(),
            namespace: request.namespace.clone(),
            labels: Selector::parse(&request.options.label_selector).unwrap_or_else(|_| Selector::nothing()),
            fields: FieldSelector::parse(&request.options.field_selector).unwrap_or_default(),
        }
    }

    /// Returns the selection of a watch that no index narrows, so that it is offered every event of its namespace.
    pub(in crate::server) fn of_wide_watch(request: &Request) -> Option<Rc<Self>> {
        (request.verb == Verb::Watch && Scope::of(request) == Scope::Many).then(|| Rc::new(Self::of(request)))
    }

    pub(super) fn filter(&self) -> WatchFilter {
        let kind = Text::default();
        let api_version = Text::default();
        let Self { resource, namespace, labels, fields } = self;
        WatchFilter::new(
            resource.clone(),
            kind,
            api_version,
            namespace.clone(),
            labels.clone(),
            fields.clone(),
        )
    }
}
