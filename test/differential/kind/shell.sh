# What the procedures share. The caller defines `kind`, and `nodes` with Docker's exec, stop and start.
set -eE
trap '[ -n "$polling" ] || echo "line $LINENO failed: $BASH_COMMAND" >&2' ERR
cd

PLANE=kind-control-plane
WORKER=kind-worker
MANIFESTS=/etc/kubernetes/manifests
ETCD_PKI=/etc/kubernetes/pki/etcd
ETCDCTL="etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$ETCD_PKI/ca.crt --cert=$ETCD_PKI/server.crt --key=$ETCD_PKI/server.key"

# Only what a script reports is compared. All other output is its log.
exec 3>&1 1>&2
report() { echo "$*" >&3; }

# on NODE SCRIPT
on() { nodes exec "$1" sh -ec "$2"; }

# put NODE FILE: writes standard input there.
put() { on "$1" "mkdir -p $(dirname "$2"); echo $(base64 -w0) | base64 -d >$2"; }

# get OBJECT JSONPATH
get() { kubectl --request-timeout=10s get $1 -o "jsonpath=$2"; }

eventually() {
  local polling=1 deadline=$((SECONDS + ${DEADLINE:-300}))
  until "$@" >last-attempt 2>&1; do
    [ $SECONDS -lt $deadline ] || { echo "gave up: $*"; cat last-attempt; return 1; }
    sleep 1
  done
}

fails() { ! "$@"; }

# prints PATTERN COMMAND...
prints() {
  local output=$("${@:2}" 2>&1)
  echo "$output"
  grep -Eq -- "$1" <<<"$output"
}

readiness() { get "node/$1" '{.status.conditions[?(@.type=="Ready")].status}'; }

in_web() { kubectl exec deployment/web -- /busybox "$@"; }

# edit COMPONENT JSON-PATCH-OPERATION...
edit() {
  local IFS=,
  on $PLANE "cat $MANIFESTS/$1.yaml" | kubectl patch --local -f - --type=json -p "[${*:2}]" -o yaml | put $PLANE /root/edited
  on $PLANE "mv /root/edited $MANIFESTS/$1.yaml"
}
append() { echo "{\"op\": \"add\", \"path\": \"/spec/$1/-\", \"value\": $2}"; }
flag() { append containers/0/command "\"$1\""; }
directory() {
  append volumes "{\"name\": \"${1##*/}\", \"hostPath\": {\"path\": \"$1\", \"type\": \"DirectoryOrCreate\"}}"
  echo ,
  append containers/0/volumeMounts "{\"name\": \"${1##*/}\", \"mountPath\": \"$1\"}"
}

stop_control_plane() {
  on $PLANE "mkdir -p /root/away; mv $MANIFESTS/*.yaml /root/away"
  eventually fails prints 'etcd|kube-(apiserver|controller|scheduler)' on $PLANE 'crictl ps'
}

start_control_plane() {
  on $PLANE "mv /root/away/*.yaml $MANIFESTS"
  eventually kubectl get --raw /readyz
}

# A new Job calls the Service by its name, which needs every component. The first object still exists.
check_cluster() {
  local job=check-$RANDOM
  eventually kubectl create job $job --image=box:1 -- /busybox sh -c \
    'until /busybox timeout 2 /busybox wget -qO- http://web.default.svc.cluster.local./hostname; do /busybox sleep 0.5; done'
  eventually kubectl wait --for=condition=Complete job/$job
  eventually kubectl delete job $job
  eventually kubectl get secret first
}

# The archive of an image that has only /busybox.
make_image() {
  mkdir -p image
  tar -C "$(dirname "$(command -v busybox)")" -cf image/layer.tar busybox
  echo "{\"os\": \"linux\", \"architecture\": \"$(get node/$PLANE '{..architecture}')\", \"config\": {\"Env\": [\"IMAGE=$1\"]},
    \"rootfs\": {\"type\": \"layers\", \"diff_ids\": [\"sha256:$(sha256sum <image/layer.tar | cut -c-64)\"]}}" >image/config.json
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1\"], \"Layers\": [\"layer.tar\"]}]" >image/manifest.json
  tar -C image -cf image.tar config.json layer.tar manifest.json
}

deploy_web() {
  kubectl create deployment web --image=box:1 -- /busybox sh -c 'trap exit TERM; /busybox httpd -f -h /etc & wait'
  kubectl expose deployment web --port=80
}

# create_cluster IMAGE
create_cluster() {
  mkdir -p shared
  kind create cluster --image "$1" --config - <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
- role: control-plane
  extraMounts: [{ hostPath: shared, containerPath: /shared }]
- role: worker
  extraMounts: [{ hostPath: shared, containerPath: /shared }]
  extraPortMappings: [{ containerPort: 30080, hostPort: 8080, listenAddress: 127.0.0.1 }]
END
  make_image box:1
  kind load image-archive image.tar
  kubectl create secret generic first --from-literal=word=plaintext
  deploy_web
}
