// @integration
import { expect, test } from "bun:test";
import { MapStorage } from "../testing/map-storage.ts";
import { Cluster, type ClusterOptions, createApp } from "./web.ts";

const MINUTE = 60_000;
const configMap = (name: string) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } });

test("objects, tokens, the time and stopped nodes survive a crash", async () => {
  // Writes take longer than the event loop turns that the clock waits for anyway.
  const storage = Object.assign(new MapStorage(), { beforeWrite: () => Bun.sleep(1) });
  await using before = await Cluster.start({ nodes: 2, simulated: true, storage });
  const [kept] = await before.apply(configMap("kept"));
  const issued = await createApp(before, { token: false }).request(
    "/api/v1/namespaces/default/serviceaccounts/default/token",
    {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: '{"spec":{}}',
    },
  );
  const headers = { authorization: `Bearer ${(await issued.json()).status.token}` };
  await before.stopNode("simulated-1");
  await before.clock.advance(5 * MINUTE);
  const time = before.clock.now();

  await using after = await Cluster.start({
    nodes: 2,
    simulated: true,
    storage: new MapStorage(storage.records),
  });
  expect(after.clock.now()).toBeGreaterThanOrEqual(time);
  expect(await after.in("v1/ConfigMap", "default").get("kept")).toEqual(kept!);
  expect((await createApp(after, { token: "admin" }).request("/api", { headers })).status).toBe(
    200,
  );
  await after.clock.advance(2 * MINUTE);
  const { items } = await after.in("v1/Node").list();
  expect(
    items.map(({ status }) => status?.conditions?.find(({ type }) => type === "Ready")?.status),
  ).toEqual(["True", "Unknown"]);
  await after.startNode("simulated-1");
  await after.waitFor("v1/Node", "simulated-1", "Ready");
});

test("a deleted node stays deleted after a restart, and a larger count adds only new nodes", async () => {
  const storage = new MapStorage();
  await using before = await Cluster.start({ nodes: 2, simulated: true, storage });
  await before.in("v1/Node").delete("simulated-1");
  await before.stop();
  await using after = await Cluster.start({ nodes: 3, simulated: true, storage });
  const { items } = await after.in("v1/Node").list();
  expect(items.map(({ metadata }) => metadata.name)).toEqual(["simulated-0", "simulated-2"]);
});

test("while the storage fails, writes fail and reads work, and afterwards both work", async () => {
  const storage = new MapStorage();
  await using cluster = await Cluster.start({ storage });
  storage.beforeWrite = () => Promise.reject(new Error("disk full"));
  await expect(cluster.apply(configMap("a"))).rejects.toThrow("disk full");
  await expect(cluster.in("v1/ConfigMap", "default").get("a")).rejects.toMatchObject({ code: 404 });
  storage.beforeWrite = undefined;
  expect(await cluster.apply(configMap("a"))).toHaveLength(1);
});

test("a start on a failing storage rejects with the cause, and closes the storage", async () => {
  const storage = Object.assign(new MapStorage(), {
    beforeWrite: () => Promise.reject(new Error("disk full")),
  });
  await expect(Cluster.start({ storage })).rejects.toThrow("disk full");
  expect(storage.isOpen).toBe(false);
});

test("a restart keeps the CIDRs and the version, and rejects other CIDRs and a downgrade", async () => {
  const storage = new MapStorage();
  await (
    await Cluster.start({ storage, serviceCidr: "10.7.0.0/24", kubernetesVersion: "1.36" })
  ).stop();
  const records = new Map(storage.records);
  await expect(Cluster.start({ storage, serviceCidr: "10.8.0.0/24" })).rejects.toThrow(
    "from 10.7.0.0/24 to 10.8.0.0/24",
  );
  await expect(Cluster.start({ storage, kubernetesVersion: "1.35" })).rejects.toThrow(
    "from 1.36 to 1.35",
  );
  expect(storage.records).toEqual(records);
  await using cluster = await Cluster.start({ storage });
  expect(await cluster.client.transport.raw("/version")).toMatchObject({ minor: "36" });
});

test("a clone neither writes to its source's storage nor closes it", async () => {
  const storage = new MapStorage();
  await using source = await Cluster.start({ storage });
  const clone = await source.clone();
  await clone.apply(configMap("only-in-the-clone"));
  await clone.stop();
  expect([
    storage.isOpen,
    Buffer.concat([...storage.records.values()]).includes("only-in-the-clone"),
  ]).toEqual([true, false]);
});

test("options that can refer to files are rejected by name", async () => {
  await expect(Cluster.start({ apiServerArgs: [] } as ClusterOptions)).rejects.toThrow(
    "does not support apiServerArgs",
  );
});
