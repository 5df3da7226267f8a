apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: rabbitmq
  labels:
    marketplace.testkube.io/category: messaging
    marketplace.testkube.io/component: rabbitmq
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: RabbitMQ
    marketplace.testkube.io/description: RabbitMQ delivers a message through a temporary queue, and has no memory or disk alarm
spec:
  config:
    address: {type: string, description: "The server, as HOST:PORT"}
    vhost: {type: string, default: "", description: "The virtual host; empty for the default one"}
    user: {type: string, description: "The user"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, description: "The Secret with the password"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    write: {type: boolean, default: true, description: "Whether to use a temporary queue; false for a user who may not declare one"}
    options: {type: string, default: "", description: "More URL options of seaworthy probe, such as management=15672"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-rabbitmq}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: publishes and consumes a message
    run:
      command:
      - seaworthy
      - probe
      - 'amqp://{{ config.user }}@{{ config.address }}/{{ config.vhost }}?write={{ config.write }}&{{ config.options }}'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
