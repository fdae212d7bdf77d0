# The API server calls the kubelets for logs and exec.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kubelet-api
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:kubelet-api-admin
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: kube-apiserver
---
# For pods that run a TypeScript file without an image, as in examples/hello.
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: bun
handler: bun
