import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { reconcileEndpoints } from "../endpoints/core.ts";
import type { Write } from "../framework/write.ts";
import { reconcileSlices } from "./core.ts";
import { zoneCpuRatios } from "./topology.ts";
import { TriggerTimeTracker } from "./trigger-time.ts";

type Slice = discoveryV1.EndpointSlice;

const service = (spec: Partial<coreV1.ServiceSpec> = {}): coreV1.Service => ({
  metadata: { name: "web", namespace: "default", uid: "s", labels: { team: "a" } },
  spec: {
    clusterIP: "10.96.0.9",
    selector: { app: "web" },
    ports: [{ name: "http", port: 80, targetPort: "web", protocol: "TCP" }],
    ...spec,
  },
});

interface PodOptions {
  ready?: boolean;
  terminating?: boolean;
  ip?: string;
  phase?: coreV1.PodPhase;
  port?: number;
  hostname?: string;
}

const pod = (name: string, o: PodOptions = {}): coreV1.Pod => ({
  metadata: {
    name,
    namespace: "default",
    uid: name,
    ...(o.terminating ? { deletionTimestamp: "2026-01-01T00:00:00Z" } : {}),
  },
  spec: {
    nodeName: "node-1",
    containers: [
      { name: "c", ports: [{ name: "web", containerPort: o.port ?? 8080, protocol: "TCP" }] },
    ],
    ...(o.hostname ? { hostname: o.hostname, subdomain: "web" } : {}),
  },
  status: {
    phase: o.phase ?? "Running",
    ...(o.ip === ""
      ? {}
      : { podIP: o.ip ?? `10.0.0.${name}`, podIPs: [{ ip: o.ip ?? `10.0.0.${name}` }] }),
    conditions: [{ type: "Ready", status: o.ready === false ? "False" : "True" }],
  },
});

const node = (): coreV1.Node => ({
  metadata: { name: "node-1", labels: { "topology.kubernetes.io/zone": "z1" } },
  spec: {},
});

/** Returns the slices that the API server holds after the writes. */
function applied(slices: readonly Slice[], writes: readonly Write[], counter = { n: 0 }): Slice[] {
  const next = new Map(slices.map((s) => [s.metadata.name!, s]));
  for (const w of writes) {
    if (w.op === "create") {
      const name = `web-${counter.n++}`;
      next.set(name, { ...(w.object as Slice), metadata: { ...w.object.metadata, name } });
    } else if (w.op === "update") next.set(w.object.metadata.name!, w.object as Slice);
    else if (w.op === "delete") next.delete(w.target.metadata.name!);
  }
  return [...next.values()];
}

const sliceOf = (w: Write | undefined) => (w as unknown as { object: Slice }).object;
const endpointsOf = (s: Slice) => s.endpoints ?? [];

const reconcile = (
  s: coreV1.Service,
  pods: coreV1.Pod[],
  slices: Slice[] = [],
  maxEndpointsPerSlice = 100,
) => reconcileSlices({ service: s, pods, slices, node, maxEndpointsPerSlice });

test("a slice reports whether each pod is ready, serving and terminating", () => {
  const pods = [
    pod("1"),
    pod("2", { ready: false }),
    pod("3", { terminating: true }),
    pod("4", { terminating: true, ready: false }),
    pod("5", { phase: "Succeeded" }),
    pod("6", { ip: "" }),
  ];
  const [write, ...more] = reconcile(service(), pods);
  expect(more).toEqual([]);
  expect(write).toMatchObject({ op: "create" });
  const slice = sliceOf(write);
  expect(slice.metadata).toMatchObject({
    generateName: "web-",
    namespace: "default",
    labels: {
      team: "a",
      "kubernetes.io/service-name": "web",
      "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
    },
    ownerReferences: [
      {
        apiVersion: "v1",
        kind: "Service",
        name: "web",
        uid: "s",
        controller: true,
        blockOwnerDeletion: true,
      },
    ],
  });
  expect(slice.addressType).toBe("IPv4");
  expect(slice.ports).toEqual([{ name: "http", protocol: "TCP", port: 8080 }]);
  expect(
    endpointsOf(slice).map((e) => [
      e.addresses[0],
      e.conditions,
      e.nodeName,
      e.zone,
      e.targetRef?.name,
    ]),
  ).toEqual([
    ["10.0.0.1", { ready: true, serving: true, terminating: false }, "node-1", "z1", "1"],
    ["10.0.0.2", { ready: false, serving: false, terminating: false }, "node-1", "z1", "2"],
    ["10.0.0.3", { ready: false, serving: true, terminating: true }, "node-1", "z1", "3"],
    ["10.0.0.4", { ready: false, serving: false, terminating: true }, "node-1", "z1", "4"],
  ]);
});

test("a pod on a missing node gets no endpoint, unless publishNotReadyAddresses is set", () => {
  const lost = (s: coreV1.Service) => {
    const writes = reconcileSlices({
      service: s,
      pods: [pod("1")],
      slices: [],
      node: () => undefined,
    });
    return writes.flatMap((w) =>
      w.op === "create" ? endpointsOf(w.object as discoveryV1.EndpointSlice) : [],
    ).length;
  };
  expect([lost(service()), lost(service({ publishNotReadyAddresses: true }))]).toEqual([0, 1]);
});

test("publishNotReadyAddresses makes every endpoint ready", () => {
  const [write] = reconcile(service({ publishNotReadyAddresses: true }), [
    pod("1", { ready: false }),
  ]);
  expect(endpointsOf(sliceOf(write))[0]!.conditions).toEqual({
    ready: true,
    serving: false,
    terminating: false,
  });
});

test("a headless Service is labelled so, and its pods have their hostnames", () => {
  const [write] = reconcile(service({ clusterIP: "None" }), [pod("1", { hostname: "db-0" })]);
  const slice = sliceOf(write);
  expect(slice.metadata.labels).toHaveProperty(["service.kubernetes.io/headless"], "");
  expect(endpointsOf(slice)[0]!.hostname).toBe("db-0");
});

test("pods whose named port is another number are in a slice of their own", () => {
  const writes = reconcile(service(), [pod("1"), pod("2", { port: 9090 }), pod("3")]);
  expect(writes.map((w) => sliceOf(w).ports?.[0]?.port)).toEqual([8080, 9090]);
});

test("a Service without pods keeps one empty slice, which the first pod turns into a real one", () => {
  let slices = applied([], reconcile(service(), []));
  expect(slices).toMatchObject([{ endpoints: [], ports: [] }]);
  expect(reconcile(service(), [], slices)).toEqual([]);
  // The API server stores empty lists as null.
  slices = slices.map((x) => ({ ...x, endpoints: null, ports: null }) as unknown as Slice);
  expect(reconcile(service(), [], slices)).toEqual([]);
  const writes = reconcile(service(), [pod("1")], slices);
  expect(writes.map((w) => w.op)).toEqual(["update"]);
  slices = applied(slices, writes);
  expect(slices.length).toBe(1);
  expect(reconcile(service(), [pod("1")], slices)).toEqual([]);
});

test("slices of an earlier Service with the same name are not reused", () => {
  const slices = applied([], reconcile(service(), [pod("1")]));
  const next = { ...service(), metadata: { ...service().metadata, uid: "next" } };
  const writes = reconcile(next, [pod("1")], slices);
  expect(writes.map((w) => w.op)).toEqual(["create", "delete"]);
  expect(sliceOf(writes[0]).metadata.ownerReferences?.[0]?.uid).toBe("next");
});

test("both families of a dual-stack Service have slices, and a family it loses has none", () => {
  const dual = pod("1");
  dual.status!.podIPs = [{ ip: "10.0.0.1" }, { ip: "fd00::1" }];
  let slices = applied([], reconcile(service({ ipFamilies: ["IPv4", "IPv6"] }), [dual]));
  expect(slices.map((s) => [s.addressType, endpointsOf(s)[0]!.addresses[0]])).toEqual([
    ["IPv4", "10.0.0.1"],
    ["IPv6", "fd00::1"],
  ]);
  slices = applied(slices, reconcile(service({ ipFamilies: ["IPv4"] }), [dual], slices));
  expect(slices.map((s) => s.addressType)).toEqual(["IPv4"]);
});

test("250 pods fill three slices, and deleting a pod takes one write", () => {
  const many = Array.from({ length: 250 }, (_, i) =>
    pod(String(i), { ip: `10.0.${i >> 8}.${i & 255}` }),
  );
  const slices = applied([], reconcile(service(), many));
  expect(slices.map((s) => endpointsOf(s).length)).toEqual([100, 100, 50]);
  expect(reconcile(service(), many, slices)).toEqual([]);
  expect(reconcile(service(), many.slice(1), slices).map((w) => w.op)).toEqual(["update"]);
});

test("after any pod changes, slices hold each pod once and stay within their limit, and a second sync writes nothing", async () => {
  const pods = fc.uniqueArray(
    fc.record({ n: fc.nat(30), ready: fc.boolean(), port: fc.constantFrom(8080, 9090) }),
    {
      selector: (p) => p.n,
    },
  );
  await fc.assert(
    fc.property(
      fc.array(pods, { minLength: 1, maxLength: 6 }),
      fc.integer({ min: 1, max: 5 }),
      (states, limit) => {
        let slices: Slice[] = [];
        const counter = { n: 0 };
        for (const state of states) {
          const now = state.map((p) => pod(String(p.n), { ready: p.ready, port: p.port }));
          slices = applied(slices, reconcile(service(), now, slices, limit), counter);
          const names = slices.flatMap((s) =>
            endpointsOf(s).map(
              (e) => `${e.targetRef!.name} ${e.conditions!.ready} ${s.ports?.[0]?.port}`,
            ),
          );
          expect(names.sort()).toEqual(state.map((p) => `${p.n} ${p.ready} ${p.port}`).sort());
          for (const s of slices) expect(endpointsOf(s).length).toBeLessThanOrEqual(limit);
          expect(slices.length).toBeGreaterThanOrEqual(1);
          expect(reconcile(service(), now, slices, limit)).toEqual([]);
        }
      },
    ),
  );
});

test("Endpoints separate ready from unready addresses, and omit terminating pods", () => {
  const pods = [pod("2"), pod("1"), pod("3", { ready: false }), pod("4", { terminating: true })];
  const write = reconcileEndpoints(service(), pods, undefined);
  const written = (write as { object: coreV1.Endpoints }).object;
  expect(written.metadata).toMatchObject({
    name: "web",
    labels: { team: "a", "endpoints.kubernetes.io/managed-by": "endpoint-controller" },
  });
  expect(written.subsets).toMatchObject([
    {
      addresses: [
        { ip: "10.0.0.1", nodeName: "node-1", targetRef: { kind: "Pod", name: "1" } },
        { ip: "10.0.0.2" },
      ],
      notReadyAddresses: [{ ip: "10.0.0.3" }],
      ports: [{ name: "http", port: 8080, protocol: "TCP" }],
    },
  ]);
  expect(reconcileEndpoints(service(), pods.reverse(), written)).toBeUndefined();
  const empty = reconcileEndpoints(service(), [], written) as {
    op: string;
    object: coreV1.Endpoints;
  };
  expect([empty.op, empty.object.subsets]).toEqual(["update", []]);
});

test("more than 1000 addresses are truncated, with an annotation", () => {
  const many = Array.from({ length: 1100 }, (_, i) =>
    pod(String(i), { ip: `10.0.${i >> 8}.${i & 255}`, ready: i < 500 }),
  );
  const written = (reconcileEndpoints(service(), many, undefined) as { object: coreV1.Endpoints })
    .object;
  expect(written.metadata.annotations).toEqual({
    "endpoints.kubernetes.io/over-capacity": "truncated",
  });
  expect(written.subsets!.map((s) => [s.addresses?.length, s.notReadyAddresses?.length])).toEqual([
    [500, 500],
  ]);
});

test("more than a thousand addresses are cut off in proportion, so that no port loses all of them", () => {
  const at = (i: number) => ({ ip: `10.0.${i >> 8}.${i & 255}` });
  const many = Array.from({ length: 1100 }, (_, i) =>
    pod(String(i), { ...at(i), port: i < 1000 ? 8080 : 9090 }),
  );
  const written = (reconcileEndpoints(service(), many, undefined) as { object: coreV1.Endpoints })
    .object;
  expect(written.subsets!.map((s) => [s.ports![0]!.port, s.addresses!.length])).toEqual([
    [8080, 910],
    [9090, 90],
  ]);
});

test("each write replaces the last-change-trigger-time annotation", () => {
  const key = "endpoints.kubernetes.io/last-change-trigger-time";
  const times = new TriggerTimeTracker();
  const created = {
    ...service(),
    metadata: { ...service().metadata, creationTimestamp: "2026-01-01T00:00:00Z" },
  };
  const readyAt = (lastTransitionTime: string): coreV1.Pod => {
    const p = pod("1");
    return {
      ...p,
      status: { ...p.status, conditions: [{ type: "Ready", status: "True", lastTransitionTime }] },
    };
  };
  const sync = (pods: coreV1.Pod[], present?: coreV1.Endpoints) => {
    const triggerTime = times.computeTriggerTime(created, pods);
    const written = (
      reconcileEndpoints(created, pods, present, triggerTime) as { object: coreV1.Endpoints }
    ).object;
    const [write] = reconcileSlices({ service: created, pods, slices: [], node, triggerTime });
    expect(sliceOf(write).metadata.annotations?.[key]).toBe(written.metadata.annotations?.[key]);
    return written;
  };
  const first = sync([readyAt("2026-01-01T00:00:05Z")]);
  const second = sync(
    [{ ...readyAt("2026-01-01T00:00:09Z"), spec: { ...pod("1").spec, nodeName: "node-2" } }],
    first,
  );
  const third = sync([], second);
  expect([first, second, third].map((e) => e.metadata.annotations?.[key])).toEqual([
    "2026-01-01T00:00:00Z",
    "2026-01-01T00:00:09Z",
    undefined,
  ]);
});

describe("topology-mode Auto", () => {
  const inZone = (i: number, zone: string, cpu = "4", ready = "True"): coreV1.Node => ({
    metadata: { name: `n${i}`, labels: { "topology.kubernetes.io/zone": zone } },
    spec: {},
    status: { allocatable: { cpu }, conditions: [{ type: "Ready", status: ready as "True" }] },
  });
  const auto = {
    ...service(),
    metadata: {
      ...service().metadata,
      annotations: { "service.kubernetes.io/topology-mode": "Auto" },
    },
  };
  const sync = (nodes: coreV1.Node[], onNodes: string[], slices: Slice[] = []) =>
    reconcileSlices({
      service: auto,
      pods: onNodes.map((nodeName, i) => ({
        ...pod(String(i)),
        spec: { ...pod(String(i)).spec, nodeName },
      })),
      slices,
      node: (name) => nodes.find((n) => n.metadata.name === name),
      zoneCpuRatios: zoneCpuRatios(nodes),
    });
  const hints = (writes: readonly Write[]) =>
    Map.groupBy(
      endpointsOf(applied([], writes)[0]!),
      (e) => e.hints?.forZones?.[0]?.name ?? "none",
    );
  const event = (writes: readonly Write[]) =>
    writes.flatMap((w) => (w.op === "event" ? [`${w.reason}: ${w.message}`] : []));

  test("allocates endpoints to zones by CPU, and keeps the hints while no zone is overloaded", () => {
    const nodes = [inZone(1, "a"), inZone(2, "b")];
    const pods = ["n1", "n1", "n1", "n1", "n1", "n1", "n1", "n1", "n2", "n2", "n2", "n2"];
    const first = sync(nodes, pods);
    expect([...hints(first)].map(([zone, e]) => [zone, e.length]).sort()).toEqual([
      ["a", 6],
      ["b", 6],
    ]);
    expect(event(first)).toEqual([
      "TopologyAwareHintsEnabled: Topology Aware Hints has been enabled, addressType: IPv4",
    ]);
    expect(sync(nodes, pods, applied([], first)).filter((w) => w.op !== "event")).toEqual([]);
  });

  test("reports why hints are disabled", () => {
    const reason = (nodes: coreV1.Node[], pods: string[]) => {
      const writes = sync(nodes, pods);
      expect([...hints(writes).keys()]).toEqual(["none"]);
      return event(writes)[0]!
        .replace(", addressType: IPv4", "")
        .replace("TopologyAwareHintsDisabled: ", "");
    };
    const unknown =
      "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes";
    expect(reason([inZone(1, "a"), inZone(2, "b", "0")], ["n1", "n2"])).toBe(unknown);
    expect(reason([inZone(1, "a"), inZone(2, "b", "4", "False")], ["n1", "n1"])).toBe(unknown);
    expect(reason([inZone(1, "a"), inZone(2, "b")], ["n1"])).toBe(
      "Insufficient number of endpoints (1 endpoints, 2 zones)",
    );
    expect(reason([inZone(1, "a"), inZone(2, "b"), inZone(3, "c")], ["n1", "n1", "n1", "n1"])).toBe(
      "Unable to allocate minimum required endpoints to each zone without exceeding overload threshold (4 endpoints, 3 zones)",
    );
  });
});
