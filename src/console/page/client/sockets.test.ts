import { afterEach, beforeEach, expect, jest, spyOn, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { ENDPOINT_SLICE, type Snapshot } from "../model/applications/snapshot.ts";
import { backend } from "../model/backend.ts";
import { SocketReader } from "./sockets.ts";

const { signal } = new AbortController();
const sockets = { p: [{ protocol: "TCP" as const, address: "::", port: 80 }] };

/** The snapshots' time is 1000. */
const podOf = ({ ready = "False", since = 900, ...status }: Record<string, string | number>) =>
  ({
    metadata: { uid: "p" },
    spec: { nodeName: "n" },
    status: {
      phase: "Running",
      conditions: [{ type: "Ready", status: ready }],
      containerStatuses: [
        { state: { running: { startedAt: new Date(Number(since) * 1000).toISOString() } } },
      ],
      ...status,
    },
  }) as unknown as core.Pod;

function snapshotOf(pod: core.Pod, endpoint = "other"): Snapshot {
  const slice = { metadata: {}, endpoints: [{ targetRef: { uid: endpoint } }] };
  const objects = new Map<string, KubeObject[]>([
    ["/Pod", [pod]],
    [ENDPOINT_SLICE, [slice]],
  ]);
  return { namespace: "shop", objects, events: [], blockedPorts: [], now: 1_000_000 };
}

let paths: string[];
beforeEach(() => {
  paths = [];
  spyOn(backend, "fetch").mockImplementation(async (path) => {
    paths.push(path);
    return Response.json(sockets);
  });
});
afterEach(() => void jest.restoreAllMocks());

test.each<[string, core.Pod, string, boolean]>([
  ["is behind a Service", podOf({ ready: "True" }), "p", true],
  ["runs, but is not ready", podOf({}), "other", true],
  ["is ready, behind no Service", podOf({ ready: "True" }), "other", false],
  ["is pending", podOf({ phase: "Pending" }), "other", false],
  ["has just started", podOf({ since: 999 }), "p", false],
  ["is simulated", podOf({ hostIP: "250.0.0.1" }), "p", false],
])("whether the node is asked about a pod that %s", async (_, pod, endpoint, isAsked) => {
  const reader = new SocketReader();
  expect(await reader.refresh(snapshotOf(pod, endpoint), signal)).toBe(isAsked);
  expect(paths).toEqual(isAsked ? ["/api/v1/nodes/n/proxy/sockets?namespace=shop"] : []);
  expect(reader.socketsOf([pod])).toEqual(isAsked ? sockets : {});
});

test.each([
  ["restarted", podOf({ since: 950 })],
  ["become ready", podOf({ ready: "True" })],
])("the sockets of a pod that has %s are unknown until the next reading", async (_, later) => {
  const now = spyOn(performance, "now").mockReturnValue(0);
  const reader = new SocketReader();
  await reader.refresh(snapshotOf(podOf({}), "p"), signal);
  expect(await reader.refresh(snapshotOf(later, "p"), signal)).toBe(false);
  expect(reader.socketsOf([later])).toEqual({});
  now.mockReturnValue(4000);
  expect(await reader.refresh(snapshotOf(later, "p"), signal)).toBe(true);
  expect(reader.socketsOf([later])).toEqual(sockets);
});
