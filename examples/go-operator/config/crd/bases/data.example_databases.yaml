apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: databases.data.example
spec:
  group: data.example
  names: {kind: Database, listKind: DatabaseList, plural: databases, singular: database, shortNames: [db]}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    additionalPrinterColumns:
    - {name: Phase, type: string, jsonPath: .status.phase}
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [replicas, image]
            properties:
              replicas: {type: integer, format: int32, minimum: 1, description: How many servers there are.}
              image: {type: string, description: What they run.}
          status:
            type: object
            properties:
              phase: {type: string, description: Initialising or Ready.}
              readyReplicas: {type: integer, format: int32, description: How many servers answer.}
