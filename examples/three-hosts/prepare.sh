#!/bin/sh
# Usage: prepare.sh [--worker-of ADDRESS] NAME=ADDRESS...
# Creates a directory for each host in the working directory, with its certificates, its
# kubeconfigs and the files of this example. docs/three-hosts.md uses them.
# A worker has no control plane of its own, and uses the API server at ADDRESS.
set -eu
umask 077
example=$(dirname "$0")
usage() { echo "usage: $0 [--worker-of ADDRESS] NAME=ADDRESS..." >&2; exit 2; }
server=
if [ "${1-}" = --worker-of ]; then
  [ $# -gt 1 ] || usage
  server=$2
  shift 2
  [ -d ca ] || { echo "$0: no directory ca: run this where the cluster's keys were created" >&2; exit 1; }
fi
[ $# -gt 0 ] || usage
for pair; do
  case $pair in [!-]*=?*) ;; *) usage ;; esac
done

# Java clients read EC keys only in the format that `ecparam` writes.
key() { openssl ecparam -name prime256v1 -genkey -noout -out "$1"; }

# `certificate FILE CA SUBJECT [NAMES]` writes FILE.key and FILE.crt. With NAMES, it is a server's.
certificate() {
  key "$1.key"
  if [ $# = 4 ]; then
    printf 'extendedKeyUsage=clientAuth,serverAuth\nsubjectAltName=%s\n' "$4"
  else
    echo extendedKeyUsage=clientAuth
  fi >ca/extensions
  openssl req -new -key "$1.key" -subj "$3" -out ca/request
  openssl x509 -req -in ca/request -CA "ca/$2.crt" -CAkey "ca/$2.key" -CAcreateserial \
    -days 365 -extfile ca/extensions -out "$1.crt" 2>ca/log || { cat ca/log >&2; exit 1; }
}

# `kubeconfig NAME SUBJECT` is for the API server of the same host, except on a worker.
kubeconfig() {
  certificate "$host/pki/$1" ca "$2"
  cat >"$host/$1.kubeconfig" <<END
apiVersion: v1
kind: Config
clusters: [{name: three-hosts, cluster: {server: "https://${server:-$address}:6443", certificate-authority: pki/ca.crt}}]
users: [{name: $1, user: {client-certificate: pki/$1.crt, client-key: pki/$1.key}}]
contexts: [{name: three-hosts, context: {cluster: three-hosts, user: $1}}]
current-context: three-hosts
END
}

# A later run adds hosts to the cluster, whose keys it must not replace.
if [ ! -d ca ]; then
  mkdir ca
  # etcd trusts every certificate of its CA, so it must not share that of the Kubernetes users.
  for ca in ca etcd-ca; do
    key "ca/$ca.key"
    openssl req -x509 -new -key "ca/$ca.key" -days 3650 -subj "/CN=$ca" -out "ca/$ca.crt"
  done
  key ca/sa.key
  openssl pkey -in ca/sa.key -pubout -out ca/sa.pub
fi

for pair; do
  host=${pair%=*}
  address=${pair#*=}
  mkdir "$host"
  mkdir "$host/pki" "$host/log" "$host/net.d"
  cp -R "$example/cni" "$example"/*.yaml "$host"
  cp ca/ca.crt ca/etcd-ca.crt "$host/pki"

  names="DNS:$host,IP:$address"
  certificate "$host/pki/etcd" etcd-ca "/CN=$host" "$names"
  certificate "$host/pki/kubelet-serving" ca "/O=system:nodes/CN=system:node:$host" "$names"

  # The API server has a ClusterRoleBinding for each of these users.
  kubeconfig kubelet "/O=system:nodes/CN=system:node:$host"
  for user in kube-proxy coredns calico-node; do
    kubeconfig "$user" "/CN=system:$user"
  done
  [ -z "$server" ] || continue

  cp ca/ca.key ca/sa.key ca/sa.pub "$host/pki"
  certificate "$host/pki/apiserver" ca /CN=kube-apiserver \
    "$names,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local,IP:10.96.0.1"
  kubeconfig admin /O=system:masters/CN=kubernetes-admin
  for user in kube-controller-manager kube-scheduler calico-kube-controllers; do
    kubeconfig "$user" "/CN=system:$user"
  done
done
