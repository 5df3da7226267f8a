//! StatefulSets.

use super::{SPEC, collisions, counts, shape};
use crate::edit::{default_to, keep, omit_zeros, try_each};
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::pod::{annotations, spec, warnings};
use crate::kinds::strategy::Strategy;
use crate::kinds::{go_format, rules, storage, template};
use crate::object_meta::validate_annotations;
use object::{QuantityError, Time, Value, value};

pub(in crate::kinds) struct StatefulSet;

const CHANGEABLE: [&str; 7] = [
    "replicas",
    "ordinals",
    "template",
    "updateStrategy",
    "revisionHistoryLimit",
    "persistentVolumeClaimRetentionPolicy",
    "minReadySeconds",
];

impl Strategy for StatefulSet {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "serviceName"], "");
        let spec = object.slot(&["spec"]);
        if spec["podManagementPolicy"].is_empty() {
            spec.set(&["podManagementPolicy"], "OrderedReady");
        }
        if spec["updateStrategy"]["type"].is_empty() {
            spec.set(&["updateStrategy", "type"], "RollingUpdate");
            // Only in this case is `rollingUpdate` created if missing.
            default_to(spec, &["updateStrategy", "rollingUpdate"], value!({}));
        }
        if spec["updateStrategy"]["type"] == "RollingUpdate"
            && !spec["updateStrategy"]["rollingUpdate"].is_null()
        {
            default_to(spec, &["updateStrategy", "rollingUpdate", "partition"], 0);
        }
        for field in ["whenDeleted", "whenScaled"] {
            if spec["persistentVolumeClaimRetentionPolicy"][field].is_empty() {
                spec.set(&["persistentVolumeClaimRetentionPolicy", field], "Retain");
            }
        }
        default_to(spec, &["replicas"], 1);
        default_to(spec, &["revisionHistoryLimit"], 10);
        omit_zeros(spec, &["minReadySeconds"]);
        try_each(spec, &["volumeClaimTemplates"], |claim| {
            default_to(claim, &["kind"], "PersistentVolumeClaim");
            default_to(claim, &["apiVersion"], "v1");
            default_to(claim, &["metadata"], value!({}));
            default_to(claim, &["status", "phase"], "Pending");
            storage::default_claim_spec(claim)
        })?;
        template::default(spec.slot(&["template"]))
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        let omitted = [
            "observedGeneration",
            "readyReplicas",
            "currentReplicas",
            "updatedReplicas",
            "currentRevision",
            "updateRevision",
        ];
        shape(object, &["replicas", "availableReplicas"], &omitted);
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        spec::drop_disabled(object.slot(&["spec", "template", "spec"]));
        // The `maxUnavailable` feature gate is disabled.
        object.remove(&["spec", "updateStrategy", "rollingUpdate", "maxUnavailable"]);
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        let path = ["spec", "updateStrategy", "rollingUpdate", "maxUnavailable"];
        if old.at(&path).is_null() && !new.at(&path).is_null() {
            new.remove(&path);
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        validate(object, true, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new["spec"].same(&old["spec"]) {
            return;
        }
        validate(new, false, errors);
        let mut kept = new["spec"].clone();
        for field in CHANGEABLE {
            keep(&mut kept, &old["spec"], &[field]);
        }
        if kept != old["spec"] {
            let detail = "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', \
                          'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and \
                          'minReadySeconds' are forbidden";
            SPEC.forbidden(errors, detail);
        }
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        let fields = [
            "replicas",
            "readyReplicas",
            "currentReplicas",
            "updatedReplicas",
            "availableReplicas",
            "observedGeneration",
            "collisionCount",
        ];
        counts(&new["status"], &fields, &fields[1..5], "status.readyReplicas", errors);
        collisions(new, old, errors);
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        let changed = old.is_none_or(|old| old["metadata"]["generation"] != new["metadata"]["generation"]);
        if changed {
            warnings::of_template(&new["spec"]["template"], &SPEC.field("template"), warnings);
            let claims = SPEC.field("volumeClaimTemplates");
            for (index, claim) in new["spec"]["volumeClaimTemplates"].items().iter().enumerate() {
                storage::warn_of_claim_spec(&claim["spec"], &claims.index(index), warnings);
            }
        }
        if new["spec"]["revisionHistoryLimit"].int() < 0 {
            warnings.push(
                "spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is \
                 recommended"
                    .to_owned(),
            );
        }
    }
}

fn validate(object: &Value, is_new: bool, errors: &mut ErrorList) {
    let spec = &object["spec"];
    let policy = &spec["podManagementPolicy"];
    let at = SPEC.field("podManagementPolicy");
    if !matches!(policy.str(), "OrderedReady" | "Parallel") {
        at.invalid(errors, policy.str(), "must be 'OrderedReady' or 'Parallel'");
    }
    strategy(&spec["updateStrategy"], &SPEC.field("updateStrategy"), errors);
    let at = SPEC.field("persistentVolumeClaimRetentionPolicy");
    for field in ["whenDeleted", "whenScaled"] {
        let found = &spec["persistentVolumeClaimRetentionPolicy"][field];
        rules::one_of(found, &["Retain", "Delete"], &at.field(field), errors);
    }
    let claims = SPEC.field("volumeClaimTemplates");
    for (index, claim) in spec["volumeClaimTemplates"].items().iter().enumerate().filter(|_| is_new) {
        let at = claims.index(index);
        storage::validate_claim_spec(&claim["spec"], &at.field("spec"), errors);
    }
    rules::none_negative(spec, &["replicas", "minReadySeconds"], &SPEC, errors);
    rules::not_negative(&spec["ordinals"]["start"], &SPEC.field("ordinals.start"), errors);
    if is_new && !spec["serviceName"].is_empty() {
        rules::label(spec["serviceName"].str(), &SPEC.field("serviceName"), errors);
    }
    let template_at = SPEC.field("template");
    if let Some(selector) = template::selector(spec, "statefulset", &SPEC, errors) {
        let template = with_claims(spec);
        if !selector.is_everything() {
            template::matches(&selector, &template, &template_at, errors);
        }
        template::validate(&template, &template_at, errors);
        // Upstream validates these twice.
        let metadata = &template["metadata"];
        rules::labels(&metadata["labels"], &template_at.field("labels"), errors);
        let annotations_at = template_at.field("annotations");
        validate_annotations(&metadata["annotations"], &annotations_at, errors);
        annotations::validate(&metadata["annotations"], &template["spec"], &annotations_at, errors);
    }
    template::validate_long_running(&spec["template"], "StatefulSet", &template_at, errors);
}

/// Returns the template plus the volumes from `volumeClaimTemplates`, without the host names that the
/// controller sets.
fn with_claims(spec: &Value) -> Value {
    let mut template = spec["template"].clone();
    for field in ["subdomain", "hostname"] {
        if !template["spec"][field].is_null() {
            template.remove(&["spec", field]);
        }
    }
    let claims = spec["volumeClaimTemplates"].items();
    if claims.is_empty() {
        return template;
    }
    let name = |claim: &Value| claim["metadata"]["name"].str().to_owned();
    let names: Vec<String> = claims.iter().map(name).collect();
    let volume = |name: &String| value!({"name": name, "persistentVolumeClaim": {"claimName": name}});
    let own = template["spec"]["volumes"].items().iter();
    let others = own.filter(|volume| !names.iter().any(|name| volume["name"] == name.as_str())).cloned();
    let volumes: Value = names.iter().map(volume).chain(others).collect();
    template.set(&["spec", "volumes"], volumes);
    template
}

fn strategy(strategy: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let rolling = &strategy["rollingUpdate"];
    let rolling_at = at.field("rollingUpdate");
    match strategy["type"].str() {
        "OnDelete" => {
            if !rolling.is_null() {
                let shown = go_format::shown("apps.RollingUpdateStatefulSetStrategy", rolling);
                let detail = "only allowed for updateStrategy 'RollingUpdate'";
                errors.push(FieldError::invalid_shown(&rolling_at, &shown, detail));
            }
        }
        "RollingUpdate" => {
            rules::none_negative(rolling, &["partition"], &rolling_at, errors);
            let off = &rolling["maxUnavailable"];
            let at = rolling_at.field("maxUnavailable");
            if !off.is_null() {
                rules::amount_or_percent(off, &at, errors);
                if rules::bare_number(off) == 0 {
                    at.invalid(errors, off, "cannot be 0");
                }
                rules::at_most_all(off, &at, errors);
            }
        }
        _ => {
            let shown = go_format::shown("apps.StatefulSetUpdateStrategy", strategy);
            errors.push(FieldError::invalid_shown(at, &shown, "must be 'RollingUpdate' or 'OnDelete'"));
        }
    }
}
