objects:
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: default}, stringData: {password: made-up-password}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
# SSLRequest
- {request: "\x04\xd2\x16/", response: "N"}
- {request: "user\0", response: "R\0\0\0\x08\0\0\0\x03"}
- {request: "made-up-password", response: "R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I"}
- {request: "select 1\0", response: "T\0\0\0\x1a\0\x01c\0\0\0\0\0\0\0\0\0\0\x19\xff\xff\xff\xff\xff\xff\0\0D\0\0\0\x0b\0\x01\0\0\0\x011C\0\0\0\x0bSELECT\0Z\0\0\0\x05I"}
- {request: "server_version", response: "T\0\0\0B\0\x03c\0\0\0\0\0\0\0\0\0\0\x19\xff\xff\xff\xff\xff\xff\0\0c\0\0\0\0\0\0\0\0\0\0\x19\xff\xff\xff\xff\xff\xff\0\0c\0\0\0\0\0\0\0\0\0\0\x19\xff\xff\xff\xff\xff\xff\0\0D\0\0\0\x1f\0\x03\0\0\0\x0417.2\0\0\0\x01f\0\0\0\x08postgresC\0\0\0\x0bSELECT\0Z\0\0\0\x05I"}
- {request: "max_connections", response: "C\0\0\0\rSELECT 0\0Z\0\0\0\x05I"}
- {request: "pg_stat_replication", response: "C\0\0\0\rSELECT 0\0Z\0\0\0\x05I"}
- {request: "pg_replication_slots", response: "C\0\0\0\rSELECT 0\0Z\0\0\0\x05I"}
- {request: "create temporary table", response: "T\0\0\0\x1a\0\x01c\0\0\0\0\0\0\0\0\0\0\x19\xff\xff\xff\xff\xff\xff\0\0D\0\0\0\x13\0\x01\0\0\0\x09seaworthyC\0\0\0\x0bSELECT\0Z\0\0\0\x05I"}
fixtures:
- name: healthy
  config: {address: "$(address)", secret: login}
  after: 1m
- name: broken, the database is read-only
  config: {address: "$(address)", secret: login}
  after: 1m
  server:
  - {request: "create temporary table", response: "E\0\0\0KSERROR\0C25006\0Mcannot execute CREATE TABLE in a read-only transaction\0\0Z\0\0\0\x05I"}
  finds: "read-only transaction"
- name: broken, a replica is missing
  config: {address: "$(address)", secret: login, replicas: 1}
  after: 1m
  finds: "expected 1"
- name: lookalike, a read-only database is not asked to write
  config: {address: "$(address)", secret: login, write: false}
  after: 1m
  server:
  - {request: "create temporary table", response: "E\0\0\0KSERROR\0C25006\0Mcannot execute CREATE TABLE in a read-only transaction\0\0Z\0\0\0\x05I"}
