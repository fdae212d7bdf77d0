#!/bin/sh
# What has to work where no container can run. Arguments: kubun, and this checkout. Each line that
# starts with "=" is a result for sandboxes.test.ts. Everything is created below $TMPDIR.
set -eu
kubun=$1
checkout=$2
mkdir "$TMPDIR/home" "$TMPDIR/tmp"
export HOME=$TMPDIR/home KUBUN_HOME=$TMPDIR/state TMPDIR=$TMPDIR/tmp
cd "$HOME"

# Runs a command that must be refused, and then the command that the refusal ends with.
follow_advice() {
  code=0
  "$kubun" "$@" 2>refusal || code=$?
  echo "= $1: exit code $code, $(grep -c . refusal) lines: $(head -n 1 refusal)"
  sh -c "$(tail -n 1 refusal)"
}

cat >tests <<END
kubectl apply -f '$checkout/examples/hello'
kubectl rollout status deployment/hello --timeout=2m
kubectl get --raw /metrics | grep ^process_max_fds
echo = the example rolled out
END
follow_advice run --nodes 1 -- sh -e tests

follow_advice up --detach
until "$kubun" status --name simulated; do sleep 1; done
echo "= the cluster is healthy"
"$kubun" down --purge --name simulated

"$kubun" kind create cluster --kubeconfig kind.conf 2>&1 | grep -q 'Simulated nodes, which' &&
  echo "= kind is refused"
"$kubun" doctor | grep -q -e '→ .* --simulated-nodes 1$' && echo "= doctor has the command"

"$kubun" check --kubernetes-version 1.35 "$checkout/examples/hello" && echo "= check passed"

assets=$("$kubun" envtest --dir assets)
echo secret,admin,1,system:masters >tokens.csv
openssl ecparam -name prime256v1 -genkey -noout -out sa.key
"$assets/etcd" --data-dir=etcd --listen-client-urls=http://127.0.0.1:2379 \
  --advertise-client-urls=http://127.0.0.1:2379 --listen-peer-urls=http://localhost:0 2>etcd.log &
etcd=$!
curl="curl -fsSk --noproxy * --retry 100 --retry-delay 1 --retry-all-errors -o /dev/null"
set -f
$curl http://127.0.0.1:2379/health
"$assets/kube-apiserver" --etcd-servers=http://127.0.0.1:2379 --secure-port=6443 --cert-dir=certs \
  --bind-address=127.0.0.1 --token-auth-file=tokens.csv --service-account-issuer=https://test \
  --service-account-key-file=sa.key --service-account-signing-key-file=sa.key 2>apiserver.log &
apiserver=$!
$curl -H 'Authorization: Bearer secret' https://127.0.0.1:6443/api/v1/namespaces/default
set +f
kill $apiserver
wait $apiserver
kill $etcd
wait $etcd
echo "= envtest served"

echo "= clusters left: $(find "$KUBUN_HOME" "$TMPDIR" "$HOME" /run -name cluster.json | wc -l)"
echo "= files left: $(find "$TMPDIR" ! -type d | wc -l)"
