//! The references whose meaning Kubernetes defines: those of pod templates, routes and the other built-in kinds.

use super::{Edges, Need, Part, Target, is_custom};
use object::{ObjectExt, Value};
use view::{BackendPort, BackendTarget, PodTemplate, ReferencePlace, Route, Workload};

/// Returns the template of a workload or a custom resource. A pod is its own.
pub(super) fn template_of(object: &Value) -> Option<PodTemplate<'_>> {
    Workload::of(object).map(Workload::template).or_else(|| PodTemplate::of(object))
}

pub(super) fn add(found: &mut Edges<'_>) {
    let object = found.object;
    let namespace = object.namespace();
    let spec = &object["spec"];

    if let Some(template) = template_of(object) {
        add_template(found, template);
    }
    add_backends(found);
    if is_custom(object) {
        return;
    }

    match object.kind() {
        "APIService" => add_server(found, "/spec/service", &spec["service"], Need::Required),
        "ClusterRoleBinding" | "RoleBinding" => add_binding(found),
        "HorizontalPodAutoscaler" => {
            let scaled = &spec["scaleTargetRef"];
            let target = Target::named(scaled.kind(), namespace, scaled["name"].str());
            found.add("/spec/scaleTargetRef/name", &target, Need::Serves);
        }
        "Ingress" => {
            let class = Target::named("IngressClass", "", spec["ingressClassName"].str());
            found.add("/spec/ingressClassName", &class, Need::Required);

            for (at, tls) in spec["tls"].items().iter().enumerate() {
                let secret = Target::named("Secret", namespace, tls["secretName"].str());
                found.add(format!("/spec/tls/{at}/secretName"), &secret, Need::Required);
            }
        }
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            for (at, webhook) in object["webhooks"].items().iter().enumerate() {
                let need = if webhook["failurePolicy"] == "Ignore" { Need::Serves } else { Need::Required };
                let pointer = format!("/webhooks/{at}/clientConfig/service");
                add_server(found, &pointer, &webhook["clientConfig"]["service"], need);
            }
        }
        "NetworkPolicy" => add_policy(found),
        "PersistentVolumeClaim" => {
            // A bound PVC works without its class.
            let class = Target::named("StorageClass", "", spec["storageClassName"].str());
            found.add("/spec/storageClassName", &class, Need::Optional);

            if object.uid().is_empty() {
                let volume = Target::named("PersistentVolume", "", spec["volumeName"].str());
                found.add("/spec/volumeName", &volume, Need::Required);
            }
        }
        "PodDisruptionBudget" => {
            found.add("/spec/selector", &Target::selected("Pod", namespace, &spec["selector"]), Need::Serves);
        }
        "Service" if spec["type"] != "ExternalName" => add_service(found),
        "StatefulSet" => {
            // Only peers need the DNS names of the pods.
            let need = if spec["replicas"].int() > 1 { Need::Serves } else { Need::Optional };
            found.add(
                "/spec/serviceName",
                &Target::named("Service", namespace, spec["serviceName"].str()),
                need,
            );
        }
        _ => {}
    }
}

fn add_template<'a>(found: &mut Edges<'a>, template: PodTemplate<'a>) {
    let object = found.object;
    let claim_templates = object["spec"]["volumeClaimTemplates"].items();

    for reference in template.spec().references() {
        // A StatefulSet replaces a volume that has the name of a claim template.
        let volume = reference.volume().map(|at| template.spec().volumes()[at]["name"].str());
        if reference.is_token_volume || claim_templates.iter().any(|claim| Some(claim.name()) == volume) {
            continue;
        }

        let is_optional = reference.is_optional() || reference.is_pull_secret();
        let need = if is_optional { Need::Optional } else { Need::Required };
        let target = Target::named(reference.kind.name(), object.namespace(), reference.name);
        let pointer = format!("{}{}", template.pointer, reference.pointer());
        found.add(&pointer, &target, need);

        if let Some(volume) = volume
            && matches!(reference.place, ReferencePlace::Volume { .. })
            && reference.is_configuration()
            && reference.items().is_empty()
        {
            for file in template.spec().all_containers().flat_map(|container| named_files(container, volume))
            {
                found.add_part(pointer.clone(), &target, Some(Part::Key(file)), need.min(Need::Serves));
            }
        }

        let source = pointer.rsplit_once('/').map_or("", |(source, _)| source);
        for (at, key) in reference.keys().into_iter().enumerate() {
            let pointer = match reference.place {
                ReferencePlace::Env { .. } => format!("{source}/key"),
                _ => format!("{source}/items/{at}/key"),
            };
            found.add_part(pointer, &target, Some(Part::Key(key)), need);
        }
    }
}

/// Returns the files of a volume that a container mounts singly, or names in its command or variables.
fn named_files<'a>(container: &'a Value, volume: &str) -> Vec<&'a str> {
    let mounts = container["volumeMounts"].items();
    let variables = container["env"].items().iter().map(|variable| &variable["value"]);
    let texts = container["command"].items().iter().chain(container["args"].items()).chain(variables);
    let words: Vec<&str> =
        texts.flat_map(|text| text.str().split([' ', '\n', '=', ',', ';', ':', '"', '\''])).collect();

    let mut files = Vec::new();
    for mount in mounts.iter().filter(|mount| mount["name"] == volume) {
        if !mount["subPath"].is_empty() {
            files.push(mount["subPath"].str());
            continue;
        }

        // Another volume may be mounted inside this one.
        let directory = format!("{}/", mount["mountPath"].str().trim_end_matches('/'));
        let own = words.iter().copied().filter(|word| {
            mounts.iter().all(|other| other["mountPath"].str().trim_end_matches('/') != *word)
        });
        files.extend(own.filter_map(|word| word.strip_prefix(directory.as_str())));
    }

    files.retain(|file| {
        !file.ends_with('.') && file.chars().all(|it| it.is_ascii_alphanumeric() || "-._".contains(it))
    });
    files
}

fn add_backends(found: &mut Edges<'_>) {
    for backend in Route::all_of(found.object).into_iter().flat_map(|route| route.backends) {
        let (kind, port) = match backend.target {
            // The AWS Load Balancer Controller takes such a backend from an annotation.
            BackendTarget::Service(BackendPort::Name("use-annotation")) => continue,
            BackendTarget::Service(port) => ("Service", Some(Part::Port(port))),
            BackendTarget::Resource { kind, .. } => (kind, None),
        };

        let target = Target::named(kind, backend.namespace, backend.name);
        found.add(format!("{}/name", backend.pointer), &target, Need::Required);
        found.add_part(format!("{}/port", backend.pointer), &target, port, Need::Required);
    }
}

fn add_service(found: &mut Edges<'_>) {
    let service = found.object;
    let pods = Target::selected("Pod", service.namespace(), &service["spec"]["selector"]);
    found.add("/spec/selector", &pods, Need::Required);

    // The clients of a headless Service choose the port themselves.
    if service["spec"]["clusterIP"] == "None" {
        return;
    }

    for (at, port) in service["spec"]["ports"].items().iter().enumerate() {
        let field = if port["targetPort"].is_null() { "port" } else { "targetPort" };

        // A container may listen on a number that it does not declare.
        let need = if port[field].as_str().is_some() { Need::Required } else { Need::Optional };
        found.add_part(format!("/spec/ports/{at}/{field}"), &pods, Part::port(&port[field]), need);

        if let Some(Part::Port(target)) = Part::port(&port[field]) {
            let protocol = Part::Protocol(target, port["protocol"].as_str().unwrap_or("TCP"));
            found.add_part(format!("/spec/ports/{at}/protocol"), &pods, Some(protocol), Need::Serves);
        }
    }
}

/// Adds a Service that the API server calls.
fn add_server<'a>(found: &mut Edges<'a>, pointer: &str, service: &'a Value, need: Need) {
    let target = Target::named("Service", service["namespace"].str(), service["name"].str());
    let port = BackendPort::Number(service["port"].as_i64().unwrap_or(443));

    found.add(format!("{pointer}/name"), &target, need);
    found.add_part(format!("{pointer}/port"), &target, Some(Part::Port(port)), need);
}

fn add_binding(found: &mut Edges<'_>) {
    let binding = found.object;
    let role = &binding["roleRef"];
    found.add(
        "/roleRef/name",
        &Target::named(role.kind(), binding.namespace(), role["name"].str()),
        Need::Serves,
    );

    for (at, subject) in binding["subjects"].items().iter().enumerate() {
        if subject.kind() == "ServiceAccount" {
            let namespace = subject["namespace"].as_str().unwrap_or(binding.namespace());
            let account = Target::named("ServiceAccount", namespace, subject["name"].str());
            found.add(format!("/subjects/{at}/name"), &account, Need::Serves);
        }
    }
}

fn add_policy(found: &mut Edges<'_>) {
    let policy = found.object;
    let spec = &policy["spec"];
    found.add(
        "/spec/podSelector",
        &Target::selected("Pod", policy.namespace(), &spec["podSelector"]),
        Need::Serves,
    );

    for (direction, list) in [("ingress", "from"), ("egress", "to")] {
        for (index, rule) in spec[direction].items().iter().enumerate() {
            for (at, peer) in rule[list].items().iter().enumerate() {
                let namespace = if peer["namespaceSelector"].is_null() { policy.namespace() } else { "" };
                let pods = Target::selected("Pod", namespace, &peer["podSelector"]);
                found.add(
                    format!("/spec/{direction}/{index}/{list}/{at}/podSelector"),
                    &pods,
                    Need::Optional,
                );
            }
        }
    }
}
