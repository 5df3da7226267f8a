apiVersion: apps/v1
kind: Deployment
metadata: {namespace: databases-system, name: databases}
spec:
  replicas: 2
  selector: {matchLabels: {app: databases}}
  template:
    metadata: {labels: {app: databases}}
    spec:
      serviceAccountName: databases
      containers:
      - name: manager
        image: registry.example/databases:1
        args: [--leader-elect]
        ports: [{name: webhooks, containerPort: 9443}, {name: metrics, containerPort: 8080}]
        volumeMounts: [{name: certificate, mountPath: /tmp/k8s-webhook-server/serving-certs, readOnly: true}]
      volumes: [{name: certificate, secret: {secretName: webhooks-certificate}}]
