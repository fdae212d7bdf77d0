// Tests ResourceClaims with a test DRA driver that uses the real registration protocol.
import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type * as dra from "../../api/gen/resource/v1.ts";
import { resource, resourceClaims, resourceSlices } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { makePod } from "../../pod/testing.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually, until } from "../../testing/until.ts";
import { PluginRegistry } from "../plugins/registry.ts";
import { DRIVER, type TestDriver, testDriver } from "../testing/device-driver.ts";
import { DeviceDrivers } from "./drivers.ts";
import { ClaimManager } from "./manager.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-claims-"));
const log = logger("claims-test");
const api = new MemoryApi();
const clock = new SimulatedClock();
const drivers = new DeviceDrivers({ transport: api, nodeName: "n", log, clock });
const registry = new PluginRegistry({ rootDir: dir, handlers: { DRAPlugin: drivers }, log, clock });
const claims = resource(api, resourceClaims, "ns");
let driver: TestDriver;
const manager = () => new ClaimManager({ rootDir: dir, transport: api, drivers, log });

const isRegistered = () => {
  try {
    return drivers.get(DRIVER) !== undefined;
  } catch {
    return false;
  }
};

/** A pod whose container uses the claims by their names. */
const podWith = (uid: string, ...names: string[]): core.Pod => {
  const resources = { claims: names.map((name) => ({ name })) };
  const pod = makePod(
    { containers: [{ name: "c", image: "i", resources }] },
    { uid, namespace: "ns" },
  );
  pod.spec.resourceClaims = names.map((name) => ({ name, resourceClaimName: name }));
  return pod;
};
async function claim(name: string, ...users: core.Pod[]): Promise<void> {
  await claims.create({ metadata: { name, namespace: "ns" }, spec: { devices: {} } });
  const status: dra.ResourceClaimStatus = {
    allocation: {
      devices: { results: [{ request: "r", driver: DRIVER, pool: "n", device: `dev-${name}` }] },
    },
    reservedFor: users.map(({ metadata: m }) => ({ resource: "pods", name: m.name!, uid: m.uid! })),
  };
  await claims.updateStatus({ ...(await claims.get(name)), status });
}
const devicesOf = (m: ClaimManager, pod: core.Pod) => m.devicesOf(pod, pod.spec.containers[0]!);

beforeAll(async () => {
  await registry.start();
  driver = await testDriver(dir);
  await registry.rescan();
  await until("the registration", isRegistered);
});
beforeEach(() => {
  driver.calls.length = 0;
});
afterAll(async () => {
  registry.stop();
  drivers.stop();
  await driver.stop();
  rmSync(dir, { recursive: true });
});

test("a driver prepares a claim for its first pod, and unprepares it after the last", async () => {
  const [a, b] = [podWith("a", "shared"), podWith("b", "shared")];
  await claim("shared", a, b);
  const m = manager();
  await Promise.all([m.prepare(a), m.prepare(b)]);
  expect(driver.calls).toEqual(["prepare shared"]);
  expect(devicesOf(m, a)).toEqual([`${DRIVER}/device=shared`]);
  await m.unprepare("a");
  const prepared = (pod: core.Pod) =>
    m.preparedFor(pod, pod.spec.containers[0]!).map((c) => c.ClaimName);
  expect([prepared(a), prepared(b)]).toEqual([[], ["shared"]]);
  expect(driver.calls).toEqual(["prepare shared"]);
  await m.unprepare("b");
  await m.unprepare("b");
  expect(driver.calls).toEqual(["prepare shared", "unprepare shared"]);
});

test("a restarted kubelet restores prepared claims and unprepares those of deleted pods", async () => {
  const pods = [podWith("c", "kept"), podWith("d", "left")] as const;
  await claim("kept", pods[0]);
  await claim("left", pods[1]);
  const before = manager();
  for (const pod of pods) await before.prepare(pod);
  const after = manager();
  expect(devicesOf(after, pods[0])).toEqual([`${DRIVER}/device=kept`]);
  await after.reconcile(new Set(["c"]));
  expect(driver.calls).toEqual(["prepare kept", "prepare left", "unprepare left"]);
  await after.unprepare("c");
  writeFileSync(join(dir, "dra_manager_state"), '{"Data":"{}","Checksum":1}');
  expect(manager).toThrow(`${join(dir, "dra_manager_state")} is corrupt`);
  rmSync(join(dir, "dra_manager_state"));
});

test("a claim is prepared beside one that already is, and a retry repeats no device (kubernetes#135919, #140274)", async () => {
  const first = podWith("g", "old");
  const second = podWith("h", "old", "new");
  await claim("old", first, second);
  await claim("new", second);
  const m = manager();
  await m.prepare(first);
  expect(m.isPrepared(second)).toBe(false);
  driver.prepareError = "busy";
  await expect(m.prepare(second)).rejects.toThrow("busy");
  expect(m.isPrepared(second)).toBe(false);
  driver.prepareError = undefined;
  await m.prepare(second);
  expect(m.isPrepared(second)).toBe(true);
  expect(devicesOf(m, second)).toEqual([`${DRIVER}/device=old`, `${DRIVER}/device=new`]);
  await m.reconcile(new Set());
});

test("a claim that is being unprepared is prepared again for the next pod (kubernetes#140527)", async () => {
  const first = podWith("i", "passed");
  const second = podWith("j", "passed");
  await claim("passed", first, second);
  const m = manager();
  await m.prepare(first);
  await Promise.all([m.unprepare("i"), m.prepare(second)]);
  expect(driver.calls).toEqual(["prepare passed", "unprepare passed", "prepare passed"]);
  await m.unprepare("j");
});

test("a claim from a template is found by the pod's name for it, if the pod owns it (kubernetes#134875)", async () => {
  const pod = podWith("k", "gpu");
  pod.spec.resourceClaims = [{ name: "gpu", resourceClaimTemplateName: "t" }];
  const m = manager();
  await expect(m.prepare(pod)).rejects.toThrow("not created yet");
  pod.status = { resourceClaimStatuses: [{ name: "gpu", resourceClaimName: "generated" }] };
  await claim("generated", pod);
  const giveTo = (uid: string) =>
    claims.patch("generated", "merge", {
      metadata: { ownerReferences: [{ uid, controller: true }] },
    });
  await giveTo("another");
  await expect(m.prepare(pod)).rejects.toThrow("pod is not owner");
  await giveTo("k");
  await m.prepare(pod);
  expect(m.preparedFor(pod, pod.spec.containers[0]!)).toMatchObject([{ ClaimName: "generated" }]);
  await m.unprepare("k");
});

test("a driver is usable after an idle hour (kubernetes#133926)", async () => {
  const pod = podWith("l", "late");
  await claim("late", pod);
  clock.advance(3_600_000);
  const m = manager();
  await m.prepare(pod);
  await m.unprepare("l");
  expect(driver.calls).toEqual(["prepare late", "unprepare late"]);
});

test("a preparation failure reports its cause", async () => {
  const [owner, other] = [podWith("e", "taken"), podWith("f", "taken")];
  await claim("taken", owner);
  const m = manager();
  await expect(m.prepare(other)).rejects.toThrow(
    "prepare dynamic resources: pod p (f) is not allowed to use ResourceClaim taken",
  );
  driver.prepareError = "out of order";
  await expect(m.prepare(owner)).rejects.toThrow(
    "NodePrepareResources failed for ResourceClaim taken: out of order",
  );
  driver.prepareError = undefined;
  await m.prepare(owner);
  await m.unprepare("e");
});

test("a container gets the devices of the claim that the scheduler made for its extended resources", async () => {
  const pod = makePod(
    { containers: ["c", "other"].map((name) => ({ name, image: "i" })) },
    { uid: "x", namespace: "ns" },
  );
  const requestMappings = [
    { containerName: "c", resourceName: "example.com/gpu", requestName: "r" },
  ];
  pod.status = { extendedResourceClaimStatus: { resourceClaimName: "extended", requestMappings } };
  await claim("extended", pod);
  await claims.patch("extended", "merge", {
    metadata: { ownerReferences: [{ kind: "Pod", name: "p", uid: "x", controller: true }] },
  });
  const m = manager();
  await m.prepare(pod);
  expect(pod.spec.containers.map((container) => m.devicesOf(pod, container))).toEqual([
    [`${DRIVER}/device=extended`],
    [],
  ]);
  expect(m.preparedFor(pod, pod.spec.containers[0]!).map((prepared) => prepared.ClaimName)).toEqual(
    ["extended"],
  );
  await m.unprepare("x");
});

test("a call that all of a driver's devices skip is not made, also after a restart, and needs no driver", async () => {
  const rootDir = mkdtempSync(join(dir, "skipping-"));
  const skipping = (optionalNodeOperationsEnabled = true) =>
    new ClaimManager({ rootDir, transport: api, drivers, log, optionalNodeOperationsEnabled });
  const callsFor = async (
    name: string,
    driverName: string,
    ...skipped: dra.SkipNodeOperation[][]
  ) => {
    const pod = podWith(name, name);
    await claim(name, pod);
    const stored = await claims.get(name);
    const results = skipped.map((skipNodeOperations, i) => ({
      request: "r",
      driver: driverName,
      pool: "n",
      device: `d${i}`,
      skipNodeOperations,
    }));
    await claims.updateStatus({
      ...stored,
      status: { ...stored.status, allocation: { devices: { results } } },
    });
    driver.calls.length = 0;
    await skipping().prepare(pod);
    await skipping().unprepare(name);
    return driver.calls.length;
  };
  expect(await callsFor("skips-all", "absent.example.com", ["*"])).toBe(0);
  expect(await callsFor("skips-one", DRIVER, ["*"], ["NodeUnprepareResources"])).toBe(1);
  expect(await callsFor("skips-none", DRIVER, ["*"], [])).toBe(2);
  await expect(skipping(false).prepare(podWith("skips-all", "skips-all"))).rejects.toThrow(
    "feature gate is disabled",
  );
});

test("an unregistered driver's ResourceSlices are deleted, and its claims cannot be prepared", async () => {
  const slices = resource(api, resourceSlices);
  const slice = (name: string, of: string): dra.ResourceSlice => ({
    metadata: { name },
    spec: { driver: of, nodeName: "n", pool: { name: "n", generation: 1, resourceSliceCount: 1 } },
  });
  await slices.create(slice("mine", DRIVER));
  await slices.create(slice("theirs", "other.example.com"));
  await driver.stop();
  await registry.rescan();
  await eventually(() =>
    expect(() => drivers.get(DRIVER)).toThrow(`DRA driver ${DRIVER} is not registered`),
  );
  clock.advance(30_000);
  await until(
    "its slice to go",
    async () => (await slices.list()).items.map((s) => s.metadata.name).join() === "theirs",
  );
});
