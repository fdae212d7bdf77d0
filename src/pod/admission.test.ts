import { describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { defaultGates } from "../testing/default-version.ts";
import { type AdmissionContext, admissionFailure } from "./admission.ts";
import { CONFIG_SOURCE_ANNOTATION } from "./labels.ts";
import { SysctlAllowlist } from "./sysctls.ts";
import { makePod as anyPod } from "./testing.ts";

const place: AdmissionContext = {
  allocatable: { pods: 3, cpu: "2", memory: "1Gi", "ephemeral-storage": "10Gi" },
  node: {
    metadata: { name: "n1", labels: { disk: "ssd" } },
    spec: {
      taints: [
        { key: "old", effect: "NoSchedule" },
        { key: "down", value: "1", effect: "NoExecute" },
      ],
    },
  },
  sysctls: new SysctlAllowlist([], defaultGates),
  apparmor: false,
  pressureConditions: () => [],
};
const tolerations: coreV1.Toleration[] = [{ key: "down", operator: "Exists" }];
const makePod = (
  spec: Partial<coreV1.PodSpec> = {},
  metadata: Partial<coreV1.Pod["metadata"]> = {},
) => anyPod({ tolerations, ...spec }, metadata);
const affinity = (values: string[]): coreV1.Affinity => ({
  nodeAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: {
      nodeSelectorTerms: [{ matchExpressions: [{ key: "disk", operator: "In", values }] }],
    },
  },
});
const podRequesting = (requests: Record<string, string>, more: Partial<coreV1.PodSpec> = {}) =>
  makePod({ containers: [{ name: "a", image: "img:1", resources: { requests } }], ...more });
const opens = (port: coreV1.ContainerPort, more: Partial<coreV1.PodSpec> = {}) =>
  makePod({ containers: [{ name: "a", image: "img:1", ports: [port] }], ...more });

describe("a pod is refused", () => {
  const cases: [
    title: string,
    pod: coreV1.Pod,
    others: coreV1.Pod[],
    reason: string | undefined,
    message?: string,
  ][] = [
    [
      "never on an empty node that has room",
      podRequesting({ cpu: "2", memory: "1Gi" }),
      [],
      undefined,
    ],
    [
      "where the node is full of pods",
      makePod(),
      [makePod(), makePod(), makePod()],
      "OutOfpods",
      "Node didn't have enough resource: pods, requested: 1, used: 3, capacity: 3",
    ],
    [
      "where processors are taken",
      podRequesting({ cpu: "600m" }),
      [podRequesting({ cpu: "1" }), podRequesting({ cpu: "500m" })],
      "OutOfcpu",
      "Node didn't have enough resource: cpu, requested: 600, used: 1500, capacity: 2000",
    ],
    [
      "where the node has no huge pages",
      podRequesting({ memory: "1Mi", "hugepages-2Mi": "2Mi" }),
      [],
      "OutOfhugepages-2Mi",
      "Node didn't have enough resource: hugepages-2Mi, requested: 2097152, used: 0, capacity: 0",
    ],
    [
      "where memory is taken",
      podRequesting({ memory: "2Gi" }),
      [],
      "OutOfmemory",
      "Node didn't have enough resource: memory, requested: 2147483648, used: 0, capacity: 1073741824",
    ],
    [
      "where storage is taken",
      podRequesting({ "ephemeral-storage": "11Gi" }),
      [],
      "OutOfephemeral-storage",
    ],
    [
      "but not for what the node lacks and it does not ask for",
      makePod(),
      [podRequesting({ cpu: "5" })],
      undefined,
    ],
    [
      "where another has its host port",
      opens({ containerPort: 80, hostPort: 80 }),
      [opens({ containerPort: 1, hostPort: 80 })],
      "NodePorts",
      "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
    ],
    [
      "but not for a host port of another protocol",
      opens({ containerPort: 80, hostPort: 80 }),
      [opens({ containerPort: 80, hostPort: 80, protocol: "UDP" })],
      undefined,
    ],
    [
      "but not for one of another address",
      opens({ containerPort: 80, hostPort: 80, hostIP: "127.0.0.1" }),
      [opens({ containerPort: 80, hostPort: 80, hostIP: "127.0.0.2" })],
      undefined,
    ],
    [
      "where it would listen on all addresses and another has one",
      opens({ containerPort: 80 }, { hostNetwork: true }),
      [opens({ containerPort: 80, hostPort: 80, hostIP: "127.0.0.2" })],
      "NodePorts",
    ],
    [
      "where the node lacks a label that it selects",
      makePod({ nodeSelector: { disk: "hdd" } }),
      [],
      "NodeAffinity",
      "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
    ],
    [
      "where its affinity wants another",
      makePod({ affinity: affinity(["hdd"]) }),
      [],
      "NodeAffinity",
    ],
    [
      "but not where both fit",
      makePod({ nodeSelector: { disk: "ssd" }, affinity: affinity(["hdd", "ssd"]) }),
      [],
      undefined,
    ],
    ["where it names another node", makePod({ nodeName: "n2" }), [], "NodeName"],
    [
      "that is of another system",
      makePod({ os: { name: "windows" } }),
      [],
      "PodOSNotSupported",
      "Failed to admit pod as the OS field doesn't match node OS",
    ],
    [
      "that says so by a label",
      makePod({}, { labels: { "kubernetes.io/os": "windows" } }),
      [],
      "PodOSSelectorNodeLabelDoesNotMatch",
    ],
    [
      "where the node has a NoExecute taint that it does not tolerate",
      makePod({ tolerations: [{ key: "old", operator: "Exists" }] }),
      [],
      "TaintToleration",
      "Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate",
    ],
    [
      "but not a static one for that",
      makePod({ tolerations: [] }, { annotations: { [CONFIG_SOURCE_ANNOTATION]: "file" } }),
      [],
      undefined,
    ],
    [
      "that would set the machine's kernel",
      makePod({ securityContext: { sysctls: [{ name: "vm.swappiness", value: "1" }] } }),
      [],
      "SysctlForbidden",
      'forbidden sysctl: "vm.swappiness" not allowlisted',
    ],
    [
      "that wants to be kept in by an AppArmor that is not there",
      makePod({
        containers: [
          { name: "a", securityContext: { appArmorProfile: { type: "RuntimeDefault" } } },
        ],
      }),
      [],
      "AppArmor",
      "Cannot enforce AppArmor: AppArmor is not enabled on the host",
    ],
    [
      "but not one that wants none",
      makePod({ securityContext: { appArmorProfile: { type: "Unconfined" } } }),
      [],
      undefined,
    ],
    [
      "that needs what its runtime can't",
      makePod({ securityContext: { supplementalGroupsPolicy: "Strict" } }),
      [],
      "SupplementalGroupsPolicyNotSupported",
    ],
  ];
  for (const [title, pod, others, reason, message] of cases)
    test(title, () => {
      const answer = admissionFailure(pod, others, place);
      expect(answer?.reason).toBe(reason);
      if (message) expect(answer?.message).toBe(message);
    });
});
