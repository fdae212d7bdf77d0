# The machine reaches the LoadBalancer IPs of two clusters
address() { get service/balanced '{..ingress[0].ip}'; }
answers() { test "$(curl -sSm2 "http://$(address)/hostname")" = "$(get 'pods -l app=web' '{..metadata.name}')"; }
fails prints kl- ip link
kubectl expose deployment web --name=balanced --port=80 --type=LoadBalancer
eventually answers
taken=$(address)
(
  export KUBECONFIG=$HOME/second
  kind create cluster --name second
  make_image box:1
  kind load image-archive image.tar --name second
  deploy_web
  kubectl expose deployment web --name=same --port=80 --type=LoadBalancer --load-balancer-ip="$taken"
  eventually prints "no route to $taken" kubectl events --for service/same
  kubectl expose deployment web --name=balanced --port=80 --type=LoadBalancer
  eventually answers
)
answers
kind delete cluster --name second
# Only the worker has an endpoint.
kubectl patch service balanced -p '{"spec": {"externalTrafficPolicy": "Local"}}'
eventually prints "via $(get node/$WORKER '{..addresses[0].address}') " ip route get "$taken"
eventually answers
kubectl delete service balanced
eventually fails prints kl- ip link
