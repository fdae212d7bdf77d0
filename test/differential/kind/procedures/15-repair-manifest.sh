# Boot with a typo in the API server's manifest, and repair it
edit kube-apiserver "$(flag --no-such=1)"
eventually fails kubectl get --raw /readyz
nodes stop $PLANE
nodes start $PLANE
eventually prints no-such on $PLANE 'crictl logs $(crictl ps -a -q --name kube-apiserver | head -1)'
on $PLANE "sed -i /no-such/d $MANIFESTS/kube-apiserver.yaml"
# Upstream's kubelet replaces no static pod until it has reached the API once.
on $PLANE 'systemctl restart kubelet'
eventually kubectl get --raw /readyz
report "$(get secret/first '{.data.word}' | base64 -d)"
#> plaintext
