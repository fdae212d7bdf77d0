# Compact and defragment etcd
revision=$(on $PLANE "$ETCDCTL endpoint status -w json" | grep -o '"revision":[0-9]*' | cut -d: -f2)
on $PLANE "$ETCDCTL compact $revision; $ETCDCTL defrag; $ETCDCTL alarm disarm"
report "$(on $PLANE "$ETCDCTL get --rev=$((revision - 1)) /registry" 2>&1 | grep ^Error)"
#> Error: etcdserver: mvcc: required revision has been compacted
