apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: mysql
  labels:
    marketplace.testkube.io/category: databases
    marketplace.testkube.io/component: mysql
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: MySQL
    marketplace.testkube.io/description: MySQL or MariaDB stores and returns a row in a new table, has free connections, and has working replication
spec:
  config:
    address: {type: string, description: "The server, as HOST:PORT"}
    database: {type: string, description: "The database in which the user may create and drop a table"}
    user: {type: string, description: "The user"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, default: "", description: "The Secret with the password; empty for no login"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    write: {type: boolean, default: true, description: "Whether to write a row; false for a replica"}
    options: {type: string, default: "", description: "More URL options of seaworthy probe, such as ssl-mode=REQUIRED"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-mysql}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: writes and reads a row
    run:
      command:
      - seaworthy
      - probe
      - 'mysql://{{ config.user }}@{{ config.address }}/{{ config.database }}?write={{ config.write }}&{{ config.options }}'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
