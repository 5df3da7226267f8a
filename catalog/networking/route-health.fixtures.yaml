objects:
- &web
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, namespace: default}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: "registry.example/web:1", ports: [{containerPort: 8080}], resources: {requests: {cpu: 50m, memory: 64Mi}}}]}
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: nginx}, spec: {controller: k8s.io/ingress-nginx}}
- apiVersion: v1
  kind: Service
  metadata: {name: web, namespace: default}
  spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
fixtures:
- name: healthy
  objects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: shop, namespace: default}
    spec:
      ingressClassName: nginx
      rules:
      - host: shop.example
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
- name: broken, a route leads to a Service that does not exist
  objects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: shop, namespace: default}
    spec:
      ingressClassName: nginx
      rules:
      - host: shop.example
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: wbe, port: {number: 80}}}}]}
  finds: ROUTE_SERVICE_MISSING
- name: lookalike, a route points outside the cluster
  objects:
  - {apiVersion: v1, kind: Service, metadata: {name: outside, namespace: default}, spec: {type: ExternalName, externalName: shop.example.com, ports: [{port: 80}]}}
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: shop, namespace: default}
    spec:
      ingressClassName: nginx
      rules:
      - host: shop.example
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: outside, port: {number: 80}}}}]}
- name: broken, the TLS Secret does not exist
  config: {readSecrets: true}
  objects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: shop, namespace: default}
    spec: {tls: [{secretName: gone}], defaultBackend: {service: {name: web, port: {number: 80}}}}
  finds: ROUTE_TLS_SECRET_MISSING
