// Components without flags: restarts, other runtimes, and the command lines that keep their meaning.
//
// @peers helm deno
// @long
// @reads src/cluster/local/ src/cmd/ docs/components.md
import { test } from "bun:test";
import { deno } from "./support/tools.ts";
import { ANSWERS_BY_NAME, followTour, step } from "./support/tour.ts";

const start = (program: string): string => `start() {
  case $1 in
    kubelet | flannel | proxy | dns) terminal sudo ${program} $1 ;;
    *) terminal ${program} $1 ;;
  esac
  started $1
}
stop() {
  local pid=$(bun -p "JSON.parse(await Bun.file('.kubun-local/.kubun-processes/$1').text()).pid")
  sudo kill -$2 $pid
  while [ -e /proc/$pid/exe ] || sudo test -e /proc/$pid/exe; do sleep 0.1; done
}`;

const ALL = "store apiserver controller-manager scheduler kubelet flannel proxy dns";

const RUN_EXAMPLE = `for name in ${ALL}; do start $name; done
export KUBECONFIG=$PWD/.kubun-local/admin.kubeconfig
kubectl apply -f examples/hello
kubectl rollout status deployment/hello --timeout=2m
${ANSWERS_BY_NAME}`;

test("the executable's components keep the pods through restarts, each as its own user", async () => {
  await followTour([
    step(`cp /run/checkout/dist/kubun ~/kubun\n${start("~/kubun")}\n${RUN_EXAMPLE}`),
    step(`containers() { kubectl get pods -o jsonpath='{..containerID}'; }
      before=$(containers)
      for signal in INT KILL; do for name in ${ALL}; do stop $name $signal; start $name; done; done
      [ "$(containers)" = "$before" ]
      kubectl scale deployment/hello --replicas=4
      kubectl rollout status deployment/hello --timeout=2m
      ${ANSWERS_BY_NAME}
      kubectl exec deployment/hello -- bun -p 'await (await fetch("https://kubernetes/version", { tls: { ca: Bun.file("/var/run/secrets/kubernetes.io/serviceaccount/ca.crt") } })).text()' | grep gitVersion
      ~/kubun kubectl get pods | grep hello`),
    step(`for name in controller-manager scheduler kubelet flannel proxy dns; do
        as="kubectl --kubeconfig=.kubun-local/pki/$name-client.kubeconfig auth"
        $as whoami -o jsonpath='{..username}{"\\n"}' >>/tmp/users
        [ "$($as can-i '*' '*' | cut -c1-2)" = no ]
      done
      [ $(sort -u /tmp/users | wc -l) = 6 ]`),
  ]);
}, 600_000);

test("the components run on Deno", async () => {
  const program = `env DENO_NO_UPDATE_CHECK=1 DENO_DIR=/tmp/deno-$1 ${deno()} run -A /run/checkout/dist/deno/main.js`;
  await followTour([step(`${start(program)}\n${RUN_EXAMPLE}`)]);
}, 600_000);

test("a command line that names another cluster keeps its meaning", async () => {
  await followTour([
    step(`${start("bin/kubun")}
      ln -s $PWD/bin/kubun ~/kube-apiserver
      for command in ~/kube-apiserver 'bin/kubun kube-apiserver' 'bun run apiserver --secure-port=7443'; do
        refused etcd-servers $command
      done
      [ ! -e .kubun-local ]`),
    step(`bin/kubun up --name dev --detach --control-plane-only
      terminal bun run scheduler
      says scheduler 'Using the cluster at https://127.0.0.1:6443'
      kill $!
      refused "port 6443.* the kubun cluster dev: .*down --name dev" bun run apiserver
      bin/kubun down --name dev --purge
      bin/kubun down --data-dir .kubun-local --purge`),
    step(`terminal bin/kubun etcd; started etcd
      etcdctl put /registry/mine kept
      kill $!; wait $! || true
      start store
      terminal sudo bin/kubun flannel
      etcdctl put /coreos.com/network/config '{"Network":"10.5.0.0/16","Backend":{"Type":"host-gw"}}'
      timeout 60 sh -c 'until grep -s 10.5.0.0 /run/flannel/subnet.env; do sleep 0.1; done'
      sudo kill $(pgrep -f '^/run/checkout/dist/kubun flannel'); wait $! || true
      sudo bin/kubun flannel --cleanup
      start apiserver
      [ "$(etcdctl get --prefix /registry --print-value-only)" = kept ]
      bin/kubun down --data-dir .kubun-local --purge | grep 'keeping .*default.etcd'
      rm -r default.etcd
      start store; start apiserver
      stop store INT; rm -r default.etcd
      refused 'still have its objects' bin/kubun store`),
  ]);
}, 300_000);
