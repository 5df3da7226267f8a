objects:
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: default}, stringData: {password: made-up-password}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
# The greeting
- {request: "", response: "I\0\0\0\n8.4.0\0\x01\0\0\012345678\0\x01\xa2-\x02\0\x08\0\x15\0\0\0\0\0\0\0\0\0\0123456789012\0mysql_native_password\0"}
- {request: "mysql_native_password", response: "\x07\0\0\x02\0\0\0\x02\0\0\0"}
- {request: "select 1", response: "\x01\0\0\x01\x01\x17\0\0\x02\x03def\0\0\0\x01c\0\x0c-\0\xff\0\0\0\xfd\0\0\0\0\0\x05\0\0\x03\xfe\0\0\x02\0\x02\0\0\x04\x011\x05\0\0\x05\xfe\0\0\x02\0"}
- {request: "@@version", response: "\x01\0\0\x01\x04\x17\0\0\x02\x03def\0\0\0\x01c\0\x0c-\0\xff\0\0\0\xfd\0\0\0\0\0\x17\0\0\x03\x03def\0\0\0\x01c\0\x0c-\0\xff\0\0\0\xfd\0\0\0\0\0\x17\0\0\x04\x03def\0\0\0\x01c\0\x0c-\0\xff\0\0\0\xfd\0\0\0\0\0\x17\0\0\x05\x03def\0\0\0\x01c\0\x0c-\0\xff\0\0\0\xfd\0\0\0\0\0\x05\0\0\x06\xfe\0\0\x02\0\x12\0\0\x07\x058.4.0\x03151\x010\x05app@%\x05\0\0\x08\xfe\0\0\x02\0"}
- {request: "select v from", response: "\x01\0\0\x01\x01\x17\0\0\x02\x03def\0\0\0\x01c\0\x0c-\0\xff\0\0\0\xfd\0\0\0\0\0\x05\0\0\x03\xfe\0\0\x02\0\n\0\0\x04\x09seaworthy\x05\0\0\x05\xfe\0\0\x02\0"}
- {request: "\x03show ", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
- {request: "\x03set ", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
- {request: "\x03use ", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
- {request: "create table", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
- {request: "insert into", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
- {request: "drop table", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
- {request: "\0\0\0\x02shop", response: "\x07\0\0\x01\0\0\0\x02\0\0\0"}
fixtures:
- name: healthy
  config: {address: "$(address)", secret: login, user: app, database: shop}
  after: 1m
- name: broken, the server is read-only
  config: {address: "$(address)", secret: login, user: app, database: shop}
  after: 1m
  server:
  - {request: "create table", response: "@\0\0\x01\xff\n\x05#HY000The MySQL server is running with the --read-only option"}
  finds: "--read-only option"
- name: lookalike, a read-only server is not asked to write
  config: {address: "$(address)", secret: login, user: app, database: shop, write: false}
  after: 1m
  server:
  - {request: "create table", response: "@\0\0\x01\xff\n\x05#HY000The MySQL server is running with the --read-only option"}
