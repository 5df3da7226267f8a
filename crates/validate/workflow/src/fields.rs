//! The schema of Testkube's kinds: the type of each field, and where expressions are allowed. Validation,
//! interpolation and merging all use this table, because Testkube's CRDs leave most nested levels
//! unvalidated.
//!
//! Source: `api/testworkflows/v1` of kubeshop/testkube 2.12 (MIT).

#[derive(Clone, Copy, Debug)]
pub(crate) enum FieldType {
    /// A string that may contain `{{ expressions }}`.
    Text,
    /// A literal string.
    Plain,
    /// A string that is itself an expression, without braces.
    Expression,
    /// An integer, or an expression that evaluates to one.
    Count,
    /// A string, number or boolean. A string may contain expressions.
    Scalar,
    /// An integer within inclusive bounds.
    Int(i64, i64),
    Bool,
    /// A duration such as `1h30m`. It may contain expressions.
    Duration,
    /// An enum.
    OneOf(&'static [&'static str]),
    /// A list of strings with expressions. An item that evaluates to a list is replaced by that list's items.
    Texts,
    /// A map of scalars.
    Scalars,
    /// A list, or an expression that evaluates to one.
    Items,
    /// A map of [`Self::Items`].
    ItemsByName,
    /// Any value. Every string in it may contain expressions.
    Any,
    /// Any value, without expressions.
    Opaque,
    /// A Kubernetes API type, by its name. Every string in it may contain expressions.
    Api(&'static str),
    Apis(&'static str),
    ApisByName(&'static str),
    One(&'static ObjectType),
    Many(&'static ObjectType),
    ByName(&'static ObjectType),
}

/// An object with known fields. The fields are listed in groups, which several types share.
#[derive(Debug)]
pub(crate) struct ObjectType {
    /// The name in error messages.
    pub name: &'static str,
    pub groups: &'static [&'static [Field]],
}

pub(crate) type Field = (&'static str, FieldType);

impl ObjectType {
    pub(crate) fn fields(&self) -> impl Iterator<Item = &'static Field> {
        self.groups.iter().copied().flatten()
    }

    /// Returns the field that must be set, if there is one.
    pub(crate) fn required_field(&self) -> Option<&'static str> {
        REQUIRED.iter().find(|(object_type, _)| self.is(object_type)).map(|(_, field)| *field)
    }

    /// Returns whether both refer to the same entry of the table.
    pub(crate) fn is(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }

    pub(crate) fn field_type(&self, name: &str) -> Option<FieldType> {
        self.fields().find(|(known, _)| *known == name).map(|(_, field_type)| *field_type)
    }
}

use FieldType::{
    Any, Api, Apis, ApisByName, Bool, ByName, Count, Duration, Expression, Int, Items, ItemsByName, Many,
    One, OneOf, Plain, Scalar, Scalars, Text, Texts,
};

/// Fields that are not allowed in a template.
pub(crate) const TEMPLATE_REFERENCES: [&str; 2] = ["use", "template"];

static REQUIRED: [(&ObjectType, &str); 9] = [
    (&VARIABLE, "name"),
    (&TEMPLATE, "name"),
    (&FILE, "path"),
    (&SCHEDULE, "cron"),
    (&RETRY, "count"),
    (&EXECUTION_RETRY, "count"),
    (&TARBALL, "url"),
    (&GIT, "uri"),
    (&TRANSFER, "from"),
];

static USE: [Field; 1] = [("use", Many(&TEMPLATE))];

static SPEC_FIELDS: [Field; 15] = [
    ("events", Many(&EVENT)),
    ("system", One(&SYSTEM)),
    ("config", ByName(&PARAMETER)),
    ("content", One(&CONTENT)),
    ("container", One(&CONTAINER)),
    ("job", One(&JOB)),
    ("pod", One(&POD)),
    ("notifications", One(&NOTIFICATIONS)),
    ("execution", One(&EXECUTION)),
    ("timeouts", One(&TIMEOUTS)),
    ("services", ByName(&SERVICE)),
    ("setup", Many(&STEP)),
    ("steps", Many(&STEP)),
    ("after", Many(&STEP)),
    ("pvcs", ApisByName("core.v1.PersistentVolumeClaimSpec")),
];

static CONTROL: [Field; 5] =
    [("negative", Bool), ("optional", Bool), ("paused", Bool), ("retry", One(&RETRY)), ("timeout", Duration)];

static OPERATIONS: [Field; 7] = [
    ("delay", Duration),
    ("shell", Text),
    ("run", One(&RUN)),
    ("execute", One(&EXECUTE)),
    ("artifacts", One(&ARTIFACTS)),
    ("testCases", Any),
    ("template", One(&TEMPLATE)),
];

static MATRIX: [Field; 5] = [
    ("matrix", ItemsByName),
    ("count", Count),
    ("maxCount", Count),
    ("shards", ItemsByName),
    ("description", Text),
];

static CONTAINER_FIELDS: [Field; 10] = [
    ("workingDir", Text),
    ("image", Text),
    ("imagePullPolicy", Text),
    ("env", Many(&VARIABLE)),
    ("envFrom", Apis("core.v1.EnvFromSource")),
    ("command", Texts),
    ("args", Texts),
    ("resources", One(&RESOURCES)),
    ("securityContext", Api("core.v1.SecurityContext")),
    ("volumeMounts", Apis("core.v1.VolumeMount")),
];

pub(crate) static SPEC: ObjectType =
    ObjectType { name: "spec", groups: &[&SPEC_FIELDS, &USE, &[("concurrency", One(&CONCURRENCY))]] };

pub(crate) static STEP: ObjectType = ObjectType {
    name: "a step",
    groups: &[
        &[
            ("id", Plain),
            ("name", Text),
            ("condition", Expression),
            ("pure", Bool),
            ("content", One(&CONTENT)),
            ("services", ByName(&SERVICE)),
            ("container", One(&CONTAINER)),
            ("workingDir", Text),
            ("setup", Many(&STEP)),
            ("parallel", One(&PARALLEL)),
            ("steps", Many(&STEP)),
        ],
        &CONTROL,
        &OPERATIONS,
        &USE,
    ],
};

pub(crate) static PARALLEL: ObjectType = ObjectType {
    name: "parallel",
    groups: &[
        &[
            ("parallelism", Int(1, 1000)),
            ("failFast", Bool),
            ("logs", Expression),
            ("transfer", Many(&TRANSFER)),
            ("fetch", Many(&TRANSFER)),
        ],
        &MATRIX,
        &CONTROL,
        &OPERATIONS,
        &SPEC_FIELDS,
        &USE,
    ],
};

pub(crate) static SERVICE: ObjectType = ObjectType {
    name: "a service",
    groups: &[
        &[
            ("logs", Expression),
            ("timeout", Duration),
            ("transfer", Many(&TRANSFER)),
            ("content", One(&CONTENT)),
            // Examples in Testkube's documentation use this field.
            ("container", One(&CONTAINER)),
            ("pod", One(&POD)),
            ("shell", Text),
            ("restartPolicy", OneOf(&["Never", "OnFailure"])),
            ("readinessProbe", Api("core.v1.Probe")),
            ("pvcs", ApisByName("core.v1.PersistentVolumeClaimSpec")),
        ],
        &MATRIX,
        &CONTAINER_FIELDS,
        &USE,
    ],
};

pub(crate) static TEMPLATE: ObjectType =
    ObjectType { name: "a template", groups: &[&[("name", Plain), ("config", Scalars)]] };
pub(crate) static CONTAINER: ObjectType = ObjectType { name: "container", groups: &[&CONTAINER_FIELDS] };
pub(crate) static RUN: ObjectType =
    ObjectType { name: "run", groups: &[&CONTAINER_FIELDS, &[("shell", Text)]] };
static SYSTEM: ObjectType =
    ObjectType { name: "system", groups: &[&[("pureByDefault", Bool), ("isolatedContainers", Bool)]] };
static NOTIFICATIONS: ObjectType =
    ObjectType { name: "notifications", groups: &[&[("disableWebhooks", Bool)]] };
static TIMEOUTS: ObjectType =
    ObjectType { name: "timeouts", groups: &[&[("queue", Duration), ("initialization", Duration)]] };
static RETRY: ObjectType =
    ObjectType { name: "retry", groups: &[&[("count", Int(1, 1000)), ("until", Expression)]] };
static VARIABLE: ObjectType = ObjectType {
    name: "an environment variable",
    groups: &[&[
        ("name", Text),
        ("value", Text),
        ("valueFrom", Api("core.v1.EnvVarSource")),
        ("global", Bool),
    ]],
};
static RESOURCES: ObjectType =
    ObjectType { name: "resources", groups: &[&[("limits", Scalars), ("requests", Scalars)]] };

static EVENT: ObjectType = ObjectType { name: "an event", groups: &[&[("cronjob", One(&SCHEDULE))]] };
static SCHEDULE: ObjectType = ObjectType {
    name: "cronjob",
    groups: &[&[
        ("cron", Text),
        ("labels", Scalars),
        ("annotations", Scalars),
        ("config", Scalars),
        ("target", One(&TARGET)),
        ("timezone", Text),
    ]],
};
static TARGET: ObjectType = ObjectType {
    name: "target",
    groups: &[&[
        ("match", ItemsByName),
        ("not", ItemsByName),
        ("replicate", Items),
        ("schedulerPolicy", OneOf(&["OnlyWhenMatches"])),
    ]],
};

pub(crate) static PARAMETER: ObjectType = ObjectType {
    name: "a parameter",
    groups: &[&[
        ("description", Plain),
        ("type", OneOf(&["string", "integer", "number", "boolean"])),
        ("enum", Items),
        ("example", Scalar),
        ("default", Scalar),
        ("sensitive", Bool),
        ("format", Plain),
        ("pattern", Plain),
        ("minLength", Int(0, i64::MAX)),
        ("maxLength", Int(0, i64::MAX)),
        ("minimum", Int(i64::MIN, i64::MAX)),
        ("maximum", Int(i64::MIN, i64::MAX)),
        ("exclusiveMinimum", Int(i64::MIN, i64::MAX)),
        ("exclusiveMaximum", Int(i64::MIN, i64::MAX)),
        ("multipleOf", Int(1, i64::MAX)),
    ]],
};

static CONTENT: ObjectType = ObjectType {
    name: "content",
    groups: &[&[("git", One(&GIT)), ("files", Many(&FILE)), ("tarball", Many(&TARBALL))]],
};
static GIT: ObjectType = ObjectType {
    name: "git",
    groups: &[&[
        ("uri", Text),
        ("revision", Text),
        ("username", Text),
        ("usernameFrom", Api("core.v1.EnvVarSource")),
        ("token", Text),
        ("tokenFrom", Api("core.v1.EnvVarSource")),
        ("sshKey", Text),
        ("sshKeyFrom", Api("core.v1.EnvVarSource")),
        ("authType", OneOf(&["basic", "header", "github"])),
        ("mountPath", Text),
        ("cone", Bool),
        ("paths", Texts),
        ("verbosity", OneOf(&["quiet", "normal", "verbose"])),
        ("retry", One(&GIT_RETRY)),
    ]],
};
static GIT_RETRY: ObjectType =
    ObjectType { name: "retry", groups: &[&[("count", Int(1, 20)), ("delay", Duration)]] };
static FILE: ObjectType = ObjectType {
    name: "a file",
    groups: &[&[
        ("path", Text),
        ("content", Text),
        ("contentFrom", Api("core.v1.EnvVarSource")),
        ("mode", Int(0, 0o7777)),
    ]],
};
static TARBALL: ObjectType =
    ObjectType { name: "a tarball", groups: &[&[("url", Text), ("path", Text), ("mount", Bool)]] };
static TRANSFER: ObjectType = ObjectType {
    name: "a transfer",
    groups: &[&[("from", Text), ("files", Items), ("to", Text), ("mount", Bool)]],
};

static JOB: ObjectType = ObjectType {
    name: "job",
    groups: &[&[
        ("labels", Scalars),
        ("annotations", Scalars),
        ("namespace", Text),
        ("activeDeadlineSeconds", Int(1, i64::MAX)),
    ]],
};
pub(crate) static POD: ObjectType = ObjectType {
    name: "pod",
    groups: &[&[
        ("serviceAccountName", Text),
        ("imagePullSecrets", Apis("core.v1.LocalObjectReference")),
        ("nodeSelector", Scalars),
        ("labels", Scalars),
        ("annotations", Scalars),
        ("volumes", Apis("core.v1.Volume")),
        ("activeDeadlineSeconds", Int(1, i64::MAX)),
        ("dnsPolicy", Text),
        ("nodeName", Text),
        ("securityContext", Api("core.v1.PodSecurityContext")),
        ("disableFsGroupDefaulting", Bool),
        ("hostname", Text),
        ("subdomain", Text),
        ("affinity", Api("core.v1.Affinity")),
        ("tolerations", Apis("core.v1.Toleration")),
        ("hostAliases", Apis("core.v1.HostAlias")),
        ("priorityClassName", Text),
        ("runtimeClassName", Text),
        ("schedulerName", Text),
        ("hostUsers", Bool),
        ("priority", Int(i64::MIN, i64::MAX)),
        ("dnsConfig", Api("core.v1.PodDNSConfig")),
        ("preemptionPolicy", Text),
        ("topologySpreadConstraints", Apis("core.v1.TopologySpreadConstraint")),
        ("schedulingGates", Apis("core.v1.PodSchedulingGate")),
        ("resourceClaims", Apis("core.v1.PodResourceClaim")),
        ("hostPID", Bool),
        ("resources", One(&RESOURCES)),
    ]],
};
static CONCURRENCY: ObjectType = ObjectType {
    name: "concurrency",
    groups: &[&[("group", Text), ("max", Int(1, 10_000)), ("cancelInProgress", Bool)]],
};
static EXECUTION: ObjectType = ObjectType {
    name: "execution",
    groups: &[&[
        ("tags", Scalars),
        ("target", One(&TARGET)),
        ("silent", Bool),
        ("retry", One(&EXECUTION_RETRY)),
    ]],
};
static EXECUTION_RETRY: ObjectType =
    ObjectType { name: "retry", groups: &[&[("count", Int(1, 10)), ("on", Items)]] };

static EXECUTE: ObjectType = ObjectType {
    name: "execute",
    groups: &[&[
        ("parallelism", Int(1, 1000)),
        ("async", Bool),
        ("tests", Many(&EXECUTED)),
        ("workflows", Many(&EXECUTED)),
    ]],
};
pub(crate) static EXECUTED: ObjectType = ObjectType {
    name: "an item of execute.workflows",
    groups: &[
        &[
            ("name", Text),
            ("selector", Api("meta.v1.LabelSelector")),
            ("executionName", Text),
            ("tarball", ByName(&TRANSFER)),
            ("config", Scalars),
            ("target", One(&TARGET)),
            ("executionRequest", Any),
        ],
        &MATRIX,
    ],
};

static ARTIFACTS: ObjectType = ObjectType {
    name: "artifacts",
    groups: &[&[
        ("workingDir", Text),
        ("compress", One(&ObjectType { name: "compress", groups: &[&[("name", Text)]] })),
        ("paths", Texts),
    ]],
};

static REQUEST: ObjectType = ObjectType {
    name: "executionRequest",
    groups: &[&[
        ("name", Text),
        ("config", Scalars),
        ("testWorkflowExecutionName", Text),
        ("disableWebhooks", Bool),
        ("tags", Scalars),
        ("target", One(&TARGET)),
        ("runningContext", Any),
    ]],
};
pub(crate) static RUN_SPEC: ObjectType = ObjectType {
    name: "spec",
    groups: &[&[("testWorkflow", Api("core.v1.LocalObjectReference")), ("executionRequest", One(&REQUEST))]],
};
