apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: postgresql
  labels:
    marketplace.testkube.io/category: databases
    marketplace.testkube.io/component: postgresql
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: PostgreSQL
    marketplace.testkube.io/description: PostgreSQL stores and returns a row in a temporary table, has free connections, and has its streaming replicas
spec:
  config:
    address: {type: string, description: "The server, as HOST:PORT"}
    database: {type: string, default: "postgres", description: "The database"}
    user: {type: string, default: "postgres", description: "The user"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, default: "", description: "The Secret with the password; empty for no login"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    replicas: {type: integer, default: 0, description: "The minimum number of streaming replicas"}
    write: {type: boolean, default: true, description: "Whether to write a row; false for a replica"}
    options: {type: string, default: "", description: "More URL options of seaworthy probe, such as sslmode=verify-full"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-postgresql}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: writes and reads a row
    run:
      command:
      - seaworthy
      - probe
      - 'postgres://{{ config.user }}@{{ config.address }}/{{ config.database }}?write={{ config.write }}&replicas={{ config.replicas }}&{{ config.options }}'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
