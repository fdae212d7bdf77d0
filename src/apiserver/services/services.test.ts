// Concurrent allocation by several API servers on one store.
//
// @integration
import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import { unwrapMessage } from "../../api/codec/protobuf-decode.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { type StoreClient, StoreError } from "../../client/etcd/store-client.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { MemoryStore } from "../../store/memory.ts";
import { type RealEtcd, startEtcd } from "../../testing/etcd.ts";
import { lacks } from "../../testing/needs.ts";
import { seeded } from "../../testing/seed.ts";
import { ApiServer, type ApiServerOptions } from "../mod.ts";
import { Storage } from "../storage/storage.ts";
import { NodePorts } from "./node-ports.ts";
import { PortBitmap } from "./port-bitmap.ts";

const services = { group: "", version: "v1", resource: "services", namespace: "default" };
const ipAddresses = { group: "networking.k8s.io", version: "v1", resource: "ipaddresses" };
const portKey = (prefix: string) => Buffer.from(`${prefix}/ranges/servicenodeports`);

const undo: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const f of undo.splice(0).reverse()) await f();
});

async function apiServer(
  store: StoreClient,
  prefix: string,
  options: Partial<ApiServerOptions> = {},
): Promise<ApiTransport> {
  const api = new ApiServer({
    kubernetesVersion: DEFAULT_VERSION,
    store,
    storePrefix: prefix,
    listen: [],
    tls: { cert: "", key: "", clientCa: "" },
    serviceAccount: { issuer: "https://kubernetes.default.svc", publicKeysPem: [] },
    serviceCidr: "10.96.0.0/16",
    ...options,
  });
  await api.start();
  undo.push(() => api.stop());
  return api.transport({ name: "admin", groups: ["system:masters"] });
}

const service = (name: string, spec: object = {}) => ({
  metadata: { name },
  spec: { type: "NodePort", ports: [{ port: 80 }], ...spec },
});

/** The stored allocations, and those that Services use. */
async function audit(admin: ApiTransport, store: StoreClient, prefix: string) {
  const { items } = await admin.list<core.Service>({ ...services, namespace: undefined });
  const addresses = await admin.list<networking.IPAddress>(ipAddresses);
  const { kvs } = await store.range(portKey(prefix));
  const stored =
    kvs[0] && (JSON.parse(Buffer.from(kvs[0].value).toString()) as core.RangeAllocation);
  const [from, to] = (stored?.range ?? "30000-32767").split("-").map(Number);
  return {
    ports: items
      .flatMap((s) => [...new Set(s.spec!.ports?.flatMap((p) => p.nodePort ?? []))])
      .sort((a, b) => a - b),
    ips: items.flatMap((s) => (s.spec!.clusterIPs ?? []).filter((ip) => ip !== "None")).sort(),
    portsTaken: stored ? [...PortBitmap.decode({ from: from!, to: to! }, stored).ports()] : [],
    ipsTaken: addresses.items.map((a) => a.metadata.name!).sort(),
  };
}

test("a service gets addresses of a range that was added, unless that is not ready", async () => {
  const admin = await apiServer(new MemoryStore(), "/more", { serviceCidr: "10.96.0.0/29" });
  const cidrs = { group: "networking.k8s.io", version: "v1", resource: "servicecidrs" };
  const createWithIp = (name: string, clusterIP: string) =>
    admin.create<core.Service>(services, service(name, { type: "ClusterIP", clusterIP }));
  await expect(createWithIp("early", "10.200.0.5")).rejects.toThrow("not in the valid range");
  const added = await admin.create<networking.ServiceCIDR>(cidrs, {
    metadata: { name: "more" },
    spec: { cidrs: ["10.200.0.0/24"] },
  });
  expect((await createWithIp("named", "10.200.0.5")).spec!.clusterIP).toBe("10.200.0.5");
  // The cluster's own range has six addresses, and the service kubernetes has one of them.
  const created: string[] = [];
  for (let i = 0; i < 7; i++)
    created.push(
      (await admin.create<core.Service>(services, service(`s${i}`, { type: "ClusterIP" }))).spec!
        .clusterIP!,
    );
  expect(created.filter((ip) => ip.startsWith("10.200.0."))).toHaveLength(2);
  const conditions = [
    {
      type: "Ready",
      status: "False",
      reason: "Terminating",
      message: "",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    },
  ];
  await admin.update(
    { ...cidrs, name: "more", subresource: "status" },
    { ...added, status: { conditions } },
  );
  await expect(createWithIp("late", "10.200.0.9")).rejects.toThrow("not in the valid range");
});

test("the default range is used last while it is being deleted", async () => {
  const admin = await apiServer(new MemoryStore(), "/leaving");
  const cidrs = { group: "networking.k8s.io", version: "v1", resource: "servicecidrs" };
  await admin.create(cidrs, { metadata: { name: "next" }, spec: { cidrs: ["10.200.0.0/24"] } });
  const old = { ...cidrs, name: "kubernetes" };
  const { metadata, spec } = await admin.get<networking.ServiceCIDR>(old);
  await admin.update(old, { metadata: { ...metadata, finalizers: ["example.com/hold"] }, spec });
  await admin.delete(old);
  const created = await admin.create<core.Service>(services, service("s"));
  expect(created.spec!.clusterIP).toStartWith("10.200.0.");
});

/**
 * Checks that every address and port has one Service, and that the allocations match the Services.
 */
async function expectNoDuplicates(
  admin: ApiTransport,
  store: StoreClient,
  prefix: string,
): Promise<void> {
  const { ports, ips, portsTaken, ipsTaken } = await audit(admin, store, prefix);
  expect(new Set(ports).size).toBe(ports.length);
  expect(new Set(ips).size).toBe(ips.length);
  expect(portsTaken).toEqual(ports);
  expect(ipsTaken).toEqual(ips);
}

function suite(makeStore: () => StoreClient): void {
  const prefix = () => `/${crypto.randomUUID()}`;

  test("services made at once through three servers have addresses and node ports of their own", async () => {
    const [store, at] = [makeStore(), prefix()];
    // The ranges are small, so that the servers collide.
    const options = { serviceCidr: "10.96.0.0/25", nodePorts: { from: 30_000, to: 30_099 } };
    const admins = await Promise.all([0, 1, 2].map(() => apiServer(store, at, options)));
    await Promise.all(
      Array.from({ length: 96 }, (_, i) => admins[i % 3]!.create(services, service(`s${i}`))),
    );
    await expectNoDuplicates(admins[0]!, store, at);
    expect((await audit(admins[1]!, store, at)).ports).toHaveLength(96);
  });

  test("services made, changed and deleted at random through three servers never share anything, and leave nothing behind", async () => {
    const next = seeded();
    const random = (n: number) => Math.floor(next() * n);
    const [store, at] = [makeStore(), prefix()];
    const options = { serviceCidr: "10.96.0.0/26", nodePorts: { from: 30_000, to: 30_031 } };
    const admins = await Promise.all([0, 1, 2].map(() => apiServer(store, at, options)));
    /** The errors that concurrency or exhaustion can cause. */
    const expected =
      /already exists|not found|already allocated|range is full|has been modified|may not be/;
    const kinds = [
      { type: "NodePort" },
      { type: "ClusterIP" },
      { clusterIP: "None", type: "ClusterIP" },
    ];
    const step = async (
      admin: ApiTransport,
      act: number,
      name: string,
      kind: number,
      port: number,
      ip: number,
    ): Promise<void> => {
      const target = { ...services, name };
      const ports = [{ port: 80, ...(port < 8 && kind === 0 ? { nodePort: 30_000 + port } : {}) }];
      try {
        if (act < 4)
          await admin.create(
            services,
            service(name, {
              ...kinds[kind],
              ports,
              ...(ip < 8 && kind < 2 ? { clusterIP: `10.96.0.${40 + ip}` } : {}),
            }),
          );
        else if (act < 6) await admin.delete(target);
        else if (act < 8)
          await admin.patch(target, "merge", {
            spec: { type: kind === 0 ? "NodePort" : "ClusterIP", ports },
          });
        else if (act < 9)
          await admin.patch(target, "merge", {
            spec: { type: "ExternalName", externalName: "example.com", clusterIP: "" },
          });
        else
          await admin.patch(target, "merge", {
            spec: { type: "NodePort", externalName: null, ports },
          });
      } catch (error) {
        if (
          !(error instanceof StatusError) ||
          !(isNotFound(error) || isConflict(error) || expected.test(error.message))
        )
          throw error;
      }
    };
    const worker = async (admin: ApiTransport) => {
      for (let i = 0; i < 40; i++)
        await step(admin, random(10), `s${random(12)}`, random(3), random(16), random(16));
    };
    for (let round = 0; round < 3; round++) {
      await Promise.all(Array.from({ length: 9 }, (_, i) => worker(admins[i % 3]!)));
      await expectNoDuplicates(admins[round]!, store, at);
    }
    const { items } = await admins[0]!.list<core.Service>(services);
    await Promise.all(
      items
        .filter((s) => s.metadata.name !== "kubernetes")
        .map((s, i) => admins[i % 3]!.delete({ ...services, name: s.metadata.name! })),
    );
    expect(await audit(admins[0]!, store, at)).toEqual({
      ports: [],
      ips: ["10.96.0.1"],
      portsTaken: [],
      ipsTaken: ["10.96.0.1"],
    });
  });

  test("a port and an address can be reused as soon as the deletion returns, also at another server", async () => {
    const [store, at] = [makeStore(), prefix()];
    const admins = await Promise.all([0, 1].map(() => apiServer(store, at)));
    for (let i = 0; i < 10; i++) {
      const name = `s${i}`;
      await admins[i % 2]!.create(
        services,
        service(name, { clusterIP: "10.96.7.7", ports: [{ port: 80, nodePort: 30_080 }] }),
      );
      await admins[(i >> 1) % 2]!.delete({ ...services, name });
    }
    await expectNoDuplicates(admins[0]!, store, at);
  });
}

describe("on kubun's etcd", () => {
  suite(() => new MemoryStore());

  test("ports in kube-apiserver's bitmap stay allocated", async () => {
    const [store, at] = [new MemoryStore(), "/registry"];
    const theirs = new PortBitmap({ from: 30_000, to: 32_767 });
    theirs.set(30_080);
    const key = portKey(at);
    const value = {
      kind: "RangeAllocation",
      apiVersion: "v1",
      metadata: { creationTimestamp: null },
      ...theirs.encode(),
    };
    await store.txn([], [{ type: "put", key, value: Buffer.from(JSON.stringify(value)) }]);
    const admin = await apiServer(store, at);
    const ask = admin.create(services, service("a", { ports: [{ port: 80, nodePort: 30_080 }] }));
    expect((await ask.catch((e: Error) => e.message)) as string).toBe(
      'Service "a" is invalid: spec.ports[0].nodePort: Invalid value: 30080: provided port is already allocated',
    );
    const b = await admin.create<core.Service>(
      services,
      service("b", { ports: [{ port: 80, nodePort: 30_081 }] }),
    );
    expect((await audit(admin, store, at)).portsTaken).toEqual([
      30_080,
      b.spec!.ports![0]!.nodePort!,
    ]);
  });

  test("a missing port bitmap and IPAddresses are rebuilt from the Services", async () => {
    const [store, at] = [new MemoryStore(), "/registry"];
    const old = {
      kind: "Service",
      apiVersion: "v1",
      metadata: {
        name: "old",
        namespace: "default",
        uid: crypto.randomUUID(),
        creationTimestamp: "2024-01-01T00:00:00Z",
      },
      spec: {
        type: "NodePort",
        clusterIP: "10.96.0.9",
        clusterIPs: ["10.96.0.9"],
        ports: [{ port: 80, protocol: "TCP", nodePort: 30_009 }],
      },
    };
    await store.txn(
      [],
      [
        {
          type: "put",
          key: Buffer.from(`${at}/services/specs/default/old`),
          value: Buffer.from(JSON.stringify(old)),
        },
      ],
    );
    const admin = await apiServer(store, at);
    await expectNoDuplicates(admin, store, at);
    expect((await audit(admin, store, at)).portsTaken).toEqual([30_009]);
  });

  test("a leaked port is released by the third consecutive repair, and not before", async () => {
    const json = { decode: () => ({ metadata: {} }), encode: () => undefined };
    const storage = new Storage(new MemoryStore(), "/registry", json);
    const used = new Set([30_001]);
    const ports = new NodePorts({
      storage,
      range: { from: 30_000, to: 30_015 },
      portsInUse: () => used,
    });
    await storage.start();
    undo.push(async () => storage.stop());
    const taken = () => ports.updateBitmap((bitmap) => [...bitmap.ports()]);
    await ports.updateBitmap((bitmap) => bitmap.set(30_002));
    for (const left of [[30_001, 30_002], [30_001, 30_002], [30_001]]) {
      await ports.repair();
      expect(await taken()).toEqual(left);
    }
    // The port's Service is created between repairs.
    await ports.updateBitmap((bitmap) => bitmap.set(30_003));
    await ports.repair();
    await ports.repair();
    used.add(30_003);
    await ports.repair();
    used.delete(30_003);
    await ports.repair();
    expect(await taken()).toEqual([30_001, 30_003]);
  });

  test("in protobuf, the port bitmap is upstream's RangeAllocation, which servers with either encoding can update", async () => {
    const [store, at] = [new MemoryStore(), "/registry"];
    const one = await apiServer(store, at, {
      storageMediaType: "application/vnd.kubernetes.protobuf",
    });
    await one.create(services, service("a", { ports: [{ port: 80, nodePort: 30_009 }] }));
    const { value } = (await store.range(portKey(at))).kvs[0]!;
    const { apiVersion, kind, raw } = unwrapMessage(value);
    expect([apiVersion, kind]).toEqual(["v1", "RangeAllocation"]);
    // Protobuf field 2 is the range, and field 3 is the bitmap, here 2^9.
    expect(Buffer.from(raw).toString("hex")).toContain(
      `120b${Buffer.from("30000-32767").toString("hex")}1a020200`,
    );
    const two = await apiServer(store, at);
    const refused = await two
      .create(services, service("b", { ports: [{ port: 80, nodePort: 30_009 }] }))
      .catch((e: Error) => e.message);
    expect(refused).toContain("provided port is already allocated");
    await two.create(services, service("c", { ports: [{ port: 80, nodePort: 30_010 }] }));
    expect((await audit(one, store, at)).portsTaken).toEqual([30_009, 30_010]);
  });

  test("servers with different ranges do not allocate each other's ports", async () => {
    const [store, at] = [new MemoryStore(), "/registry"];
    const one = await apiServer(store, at);
    await one.create(services, service("a"));
    const two = await apiServer(store, at, { nodePorts: { from: 30_000, to: 30_999 } });
    const refused = await one.create(services, service("b")).catch((e: Error) => e.message);
    expect(refused).toBe(
      "Internal error occurred: failed to allocate a nodePort: the provided range does not match the current range",
    );
    await two.create(services, service("c"));
    const { ports } = await audit(two, store, at);
    expect(new Set(ports).size).toBe(2);
  });

  test("after a write with an unknown outcome, the address matches the Service and the port stays allocated", async () => {
    for (const wasApplied of [true, false]) {
      const store = new MemoryStore();
      const admin = await apiServer(store, "/registry");
      await admin.create(services, service("first"));
      const txn = store.txn.bind(store);
      store.txn = async (compare, success, failure) => {
        if (!success.some((op) => Buffer.from(op.key).toString().endsWith("/default/lost")))
          return txn(compare, success, failure);
        if (wasApplied) await txn(compare, success, failure);
        throw new StoreError("timeout", "etcdserver: request timed out");
      };
      expect(await admin.create(services, service("lost")).catch((e: Error) => e.message)).toBe(
        "etcdserver: request timed out",
      );
      const { ports, portsTaken, ips, ipsTaken } = await audit(admin, store, "/registry");
      expect(ips).toEqual(ipsTaken);
      expect(portsTaken).toHaveLength(2);
      expect(ports.every((port) => portsTaken.includes(port))).toBe(true);
    }
  });
});

describe.skipIf(lacks("etcd"))("on Debian's etcd", () => {
  let etcd: RealEtcd;
  beforeAll(async () => {
    etcd = await startEtcd();
  });
  afterAll(async () => {
    await etcd?.[Symbol.asyncDispose]();
  });
  suite(() => etcd.client());
});
