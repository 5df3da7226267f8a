//! The ClusterRole aggregation controller: a role with an `aggregationRule` gets the rules of all roles that
//! its selectors match (`pkg/controller/clusterroleaggregation/clusterroleaggregation_controller.go`).

use super::ControllerContext;
use super::start::ControllerRunner;
use crate::constants::CLUSTER_ROLE_AGGREGATION_WORKERS;
use crate::indexes::Grouping;
use crate::kinds::CLUSTERROLES;
use crate::machinery::{ApiError, Client, Lister, WorkQueue};
use apiserver::{PatchType, Request};
use object::{ObjectExt, Selector, Text, Value, value};
use std::rc::Rc;

/// The field manager of aggregated rules.
const MANAGER: &str = "clusterrole-aggregation-controller";

/// The roles with an `aggregationRule`, as the group `""`.
struct Aggregated;

impl Grouping for Aggregated {
    fn group_of(role: &Value) -> Option<impl AsRef<str>> {
        (!role["aggregationRule"].is_null()).then_some("")
    }
}

struct Aggregator {
    client: Rc<Client>,
    roles: Lister,
    queue: Rc<WorkQueue<Text>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let aggregator = Rc::new(Aggregator {
        client: context.client(MANAGER),
        roles: context.lister(&CLUSTERROLES),
        queue: WorkQueue::new(&ctx, "ClusterRoleAggregator"),
    });
    ControllerRunner::of(&ctx, &aggregator)
        // A change can affect any aggregated role, and there are few, so all are enqueued.
        .on_event(&aggregator.roles, |aggregator, _| {
            for role in aggregator.roles.grouped::<Aggregated>("").keys() {
                aggregator.queue.add(role.name.clone());
            }
        })
        .wait_for_caches([&aggregator.roles])
        .await
        .workers(&aggregator.queue, CLUSTER_ROLE_AGGREGATION_WORKERS, Aggregator::sync)
        .run_forever()
        .await;
}

impl Aggregator {
    async fn sync(&self, name: Text) -> Result<(), ApiError> {
        let Some(role) = self.roles.get("", &name).filter(|role| !role["aggregationRule"].is_null()) else {
            return Ok(());
        };
        let rules = self.rules_for(&role);
        if rules == *role["rules"].items() {
            return Ok(());
        }
        let wanted = value!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": &name},
            "rules": rules,
        });
        let request = Request::patch(&CLUSTERROLES, "", &name, PatchType::Apply, wanted).with(|options| {
            options.field_manager = MANAGER.into();
            options.force = Some(true);
        });
        self.client.request(request).await.map(drop)
    }

    /// Collects the distinct rules of the matching roles, ordered by selector and then by name.
    fn rules_for(&self, role: &Value) -> Vec<Value> {
        let mut rules: Vec<Value> = Vec::new();
        for selector in role["aggregationRule"]["clusterRoleSelectors"].items() {
            // The API server rejects invalid selectors.
            let selector = Selector::from_label_selector(selector).unwrap_or_else(|_| Selector::nothing());
            let chosen = self.roles.matching("", &selector);
            for other in chosen.iter().filter(|other| other.name() != role.name()) {
                for rule in other["rules"].items() {
                    if !rules.contains(rule) {
                        rules.push(rule.clone());
                    }
                }
            }
        }
        rules
    }
}
