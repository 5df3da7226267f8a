//! Why the API server cannot call a webhook, and what brings the webhook back.

use base64ct::{Base64, Encoding};
use object::{ObjectExt, Selector, Value};
use report::{Action, Finding, ObjectRef, ObservationKind};
use view::View;

use super::{Diagnoser, advise, observe};
use crate::api::webhooks::CONFIGURATIONS;
use crate::causes::is_called_for_pods;
use crate::container::containers;
use crate::pods::required_objects;
use crate::routes::certificate;
use crate::settings::old_values::written_at;
use crate::workload::DesiredState;
use crate::{codes, workload};

pub(super) fn explain(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding) {
    if finding.code == codes::WORKLOAD_PODS_REFUSED {
        return slow_admission(diagnoser, finding);
    }
    if finding.code != codes::WORKLOAD_WEBHOOK_DOWN && finding.code != codes::WEBHOOK_DOWN {
        return;
    }

    // The title quotes the API server, which names the webhook and the error of Go's crypto/x509.
    let is_of_certificate = finding.title.contains("x509: ");
    if is_of_certificate {
        let step =
            "give the webhook a valid certificate for its Service's name, signed by the CA in its caBundle";
        advise(finding, step.to_owned());
    }

    let view = diagnoser.view;
    let configurations = CONFIGURATIONS.into_iter().flat_map(|resource| view.list(resource));
    let mut webhooks = configurations.flat_map(|configuration| configuration["webhooks"].items());
    let Some(webhook) = webhooks.find(|it| finding.title.contains(&format!("{:?}", it["name"].str()))) else {
        return;
    };

    let client = &webhook["clientConfig"]["service"];
    let service = view.get("services", client["namespace"].str(), client["name"].str());
    let Some(service) = service.filter(|service| !service["spec"]["selector"].is_empty()) else { return };

    let selector = Selector::from_map(&service["spec"]["selector"]);
    let pods = diagnoser.indexes.pods(service.namespace(), &selector);
    match pods.into_iter().find(|pod| pod.is_ready()) {
        Some(pod) if is_of_certificate => old_certificate(view, finding, webhook, pod),
        Some(_) => {
            let named = ObjectRef::of(service);
            advise(
                finding,
                format!("check that the API server can reach the Ready pods of {named}, and read their log"),
            );
        }
        None => scaled_to_zero(diagnoser, finding, webhook, service.namespace(), &selector),
    }
}

/// The API server names no webhook if several of them together use up the time of a request.
fn slow_admission(diagnoser: &Diagnoser<'_, '_>, finding: &mut Finding) {
    if !finding
        .evidence
        .iter()
        .any(|evidence| evidence.observed.contains("Timeout: request did not complete"))
    {
        return;
    }

    let configurations = diagnoser.graph.targets(&finding.object, report::EdgeKind::AdmittedBy);
    let names: Vec<String> = configurations.iter().map(ToString::to_string).collect();
    if names.is_empty() {
        return advise(finding, "check the latency of the API server and of etcd".to_owned());
    }

    let names = crate::format::listed(&names);
    observe(finding, ObservationKind::Cause, format!("each new pod waits for the webhooks of {names}"));
    advise(finding, format!("check that the webhooks of {names} respond"));
}

fn old_certificate(view: &View, finding: &mut Finding, webhook: &Value, pod: &Value) {
    let Some(started) = containers(pod).iter().filter_map(crate::container::Container::running_since).min()
    else {
        return;
    };

    let is_renewed = |secret: &&Value| {
        let pem = Base64::decode_vec(secret["data"]["tls.crt"].str()).unwrap_or_default();
        certificate::read(&String::from_utf8_lossy(&pem)).is_ok_and(|read| {
            let is_valid = (read.not_before..read.not_after).contains(&view.now());
            is_valid && (read.not_before > started || written_at(secret, &[]) > Some(started))
        })
    };
    let mut used = required_objects(pod)
        .into_iter()
        .filter_map(|(resource, name)| view.get(resource, pod.namespace(), name));
    let Some(secret) = used.find(is_renewed).map(ObjectRef::of) else { return };

    let server = workload::of_pod(view, pod);
    let text = format!("the certificate in {secret} was replaced after the pods of {server} started");
    observe(finding, ObservationKind::Cause, text);

    // With an unknown authority, the caBundle may be the part that is out of date.
    if !finding.title.contains("certificate has expired") {
        return advise(
            finding,
            format!("check that the webhook's caBundle has the CA of {secret}, then restart {server}"),
        );
    }

    let reason = format!("so that it loads the certificate in {secret}");
    if is_called_for_pods(view, webhook, pod.namespace(), pod.labels()) {
        let step = format!(
            "restart the process of {server} inside its pods {reason}; the webhook would reject new pods of its own"
        );
        advise(finding, step);
    } else {
        advise(finding, "make the webhook reload its certificate after each renewal".to_owned());
        finding.actions.push(Action::Restart { workload: server, reason });
    }
}

fn scaled_to_zero(
    diagnoser: &Diagnoser<'_, '_>,
    finding: &mut Finding,
    webhook: &Value,
    namespace: &str,
    selector: &Selector,
) {
    let [template] = diagnoser.indexes.templates(namespace, selector)[..] else { return };
    if template.wants != DesiredState::Nothing {
        return;
    }

    let workload = ObjectRef::of(template.workload);
    observe(
        finding,
        ObservationKind::Cause,
        format!("{workload}, which serves the webhook, is scaled to zero"),
    );

    if is_called_for_pods(diagnoser.view, webhook, namespace, template.labels) {
        advise(
            finding,
            format!("scale {workload} up; its pods start only once the webhook no longer applies to them"),
        );
    } else {
        finding.actions.push(Action::Scale { workload, replicas: 1 });
    }
}
