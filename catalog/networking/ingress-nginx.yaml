apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: ingress-nginx
  labels:
    marketplace.testkube.io/category: networking
    marketplace.testkube.io/component: ingress-nginx
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: networking
    seaworthy.dev/stage: dependency
  annotations:
    marketplace.testkube.io/display-name: ingress-nginx
    marketplace.testkube.io/description: ingress-nginx admits a new Ingress and forwards a request to its backend
spec:
  config:
    address: {type: string, default: "ingress-nginx-controller.ingress-nginx.svc:80", description: "The controller's HTTP address, as HOST:PORT"}
    class: {type: string, default: "nginx", description: "The IngressClass"}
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
        - name: the IngressClass exists
          waitFor: {kind: IngressClass, name: '{{ config.class }}', timeout: 1ms}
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
        - name: create the Ingress
          create:
            apiVersion: networking.k8s.io/v1
            kind: Ingress
            metadata:
              name: '{{ config.name || "seaworthy-" + execution.id }}'
              namespace: '{{ config.namespace }}'
              annotations: {nginx.ingress.kubernetes.io/ssl-redirect: "false"}
            spec:
              ingressClassName: '{{ config.class }}'
              rules:
              - host: '{{ config.host }}'
                http:
                  paths:
                  - path: '/{{ config.name || "seaworthy-" + execution.id }}'
                    pathType: Exact
                    backend: {service: {name: '{{ config.name || "seaworthy-" + execution.id }}', port: {number: 8080}}}
    - path: /data/clear.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - delete: {apiVersion: networking.k8s.io/v1, kind: Ingress, namespace: '{{ config.namespace }}', name: '{{ config.name || "seaworthy-" + execution.id }}'}
        - delete: {kind: Service, namespace: '{{ config.namespace }}', name: '{{ config.name || "seaworthy-" + execution.id }}'}
        - delete: {kind: Pod, namespace: '{{ config.namespace }}', name: '{{ config.name || "seaworthy-" + execution.id }}'}
  pod: {serviceAccountName: seaworthy-ingress-nginx}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: creates a backend and a route
    run: {command: [seaworthy, steps, /data/route.yaml, --created=/data/created.json]}
  - name: the controller forwards a request to the backend
    run:
      command:
      - seaworthy
      - probe
      - 'http://{{ config.host }}/{{ config.name || "seaworthy-" + execution.id }}'
      - '--connect-to={{ config.address }}'
      - '--proxy=none'
      - '--expect-status=200'
      - '--expect={{ config.name || "seaworthy-" + execution.id }}'
      - '--wait={{ config.limit }}'
  - name: deletes the test objects
    condition: always
    run: {command: [seaworthy, steps, /data/clear.yaml, --created=/data/created.json]}
