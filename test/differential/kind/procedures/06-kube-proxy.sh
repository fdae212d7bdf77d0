# Reconfigure kube-proxy
kubectl -n kube-system get configmap kube-proxy -o yaml |
  sed 's/metricsBindAddress: .*/metricsBindAddress: 0.0.0.0:10349/' | kubectl replace -f -
kubectl -n kube-system rollout restart daemonset/kube-proxy
kubectl -n kube-system rollout status daemonset/kube-proxy
eventually prints kubeproxy_sync_proxy_rules on $PLANE "curl -sS http://$WORKER:10349/metrics"
report "$(on $PLANE "curl -sS -o /dev/null -w '%{http_code}' http://$WORKER:10349/healthz")"
#> 200
