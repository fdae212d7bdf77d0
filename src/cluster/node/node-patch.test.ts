import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { NODE_PORTS_ANNOTATION } from "../../api/rules/node-firewall.ts";
import { type MachineNetworkStatus, nodePatch, userMetadataOf } from "./node-patch.ts";
import { ATTACH_DETACH_ANNOTATION } from "./registration.ts";

const REFLECTOR = "projectcalico.org/RouteReflectorClusterID";
const node = (uid: string, labels = {}, annotations = {}, conditions: object[] = []): core.Node =>
  ({
    metadata: { uid, labels, annotations: { [ATTACH_DETACH_ANNOTATION]: "true", ...annotations } },
    spec: {},
    status: { conditions },
  }) as core.Node;

test("a new Node gets the user's labels and network settings back, and an existing one does not", () => {
  const labels = { rack: "1", tier: "old", flagged: "a", "node-role.kubernetes.io/edge": "" };
  const saved = userMetadataOf(
    node("a", labels, { [REFLECTOR]: "224.0.0.1", "kubun.dev/leaving": "" }),
    { flagged: "a" },
  );
  expect(nodePatch(node("a"), saved, undefined, 0)).toBeUndefined();
  expect(nodePatch(node("b", { tier: "new" }), saved, undefined, 0)).toEqual({
    metadata: { labels: { rack: "1" }, annotations: { [REFLECTOR]: "224.0.0.1" } },
  });
});

test.each<[object | undefined, MachineNetworkStatus["outage"], string | undefined]>([
  [undefined, undefined, undefined],
  [{ status: "True", reason: "NoRouteCreated" }, undefined, undefined],
  [{ status: "False", reason: "FlannelIsUp" }, { message: "m", isConfirmed: false }, "Unknown"],
  [
    { status: "Unknown", reason: "PodNetworkBroken", message: "m" },
    { message: "m", isConfirmed: true },
    "True",
  ],
  [
    { status: "True", reason: "PodNetworkBroken", message: "m" },
    { message: "m", isConfirmed: true },
    undefined,
  ],
  [{ status: "True", reason: "PodNetworkBroken" }, undefined, "False"],
])("NetworkUnavailable %j with the outage %j is set to %p", (before, outage, status) => {
  const conditions = before ? [{ type: "NetworkUnavailable", ...before }] : [];
  const patch = nodePatch(
    node("a", {}, {}, conditions),
    undefined,
    { addresses: undefined, outage },
    0,
  ) as core.Node | undefined;
  expect<unknown>(patch?.status?.conditions?.[0]?.status).toBe(status);
});

test.each([
  [[], undefined],
  [["primary", "192.0.2.0/24"], undefined],
  [["192.0.2.0/24", "2001:db8::/64"], "192.0.2.0/24,2001:db8::/64"],
])("a node with the node port addresses %j publishes %p", (addresses, published) => {
  const unset = undefined;
  const patch = nodePatch(node("a"), unset, unset, 0, unset, unset, unset, addresses) as
    | core.Node
    | undefined;
  expect<unknown>(patch?.metadata.annotations?.[NODE_PORTS_ANNOTATION]).toBe(published);
});
