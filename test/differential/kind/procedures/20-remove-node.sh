# Remove a node with `kubeadm reset`
kubectl taint node $PLANE node-role.kubernetes.io/control-plane-
kubectl drain $WORKER --ignore-daemonsets --delete-emptydir-data --force
on $WORKER 'kubeadm reset --force'
#! kubeadm reset --force: kubun .* stands in for kubeadm, and has only
kubectl delete node $WORKER
report "$(kubectl get nodes -o name)"
#> node/kind-control-plane
