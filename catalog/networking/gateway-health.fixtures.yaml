objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: gatewayclasses.gateway.networking.k8s.io, uid: 00000000-0000-4000-8000-000000000013, creationTimestamp: "2026-01-01T00:00:00Z", annotations: {api-approved.kubernetes.io: "https://github.com/kubernetes-sigs/gateway-api"}}
  spec:
    group: gateway.networking.k8s.io
    names: {kind: GatewayClass, plural: gatewayclasses, singular: gatewayclass, listKind: GatewayClassList}
    scope: Cluster
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: gateways.gateway.networking.k8s.io, uid: 00000000-0000-4000-8000-000000000014, creationTimestamp: "2026-01-01T00:00:00Z", annotations: {api-approved.kubernetes.io: "https://github.com/kubernetes-sigs/gateway-api"}}
  spec:
    group: gateway.networking.k8s.io
    names: {kind: Gateway, plural: gateways, singular: gateway, listKind: GatewayList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: httproutes.gateway.networking.k8s.io, uid: 00000000-0000-4000-8000-000000000015, creationTimestamp: "2026-01-01T00:00:00Z", annotations: {api-approved.kubernetes.io: "https://github.com/kubernetes-sigs/gateway-api"}}
  spec:
    group: gateway.networking.k8s.io
    names: {kind: HTTPRoute, plural: httproutes, singular: httproute, listKind: HTTPRouteList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
fixtures:
- name: healthy
  objects:
  - apiVersion: gateway.networking.k8s.io/v1
    kind: GatewayClass
    metadata: {name: edge, uid: 00000000-0000-4000-8000-000000000016, creationTimestamp: "2026-01-01T00:00:00Z", generation: 1}
    spec: {controllerName: example.com/edge}
    status: {conditions: [{type: Accepted, status: "True", reason: Accepted, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata: {name: front, namespace: default, uid: 00000000-0000-4000-8000-000000000017, creationTimestamp: "2026-01-01T00:00:00Z", generation: 1}
    spec: {gatewayClassName: edge, listeners: [{name: http, port: 80, protocol: HTTP}]}
    status: {conditions: [{type: Accepted, status: "True", reason: Accepted, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Programmed, status: "True", reason: Programmed, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
- name: broken, a Gateway is not programmed
  objects:
  - apiVersion: gateway.networking.k8s.io/v1
    kind: GatewayClass
    metadata: {name: edge, uid: 00000000-0000-4000-8000-000000000018, creationTimestamp: "2026-01-01T00:00:00Z", generation: 1}
    spec: {controllerName: example.com/edge}
    status: {conditions: [{type: Accepted, status: "True", reason: Accepted, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata: {name: front, namespace: default, uid: 00000000-0000-4000-8000-000000000019, creationTimestamp: "2026-01-01T00:00:00Z", generation: 1}
    spec: {gatewayClassName: edge, listeners: [{name: http, port: 80, protocol: HTTP}]}
    status: {conditions: [{type: Accepted, status: "True", reason: Accepted, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Programmed, status: "False", reason: Programmed, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
  finds: GATEWAY_NOT_PROGRAMMED
- name: lookalike, a Gateway has no route yet
  objects:
  - apiVersion: gateway.networking.k8s.io/v1
    kind: GatewayClass
    metadata: {name: edge, uid: 00000000-0000-4000-8000-000000000020, creationTimestamp: "2026-01-01T00:00:00Z", generation: 1}
    spec: {controllerName: example.com/edge}
    status: {conditions: [{type: Accepted, status: "True", reason: Accepted, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata: {name: front, namespace: default, uid: 00000000-0000-4000-8000-000000000021, creationTimestamp: "2026-01-01T00:00:00Z", generation: 1}
    spec: {gatewayClassName: edge, listeners: [{name: http, port: 80, protocol: HTTP}]}
    status: {conditions: [{type: Accepted, status: "True", reason: Accepted, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Programmed, status: "True", reason: Programmed, message: told, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
