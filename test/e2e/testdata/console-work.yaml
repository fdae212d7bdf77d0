# Pods for daily work in the console. Each is what one task needs.
apiVersion: apps/v1
kind: Deployment
metadata: {name: storefront}
spec:
  selector: {matchLabels: {app: storefront}}
  template:
    metadata: {labels: {app: storefront}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: web
          image: kubun.dev/box:local
          ports: [{name: http, containerPort: 8080}]
          volumeMounts: [{name: state, mountPath: /state}]
          # It fails once, and then writes a long log and serves a page.
          command: [sh, -c]
          args:
            - |
              [ -e /state/failed ] || { echo >/state/failed; echo FATAL on the first start; exit 1; }
              echo the very first line; busybox seq 3000
              echo hello from the storefront >/state/index.html
              exec busybox httpd -f -p 8080 -h /state
      volumes: [{name: state, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: store}
spec: {selector: {app: storefront}, ports: [{port: 80, targetPort: http}]}
---
apiVersion: v1
kind: Service
metadata: {name: cart}
spec: {selector: {app: cart}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: site}
spec:
  rules:
    - host: site.localhost
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: store, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: checkout}
spec:
  rules:
    - host: checkout.example.com
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: cart, port: {number: 80}}}}]}
---
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Pod, metadata: {name: old-1}, spec: &waiting {schedulingGates: [{name: never}], containers: [{name: c, image: x}]}}
  - {apiVersion: v1, kind: Pod, metadata: {name: old-2}, spec: *waiting}
  - {apiVersion: v1, kind: Pod, metadata: {name: old-3}, spec: *waiting}
  - {apiVersion: v1, kind: Pod, metadata: {name: old-4}, spec: *waiting}
