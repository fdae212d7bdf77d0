import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { csiDrivers, csiNodes, nodes, resource } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { TestCsiDriver } from "../../testing/csi-driver.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually } from "../../testing/until.ts";
import { CsiDrivers } from "./csi-drivers.ts";
import { PluginRegistry, registryDir } from "./registry.ts";

let stack: AsyncDisposableStack;
let api: MemoryApi;
let clock: SimulatedClock;
let drivers: CsiDrivers;
let driver: TestCsiDriver;
let rootDir: string;

beforeEach(async () => {
  stack = new AsyncDisposableStack();
  rootDir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-csi-")), (dir) =>
    rmSync(dir, { recursive: true }),
  );
  api = new MemoryApi();
  clock = new SimulatedClock();
  await api.create(nodes, { metadata: { name: "n1" } });
  driver = stack.use(await TestCsiDriver.start(join(rootDir, "driver")));
  drivers = stack.adopt(new CsiDrivers(api, "n1", clock), (made) => made.close());
  const registry = new PluginRegistry({
    rootDir,
    handlers: { CSIPlugin: drivers },
    log: logger("test"),
    clock,
  });
  stack.defer(() => registry.stop());
  await registry.start();
});
afterEach(() => stack.disposeAsync());

const register = () => driver.register(registryDir(rootDir));
const csiNode = () => resource(api, csiNodes).get("n1");
const node = () => resource(api, nodes).get("n1");

test("a recreated node gets its CSINode back (kubernetes#143771)", async () => {
  await register();
  const { spec } = await csiNode();
  const { labels, annotations } = (await node()).metadata;
  for (const kind of [nodes, csiNodes]) await api.delete({ ...kind, name: "n1" });
  await api.create(nodes, { metadata: { name: "n1" } });
  await drivers.reconcile();
  const { metadata } = await node();
  expect(metadata).toMatchObject({ labels, annotations });
  expect(await csiNode()).toMatchObject({
    spec,
    metadata: { ownerReferences: [{ uid: metadata.uid }] },
  });
});

test("a recreated node without drivers gets its CSINode back", async () => {
  await drivers.reconcile();
  await api.delete({ ...csiNodes, name: "n1" });
  drivers.forgetCsiNode();
  await drivers.reconcile();
  expect((await csiNode()).metadata.name).toBe("n1");
});

test("a registration that failed is retried (kubernetes#133335)", async () => {
  const label = (value: string) =>
    resource(api, nodes).patch("n1", "merge", {
      metadata: { labels: { [`topology.${driver.name}/node`]: value } },
    });
  await label("other");
  expect(await register()).toContain("topology value collision");
  expect(() => drivers.get(driver.name)).toThrow("not found");
  await label("a");
  await eventually(() => {
    clock.advance(500);
    expect(drivers.get(driver.name).hasCapability("STAGE_UNSTAGE_VOLUME")).toBe(true);
  });
  expect(JSON.stringify((await node()).metadata.annotations)).toContain("node-id");
  await drivers.unregister(driver.name);
  expect((await csiNode()).spec.drivers).toEqual([]);
  expect((await node()).metadata.annotations).toEqual({});
});

test("a driver's volume limit is read again when its period is over", async () => {
  await register();
  await api.create(csiDrivers, {
    metadata: { name: driver.name },
    spec: { nodeAllocatableUpdatePeriodSeconds: 10 },
  });
  driver.maxVolumes = 0n;
  for (const [after, count] of [
    [9999, 5],
    [10_000, undefined],
  ] as const) {
    await drivers.reconcile(clock.elapsed() + after);
    expect((await csiNode()).spec.drivers![0]!.allocatable?.count).toBe(count);
  }
});
