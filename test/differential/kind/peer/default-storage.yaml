# The peer has no provisioner.
apiVersion: v1
kind: Namespace
metadata: { name: local-path-storage }
