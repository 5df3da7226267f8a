//! Calls to a Service that has not been applied, so that only pod templates show what its endpoints will be.

use object::{ObjectExt, Selector, Value};
use report::ObjectRef;
use view::PodSpec;

use super::{Edge, Judgement};
use crate::codes;
use crate::context::CheckContext;
use crate::format::labels;
use crate::workload::DesiredState;

pub(super) fn judge(
    context: &CheckContext<'_>,
    edge: Edge<'_, '_>,
    service: &Value,
    ports: &[&Value],
) -> Judgement {
    let view = context.view();
    let named = ObjectRef::of(service);
    let selector = &service["spec"]["selector"];
    if selector.is_empty() {
        return Judgement::NotVerified(
            "the Service has no selector, and the input has no endpoints for it".to_owned(),
        );
    }

    let indexes = context.indexes();
    let selects = Selector::from_map(selector);
    let templates = indexes.templates(service.namespace(), &selects);
    let running = templates
        .iter()
        .filter(|template| template.wants == DesiredState::Pods)
        .map(|template| template.spec);
    let pods = indexes.pods(service.namespace(), &selects);
    let specs: Vec<&Value> = running.chain(pods.iter().map(|pod| &pod["spec"])).collect();

    if specs.is_empty() {
        // An operator may create the pods, so only a workload with the Service's name shows a mistake.
        let namesakes = ["deployments.apps", "statefulsets.apps"]
            .map(|resource| view.get(resource, service.namespace(), service.name()));
        let Some(workload) = namesakes.into_iter().flatten().next().filter(|_| templates.is_empty()) else {
            return Judgement::NotVerified(
                "the Service selects no workload of the input that has replicas".to_owned(),
            );
        };

        let title = format!(
            "calls {named}, whose selector {} does not match the pods of {}",
            labels(selector),
            ObjectRef::of(workload)
        );
        let step = "make the Service's spec.selector match the labels of the pod template".to_owned();
        return edge.broken(context, codes::CALL_NO_ENDPOINTS, title, vec![step]);
    }

    let containers = || specs.iter().flat_map(|spec| PodSpec::new(spec).all_containers());
    let is_unserved = |port: &&Value| {
        let target = &port["targetPort"];
        target.as_str().is_some()
            && containers().flat_map(|container| container["ports"].items()).all(|own| own["name"] != *target)
    };

    match ports.first() {
        Some(port) if ports.iter().all(is_unserved) && service["spec"]["clusterIP"] != "None" => {
            let title = format!(
                "calls {named}, whose targetPort {:?} is no container port of its pods",
                port["targetPort"].str()
            );
            let step = "make the Service's targetPort match the name of a container port".to_owned();
            edge.broken(context, codes::CALL_NO_ENDPOINTS, title, vec![step])
        }
        _ => Judgement::Possible,
    }
}
