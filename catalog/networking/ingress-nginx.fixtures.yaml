objects:
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: nginx}, spec: {controller: k8s.io/ingress-nginx}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
- {request: "GET /t ", status: 200, response: "t"}
fixtures:
- name: healthy
  config: {address: "$(address)", name: t, limit: 60s}
  after: 1m
  speed: 10x
- name: broken, the controller ignores the Ingress
  config: {address: "$(address)", name: t, limit: 10s}
  after: 1m
  speed: 10x
  server:
  - {request: "GET /t ", status: 404, response: "404 Not Found"}
  finds: "HTTP 404"
- name: broken, the IngressClass does not exist
  config: {address: "$(address)", name: t, class: other}
  after: 1m
  speed: 10x
  finds: "ingressclasses other"
- name: lookalike, the controller does not publish an address in the status
  config: {address: "$(address)", name: t, limit: 60s, host: shop.example}
  after: 1m
  speed: 10x
