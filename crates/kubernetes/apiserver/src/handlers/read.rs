//! The get, list and watch verbs.

use super::continue_token::ContinueToken;
use crate::call::{Call, read_error_status};
use crate::driver::{Driver, ReadAt, ReadError};
use crate::field_selectors;
use crate::response::{Body, List, Response};
use crate::status::StatusError;
use crate::watch::{WatchFilter, WatchFrom, WatchStart};
use object::{FieldSelector, ObjectExt, Selector, Value};
use store::{ObjectKey, Snapshot};

impl<D: Driver> Call<'_, D> {
    pub async fn get(&self) -> Result<Response, StatusError> {
        let at = match &*self.request.options.resource_version {
            "" => ReadAt::Latest,
            "0" => ReadAt::Any,
            // As upstream, get and watch fail with 500 and no reason here, while list fails with 400.
            text => ReadAt::NotOlderThan(
                revision(text).map_err(|error| StatusError::internal(error.to_string()))?,
            ),
        };
        Ok(Response::object(200, self.shown(self.read_present(at).await?)))
    }

    /// Validates a watch request and returns its starting point.
    pub fn watch(&self) -> Result<Response, StatusError> {
        let options = &self.request.options;
        let (labels, fields) = self.selectors()?;

        let requested = match &*options.resource_version {
            "" => None,
            text => Some(revision(text).map_err(|error| StatusError::internal(error.to_string()))?),
        };
        let initial = match requested {
            None => WatchFrom::Initial(ReadAt::Latest),
            Some(0) => WatchFrom::Initial(ReadAt::Any),
            Some(revision) => WatchFrom::Initial(ReadAt::NotOlderThan(revision)),
        };
        // Without `sendInitialEvents`, an empty or zero resourceVersion starts with the current state.
        let from = match (options.send_initial_events, requested) {
            (Some(true), _) | (None, None | Some(0)) => initial,
            (_, Some(revision)) if revision > 0 => WatchFrom::After(revision),
            _ => WatchFrom::Now,
        };

        let wants_list = options.send_initial_events == Some(true);
        let start = WatchStart {
            resource: self.storage.clone(),
            from,
            filter: WatchFilter::new(
                self.storage.clone(),
                self.resource.kind.clone(),
                self.api_version.clone(),
                self.request.namespace.clone(),
                labels,
                fields,
            )
            .reading(self.custom.cloned(), self.converter().is_some()),
            bookmarks: options.allow_watch_bookmarks,
            initial_events_end: wants_list && options.allow_watch_bookmarks,
            timeout_s: options.timeout_s.filter(|seconds| *seconds > 0),
        };

        Ok(Response {
            code: 200,
            body: Body::Watch(Box::new(start)),
            warnings: Vec::new(),
            retry_after_s: None,
        })
    }

    pub async fn list(&self) -> Result<Response, StatusError> {
        let list = self.listed().await?;
        Ok(Response {
            code: 200,
            body: Body::List(Box::new(list)),
            warnings: Vec::new(),
            retry_after_s: None,
        })
    }

    /// Lists the objects that match the options.
    pub async fn listed(&self) -> Result<List, StatusError> {
        let (labels, fields) = self.selectors()?;
        let plan = self.plan()?;
        let snapshot = self.driver.list(&self.storage, plan.at).await;
        let snapshot = snapshot.map_err(|error| self.list_error_status(error, &plan))?;
        let mut list = List {
            kind: [&*self.resource.kind, "List"].concat().into(),
            api_version: self.api_version.clone(),
            revision: snapshot.revision(),
            continue_token: String::new(),
            remaining: None,
            items: Vec::new(),
            is_custom: self.custom.is_some(),
        };
        let everything = labels.is_everything() && fields.is_everything();
        let pass = |object: &Value| {
            everything
                || (labels.matches(&object["metadata"]["labels"])
                    && field_selectors::matches(&self.storage, &fields, object))
        };
        self.fill(&mut list, &snapshot, &plan, &fields, everything, pass);
        self.convert(&mut list.items).await?;
        list.items = list.items.into_iter().map(|object| self.shown(object)).collect();
        Ok(list)
    }

    fn fill(
        &self,
        list: &mut List,
        snapshot: &Snapshot,
        plan: &ListPlan,
        fields: &FieldSelector,
        everything: bool,
        pass: impl Fn(&Value) -> bool,
    ) {
        let namespace = Some(&*self.request.namespace).filter(|namespace| !namespace.is_empty());
        if let (Some(name), true, "") =
            (fields.exact("metadata.name"), namespace.is_some() || !self.resource.namespaced, plan.after())
        {
            // A name selector within one scope matches at most one object, so look it up directly.
            let found = snapshot.get(&self.storage, &self.request.namespace, name);
            list.items.extend(found.filter(|object| pass(object)).cloned());
            return;
        }

        let limit = if plan.limit > 0 { plan.limit } else { usize::MAX };
        let passes = |object: &&Value| pass(object);
        match field_selectors::only_node(&self.storage, fields).filter(|_| plan.token.is_none()) {
            Some(node) => {
                let in_scope = |pod: &&Value| namespace.is_none_or(|namespace| pod.namespace() == namespace);
                list.items
                    .extend(snapshot.on_node(node).filter(in_scope).filter(passes).take(limit).cloned());
            }
            None => {
                let objects =
                    snapshot.entries_after(&self.storage, namespace, plan.after()).map(|(_, object)| object);
                list.items.extend(objects.filter(passes).take(limit).cloned());
            }
        }

        // Only a full page that is followed by more objects needs a continue token.
        let Some(last) = list.items.last().filter(|_| list.items.len() == limit) else { return };
        let key = ObjectKey::new(last.namespace(), last.name());
        let mut rest = snapshot.entries_after(&self.storage, namespace, key.as_str());
        if rest.next().is_none() {
            return;
        }

        list.continue_token = ContinueToken::new(snapshot.revision(), key.as_str()).encode();
        // Like upstream, count the remaining items only for a list without selectors.
        list.remaining = everything.then(|| match (&plan.token, namespace) {
            (None, Some(namespace)) => snapshot.count_in(&self.storage, namespace) - limit,
            (None, None) => snapshot.count(&self.storage) - limit,
            (Some(_), _) => 1 + rest.count(),
        });
    }

    /// Parses the label and field selectors.
    pub fn selectors(&self) -> Result<(Selector, FieldSelector), StatusError> {
        let options = &self.request.options;
        let bad = |error: object::SelectorError| StatusError::bad_request(error.to_string());
        let fields = FieldSelector::parse(&options.field_selector).map_err(bad)?;
        let labels = Selector::parse(&options.label_selector).map_err(bad)?;
        match self.custom {
            Some(custom) => custom.check_fields(&fields)?,
            None => field_selectors::check(&self.storage, &self.request.group, &fields)?,
        }
        Ok((labels, fields))
    }

    /// Decides the revision and starting key of a list.
    fn plan(&self) -> Result<ListPlan, StatusError> {
        let options = &self.request.options;
        if !options.continue_token.is_empty() {
            let token = ContinueToken::decode(&options.continue_token)
                .map_err(|error| StatusError::bad_request(format!("invalid continue token: {error}")))?;
            if !matches!(&*options.resource_version, "" | "0") {
                let message = "specifying resource version is not allowed when using continue";
                return Err(StatusError::bad_request(message));
            }
            let at = token.revision.map_or(ReadAt::Latest, ReadAt::Exact);
            return Ok(ListPlan { at, limit: options.limit, token: Some(token) });
        }
        let text = &*options.resource_version;
        if text.is_empty() {
            return Ok(ListPlan { at: ReadAt::Latest, limit: options.limit, token: None });
        }
        let bad = |error| StatusError::bad_request(format!("invalid resource version: {error}"));
        let requested = revision(text).map_err(bad)?;
        let exact = match &*options.resource_version_match {
            "Exact" => true,
            "NotOlderThan" => false,
            // The legacy rule: a limit makes a revision exact.
            _ => options.limit > 0 && requested > 0,
        };
        Ok(match requested {
            // A read from the cache ignores the limit.
            0 => ListPlan { at: ReadAt::Any, limit: 0, token: None },
            _ if exact => ListPlan { at: ReadAt::Exact(requested), limit: options.limit, token: None },
            _ => ListPlan { at: ReadAt::NotOlderThan(requested), limit: options.limit, token: None },
        })
    }

    /// Converts a failed list to a `Status`. For an expired token, it includes an inconsistent continue
    /// token.
    fn list_error_status(&self, error: ReadError, plan: &ListPlan) -> StatusError {
        match (&error, &plan.token) {
            (ReadError::Compacted { .. }, Some(token)) => StatusError::expired(
                "The provided continue parameter is too old to display a consistent list result. You can start a \
                 new list without the continue parameter, or use the continue token in this response to retrieve \
                 the remainder of the results. Continuing with the provided token results in an inconsistent list \
                 - objects that were created, modified, or deleted between the time the first chunk was returned \
                 and now may show up in the list.",
            )
            .with_continue(token.inconsistent().encode()),
            _ => read_error_status(error, plan.at),
        }
    }
}

struct ListPlan {
    at: ReadAt,
    limit: usize,
    token: Option<ContinueToken>,
}

impl ListPlan {
    /// Returns the key after which the list continues.
    fn after(&self) -> &str {
        self.token.as_ref().map_or("", |token| &token.after)
    }
}

/// A `resourceVersion` that is not an unsigned 64-bit integer.
#[derive(Debug, thiserror::Error)]
#[error("resourceVersion: Invalid value: {text:?}: strconv.ParseUint: parsing {text:?}: {reason}")]
struct ResourceVersionError {
    text: String,
    reason: &'static str,
}

fn revision(text: &str) -> Result<u64, ResourceVersionError> {
    let reason = match text.parse::<u64>() {
        Ok(revision) => return Ok(revision),
        Err(error) if *error.kind() == std::num::IntErrorKind::PosOverflow => "value out of range",
        Err(_) => "invalid syntax",
    };
    Err(ResourceVersionError { text: text.to_owned(), reason })
}
