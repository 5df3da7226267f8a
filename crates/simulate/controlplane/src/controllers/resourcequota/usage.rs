//! Computing what is used of a quota (`k8s.io/apiserver/pkg/quota/v1/resources.go`, `CalculateUsage`), and which
//! changes of objects may lower it (`pkg/quota/v1/install/update_filter.go`).

use crate::indexes::{Group, Grouping, changes};
use crate::machinery::Lister;
use apiserver::quota::{Usage, counts, in_scope, is_alive, is_terminating, usage_of};
use object::{GroupResource, ObjectExt, Quantity, Time, Value};
use std::collections::BTreeMap;

struct ByNamespace;

impl Grouping for ByNamespace {
    fn group_of(object: &Value) -> Option<impl AsRef<str>> {
        Some(object.namespace())
    }
}

/// The usage of one quota at its last sync, so that the next one reads only the objects that changed.
#[derive(Default)]
pub(super) struct Ledger {
    spec: Value,
    accounts: Vec<Account>,
}

/// The usage by one resource.
struct Account {
    resource: GroupResource,
    objects: Lister,
    seen: Group,
    /// The sums over the objects that are not terminating, for the resource names of the quota.
    sums: Usage,
    /// The others by name. A terminating pod stops counting when its grace period ends.
    terminating: BTreeMap<String, Value>,
}

impl Ledger {
    /// Sums the usage of the objects in a quota's namespace, for each resource name of the quota that is
    /// countable.
    pub(super) fn compute(
        &mut self,
        quota: &Value,
        monitors: &BTreeMap<GroupResource, Lister>,
        now: Time,
    ) -> Usage {
        if self.spec != quota["spec"] {
            let account = |(resource, objects): (&GroupResource, &Lister)| {
                let names = quota["spec"]["hard"].entries().map(|(name, _)| name.as_str());
                let names = names.filter(|name| counts(resource, name));
                let sums: Usage = names.map(|name| (name.to_owned(), Quantity::ZERO)).collect();
                let resource = resource.clone();
                let objects = objects.clone();
                (!sums.is_empty()).then(|| Account {
                    resource,
                    objects,
                    seen: Group::new(),
                    sums,
                    terminating: BTreeMap::new(),
                })
            };
            *self =
                Self { spec: quota["spec"].clone(), accounts: monitors.iter().filter_map(account).collect() };
        }
        let mut used = Usage::new();
        for account in &mut self.accounts {
            for (name, amount) in account.compute(quota, now) {
                *used.entry(name).or_insert(Quantity::ZERO) += amount;
            }
        }
        used
    }
}

impl Account {
    fn compute(&mut self, quota: &Value, now: Time) -> Usage {
        let present = self.objects.grouped::<ByNamespace>(quota.namespace());
        let before = std::mem::replace(&mut self.seen, present.clone());
        let mut meter = Meter { quota, resource: &self.resource, now, last: None };
        for (old, new) in changes(&before, &present) {
            match old {
                Some(old) if old.is_deleting() => drop(self.terminating.remove(old.name())),
                Some(old) => meter.add(&mut self.sums, old, |amount| -amount),
                None => {}
            }
            match new {
                Some(new) if new.is_deleting() => {
                    drop(self.terminating.insert(new.name().to_owned(), new.clone()))
                }
                Some(new) => meter.add(&mut self.sums, new, |amount| amount),
                None => {}
            }
        }
        let mut used = self.sums.clone();
        for object in self.terminating.values() {
            meter.add(&mut used, object, |amount| amount);
        }
        // A sum has the notation of its first term, such as `1Gi` or `1G`.
        let mut firsts: Usage = used.keys().map(|name| (name.clone(), Quantity::ZERO)).collect();
        for object in present.values() {
            if firsts.values().zip(used.values()).all(|(first, sum)| !first.is_zero() || sum.is_zero()) {
                break;
            }
            meter.add(&mut firsts, object, |amount| amount);
        }
        for (first, sum) in firsts.into_values().zip(used.values_mut()) {
            *sum = first + (*sum - first);
        }
        used
    }
}

/// Computes the usage of single objects. Consecutive pods often have the same.
struct Meter<'a> {
    quota: &'a Value,
    resource: &'a GroupResource,
    now: Time,
    last: Option<(Value, Usage)>,
}

impl Meter<'_> {
    fn add(&mut self, sums: &mut Usage, object: &Value, signed: fn(Quantity) -> Quantity) {
        if !in_scope(self.quota, self.resource, object) {
            return;
        }
        let is_alike = |last: &Value| {
            &*self.resource.resource == "pods"
                && is_alive(last, self.now) == is_alive(object, self.now)
                && ["containers", "initContainers", "resources", "overhead"]
                    .iter()
                    .all(|field| last["spec"][*field] == object["spec"][*field])
        };
        self.last.take_if(|(last, _)| !is_alike(last));
        let (_, usage) =
            self.last.get_or_insert_with(|| (object.clone(), usage_of(self.resource, object, self.now)));
        for (name, sum) in sums {
            *sum += usage.get(name).map_or(Quantity::ZERO, |amount| signed(*amount));
        }
    }
}

/// Returns whether an update may reduce an object's usage.
pub(super) fn may_fall(resource: &GroupResource, old: &Value, new: &Value, now: Time) -> bool {
    if !resource.group.is_empty() {
        return false;
    }
    match &*resource.resource {
        "pods" => {
            !old["status"].same(&new["status"]) && resources_changed(old, new)
                || is_terminating(old) != is_terminating(new)
                || is_alive(old, now) && !is_alive(new, now)
        }
        "services" => kind_of_service(old) != kind_of_service(new),
        // Upstream compares two pointers that are always different (`RequiresQuotaReplenish`).
        "persistentvolumeclaims" => true,
        _ => false,
    }
}

/// Returns whether the resources that a kubelet reports for a container changed.
fn resources_changed(old: &Value, new: &Value) -> bool {
    ["containerStatuses", "initContainerStatuses"].iter().any(|list| {
        let now = new["status"][*list].items();
        old["status"][*list].items().iter().any(|before| {
            let after = now.iter().find(|after| after["name"] == before["name"]);
            after.is_some_and(|after| after["resources"] != before["resources"])
        })
    })
}

fn kind_of_service(service: &Value) -> &str {
    match service["spec"]["type"].str() {
        kind @ ("NodePort" | "LoadBalancer") => kind,
        _ => "",
    }
}
