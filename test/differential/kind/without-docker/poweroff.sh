# A node that powers itself off stays off, and `status` says how to start it
address=$(get node/$WORKER '{..addresses[0].address}')
on $WORKER 'systemctl poweroff' || true
eventually prints "hosts start $WORKER" kubun status --name kind
prints 'is stopped' on $WORKER true
eventually fails on $PLANE "busybox ping -c1 -W1 $address"
nodes start $WORKER
