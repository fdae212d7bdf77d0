# Renew the certificates with `kubeadm certs renew`
server=$(kubectl config view --minify -o 'jsonpath={..server}')
served() { openssl s_client -connect "${server#https://}" </dev/null 2>/dev/null | openssl x509 -noout "$@"; }
names() { served -subject -ext subjectAltName | tr -d ' ' | tr , '\n' | sort; }
old_serial=$(served -serial)
old_names=$(names)
report "$(on $PLANE 'kubeadm certs renew all' | grep -c ' renewed$')"
#> 11
stop_control_plane
start_control_plane
test "$(served -serial)" != "$old_serial"
test "$(served -serial)" = "$(on $PLANE 'cat /etc/kubernetes/pki/apiserver.crt' | openssl x509 -noout -serial)"
test "$(names)" = "$old_names"
report "$(on $PLANE 'kubeadm certs check-expiration' | grep -c ' 364d ')"
#> 11
on $PLANE 'cat /etc/kubernetes/admin.conf' >renewed.conf
eventually kubectl --kubeconfig=renewed.conf --server="$server" exec deployment/web -- /busybox true
on $PLANE "$ETCDCTL endpoint health"
