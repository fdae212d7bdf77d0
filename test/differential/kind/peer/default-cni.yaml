# Lets pod-network.service watch the nodes, with the kubelet's credentials.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: kindnet }
rules: [{ apiGroups: [""], resources: [nodes], verbs: [list, watch] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: kindnet }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kindnet }
subjects: [{ kind: Group, name: "system:nodes" }]
