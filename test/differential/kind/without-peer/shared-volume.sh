# sharedFileSystemPath gives pods on two nodes one ReadWriteMany volume
kubectl -n local-path-storage patch configmap local-path-config -p '{"data": {"config.json": "{\"sharedFileSystemPath\": \"/shared\"}"}}'
kubectl -n local-path-storage rollout restart deployment
kubectl -n local-path-storage rollout status deployment
kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: both }
spec: { accessModes: [ReadWriteMany], resources: { requests: { storage: 1Mi } } }
END
for node in $WORKER $PLANE; do
  kubectl create -f - <<END
apiVersion: v1
kind: Pod
metadata: { name: $node }
spec:
  restartPolicy: Never
  nodeSelector: { kubernetes.io/hostname: $node }
  tolerations: [{ operator: Exists }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: both } }]
  containers: [{ name: touch, image: "box:1", command: [/busybox, touch, /data/$node], volumeMounts: [{ name: data, mountPath: /data }] }]
END
  eventually prints Succeeded get pod/$node '{.status.phase}'
done
report $(ls shared/pvc-*_default_both)
#> kind-control-plane kind-worker
kubectl delete pod/$WORKER pod/$PLANE pvc/both
eventually fails prints pvc- ls shared
