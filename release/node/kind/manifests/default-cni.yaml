# kind creates this object unless disableDefaultCNI is set. Each node starts its pod network when it sees it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kindnet
  namespace: kube-system
