# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
# Metadata, version 5: one broker, and the topic orders with one partition
- {request: "\0\x03\0\x05\0\0\0\x01", response: "\0\0\0Y\0\0\0\x01\0\0\0\0\0\0\0\x01\0\0\0\x01\0\x09127.0.0.1\0\0$(port)\xff\xff\0\x01c\0\0\0\x01\0\0\0\x01\0\0\0\x06orders\0\0\0\0\x01\0\0\0\0\0\0\0\0\0\x01\0\0\0\x01\0\0\0\x01\0\0\0\x01\0\0\0\x01\0\0\0\0"}
fixtures:
- name: healthy
  config: {address: "$(address)", topic: orders}
  after: 1m
- name: broken, a partition has no leader
  config: {address: "$(address)"}
  after: 1m
  server:
  - {request: "\0\x03\0\x05\0\0\0\x01", response: "\0\0\0Y\0\0\0\x01\0\0\0\0\0\0\0\x01\0\0\0\x01\0\x09127.0.0.1\0\0$(port)\xff\xff\0\x01c\0\0\0\x01\0\0\0\x01\0\0\0\x06orders\0\0\0\0\x01\0\0\0\0\0\0\xff\xff\xff\xff\0\0\0\x01\0\0\0\x01\0\0\0\x01\0\0\0\x01\0\0\0\0"}
  finds: "with no leader: orders-0"
- name: broken, a broker is missing
  config: {address: "$(address)", brokers: 3}
  after: 1m
  finds: "expected 3"
- name: lookalike, a topic has only one replica
  config: {address: "$(address)"}
  after: 1m
