objects:
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: shop, namespace: default}
  spec:
    rules:
    - host: shop.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
fixtures:
- name: healthy
  answers: [200]
- name: broken, a route is gone after the change
  answers: [200, 404]
  finds: SERVER_ANSWER
- name: broken, the backend was already down
  answers: [502]
  finds: Service default/web
- name: lookalike, a route has never had a page at its root
  answers: [404]
