apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: websites.example.com
spec:
  group: example.com
  scope: Namespaced
  names: {plural: websites, singular: website, kind: Website, shortNames: [site]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.readyReplicas}
      additionalPrinterColumns:
        - {name: Ready, type: integer, jsonPath: .status.readyReplicas}
        - {name: Address, type: string, jsonPath: .status.address}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [pages]
              properties:
                replicas: {type: integer, format: int32, minimum: 0, default: 1}
                pages:
                  description: The text of each page by its path.
                  type: object
                  minProperties: 1
                  maxProperties: 100
                  additionalProperties: {type: string, maxLength: 100000}
                  x-kubernetes-validations:
                    - rule: self.all(path, path.startsWith('/'))
                      message: a page's path begins with /
            status:
              type: object
              properties:
                readyReplicas: {type: integer, format: int32}
                address: {type: string}
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
