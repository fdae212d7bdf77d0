# Find out why a kubelet fails, also after a reboot, and repair its file
config=/var/lib/kubelet/config.yaml
on $WORKER "echo 'containerLogMaxFiles: several' >>$config; systemctl restart kubelet || true"
eventually prints containerLogMaxFiles on $WORKER 'journalctl -xeu kubelet --no-pager'
nodes stop $WORKER
nodes start $WORKER
eventually prints 'Active: (failed|activating .auto-restart)' on $WORKER 'systemctl status kubelet'
# The kubelet is retried, so the repair needs no restart.
on $WORKER "sed -i s/several/7/ $config"
eventually prints '"containerLogMaxFiles": ?7' kubectl get --raw /api/v1/nodes/$WORKER/proxy/configz
eventually on $WORKER 'systemctl status kubelet'
report "$(on $WORKER 'systemctl is-active kubelet')"
#> active
