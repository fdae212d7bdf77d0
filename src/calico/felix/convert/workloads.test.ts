import { expect, test } from "bun:test";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import { matches } from "../../../api/rules/calico-selector.ts";
import { parseSelector } from "../../../api/rules/calico-selector-text.ts";
import {
  namespaceProfile,
  podEndpoint,
  serviceAccountProfile,
} from "../../kubernetes/workloads.ts";
import type { Profile } from "../../resources/workloads.ts";
import { Graph } from "../graph/graph.ts";
import { isAllowed } from "../graph/verdict.ts";
import type { Member } from "../model/types.ts";
import { memberOfPod, namespaceLabels, serviceAccountLabelsOf } from "./kubernetes.ts";
import { profilePolicy, withProfiles, workloadMember } from "./workloads.ts";

const pod: coreV1.Pod = {
  metadata: { name: "web", namespace: "x", labels: { "pcns.team": "red", "pcsa.role": "admin" } },
  spec: {
    serviceAccountName: "robot",
    containers: [],
    initContainers: [{ name: "setup", ports: [{ name: "progress", containerPort: 81 }] }],
  },
  status: { podIP: "10.0.0.2" },
};
const attachment = { node: "n", endpoint: "eth0", interfaceName: "c", ipNetworks: ["10.0.0.2"] };
const stored = workloadMember(podEndpoint(pod, attachment));

test.each<[string, Member]>([
  ["Kubernetes", memberOfPod(pod, [namespaceLabels("x"), serviceAccountLabelsOf("robot")])!],
  [
    "etcd",
    withProfiles(stored, [
      namespaceProfile({ metadata: { name: "x" } }),
      serviceAccountProfile({ metadata: { name: "robot", namespace: "x" } }),
    ]),
  ],
])(
  "on %s, a pod inherits its ServiceAccount's name, and cannot imitate inherited labels",
  (_, member) => {
    const has = (text: string): boolean => matches(parseSelector(text), member.labels);
    expect(has("pcsa.projectcalico.org/name == 'robot'")).toBe(true);
    expect(has("has(pcns.team) || has(pcsa.role)")).toBe(false);
    expect(member.ports).toEqual([{ name: "progress", protocol: 6, port: 81 }]);
  },
);

test.each([
  [[["Pass", "Deny"], ["Allow"]], true],
  [[["Pass", "Allow"]], false],
  [[[], ["Pass"], ["Deny"]], false],
])("a Pass continues with the next profile, so that %j allows: %p", (actions, allows) => {
  const graph = new Graph();
  const profiles = actions.map(
    (each, i) =>
      ({
        metadata: { name: `p${i}` },
        spec: { ingress: each.map((action) => ({ action })) },
      }) as Profile,
  );
  for (const policy of profiles.map(profilePolicy)) graph.setPolicy(policy.name, policy);
  graph.setMember("web", withProfiles(stored, profiles), true);
  const flow = {
    family: "IPv4",
    protocol: 6,
    source: "10.0.0.3",
    destination: "10.0.0.2",
  } as const;
  expect(isAllowed(graph, flow)).toBe(allows);
});
