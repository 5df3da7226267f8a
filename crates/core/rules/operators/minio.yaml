apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://github.com/minio/operator/blob/master/docs/tenant_crd.adoc
states:
  # The operator also writes its validation errors to currentState.
  - kinds: [Tenant.minio.min.io]
    healthy: {status.currentState: Initialized, status.healthStatus: green}
    transient: {status.currentState: ["Provisioning *", "Restarting *", "Updating *", "Waiting *"]}
    grace: 1h
rules:
  - code: STORAGE_UNAVAILABLE
    description: a Tenant has enough drives online to accept writes
    kinds: [Tenant.minio.min.io]
    require: object.field('status.healthStatus', '') != 'red'
    grace: default
    message: "status.healthStatus is red: {{ object.field('status.healthMessage', '') }}"
    why: applications cannot write objects, and may be unable to read them
    remedy: &remedy
      - kubectl -n {{ object.field('metadata.namespace', 'default') }} get pods,pvc -l v1.min.io/tenant={{ object.metadata.name }}
      - read the logs of the MinIO pods
    layer: storage
    impact: unavailable

  - code: STORAGE_UNAVAILABLE
    description: the operator can apply the spec of a Tenant
    kinds: [Tenant.minio.min.io]
    variables:
      state: object.field('status.currentState', '')
      errors: >-
        ['Another MinIO Tenant already exists in the namespace', 'Different versions across MinIO Pools',
         'Pool Decommissioning Not Allowed', 'Statefulset not controlled by operator', 'Tenant credentials are not set properly']
    require: "!(state in errors)"
    message: "the operator cannot apply the spec: {{ state }}"
    why: the tenant is not created, or is not updated
    remedy: correct the spec, or read the log of the MinIO Operator
    layer: storage

  - code: STORAGE_DEGRADED
    description: all pods and drives of a Tenant are online
    kinds: [Tenant.minio.min.io]
    require: object.field('status.healthStatus', '') != 'yellow'
    grace: default
    message: "status.healthStatus is yellow: {{ object.field('status.healthMessage', '') }}"
    why: some drives are offline or healing, so another failure may stop writes
    remedy: *remedy
    severity: warn
    layer: storage
tests:
  - name: red, yellow and misconfigured tenants are reported
    objects:
      - apiVersion: minio.min.io/v2
        kind: Tenant
        metadata: {name: store, namespace: media}
        status: {currentState: Initialized, healthStatus: red, healthMessage: Service Unavailable}
      - apiVersion: minio.min.io/v2
        kind: Tenant
        metadata: {name: store, namespace: logs}
        status: {currentState: Initialized, healthStatus: yellow, healthMessage: Reduced Availability}
      - apiVersion: minio.min.io/v2
        kind: Tenant
        metadata: {name: store, namespace: mail}
        status: {currentState: Tenant credentials are not set properly}
    expect:
      - {code: STORAGE_UNAVAILABLE, object: Tenant media/store, message: Service Unavailable}
      - {code: STORAGE_DEGRADED, object: Tenant logs/store, message: Reduced Availability}
      - {code: STORAGE_UNAVAILABLE, object: Tenant mail/store, message: credentials}
  - name: green and new tenants pass
    objects:
      - {apiVersion: minio.min.io/v2, kind: Tenant, metadata: {name: store, namespace: media}, status: {currentState: Initialized, healthStatus: green}}
      - {apiVersion: minio.min.io/v2, kind: Tenant, metadata: {name: store, namespace: logs}, status: {currentState: Provisioning MinIO Statefulset}}
    expect: []
