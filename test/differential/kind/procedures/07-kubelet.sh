# Reconfigure a kubelet
on $WORKER 'printf "maxPods: 42\nsystemReserved: { cpu: 250m }\n" >>/var/lib/kubelet/config.yaml
  systemctl daemon-reload
  systemctl restart kubelet'
eventually prints '^42 [0-9]*750m$' get node/$WORKER '{..allocatable.pods} {..allocatable.cpu}'
report "$(on $WORKER 'systemctl is-active kubelet') $(get 'pods -l app=web' '{..restartCount}')"
#> active 0
