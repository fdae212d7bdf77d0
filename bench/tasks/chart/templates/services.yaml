{{- range $i := until (int .Values.services) }}
{{- $name := printf "%s-%d" $.Release.Name $i }}
{{- $labels := dict "app.kubernetes.io/name" $name "app.kubernetes.io/instance" $.Release.Name | toJson }}
{{- $metadata := printf "{ name: %s, labels: %s }" $name $labels }}
{{- $stateful := eq (mod $i 5) 0 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - { apiGroups: [""], resources: [configmaps, endpoints], verbs: [get, list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }} }]
---
apiVersion: v1
kind: ConfigMap
metadata: {{ $metadata }}
data:
  settings.ini: |
    {{- range until 50 }}
    setting_{{ . }} = a value of {{ $name }}
    {{- end }}
---
apiVersion: v1
kind: Secret
metadata: {{ $metadata }}
stringData: { PASSWORD: {{ sha256sum $name | quote }} }
---
apiVersion: v1
kind: Service
metadata: {{ $metadata }}
spec:
  selector: {{ $labels }}
  ports: [{ name: http, port: 80, targetPort: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ $metadata }}
spec:
  podSelector: { matchLabels: {{ $labels }} }
  ingress: [{ from: [{ podSelector: {} }], ports: [{ port: http }] }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ $metadata }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: {{ $labels }} }
---
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" $stateful }}
metadata: {{ $metadata }}
spec:
  {{- if $stateful }}
  serviceName: {{ $name }}
  {{- end }}
  replicas: 3
  selector: { matchLabels: {{ $labels }} }
  template:
    metadata: { labels: {{ $labels }} }
    spec:
      serviceAccountName: {{ $name }}
      securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: {{ $labels }} } }
      containers:
        - name: server
          image: example.com/{{ $name }}:1.0
          ports: [{ name: http, containerPort: 8080 }]
          envFrom: [{ secretRef: { name: {{ $name }} } }]
          env:
            {{- range until 10 }}
            - { name: OPTION_{{ . }}, value: "{{ . }}" }
            {{- end }}
          readinessProbe: { httpGet: { path: /ready, port: http } }
          livenessProbe: { httpGet: { path: /live, port: http } }
          resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 256Mi } }
          volumeMounts: [{ name: settings, mountPath: /etc/settings }]
      volumes: [{ name: settings, configMap: { name: {{ $name }} } }]
{{- end }}
