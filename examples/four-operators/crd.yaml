apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: clusters.data.example}
spec:
  group: data.example
  names: {kind: Cluster, listKind: ClusterList, plural: clusters, singular: cluster}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            properties:
              replicas: {type: integer, minimum: 1, maximum: 9, default: 1, description: How many members the claims operator keeps.}
              sizeGi: {type: integer, minimum: 1, maximum: 1024, default: 1, description: The size of a claim. Claims never shrink.}
              proxy: {type: boolean, default: false, description: Whether the proxy operator keeps a proxy.}
          status:
            type: object
            properties:
              observedGeneration: {type: integer, description: The last generation whose spec was reached.}
