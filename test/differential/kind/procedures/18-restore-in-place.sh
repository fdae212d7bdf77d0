# Restore an etcd snapshot into `/var/lib/etcd`
kubectl create configmap in-place --from-literal=time=before
on $PLANE "$ETCDCTL snapshot save /root/snapshot.db"
kubectl delete configmap in-place
kubectl create configmap too-late
stop_control_plane
on $PLANE 'mv /var/lib/etcd /var/lib/etcd.old; etcdctl snapshot restore /root/snapshot.db --data-dir=/var/lib/etcd'
start_control_plane
for node in $PLANE $WORKER; do on $node 'systemctl restart kubelet'; done
report "$(kubectl get configmap in-place too-late --ignore-not-found -o name)"
#> configmap/in-place
