# Inspect and stop a container with `crictl`
restarts=$(get 'pods -l app=web' '{..restartCount}')
id=$(on $WORKER 'crictl ps -q --name box')
report "$(on $WORKER "crictl exec $id /busybox env" | grep IMAGE=)"
#> IMAGE=box:1
on $WORKER "crictl stop $id"
eventually prints "^$((restarts + 1))$" get 'pods -l app=web' '{..restartCount}'
