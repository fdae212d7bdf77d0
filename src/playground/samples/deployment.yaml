# Edit this, or paste any manifests. Containers are simulated, so every valid image name works.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
spec:
  replicas: 3
  selector:
    matchLabels: { app: hello }
  template:
    metadata:
      labels: { app: hello }
      annotations:
        # Also try crash-loop, out-of-memory, pull-error or unready.
        kubun.dev/simulate: start-after=2s
        kubun.dev/logs: Hello from your browser
    spec:
      containers:
        - name: hello
          image: example.com/hello:1.0
          resources:
            requests: { cpu: "1", memory: 1Gi }
