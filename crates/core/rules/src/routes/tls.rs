//! The TLS Secrets of Ingresses and Gateways: their contents, validity and hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use base64ct::{Base64, Encoding};
use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef, Outcome};
use view::Lookup;

use super::certificate::{self, Certificate, CertificateError};
use super::{AffectedRoute, EXPIRY_WARN, ISSUE_GRACE, RouteProblem, RouteProblems};
use crate::codes;
use crate::context::CheckContext;
use crate::format::{listed, span};
use crate::gateways::GATEWAYS;

const CERTIFICATE: &str = "tls.crt";
const KEY: &str = "tls.key";
const NO_VALID_CERTIFICATE: &str =
    "without a valid certificate, clients get a TLS error or the controller's default certificate";

/// A reference to a Secret from an Ingress or a Gateway listener.
struct SecretUse<'a> {
    at: &'a Value,
    hosts: Vec<&'a str>,
    pointer: String,
}

pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    ingresses: &[&'a Value],
    problems: &mut RouteProblems<'a>,
) {
    for ((namespace, secret), uses) in secret_uses(context, ingresses) {
        let Some(problem) = of_secret(context, namespace, secret, &uses) else { continue };
        for usage in uses {
            let hosts = if usage.hosts.is_empty() { "all hosts".to_owned() } else { listed(&usage.hosts) };
            let evidence = Evidence::new(usage.pointer, secret);
            let place = AffectedRoute { ingress: usage.at, route: format!("TLS for {hosts}"), evidence };
            problems.add(problem.clone(), place);
        }
    }
}

/// Groups the TLS references of Ingresses and Gateways by the namespace and name of their Secret.
fn secret_uses<'a>(
    context: &CheckContext<'a>,
    ingresses: &[&'a Value],
) -> BTreeMap<(&'a str, &'a str), Vec<SecretUse<'a>>> {
    let mut uses: BTreeMap<(&str, &str), Vec<SecretUse<'a>>> = BTreeMap::new();
    for ingress in ingresses {
        for (index, tls) in ingress["spec"]["tls"].items().iter().enumerate() {
            let secret = tls["secretName"].str();
            // Without a Secret the controller serves its default certificate.
            if !secret.is_empty() {
                let hosts = tls["hosts"].items().iter().map(Value::str).collect();
                let pointer = format!("/spec/tls/{index}/secretName");
                uses.entry((ingress.namespace(), secret)).or_default().push(SecretUse {
                    at: ingress,
                    hosts,
                    pointer,
                });
            }
        }
    }

    for gateway in context.view().list(GATEWAYS).filter(|gateway| !gateway.is_deleting()) {
        for (index, listener) in gateway["spec"]["listeners"].items().iter().enumerate() {
            let references = listener["tls"]["certificateRefs"].items().iter().enumerate();
            for (at, reference) in
                references.filter(|(_, of)| of["kind"].as_str().unwrap_or("Secret") == "Secret")
            {
                let namespace = reference["namespace"].as_str().unwrap_or(gateway.namespace());
                let hosts = listener["hostname"].as_str().into_iter().collect();
                let pointer = format!("/spec/listeners/{index}/tls/certificateRefs/{at}/name");
                let of_gateway = SecretUse { at: gateway, hosts, pointer };
                uses.entry((namespace, reference["name"].str())).or_default().push(of_gateway);
            }
        }
    }

    uses
}

fn of_secret(
    context: &mut CheckContext<'_>,
    namespace: &str,
    name: &str,
    uses: &[SecretUse<'_>],
) -> Option<RouteProblem> {
    let consequence = || format!("cannot check the certificate in Secret {namespace}/{name}");
    let secret = match context.get("secrets", namespace, name, consequence) {
        Lookup::Unknown => return None,
        Lookup::Found(secret) if view::is_metadata_only(secret) => return None,
        Lookup::Absent => return Some(missing(context, namespace, name, uses)),
        Lookup::Found(secret) => secret,
    };

    let object = ObjectRef::of(secret);
    let problem = |code, outcome, title: String| {
        RouteProblem::new(code, outcome, object.to_string(), title)
            .because(NO_VALID_CERTIFICATE)
            .behind(object.clone())
    };
    let invalid = |title: String, evidence: Evidence| {
        problem(codes::ROUTE_TLS_INVALID, Outcome::Fail, title)
            .evidence(evidence.on(object.clone()))
            .remedy(format!(
                "kubectl -n {} get secret {} -o jsonpath='{{.data.tls\\.crt}}' | base64 -d | openssl x509 \
                 -noout -text",
                redact::shell_word(namespace),
                redact::name_argument(name)
            ))
            .remedy(
                "store a PEM certificate in tls.crt and its private key in tls.key, or let an issuer such \
                 as cert-manager create the Secret",
            )
    };

    for key in [CERTIFICATE, KEY] {
        if content(secret, key) == SecretValue::Absent {
            let evidence = Evidence::new(format!("/data/{key}"), "absent").expected("PEM");
            let kind = secret["type"].as_str().filter(|kind| *kind != "kubernetes.io/tls");
            let kind = kind.map_or(String::new(), |kind| format!(" (its type is {kind})"));
            return Some(invalid(format!("Secret {name:?} has no {key}{kind}"), evidence));
        }
    }

    let crt = content(secret, CERTIFICATE);
    let key = content(secret, KEY);
    // Some redaction tools replace every value with the same placeholder.
    if crt.is_masked()
        || matches!((&crt, &key), (SecretValue::Text(a), SecretValue::Text(b)) if a == b && !a.is_empty())
    {
        context.error(format!(
            "the data of Secret {namespace}/{name} is redacted in the input; {}",
            consequence()
        ));
        return None;
    }

    let text = match &crt {
        SecretValue::Text(text) => text.as_str(),
        _ => {
            let evidence = Evidence::new(format!("/data/{CERTIFICATE}"), "not base64").expected("PEM");
            return Some(invalid(format!("tls.crt in Secret {name:?} is not a PEM certificate"), evidence));
        }
    };
    let certificate = match certificate::read(text) {
        Ok(certificate) => certificate,
        Err(CertificateError::NoBlock) => {
            let evidence = Evidence::new(format!("/data/{CERTIFICATE}"), "no CERTIFICATE block");
            return Some(invalid(
                format!("tls.crt in Secret {name:?} is not a PEM certificate"),
                evidence.expected("PEM"),
            ));
        }
        Err(CertificateError::NotX509(error)) => {
            let evidence =
                Evidence::new(format!("/data/{CERTIFICATE}"), error).expected("an X.509 certificate");
            return Some(invalid(format!("the certificate in Secret {name:?} cannot be parsed"), evidence));
        }
    };

    if !key.is_masked() && !key.is_private_key() {
        let evidence = Evidence::new(format!("/data/{KEY}"), "no PRIVATE KEY block").expected("PEM");
        return Some(invalid(format!("tls.key in Secret {name:?} is not a PEM private key"), evidence));
    }

    of_certificate(context, &certificate, uses, &object, problem)
        .or_else(|| of_type(&object, secret, problem))
}

fn of_certificate(
    context: &CheckContext<'_>,
    certificate: &Certificate,
    uses: &[SecretUse<'_>],
    secret: &ObjectRef,
    problem: impl Fn(Code, Outcome, String) -> RouteProblem,
) -> Option<RouteProblem> {
    // A dump may be old, so expiry is compared with the latest time at which it can have been taken.
    let latest = context.latest();
    let name = &secret.name;
    let from = certificate.not_before;
    let until = certificate.not_after;
    let validity = Evidence::new("/data/tls.crt", format!("valid {from} to {until}")).on(secret.clone());
    let renew = "renew the certificate; if cert-manager manages it, check the status of its Certificate and \
        Order objects";

    if latest >= until {
        let title = format!("the certificate in Secret {name:?} expired {}", context.since(until).ago());
        return Some(
            problem(codes::ROUTE_TLS_EXPIRED, Outcome::Fail, title)
                .evidence(validity.expected("valid now"))
                .remedy(renew),
        );
    }

    // A certificate that starts after the dump's newest timestamp was renewed in place, which leaves no other
    // trace.
    if latest < from {
        let title = format!("the certificate in Secret {name:?} is not valid before {from}");
        return Some(
            problem(codes::ROUTE_TLS_NOT_YET_VALID, Outcome::Fail, title)
                .evidence(validity)
                .remedy("check that the clocks of the issuer and the cluster are correct"),
        );
    }

    if let Some(names) = &certificate.names {
        let hosts = uses.iter().flat_map(|usage| &usage.hosts);
        let uncovered: Vec<&str> = hosts.copied().filter(|host| !certificate::covers(names, host)).collect();
        if !uncovered.is_empty() {
            let covered = if names.is_empty() { "no DNS name".to_owned() } else { listed(names) };
            let title = format!("the certificate in Secret {name:?} is not valid for {}", listed(&uncovered));
            let evidence = Evidence::new("/data/tls.crt", format!("valid for {covered}"))
                .expected(listed(&uncovered))
                .on(secret.clone());
            return Some(
                problem(codes::ROUTE_TLS_HOST_MISMATCH, Outcome::Fail, title)
                    .evidence(evidence)
                    .remedy("reissue the certificate with these hosts in its subject alternative names"),
            );
        }
    }

    // The warning period is shorter for short-lived certificates.
    let left = until.since(latest);
    let third = until.since(from) / 3;
    let warn: Duration = context.duration(&EXPIRY_WARN).min(third);
    (left < warn).then(|| {
        let title = format!("the certificate in Secret {name:?} expires in {}", span(left));
        problem(codes::ROUTE_TLS_EXPIRES_SOON, Outcome::Warn, title).evidence(validity).remedy(renew)
    })
}

fn of_type(
    object: &ObjectRef,
    secret: &Value,
    problem: impl Fn(Code, Outcome, String) -> RouteProblem,
) -> Option<RouteProblem> {
    let kind = secret["type"].as_str().unwrap_or("Opaque");
    (kind != "kubernetes.io/tls").then(|| {
        let title = format!("Secret {:?} has type {kind}, not kubernetes.io/tls", secret.name());
        problem(codes::ROUTE_TLS_TYPE, Outcome::Warn, title)
            .evidence(Evidence::new("/type", kind).expected("kubernetes.io/tls").on(object.clone()))
            .because(
                "some ingress controllers reject other types, and the API server does not check that \
                 tls.crt and tls.key are present",
            )
            .remedy("recreate the Secret with type kubernetes.io/tls (the type field is immutable)")
    })
}

fn missing(context: &CheckContext<'_>, namespace: &str, name: &str, uses: &[SecretUse<'_>]) -> RouteProblem {
    let object = ObjectRef::new("v1", "Secret", namespace, name);
    let has_issuer = |of_route: &SecretUse<'_>| {
        let annotations = of_route.at["metadata"]["annotations"].entries();
        annotations.map(|(key, _)| key.as_str()).any(|key| key.starts_with("cert-manager.io/"))
    };
    let is_young =
        |of_route: &SecretUse<'_>| context.age(of_route.at).is_within(context.duration(&ISSUE_GRACE));
    let is_being_issued = uses.iter().all(|of_route| has_issuer(of_route) && is_young(of_route));
    let outcome = if is_being_issued { Outcome::Warn } else { Outcome::Fail };
    let title = format!("Secret {name:?} not found");
    RouteProblem::new(codes::ROUTE_TLS_SECRET_MISSING, outcome, object.to_string(), title)
        .evidence(Evidence::new("", "absent").expected("present").on(object.clone()))
        .because(NO_VALID_CERTIFICATE)
        .remedy(format!(
            "kubectl -n {} get secrets --field-selector type=kubernetes.io/tls",
            redact::shell_word(namespace)
        ))
        .remedy(format!(
            "create the Secret in namespace {namespace}, or correct the name in the TLS configuration"
        ))
        .behind(object)
}

/// The value of a Secret key.
#[derive(PartialEq, Eq)]
enum SecretValue {
    Absent,
    /// Not base64, so it was edited after it left the API server.
    Garbled(String),
    Text(String),
}

impl SecretValue {
    /// Returns whether the value was replaced with a placeholder.
    fn is_masked(&self) -> bool {
        match self {
            Self::Absent => false,
            Self::Garbled(text) => is_placeholder(text) || text.contains(['*', '<', '[']),
            Self::Text(text) => is_placeholder(text),
        }
    }

    fn is_private_key(&self) -> bool {
        matches!(self, Self::Text(text) if certificate::holds_private_key(text))
    }
}

/// Recognizes the placeholders of tools that dump clusters.
fn is_placeholder(text: &str) -> bool {
    const WORDS: [&str; 8] =
        ["redacted", "replaced", "masked", "removed", "anonymi", "omitted", "hidden", "scrubbed"];
    let lower = text.trim().to_ascii_lowercase();
    let is_one_character = lower.len() >= 3 && lower.bytes().all(|byte| Some(byte) == lower.bytes().next());
    !lower.contains("-----begin ") && (is_one_character || WORDS.iter().any(|word| lower.contains(word)))
}

fn content(secret: &Value, key: &str) -> SecretValue {
    if let Some(text) = secret["stringData"][key].as_str() {
        return SecretValue::Text(text.to_owned());
    }
    let Some(encoded) = secret["data"][key].as_str() else { return SecretValue::Absent };
    let compact: String = encoded.chars().filter(|c| !c.is_ascii_whitespace()).collect();
    match Base64::decode_vec(&compact) {
        Ok(bytes) => SecretValue::Text(String::from_utf8_lossy(&bytes).into_owned()),
        Err(_) => SecretValue::Garbled(encoded.to_owned()),
    }
}
