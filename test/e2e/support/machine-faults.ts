// Faults of the machine and of a user's objects, and unusual states that are no faults. Each table
// shares one cluster named "test". The scripts have its ID in $ID, and its data directory in $DATA.
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { admissionPolicy, apply, denyIngress } from "./working-cluster.ts";

export interface Change {
  what: string;
  apply: string;
  undo?: string;
}

export interface Fault extends Change {
  /** The public issue whose situation the row imitates. */
  report?: string;
  /** What `status` must print. Without it, the cluster has to work. */
  cause?: RegExp;
}

type Scripts = Pick<Change, "apply" | "undo">;

const PODS = "10.244.0.0/16";
const SYSTEM = "kubectl -n kube-system";
const MANIFESTS = "/etc/kubernetes/manifests";

export const nft = (hook: string, rules: string, priority = "filter"): Scripts => ({
  apply: `nft 'table inet other { chain mine { type filter hook ${hook} priority ${priority}; ${rules}; }; }'`,
  undo: "nft delete table inet other",
});

const iptables = (rule: string, backend = "nft"): Scripts => ({
  apply: `iptables-${backend} -I ${rule}`,
  undo: `iptables-${backend} -D ${rule}`,
});

/** The interface vpn0 leads nowhere. */
export const vpn = (routes: string[], rules = ["pref 5270 lookup 52"]): Required<Scripts> => ({
  apply: [
    "ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up",
    ...routes.map((route) => `ip route prepend ${route}`),
    ...rules.map((rule) => `ip rule add ${rule}`),
  ].join("\n"),
  undo: [
    ...rules.map((rule) => `ip rule del ${rule}`),
    "ip link del vpn0",
    "ip route flush table 52 || true",
  ].join("\n"),
});

const objects = (...items: object[]): Scripts => ({
  apply: apply(...items),
  undo: apply(...items).replace(/apply -f -$/, "delete --now -f -"),
});

const both = (first: Scripts, second: Scripts): Scripts => ({
  apply: `${first.apply}\n${second.apply}`,
  undo: `${second.undo ?? ""}\n${first.undo ?? ""}`,
});

const on = (node: string, scripts: Scripts): Scripts => {
  const there = (script = ""): string =>
    `kubun hosts exec --name test ${node} -- sh -ec ${shellQuote(script)}`;
  return { apply: there(scripts.apply), undo: there(scripts.undo) };
};

/** Hides a file in the mount namespace of the test's host. */
const replaced = (path: string, text: string, mode = 755): Scripts => ({
  apply: `echo ${path} >path; printf %s ${shellQuote(text)} >fake; chmod ${mode} fake; mount --bind fake $(cat path)`,
  undo: "umount -l $(cat path); rm fake",
});

const readOnly = (dir: string): Scripts => ({
  apply: `mount --rbind ${dir} ${dir}; mount -o remount,bind,ro ${dir}`,
  undo: `mount -o remount,bind,rw ${dir}`,
});

const RUNC = "$(command -v runc)";

const pod = (name: string, container: object = {}, spec: object = {}): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec: {
    nodeName: "laptop",
    terminationGracePeriodSeconds: 0,
    containers: [{ name, image: "box:local", command: ["/busybox", "sleep", "999"], ...container }],
    ...spec,
  },
});

const untilWarned = (...pods: string[]): Scripts => ({
  apply: pods
    .map((name) => `until kubectl events --for pod/${name} | grep -q Warning; do sleep 0.2; done`)
    .join("\n"),
});

export const webhook = (clientConfig: object, resource = "pods", more: object = {}): object => ({
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "leftover" },
  webhooks: [
    {
      name: "hook.example.com",
      clientConfig,
      rules: [
        { apiGroups: ["*"], apiVersions: ["*"], operations: ["CREATE"], resources: [resource] },
      ],
      admissionReviewVersions: ["v1"],
      sideEffects: "None",
      ...more,
    },
  ],
});

const service = { namespace: "default", name: "gone" };
const emptyService = {
  apiVersion: "v1",
  kind: "Service",
  metadata: service,
  spec: { selector: { app: "gone" }, ports: [{ port: 443 }] },
};
const apiService = {
  apiVersion: "apiregistration.k8s.io/v1",
  kind: "APIService",
  metadata: { name: "v1.gone.example.com" },
  spec: {
    group: "gone.example.com",
    version: "v1",
    groupPriorityMinimum: 1,
    versionPriority: 1,
    insecureSkipTLSVerify: true,
    service,
  },
};

const withoutDnsService = (andThen = ""): Required<Scripts> => ({
  apply: `${SYSTEM} get service kube-dns -o yaml | sed '/resourceVersion:/d; /uid:/d' >service
    kubectl delete -f service; ${andThen}`,
  undo: `${SYSTEM} delete service coredns --ignore-not-found; kubectl create -f service`,
});

const editCorefile = (from: string, to: string): string =>
  `${SYSTEM} get configmap coredns -o json | sed s/${from}/${to}/ | kubectl replace -f -`;

const sysctl = (key: string): string => `echo 0 >/proc/sys/net/${key}`;
const IPAM = "$DATA/node/cni/ipam/kubun";

/** For `up --nodes 2` on the machine "laptop". */
export const upFaults: readonly Fault[] = [
  { what: "the ruleset is flushed", apply: "nft flush ruleset" },
  { what: "IP forwarding is turned off", apply: sysctl("ipv4/ip_forward") },
  {
    what: "bridge-nf-call-iptables is turned off",
    apply: sysctl("bridge/bridge-nf-call-iptables"),
  },
  { what: "the pod bridge is set down", apply: "ip link set kb-$ID down" },
  { what: "the pod bridge loses its address", apply: "ip address flush dev kb-$ID" },
  { what: "the route to the second node is deleted", apply: "ip route del 10.244.1.0/24" },
  { what: "a firewall drops what is forwarded by default", ...nft("forward", "policy drop") },
  {
    what: "a firewall ends its input chain with a reject",
    ...nft("input", "iif lo accept; reject with icmpx admin-prohibited"),
  },
  {
    what: "the data directory is mounted noexec",
    report: "k3s-io/k3s#6474",
    apply: "mount --rbind $DATA $DATA; mount -o remount,bind,noexec $DATA",
    undo: "mount -o remount,bind,exec $DATA",
  },
  {
    what: "a VPN's table has a default route",
    ...vpn(["default dev vpn0 table 52"]),
    cause: /error PodTrafficBlocked.*rule 5270 \(lookup 52\).*'default dev vpn0'/s,
  },
  {
    what: "a VPN's table has the pod CIDR",
    ...vpn([`${PODS} dev vpn0 table 52`]),
    cause: /error PodTrafficBlocked.*rule 5270.*10\.244\.0\.0\/16 dev vpn0/s,
  },
  {
    what: "a VPN takes all packets without its mark",
    ...vpn(["10.0.0.0/8 dev vpn0 table 52"], ["pref 100 not fwmark 0xe1f1 lookup 52"]),
    cause: /error PodTrafficBlocked.*rule 100 /s,
  },
  {
    what: "a routing rule prohibits private addresses",
    ...vpn([], ["pref 90 to 10.0.0.0/8 prohibit"]),
    cause: /rule 90 \(prohibit\)/,
  },
  {
    what: "a VPN overrides the route of the bridge",
    report: "docker/for-win#2867",
    ...vpn(["10.244.0.0/24 dev vpn0"], []),
    cause: /error PodTrafficBlocked.*ip route del 10\.244\.0\.0\/24 dev vpn0/s,
  },
  {
    what: "a VPN routes half of a node's CIDR",
    ...vpn(["10.244.0.0/25 dev vpn0"], []),
    cause: /RoutingConflict: the route '10\.244\.0\.0\/25 dev vpn0'/,
  },
  {
    what: "a VPN drops 100.64.0.0/10 from other interfaces",
    report: "tailscale/tailscale#12555",
    ...iptables("INPUT -s 100.64.0.0/10 ! -i tailscale0 -j DROP"),
    cause: /FirewallConflict.*100\.64\.0\.0\/10/,
  },
  {
    what: "a VPN rejects DNS queries against leaks",
    report: "mullvad/mullvadvpn-app#3733",
    ...nft("prerouting", "udp dport 53 reject", "mangle"),
    cause: /error PodTrafficBlocked[^\n]*DNS.*'udp dport 53 reject' in table inet other/s,
  },
  {
    what: "iptables drops what pods forward",
    ...iptables(`FORWARD -s ${PODS} -j DROP`),
    cause: /error PodTrafficBlocked.*10\.244\.0\.0\/16 drop' in table ip filter, chain FORWARD/s,
  },
  {
    what: "a rule drops the Service CIDR",
    ...nft("prerouting", "ip daddr 10.96.0.0/12 drop", "raw"),
    cause: /error PodTrafficBlocked.*'ip daddr 10\.96\.0\.0\/12 drop'/s,
  },
  {
    what: "a rule drops what arrives from bridges",
    ...nft("input", 'iifname "kb-*" drop'),
    cause: /error PodTrafficBlocked.*'iifname "kb-\*" drop'/s,
  },
  {
    what: "a rule drops private sources, and so the node's own",
    ...nft("input", "ip saddr 10.0.0.0/8 drop"),
    cause: /FirewallConflict.*10\.0\.0\.0\/8/,
  },
  {
    what: "the second node's firewall drops new connections",
    ...on("laptop-2", nft("forward", "tcp flags syn drop")),
    cause: /error PodTrafficBlocked.*rule on node laptop-2/s,
  },
  {
    what: "pods are kept from the API server",
    ...nft("input", 'iifname "kb-*" tcp dport 6443 drop'),
    cause: /: ready.*the Service kubernetes.*tcp dport 6443 drop/s,
  },
  {
    what: "legacy iptables drops what pods forward",
    ...iptables(`FORWARD -s ${PODS} -j DROP`, "legacy"),
    cause: /error PodTrafficBlocked.*-j DROP' in table filter of iptables-legacy/s,
  },
  {
    what: "a kill switch rejects the kubelet's probes",
    ...nft("output", 'oifname != { "lo", "wg0" } ct state new reject'),
    cause: /did not reach its own pods.*FirewallConflict.*wg0/s,
  },
  {
    what: "the Corefile has a typo",
    apply: editCorefile("forward", "froward"),
    undo: editCorefile("froward", "forward"),
    cause: /: ready.*EditIgnored.*froward/s,
  },
  {
    what: "a rule drops translated connections",
    ...nft("forward", "ct status dnat drop"),
    cause: /error PodTrafficBlocked[^\n]*through a cluster IP.*'ct status dnat drop'/s,
  },
  {
    what: "a rule drops the kubelet's port",
    ...nft("input", "tcp dport 10250 drop"),
    cause: /FirewallConflict.*tcp dport 10250 drop/,
  },
  {
    what: "the directory of pod IPs is read-only",
    ...readOnly("$DATA/node/cni"),
    cause: /error NodeCannotStartPods.*cni\/ipam is on a read-only/,
  },
  {
    what: "a webhook for Deployments has a dead URL",
    ...objects(webhook({ url: "https://127.0.0.1:9" }, "deployments")),
    cause: /: ready.*leftover.*connection refused/s,
  },
  {
    what: "runc is not executable",
    ...replaced(RUNC, "", 644),
    cause: /error NodeCannotStartPods.*runc does not run/,
  },
  {
    what: "runc does not fit libseccomp",
    report: "containerd/containerd#6576",
    ...replaced(RUNC, "#!/bin/sh\necho undefined symbol: seccomp_notify_respond >&2; exit 127"),
    cause: /error NodeCannotStartPods.*undefined symbol/,
  },
  {
    what: "runc runs, but can create no container",
    report: "opencontainers/runc#2865",
    ...both(
      replaced(
        RUNC,
        '#!/bin/sh\n[ "$1" = --version ] || { echo error loading seccomp filter >&2; exit 1; }',
      ),
      objects(pod("new")),
    ),
    cause: /PodStartFailing.*pod default\/new.*seccomp filter/,
  },
  {
    what: "conmon is not executable",
    ...replaced("$(command -v conmon)", "", 644),
    cause: /error NodeCannotStartPods.*conmon does not run/,
  },
  {
    what: "the node's directory is read-only",
    ...readOnly("$DATA/node"),
    cause: /error NodeCannotStartPods.*read-only/,
  },
  {
    what: "empty files hold all pod IPs",
    report: "containernetworking/plugins#498",
    ...both(
      {
        apply: `cd ${IPAM}; touch $(seq -f 10.244.0.%g 2 254)`,
        undo: `find ${IPAM} -name '10.*' -empty -delete`,
      },
      objects(pod("one"), pod("two")),
    ),
    cause: /error NodeCannotStartPods.*no IP addresses available/,
  },
  {
    what: "a webhook's Service is gone",
    ...objects(webhook({ service })),
    cause: /error PodsRefused: no new pod can be created.*leftover.*default\/gone does not exist/s,
  },
  {
    what: "the Service of one namespace's webhook is gone",
    ...objects(
      webhook({ service }, "pods", {
        namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "default" } },
      }),
    ),
    cause: /: ready.*AdmissionFailing: ValidatingWebhookConfiguration leftover/s,
  },
  {
    what: "a policy denies Bindings",
    ...objects(...admissionPolicy(["pods/binding"], "false")),
    cause: /error PodsRefused: no new pod can be bound.*'guard'/,
  },
  ...["pods", "pods/status", "endpointslices"].map((resource) => ({
    what: `a policy denies all writes of ${resource}`,
    ...objects(...admissionPolicy([resource], "false")),
    cause: /error PodsRefused: no new pod can be .*'guard'/,
  })),
  {
    what: "all nodes are tainted",
    apply: "kubectl taint nodes --all repair:NoSchedule",
    undo: "kubectl taint nodes --all repair-",
    cause: /error AllNodesTainted/,
  },
  {
    what: "all nodes are cordoned",
    apply: "kubectl cordon laptop laptop-2",
    undo: "kubectl uncordon laptop laptop-2",
    cause: /error AllNodesCordoned/,
  },
  {
    what: "a webhook has a certificate of another CA",
    report: "istio/istio#16363",
    ...objects(webhook({ url: "https://127.0.0.1:6443" })),
    cause: /leftover.*signed by unknown authority/s,
  },
  {
    what: "a webhook's packets are dropped",
    ...both(nft("input", "tcp dport 9 drop"), objects(webhook({ url: "https://127.0.0.1:9" }))),
    cause: /: ready.*leftover.*no answer/s,
  },
  {
    what: "a webhook for Ingresses is unavailable",
    report: "kubernetes/ingress-nginx#5767",
    ...objects(emptyService, webhook({ service }, "ingresses")),
    cause: /: ready.*leftover.*default\/gone has no ready endpoints/s,
  },
  {
    what: "an APIService has no endpoints",
    report: "kubernetes-sigs/metrics-server#525",
    ...objects(emptyService, apiService),
    cause: /: ready.*APIService v1\.gone\.example\.com/s,
  },
  {
    what: "the machine's resolver is dead",
    apply: "kubectl exec deploy/client -- /busybox nslookup -type=a outside.test. || true",
    cause: /: ready.*UpstreamDnsFailing.*127\.0\.0\.53/s,
  },
  {
    what: "the second node's veth is deleted",
    apply: `ip link del kn1-$ID; timeout 60 sh -c "until ip link show kn1-$ID; do sleep 0.1; done"`,
  },
  {
    what: "the status socket is deleted",
    apply: "mv /run/kubun/$ID/kubun.sock /run/away",
    undo: "mv /run/away /run/kubun/$ID/kubun.sock",
    cause: /kubun\.sock is missing/,
  },
];

const PLANE = "test-control-plane";

const editKubelet = (from: string, to: string): string =>
  `sed -i s/${from}/${to}/ /var/lib/kubelet/config.yaml; systemctl restart kubelet`;

const editApiServer = (from: string, to: string): Scripts =>
  on(PLANE, {
    apply: `cp ${MANIFESTS}/kube-apiserver.yaml /tmp/saved; sed -i 's|${from}|${to}|' ${MANIFESTS}/kube-apiserver.yaml`,
    undo: `cp /tmp/saved ${MANIFESTS}/kube-apiserver.yaml`,
  });

/** For kind with one worker. */
export const kindFaults: readonly Fault[] = [
  {
    what: "the first node drops the packets of a worker's pods",
    ...on(PLANE, nft("prerouting", "ip saddr 10.244.1.0/24 drop")),
    cause: /error PodTrafficBlocked: pods on node test-worker.*rule on node test-control-plane/s,
  },
  {
    what: "a kubelet has another clusterDomain",
    ...on("test-worker", {
      apply: editKubelet("cluster.local", "corp.test"),
      undo: editKubelet("corp.test", "cluster.local"),
    }),
    cause: /PodTrafficFailing.*test-worker.*svc\.corp\.test/,
  },
  {
    what: "slirp4netns is stopped",
    apply: "pidof slirp4netns >pid; kill -STOP $(cat pid)",
    undo: "kill -CONT $(cat pid)",
    cause: /UplinkStopped.*slirp4netns/,
  },
  {
    what: "the Service kube-dns is deleted",
    ...withoutDnsService(),
    cause: /error DnsFailing.*Service does not exist/,
  },
  { what: "a VPN takes the machine's default route", ...vpn(["default dev vpn0 table 52"]) },
  {
    what: "--etcd-cafile names another CA",
    ...editApiServer("pki/etcd/ca.crt", "pki/ca.crt"),
    cause: /EditIgnored.*--etcd-cafile/,
  },
  {
    what: "the API server's pod fits no node",
    ...editApiServer("^  hostNetwork: true", "&\\n  nodeSelector: {pool: none}"),
    cause: /EditIgnored: kube-apiserver runs although.*rejected/,
  },
  {
    what: "the API server's version is replaced in its whole manifest",
    ...editApiServer("kube-apiserver:v[0-9.]*", "kube-apiserver:v1.30.0"),
    cause: /EditIgnored: the version of the image \S+:v1.30.0 is ignored/,
  },
];

const denyAll = (namespace: string): object => ({
  ...denyIngress(namespace),
  metadata: { name: "deny-all", namespace },
  spec: { podSelector: {}, policyTypes: ["Ingress", "Egress"] },
});

/** Felix is not ready until it enforces a cluster's first policy. */
const policies = (...items: object[]): Scripts =>
  both(objects(...items), {
    apply: "while kubun status --name test | grep -q 'cache to sync'; do sleep 0.2; done",
  });

const badSysctl = {
  securityContext: { sysctls: [{ name: "net.ipv4.tcp_syncookies", value: "no" }] },
};

/** `status` must exit with 0. It may warn only of what `warns` names. */
export interface SoundState extends Change {
  warns?: string;
}

export const upSoundStates: readonly SoundState[] = [
  {
    what: "a firewall that closes only port 80 between pods",
    ...nft("forward", "tcp dport 80 drop"),
  },
  {
    what: "policies that deny everything",
    ...policies(denyAll("default"), denyAll("kube-system")),
  },
  {
    what: "an admission policy that demands a label of pods",
    ...objects(...admissionPolicy(["pods"], "has(object.metadata.labels)")),
  },
  {
    what: "a quota of no pods",
    ...objects({
      apiVersion: "v1",
      kind: "ResourceQuota",
      metadata: { name: "none" },
      spec: { hard: { pods: "0" } },
    }),
  },
  {
    what: "the restricted Pod Security Standard",
    apply: "kubectl label ns default pod-security.kubernetes.io/enforce=restricted",
    undo: "kubectl label ns default pod-security.kubernetes.io/enforce-",
  },
  {
    what: "a dead webhook whose failures are ignored",
    ...objects(webhook({ service }, "pods", { failurePolicy: "Ignore" })),
  },
  { what: "a cordoned node", apply: "kubectl cordon laptop", undo: "kubectl uncordon laptop" },
  {
    what: "pods with a wrong command or a missing Secret",
    ...both(
      objects(
        pod("a", { command: ["/typo"] }),
        pod("b", { command: ["typo"] }),
        pod(
          "c",
          { volumeMounts: [{ name: "v", mountPath: "/v" }] },
          { volumes: [{ name: "v", secret: { secretName: "none" } }] },
        ),
      ),
      untilWarned("a", "b", "c"),
    ),
  },
  {
    what: "two pods with an invalid sysctl",
    ...both(objects(pod("d", {}, badSysctl), pod("e", {}, badSysctl)), untilWarned("d", "e")),
    warns: "PodSandboxFailing",
  },
  {
    what: "no default route",
    apply: "ip route del default",
    undo: "ip route add default via 198.19.0.1",
  },
  {
    what: "the rules of wg-quick",
    ...vpn(
      ["default dev vpn0 table 52"],
      ["pref 32764 lookup main suppress_prefixlength 0", "pref 32765 not fwmark 0xca6c lookup 52"],
    ),
  },
  {
    what: "a VPN that exempts private networks",
    ...vpn([
      "default dev vpn0 table 52",
      "throw 10.0.0.0/8 table 52",
      "throw 100.64.0.0/10 table 52",
    ]),
  },
  {
    what: "a VPN with wide routes in the main table",
    ...vpn(["0.0.0.0/1 dev vpn0", "10.0.0.0/8 dev vpn0"], []),
  },
  {
    what: "a rule against spoofed private addresses",
    ...nft("prerouting", "iifname eth0 ip saddr 10.0.0.0/8 drop"),
  },
  { what: "a firewall that drops ICMP", ...nft("prerouting", "meta l4proto icmp drop") },
];

export const kindSoundStates: readonly SoundState[] = [
  {
    what: "a DNS Service of another name",
    ...withoutDnsService(
      "sed 's/^  name: kube-dns/  name: coredns/' service | kubectl create -f -",
    ),
  },
  {
    what: "a policy that opens DNS only to one namespace",
    ...policies({
      ...denyIngress("kube-system"),
      spec: {
        podSelector: {},
        ingress: [
          {
            from: [
              { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "default" } } },
            ],
          },
        ],
      },
    }),
  },
];

/** The flags of `up` for sound clusters that cannot share one. */
export const soundFlags: readonly string[] = [
  "--network calico --nodes 2",
  "--network flannel --nodes 2 --disable dns",
  "--proxy-arg proxy-mode=userspace --nodes 2",
  "--runtime containerd --cluster-domain corp.test",
  "--pod-cidr fd00:10:244::/56 --service-cidr fd00:10:96::/112 --nodes 2",
];
