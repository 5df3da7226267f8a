//! The finding codes of the check `call-health`.

use report::{EdgeKind, Effect, Impact};

const WHY: &str = "if the workload uses this address, its connections fail, although its pods may be Ready";

report::define_codes! {
    family: Check;

    CALL_BLOCKED {
        outcome: Fail,
        meaning: "a NetworkPolicy blocks a call that a workload is configured to make",
        example: "Deployment billing/invoices: NetworkPolicy data/cache-clients blocks its calls to Service data/cache on port 6379",
        causes: &[
            "A policy selects the server's pods, and none of its ingress rules allows the caller.",
            "A policy selects the caller's pods, and none of its egress rules allows the server.",
            "The rule has the Service's `port`, but policies apply to the `targetPort`.",
        ],
        why: WHY,
        advice: &[
            "Add the rule that the finding shows to the policy.",
            "If the workload does not use the address, list it in the annotation `seaworthy.dev/ignore-calls`.",
        ],
        source: "concepts/services-networking/network-policies",
        effect: Effect::Fixed(Impact::Outage),
        spreads_through: &[EdgeKind::Calls],
    }

    CALL_NO_ENDPOINTS {
        outcome: Fail,
        meaning: "a workload is configured to call a Service that has no ready endpoints",
        example: "Deployment shop/orders: calls Service shop/db, which has no ready endpoints",
        causes: &[
            "The workload behind the Service is scaled to zero, or was deleted.",
            "The Service's selector matches no pod.",
        ],
        why: WHY,
        advice: &[
            "List the endpoints with `kubectl get endpointslices -l kubernetes.io/service-name=NAME`.",
            "If the workload does not use the address, list it in the annotation `seaworthy.dev/ignore-calls`.",
        ],
        parameters: &["grace"],
        source: "tasks/debug/debug-application/debug-service",
        effect: Effect::Fixed(Impact::Outage),
        caused_through: &[EdgeKind::Calls],
        spreads_through: &[EdgeKind::Calls],
    }

    CALL_NO_LOCAL_ENDPOINT {
        outcome: Fail,
        meaning: "a Service with internalTrafficPolicy Local has no ready endpoint on the node of a pod that calls it",
        example: "Deployment shop/orders: calls Service shop/cache, which has internalTrafficPolicy Local and no ready endpoint on node worker-2",
        causes: &["With `internalTrafficPolicy` set to `Local`, kube-proxy drops requests from nodes that have no endpoint."],
        why: WHY,
        remedy: &["set the Service's internalTrafficPolicy to Cluster, or run one of its pods on every node"],
        advice: &["For a pod on every node, use a DaemonSet."],
        parameters: &["grace"],
        source: "concepts/services-networking/service-traffic-policy",
        effect: Effect::Fixed(Impact::Outage),
        spreads_through: &[EdgeKind::Calls],
    }

    CALL_PORT_MISSING {
        outcome: Fail,
        meaning: "a workload is configured to call a port that the Service does not have",
        example: "Deployment shop/checkout: calls port 8082 of Service shop/catalog, which has only port 8080",
        causes: &[
            "The address has the container's port instead of the Service's `port`.",
            "The Service's port was changed.",
        ],
        why: WHY,
        advice: &["Correct the address where the finding shows it, or add the port to the Service."],
        source: "concepts/services-networking/service",
        effect: Effect::Fixed(Impact::Outage),
        spreads_through: &[EdgeKind::Calls],
    }

    CALL_SERVICE_MISSING {
        outcome: Fail,
        meaning: "a workload is configured to call a Service that does not exist",
        example: "Deployment ferry/kiosk: calls Service ferry/seats, which does not exist",
        causes: &[
            "The Service was deleted or renamed, or was never created.",
            "The Service is in another namespace, and the address has only its name.",
        ],
        why: WHY,
        advice: &[
            "Create the Service, or correct the address where the finding shows it.",
            "If the workload does not use the address, list it in the annotation `seaworthy.dev/ignore-calls`.",
        ],
        effect: Effect::Fixed(Impact::Outage),
        spreads_through: &[EdgeKind::Calls],
    }

    ROUTE_BLOCKED {
        outcome: Warn,
        meaning: "a NetworkPolicy closes a port that gets traffic from a route, a load balancer or a node port",
        example: "Service shop/web: NetworkPolicy shop/web blocks the traffic from Ingress shop/web: no ingress rule allows port 8080 of the pods",
        causes: &[
            "The rule has the Service's `port`, but policies apply to the `targetPort`.",
            "A policy denies all ingress in the namespace, and no other one allows this port.",
        ],
        why: "if the network plugin enforces NetworkPolicies, only clients on a pod's own node can connect, although the pods are Ready",
        advice: &["Add the port of the pods to an ingress rule that allows your ingress controller or your clients."],
        source: "concepts/services-networking/network-policies",
        effect: Effect::Fixed(Impact::Outage),
    }
}
