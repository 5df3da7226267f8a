objects:
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: default}, stringData: {password: made-up-password}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
# The methods are start, tune, open-ok, channel.open-ok, return, declare-ok, consume-ok and deliver.
- {request: "AMQP", response: "\x01\0\0\0\0\0\x04\0\n\0\n\xce"}
- {request: "made-up-password", response: "\x01\0\0\0\0\0\x0c\0\n\0\x1e\0\0\0\0\0\0\0\0\xce"}
- {request: "\0\n\0(", response: "\x01\0\0\0\0\0\x04\0\n\0)\xce"}
- {request: "\0\x14\0\n", response: "\x01\0\x01\0\0\0\x04\0\x14\0\x0b\xce"}
- {request: "probe.nobody", response: "\x01\0\x01\0\0\0\x04\0<\02\xce"}
- {request: "\02\0\n", response: "\x01\0\x01\0\0\0\x04\02\0\x0b\xce"}
- {request: "\0<\0\x14", response: "\x01\0\x01\0\0\0\x04\0<\0\x15\xce"}
- {request: "seaworthy\xce", response: "\x01\0\x01\0\0\0\x04\0<\0<\xce\x02\0\x01\0\0\0\0\xce\x03\0\x01\0\0\0\x09seaworthy\xce"}
fixtures:
- name: healthy
  config: {address: "$(address)", secret: login, user: app}
  after: 1m
- name: broken, a memory alarm blocks publishers
  config: {address: "$(address)", secret: login, user: app}
  after: 1m
  server:
  - {request: "probe.nobody", response: "\x01\0\0\0\0\0\x12\0\n\0<\rlow on memory\xce"}
  finds: "low on memory"
- name: lookalike, the user may not declare a queue and is not asked to
  config: {address: "$(address)", secret: login, user: app, write: false}
  after: 1m
  server:
  - {request: "\02\0\n", response: "\x01\0\x01\0\0\0\x15\0\x14\0(\x01\x93\x0eACCESS_REFUSED\xce"}
