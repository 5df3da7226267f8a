apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: gateway-api
  labels:
    marketplace.testkube.io/category: networking
    marketplace.testkube.io/component: gateway
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: networking
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: Gateway API
    marketplace.testkube.io/description: A Gateway accepts a new HTTPRoute and forwards a request to its backend
spec:
  config:
    gateway: {type: string, description: "The name of the Gateway"}
    gatewayNamespace: {type: string, default: "", description: "The namespace of the Gateway; empty for the parameter namespace"}
    address: {type: string, description: "The address of the Gateway's listener, as HOST:PORT"}
    scheme: {type: string, default: "http", description: "http or https; the certificate is not verified"}
    namespace: {type: string, default: "default", description: "The namespace for the temporary test objects"}
    host: {type: string, default: "seaworthy.test", description: "The host name of the test route; it needs no DNS record"}
    image: {type: string, default: "seaworthy:0.2.0", description: "The Seaworthy image for the test pod; the nodes must be able to pull it"}
    limit: {type: string, default: "2m", description: "The timeout of each step"}
    name: {type: string, default: "", description: "The name for the objects that the run creates, which must not exist yet; empty for a name with the execution ID"}
  content:
    files:
    - path: /data/route.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - name: the Gateway is Programmed
          waitFor:
            apiVersion: gateway.networking.k8s.io/v1
            kind: Gateway
            namespace: '{{ config.gatewayNamespace || config.namespace }}'
            name: '{{ config.gateway }}'
            condition: Programmed
            timeout: '{{ config.limit }}'
            show: ['.status.conditions[*].message']
        - name: create a backend that responds with its name
          create:
          - apiVersion: v1
            kind: Pod
            metadata:
              name: '{{ config.name || "seaworthy-" + execution.id }}'
              namespace: '{{ config.namespace }}'
              labels: {seaworthy.dev/backend: '{{ config.name || "seaworthy-" + execution.id }}'}
            spec:
              automountServiceAccountToken: false
              terminationGracePeriodSeconds: 1
              nodeSelector: {kubernetes.io/os: linux}
              # The UID comes from the image, or on OpenShift from the namespace.
              securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
              containers:
              - name: backend
                image: '{{ config.image }}'
                command: [seaworthy, canary, serve, '{{ config.name || "seaworthy-" + execution.id }}']
                readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2}
                resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: 500m, memory: 128Mi}}
                securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          - apiVersion: v1
            kind: Service
            metadata: {name: '{{ config.name || "seaworthy-" + execution.id }}', namespace: '{{ config.namespace }}'}
            spec:
              selector: {seaworthy.dev/backend: '{{ config.name || "seaworthy-" + execution.id }}'}
              ports: [{port: 8080}]
        - name: the backend is Ready
          waitFor:
            kind: Pod
            namespace: '{{ config.namespace }}'
            name: '{{ config.name || "seaworthy-" + execution.id }}'
            condition: Ready
            timeout: '{{ config.limit }}'
            show: ['.status.conditions[*].message', '.status.containerStatuses[*].state.waiting.reason']
        - name: create the HTTPRoute
          create:
            apiVersion: gateway.networking.k8s.io/v1
            kind: HTTPRoute
            metadata: {name: '{{ config.name || "seaworthy-" + execution.id }}', namespace: '{{ config.namespace }}'}
            spec:
              parentRefs: [{name: '{{ config.gateway }}', namespace: '{{ config.gatewayNamespace || config.namespace }}'}]
              hostnames: ['{{ config.host }}']
              rules:
              - matches: [{path: {type: Exact, value: '/{{ config.name || "seaworthy-" + execution.id }}'}}]
                backendRefs: [{name: '{{ config.name || "seaworthy-" + execution.id }}', port: 8080}]
        - name: the Gateway accepts the HTTPRoute
          waitFor:
            apiVersion: gateway.networking.k8s.io/v1
            kind: HTTPRoute
            namespace: '{{ config.namespace }}'
            name: '{{ config.name || "seaworthy-" + execution.id }}'
            jsonPath: '.status.parents[*].conditions[?(@.type=="Accepted")].status'
            equals: "True"
            timeout: '{{ config.limit }}'
            show: ['.status.parents[*].conditions[?(@.status=="False")].reason', '.status.parents[*].conditions[?(@.status=="False")].message']
    - path: /data/clear.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - delete: {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, namespace: '{{ config.namespace }}', name: '{{ config.name || "seaworthy-" + execution.id }}'}
        - delete: {kind: Service, namespace: '{{ config.namespace }}', name: '{{ config.name || "seaworthy-" + execution.id }}'}
        - delete: {kind: Pod, namespace: '{{ config.namespace }}', name: '{{ config.name || "seaworthy-" + execution.id }}'}
  pod: {serviceAccountName: seaworthy-gateway-api}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: creates a backend and a route
    run: {command: [seaworthy, steps, /data/route.yaml, --created=/data/created.json]}
  - name: the Gateway forwards a request to the backend
    run:
      command:
      - seaworthy
      - probe
      - '{{ config.scheme }}://{{ config.host }}/{{ config.name || "seaworthy-" + execution.id }}'
      - '--connect-to={{ config.address }}'
      - '--proxy=none'
      - '--expect-status=200'
      - '--expect={{ config.name || "seaworthy-" + execution.id }}'
      - '--wait={{ config.limit }}'
      - '--insecure'
  - name: deletes the test objects
    condition: always
    run: {command: [seaworthy, steps, /data/clear.yaml, --created=/data/created.json]}
