apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: kafka
  labels:
    marketplace.testkube.io/category: messaging
    marketplace.testkube.io/component: kafka
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Kafka
    marketplace.testkube.io/description: Every Kafka broker is reachable, and every partition has a leader and enough in-sync replicas to accept writes
spec:
  config:
    address: {type: string, description: "The bootstrap servers, as HOST:PORT, separated by commas"}
    user: {type: string, default: "", description: "The SASL user; empty for no login or for a token"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, default: "", description: "The Secret with the password; empty for no login"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    brokers: {type: integer, default: 1, description: "The minimum number of brokers"}
    topic: {type: string, default: "", description: "A topic that must exist; empty for none"}
    testTopic: {type: string, default: "", description: "A topic that no application reads, in which test records are produced and fetched; empty to write nothing"}
    options: {type: string, default: "", description: "More URL options of seaworthy probe, such as tls=true&sasl=plain"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-kafka}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: checks the brokers and partitions
    run:
      command:
      - seaworthy
      - probe
      - 'kafka://{{ config.user == "" ? "" : config.user + "@" }}{{ config.address }}?brokers={{ config.brokers }}&{{ config.testTopic == "" ? "" : "write=true&topic=" + config.testTopic + "&" }}{{ config.options }}'
      - '--query={{ config.topic }}'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
