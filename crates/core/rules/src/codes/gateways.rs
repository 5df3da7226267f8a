//! The finding codes of the check `gateway-health`.

use report::{Effect, Impact};

report::define_codes! {
    family: Check;

    GATEWAY_CLASS_MISSING {
        outcome: Fail,
        meaning: "the GatewayClass of a Gateway does not exist",
        example: "Gateway edge/public: GatewayClass \"envoy\" not found",
        causes: &["The name in `spec.gatewayClassName` is misspelled, or the Gateway controller is not installed."],
        why: "no controller manages this Gateway, so it serves no traffic",
        remedy: &[
            "kubectl get gatewayclasses",
            "set the Gateway's spec.gatewayClassName to an existing GatewayClass",
        ],
        advice: &["Alternatively, install the controller and create its GatewayClass."],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_CLASS_REFUSED {
        outcome: Fail,
        meaning: "a GatewayClass has not been accepted by its controller",
        reasons: &["InvalidParameters", "UnsupportedVersion"],
        example: "GatewayClass envoy: condition Accepted has been False for 60m (InvalidParameters): parametersRef not found",
        causes: &[
            "The object in `spec.parametersRef` is missing or invalid.",
            "The controller does not support the installed version of the Gateway API CRDs.",
        ],
        why: "Gateways that use this GatewayClass are not programmed",
        remedy: &["kubectl describe gatewayclass {name}"],
        advice: &[
            "In the output, read the `Accepted` condition.",
            "Correct `spec.parametersRef`, or install the CRD version that the controller supports.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Outage),
        explains: &[GATEWAY_NOT_PROGRAMMED],
    }

    GATEWAY_GRANT_MISSING {
        outcome: Fail,
        meaning: "a Gateway API route uses a Service in another namespace without the required ReferenceGrant",
        reasons: &["RefNotPermitted"],
        example: "HTTPRoute shop/front: no ReferenceGrant in namespace data allows this route to use Service \"search\"",
        causes: &["The Service's namespace has no ReferenceGrant, or its grant lists another route kind, namespace or Service."],
        why: "requests to this backend fail",
        remedy: &["create a ReferenceGrant in the Service's namespace that allows routes from namespace {namespace}"],
        advice: &["List the route's kind and namespace in `spec.from`, and the Service in `spec.to`."],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_LISTENER_BROKEN {
        outcome: Fail,
        meaning: "the status of a Gateway listener shows an error, such as a port conflict or a missing Secret",
        reasons: &["InvalidCertificateRef", "HostnameConflict", "ProtocolConflict", "PortUnavailable"],
        example: "Gateway edge/public: listener \"https\": condition ResolvedRefs has been False for 60m (InvalidCertificateRef): Secret edge/tls not found",
        causes: &[
            "A Secret in `tls.certificateRefs` is missing or invalid, or needs a ReferenceGrant.",
            "Two listeners use the same port with the same hostname or with incompatible protocols.",
        ],
        why: "the listener may not serve traffic on its port",
        remedy: &["kubectl -n {namespace} describe gateway {name}"],
        advice: &[
            "In the output, read `status.listeners`.",
            "Correct the listener in `spec.listeners`, or create the missing Secret.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_NOT_PROGRAMMED {
        outcome: Fail,
        meaning: "the condition Accepted or Programmed of a Gateway is not True",
        reasons: &["AddressNotAssigned", "AddressNotUsable", "NoResources", "ListenersNotValid"],
        example: "Gateway edge/public: condition Programmed has been False for 60m (AddressNotAssigned): no address has been assigned",
        causes: &[
            "The Gateway's load balancer has no external IP.",
            "The controller cannot start the proxy pods, or rejects the Gateway's configuration.",
        ],
        why: "the Gateway serves no traffic",
        remedy: &["kubectl -n {namespace} describe gateway {name}"],
        advice: &[
            "In the output, read the conditions.",
            "Check the Gateway's LoadBalancer Service and the log of the Gateway controller.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_PARENT_MISSING {
        outcome: Fail,
        meaning: "the Gateway in a route's parentRefs does not exist",
        example: "HTTPRoute shop/front: parent Gateway shop/public not found",
        causes: &[
            "The entry in `spec.parentRefs` has no `namespace`, so it refers to the route's own namespace.",
            "The Gateway was renamed or deleted.",
        ],
        why: "the route receives no traffic from a Gateway that does not exist",
        remedy: &["kubectl get gateways -A", "set the route's spec.parentRefs to an existing Gateway"],
        advice: &["Check both the `name` and the `namespace` of the reference."],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_PORT_MISSING {
        outcome: Fail,
        meaning: "a Gateway API route uses a port that its backend Service does not have",
        example: "HTTPRoute shop/front: backend Service \"cart\" has no port 8080 (available ports: 80)",
        causes: &["The route uses the container port (`targetPort`) instead of the Service's `port`."],
        why: "requests to this backend fail",
        remedy: &["correct the port in backendRefs, or add the port to spec.ports of the Service"],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_ROUTE_REFUSED {
        outcome: Fail,
        meaning: "a Gateway has not accepted a route, or cannot resolve the route's references",
        reasons: &["NotAllowedByListeners", "NoMatchingListenerHostname", "NoMatchingParent", "InvalidKind"],
        example: "HTTPRoute shop/front: Gateway \"public\" reports a problem with this route: condition Accepted has been False for 60m (NotAllowedByListeners): no listener allows this route",
        causes: &[
            "The listener's `allowedRoutes` does not include the route's namespace or kind.",
            "The route's hostnames or `sectionName` match no listener.",
        ],
        why: "the Gateway does not serve this route, or returns errors for it",
        remedy: &["read status.parents of the route, and fix the problem that it reports"],
        advice: &[
            "To see the status, run `kubectl -n NAMESPACE describe httproute NAME`.",
            "Correct `spec.hostnames` or `spec.parentRefs` in the route, or `allowedRoutes` in the Gateway's listener.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Outage),
    }

    GATEWAY_SERVICE_MISSING {
        outcome: Fail,
        meaning: "the backend Service of a Gateway API route does not exist",
        reasons: &["BackendNotFound"],
        example: "HTTPRoute shop/front: backend Service \"legacy\" not found",
        causes: &["The Service was renamed or deleted, or is in another namespace."],
        why: "every request to this backend fails",
        remedy: &["correct the Service name in the route's backendRefs, recreate the Service, or remove the route's rule"],
        advice: &[
            "List the Services with `kubectl -n NAMESPACE get services`.",
            "Also check `namespace` in `backendRefs`.",
        ],
        effect: Effect::Fixed(Impact::Outage),
    }
}
