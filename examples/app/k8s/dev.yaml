# Runs the sources in a directory of this machine. Its path must be absolute, and its owner's IDs
# replace the two that are 1000.
apiVersion: apps/v1
kind: Deployment
metadata: { name: app }
spec:
  selector: { matchLabels: { app: app } }
  template:
    metadata: { labels: { app: app } }
    spec:
      # The files that the pod writes, such as Vite's cache or a database, then belong to you.
      securityContext: { runAsUser: 1000, runAsGroup: 1000 }
      containers:
        - name: app
          image: kubun.dev/bun
          imagePullPolicy: IfNotPresent
          args: [bun, run, dev]
          workingDir: /app
          env: [{ name: HOME, value: /tmp }]
          ports: [{ name: http, containerPort: 3000 }]
          readinessProbe: { tcpSocket: { port: http }, periodSeconds: 1 }
          volumeMounts: [{ name: project, mountPath: /app }]
      volumes: [{ name: project, hostPath: { path: "PROJECT", type: Directory } }]
