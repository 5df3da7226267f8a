apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: minio
  labels:
    marketplace.testkube.io/category: storage
    marketplace.testkube.io/component: minio
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: MinIO
    marketplace.testkube.io/description: MinIO or another S3 server stores, returns and deletes an object, and MinIO has its write quorum
spec:
  config:
    endpoint: {type: string, description: "The URL of the server, such as http://minio.storage:9000"}
    bucket: {type: string, description: "An existing bucket, optionally followed by /PREFIX"}
    user: {type: string, description: "The access key ID"}
    namespace: {type: string, default: "default", description: "The namespace of the Secret"}
    secret: {type: string, description: "The Secret with the secret access key"}
    key: {type: string, default: "password", description: "The key in that Secret"}
    write: {type: boolean, default: true, description: "Whether to write an object; false to only list the bucket"}
    options: {type: string, default: "", description: "More URL options of seaworthy probe, such as region=eu-west-1"}
    ca: {type: string, default: "", description: "The CA certificates for TLS, as secret:NAMESPACE/NAME/KEY; empty for those of the system"}
  pod: {serviceAccountName: seaworthy-minio}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: writes, reads and deletes an object
    run:
      command:
      - seaworthy
      - probe
      - 's3://{{ config.user }}@{{ config.bucket }}?endpoint={{ config.endpoint }}&write={{ config.write }}&{{ config.options }}'
      - '--password={{ config.secret == "" ? "" : "secret:" + config.namespace + "/" + config.secret + "/" + config.key }}'
      - '--ca={{ config.ca }}'
