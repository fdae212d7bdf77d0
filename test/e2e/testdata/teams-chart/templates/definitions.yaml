{{- /* The certificate of the webhooks lives as long as the release: an upgrade keeps it. */ -}}
{{- $name := .Release.Name }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $ca := "" }}{{ $cert := "" }}{{ $key := "" }}
{{- if $secret }}
{{- $ca = index $secret.data "ca.crt" }}{{ $cert = index $secret.data "tls.crt" }}{{ $key = index $secret.data "tls.key" }}
{{- else }}
{{- $authority := genCA $name 3650 }}
{{- $pair := genSignedCert $host nil (list $host) 3650 $authority }}
{{- $ca = b64enc $authority.Cert }}{{ $cert = b64enc $pair.Cert }}{{ $key = b64enc $pair.Key }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
type: kubernetes.io/tls
data:
  ca.crt: {{ $ca }}
  tls.crt: {{ $cert }}
  tls.key: {{ $key }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: teams.example.com
spec:
  group: example.com
  scope: Cluster
  names: {plural: teams, singular: team, kind: Team}
  conversion:
    strategy: Webhook
    webhook:
      conversionReviewVersions: [v1]
      clientConfig:
        caBundle: {{ $ca }}
        service: {name: {{ $name }}, namespace: {{ .Release.Namespace }}, path: /convert}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Members, type: string, jsonPath: .spec.members}
        - {name: Namespace, type: string, jsonPath: .status.namespace}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [members]
              properties:
                members: {type: array, minItems: 1, x-kubernetes-list-type: set, items: {type: string, minLength: 1}}
                pods: {type: integer, minimum: 1, default: 10}
            status:
              type: object
              properties:
                observedGeneration: {type: integer, format: int64}
                namespace: {type: string}
    - name: v1alpha1
      served: true
      storage: false
      deprecated: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [owner]
              properties:
                owner: {type: string, minLength: 1}
                pods: {type: integer, minimum: 1, default: 10}
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ $name }}
webhooks:
  - name: label.teams.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    # A pod without its label is better than no pod while the webhook is down.
    failurePolicy: Ignore
    namespaceSelector:
      matchExpressions: [{key: team, operator: Exists}]
    rules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
    clientConfig:
      caBundle: {{ $ca }}
      service: {name: {{ $name }}, namespace: {{ .Release.Namespace }}, path: /label}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ $name }}
webhooks:
  - name: check.teams.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    rules:
      - {apiGroups: [example.com], apiVersions: [v1], operations: [DELETE], resources: [teams]}
    clientConfig:
      caBundle: {{ $ca }}
      service: {name: {{ $name }}, namespace: {{ .Release.Namespace }}, path: /check}
