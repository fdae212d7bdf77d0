import { describe, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { hostnameOf } from "../provisioned.ts";
import { onNode, placeVolume, usersOf } from "./placement.ts";

const node = (name: string, status = "True", taints: object[] = []) =>
  ({
    metadata: { name, labels: { "kubernetes.io/hostname": name } },
    spec: { taints },
    status: { conditions: [{ type: "Ready", status }] },
  }) as core.Node;

const unplaced = { metadata: {}, spec: { claimRef: { namespace: "team", name: "data-db-0" } } };
const nowhere = { required: { nodeSelectorTerms: [] } };
const volume = onNode(
  { ...unplaced, spec: { ...unplaced.spec, nodeAffinity: nowhere } },
  node("worker"),
);

describe("a restored volume", () => {
  const anywhere = { containers: [] };
  const onB = { containers: [], nodeSelector: { "kubernetes.io/hostname": "b" } };
  const tainted = node("own", "True", [{ key: "control-plane", effect: "NoSchedule" }]);

  test.each<[string, core.PodSpec, core.Node[], string | undefined]>([
    ["stays with its node", anywhere, [node("own"), node("worker")], "worker"],
    ["waits for its node", anywhere, [node("own"), node("worker", "Unknown")], undefined],
    ["moves to this machine", anywhere, [node("a"), node("own")], "own"],
    [
      "avoids a taint and a node that is down",
      anywhere,
      [tainted, node("b"), node("a", "False")],
      "b",
    ],
    ["takes the first of equal nodes", anywhere, [node("b"), node("a"), node("c")], "a"],
    [
      "accepts a taint that its pod tolerates",
      { ...anywhere, tolerations: [{ operator: "Exists" }] },
      [tainted],
      "own",
    ],
    ["follows its pod's selector", onB, [node("own"), node("b")], "b"],
    ["waits for a node that its pod accepts", onB, [node("own")], undefined],
  ])("%s", (_, pod, nodes, expected) => {
    const placed = placeVolume(volume, [pod], nodes, ["own"]).node;
    expect(placed && hostnameOf(onNode(volume, placed))).toBe(expected);
  });

  test("is used by a StatefulSet without pods, but by no finished pod or other namespace", () => {
    const metadata = { name: "db", namespace: "team" };
    const spec = { volumes: [{ name: "a", persistentVolumeClaim: { claimName: "data-db-0" } }] };
    const set = { volumeClaimTemplates: [{ metadata: { name: "data" } }], template: { spec: onB } };
    const pod = { apiVersion: "v1", kind: "Pod", metadata, spec };
    const objects = [
      { apiVersion: "apps/v1", kind: "StatefulSet", metadata, spec: set },
      pod,
      { ...pod, status: { phase: "Failed" } },
      { ...pod, metadata: { ...metadata, namespace: "other" } },
      { ...pod, spec: {} },
    ];
    expect<unknown>(usersOf(volume, objects as KubeObject[])).toEqual([onB, spec]);
  });

  test("needs a node that suits all its pods", () => {
    const nodes = [node("own"), node("b")];
    expect(placeVolume(volume, [anywhere, onB], nodes, ["own"]).node).toBe(nodes[1]!);
  });

  test("keeps an affinity that matches, and otherwise names the node's hostname", () => {
    const renamed = {
      metadata: { name: "b", labels: { "kubernetes.io/hostname": "host" } },
      spec: {},
    };
    expect(onNode(unplaced, node("b"))).toEqual(unplaced);
    expect(hostnameOf(onNode(volume, renamed))).toBe("host");
  });

  const mounting = (claimName: string) => ({
    volumes: [{ name: "tmp" }, { name: "a", persistentVolumeClaim: { claimName } }],
  });
  const template = { spec: mounting("data-db-0") };
  const owned = { ownerReferences: [{ uid: "1" }] };
  const claiming = (...names: string[]) => ({
    template: { spec: {} },
    volumeClaimTemplates: names.map((name) => ({ metadata: { name } })),
  });

  test.each<[string, string, object, object, boolean]>([
    ["a ReplicaSet of its own", "ReplicaSet", {}, { template }, true],
    ["a Deployment's revision", "ReplicaSet", owned, { template }, false],
    ["an operator's Deployment", "Deployment", owned, { template }, true],
    ["a StatefulSet with two volumes", "StatefulSet", {}, claiming("logs", "data"), true],
    ["another StatefulSet", "StatefulSet", { name: "web" }, claiming("data"), false],
    ["a pod with another PVC", "Pod", {}, mounting("logs"), false],
    [
      "the pod of an ephemeral volume",
      "Pod",
      { name: "data" },
      { volumes: [{ name: "db-0", ephemeral: {} }] },
      true,
    ],
    ["an object without pods", "Service", {}, {}, false],
  ])("knows whether %s uses it", (_, kind, fields, spec, isUser) => {
    const apiVersion = /^(Pod|Service)$/.test(kind) ? "v1" : "apps/v1";
    const object = {
      apiVersion,
      kind,
      metadata: { name: "db", namespace: "team", ...fields },
      spec,
    };
    expect(usersOf(volume, [object])).toHaveLength(isUser ? 1 : 0);
  });
});
