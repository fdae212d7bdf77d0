// Ways to break one component of the cluster "test", which has one node.
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { admissionPolicy, apply, denyIngress } from "./working-cluster.ts";

export interface Breakage {
  /** `status` must name it, unless the cluster works. */
  component: string;
  how: string;
  /** A script that returns once the fault has taken effect. */
  inflict: string;
  /** Absent if the cluster has to recover by itself. */
  repair?: string;
  /** What `status` must give as the reason. */
  cause?: string;
}

const SYSTEM = "kubectl -n kube-system";
const MANIFESTS = "/etc/kubernetes/manifests";
const DELETE_POLICY =
  "kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy guard";

const onNode = (script: string): string =>
  `kubun hosts exec --name test test-control-plane -- sh -ec ${shellQuote(script)}`;

const waitWhile = (condition: string): string => `while ${condition}; do sleep 0.2; done`;

const pidOf = (component: string): string =>
  `$(kubun status --name test -o json | sed -n '/"name": "${component}"/,/}/s/.*"pid": \\([1-9][0-9]*\\).*/\\1/p' | head -1)`;

const killed = (component: string): Breakage => ({
  component,
  how: "is killed",
  inflict: `kill -9 ${pidOf(component)}`,
});

const frozen = (component: string): Breakage => ({
  component,
  how: "hangs",
  inflict: `echo ${pidOf(component)} >pid; kill -STOP $(cat pid)`,
  repair: "kill -CONT $(cat pid)",
});

const unauthorized = (component: string, binding: string, andThen = ""): Breakage => ({
  component,
  how: "loses its permissions",
  inflict: `kubectl get clusterrolebinding ${binding} -o yaml | sed '/resourceVersion:/d; /uid:/d' >binding
    kubectl delete -f binding; ${andThen}`,
  repair: `kubectl create -f binding; ${andThen}`,
});

const kubeletCutOff = (run: (script: string) => string): Breakage => ({
  component: "kubelet",
  how: "loses its packets to the API server",
  inflict: run(`pid=$(ss -Hltnp 'sport = :10250' | grep -o 'pid=[0-9]*,' | head -1)
    ports=$(ss -Htnp 'dport = :6443' | awk -v pid=$pid 'index($0, pid) { sub(/.*:/, "", $4); print $4 }' | paste -sd,)
    nft "table inet cut { chain in { type filter hook input priority 0; tcp sport { $ports } drop; tcp dport { $ports } drop; }; }"`),
  repair: run("nft delete table inet cut"),
});

const leaseRefused = (component: string, condition: string): Breakage => ({
  component,
  how: "has its Lease refused by admission",
  inflict: apply(...admissionPolicy(["leases"], `!(${condition})`)),
  repair: DELETE_POLICY,
  cause: "ValidatingAdmissionPolicy 'guard'",
});

const deletePods = (app: string): string => `${SYSTEM} delete pods -l k8s-app=${app} --now`;

const podsRefused = (app: string, workload: string): Breakage => ({
  component: app,
  how: "has its pods refused by admission",
  inflict: `${apply(...admissionPolicy(["pods"], "request.namespace != 'kube-system'"))}
    ${waitWhile(`${SYSTEM} run probe --image none --dry-run=server`)}; ${deletePods(app)}`,
  repair: `${DELETE_POLICY}; ${SYSTEM} rollout restart ${workload}`,
  cause: "ValidatingAdmissionPolicy 'guard'",
});

const editConfigMap = (name: string, from: string, to: string): string =>
  `${SYSTEM} get configmap ${name} -o json | sed 's/${from}/${to}/' | kubectl replace -f -`;

const wrongZone = (andThen = ""): Breakage => ({
  component: "kube-dns",
  how: "has a Corefile that rewrites the cluster's names",
  inflict: `${editConfigMap("coredns", "errors", "rewrite name suffix local. typo.")}; ${andThen}`,
  repair: `${editConfigMap("coredns", "rewrite name suffix local. typo.", "errors")}; ${andThen}`,
});

const addFlag = (component: string, flag: string): string =>
  `sed -i 's/^\\( *- \\)${component}$/&\\n\\1${flag}/' ${MANIFESTS}/${component}.yaml`;

const badFlag = (component: string, port: number): Breakage => ({
  component,
  how: "has an unknown flag",
  inflict: onNode(
    `${addFlag(component, "--no-such=1")}; ${waitWhile(`ss -Hltn | grep -q :${port}`)}`,
  ),
  repair: onNode(`sed -i /--no-such/d ${MANIFESTS}/${component}.yaml`),
  cause: "no-such",
});

/** Holds up the API server's start for a second after it has begun to listen. */
const silentWebhook = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "silent" },
  webhooks: [
    {
      name: "silent.example.com",
      clientConfig: { url: "https://127.0.0.1:9" },
      rules: [
        {
          apiGroups: ["*"],
          apiVersions: ["*"],
          operations: ["CREATE", "UPDATE"],
          resources: ["leases"],
        },
      ],
      matchConditions: [
        { name: "own", expression: "request.userInfo.username == 'system:apiserver'" },
      ],
      admissionReviewVersions: ["v1"],
      sideEffects: "None",
      failurePolicy: "Ignore",
      timeoutSeconds: 2,
    },
  ],
};

const editDuringRestart = `nft 'table inet silent { chain in { type filter hook input priority 0; tcp dport 9 drop; }; }'
  listener() { ss -Hltne 'src 127.0.0.1:6443' | grep -o 'ino:[0-9]*' || echo $before; }
  before=$(listener)
  ${addFlag("kube-apiserver", "--event-ttl=2h")}
  ${waitWhile("[ $(listener) = $before ]")}
  ${addFlag("kube-apiserver", "--v=1")}
  before=$(listener)
  ${waitWhile("[ $(listener) = $before ]")}
  nft delete table inet silent`;

const editKubeletConfig = (from: string, to: string): string =>
  onNode(`sed -i s/${from}/${to}/ /var/lib/kubelet/config.yaml; systemctl restart kubelet`);

const onAnyCluster: readonly Breakage[] = [
  killed("kube-apiserver"),
  killed("kubelet"),
  frozen("kube-proxy"),
  unauthorized("kube-scheduler", "system:kube-scheduler"),
  leaseRefused("kubelet", "request.namespace == 'kube-node-lease'"),
];

export const upBreakages: readonly Breakage[] = [
  ...onAnyCluster,
  killed("kube-dns"),
  frozen("kube-dns"),
  kubeletCutOff((script) => script),
  unauthorized("kube-controller-manager", "system:kube-controller-manager"),
  wrongZone(),
];

export const kindBreakages: readonly Breakage[] = [
  ...onAnyCluster,
  kubeletCutOff(onNode),
  unauthorized("kube-controller-manager", "system:controller:replicaset-controller"),
  unauthorized("kube-proxy", "kubeadm:node-proxier", deletePods("kube-proxy")),
  leaseRefused("kube-scheduler", "request.name == 'kube-scheduler'"),
  podsRefused("kube-proxy", "ds/kube-proxy"),
  podsRefused("kindnet", "ds/kindnet"),
  podsRefused("kube-dns", "deploy/coredns"),
  wrongZone(deletePods("kube-dns")),
  {
    component: "kube-dns",
    how: "is closed by a NetworkPolicy",
    inflict: apply(denyIngress("kube-system")),
    repair: `${SYSTEM} delete networkpolicy deny`,
    cause: "kube-system/deny",
  },
  {
    component: "kube-scheduler",
    how: "waits for a leader that is gone",
    inflict: `${SYSTEM} patch lease kube-scheduler -p '{"spec":{"holderIdentity":"ghost","leaseDurationSeconds":3600}}'`,
    repair: `${SYSTEM} delete lease kube-scheduler`,
    cause: "ghost",
  },
  {
    component: "kubelet",
    how: "has a typo in clusterDNS",
    inflict: editKubeletConfig("10.96.0.10", "10.96.0.19"),
    repair: editKubeletConfig("10.96.0.19", "10.96.0.10"),
    cause: "10.96.0.19",
  },
  badFlag("kube-apiserver", 6443),
  badFlag("kube-controller-manager", 10257),
  badFlag("kube-scheduler", 10259),
  {
    component: "kube-proxy",
    how: "has an unknown mode",
    inflict: `${editConfigMap("kube-proxy", "mode: iptables", "mode: typo")}; ${deletePods("kube-proxy")}`,
    repair: `${editConfigMap("kube-proxy", "mode: typo", "mode: iptables")}; ${deletePods("kube-proxy")}`,
    cause: "typo",
  },
  {
    component: "kindnet",
    how: "has a volume that cannot be mounted",
    inflict: `${SYSTEM} patch ds kindnet -p '{"spec":{"template":{"spec":{"volumes":[{"name":"cni-cfg","hostPath":{"path":"/typo","type":"Directory"}}]}}}}'
      ${deletePods("kindnet")}`,
    repair: `${SYSTEM} rollout undo ds/kindnet`,
    cause: "/typo",
  },
  {
    component: "kube-apiserver",
    how: "has its manifest edited while it restarts",
    inflict: `${apply(silentWebhook)}; ${onNode(editDuringRestart)}`,
  },
  {
    component: "kube-apiserver",
    how: "has all manifests moved away and back",
    inflict: onNode(`mkdir /tmp/away; mv ${MANIFESTS}/*.yaml /tmp/away
      ${waitWhile("ss -Hltn | grep -q :6443")}; mv /tmp/away/* ${MANIFESTS}`),
  },
];
