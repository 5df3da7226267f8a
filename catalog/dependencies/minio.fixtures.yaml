objects:
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: default}, stringData: {password: made-up-password}}
# The part of the protocol that the workflow uses. crates/cli/tests/external/catalog.rs has the tests on a real server.
server:
- {request: "list-type=2", status: 200, response: "<ListBucketResult></ListBucketResult>"}
- {request: "PUT /shop/", status: 200, response: ""}
- {request: "GET /shop/.seaworthy", status: 200, response: "seaworthy"}
- {request: "DELETE /shop/", status: 200, response: ""}
fixtures:
- name: healthy
  config: {endpoint: "http://$(address)", bucket: shop, user: app, secret: login}
  after: 1m
- name: broken, the drives are full
  config: {endpoint: "http://$(address)", bucket: shop, user: app, secret: login}
  after: 1m
  server:
  - {request: "PUT /shop/", status: 507, response: "<Error><Code>XMinioStorageFull</Code><Message>Storage backend has reached its minimum free drive threshold.</Message></Error>"}
  finds: "XMinioStorageFull"
- name: lookalike, a full server is not asked to write
  config: {endpoint: "http://$(address)", bucket: shop, user: app, secret: login, write: false}
  after: 1m
  server:
  - {request: "PUT /shop/", status: 507, response: "<Error><Code>XMinioStorageFull</Code><Message>Storage backend has reached its minimum free drive threshold.</Message></Error>"}
