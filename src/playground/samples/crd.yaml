# The CEL rule rejects the Pool at the end. Select Apply to see the error, then correct the Pool.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: pools.example.com
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Pool, plural: pools }
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [min, max]
              properties:
                min: { type: integer }
                max: { type: integer }
              x-kubernetes-validations:
                - rule: self.min <= self.max
                  message: min must not exceed max
---
apiVersion: example.com/v1
kind: Pool
metadata:
  name: workers
spec: { min: 5, max: 3 }
