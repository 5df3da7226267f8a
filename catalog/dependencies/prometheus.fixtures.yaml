objects:
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: default}, stringData: {password: made-up-password}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
- {request: "GET /api/v1/query", status: 200, response: "{\"data\": {\"result\": [{\"metric\": {\"down\": \"none\"}}]}}"}
- {request: "filter=alertname", status: 200, response: "[{\"labels\": {\"alertname\": \"Watchdog\"}}]"}
- {request: "POST /api/v2/alerts", status: 200, response: ""}
- {request: "filter=run", status: 200, response: "[{\"status\": {\"state\": \"active\"}}]"}
fixtures:
- name: healthy
  config: {prometheus: "http://$(address)", alertmanager: "http://$(address)", secret: login, limit: 1s}
  after: 1m
- name: broken, a target is down
  config: {prometheus: "http://$(address)", alertmanager: "http://$(address)", secret: login, limit: 1s}
  after: 1m
  server:
  - {request: "GET /api/v1/query", status: 200, response: "{\"data\": {\"result\": [{\"metric\": {\"down\": \"node at 10.0.0.7:9100\"}}]}}"}
  finds: "node at 10.0.0.7:9100"
- name: broken, a silence hides all alerts
  config: {prometheus: "http://$(address)", alertmanager: "http://$(address)", secret: login, limit: 1s}
  after: 1m
  server:
  - {request: "filter=run", status: 200, response: "[{\"status\": {\"state\": \"suppressed\"}}]"}
  finds: "suppressed"
- name: lookalike, Prometheus has no watchdog alert
  config: {prometheus: "http://$(address)", alertmanager: "http://$(address)", secret: login, limit: 1s, watchdog: ""}
  after: 1m
  server:
  - {request: "filter=alertname", status: 200, response: "[]"}
