# Serve a mounted directory from a static pod, at a mapped port
echo hello >shared/page
put $WORKER $MANIFESTS/site.yaml <<END
apiVersion: v1
kind: Pod
metadata: { name: site, labels: { app: site } }
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{ name: site, hostPath: { path: /shared } }]
  containers:
  - { name: site, image: "box:1", command: [/busybox, httpd, -f, -h, /site], volumeMounts: [{ name: site, mountPath: /site }] }
END
kubectl create service nodeport site --tcp=80 --node-port=30080
eventually prints hello curl -sSm2 http://127.0.0.1:8080/page
report "$(get pod/site-$WORKER '{..ownerReferences[0].kind}')"
#> Node
on $WORKER "rm $MANIFESTS/site.yaml"
eventually prints NotFound kubectl get pod site-$WORKER
kubectl delete service site
