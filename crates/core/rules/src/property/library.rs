//! The rules that scenario files can name, and the properties built from them.

use crate::parameters::{Arguments, Parameter, ParameterError, ParameterType};
use crate::property::kind::{Kind, KindName};
use crate::property::rule::Judge;
use crate::property::rules;
use crate::{Check, RuleSet};
use object::Value;
use std::sync::LazyLock;
use std::time::Duration;

const COUNT_MAX: i64 = 1_000_000;
/// The default time limit of `eventually`.
const WITHIN: Duration = Duration::from_secs(600);

/// A rule that can be named in a scenario file.
#[derive(Clone, Copy)]
pub struct Definition {
    pub name: &'static str,
    /// What it requires, in one sentence.
    pub summary: &'static str,
    /// The default kind.
    pub kind: KindName,
    pub parameters: &'static [Parameter],
    make: fn(&Definition, &Arguments) -> Box<dyn Judge>,
}

impl std::fmt::Debug for Definition {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Definition({})", self.name)
    }
}

const NAMESPACE: Parameter = Parameter {
    name: "namespace",
    of: ParameterType::Text,
    default: "",
    meaning: "Evaluate only objects in this namespace.",
};
const NAME: Parameter = Parameter {
    name: "name",
    of: ParameterType::Text,
    default: "",
    meaning: "Evaluate only objects with this name.",
};
const COUNT_DELETING: Parameter = Parameter {
    name: "countDeleting",
    of: ParameterType::Bool,
    default: "false",
    meaning: "Count Terminating pods as live pods.",
};
const EVERY: Parameter = Parameter::duration("every", "10s", "How often the check runs.");
const STARTUP: Parameter = Parameter::duration(
    "startup",
    "1m",
    "How long a new object may take to satisfy the rule for the first time.",
);
const COUNT: ParameterType = ParameterType::Int { min: 0, max: COUNT_MAX };

/// All rules. A static, so that other crates do not compile them again.
pub static LIBRARY: &[Definition] = &[
    Definition {
        name: "holds",
        summary: "your CEL expression is true for every object of the kind that you specify",
        kind: KindName::Always,
        parameters: &[
            Parameter {
                name: "kind",
                of: ParameterType::Required,
                default: "",
                meaning: "The kind, such as Database.",
            },
            Parameter {
                name: "expression",
                of: ParameterType::Expression,
                default: "",
                meaning: "The CEL expression that must be true. It can use `object`, and `owned`, the list \
                    of objects that `object` owns.",
            },
            NAMESPACE,
            NAME,
        ],
        make: |_, arguments| Box::new(rules::Holds::new(arguments)),
    },
    Definition {
        name: "no-orphans",
        summary: "every ownerReference points to an existing object",
        kind: KindName::Eventually,
        parameters: &[NAMESPACE],
        make: |_, arguments| Box::new(rules::NoOrphans::new(arguments)),
    },
    Definition {
        name: "one-daemon-pod-per-node",
        summary: "a DaemonSet has at most one pod per node (two with maxSurge); finished and Terminating \
            pods do not count by default",
        kind: KindName::Always,
        parameters: &[NAMESPACE, NAME, COUNT_DELETING],
        make: |_, arguments| Box::new(rules::OneDaemonPodPerNode::new(arguments)),
    },
    Definition {
        name: "one-node-per-volume",
        summary: "a ReadWriteOnce volume is never attached to a second node while the first node may still \
            write to the volume",
        kind: KindName::Always,
        parameters: &[NAME],
        make: |_, arguments| Box::new(rules::OneNodePerVolume::new(arguments)),
    },
    Definition {
        name: "one-pod-per-statefulset-identity",
        summary: "a StatefulSet replaces a pod only after it is certain that the old pod has stopped",
        kind: KindName::Always,
        parameters: &[NAMESPACE, NAME],
        make: |_, arguments| Box::new(rules::OnePodPerIdentity::new(arguments)),
    },
    Definition {
        name: "pod-count",
        summary: "the number of pods stays between `atLeast` and `atMost`; finished and Terminating pods do \
            not count by default",
        kind: KindName::Always,
        parameters: &[
            NAMESPACE,
            Parameter {
                name: "ownerKind",
                of: ParameterType::Text,
                default: "",
                meaning: "Count only pods whose controller has this kind.",
            },
            Parameter {
                name: "ownerName",
                of: ParameterType::Text,
                default: "",
                meaning: "Count only pods whose controller has this name.",
            },
            Parameter { name: "atLeast", of: COUNT, default: "0", meaning: "The minimum number of pods." },
            Parameter {
                name: "atMost",
                of: COUNT,
                default: "1000000",
                meaning: "The maximum number of pods.",
            },
            COUNT_DELETING,
        ],
        make: |_, arguments| Box::new(rules::PodCount::new(arguments)),
    },
    Definition {
        name: "pods-undisturbed",
        summary: "a workload's pods are deleted only after a change to the workload's spec",
        kind: KindName::Always,
        parameters: &[NAMESPACE, NAME],
        make: |_, arguments| Box::new(rules::PodsUndisturbed::new(arguments)),
    },
    Definition {
        name: "quiescent",
        summary: "the cluster becomes idle: the only writes to the API server are heartbeats and Events",
        kind: KindName::Eventually,
        parameters: &[
            Parameter {
                name: "for",
                of: ParameterType::Duration,
                default: "60s",
                meaning: "How long there must be no writes.",
            },
            Parameter {
                name: "ignore",
                of: ParameterType::Texts,
                default: "",
                meaning: "Resources whose writes are ignored, in addition to Leases and Events.",
            },
        ],
        make: |_, arguments| Box::new(rules::Quiescent::new(arguments)),
    },
    Definition {
        name: "replicas-converge",
        summary: "every workload has the desired number of pods, and reports that number in its status",
        kind: KindName::Eventually,
        parameters: &[
            NAMESPACE,
            NAME,
            Parameter {
                name: "kinds",
                of: ParameterType::Texts,
                default: "DaemonSet, Deployment, Job, ReplicaSet, StatefulSet",
                meaning: "The workload kinds to evaluate.",
            },
            Parameter {
                name: "ready",
                of: ParameterType::Bool,
                default: "false",
                meaning: "Also require the pods to be Ready.",
            },
        ],
        make: |_, arguments| Box::new(rules::ReplicasConverge::new(arguments)),
    },
    Definition {
        name: "replicaset-pods-bounded",
        summary: "a ReplicaSet has at most `spec.replicas` active pods; one extra pod is allowed for each \
            create request whose result is unknown",
        kind: KindName::Always,
        parameters: &[
            NAMESPACE,
            NAME,
            Parameter {
                name: "slack",
                of: COUNT,
                default: "0",
                meaning: "The number of extra pods to allow.",
            },
            COUNT_DELETING,
        ],
        make: |_, arguments| Box::new(rules::PodsBounded::new(arguments)),
    },
    Definition {
        name: "silent-nodes-have-old-leases",
        summary: "a node is marked NotReady (Ready=Unknown) only if its Lease has not been renewed for the \
            grace period",
        kind: KindName::Always,
        parameters: &[
            NAME,
            Parameter {
                name: "grace",
                of: ParameterType::Duration,
                default: "40s",
                meaning: "The minimum time since the Lease was last renewed.",
            },
        ],
        make: |_, arguments| Box::new(rules::SilentNodes::new(arguments)),
    },
    Definition {
        name: "writes-per-change-bounded",
        summary: "each change to a workload causes a limited number of API writes by controllers: at most \
            `factor` per replica, plus `base`",
        kind: KindName::Always,
        parameters: &[
            NAMESPACE,
            NAME,
            Parameter {
                name: "factor",
                of: ParameterType::Number,
                default: "3",
                meaning: "The writes allowed per replica for each change.",
            },
            Parameter {
                name: "base",
                of: COUNT,
                default: "10",
                meaning: "The additional writes allowed for each change.",
            },
            Parameter {
                name: "writer",
                of: ParameterType::Text,
                default: "kube-controller-manager",
                meaning: "Count only writes from clients whose user agent starts with this text.",
            },
        ],
        make: |_, arguments| Box::new(rules::WritesBounded::new(arguments)),
    },
];

/// Every code of a check as a rule over time, with the default kind `never`.
static CODES: LazyLock<Vec<Definition>> = LazyLock::new(|| {
    let of_check = |check: &'static Check| {
        let own = [NAMESPACE, NAME, EVERY];
        let parameters: &[Parameter] = check.parameters.iter().copied().chain(own).collect::<Vec<_>>().leak();
        check.rules.iter().map(move |rule| Definition {
            name: rule.code.as_str(),
            summary: rule.meaning,
            kind: KindName::Never,
            parameters,
            make: |definition, arguments| Box::new(rules::CheckFinding::new(definition.name, arguments)),
        })
    };
    crate::ALL.iter().flat_map(of_check).collect()
});

/// Finds a rule by its name, or by the code of a check.
pub fn definition(name: &str) -> Option<&'static Definition> {
    // Building `CODES` parses the texts of all codes.
    let is_named = |definition: &&Definition| definition.name == name;
    LIBRARY.iter().find(is_named).or_else(|| CODES.iter().find(is_named))
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PropertyError {
    #[error("unknown rule {name:?}; available rules: {}", known.join(", "))]
    UnknownRule { name: String, known: Vec<&'static str> },
    #[error(transparent)]
    Parameter(#[from] ParameterError),
}

/// A rule with its parameters, and when it must hold.
pub struct Property {
    name: String,
    kind: Kind,
    rule: Box<dyn Judge>,
}

impl std::fmt::Debug for Property {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Property({} {})", self.name, self.kind.name())
    }
}

impl Property {
    /// Creates a property with the rule's name and default kind. Null parameters mean all defaults.
    pub fn new(rule: &str, parameters: &Value) -> Result<Self, PropertyError> {
        let known = || LIBRARY.iter().map(|definition| definition.name).collect();
        let definition = definition(rule)
            .ok_or_else(|| PropertyError::UnknownRule { name: rule.to_owned(), known: known() })?;
        let arguments = Arguments::check(rule, definition.parameters, parameters)?;
        let rule = (definition.make)(definition, &arguments);
        Ok(Self { name: definition.name.to_owned(), kind: definition.kind.with(WITHIN), rule })
    }

    /// Like [`Property::new`], but `rule` may also be a code of the user's rules. Such a code takes precedence.
    pub fn among(user_rules: &RuleSet, rule: &str, parameters: &Value) -> Result<Self, PropertyError> {
        if user_rules.rule(rule).is_none() {
            return Self::new(rule, parameters);
        }
        let arguments = Arguments::check(rule, &[NAMESPACE, NAME, EVERY, STARTUP], parameters)?;
        let judge = Box::new(rules::UserRule::new(user_rules, rule, &arguments));
        Ok(Self { name: rule.to_owned(), kind: Kind::Never, rule: judge })
    }

    /// Renames the property, for a rule that is used more than once.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        name.clone_into(&mut self.name);
        self
    }

    #[must_use]
    pub fn must_hold(mut self, kind: Kind) -> Self {
        self.kind = kind;
        self
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    pub fn rule(&self) -> &dyn Judge {
        &*self.rule
    }

    pub fn rule_mut(&mut self) -> &mut dyn Judge {
        &mut *self.rule
    }
}
