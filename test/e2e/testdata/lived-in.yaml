# The applications of test/e2e/releases/support/lived-in.ts.
apiVersion: v1
kind: Namespace
metadata: { name: hooks }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: hook, namespace: hooks }
spec:
  selector: { matchLabels: { app: hook } }
  template:
    metadata: { labels: { app: hook } }
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{ name: tls, secret: { secretName: tls } }]
      containers:
        - name: hook
          image: kubun.dev/bun
          resources: { limits: { memory: 256Mi } }
          volumeMounts: [{ name: tls, mountPath: /tls }]
          command:
            - bun
            - -e
            - |
              Bun.serve({
                port: 8443,
                tls: { cert: Bun.file("/tls/cert"), key: Bun.file("/tls/key") },
                async fetch(call) {
                  const { request, ...review } = await call.json();
                  const allowed = request.object.metadata.name !== "unwelcome";
                  const status = { message: "the hook says no" };
                  return Response.json({ ...review, response: { uid: request.uid, allowed, status } });
                },
              });
---
apiVersion: v1
kind: Service
metadata: { name: hook, namespace: hooks }
spec: { selector: { app: hook }, ports: [{ port: 443, targetPort: 8443 }] }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: db }
spec:
  podSelector: { matchLabels: { app: db } }
  ingress: [{ from: [{ podSelector: { matchLabels: { app: web } } }] }]
---
apiVersion: v1
kind: ResourceQuota
metadata: { name: no-secrets }
spec: { hard: { secrets: "0" } }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: pods }
spec:
  matchConstraints:
    resourceRules: [{ apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods] }]
  validations:
    - expression: object.spec.containers.all(c, has(c.resources.limits))
      message: limits are missing
    - expression: "!has(object.spec.hostNetwork) || !object.spec.hostNetwork"
      message: hostNetwork is forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: pods }
spec: { policyName: pods, validationActions: [Deny] }
