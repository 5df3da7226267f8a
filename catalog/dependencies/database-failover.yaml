apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: database-failover
  labels:
    marketplace.testkube.io/category: databases
    marketplace.testkube.io/component: postgresql
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Database failover
    marketplace.testkube.io/description: After the primary of a CloudNativePG cluster is deleted, a replica takes over within the time limit and no write is lost
spec:
  config:
    namespace: {type: string, default: "default", description: "The namespace of the Cluster"}
    cluster: {type: string, description: "The name of the Cluster"}
    limit: {type: string, default: "4m", description: "The timeout of the failover; a deleted primary waits for open sessions for up to spec.smartShutdownTimeout, by default 3 minutes"}
    grace: {type: string, default: "", description: "The seconds after which the primary is killed, to test a crash; empty for a clean shutdown"}
    database: {type: string, default: "app", description: "The database URL for test writes during the failover; app for the URL in the Cluster's app Secret, empty for no writes"}
  content:
    files:
    - path: /data/failover.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - name: the Cluster is Ready before the failover
          waitFor: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, namespace: "{{ config.namespace }}", name: "{{ config.cluster }}", condition: Ready, timeout: 10s, show: [.status.phase, .status.phaseReason]}
        - name: the Cluster has a second instance to fail over to
          waitFor: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, namespace: "{{ config.namespace }}", name: "{{ config.cluster }}", field: spec.instances, atLeast: 2, timeout: 1ms}
        - name: a replica is ready to take over
          waitFor: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, namespace: "{{ config.namespace }}", name: "{{ config.cluster }}", field: status.readyInstances, atLeast: 2, timeout: 1ms, show: [.status.readyInstances]}
        - name: let the test writes begin
          sleep: 2s
        - name: delete the primary pod
          deleteAll:
            kind: Pod
            namespace: "{{ config.namespace }}"
            selector: "cnpg.io/cluster={{ config.cluster }},cnpg.io/instanceRole=primary"
            gracePeriodSeconds: {{ config.grace }}
        - name: another instance is the primary
          waitFor: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, namespace: "{{ config.namespace }}", name: "{{ config.cluster }}", field: status.currentPrimary, changes: true, timeout: "{{ config.limit }}", show: [.status.phase, .status.phaseReason]}
        - name: the Cluster is Ready again
          waitFor: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, namespace: "{{ config.namespace }}", name: "{{ config.cluster }}", condition: Ready, timeout: 5m, show: [.status.phase, .status.phaseReason]}
  pod: {serviceAccountName: database-failover}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: the database is reachable before the failover
    condition: config.database != ""
    run: {command: [seaworthy, probe, '{{ config.database == "app" ? "secret:" + config.namespace + "/" + config.cluster + "-app/uri" : config.database }}']}
  - name: deletes the primary under writes
    run: {command: [seaworthy, steps, /data/failover.yaml, '--writes-to={{ config.database == "app" ? "secret:" + config.namespace + "/" + config.cluster + "-app/uri" : config.database }}', "--pause-max={{ config.limit }}"]}
