import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { Columns } from "./columns.ts";
import {
  type ClusterEvent,
  isPodWorthRequeuing,
  nodeEvents,
  type Plugin,
  podEvents,
} from "./hints.ts";
import { podInfo } from "./pod-info.ts";
import { defaultProfile, node, pod } from "./testing.ts";

const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "data" } }];
const term = (app: string) => ({ topologyKey: "zone", labelSelector: { matchLabels: { app } } });
const pending = pod("pending", {
  requests: { cpu: "4" },
  spec: {
    volumes,
    nodeSelector: { zone: "x" },
    topologySpreadConstraints: [
      { ...term("peer"), maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" },
    ],
    affinity: {
      podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term("friend")] },
      podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term("rival")] },
    },
  },
});

function bound(
  app: string,
  { spec, ...options }: Parameters<typeof pod>[1] = {},
  namespace = "default",
): core.Pod {
  return {
    ...pod("other", { ...options, spec: { nodeName: "n", ...spec } }),
    metadata: { name: "other", namespace, labels: { app } },
  };
}
const finished = (before: core.Pod): ClusterEvent[] =>
  podEvents(before, { ...before, status: { phase: "Failed" } });
const claim = (name: string): ClusterEvent[] => [
  { resource: "claim", claim: { metadata: { name, namespace: "default" }, spec: {} } },
];
const taints: core.Taint[] = [{ key: "k", effect: "NoSchedule" }];
const inZone = node("n", { labels: { zone: "x" } });
const peer = bound("peer");

const plugins: Plugin[] = [
  "NodeUnschedulable",
  "TaintToleration",
  "NodeAffinity",
  "NodePorts",
  "NodeResourcesFit",
  "VolumeBinding",
  "NodeVolumeLimits",
  "VolumeRestrictions",
  "PodTopologySpread",
  "InterPodAffinity",
];

test.each<[change: string, ClusterEvent[], Plugin[]]>([
  ["a heartbeat", nodeEvents(inZone, inZone), []],
  [
    "a new node",
    [{ resource: "node", change: "added", node: inZone }],
    plugins.filter((p) => p !== "VolumeRestrictions"),
  ],
  [
    "a deleted node",
    [{ resource: "node", change: "removed", node: inZone }],
    ["PodTopologySpread", "InterPodAffinity"],
  ],
  [
    "an uncordoned node",
    nodeEvents(node("n", { taints, unschedulable: true }), node("n", { taints })),
    ["NodeUnschedulable"],
  ],
  [
    "a removed taint",
    nodeEvents(node("n", { taints, unschedulable: true }), node("n", { unschedulable: true })),
    ["TaintToleration"],
  ],
  [
    "a node that grew enough",
    nodeEvents(node("n", { cpu: "1", labels: { zone: "x" } }), inZone),
    ["NodeResourcesFit"],
  ],
  [
    "a node that is still too small",
    nodeEvents(node("n", { cpu: "1" }), node("n", { cpu: "3" })),
    [],
  ],
  [
    "a node that joined the zone",
    nodeEvents(node("n"), inZone),
    ["NodeAffinity", "VolumeBinding", "PodTopologySpread", "InterPodAffinity"],
  ],
  [
    "a node that left it",
    nodeEvents(inZone, node("n")),
    ["VolumeBinding", "PodTopologySpread", "InterPodAffinity"],
  ],
  ["its own PVC", claim("data"), ["VolumeBinding", "NodeVolumeLimits"]],
  ["another PVC", claim("other"), []],
  ["a new PV (kubernetes#133929)", [{ resource: "volume" }], ["VolumeBinding", "NodeVolumeLimits"]],
  ["a DeviceClass", [{ resource: "deviceclass" }], ["NodeResourcesFit"]],
  ["a namespace's labels", [{ resource: "namespace" }], ["InterPodAffinity"]],
  ["a pod's status", podEvents(peer, peer), []],
  [
    "a new pod that it avoids",
    podEvents(undefined, bound("rival", { hostPort: 80, spec: { volumes } })),
    [],
  ],
  ["a new pod that it seeks", podEvents(undefined, bound("friend")), ["InterPodAffinity"]],
  ["a pod that got the label", podEvents(bound("none"), bound("friend")), ["InterPodAffinity"]],
  [
    "a pod that changed sides",
    podEvents(bound("rival"), peer),
    ["PodTopologySpread", "InterPodAffinity"],
  ],
  ["an unrelated label", podEvents(bound("none"), bound("other")), []],
  [
    "a terminating peer",
    podEvents(peer, { ...peer, metadata: { ...peer.metadata, deletionTimestamp: "now" } }),
    ["PodTopologySpread"],
  ],
  [
    "a resized peer",
    podEvents(peer, { ...peer, metadata: { ...peer.metadata, generation: 2 } }),
    ["NodeResourcesFit"],
  ],
  [
    "the end of a pod that it avoids",
    finished(bound("rival")),
    ["NodeResourcesFit", "InterPodAffinity"],
  ],
  [
    "a free host port",
    finished(bound("friend", { hostPort: 80 })),
    ["NodePorts", "NodeResourcesFit"],
  ],
  [
    "a free PVC",
    finished(bound("none", { spec: { volumes } })),
    ["NodeResourcesFit", "NodeVolumeLimits", "VolumeRestrictions"],
  ],
  [
    "a failed binding with a PVC",
    finished(bound("peer", { spec: { volumes, nodeName: "" } }, "other")),
    ["NodeResourcesFit", "VolumeBinding", "NodeVolumeLimits"],
  ],
  ["its own failed binding", finished(pending), []],
])("%s retries a pod only for the plugins that it can satisfy", (_, events, expected) => {
  const info = podInfo(pending, new Columns(), defaultProfile);
  const retries = (plugin: Plugin) =>
    events.some((event) => isPodWorthRequeuing(info, new Set([plugin]), event));
  expect(plugins.filter(retries)).toEqual(expected);
});
