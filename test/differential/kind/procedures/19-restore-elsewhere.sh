# Restore one into another `hostPath`, and go back to the old data
in_etcd() { kubectl -n kube-system exec etcd-$PLANE -- "$@"; }
switch() {
  stop_control_plane
  on $PLANE "sed -i 's|path: $1$|path: $2|' /root/away/etcd.yaml"
  start_control_plane
  for node in $PLANE $WORKER; do on $node 'systemctl restart kubelet'; done
  report "$(get configmap/elsewhere '{.data.time}')"
}
kubectl create configmap elsewhere --from-literal=time=before
eventually in_etcd $ETCDCTL snapshot save /var/lib/etcd/snapshot.db
kubectl patch configmap elsewhere -p '{"data": {"time": "after"}}'
in_etcd etcdutl --data-dir /var/lib/etcd/restored snapshot restore /var/lib/etcd/snapshot.db
on $PLANE 'mv /var/lib/etcd/restored /var/lib/etcd-restored'
switch /var/lib/etcd /var/lib/etcd-restored
#> before
check_cluster
switch /var/lib/etcd-restored /var/lib/etcd
#> after
