import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { tmpdir } from "node:os";
import { create } from "@bufbuild/protobuf";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { withDefaults } from "../../api/options/settings.ts";
import { notFound } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { leases, nodes } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { StatusResponseSchema } from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { eventually } from "../../testing/until.ts";
import type { Cri } from "../cri/client.ts";
import { KubeletTestApi } from "../testing/api.ts";
import { NodeAgent } from "./agent.ts";
import { readMachineInfo } from "./machine.ts";
import { nodeOptions } from "./settings.ts";

const target = { ...nodes, name: "n1" };
const healthy = ["RuntimeReady", "NetworkReady"].map((type) => ({ type, status: true }));
const cri = {
  runtime: {
    status: async () => ({ status: { conditions: healthy }, runtimeHandlers: [] }),
    version: async () => ({ runtimeName: "test", runtimeVersion: "1" }),
    updateRuntimeConfig: () => Promise.reject(new RpcError(Code.Unimplemented, "no such call")),
  },
  image: { listImages: async () => ({ images: [] }) },
} as unknown as Cri;

let api: KubeletTestApi;
let agent: NodeAgent;
let plegError: string | undefined;
let address: string;
let clock: SimulatedClock;
beforeEach(async () => {
  address = "10.0.0.1";
  clock = new SimulatedClock();
  api = new KubeletTestApi();
  plegError = undefined;
  agent = new NodeAgent({
    transport: api,
    cri,
    events: { event() {} },
    log: logger("agent-test"),
    machine: readMachineInfo(DEFAULT_VERSION),
    name: "n1",
    settings: withDefaults(nodeOptions, {}),
    ips: ["10.0.0.1"],
    findIP: () => address,
    labels: {},
    taints: [],
    register: true,
    maxPods: 110,
    rootDir: tmpdir(),
    port: () => 10250,
    podCIDR: "10.244.0.0/24",
    unschedulable: true,
    allocatable: {},
    pressureConditions: () => [],
    devices: () => ({ capacity: {}, allocatable: {} }),
    volumesInUse: async () => [],
    plegError: () => plegError,
    notReadyReasons: () => [],
    clock,
  });
  await agent.start();
  await agent.update();
});
afterEach(() => agent.stop());

const conditions = async () => (await api.get<coreV1.Node>(target)).status!.conditions!;
const ready = async () => (await conditions()).find((c) => c.type === "Ready")!.status;
/** Changes the node's conditions as another client would. */
const write = async (change: (c: coreV1.NodeCondition[]) => coreV1.NodeCondition[]) => {
  const node = await api.get<coreV1.Node>(target);
  await api.update(
    { ...target, subresource: "status" },
    { ...node, status: { ...node.status, conditions: change(node.status!.conditions!) } },
  );
};

test("a node that was marked Unknown becomes Ready with the next update", async () => {
  expect(await ready()).toBe("True");
  await write((all) => all.map((c) => ({ ...c, status: "Unknown", reason: "NodeStatusUnknown" })));
  await agent.update();
  expect(await ready()).toBe("True");
});

test("an unchanged node is not patched, whatever the order of its conditions", async () => {
  await write((all) => {
    const others = all.map(({ type, status, ...c }) => ({ ...c, status, type })).reverse();
    return [{ type: "NetworkUnavailable", status: "False" }, ...others];
  });
  const { length } = api.writes;
  await agent.update();
  expect(api.writes.slice(length).filter((w) => w.target.resource === "nodes")).toEqual([]);
  expect((await conditions()).length).toBe(5);
});

test.each([
  ["RuntimeReady", "False"],
  ["NetworkReady", "False"],
  ["ContainerdHasNoDeprecationWarnings", "True"],
])("while the runtime's condition %s is false, Ready is %s", async (type, expected) => {
  const response = create(StatusResponseSchema, {
    status: { conditions: [...healthy.filter((c) => c.type !== type), { type, status: false }] },
  });
  using _status = spyOn(cri.runtime, "status").mockResolvedValue(response);
  await agent.update();
  expect(await ready()).toBe(expected);
});

test("a node stays ready while its runtime is slow, for half a minute", async () => {
  using _status = spyOn(cri.runtime, "status").mockImplementation(() =>
    Promise.reject(new RpcError(Code.DeadlineExceeded, "too late")),
  );
  await agent.update();
  expect(agent.notReadyReasons).toEqual([]);
  clock.advance(31_000);
  await eventually(() =>
    expect(agent.notReadyReasons).toEqual([expect.stringContaining("container runtime is down")]),
  );
});

test("a runtime that is down is the only reason, although its pods cannot be listed either", async () => {
  const message = async () => {
    // The first call may join an update that is under way.
    await agent.update();
    await agent.update();
    return (await conditions()).find(({ type }) => type === "Ready")?.message;
  };
  plegError = "refused";
  expect(await message()).toBe("PLEG is not healthy: refused");
  using _status = spyOn(cri.runtime, "status").mockImplementation(() =>
    Promise.reject(new RpcError(Code.Unavailable, "refused")),
  );
  expect(await message()).toMatch(/^container runtime is down: [^,]*refused$/);
});

test("the Node follows the machine's address", async () => {
  address = "10.0.0.2";
  // The first call may join an update that is under way.
  await agent.update();
  await agent.update();
  expect((await api.get<coreV1.Node>(target)).status!.addresses).toContainEqual({
    type: "InternalIP",
    address,
  });
});

test("retries of the Lease do not multiply while its namespace is missing", async () => {
  const missing = () =>
    Promise.reject(notFound({ group: "", resource: "namespaces" }, "kube-node-lease"));
  using _patch = spyOn(api, "patch").mockImplementation(missing);
  using create = spyOn(api, "create").mockImplementation(missing);
  for (let step = 0; step < 300; step++) {
    if (step === 250) create.mockClear();
    clock.advance(200);
    await nextTurn();
  }
  expect(create.mock.calls.length).toBeWithin(1, 3);
});

test.each([
  ["fails", () => Promise.reject(new Error("connection reset")), 12_000],
  ["gets no answer", () => new Promise<never>(() => {}), 22_000],
])("a renewal that %s is repeated long before the Lease ends", async (_, fail, within) => {
  const lease = { ...leases, namespace: "kube-node-lease", name: "n1" };
  const first = await eventually(() => api.get(lease));
  const patch = api.patch.bind(api);
  let hasFailed = false;
  using _patch = spyOn(api, "patch").mockImplementation((...args) => {
    if (args[0].resource !== "leases" || hasFailed) return patch(...args);
    hasFailed = true;
    return fail();
  });
  for (let waited = 0; waited < within; waited += 200) {
    clock.advance(200);
    await nextTurn();
  }
  expect(await api.get(lease)).not.toEqual(first);
});

test("an update keeps what others wrote to the status after the kubelet read it", async () => {
  const status = { ...target, subresource: "status" };
  const othersWrite = (value: string) => ({
    volumesAttached: [{ name: value, devicePath: "" }],
    capacity: { "example.com/dongle": value },
    conditions: [{ type: "NetworkUnavailable", status: "False", reason: `Reason${value}` }],
  });
  await api.patch(status, "strategic", { status: othersWrite("1") });
  await agent.update();
  await nextTurn();
  const stale = await api.get<coreV1.Node>(target);
  await api.patch(status, "strategic", { status: othersWrite("2") });
  address = "10.0.0.2";
  {
    using _ = spyOn(api, "get").mockResolvedValueOnce(stale);
    await agent.update();
  }
  const { conditions: all, ...rest } = (await api.get<coreV1.Node>(target)).status!;
  const { conditions: theirs, ...expected } = othersWrite("2");
  expect(rest).toMatchObject({ ...expected, addresses: [{ address }, { address: "n1" }] });
  expect<unknown>(all).toContainEqual(theirs[0]);
});

test("a node that registers as unschedulable has that taint from the start", async () => {
  expect((await api.get<coreV1.Node>(target)).spec.taints).toEqual([
    { key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" },
  ]);
});

test.each(["capacity", "addresses", "daemonEndpoints", "nodeInfo", "conditions"])(
  "a node's status.%s is restored after another client removed it",
  async (field) => {
    const node = await api.get<coreV1.Node>(target);
    await api.update(
      { ...target, subresource: "status" },
      { ...node, status: { ...node.status, [field]: undefined } },
    );
    await agent.update();
    expect((await api.get<coreV1.Node>(target)).status).toEqual(node.status);
  },
);

test("the order of the runtime's handlers causes no update (kubernetes#135358)", async () => {
  const runtimeHandlers = [{ name: "a" }, { name: "b" }];
  using _ = spyOn(cri.runtime, "status").mockImplementation(async () =>
    create(StatusResponseSchema, { runtimeHandlers: runtimeHandlers.reverse() }),
  );
  await agent.update();
  const { length } = api.writes;
  await agent.update();
  expect(api.writes).toHaveLength(length);
});
