//! Jobs and CronJobs.

mod policies;
mod status;

use super::path::{ErrorList, PathRef};
use super::pod::{spec, warnings};
use super::strategy::Strategy;
use super::{go_format, rules, schedule, template};
use crate::edit::{default_to, each, keep, omit_zeros};
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Schedule, Selector, Time, Value, names, value};

/// The maximum parallelism of an indexed Job.
const PARALLELISM_MAX: i64 = 100_000;
/// The number of completions above which a Job with `backoffLimitPerIndex` has stricter limits.
const COMPLETIONS_SOFT_MAX: i64 = 100_000;
/// The limit on parallelism and failed indexes for such a Job.
const HIGH_COMPLETIONS_MAX: i64 = 10_000;
/// The maximum length of `managedBy`.
const MANAGER_LENGTH_MAX: usize = 63;

const SPEC: PathRef<'static> = PathRef::root("spec");

pub(super) struct Job;

impl Strategy for Job {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let spec = object.slot(&["spec"]);
        if spec["completions"].is_null() && spec["parallelism"].is_null() {
            spec.set(&["completions"], 1);
        }
        default_to(spec, &["parallelism"], 1);
        let per_index = !spec["backoffLimitPerIndex"].is_null();
        default_to(spec, &["backoffLimit"], if per_index { i64::from(i32::MAX) } else { 6 });
        default_to(spec, &["completionMode"], "NonIndexed");
        default_to(spec, &["suspend"], false);
        default_to(spec, &["manualSelector"], false);
        let replacement = if spec["podFailurePolicy"].is_null() { "TerminatingOrFailed" } else { "Failed" };
        default_to(spec, &["podReplacementPolicy"], replacement);
        default_policy(spec);
        template::default(spec.slot(&["template"]))?;
        default_labels(object);
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        let omitted = ["active", "succeeded", "failed", "completedIndexes"];
        omit_zeros(object.slot(&["status"]), &omitted);
        Ok(())
    }

    /// Generates the Job's selector from its UID.
    fn prepare_create(&self, object: &mut Value, _: Time) {
        spec::drop_disabled(object.slot(&["spec", "template", "spec"]));
        if object["spec"]["manualSelector"].bool() {
            return;
        }
        let uid = object.uid().to_owned();
        let name = object.name().to_owned();
        let labels = [
            ("job-name", &name),
            ("batch.kubernetes.io/job-name", &name),
            ("controller-uid", &uid),
            ("batch.kubernetes.io/controller-uid", &uid),
        ];
        // Upstream shares one map between the Job and its template if the labels were defaulted, so both get
        // the new labels.
        let shares = object["metadata"]["labels"] == object["spec"]["template"]["metadata"]["labels"];
        let template = object.slot(&["spec", "template", "metadata", "labels"]);
        for (key, text) in labels {
            default_to(template, &[key], text);
        }
        if shares {
            let labels = object["spec"]["template"]["metadata"]["labels"].clone();
            object.set(&["metadata", "labels"], labels);
        }
        default_to(object, &["spec", "selector", "matchLabels", "batch.kubernetes.io/controller-uid"], &uid);
        default_labels(object);
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        generated_selector(object, errors);
        whole(object, errors);
        let spec = &object["spec"];
        let name = object.name();
        let count = spec["completions"].int();
        if spec["completionMode"] == "Indexed" && count > 0 {
            let host = format!("{name}-{}", count - 1);
            if !names::dns1123_label_errors(&host).is_empty() {
                let detail = format!("will not able to create pod with invalid DNS label: {host}");
                PathRef::root("metadata").field("name").invalid(errors, name, &detail);
            }
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new["spec"].same(&old["spec"]) {
            return;
        }
        generated_selector(new, errors);
        whole(new, errors);
        completions_change(&new["spec"], &old["spec"], errors);
        immutable(new, old, &["selector"], errors);
        template_change(new, old, errors);
        immutable(
            new,
            old,
            &["completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy"],
            errors,
        );
    }

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["status"].same(&old["status"]) {
            status::validate(new, old, errors);
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() {
            super::workload::warn_name(new, warnings);
        }
        if old.is_none_or(|old| old["metadata"]["generation"] != new["metadata"]["generation"]) {
            warn(&new["spec"], &SPEC, warnings);
        }
    }
}

fn warn(spec: &Value, at: &PathRef<'_>, warnings: &mut Vec<String>) {
    let many =
        spec["completions"].int() > COMPLETIONS_SOFT_MAX && spec["parallelism"].int() > HIGH_COMPLETIONS_MAX;
    if spec["completionMode"] == "Indexed" && many {
        warnings.push(format!(
            "{at}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, \
             Kubernetes might not be able to track completedIndexes when a big number of indexes fail"
        ));
    }
    warnings::of_template(&spec["template"], &at.field("template"), warnings);
}

fn default_policy(spec: &mut Value) {
    each(spec, &["podFailurePolicy", "rules"], |rule| {
        each(rule, &["onPodConditions"], |condition| {
            if condition["status"].is_empty() {
                condition.set(&["status"], "True");
            }
        });
    });
}

/// A Job without labels has those of its template.
fn default_labels(object: &mut Value) {
    let labels = object["spec"]["template"]["metadata"]["labels"].clone();
    if object["metadata"]["labels"].is_empty() && !labels.is_empty() {
        object.set(&["metadata", "labels"], labels);
    }
}

/// Checks that a Job without `manualSelector` has the generated selector.
fn generated_selector(object: &Value, errors: &mut ErrorList) {
    let spec = &object["spec"];
    if spec["manualSelector"].bool() || spec["selector"].is_null() {
        return;
    }
    let uid = object.uid();
    let name = object.name();
    let expected = [
        ("controller-uid", uid),
        ("job-name", name),
        ("batch.kubernetes.io/controller-uid", uid),
        ("batch.kubernetes.io/job-name", name),
    ];
    let labels = &spec["template"]["metadata"]["labels"];
    let at = SPEC.field("template");
    let at = at.field("metadata");
    let at = at.field("labels");
    for (key, text) in expected {
        let detail = format!("must be '{text}'");
        match labels.get(key) {
            None => at.key(key).required(errors, &detail),
            Some(found) if found != text => at.key(key).invalid(errors, labels, &detail),
            Some(_) => {}
        }
    }
    let made: Value = expected.iter().map(|(key, text)| ((*key).into(), (*text).into())).collect();
    if Selector::from_label_selector(&spec["selector"]).is_ok_and(|selector| !selector.matches(&made)) {
        let shown = go_format::shown("meta.LabelSelector", &spec["selector"]);
        let at = SPEC.field("selector");
        errors.push(FieldError::invalid_shown(&at, &shown, "`selector` not auto-generated"));
    }
}

/// Checks the spec of a Job, with its selector.
fn whole(object: &Value, errors: &mut ErrorList) {
    let spec = &object["spec"];
    validate_spec(spec, &SPEC, errors);
    let selector = &spec["selector"];
    let at = SPEC.field("selector");
    if selector.is_null() {
        at.required(errors, "");
    } else {
        rules::selector(selector, &at, errors);
    }
    if let Ok(selector) = Selector::from_label_selector(selector) {
        template::matches(&selector, &spec["template"], &SPEC.field("template"), errors);
    }
}

/// Validates the fields that a Job and a Job template share.
fn validate_spec(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let numbers = [
        "parallelism",
        "completions",
        "activeDeadlineSeconds",
        "backoffLimit",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ];
    rules::none_negative(spec, &numbers, at, errors);
    if !spec["maxFailedIndexes"].is_null() && spec["backoffLimitPerIndex"].is_null() {
        at.field("backoffLimitPerIndex").required(errors, "when maxFailedIndexes is specified");
    }

    let manager = &spec["managedBy"];
    let manager_at = at.field("managedBy");
    if !manager.is_null() {
        rules::domain_path(manager.str(), &manager_at, errors);
        if manager.str().len() > MANAGER_LENGTH_MAX {
            errors.push(FieldError::too_long(&manager_at, MANAGER_LENGTH_MAX));
        }
    }

    let modes = ["NonIndexed", "Indexed"];
    rules::any_one_of(&spec["completionMode"], &modes, &at.field("completionMode"), errors);
    if spec["completionMode"] == "Indexed" {
        indexed(spec, at, errors);
    } else if matches!(spec["completionMode"].str(), "" | "NonIndexed") {
        for field in ["backoffLimitPerIndex", "maxFailedIndexes"] {
            if !spec[field].is_null() {
                at.field(field).invalid(errors, spec[field].int(), "requires indexed completion mode");
            }
        }
    }

    policies::validate(spec, at, errors);

    let template = &spec["template"];
    let template_at = at.field("template");
    template::validate(template, &template_at, errors);
    let policy = template["spec"]["restartPolicy"].str();
    let policy_at = template_at.field("spec");
    let policy_at = policy_at.field("restartPolicy");
    match policy {
        "Always" | "" => policy_at.required(errors, "valid values: \"OnFailure\", \"Never\""),
        "OnFailure" if !spec["podFailurePolicy"].is_null() => {
            let detail = "only \"Never\" is supported when podFailurePolicy is specified";
            policy_at.invalid(errors, policy, detail);
        }
        "OnFailure" | "Never" => {}
        _ => policy_at.unsupported(errors, policy, &["OnFailure", "Never"]),
    }
}

fn indexed(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let count = &spec["completions"];
    let parallel = &spec["parallelism"];
    let failed = &spec["maxFailedIndexes"];
    let parallel_at = at.field("parallelism");
    let failed_at = at.field("maxFailedIndexes");
    let above = |number: &Value, limit: i64, at: &PathRef<'_>, more: &str, errors: &mut ErrorList| {
        if number.int() > limit {
            at.invalid(errors, number.int(), &format!("must be less than or equal to {limit}{more}"));
        }
    };
    if count.is_null() {
        at.field("completions").required(errors, "when completion mode is Indexed");
    }
    above(parallel, PARALLELISM_MAX, &parallel_at, " when completion mode is Indexed", errors);
    if !count.is_null() && !failed.is_null() && failed.int() > count.int() {
        failed_at.invalid(errors, failed.int(), "must be less than or equal to completions");
    }
    above(failed, PARALLELISM_MAX, &failed_at, "", errors);
    if count.int() > COMPLETIONS_SOFT_MAX && !spec["backoffLimitPerIndex"].is_null() {
        if failed.is_null() {
            let detail = format!("must be specified when completions is above {COMPLETIONS_SOFT_MAX}");
            failed_at.required(errors, &detail);
        }
        let more = format!(
            " when completions are above {COMPLETIONS_SOFT_MAX} and used with backoff limit per index"
        );
        above(parallel, HIGH_COMPLETIONS_MAX, &parallel_at, &more, errors);
        above(failed, HIGH_COMPLETIONS_MAX, &failed_at, &more, errors);
    }
}

fn completions_change(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["completions"];
    let at = SPEC.field("completions");
    if new["completionMode"] != "Indexed" {
        return rules::unchanged(now, &old["completions"], &at, errors);
    }
    if *now != old["completions"] && !now.is_null() && *now != new["parallelism"] {
        at.invalid(errors, now, "can only be modified in tandem with spec.parallelism");
    }
}

/// Checks immutable fields. Structs appear in errors in their Go form.
fn immutable(new: &Value, old: &Value, fields: &[&str], errors: &mut ErrorList) {
    for field in fields.iter().filter(|field| new["spec"][**field] != old["spec"][**field]) {
        let found = &new["spec"][*field];
        let shown = match *field {
            "selector" => go_format::shown_pointer("meta.LabelSelector", found),
            "podFailurePolicy" => go_format::shown_pointer("batch.PodFailurePolicy", found),
            "successPolicy" => go_format::shown_pointer("batch.SuccessPolicy", found),
            _ => object::json::to_string(found),
        };
        errors.push(FieldError::invalid_shown(&SPEC.field(field), &shown, rules::IMMUTABLE));
    }
}

/// A Job's template is immutable, except for scheduling constraints and resources while the Job is suspended.
fn template_change(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["spec"]["template"];
    let before = &old["spec"]["template"];
    if now == before {
        return;
    }

    let suspended = old["spec"]["suspend"].bool();
    let is_suspended = |condition: &Value| condition["type"] == "Suspended" && condition["status"] == "True";
    let can_reschedule =
        suspended && (old["status"]["startTime"].is_null() || old.conditions().iter().any(is_suspended));
    // Copy every permitted change into the old template. Any remaining difference is an error.
    let mut expected = before.clone();
    if can_reschedule {
        for path in [
            &["metadata", "labels"][..],
            &["metadata", "annotations"],
            &["spec", "nodeSelector"],
            &["spec", "affinity", "nodeAffinity"],
            &["spec", "tolerations"],
            &["spec", "schedulingGates"],
        ] {
            keep(&mut expected, now, path);
        }
        if expected["spec"]["affinity"].is_empty() {
            keep(&mut expected, now, &["spec", "affinity"]);
        }
    }

    if !suspended {
        if expected != *now {
            let shown = go_format::shown("core.PodTemplateSpec", now);
            errors.push(FieldError::invalid_shown(&SPEC.field("template"), &shown, rules::IMMUTABLE));
        }
        return;
    }

    // The container resources of a suspended Job may change as well.
    for list in ["containers", "initContainers"] {
        let mut sizes = now["spec"][list].items().iter();
        each(&mut expected, &["spec", list], |item| {
            if let Some(size) = sizes.next().filter(|size| size["name"] == item["name"]) {
                keep(item, size, &["resources"]);
            }
        });
    }

    if expected["spec"] != now["spec"] {
        let shown = go_format::shown("core.PodSpec", &now["spec"]);
        errors.push(FieldError::invalid_shown(&SPEC.field("template.spec"), &shown, rules::IMMUTABLE));
    }
}

pub(super) struct CronJob;

impl Strategy for CronJob {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let spec = object.slot(&["spec"]);
        if spec["concurrencyPolicy"].is_empty() {
            spec.set(&["concurrencyPolicy"], "Allow");
        }
        default_to(spec, &["suspend"], false);
        default_to(spec, &["schedule"], "");
        default_to(spec, &["successfulJobsHistoryLimit"], 3);
        default_to(spec, &["failedJobsHistoryLimit"], 1);
        default_to(spec, &["jobTemplate", "metadata"], value!({}));
        default_policy(spec.slot(&["jobTemplate", "spec"]));
        template::default(spec.slot(&["jobTemplate", "spec", "template"]))
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        spec::drop_disabled(object.slot(&["spec", "jobTemplate", "spec", "template", "spec"]));
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        cron_spec(&object["spec"], &Value::Null, errors);
        if object.name().len() > 52 {
            let at = PathRef::root("metadata");
            at.field("name").invalid(errors, object.name(), "must be no more than 52 characters");
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            cron_spec(&new["spec"], &old["spec"], errors);
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        if old.is_none() {
            super::workload::warn_name(new, warnings);
        }
        if old.is_none_or(|old| old["metadata"]["generation"] != new["metadata"]["generation"]) {
            let at = SPEC.field("jobTemplate");
            warn(&new["spec"]["jobTemplate"]["spec"], &at.field("spec"), warnings);
        }
        if old.is_some() && new["spec"]["schedule"].str().contains("TZ") {
            warnings.push(
                "cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, see \
                 https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details"
                    .to_owned(),
            );
        }
    }
}

fn cron_spec(spec: &Value, old: &Value, errors: &mut ErrorList) {
    let text = spec["schedule"].str();
    let at = SPEC.field("schedule");
    let zone = &spec["timeZone"];
    let zone_at = SPEC.field("timeZone");
    if text.is_empty() {
        at.required(errors, "");
    } else {
        if let Err(detail) = Schedule::parse(text) {
            at.invalid(errors, text, &detail.to_string());
        }
        if text.contains("TZ") {
            // A schedule that already had a `TZ` prefix may keep it.
            let had = old["schedule"].str().contains("TZ");
            if had && !zone.is_null() {
                at.invalid(errors, text, "cannot use both timeZone field and TZ or CRON_TZ in schedule");
            } else if !had {
                let detail = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";
                at.invalid(errors, text, detail);
            }
        }
    }

    rules::none_negative(spec, &["startingDeadlineSeconds"], &SPEC, errors);
    if !zone.is_null() && (old.is_null() || old["timeZone"] != *zone) {
        zone_at.messages(errors, zone.str(), schedule::zone_errors(zone.str()));
    }

    let policies = ["Allow", "Forbid", "Replace"];
    rules::given_one_of(&spec["concurrencyPolicy"], &policies, &SPEC.field("concurrencyPolicy"), errors);

    let job = &spec["jobTemplate"]["spec"];
    let job_at = SPEC.field("jobTemplate");
    let job_at = job_at.field("spec");
    validate_spec(job, &job_at, errors);
    if !job["selector"].is_null() {
        let shown = go_format::shown("meta.LabelSelector", &job["selector"]);
        let detail = "`selector` will be auto-generated";
        errors.push(FieldError::invalid_shown(&job_at.field("selector"), &shown, detail));
    }
    if job["manualSelector"].bool() {
        job_at.field("manualSelector").unsupported(errors, &job["manualSelector"], &["nil", "false"]);
    }

    rules::none_negative(spec, &["successfulJobsHistoryLimit", "failedJobsHistoryLimit"], &SPEC, errors);
}
