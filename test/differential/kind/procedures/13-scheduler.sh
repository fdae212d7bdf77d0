# Give the scheduler a second profile
put $PLANE /etc/kubernetes/profiles/config.yaml <<END
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: { kubeconfig: /etc/kubernetes/scheduler.conf }
profiles:
- schedulerName: default-scheduler
- schedulerName: tolerant
  plugins: { multiPoint: { disabled: [{ name: TaintToleration }] } }
END
edit kube-scheduler "$(directory /etc/kubernetes/profiles)" "$(flag --config=/etc/kubernetes/profiles/config.yaml)"
kubectl run placed --image=box:1 --restart=Never --command \
  --overrides='{"spec": {"schedulerName": "tolerant", "nodeSelector": {"node-role.kubernetes.io/control-plane": ""}}}' -- /busybox true
eventually prints Succeeded get pod/placed '{.status.phase}'
report "$(get pod/placed '{.spec.nodeName}')"
#> kind-control-plane
kubectl delete pod placed
