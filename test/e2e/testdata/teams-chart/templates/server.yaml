apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  server.ts: |
{{ .Files.Get "files/server.ts" | indent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app.kubernetes.io/instance: {{ .Release.Name }}}
      annotations:
        # Restarts the pod when the program changes.
        checksum: {{ .Files.Get "files/server.ts" | sha256sum }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      containers:
        - name: server
          image: {{ .Values.image }}
          imagePullPolicy: IfNotPresent
          args: [/program/server.ts]
          ports: [{name: webhooks, containerPort: 8443}]
          readinessProbe:
            httpGet: {path: /healthz, port: webhooks, scheme: HTTPS}
            periodSeconds: 1
          volumeMounts:
            - {name: program, mountPath: /program}
            - {name: certificate, mountPath: /certificate}
      volumes:
        - name: program
          configMap: {name: {{ .Release.Name }}}
        - name: certificate
          secret: {secretName: {{ .Release.Name }}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: {app.kubernetes.io/instance: {{ .Release.Name }}}
  ports: [{port: 443, targetPort: webhooks}]
