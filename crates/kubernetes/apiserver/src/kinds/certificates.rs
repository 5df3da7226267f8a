//! CertificateSigningRequests and APIServices.
//!
//! Upstream: `pkg/apis/certificates/validation`, `k8s.io/kube-aggregator/pkg/apis/apiregistration/validation`.

use super::path::{ErrorList, PathRef};
use super::rules;
use super::strategy::{Strategy, differs_outside_metadata};
use crate::decode::base64;
use crate::edit::{default_to, each, inside, keep};
use crate::field_error::FieldError;
use api::User;
use object::{ObjectExt, QuantityError, Time, Value, names, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
const STATUS: PathRef<'static> = PathRef::root("status");
/// The condition types that decide a CSR.
const DECISIONS: [&str; 2] = ["Approved", "Denied"];
const USAGES: [&str; 23] = [
    "any",
    "cert sign",
    "client auth",
    "code signing",
    "content commitment",
    "crl sign",
    "data encipherment",
    "decipher only",
    "digital signature",
    "email protection",
    "encipher only",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "key agreement",
    "key encipherment",
    "microsoft sgc",
    "netscape sgc",
    "ocsp signing",
    "s/mime",
    "server auth",
    "signing",
    "timestamping",
];

pub(super) struct SigningRequest;

impl Strategy for SigningRequest {
    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        keep(new, old, &["spec"]);
        keep(new, old, &["status"]);
    }

    fn prepare_status(&self, new: &mut Value, old: &Value, now: Time) {
        keep(new, old, &["spec"]);
        let before = old["status"]["conditions"].clone();
        each(new, &["status", "conditions"], |condition| {
            let same =
                |other: &&Value| ["type", "status"].iter().all(|field| other[*field] == condition[*field]);
            let since = before.items().iter().find(same).map(|other| other["lastTransitionTime"].clone());
            default_to(condition, &["lastUpdateTime"], now);
            default_to(condition, &["lastTransitionTime"], since.unwrap_or_else(|| now.into()));
        });
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let request =
            String::from_utf8_lossy(&base64::decode(spec["request"].str()).unwrap_or_default()).into_owned();
        let begins = request.contains("-----BEGIN CERTIFICATE REQUEST-----");
        if !begins || !request.contains("-----END CERTIFICATE REQUEST-----") {
            let at = SPEC.field("request");
            at.invalid(errors, &spec["request"], "PEM block type must be CERTIFICATE REQUEST");
        }
        let usages = spec["usages"].items();
        let at = SPEC.field("usages");
        if usages.is_empty() {
            at.required(errors, "");
        }
        for (index, usage) in usages.iter().enumerate() {
            rules::one_of(usage, &USAGES, &at.index(index), errors);
        }
        for (index, usage) in
            usages.iter().enumerate().filter(|(index, usage)| usages[..*index].contains(usage))
        {
            at.index(index).duplicate(errors, usage.str());
        }
        let signer = spec["signerName"].str();
        let at = SPEC.field("signerName");
        if signer == "kubernetes.io/legacy-unknown" {
            at.invalid(errors, signer, "the legacy signerName is not allowed via this API version");
        } else {
            signer_name(signer, &at, errors);
        }
        let seconds = &spec["expirationSeconds"];
        if !seconds.is_null() && seconds.int() < 600 {
            let detail = "may not specify a duration less than 600 seconds (10 minutes)";
            SPEC.field("expirationSeconds").invalid(errors, seconds.int(), detail);
        }
        conditions(&object["status"]["conditions"], errors);
    }

    fn validate_update(&self, _: &Value, _: &Value, _: &mut ErrorList) {}

    fn validate_status(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        validate_approval(new, old, errors);
        let at = STATUS.field("conditions");
        for kind in DECISIONS.into_iter().filter(|kind| count(new, kind) > count(old, kind)) {
            at.forbidden(errors, &format!("updates may not add a condition of type {kind:?}"));
        }
        let now = &new["status"]["certificate"];
        let before = &old["status"]["certificate"];
        if now != before && !before.is_empty() {
            let detail = "updates may not modify existing certificate content";
            STATUS.field("certificate").forbidden(errors, detail);
        }
    }
}

fn count(request: &Value, kind: &str) -> usize {
    request.conditions().iter().filter(|condition| condition["type"] == kind).count()
}

/// Validates a write to the `approval` subresource, the only way to add a decision. Decisions cannot be
/// removed.
pub(crate) fn validate_approval(new: &Value, old: &Value, errors: &mut ErrorList) {
    conditions(&new["status"]["conditions"], errors);
    for kind in
        ["Approved", "Denied", "Failed"].into_iter().filter(|kind| count(new, kind) < count(old, kind))
    {
        let detail = format!("updates may not remove a condition of type {kind:?}");
        STATUS.field("conditions").forbidden(errors, &detail);
    }
}

/// Records the requesting user in a CSR, overwriting what the client sent.
pub(crate) fn set_requester(user: &User, request: &mut Value) {
    let spec = request.slot(&["spec"]);
    for (field, text) in [("username", &user.name), ("uid", &user.uid)] {
        spec.remove(&[field]);
        spec.set_or_omit(&[field], text);
    }
    spec.remove(&["extra"]);
    spec.remove(&["groups"]);
    let groups: Value = user.groups.iter().map(Value::from).collect();
    spec.set_or_omit(&["groups"], groups);
    for (key, texts) in &user.extra {
        spec.set(&["extra", &**key], texts.iter().map(Value::from).collect::<Value>());
    }
}

fn conditions(list: &Value, errors: &mut ErrorList) {
    let list = list.items();
    let root = STATUS.field("conditions");
    for (index, condition) in list.iter().enumerate() {
        let kind = condition["type"].str();
        let at = root.index(index);
        if kind.is_empty() {
            at.field("type").required(errors, "");
        }
        let only_true = matches!(kind, "Approved" | "Denied" | "Failed");
        let allowed: &[&str] = if only_true { &["True"] } else { &["False", "True", "Unknown"] };
        rules::given_one_of(&condition["status"], allowed, &at.field("status"), errors);
        let before = &list[..index];
        let has = |wanted: &str| before.iter().any(|other| other["type"] == wanted);
        if DECISIONS.contains(&kind) && DECISIONS.iter().any(|other| *other != kind && has(other)) {
            root.invalid(errors, kind, "Approved and Denied conditions are mutually exclusive");
        }
        if has(kind) {
            at.field("type").duplicate(errors, kind);
        }
    }
}

fn signer_name(name: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        return at.required(errors, "");
    }
    let Some((domain, path)) = name.split_once('/').filter(|(_, path)| !path.contains('/')) else {
        let detail = "must be a fully qualified domain and path of the form 'example.com/signer-name'";
        return at.invalid(errors, name, detail);
    };
    let mut labels = |part: &str, messages: fn(&str) -> Vec<String>| {
        let wrong =
            part.split('.').map(|label| (label, messages(label))).find(|(_, messages)| !messages.is_empty());
        if let Some((label, messages)) = wrong {
            for detail in messages {
                at.invalid(errors, part, &format!("validating label {label:?}: {detail}"));
            }
        }
        if part == domain && !part.contains('.') {
            at.invalid(errors, part, "should be a domain with at least two segments separated by dots");
        }
    };
    labels(domain, names::dns1123_label_errors);
    if path != domain {
        labels(path, names::dns1123_subdomain_errors);
    }
}

pub(super) struct ApiService;

impl Strategy for ApiService {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        inside(object, &["spec", "service"], |service| default_to(service, &["port"], 443));
        for field in ["groupPriorityMinimum", "versionPriority"] {
            default_to(object, &["spec", field], 0);
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status"], value!({}));
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, now: Time) {
        if object["spec"]["service"].is_null() {
            let local = value!({
                "type": "Available", "status": "True", "lastTransitionTime": now, "reason": "Local",
                "message": "Local APIServices are always available",
            });
            object.set(&["status", "conditions"], value!([local]));
        }
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        let group = spec["group"].str();
        let version = spec["version"].str();
        let expected = format!("{version}.{group}");
        if object.name() != expected {
            let detail = format!("must be `spec.version+\".\"+spec.group`: {expected:?}");
            PathRef::root("metadata").field("name").invalid(errors, object.name(), &detail);
        }

        if group.is_empty() && version != "v1" {
            let detail = "only v1 may have an empty group and it better be legacy kube";
            SPEC.field("group").required(errors, detail);
        }
        rules::any_subdomain(group, &SPEC.field("group"), errors);
        SPEC.field("version").messages(errors, version, names::dns1035_label_errors(version));

        for (field, most) in [("groupPriorityMinimum", 20_000), ("versionPriority", 1_000)] {
            let number = spec[field].int();
            if !(1..=most).contains(&number) {
                let detail = format!("must be positive and less than {most}");
                SPEC.field(field).invalid(errors, number, &detail);
            }
        }

        let service = &spec["service"];
        let bundle = spec["caBundle"].str();
        let skips = &spec["insecureSkipTLSVerify"];
        let skips_at = SPEC.field("insecureSkipTLSVerify");
        // An APIService without a service is local: the API server itself serves it.
        if service.is_null() {
            if !bundle.is_empty() {
                let shown = format!("{} bytes", base64::length(bundle));
                SPEC.field("caBundle").invalid(errors, &*shown, "local APIServices may not have a caBundle");
            }
            if skips.bool() {
                skips_at.invalid(errors, skips, "local APIServices may not have insecureSkipTLSVerify");
            }
            return;
        }

        let at = SPEC.field("service");
        for field in ["namespace", "name"].into_iter().filter(|field| service[*field].is_empty()) {
            at.field(field).required(errors, "");
        }
        let port = service["port"].int();
        if !(1..=65_535).contains(&port) {
            let detail = "port is not valid: must be between 1 and 65535, inclusive";
            at.field("port").invalid(errors, port, detail);
        }
        if skips.bool() && !bundle.is_empty() {
            skips_at.invalid(errors, skips, "may not be true if caBundle is present");
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if differs_outside_metadata(new, old) {
            self.validate(new, errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        let at = STATUS.field("conditions");
        for (index, condition) in new.conditions().iter().enumerate() {
            let status = &condition["status"];
            let allowed = ["True", "False", "Unknown"];
            if !allowed.contains(&status.str()) {
                let at = at.index(index);
                errors.push(FieldError::not_supported(&at.field("status"), status.str(), &allowed));
            }
        }
    }
}
