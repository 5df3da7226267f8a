apiVersion: v1
kind: Service
metadata: {namespace: databases-system, name: webhooks}
spec:
  selector: {app: databases}
  ports: [{port: 443, targetPort: 9443}]
