# The sample application. It fits on two nodes of 32 CPUs, but not after the tour has scaled web.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 6
  selector:
    matchLabels: { app: web }
  template:
    metadata:
      labels: { app: web }
      annotations:
        kubun.dev/simulate: start-after=2s
        kubun.dev/logs: Listening on port 8080
    spec:
      containers:
        - name: web
          image: example.com/web:1.0
          resources:
            requests: { cpu: "4", memory: 4Gi }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: checkout
spec:
  replicas: 3
  selector:
    matchLabels: { app: checkout }
  template:
    metadata:
      labels: { app: checkout }
      annotations:
        kubun.dev/simulate: start-after=2s
        kubun.dev/logs: Ready to take orders
    spec:
      containers:
        - name: checkout
          image: example.com/checkout:1.0
          resources:
            requests: { cpu: "6", memory: 6Gi }
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: log-agent
spec:
  selector:
    matchLabels: { app: log-agent }
  template:
    metadata:
      labels: { app: log-agent }
      annotations:
        kubun.dev/simulate: start-after=2s
        kubun.dev/logs: Collecting logs
    spec:
      containers:
        - name: log-agent
          image: example.com/log-agent:1.0
          resources:
            requests: { cpu: "1", memory: 1Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: { app: web }
  ports:
    - { port: 80, targetPort: 8080 }
