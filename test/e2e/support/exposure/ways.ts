// Each way to start a cluster, with default settings.
import { join } from "node:path";
import { NODE_IMAGE } from "../docker-host.ts";
import { root } from "../tools.ts";

export interface Way {
  name: string;
  /** The text of the link in its row of the manual's "Ways to start a cluster". */
  row: string;
  /** A shell script that returns once $KUBECONFIG works, or the cluster listens if it has no API. */
  start: string;
  machine?: "OpenRC" | "Docker";
  isRootless?: boolean;
  hasPods?: boolean;
  /** Whether a process of the machine makes the pods' connections, which its firewall then trusts. */
  hasUserspaceNat?: boolean;
  /** Whether node ports are served on the machine's addresses. */
  publishesNodePorts?: boolean;
  /** The paths that the way serves to the machine's users by design, as the original does. */
  openPaths?: readonly string[];
}

const UP = "kubun up --detach --kubeconfig $KUBECONFIG";
const HELD = "until [ -e held ]; do kill -0 $! || { cat *.log; exit 1; }; sleep 0.1; done";
const run = (flags: string): string =>
  `kubun run ${flags} -- sh -c 'cp $KUBECONFIG ~/kubeconfig; touch held; exec sleep infinity' >run.log 2>&1 &
  ${HELD}`;

const COMPONENTS = `
  start() { env -u KUBECONFIG kubun $1 >$1.log 2>&1 & }
  start store; start apiserver
  until kubectl --kubeconfig .kubun-local/admin.kubeconfig get --raw /readyz; do sleep 0.2; done
  cp -p .kubun-local/admin.kubeconfig $KUBECONFIG
  for part in controller-manager scheduler kubelet flannel proxy dns; do start $part; done
  until grep -q "listens on" dns.log; do sleep 0.2; done`;

/** Helm's installation never ends, so the cluster stays. */
const CHECK = `
  helm create web; mkdir slow
  printf '#!/bin/sh\\n[ "$KUBECONFIG" = /dev/null ] || { touch ~/held; exec sleep infinity; }\\nexec %s "$@"' $(command -v helm) >slow/helm
  chmod +x slow/helm
  PATH=$PWD/slow:$PATH kubun check web >check.log 2>&1 &
  ${HELD}`;

/** With the flags that controller-runtime passes. */
const ENVTEST = `
  assets=$(kubun envtest); umask 077
  openssl ecparam -name prime256v1 -genkey -noout -out sa.key
  $assets/etcd --data-dir=etcd --listen-client-urls=http://127.0.0.1:2379 \\
    --advertise-client-urls=http://127.0.0.1:2379 --listen-peer-urls=http://localhost:0 >etcd.log 2>&1 &
  until curl -fs http://127.0.0.1:2379/health; do sleep 0.2; done
  $assets/kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --cert-dir=certs \\
    --authorization-mode=RBAC --service-account-issuer=https://test \\
    --service-account-key-file=sa.key --service-account-signing-key-file=sa.key >apiserver.log 2>&1 &
  until curl -fsk https://127.0.0.1:6443/readyz; do sleep 0.2; done`;

const LIBRARY = `${process.execPath} -e '
  const { Cluster } = await import("${join(root, "src/library/bun.ts")}");
  await (await Cluster.start()).kubeconfig();
  await Bun.write("held", "");
  await Bun.sleep(1e9)' >library.log 2>&1 &
  ${HELD}`;

const IMAGE = `
  docker run -d --name kubun --privileged -p 127.0.0.1:6443:6443 kubun
  until docker exec kubun kubun status; do sleep 1; done
  (umask 077; docker exec kubun kubun kubeconfig >$KUBECONFIG)`;

const lasting = { hasPods: true, publishesNodePorts: true };

export const sampleWays: readonly Way[] = [
  { name: "up with a registry", row: "`up`", start: `${UP} --registry`, ...lasting },
  { name: "run with a node", row: "`run`", start: run("--nodes 1"), hasPods: true },
];

export const otherWays: readonly Way[] = [
  { name: "up with a name", row: "`up`", start: `${UP} --name dev`, ...lasting },
  { name: "up with two nodes", row: "`up`", start: `${UP} --nodes 2`, ...lasting },
  { name: "up with Flannel", row: "`up`", start: `${UP} --network flannel`, ...lasting },
  { name: "up with Calico", row: "`up`", start: `${UP} --network calico --nodes 2`, ...lasting },
  { name: "up with replicas", row: "`up`", start: `${UP} --control-planes 3`, ...lasting },
  { name: "up without a node", row: "`up`", start: `${UP} --control-plane-only` },
  {
    name: "up without root",
    row: "`up`",
    start: UP,
    hasPods: true,
    isRootless: true,
    hasUserspaceNat: true,
  },
  {
    name: "install",
    row: "`install`",
    start: "kubun install; cp -p /etc/kubun/admin.kubeconfig $KUBECONFIG",
    machine: "OpenRC",
    ...lasting,
  },
  {
    name: "kubun kind",
    row: "`kubun kind`",
    start: "kubun kind create cluster",
    hasPods: true,
  },
  {
    name: "kind with the node image",
    row: "kind with the node image",
    start: `kind create cluster --image ${NODE_IMAGE}`,
    machine: "Docker",
    hasPods: true,
  },
  { name: "the image", row: "The kubun image", start: IMAGE, machine: "Docker", hasPods: true },
  { name: "separate components", row: "Separate components", start: COMPONENTS, hasPods: true },
  { name: "run", row: "`run`", start: run("") },
  {
    name: "run with Calico",
    row: "`run`",
    start: run("--nodes 2 --network calico"),
    hasPods: true,
  },
  { name: "check", row: "`check`", start: CHECK },
  {
    name: "envtest",
    row: "`envtest`",
    start: ENVTEST,
    openPaths: ["/v3/kv/range", "/v3/cluster/member/list"],
  },
  { name: "the library", row: "The library", start: LIBRARY },
];
