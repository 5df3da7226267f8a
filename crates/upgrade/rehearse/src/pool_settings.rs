//! The field `pools` of a plan: the settings of node pools that a cluster does not show.

use crate::plan::duration_text;
use crate::plan_file::span;
use crate::{Plan, PlanError};
use document::{Node, Read};
use object::{Value, int_or_percent, try_int_or_percent};
use rules::{AfterTimeout, NodePlatforms, Pool};
use std::collections::BTreeMap;
use std::time::Duration;
use view::View;

/// What a simulation uses instead of the platform's defaults.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PoolSettings {
    /// A number of nodes, or a percentage.
    pub at_once: Option<Value>,
    pub surge: Option<bool>,
    pub drain_timeout: Option<Duration>,
    pub after_timeout: Option<AfterTimeout>,
}

impl PoolSettings {
    pub(crate) fn read_all(node: &Node<'_>) -> Read<BTreeMap<String, Self>> {
        let mut pools = BTreeMap::new();

        for (id, node) in node.entries()? {
            let mut fields = node.fields()?;
            let settings = Self {
                at_once: fields.maybe("atOnce", at_once)?,
                surge: fields.maybe("surge", Node::bool)?,
                drain_timeout: fields.maybe("drainTimeout", span)?,
                after_timeout: fields.maybe("afterTimeout", |node| node.word(&AfterTimeout::WORDS))?,
            };
            fields.finish()?;
            pools.insert(id.to_owned(), settings);
        }
        Ok(pools)
    }

    pub(crate) fn to_value(&self) -> Value {
        let after_timeout = AfterTimeout::WORDS.into_iter().find(|(_, of)| self.after_timeout == Some(*of));

        let mut written = Value::map();
        written.set_or_omit(&["atOnce"], self.at_once.clone());
        if let Some(surge) = self.surge {
            written.set(&["surge"], surge);
        }
        written.set_or_omit(&["drainTimeout"], self.drain_timeout.map(duration_text));
        written.set_or_omit(&["afterTimeout"], after_timeout.map(|(word, _)| word));
        written
    }

    fn apply(&self, pool: &mut Pool<'_>) {
        let size = pool.nodes.len().max(1) as i64;
        let count = |limit: &Value| Some(int_or_percent(limit, size, true).clamp(1, size) as usize);

        pool.at_once.learn(self.at_once.as_ref().map(count));
        pool.surge.learn(self.surge);
        pool.after_timeout.learn(self.after_timeout);

        // A generated plan repeats the default, which stays an assumption.
        if self.drain_timeout != pool.drain_timeout.value {
            pool.drain_timeout.learn(self.drain_timeout.map(Some));
        }
    }
}

fn at_once(node: &Node<'_>) -> Read<Value> {
    match try_int_or_percent(node.value, 100, true) {
        Ok(count @ 1..) if count <= 100 || node.value.as_str().is_none() => Ok(node.value.clone()),
        _ => Err(node.error("expected a positive number of nodes, or a percentage such as 33%")),
    }
}

impl Plan {
    /// Returns the control plane and the pools of a cluster, with the settings of the plan.
    pub(crate) fn platforms<'a>(&'a self, view: &'a View) -> Result<NodePlatforms<'a>, PlanError> {
        let mut platforms = NodePlatforms::of_cluster(view, &self.parameters)?;
        let known: Vec<String> = platforms.pools().iter().map(Pool::id).collect();

        if let Some(name) = self.pools.keys().find(|name| !known.contains(name)) {
            return Err(PlanError::NoSuchPool { name: name.clone(), known });
        }

        for pool in platforms.pools_mut() {
            if let Some(settings) = self.pools.get(&pool.id()) {
                settings.apply(pool);
            }
        }
        Ok(platforms)
    }

    /// Returns how long a simulation waits for the drain of a node.
    pub(crate) fn drain_timeout_of(&self, pool: &Pool<'_>) -> Duration {
        let own = self.pools.get(&pool.id()).and_then(|settings| settings.drain_timeout);
        let timeout = own.unwrap_or(self.drain_timeout);

        pool.grace_period.map_or(timeout, |period| period.min(timeout).max(Duration::from_secs(1)))
    }
}
