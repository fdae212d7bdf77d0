# After a restore by one edit of etcd.yaml, the nodes follow without a restart
kubectl expose deployment web --name=early --port=80
on $PLANE "$ETCDCTL snapshot save /root/running.db"
kubectl delete service early
kubectl create deployment late --image=box:1 -- /busybox sh -c 'trap exit TERM; /busybox sleep 9999 & wait'
kubectl rollout status deployment/late
on $PLANE "etcdutl snapshot restore /root/running.db --data-dir /var/lib/other
  sed -i 's|dir=/var/lib/etcd|dir=/var/lib/other|' $MANIFESTS/etcd.yaml"
eventually prints 'is in no hostPath volume' on $PLANE journalctl
on $PLANE "sed -i 's|dir=/var/lib/other|dir=/var/lib/etcd|; s|path: /var/lib/etcd$|path: /var/lib/other|' $MANIFESTS/etcd.yaml"
eventually prints NotFound kubectl get deployment late
eventually fails prints late- on $WORKER 'crictl pods --state ready'
eventually in_web timeout 2 /busybox wget -qO- http://early/hostname
# A reboot does not restore the snapshot again, and finds the directory at its new place.
kubectl create configmap since
on $PLANE "mv $MANIFESTS/etcd.yaml /root"
eventually fails kubectl get --raw /readyz
on $PLANE "rm -r /var/lib/etcd; mv /var/lib/other /var/lib/etcd
  sed 's|/var/lib/other|/var/lib/etcd|' /root/etcd.yaml >$MANIFESTS/etcd.yaml"
nodes stop $PLANE
nodes start $PLANE
eventually kubectl get --raw /readyz
report "$(kubectl get configmap since -o name)"
#> configmap/since
