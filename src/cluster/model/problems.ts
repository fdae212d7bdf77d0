// What can be wrong with a cluster. `status`, `doctor` and `up` all report from this table.

import { UNINITIALIZED_TAINT } from "../../api/rules/well-known.ts";
import type { Cause } from "../../platform/component.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { Finding } from "./finding.ts";
import { remedy, startRemedy, upgradeRemedy } from "./remedy.ts";

export interface ProblemKind {
  /** An error makes the cluster not ready. A warning does not. */
  severity: "error" | "warning";
  /** Whether `up` refuses to start the cluster. */
  preventsStart?: true;
  /** @param subject what has the problem: a file, a node or a component */
  message(subject: string, detail: string): string;
  remedy(subject: string, detail: string): string;
}

const freeSpace = (): string =>
  `delete files on that file system, or pods and images that you do not need (${remedy("image prune --all --layer-cache")})`;
const renewalFailed = (): string =>
  `${remedy("logs")} shows why it was not renewed; fix that, or run ${remedy("down")} and ${startRemedy()}`;
const replaceKeys = (): string =>
  `restore both from a backup; or run ${remedy("down")}, delete both, and run ${startRemedy()}`;
const repairNetwork = (): string => "fix that cause; the node notices it within seconds";
const findBlockage = (): string =>
  `fix any conflict that is listed too, or else check the firewalls and links between the nodes, and see ${remedy("logs")}`;
const makeRoomForPods = (): string =>
  `delete pods, add nodes, or raise the kubelet's maxPods: ${remedy("up --kubelet-arg max-pods=250")}`;
const rewrite = (file: string): string =>
  `run ${remedy(["up", "--detach", "--kubeconfig", file])} to write it again`;

export const problemKinds = {
  NotResponding: {
    severity: "error",
    message: (pid) =>
      `process ${pid} of the cluster does not respond; it may be starting or stopping`,
    remedy: () =>
      `see ${remedy("logs")}; if it stays so, run ${remedy("down")} and ${startRemedy()}`,
  },
  ComponentUnhealthy: {
    severity: "error",
    message: (name, why) => `${name} is not healthy: ${why}`,
    remedy: () => `see ${remedy("logs")}`,
  },
  ComponentRemoved: {
    severity: "warning",
    message: (name, how) => `${name} was removed: ${how}`,
    remedy: () => "restore it, unless something else does its job",
  },
  LeaseTaken: {
    severity: "warning",
    message: (_, name) => `the built-in ${name} does nothing, because another one holds its Lease`,
    remedy: () =>
      "unless that one replaces it, stop it, or give it its own --leader-elect-resource-name",
  },
  LeaseShared: {
    severity: "warning",
    message: (_, name) =>
      `another ${name} holds the Lease and runs beside the built-in one, so both may place the same pods`,
    remedy: () =>
      "give it its own --leader-elect-resource-name, and only profiles that the built-in one lacks",
  },
  PodsNotScheduled: {
    severity: "error",
    message: (pod) => `no scheduler serves default-scheduler, so the pod ${pod} stays Pending`,
    remedy: () =>
      "start a scheduler with that profile, and give any other its own --leader-elect-resource-name",
  },
  ControllersIdle: {
    severity: "error",
    message: (deployment) =>
      `no controller acts on the Deployment ${deployment}, and the built-in controller manager stands by`,
    remedy: () =>
      "stop the other controller manager, or give it its own --leader-elect-resource-name",
  },
  DnsFailing: {
    severity: "error",
    message: (name, why) => `kube-dns does not resolve ${name}: ${why}`,
    remedy: () =>
      `check the Service kube-dns and the ConfigMap coredns in kube-system, and see ${remedy("logs")}`,
  },
  UpstreamDnsFailing: {
    severity: "warning",
    message: (_, why) => `pods cannot resolve names outside the cluster: ${why}`,
    remedy: () =>
      "check the machine's network and /etc/resolv.conf, and any forward line in the ConfigMap coredns",
  },
  PodTrafficBlocked: {
    severity: "error",
    message: (node, what) => `pods on node ${node} cannot reach ${what}`,
    remedy: findBlockage,
  },
  PodTrafficFailing: {
    severity: "warning",
    message: (node, what) => `in a test of the pod network, node ${node} did not reach ${what}`,
    remedy: () => `unless that is intended, ${findBlockage()}`,
  },
  RoutingConflict: {
    severity: "warning",
    message: (_, conflict) => conflict,
    remedy: (command) =>
      `exclude the cluster's CIDRs in the VPN or program that added it, or run '${command}'`,
  },
  FirewallConflict: {
    severity: "warning",
    message: (where, rule) => `a firewall rule on ${where} blocks the cluster's traffic: ${rule}`,
    remedy: () =>
      "delete that rule, or accept the cluster's CIDRs before it, in the firewall or VPN that added it",
  },
  PortBlocked: {
    severity: "warning",
    message: (ports) => `no rule names ${ports}, which drops by default`,
    remedy: (_, command) => `to admit everyone, run: ${command}`,
  },
  PortWillClose: {
    severity: "warning",
    message: (ports) =>
      `the upgrade closes ${ports}, except where your own rules admit: the running kubun admits everyone`,
    remedy: (_, command) => `to go on admitting everyone, first run: ${command}`,
  },
  NotTested: {
    severity: "warning",
    message: (what, why) => `${what} was not tested: ${why}`,
    remedy: (_, why) =>
      why.includes("ENOSPC")
        ? "free some space on the disk"
        : `see ${remedy("logs")}, and run ${remedy("doctor")} as root to check the firewall`,
  },
  AdmissionFailing: {
    severity: "warning",
    message: (what, why) => `${what} blocks or delays writes: ${why}`,
    remedy: () =>
      "repair it; or delete it with kubectl, if it is left from something that you uninstalled",
  },
  PodsRefused: {
    severity: "error",
    message: (step, why) => `no new pod can be ${step}: ${why}`,
    remedy: () => "repair or delete the webhook, policy or RBAC rule that refuses the request",
  },
  WebhookFailing: {
    severity: "warning",
    message: (what, why) => `the ${what} keeps failing: ${why}`,
    remedy: () => "repair its server, its certificate or its caBundle",
  },
  ApiServiceUnavailable: {
    severity: "warning",
    message: (name, why) =>
      `the APIService ${name} does not answer, which can block the deletion of namespaces: ${why}`,
    remedy: (name) => `repair its server, or run ${remedy(`kubectl delete apiservice ${name}`)}`,
  },
  EditIgnored: {
    severity: "warning",
    message: (_, edit) => edit,
    remedy: () => "correct the edit, or undo it",
  },
  ProxyPortInUse: {
    severity: "warning",
    message: (node, why) => `kube-proxy on node ${node} cannot listen on ${why}`,
    remedy: () => "free that port, or choose another; kube-proxy retries every 5 s",
  },
  NodePortsUnserved: {
    severity: "warning",
    message: (node, why) => `node ${node} serves no NodePorts: ${why}`,
    remedy: () => "compare that setting of kube-proxy with the output of 'ip address'",
  },
  TierMissing: {
    severity: "warning",
    message: (_, policies) =>
      `policies whose Calico tier does not exist are enforced after all others: ${policies}`,
    remedy: () => "create the tier, or delete these policies",
  },
  UplinkStopped: {
    severity: "warning",
    message: (pid, helper) =>
      `pods cannot reach other networks, because ${helper} (process ${pid}) is stopped`,
    remedy: (pid) => `run 'kill -CONT ${pid}'`,
  },
  Restarting: {
    severity: "error",
    message: (pid) => `process ${pid} of the cluster has exited, and is being restarted`,
    remedy: () => `wait a moment; ${remedy("logs")} shows why it exited`,
  },
  ContainersLeft: {
    severity: "warning",
    message: (pid) => `process ${pid} of the cluster has exited without stopping its containers`,
    remedy: () => `${startRemedy()} adopts those that still run, and ${remedy("down")} stops them`,
  },
  StopUnfinished: {
    severity: "warning",
    message: () => "a stop of the cluster was interrupted",
    remedy: () => `run ${remedy("down")} to finish it, or ${startRemedy()} to start again`,
  },
  NamespacesLost: {
    severity: "error",
    message: (pid) => `process ${pid}, which held the cluster's Linux namespaces, has exited`,
    remedy: () => `run ${startRemedy()}, which restarts all pods`,
  },
  CrashLoop: {
    severity: "warning",
    message: (what) => `a process is in a crash loop: ${what}`,
    remedy: () => `see ${remedy("logs")}; it is restarted with a delay of up to 30 s`,
  },
  QuorumLost: {
    severity: "error",
    message: (reachable, why) =>
      `etcd has no quorum, so nothing can be written: this machine reaches ${reachable} members, and ${why}`,
    remedy: () =>
      "start the other control plane machines, or repair the network; if all have new addresses, give one its old address back; if they are lost for good, see 'kubun machines recover --help'",
  },
  ControlPlaneDown: {
    severity: "warning",
    message: (name, why) => `the control plane machine ${name} does not respond: ${why}`,
    remedy: (name) =>
      `start it; if it is lost for good, run ${remedy(`machines remove ${name}`)} and join another`,
  },
  Superseded: {
    severity: "error",
    preventsStart: true,
    message: (server) =>
      `the cluster was restored or recovered at ${server}, so this control plane no longer serves`,
    remedy: () =>
      `to move this machine there with its volumes, create a control plane token there and run ${remedy("join URL --control-plane --token TOKEN --detach")}; otherwise run ${remedy("leave")}`,
  },
  UpgradeIncomplete: {
    severity: "warning",
    message: (names, version) =>
      `the API server on ${names} is not yet upgraded to Kubernetes ${version}`,
    remedy: (names) => `upgrade ${names} with --kubernetes-version, one machine at a time`,
  },
  OtherKubunVersion: {
    severity: "warning",
    message: (what, version) => `${what} runs kubun ${version}, not this version`,
    remedy: () => `to use this version, ${upgradeRemedy()}`,
  },
  TwoEtcdMembers: {
    severity: "warning",
    message: (names) => `etcd has two members (${names}), so the failure of either stops the API`,
    remedy: () => `join a third machine with ${remedy("token create --control-plane")}`,
  },
  JoinIncomplete: {
    severity: "warning",
    message: (name) =>
      `${name} has not finished joining the control plane, and its etcd member has no vote`,
    remedy: (name) =>
      `run 'kubun join' there again, or give it up with ${remedy(`machines remove ${name}`)}`,
  },
  KubeconfigUnusable: {
    severity: "error",
    message: (file, why) => `a request with the kubeconfig ${file} failed: ${why}`,
    remedy: (file) =>
      `fix any other problem first; then ${rewrite(file)}, after deleting it if it is damaged`,
  },
  KubeconfigMissing: {
    severity: "warning",
    message: (file, why) => `client access was not tested, because the kubeconfig ${file} ${why}`,
    remedy: rewrite,
  },
  CertificateExpiring: {
    severity: "warning",
    message: (file, date) => `the certificate ${file} expires on ${date}, and has not been renewed`,
    remedy: renewalFailed,
  },
  CertificateExpired: {
    severity: "error",
    message: (file, date) => `the certificate ${file} expired on ${date}`,
    remedy: renewalFailed,
  },
  CAExpiring: {
    severity: "warning",
    message: (file, date) => `the CA ${file} expires on ${date}`,
    remedy: () => `before then, run ${remedy("rotate")}`,
  },
  CAExpired: {
    severity: "error",
    preventsStart: true,
    message: (file, date) => `the CA ${file} expired on ${date}`,
    remedy: () => "set the machine's clock if it is wrong; otherwise create a new cluster",
  },
  RotationUnfinished: {
    severity: "warning",
    message: (time) =>
      `the key rotation that began at ${time} has not finished, and old keys may still be valid`,
    remedy: () => `unless it is still running, run ${remedy("rotate")}`,
  },
  CADamaged: {
    severity: "error",
    preventsStart: true,
    message: (dir) => `ca.crt or ca.key in ${dir} is missing or damaged, or they do not match`,
    remedy: () => `${replaceKeys()} for a new CA, which invalidates all client certificates`,
  },
  ServiceAccountKeyDamaged: {
    severity: "error",
    preventsStart: true,
    message: (dir) => `sa.key or sa.pub in ${dir} is missing or damaged, or they do not match`,
    remedy: () => `${replaceKeys()} for new keys, which invalidates all service account tokens`,
  },
  StoreLogMissing: {
    severity: "error",
    preventsStart: true,
    message: (dir) =>
      `etcd's write-ahead log in ${dir} is missing, and the cluster's objects can't be loaded without it`,
    remedy: () =>
      `if the cluster still runs, export its objects with kubectl first; then put the files back, or keep the last snapshot's objects with ${remedy("down")}, ${remedy("etcd repair")} and ${startRemedy()}, or create a cluster from a backup with 'kubun restore FILE --name NEW', or delete the cluster and its volumes with ${remedy("down --purge")}`,
  },
  StoreDamaged: {
    severity: "error",
    preventsStart: true,
    message: (dir, where) => `etcd's files in ${dir} are damaged: ${where}`,
    remedy: () =>
      `keep what is readable with ${remedy("etcd repair")} and ${startRemedy()}, or create a cluster from a backup with 'kubun restore FILE --name NEW'`,
  },
  NetworkPoliciesNotEnforced: {
    severity: "warning",
    message: (warning) => warning,
    remedy: () =>
      `do not rely on them; they need the nftables mode, and ${remedy("doctor")} shows whether the machine supports it`,
  },
  BackupFailing: {
    severity: "warning",
    message: (to, why) => `the scheduled backup to ${to} fails: ${why}`,
    remedy: () =>
      "fix the cause, or change --backup-to; the backup is tried again, first after five minutes",
  },
  BackupIncomplete: {
    severity: "warning",
    message: (file, missing) => `the last backup, ${file}, lacks ${missing}`,
    remedy: () => "fix that cause, or delete the PVC or workload that needs it, and back up again",
  },
  VolumeWaiting: {
    severity: "warning",
    message: (volumes) =>
      `the data of these volumes waits for their nodes on other machines: ${volumes}`,
    remedy: () =>
      `wait while a connected machine receives it; join each other machine, or one with its node's name; or give it up with ${remedy("machines remove MACHINE")}, and its volumes move to another node`,
  },
  VolumeSetAside: {
    severity: "warning",
    message: (_, places) =>
      `these volumes have the backup's data again, and their newer data was set aside: ${places}`,
    remedy: (record) =>
      `copy what you need, delete those directories on their machines, and delete ${record}`,
  },
  VolumeMissing: {
    severity: "error",
    message: (path, claim) =>
      `the data of the PVC ${claim} is missing, so its pods cannot start: ${path} does not exist`,
    remedy: (path) =>
      `copy its data there; or, to start with an empty volume, run 'mkdir -p -m 777 ${path}' as the directory's owner`,
  },
  ImagesMissing: {
    severity: "error",
    message: (images) =>
      `pods wait for images that were not restored and cannot be pulled: ${images}`,
    remedy: () => "build or import them again, or make their registry reachable",
  },
  DiskNearlyFull: {
    severity: "warning",
    message: (dir, free) => `the file system of ${dir} has only ${free} free`,
    remedy: freeSpace,
  },
  DiskFull: {
    severity: "error",
    message: (dir, free) =>
      `the file system of ${dir} is full (${free} free), so pods and writes may fail`,
    remedy: freeSpace,
  },
  InodesLow: {
    severity: "warning",
    message: (dir, free) => `the file system of ${dir} has only ${free} free inodes`,
    remedy: freeSpace,
  },
  InodesExhausted: {
    severity: "error",
    message: (dir, free) =>
      `the file system of ${dir} is out of inodes (${free} free): pods can't start`,
    remedy: freeSpace,
  },
  NodeNotReady: {
    severity: "error",
    message: (node, why) => `node ${node} is not ready: ${why}`,
    remedy: (node) =>
      `see ${remedy(`kubectl describe node ${node}`)} and ${remedy("logs kubelet")}`,
  },
  PodNetworkDown: {
    severity: "error",
    message: (node, why) => `the pods of node ${node} are cut off, so it takes no new ones: ${why}`,
    remedy: repairNetwork,
  },
  PodNetworkFailing: {
    severity: "warning",
    message: (node, why) => `the pod network of node ${node} does not work: ${why}`,
    remedy: repairNetwork,
  },
  ApiServerUnreachable: {
    severity: "error",
    message: (server, why) => `the API server ${server} does not answer: ${why}`,
    remedy: (server) =>
      `start its machine, or repair the network; if it has a new address, run ${remedy(`join https://ADDRESS:${urlPort(server)} --detach`)}`,
  },
  NodeCannotStartPods: {
    severity: "error",
    message: (node, why) => `node ${node} can start no pod: ${why}`,
    remedy: (node) =>
      `see ${remedy(`kubectl describe node ${node}`)}, and run ${remedy("doctor")} to check the machine`,
  },
  PodSandboxFailing: {
    severity: "warning",
    message: (node, why) => `node ${node} fails to create the sandbox of ${why}`,
    remedy: () => `check the pod's spec, and run ${remedy("doctor")} to check the machine`,
  },
  PodStartFailing: {
    severity: "warning",
    message: (node, why) => `node ${node} fails to set up ${why}`,
    remedy: () => `see ${remedy("logs kubelet")}, and run ${remedy("doctor")} to check the machine`,
  },
  NodeFull: {
    severity: "warning",
    message: (node, limit) => `node ${node} has reached its limit of ${limit} pods`,
    remedy: makeRoomForPods,
  },
  AllNodesFull: {
    severity: "error",
    message: () => "every node that is not cordoned is full, so new pods stay Pending",
    remedy: makeRoomForPods,
  },
  NodesUninitialized: {
    severity: "error",
    message: () => "every node waits for a cloud controller manager, so new pods stay Pending",
    remedy: (node) =>
      `install one; or run ${remedy("up --kubelet-arg cloud-provider-")} and ${remedy(`kubectl taint node ${node} ${UNINITIALIZED_TAINT}-`)}`,
  },
  AllNodesCordoned: {
    severity: "error",
    message: () => "every node is cordoned, so new pods stay Pending",
    remedy: (node) => `run ${remedy(`kubectl uncordon ${node}`)}`,
  },
  // Only a warning where the cluster is reserved for pods that tolerate the taint.
  AllNodesTainted: {
    severity: "error",
    message: () =>
      "every node that takes pods is tainted, so new pods without a toleration stay Pending",
    remedy: (node, key) => `run ${remedy(`kubectl taint node ${node} ${key}-`)}`,
  },
} as const satisfies Record<string, ProblemKind>;

export type ProblemCode = keyof typeof problemKinds;

/** A finding from this table. */
export interface Problem extends Finding {
  code: ProblemCode;
  severity: ProblemKind["severity"];
  remedy: string;
  cause?: Cause;
}

export function problem(code: ProblemCode, subject: string, detail = ""): Problem {
  const kind: ProblemKind = problemKinds[code];
  return {
    code,
    severity: kind.severity,
    subject,
    message: kind.message(subject, detail),
    remedy: kind.remedy(subject, detail),
  };
}

export { isError } from "./finding.ts";

/** A cluster of a later version may report a code that is not in this table. */
export const preventsStart = ({ code }: Problem): boolean =>
  "preventsStart" in (problemKinds[code] ?? {});
