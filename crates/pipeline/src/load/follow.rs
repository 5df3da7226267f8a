//! Follows the dependencies of selected objects out of the namespaces that `--namespace` names.

use super::{bodies, namespaces};
use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::{Input, namespaces_of, show_traffic};
use crate::select::Selection;
use crate::stages::Needs;
use kubeclient::{Client, ClientConfig, escape};
use object::{ObjectExt, Value};
use report::{Draft, Source};
use source::{Loaded, OnDemand, SourceError};
use std::collections::{BTreeMap, BTreeSet};
use view::{Unread, UnreadCause, View};

const NAMESPACES_MAX: usize = 10;
/// A namespace with more pods is read only if the user names it.
const PODS_MAX: i64 = 500;

pub(super) struct Follower<'a> {
    pub selection: &'a Selection,
    pub needs: &'a Needs,
    pub input: &'a Input,
    pub options: &'a source::Options<'a>,
    pub frontend: &'a dyn Frontend,
}

impl Follower<'_> {
    /// Adds the namespaces that the selection depends on. The checks report what depends on one that stays unread.
    pub(super) fn follow(&self, loaded: &mut Loaded) {
        let mut tried = BTreeSet::new();
        let mut failures: BTreeMap<String, usize> = BTreeMap::new();
        let mut files = None;

        while let Some(namespace) = self.wanted(&loaded.view).into_iter().find(|it| !tried.contains(it)) {
            tried.insert(namespace.clone());

            let read = match self.input.live() {
                _ if tried.len() > NAMESPACES_MAX => {
                    Err(Failure::unchecked(format!("the limit is {NAMESPACES_MAX} namespaces")))
                }
                Some(access) => self.frontend.block_on(self.read_live(&access, &namespace, loaded)),
                None => self.read_files(&namespace, &mut files),
            };
            match read {
                Ok(other) => loaded.view = joined(&loaded.view, other.as_ref(), &namespace),
                Err(failure) => *failures.entry(failure.message).or_default() += 1,
            }
        }

        // The name of a namespace may come from an address in a Secret.
        for (reason, count) in failures {
            let namespaces = report::plural(count, "namespace");
            loaded
                .notes
                .push(format!("{namespaces} that the selection may depend on could not be read: {reason}"));
        }

        let mut followed = namespaces_of(&loaded.view);
        followed.retain(|namespace| loaded.view.is_followed(namespace));
        if !followed.is_empty() {
            let names = followed.into_iter().collect::<Vec<_>>().join(", ");
            loaded.notes.push(format!("dependencies were followed into these namespaces: {names}"));
            loaded.objects = loaded.view.snapshot().iter().count();
        }
    }

    fn wanted(&self, view: &View) -> Vec<String> {
        // If this fails, it does so again for the report.
        let Ok(scope) = self.selection.resolve(view, &mut Draft::new("", Source::default())) else {
            return Vec::new();
        };
        let dependencies = scope.dependencies();

        // The cluster DNS matters only if there is a symptom, or if logs or probes may show one.
        let needs_dns =
            self.needs.logs || !self.needs.writes.is_empty() || dependencies.has_incomplete_rollout;
        let of_dns = dependencies.dns_namespaces.iter().filter(|_| needs_dns);

        let wanted = dependencies.unread_namespaces.iter().chain(of_dns);
        wanted.filter(|name| !view.has_namespace(name) && !self.selection.excludes(name)).cloned().collect()
    }

    /// Returns `None` if the files have no such namespace. `all` keeps them for the next call.
    fn read_files(&self, namespace: &str, all: &mut Option<View>) -> Result<Option<View>, Failure> {
        if self.input.has_pipe() {
            return Err(Failure::unchecked("a pipe can be read only once, so leave out --namespace"));
        }

        if all.is_none() {
            *all = self.input.in_namespace(None).read(self.frontend, self.options).ok().map(|it| it.view);
        }
        let all = all.as_ref().ok_or_else(|| Failure::unchecked("the input has changed"))?;

        match namespaces::restrict(all, namespace) {
            Err(_) if all.readable("namespaces").is_err() => Err(Failure::unchecked("not in the input")),
            found => Ok(found.ok()),
        }
    }

    /// Returns `None` if the namespace does not exist.
    async fn read_live(
        &self,
        access: &ClientConfig,
        namespace: &str,
        loaded: &mut Loaded,
    ) -> Result<Option<View>, Failure> {
        let client = Client::open(access).await?;

        // One small request shows both the permission and the size.
        match client.get(&format!("/api/v1/namespaces/{}/pods?limit=1", escape(namespace))).await {
            Ok(first) if first["metadata"]["remainingItemCount"].int() < PODS_MAX => {}
            Ok(_) => {
                return Err(Failure::unchecked(format!(
                    "with more than {PODS_MAX} pods, a namespace needs its own --namespace"
                )));
            }
            Err(error) if error.code() == Some(403) => {
                return Err(Failure::unchecked("RBAC does not allow list on pods"));
            }
            Err(_) => return Err(Failure::unchecked("the request for the pods failed")),
        }

        // The cluster-scoped objects are known already.
        let wide = super::forbidden::cluster_scoped(&loaded.view);
        let mut resources = self.options.resources.unwrap_or_default().to_vec();
        resources.retain(|name| *name == "namespaces" || wide.iter().all(|known| known.to_string() != *name));

        let select: &dyn Fn(&[Value]) -> Vec<&Value> = &|objects| {
            let other = View::from_objects(objects.to_vec(), loaded.view.now());
            let both = joined(&loaded.view, Some(&other), namespace);
            bodies::used_in(objects, self.needs, Some(self.selection), Some(&both))
        };
        let options = source::Options {
            at: self.input.at,
            namespace: Some(namespace),
            resources: Some(&resources),
            on_demand: self.options.on_demand.map(|on_demand| OnDemand { select, ..on_demand }),
            ..*self.options
        };

        let other = match source::read_cluster(&client, &options).await {
            Ok(other) => other,
            Err(SourceError::NoSuchNamespace { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        show_traffic(&other, self.frontend);

        if let (Some(rereader), Some(other)) = (&mut loaded.rereader, other.rereader) {
            rereader.merge(other);
        }
        Ok(Some(other.view))
    }
}

/// Returns `view` with the objects that `other` has of one namespace.
fn joined(view: &View, other: Option<&View>, namespace: &str) -> View {
    let mut joined = view.clone().with_followed_namespace(namespace);
    let Some(other) = other else { return joined };

    let indexes = store::Indexes::kubernetes();
    let mut snapshot = view.snapshot().clone();
    for (resource, object) in other.snapshot().iter() {
        if object.namespace() == namespace || object.kind() == "Namespace" && object.name() == namespace {
            // It cannot be invalid, because it comes from another snapshot.
            _ = snapshot.insert(resource, object.clone(), &indexes);
        }
    }

    // The user has not asked for this namespace, so what is missing from it is unknown, but no error.
    for unread in other.unread().iter().filter(|unread| unread.cause != UnreadCause::NotRequested) {
        let is_known = view.unread_of((&unread.resource).into()).any(|known| known.concerns(namespace));
        if unread.concerns(namespace) && !is_known {
            let namespace = Some(namespace.into());
            joined = joined.with_unread(Unread { namespace, is_not_given: true, ..unread.clone() });
        }
    }

    other.logs().into_iter().cloned().fold(joined.with_snapshot(snapshot), View::with_logs)
}
