//! Parsing and validation of request options.
//!
//! Upstream: `metav1.{Get,List,Create,Update,Patch,Delete}Options` and
//! `k8s.io/apimachinery/pkg/apis/meta/*/validation`.

use crate::field_error::{FieldError, FieldPath};
use crate::status::StatusError;
use api::{Options, PatchType, Request, Verb};
use object::{Value, value};

/// The maximum length of a field manager name.
pub(crate) const MANAGER_BYTES_MAX: usize = 128;

/// Sets an option from a query parameter. As upstream, an unknown name is not an error.
///
/// # Errors
/// Status 400 if a number is malformed.
pub(crate) fn set_query(options: &mut Options, name: &str, text: &str) -> Result<(), StatusError> {
    match name {
        "labelSelector" => options.label_selector = text.into(),
        "fieldSelector" => options.field_selector = text.into(),
        "resourceVersion" => options.resource_version = text.into(),
        "resourceVersionMatch" => options.resource_version_match = text.into(),
        "limit" => options.limit = usize::try_from(number(text)?).unwrap_or(0),
        "continue" => options.continue_token = text.into(),
        "timeoutSeconds" => options.timeout_s = u64::try_from(number(text)?).ok(),
        "allowWatchBookmarks" => options.allow_watch_bookmarks = boolean(text),
        "sendInitialEvents" => options.send_initial_events = Some(boolean(text)),
        "dryRun" => options.dry_run.push(text.into()),
        "fieldManager" => options.field_manager = text.into(),
        "fieldValidation" => options.field_validation = text.into(),
        "force" => options.force = Some(boolean(text)),
        "gracePeriodSeconds" => options.grace_period_seconds = Some(number(text)?),
        "propagationPolicy" => options.propagation_policy = Some(text.into()),
        "orphanDependents" => options.orphan_dependents = Some(boolean(text)),
        _ => options.others.push((name.into(), text.into())),
    }
    Ok(())
}

/// Validates the options that the request's verb uses.
///
/// # Errors
/// Status 422 if one is invalid.
pub(crate) fn validate(request: &Request) -> Result<(), StatusError> {
    let options = &request.options;
    let verb = request.verb;
    let patch_type = request.patch_type;
    let mut errors = Vec::new();
    let kind = match verb {
        Verb::Get => return Ok(()),
        Verb::List | Verb::Watch => {
            let check = if verb == Verb::List { check_list } else { check_watch };
            check(options, &mut errors);
            "ListOptions"
        }
        Verb::Delete | Verb::DeleteCollection => {
            check_delete(options, &mut errors);
            "DeleteOptions"
        }
        Verb::Create | Verb::Update | Verb::Patch => {
            if verb == Verb::Patch {
                check_patch(options, patch_type, &mut errors);
            }
            check_write(options, &mut errors);
            match verb {
                Verb::Create => "CreateOptions",
                Verb::Update => "UpdateOptions",
                _ => "PatchOptions",
            }
        }
    };
    if errors.is_empty() { Ok(()) } else { Err(StatusError::invalid_options(kind, &errors)) }
}

fn check_dry_run(options: &Options, errors: &mut Vec<FieldError>) {
    if options.dry_run.iter().any(|mode| &**mode != "All") {
        let found = options.dry_run.iter().collect::<Vec<_>>();
        errors.push(FieldError::not_supported(&FieldPath::new("dryRun"), &Value::from(found), &["All"]));
    }
}

fn check_write(options: &Options, errors: &mut Vec<FieldError>) {
    let manager = "fieldManager";
    if options.field_manager.len() > MANAGER_BYTES_MAX {
        errors.push(FieldError::too_long(&manager, MANAGER_BYTES_MAX));
    }
    for (at, letter) in options.field_manager.char_indices().filter(|(_, letter)| letter.is_control()) {
        let detail = format!("invalid character U+{:04X} (at position {at})", letter as u32);
        errors.push(FieldError::invalid(&manager, &value!(&options.field_manager), &detail));
    }
    check_dry_run(options, errors);
    if !matches!(&*options.field_validation, "" | "Ignore" | "Strict" | "Warn") {
        let modes = ["", "Ignore", "Strict", "Warn"];
        let found = value!(&options.field_validation);
        errors.push(FieldError::not_supported(&FieldPath::new("fieldValidation"), &found, &modes));
    }
}

fn check_patch(options: &Options, patch_type: Option<PatchType>, errors: &mut Vec<FieldError>) {
    if patch_type == Some(PatchType::Apply) {
        if options.field_manager.is_empty() {
            errors.push(FieldError::required(&FieldPath::new("fieldManager"), "is required for apply patch"));
        }
    } else if options.force.is_some() {
        let detail = "may not be specified for non-apply patch";
        errors.push(FieldError::forbidden(&FieldPath::new("force"), detail));
    }
}

fn check_delete(options: &Options, errors: &mut Vec<FieldError>) {
    let path = "propagationPolicy";
    if let Some(policy) = &options.propagation_policy {
        let found = value!(policy);
        if options.orphan_dependents.is_some() {
            let detail = "orphanDependents and deletionPropagation cannot be both set";
            errors.push(FieldError::invalid(&path, &found, detail));
        }
        if !matches!(&**policy, "Foreground" | "Background" | "Orphan") {
            let policies = ["Foreground", "Background", "Orphan", "nil"];
            errors.push(FieldError::not_supported(&path, &found, &policies));
        }
    }
    check_dry_run(options, errors);
}

fn check_list(options: &Options, errors: &mut Vec<FieldError>) {
    let path = "resourceVersionMatch";
    let mut forbid = |message: &str| errors.push(FieldError::forbidden(&path, message));
    if !options.resource_version_match.is_empty() {
        if options.resource_version.is_empty() {
            forbid("resourceVersionMatch is forbidden unless resourceVersion is provided");
        }
        if !options.continue_token.is_empty() {
            forbid("resourceVersionMatch is forbidden when continue is provided");
        }
        if &*options.resource_version_match == "Exact" && &*options.resource_version == "0" {
            forbid("resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"");
        }
        if !matches!(&*options.resource_version_match, "Exact" | "NotOlderThan") {
            let found = value!(&options.resource_version_match);
            errors.push(FieldError::not_supported(&path, &found, &["Exact", "NotOlderThan", ""]));
        }
    }
    if options.send_initial_events.is_some() {
        let detail = "sendInitialEvents is forbidden for list";
        errors.push(FieldError::forbidden(&FieldPath::new("sendInitialEvents"), detail));
    }
}

fn check_watch(options: &Options, errors: &mut Vec<FieldError>) {
    let path = "resourceVersionMatch";
    let mut forbid = |detail: &str| errors.push(FieldError::forbidden(&path, detail));
    let matched = &*options.resource_version_match;
    if options.send_initial_events.is_some() && matched != "NotOlderThan" {
        forbid("sendInitialEvents requires setting resourceVersionMatch to NotOlderThan");
    }
    if matched.is_empty() {
        return;
    }
    if options.send_initial_events.is_none() {
        forbid("resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
    }
    if !options.continue_token.is_empty() {
        forbid("resourceVersionMatch is forbidden when continue is provided");
    }
    if matched != "NotOlderThan" {
        let found = value!(&options.resource_version_match);
        errors.push(FieldError::not_supported(&path, &found, &["NotOlderThan"]));
    }
}

fn number(text: &str) -> Result<i64, StatusError> {
    text.parse()
        .map_err(|_| StatusError::bad_request(format!("strconv.ParseInt: parsing {text:?}: invalid syntax")))
}

/// Parses a boolean query parameter. Everything except `false` and `0` is true, including the empty string.
pub(crate) fn boolean(text: &str) -> bool {
    !matches!(text.to_ascii_lowercase().as_str(), "false" | "0")
}
