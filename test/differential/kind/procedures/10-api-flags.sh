# Give the API server an admission plugin and other flags
on $PLANE "sed -i 's/--enable-admission-plugins=/&DenyServiceExternalIPs,/' $MANIFESTS/kube-apiserver.yaml
  sed -i 's/^\( *- \)kube-apiserver$/&\n\1--service-node-port-range=20000-32767/' $MANIFESTS/kube-apiserver.yaml"
eventually kubectl create service nodeport low --tcp=80 --node-port=20001
report "$(kubectl expose deployment web --name=outside --port=80 --external-ip=192.0.2.1 2>&1 | grep -o 'Use of external IPs is denied')"
#> Use of external IPs is denied
