objects:
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: default}, stringData: {password: made-up-password}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
- {request: "made-up-password", response: "+OK\r\n"}
- {request: "PING", response: "+PONG\r\n"}
- {request: "INFO", response: "$34\r\nredis_version:7.4.0\r\nrole:master\r\n\r\n"}
- {request: "\nSET\r", response: "+OK\r\n"}
- {request: "\nGET\r", response: "$9\r\nseaworthy\r\n"}
fixtures:
- name: healthy
  config: {address: "$(address)", secret: login}
  after: 1m
- name: broken, the address leads to a replica
  config: {address: "$(address)", secret: login}
  after: 1m
  server:
  - {request: "\nSET\r", response: "-READONLY You can't write against a read only replica.\r\n"}
  finds: "READONLY"
- name: broken, the key is lost
  config: {address: "$(address)", secret: login}
  after: 1m
  server:
  - {request: "\nGET\r", response: "$-1\r\n"}
  finds: "did not return the written value"
- name: lookalike, a replica is not asked to write
  config: {address: "$(address)", secret: login, write: false}
  after: 1m
  server:
  - {request: "\nSET\r", response: "-READONLY You can't write against a read only replica.\r\n"}
