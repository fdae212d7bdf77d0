apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: site }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 1Gi } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: site }
spec:
  selector: { matchLabels: { app: site } }
  template:
    metadata: { labels: { app: site } }
    spec:
      securityContext: { fsGroup: 65534 }
      containers:
        - name: site
          image: site:dev
          ports: [{ name: http, containerPort: 8080 }]
          readinessProbe: { httpGet: { port: http }, periodSeconds: 1 }
          volumeMounts: [{ name: data, mountPath: /site/data }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: site } }]
---
apiVersion: v1
kind: Service
metadata: { name: site }
spec:
  selector: { app: site }
  ports: [{ port: 80, targetPort: http }]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: site }
spec:
  rules:
    - host: site.localhost
      http:
        paths: [{ path: /, pathType: Prefix, backend: { service: { name: site, port: { number: 80 } } } }]
