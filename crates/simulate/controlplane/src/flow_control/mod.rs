//! API Priority and Fairness (KEP-1040), and the limits on requests in flight that apply without it.
//!
//! The constants and formulas are those of `k8s.io/apiserver/pkg/util/flowcontrol` v0.34.

mod borrowing;
mod flow_schema;
mod level;

pub(crate) use level::{PriorityLevel, Seats};

use crate::capacity::ServerCapacity;
use apiserver::{Request, User, Verb};
use flow_schema::{Attributes, FlowSchema};
use level::LevelConfig;
use object::{CollectMap, ObjectExt, OrderBy, Text, Time, Value};
use sim::Ctx;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::LazyLock;
use store::Snapshot;

const SCHEMAS: &str = "flowschemas.flowcontrol.apiserver.k8s.io";
const LEVELS: &str = "prioritylevelconfigurations.flowcontrol.apiserver.k8s.io";
const EXEMPT: &str = "exempt";
/// The levels that stand for the two limits without Priority and Fairness.
const READS: &str = "max-requests-inflight";
const WRITES: &str = "max-mutating-requests-inflight";

/// The objects that every API server creates.
static DEFAULTS: LazyLock<Vec<Value>> = LazyLock::new(|| {
    let mut objects = apiserver::initial_objects(Time::from_unix_seconds(0));
    objects.retain(|object| object.api_version().starts_with("flowcontrol."));
    objects
});

/// The flow control of one API server.
pub(crate) struct FlowControl {
    ctx: Ctx,
    /// The seats of the server; `None` without Priority and Fairness.
    seats: Option<u32>,
    /// In the order in which they are tried.
    schemas: Vec<FlowSchema>,
    levels: BTreeMap<Text, Rc<PriorityLevel>>,
    /// The revisions of the cluster's objects from which the configuration was made.
    revisions: Option<Vec<u64>>,
}

impl FlowControl {
    pub(crate) fn new(ctx: &Ctx, capacity: &ServerCapacity) -> Self {
        let ServerCapacity { reads_max, writes_max, priority_and_fairness, .. } = *capacity;
        let fixed = [(READS, Some(reads_max)), (WRITES, Some(writes_max)), (EXEMPT, None)];
        let level = |(name, seats): (&str, _)| {
            (name.into(), PriorityLevel::new(ctx, name, LevelConfig::fixed(seats)))
        };
        let levels = fixed.into_iter().filter(|_| !priority_and_fairness).map(level).collect();
        let seats = priority_and_fairness.then_some(reads_max + writes_max);
        let mut flow_control = Self { ctx: ctx.clone(), seats, schemas: Vec::new(), levels, revisions: None };
        flow_control.configure(&Snapshot::empty());
        flow_control
    }

    /// Applies the cluster's FlowSchemas and priority levels, if they have changed. They replace the defaults of the same name.
    pub(crate) fn configure(&mut self, state: &Snapshot) {
        let own = || state.list(SCHEMAS, None).chain(state.list(LEVELS, None));
        let revisions = Some(own().map(ObjectExt::revision).collect());
        let Some(seats) = self.seats.filter(|_| self.revisions != revisions) else { return };
        self.revisions = revisions;
        let of_kind = |kind: &str| -> BTreeMap<&str, &Value> {
            let objects = DEFAULTS.iter().chain(own()).filter(|object| object.kind() == kind);
            objects.map(|object| (object.name(), &object["spec"])).collect_map()
        };
        let specs = of_kind("PriorityLevelConfiguration");
        let shares = specs.values().map(|spec| LevelConfig::shares(spec)).sum();
        let mut known = std::mem::take(&mut self.levels);
        for (name, spec) in specs {
            let config = LevelConfig::of(spec, seats, shares);
            let level = known.remove(name).unwrap_or_else(|| PriorityLevel::new(&self.ctx, name, config));
            level.configure(config);
            self.levels.insert(name.into(), level);
        }
        self.schemas =
            of_kind("FlowSchema").into_iter().map(|(name, spec)| FlowSchema::new(name, spec)).collect();
        // A FlowSchema whose priority level does not exist is ignored.
        self.schemas.retain(|schema| self.levels.contains_key(&schema.level));
        self.schemas.order_by_key(|schema| schema.precedence);
        self.lend_seats();
    }

    pub(crate) fn has_priorities(&self) -> bool {
        self.seats.is_some()
    }

    /// Returns the priority level of a request, and the hash of its flow.
    pub(crate) fn classify(&self, user: &User, request: &Request) -> (Rc<PriorityLevel>, u64) {
        let attributes = Attributes { user, request };
        let (level, flow) = match self.schemas.iter().find(|schema| schema.matches(&attributes)) {
            Some(schema) => (&*schema.level, schema.flow(&attributes)),
            None if self.has_priorities() => ("catch-all", 0),
            None if request.verb == Verb::Watch || user.is_in("system:masters") => (EXEMPT, 0),
            None if matches!(request.verb, Verb::Get | Verb::List) => (READS, 0),
            None => (WRITES, 0),
        };
        (self.levels[level].clone(), flow)
    }

    pub(crate) fn levels(&self) -> impl Iterator<Item = &Rc<PriorityLevel>> {
        self.levels.values()
    }

    /// Redistributes the seats by the demand since the last call.
    pub(crate) fn lend_seats(&self) {
        if self.has_priorities() {
            let claims: Vec<_> = self.levels().map(|level| level.claim()).collect();
            self.levels().zip(borrowing::allocate(&claims)).for_each(|(level, seats)| level.set_limit(seats));
        }
    }
}
