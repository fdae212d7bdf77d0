import { afterAll, afterEach, expect, test } from "bun:test";
import { formatNetwork } from "../../api/rules/ip.ts";
import { HttpTransport } from "../../client/http.ts";
import { defaultConfig } from "../../client/kubeconfig.ts";
import { nodes, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { setLogWriter } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import type { LeaseAttributes } from "../model/types.ts";
import { NodeSubnetManager } from "./kube.ts";
import { findNodeName } from "./node-name.ts";
import { neverAborted } from "./testing.ts";

const netConf = { text: '{"Network": "10.244.0.0/16", "Backend": {"Type": "vxlan"}}' };
const P = "flannel.alpha.coreos.com/";

const vxlan = (n: number): LeaseAttributes => ({
  backendType: "vxlan",
  publicIP: `192.0.2.${n}`,
  backendData: { VNI: 1, VtepMAC: `02:00:00:00:00:0${n}` },
});

const stops: (() => unknown)[] = [];
const logged: string[] = [];
const restoreLog = setLogWriter((line) => void logged.push(line));
afterEach(async () => {
  for (const stop of stops.splice(0)) await stop();
  logged.length = 0;
});
afterAll(restoreLog);

const createNode = (api: ApiTransport, name: string, podCIDR?: string) =>
  resource(api, nodes).create({
    metadata: { name },
    spec: podCIDR ? { podCIDR, podCIDRs: [podCIDR] } : {},
  });

/** A connection to the API server that can break and recover. */
class BreakableConnection {
  #broken = new AbortController();
  readonly transport: ApiTransport;

  constructor(api: ApiTransport) {
    this.transport = new Proxy(api, {
      get:
        (_, name: keyof ApiTransport) =>
        (...args: unknown[]) => {
          if (this.#broken.signal.aborted) throw new Error("connection refused");
          if (name === "watch")
            args[2] = AbortSignal.any([args[2] as AbortSignal, this.#broken.signal]);
          return (api[name] as (...args: unknown[]) => unknown).apply(api, args);
        },
    });
  }

  break(): void {
    this.#broken.abort();
  }

  restore(): void {
    this.#broken = new AbortController();
  }
}

/** Runs the subnet manager for a node, and records each update and its final result. */
async function run(transport: ApiTransport, name: string, n: number) {
  const manager = new NodeSubnetManager({ transport, nodeName: name, netConf });
  const own = await manager.acquireLease(await manager.networkConfig(), vxlan(n), neverAborted);
  const stopping = new AbortController();
  const updates: string[][] = [];
  const ended = manager
    .watchLeases(
      own,
      (others) =>
        void updates.push(
          others.map((l) => `${formatNetwork(l.ipv4!)} via ${l.attributes.publicIP}`),
        ),
      stopping.signal,
    )
    .then(
      () => "stopped",
      (error: Error) => error.message,
    );
  stops.push(() => {
    stopping.abort();
    return ended;
  });
  await until("the first table", () => updates.length > 0);
  return { manager, own, updates, ended, stop: () => stopping.abort() };
}

test("nodes learn when others join, change and leave", async () => {
  const api = new MemoryApi();
  await createNode(api, "a", "10.244.0.0/24");
  await createNode(api, "b", "10.244.1.0/24");
  const a = await run(api, "a", 1);
  expect(formatNetwork(a.own.ipv4!)).toBe("10.244.0.0/24");
  expect(a.updates).toEqual([[]]);
  const b = await run(api, "b", 2);
  await until("b is seen", () => a.updates.length === 2);
  expect([a.updates.at(-1), b.updates]).toEqual([
    ["10.244.1.0/24 via 192.0.2.2"],
    [["10.244.0.0/24 via 192.0.2.1"]],
  ]);

  const all = resource(api, nodes);
  await all.patch("b", "merge", { metadata: { labels: { zone: "1" } } });
  await all.patch("b", "merge", { metadata: { annotations: { [`${P}public-ip`]: "192.0.2.9" } } });
  await until("b has another address, and takes it back", () => a.updates.length === 4);
  expect(a.updates.slice(2)).toEqual([
    ["10.244.1.0/24 via 192.0.2.9"],
    ["10.244.1.0/24 via 192.0.2.2"],
  ]);
  b.stop();
  expect(await b.ended).toBe("stopped");
  await all.delete("b");
  await until("b is gone", () => a.updates.length === 5);
  expect(a.updates.at(-1)).toEqual([]);
});

test("an unregistered node, or one without a podCIDR, is waited for with a message", async () => {
  const api = new MemoryApi();
  const manager = new NodeSubnetManager({ transport: api, nodeName: "late", netConf });
  const acquired = manager.acquireLease(await manager.networkConfig(), vxlan(1), neverAborted);
  await until("the words", () => manager.notReady() !== undefined);
  expect(manager.notReady()).toBe(
    'node "late" not found: wait for its kubelet to register it, or correct NODE_NAME',
  );
  await createNode(api, "late");
  await until(
    "the next words",
    () => manager.notReady()?.includes('node "late" pod cidr not assigned') ?? false,
  );
  await resource(api, nodes).patch("late", "merge", {
    spec: { podCIDR: "10.244.7.0/24", podCIDRs: ["10.244.7.0/24"] },
  });
  expect(formatNetwork((await acquired).ipv4!)).toBe("10.244.7.0/24");
  expect(manager.notReady()).toBeUndefined();

  const stopping = new AbortController();
  const other = new NodeSubnetManager({ transport: api, nodeName: "never", netConf });
  const waiting = other.acquireLease(await other.networkConfig(), vxlan(1), stopping.signal);
  stopping.abort(new Error("enough"));
  await expect(waiting).rejects.toThrow("enough");
});

test("while waiting for the node, API server errors are reported until they clear", async () => {
  const api = new MemoryApi();
  await createNode(api, "late");
  const line = new BreakableConnection(api);
  const clock = new SimulatedClock();
  const manager = new NodeSubnetManager({
    transport: line.transport,
    nodeName: "late",
    netConf,
    clock,
  });
  const stopping = new AbortController();
  const waiting = manager.acquireLease(await manager.networkConfig(), vxlan(1), stopping.signal);
  const waitForStatus = (words: string) =>
    until(words, () => {
      clock.advance(1000);
      return manager.notReady()?.includes(words) ?? false;
    });
  await waitForStatus("pod cidr not assigned");
  line.break();
  await waitForStatus("the API server: watch of nodes: connection refused");
  line.restore();
  await waitForStatus("pod cidr not assigned");
  stopping.abort(new Error("enough"));
  await expect(waiting).rejects.toThrow("enough");
});

test("a re-registered node is annotated again, and a changed podCIDR ends the watch", async () => {
  const api = new MemoryApi();
  await createNode(api, "a", "10.244.0.0/24");
  const a = await run(api, "a", 1);
  const all = resource(api, nodes);
  const isAnnotated = async () => {
    const node = await all.get("a").catch(() => undefined);
    return (
      node?.metadata.annotations?.[`${P}public-ip`] === "192.0.2.1" &&
      node.status?.conditions?.[0]?.reason === "FlannelIsUp"
    );
  };
  await until("its annotations and condition", isAnnotated);
  await all.delete("a");
  await createNode(api, "a", "10.244.0.0/24");
  await until("them again", isAnnotated);
  await all.delete("a");
  await createNode(api, "a", "10.244.5.0/24");
  expect(await a.ended).toBe(
    'the podCIDRs of node "a" changed to 10.244.5.0/24 from 10.244.0.0/24',
  );
});

test("the last leases stay in effect while the API server is down", async () => {
  const api = new MemoryApi();
  await createNode(api, "a", "10.244.0.0/24");
  await createNode(api, "b", "10.244.1.0/24");
  const line = new BreakableConnection(api);
  await run(api, "b", 2);
  const a = await run(line.transport, "a", 1);
  line.break();
  await until("it notices", () => logged.some((line) => line.includes("connection refused")));
  expect(a.updates).toEqual([["10.244.1.0/24 via 192.0.2.2"]]);
  expect(a.manager.notReady()).toContain("connection refused");
});

test("a node with incomplete annotations is skipped, and logged once", async () => {
  const api = new MemoryApi();
  await createNode(api, "a", "10.244.0.0/24");
  await createNode(api, "odd", "10.244.1.0/24");
  const all = resource(api, nodes);
  await all.patch("odd", "merge", {
    metadata: {
      annotations: { [`${P}kube-subnet-manager`]: "true", [`${P}backend-type`]: "ipsec" },
    },
  });
  await run(api, "a", 1);
  for (const zone of ["1", "2"])
    await all.patch("odd", "merge", { metadata: { labels: { zone } } });
  await until("all is seen", () => api.drained);
  const lines = logged.filter((line) => line.includes("invalid flannel lease"));
  expect(lines.length).toBe(1);
  expect(lines[0]).toContain('node="odd" why="its backend is \\"ipsec\\", which is not supported"');
});

test("a configuration that is missing or wrong is refused with its path", async () => {
  const manager = (conf: { text: string } | { path: string }) =>
    new NodeSubnetManager({
      transport: new MemoryApi(),
      nodeName: "a",
      netConf: conf,
    }).networkConfig();
  await expect(manager({ path: "/nowhere/net-conf.json" })).rejects.toThrow(
    "failed to read net conf: /nowhere/net-conf.json: ENOENT",
  );
  await expect(manager({ text: "{}" })).rejects.toThrow(
    "error parsing subnet config: net-conf.json: please define a correct Network parameter",
  );
});

test("the node name is found from the pod", async () => {
  const api = new MemoryApi();
  await resource(api, pods, "flannel").create({
    metadata: { name: "f", namespace: "flannel" },
    spec: { nodeName: "a", containers: [] },
  });
  await resource(api, pods, "flannel").create({
    metadata: { name: "g", namespace: "flannel" },
    spec: { containers: [] },
  });
  expect(await findNodeName(api, { NODE_NAME: "b", POD_NAME: "f" })).toBe("b");
  expect(await findNodeName(api, { POD_NAME: "f", POD_NAMESPACE: "flannel" })).toBe("a");
  await expect(findNodeName(api, { POD_NAME: "g", POD_NAMESPACE: "flannel" })).rejects.toThrow(
    "node name not present in pod spec 'flannel/g'",
  );
  await expect(findNodeName(api, { POD_NAME: "h", POD_NAMESPACE: "flannel" })).rejects.toThrow(
    "error retrieving pod spec for 'flannel/h': ",
  );
  await expect(findNodeName(api, {})).rejects.toThrow(
    "env variables POD_NAME and POD_NAMESPACE must be set",
  );
});

test("the RBAC permissions of upstream's manifest are sufficient", async () => {
  await using server = await startApiServer();
  const admin = new HttpTransport(await defaultConfig(server.kubeconfig), { userAgent: "test" });
  const rules = [
    { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["nodes/status"], verbs: ["patch"] },
  ];
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  await server.call("POST", `${rbac}/clusterroles`, { metadata: { name: "flannel" }, rules });
  await server.call("POST", `${rbac}/clusterrolebindings`, {
    metadata: { name: "flannel" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "flannel" },
    subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "flannel" }],
  });
  await createNode(admin, "a", "10.244.0.0/24");
  await createNode(admin, "b", "10.244.1.0/24");
  const flannel = new HttpTransport(await defaultConfig(await server.kubeconfigFor("flannel")), {
    userAgent: "flannel",
  });
  const a = await run(flannel, "a", 1);
  await run(flannel, "b", 2);
  await until("b is seen", () => a.updates.at(-1)?.[0] === "10.244.1.0/24 via 192.0.2.2");
  await until(
    "the condition",
    async () => (await resource(admin, nodes).get("a")).status?.conditions !== undefined,
  );
  const node = await resource(admin, nodes).get("a");
  expect(node.metadata.annotations).toMatchObject({
    [`${P}backend-data`]: '{"VNI":1,"VtepMAC":"02:00:00:00:00:01"}',
    [`${P}backend-type`]: "vxlan",
    [`${P}kube-subnet-manager`]: "true",
    [`${P}public-ip`]: "192.0.2.1",
  });
  expect(node.status?.conditions).toMatchObject([
    {
      type: "NetworkUnavailable",
      status: "False",
      reason: "FlannelIsUp",
      message: "Flannel is running on this node",
    },
  ]);
  expect(await a.manager.storedAttributes(neverAborted)).toEqual({
    backendData: { VNI: 1, VtepMAC: "02:00:00:00:00:01" },
  });
  for (const stop of stops.splice(0)) await stop();
});
