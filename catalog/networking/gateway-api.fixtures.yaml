objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: gateways.gateway.networking.k8s.io, annotations: {api-approved.kubernetes.io: "https://github.com/kubernetes-sigs/gateway-api"}}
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
  metadata: {name: httproutes.gateway.networking.k8s.io, annotations: {api-approved.kubernetes.io: "https://github.com/kubernetes-sigs/gateway-api"}}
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
- {apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: front, namespace: default}, spec: {gatewayClassName: edge}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
- {request: "GET /t ", status: 200, response: "t"}
fixtures:
- name: healthy
  config: {address: "$(address)", gateway: front, name: t, limit: 60s}
  after: 1m
  speed: 10x
  operator:
  - setCondition: {apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, name: front, condition: {type: Programmed, status: "True"}}
  - waitFor: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, name: t, timeout: 60s}
  - patch: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, name: t, subresource: status, merge: {status: {parents: [{conditions: [{type: Accepted, status: "True"}]}]}}}
- name: broken, no listener allows the route
  config: {address: "$(address)", gateway: front, name: t, limit: 10s}
  after: 1m
  speed: 10x
  operator:
  - setCondition: {apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, name: front, condition: {type: Programmed, status: "True"}}
  - waitFor: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, name: t, timeout: 60s}
  - patch: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, name: t, subresource: status, merge: {status: {parents: [{conditions: [{type: Accepted, status: "False", reason: NotAllowedByListeners}]}]}}}
  finds: "NotAllowedByListeners"
- name: lookalike, the controller is slow
  config: {address: "$(address)", gateway: front, name: t, limit: 60s}
  after: 1m
  speed: 10x
  operator:
  - setCondition: {apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, name: front, condition: {type: Programmed, status: "True"}}
  - waitFor: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, name: t, timeout: 60s}
  - sleep: 1s
  - patch: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, name: t, subresource: status, merge: {status: {parents: [{conditions: [{type: Accepted, status: "True"}]}]}}}
