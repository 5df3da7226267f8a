//! The fields of a `TestTrigger`. The crate `daemon` checks what their values mean.
//!
//! Source: `api/testtriggers/v1` of kubeshop/testkube (MIT).

use crate::fields::FieldType::{Api, Bool, Int, Many, One, OneOf, Opaque, Plain};
use crate::fields::{FieldType, ObjectType};

const SECONDS: FieldType = Int(0, i64::MAX);

pub(crate) static TRIGGER_SPEC: ObjectType = ObjectType {
    name: "spec",
    groups: &[&[
        ("selector", Api("meta.v1.LabelSelector")),
        ("resource", Plain),
        ("resourceRef", One(&RESOURCE)),
        ("resourceSelector", One(&SELECTOR)),
        ("event", Plain),
        ("match", Opaque),
        ("listener", Opaque),
        ("conditionSpec", One(&CONDITIONS)),
        ("probeSpec", One(&PROBES)),
        ("contentSelector", Opaque),
        ("action", OneOf(&["run"])),
        ("actionParameters", One(&PARAMETERS)),
        ("execution", OneOf(&["test", "testsuite", "testworkflow"])),
        ("testSelector", One(&SELECTOR)),
        ("concurrencyPolicy", OneOf(&["allow", "forbid", "replace"])),
        ("delay", Plain),
        ("disabled", Bool),
    ]],
};

static RESOURCE: ObjectType =
    ObjectType { name: "resourceRef", groups: &[&[("group", Plain), ("version", Plain), ("kind", Plain)]] };
static SELECTOR: ObjectType = ObjectType {
    name: "a selector",
    groups: &[&[
        ("name", Plain),
        ("nameRegex", Plain),
        ("namespace", Plain),
        ("namespaceRegex", Plain),
        ("labelSelector", Api("meta.v1.LabelSelector")),
    ]],
};
static CONDITIONS: ObjectType = ObjectType {
    name: "conditionSpec",
    groups: &[&[("conditions", Many(&CONDITION)), ("timeout", SECONDS), ("delay", SECONDS)]],
};
static CONDITION: ObjectType = ObjectType {
    name: "a condition",
    groups: &[&[("type", Plain), ("status", Opaque), ("reason", Plain), ("ttl", SECONDS)]],
};
static PROBES: ObjectType = ObjectType {
    name: "probeSpec",
    groups: &[&[("probes", Many(&PROBE)), ("timeout", SECONDS), ("delay", SECONDS)]],
};
static PROBE: ObjectType = ObjectType {
    name: "a probe",
    groups: &[&[
        ("scheme", Plain),
        ("host", Plain),
        ("path", Plain),
        ("port", Int(0, 65_535)),
        ("headers", Opaque),
    ]],
};
static PARAMETERS: ObjectType = ObjectType {
    name: "actionParameters",
    groups: &[&[("config", Opaque), ("tags", Opaque), ("target", Opaque)]],
};
