// The guard, nftables, the machine's addresses and the clock are simulated.
import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import * as os from "node:os";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { GATEWAY_SERVICE_LABEL } from "../../api/rules/well-known.ts";
import { InformerFactory } from "../../client/informer.ts";
import { endpointSlices, nodes, services } from "../../client/resources.ts";
import type { Guard } from "../../network/guard/guard.ts";
import type { NetworkState } from "../../network/kernel/links.ts";
import { type GuardState, mergeStates } from "../../network/model/model.ts";
import type { Listener } from "../../network/model/ports.ts";
import { Nft } from "../../network/nft.ts";
import type { Routing } from "../../network/pod-network.ts";
import * as watcher from "../../network/watcher.ts";
import * as nftRules from "../../platform/linux/nft-rules.ts";
import { realClock, SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { kubeletListener } from "../machine/cluster-listeners.ts";
import { GuardReconciler, type GuardReconcilerOptions } from "./guard-reconciler.ts";

class FakeGuard {
  readonly name = "guard";
  readonly settings = {
    backend: "iptables",
    families: ["IPv4", "IPv6"],
    inside: ["10.244.0.0/16"],
    nodeAddresses: ["10.244.0.1"],
    listeners: [kubeletListener(10250)],
  };
  state = mergeStates([]);
  network: NetworkState | undefined;
  /** For each call of `ensure`, whether it had a new state. */
  calls: boolean[] = [];
  isFlushed = false;
  refuses: "new states" | "all" | undefined;

  isStale(): boolean {
    return this.isFlushed;
  }

  async ensure(network?: NetworkState, state?: GuardState): Promise<void> {
    this.calls.push(state !== undefined);
    if (this.refuses === "all" || (this.refuses && state)) throw new Error("refused");
    this.isFlushed = false;
    this.network = network;
    this.state = state ?? this.state;
  }
}

let api: MemoryApi;
let clock: SimulatedClock;
let guard: FakeGuard;
let reconciler: GuardReconciler;
let claims: Record<string, readonly Listener[]>;
let onNetwork: (state: NetworkState) => unknown;
/** The elements that each transaction of nftables adds or deletes. */
let transactions: string[];
let areSetsLost: boolean;

beforeEach(() => {
  api = new MemoryApi();
  clock = new SimulatedClock();
  guard = new FakeGuard();
  claims = {};
  transactions = [];
  areSetsLost = false;
  // Syncs are spaced by their duration, so one that fails in no time would repeat without end.
  let readings = 0;
  spyOn(realClock, "elapsed").mockImplementation(() => clock.elapsed() + readings++ / 1000);
  spyOn(realClock, "after").mockImplementation((ms, fn) => clock.after(ms, fn));
  spyOn(os, "networkInterfaces").mockReturnValue({
    eth0: [{ address: "192.0.2.1" }, { address: "fe80::1" }] as os.NetworkInterfaceInfo[],
  });
  spyOn(watcher, "watchNetwork").mockImplementation((listener) => {
    onNetwork = listener;
    return async () => {};
  });
  spyOn(nftRules, "countRules").mockImplementation((family) =>
    areSetsLost && family === "ip" ? 0 : 1,
  );
  spyOn(Nft.prototype, "apply").mockImplementation(async (script) => {
    areSetsLost = false;
    transactions.push(`fill ${script.match(/[\d.]+ \. tcp \. \d+/g) ?? "nothing"}`);
  });
  spyOn(Nft.prototype, "changeElements").mockImplementation(async (changes) => {
    for (const { verb, elements } of changes)
      for (const [key] of elements) transactions.push(`${verb} ${key}`);
  });
});
afterEach(async () => {
  await reconciler.stop();
  mock.restore();
});

/** `api.idle` polls with the clock, which stands still here. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await nextTurn();
}

async function start(options: Partial<GuardReconcilerOptions> = {}): Promise<void> {
  reconciler = new GuardReconciler({
    guard: guard as unknown as Guard,
    claims: { listen: (holder, listeners) => Object.assign(claims, { [holder]: listeners }) },
    transport: api,
    nodeName: "one",
    network: {},
    podCidrs: ["10.244.0.0/16"],
    isRouted: false,
    publishesGateway: false,
    hasProxy: false,
    ...options,
  });
  await reconciler.start();
  await settle();
}

/** Returns the calls of the guard that follow from an action, and from the time after it. */
async function callsAfter(action: () => unknown, seconds = 0): Promise<boolean[]> {
  guard.calls = [];
  await action();
  await settle();
  for (let i = 0; i < seconds; i++) {
    clock.advance(1000);
    await settle();
  }
  return guard.calls;
}

const namespace = "default";
const http = (ip: string) => ({ ip, protocol: "tcp", port: 80 });
const web = { ...services, namespace, name: "web" };

const createService = (ip: string) =>
  api.create(web, {
    metadata: { name: "web" },
    spec: { externalIPs: [ip], ports: [{ port: 80 }] },
  });

const createSlice = (addresses: string[], labels = {}) =>
  api.create(
    { ...endpointSlices, namespace },
    { metadata: { generateName: "a", labels }, endpoints: [{ addresses }], ports: [{ port: 80 }] },
  );

const createNode = (name: string, address: string, labels = {}) =>
  api.create(nodes, {
    metadata: { name, labels: { [MACHINE_LABEL]: "", ...labels } },
    status: { addresses: [{ type: "InternalIP", address }] },
  });

test("with iptables, a Service's address is open while the Service exists", async () => {
  await start();
  expect(await callsAfter(() => createService("192.0.2.8"))).toEqual([true]);
  expect(guard.state.published).toEqual([http("192.0.2.8")]);
  const relabel = () => api.patch(web, "merge", { metadata: { labels: { a: "b" } } });
  expect(await callsAfter(relabel, 2)).toEqual([]);
  await callsAfter(() => api.delete(web));
  expect(guard.state.published).toEqual([]);
  expect(transactions).toEqual([]);
});

test("with nftables, Services change only their set, which is filled again after a flush", async () => {
  guard.settings.backend = "nftables";
  await createService("192.0.2.8");
  await start();
  expect(transactions.splice(0)).toEqual(["fill 192.0.2.8 . tcp . 80", "fill nothing"]);
  expect(guard.state.published).toEqual([]);
  const move = () => api.patch(web, "merge", { spec: { externalIPs: ["192.0.2.9"] } });
  expect(await callsAfter(move)).toEqual([]);
  expect(transactions.splice(0)).toEqual([
    "delete 192.0.2.8 . tcp . 80",
    "add 192.0.2.9 . tcp . 80",
  ]);
  await callsAfter(() => (areSetsLost = true), 1);
  expect(transactions).toEqual(["fill 192.0.2.9 . tcp . 80"]);
  expect(await callsAfter(() => createSlice(["192.0.2.1"]))).toEqual([true]);
});

test("until all objects are known, the last state and the sets stay as they are", async () => {
  guard.settings.backend = "nftables";
  guard.state = mergeStates([{ allowedSources: ["192.0.2.2/32"] }]);
  await start({ hasProxy: true });
  expect(new Set(guard.calls)).toEqual(new Set([false]));
  expect([transactions, claims, reconciler.notReady()]).toEqual([[], {}, undefined]);
  const informers = new InformerFactory(api);
  reconciler.watchServices(informers);
  await callsAfter(() => informers.start());
  await informers.stop();
  expect(guard.state.allowedSources).toEqual([]);
  expect(transactions).toHaveLength(2);
});

test("endpoints follow the machine's addresses, except link-local ones", async () => {
  await createSlice(["10.244.0.1", "192.0.2.1", "192.0.2.7", "fe80::1"]);
  await start();
  expect(guard.state.endpoints).toEqual([http("10.244.0.1"), http("192.0.2.1")]);
  const links = new Map([["eth0", { addr_info: [{ local: "192.0.2.7" }] }]]);
  const network = { links } as unknown as NetworkState;
  await callsAfter(() => onNetwork(network));
  expect(guard.state.endpoints).toEqual([http("10.244.0.1"), http("192.0.2.7")]);
  const withOtherRoutes = { ...network, routes: [] };
  expect(await callsAfter(() => onNetwork(withOtherRoutes))).toEqual([false]);
  expect(guard.network).toBe(withOtherRoutes);
});

test("other machines are let in, and their ports and the add-ons' are claimed", async () => {
  await createNode("one", "192.0.2.1");
  await createNode("two", "192.0.2.2");
  await createNode("three", "192.0.2.3", { "node-role.kubernetes.io/control-plane": "" });
  await createSlice(["10.244.0.1"], { [GATEWAY_SERVICE_LABEL]: "" });
  await start();
  expect(guard.state.allowedSources).toEqual(["192.0.2.2/32", "192.0.2.3/32"]);
  const claimedAt = (port: number) =>
    claims.peers!.filter((each) => each.port === port).map(({ address }) => address);
  expect(claimedAt(10250)).toEqual(["192.0.2.2/32", "192.0.2.3/32"]);
  expect(claimedAt(2379)).toEqual(["192.0.2.3/32"]);
  expect(claims.addons).toMatchObject([{ address: "10.244.0.1", port: 80 }]);
});

test("the pod network's pools and routing reach the guard", async () => {
  let poolsChanged = (): void => {};
  let report = (_: Routing): void => {};
  const pools = { cidrs: [] as string[], onChange: (fn: () => void) => (poolsChanged = fn) };
  const network = { pools, watchRouting: (fn: typeof report) => (report = fn) };
  await start({ network: network as unknown as GuardReconcilerOptions["network"] });
  pools.cidrs = ["10.50.0.0/16"];
  await callsAfter(poolsChanged);
  expect(guard.state.inside).toEqual(pools.cidrs);
  await callsAfter(() => report({ exported: pools.cidrs, allowedSources: [], ownPorts: [] }));
  expect(guard.state.exported).toEqual(pools.cidrs);
});

test("flushed rules return within a second", async () => {
  await start();
  expect(await callsAfter(() => (guard.isFlushed = true), 1)).toEqual([false]);
});

test("a state that the kernel refuses is reported and retried, and the last one stays in force", async () => {
  await start();
  guard.refuses = "new states";
  expect(await callsAfter(() => createService("192.0.2.8"))).toEqual([true, false]);
  expect(reconciler.notReady()).toBe("refused");
  await callsAfter(() => (guard.refuses = undefined), 4);
  expect(guard.state.published).toEqual([http("192.0.2.8")]);
  expect(reconciler.notReady()).toBeUndefined();
  guard.refuses = "all";
  expect(await callsAfter(() => (guard.isFlushed = true), 1)).toEqual([false]);
  expect(reconciler.notReady()).toBe("refused");
});
