apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: redis
  labels:
    marketplace.testkube.io/category: databases
    marketplace.testkube.io/component: redis
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Redis
    marketplace.testkube.io/description: Redis or Valkey stores and returns a key, has free memory and connections, and has its replicas
spec:
  config:
    address: {type: string, description: "The server, as HOST:PORT"}
    user: {type: string, default: "", description: "The ACL user; empty for the default user"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, default: "", description: "The Secret with the password; empty for no login"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    replicas: {type: integer, default: 0, description: "The minimum number of connected replicas"}
    write: {type: boolean, default: true, description: "Whether to write a key; false for a replica or a Sentinel"}
    options: {type: string, default: "", description: "More URL options of seaworthy probe, such as tls=true"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-redis}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: writes and reads a key
    run:
      command:
      - seaworthy
      - probe
      - 'redis://{{ config.user == "" ? "" : config.user + "@" }}{{ config.address }}?write={{ config.write }}&replicas={{ config.replicas }}&{{ config.options }}'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
