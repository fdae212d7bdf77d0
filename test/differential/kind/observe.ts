// What can be seen of a new kind cluster: its objects, and on each node kubeadm's files, the
// listening ports, the users in the audit log and the programs on PATH.
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type KubeObject, objectFacts, stable, textFacts } from "./facts.ts";

export interface KindSide {
  /** Runs a script that has to succeed, in a directory of its own. */
  sh(script: string): Promise<string>;
  /** The command that creates a cluster from the file on its standard input. */
  create: string;
  /** The start of a command line that runs a program on the node. */
  exec(node: string): string;
}

const NODES = ["kind-control-plane", "kind-worker"] as const;

const POLICY = { apiVersion: "audit.k8s.io/v1", kind: "Policy", rules: [{ level: "Metadata" }] };
const AUDIT_PATCH = {
  kind: "ClusterConfiguration",
  apiServer: {
    extraArgs: { "audit-policy-file": "/audit/policy.json", "audit-log-path": "/audit/log" },
    extraVolumes: [{ name: "audit", hostPath: "/audit", mountPath: "/audit" }],
  },
};
const CONFIG = {
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  nodes: [
    { role: "control-plane", extraMounts: [{ hostPath: "audit", containerPath: "/audit" }] },
    { role: "worker" },
  ],
  kubeadmConfigPatches: [JSON.stringify(AUDIT_PATCH)],
};

/** The programs of kind's image that scripts and kubelets call. */
const PROGRAMS =
  `bash conntrack containerd crictl ctr curl ethtool ip iptables iscsiadm journalctl jq
  kubeadm kubectl kubelet mkfs.ext4 mount.nfs nft ps runc systemctl`.split(/\s+/);

const TEXT_FILES =
  "/etc/kubernetes/*.conf /etc/kubernetes/manifests/* /var/lib/kubelet/*.yaml /var/lib/kubelet/*.env";

/** Each prints one fact a line. */
const nodeQuestions: Readonly<Record<string, string>> = {
  file: `find /etc/kubernetes/ /var/lib/kubelet/ -mindepth 1 -regex '/var/lib/kubelet/\\(pods\\|logs\\|container-logs\\)/.*' -prune -o -printf '%p %y %m\\n' |
    sed -E 's/-[0-9]{4}(-[0-9]{2}){5}[.]/-TIME./'`,
  // Ports from 32768 are chosen by the kernel.
  port: `ss -Hltn | awk '{ print $4 }' | sed -E 's/^(\\*|0.0.0.0|\\[::\\]):/ALL:/' | awk -F: '$NF < 32768'`,
  program: `for name in ${PROGRAMS.join(" ")}; do command -v $name >/dev/null && echo $name; done; true`,
  user: `[ ! -e /audit/log ] || grep -o '"user":{"username":"[^"]*' /audit/log | cut -d'"' -f6 | sort -u`,
};

async function* nodeFacts({ sh, exec }: KindSide, node: string): AsyncGenerator<string> {
  const onNode = (script: string): Promise<string> =>
    sh(`${exec(node)} sh -c ${shellQuote(script)}`);
  for (const [topic, script] of Object.entries(nodeQuestions))
    for (const line of (await onNode(script)).split("\n"))
      if (line !== "") yield `${topic}: ${node} ${line}`;
  const files = await onNode(
    `for file in ${TEXT_FILES}; do [ ! -f $file ] || { echo "@@$file"; cat $file; echo; }; done`,
  );
  for (const part of files.split(/^@@/m).slice(1)) {
    const end = part.indexOf("\n");
    yield* textFacts(`content: ${node} ${part.slice(0, end)}`, part.slice(end + 1));
  }
}

async function allObjects({ sh }: KindSide): Promise<KubeObject[]> {
  const resources =
    "kubectl api-resources --verbs list -o name | grep -v -e ^events -e componentstatuses | paste -sd,";
  return JSON.parse(await sh(`kubectl get "$(${resources})" -A -o json 2>/dev/null`)).items;
}

/**
 * The peer has neither kindnet nor the local-path provisioner. Which node runs CoreDNS depends on
 * when the worker joins.
 */
const NOT_COMPARED: readonly RegExp[] = [
  /kindnet|local-path|StorageClass standard/,
  /^field: Pod kube-system\/coredns\S* \.(spec\.nodeName|status\.hostIP)/,
  /^field: Endpoint\w* kube-system\/kube-dns\S* \.(subsets|endpoints)/,
];

const isCompared = (fact: string): boolean => !NOT_COMPARED.some((pattern) => pattern.test(fact));

export async function createCluster({ sh, create }: KindSide): Promise<void> {
  await sh(`mkdir -p ~/audit; cd; echo '${JSON.stringify(POLICY)}' >audit/policy.json
    echo ${shellQuote(JSON.stringify(CONFIG))} | ${create}`);
  await eventually(() =>
    sh(`kubectl wait --timeout 0 --for condition=Ready nodes --all
      kubectl wait --timeout 0 --for condition=Ready -A pods --all
      kubectl -n kube-node-lease get leases ${NODES.join(" ")}
      kubectl -n kube-system rollout status --timeout 1s deployment/coredns daemonset/kube-proxy
      kubectl -n kube-system get $(printf 'pod/%s-${NODES[0]} ' etcd kube-apiserver kube-controller-manager kube-scheduler)`),
  );
}

export async function observe(side: KindSide): Promise<string[]> {
  const { sh } = side;
  const addressPath = '{..addresses[?(@.type=="InternalIP")].address}';
  const addresses = (await sh(`kubectl get nodes -o jsonpath='${addressPath}'`)).trim().split(" ");

  const facts = (await allObjects(side)).flatMap(objectFacts);
  for (const node of NODES) for await (const fact of nodeFacts(side, node)) facts.push(fact);
  const named = (fact: string): string =>
    fact.replace(/\d+\.\d+\.\d+\.\d+/g, (ip) =>
      addresses.includes(ip) ? `NODE${addresses.indexOf(ip)}-IP` : ip,
    );
  return [...new Set(facts.map((fact) => stable(named(fact))))].filter(isCompared).sort();
}
