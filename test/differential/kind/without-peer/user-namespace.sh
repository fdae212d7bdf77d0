# A pod with `hostUsers: false` is not root on its node
kubectl run unprivileged --image=box:1 --restart=Never --overrides='{"spec": {"hostUsers": false}}' \
  --command -- /busybox awk '{ print $1, ($2 > 0), $3 }' /proc/self/uid_map
eventually prints 'Status: +Succeeded' kubectl describe pod unprivileged
report "$(kubectl logs unprivileged)"
#> 0 1 65536
kubectl delete pod unprivileged
