# Stop a worker until it is NotReady, and start it
on $WORKER 'echo kept >/root/note'
address=$(get node/$WORKER '{..addresses[0].address}')
nodes stop $WORKER
fails on $WORKER true
fails on $PLANE "curl -sSkm2 https://$address:10250"
kubectl wait --for=condition=Ready=Unknown --timeout=5m node/$WORKER
eventually prints unreachable get node/$WORKER '{..taints}'
nodes start $WORKER
eventually prints True readiness $WORKER
report "$(on $WORKER 'cat /root/note')"
#> kept
