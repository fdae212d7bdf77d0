# `up` names the manifests that were moved away, and writes no defaults in their place
stop_control_plane
kubun down --name kind
fails kubun up --detach --name kind >up.log 2>&1
prints 'etcd.yaml was removed' cat up.log
fails prints yaml on $PLANE "ls $MANIFESTS"
start_control_plane
eventually kubun status --name kind
