import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { container, makePod, runtimePod } from "../../pod/testing.ts";
import { connect, createClient } from "../../rpc/client.ts";
import { DevicePlugin, Registration } from "../../rpc/gen/kubelet/deviceplugin_pb.ts";
import { createRpcServer, type RpcListener, service } from "../../rpc/server.ts";
import { DeviceManager, devicesDir } from "./devices.ts";

const RESOURCE = "example.com/lamp";
const dir = mkdtempSync(join(tmpdir(), "kubun-devices-"));
const active = new Set(["a", "b"]);
let allocateCalls = 0;
let changes = Promise.withResolvers<void>();
const newManager = (): DeviceManager =>
  new DeviceManager({
    rootDir: dir,
    isActive: (uid) => active.has(uid),
    onDevicesChanged: () => changes.resolve(),
    log: logger("devices-test"),
    clock: new SimulatedClock(),
  });
const devices = newManager();
/** The device lists that the plugin sends. */
let sendDevices: (healths: string[]) => void;
const queue: string[][] = [["Healthy", "Healthy", "Unhealthy"]];
let listener: RpcListener;

async function change(work: () => unknown): Promise<void> {
  changes = Promise.withResolvers();
  await work();
  await changes.promise;
}

const podRequesting = (
  uid: string,
  count: number,
  resource = RESOURCE,
): [coreV1.Pod, coreV1.Container] => {
  const pod = makePod(
    {
      containers: [{ name: "c", image: "i", resources: { limits: { [resource]: String(count) } } }],
    },
    { uid },
  );
  return [pod, pod.spec.containers[0]!];
};

beforeAll(async () => {
  await devices.start();
  const plugin = service(DevicePlugin, {
    getDevicePluginOptions: () => ({}),
    async *listAndWatch() {
      for (;;) {
        const healths =
          queue.shift() ?? (await new Promise<string[]>((resolve) => (sendDevices = resolve)));
        yield {
          devices: healths.map((health, i) => ({
            ID: `lamp${i}`,
            health,
            topology: { nodes: [{ ID: BigInt(i % 2) }] },
          })),
        };
      }
    },
    allocate: ({ containerRequests }) => ({
      containerResponses: containerRequests.map(({ devicesIds }) => ({
        envs: { LAMPS: devicesIds.join(), CALL: String(++allocateCalls) },
        devices: devicesIds.map((id) => ({
          containerPath: `/dev/${id}`,
          hostPath: "/dev/null",
          permissions: "rw",
        })),
      })),
    }),
  });
  listener = await createRpcServer({ services: [plugin] }).listen({
    unix: join(devicesDir(dir), "lamp.sock"),
  });
  const channel = connect({ unix: join(devicesDir(dir), "kubelet.sock") });
  const register = (resourceName: string, version = "v1beta1") =>
    createClient(Registration, channel).register({ version, endpoint: "lamp.sock", resourceName });
  await expect(register(RESOURCE, "v1alpha")).rejects.toThrow("Supported version is v1beta1");
  await expect(register("cpu")).rejects.toThrow('the ResourceName "cpu" is invalid');
  await expect(register("example.com/a b")).rejects.toThrow("is invalid");
  await change(() => register(RESOURCE));
  // The kubelet's own socket answers, but is no plugin.
  const other = { version: "v1beta1", endpoint: "kubelet.sock", resourceName: RESOURCE };
  await expect(createClient(Registration, channel).register(other)).rejects.toThrow(
    "failed to get device plugin options",
  );
  await channel.close();
});
afterAll(async () => {
  await listener.close();
  await devices.stop();
  rmSync(dir, { recursive: true });
});

test("capacity counts all devices, and allocatable only healthy ones", () => {
  expect(devices.resources()).toEqual({
    capacity: { [RESOURCE]: "3" },
    allocatable: { [RESOURCE]: "2" },
  });
});

test("a device's health is that of its own resource (kubernetes#140323)", () => {
  expect(
    [RESOURCE, "example.com/other"].map((resource) => devices.isHealthy(resource, "lamp2")),
  ).toEqual([false, true]);
});

test("a device belongs to one container until its pod has ended, and the same is given when it starts again", async () => {
  const first = await devices.allocate(...podRequesting("a", 1));
  expect(first?.ids).toEqual({ [RESOURCE]: ["lamp0"] });
  expect(first?.responses[0]).toMatchObject({
    envs: { LAMPS: "lamp0" },
    devices: [{ containerPath: "/dev/lamp0" }],
  });
  const [again, other] = await Promise.all([
    devices.allocate(...podRequesting("a", 1)),
    devices.allocate(...podRequesting("b", 1)),
  ]);
  expect([again?.ids, other?.ids]).toEqual([{ [RESOURCE]: ["lamp0"] }, { [RESOURCE]: ["lamp1"] }]);
  await expect(devices.allocate(...podRequesting("c", 1))).rejects.toThrow(
    `requested number of devices unavailable for ${RESOURCE}. Requested: 1, Available: 0`,
  );
  expect(devices.allocatedTo("b", "c")).toEqual([{ resource: RESOURCE, id: "lamp1", nodes: [1] }]);
  expect(devices.healthyDevices().map(({ id }) => id)).toEqual(["lamp0", "lamp1"]);
  active.delete("a");
  expect((await devices.allocate(...podRequesting("c", 1)))?.ids).toEqual({
    [RESOURCE]: ["lamp0"],
  });
});

test("two pods that ask at once for the last device do not both get it (kubernetes#137534)", async () => {
  const uids = ["x", "y"];
  for (const uid of uids) active.add(uid);
  const results = await Promise.allSettled(
    uids.map((uid) => devices.allocate(...podRequesting(uid, 1))),
  );
  expect(results.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
  for (const uid of uids) active.delete(uid);
});

test("containers reuse the devices of init containers, but not those of sidecars", async () => {
  const [pod, main] = podRequesting("e", 1);
  const admit = (restartPolicy?: "Always") =>
    devices.admit(
      { ...pod, spec: { ...pod.spec, initContainers: [{ ...main, name: "init", restartPolicy }] } },
      () => [],
    );
  active.add("e");
  await expect(admit("Always")).rejects.toThrow("Requested: 1, Available: 0");
  await admit();
  expect(["init", "c"].map((name) => devices.allocatedTo("e", name)[0]?.id)).toEqual([
    "lamp0",
    "lamp0",
  ]);
  active.delete("e");
});

test.each([
  ["keeps a healthy device without another Allocate", "Healthy", "lamp1", 0],
  ["replaces one that is gone", "Unhealthy", "lamp0", 1],
])(
  "after a reboot, a container waits for its plugin, and then %s",
  async (_, health, id, calls) => {
    await using cleanUp = new AsyncDisposableStack();
    const next = cleanUp.adopt(newManager(), (manager) => manager.stop());
    cleanUp.adopt(sendDevices, (first) => {
      sendDevices = first;
    });
    next.restore([]);
    expect(next.resources().allocatable).toEqual({ [RESOURCE]: "0" });
    for (const uid of ["b", "new"])
      await expect(next.allocate(...podRequesting(uid, 1))).rejects.toThrow(
        "has not registered yet",
      );
    queue.push(["Healthy", health]);
    await change(() =>
      next.register({
        name: RESOURCE,
        endpoint: join(devicesDir(dir), "lamp.sock"),
        versions: ["v1beta1"],
      }),
    );
    const before = allocateCalls;
    expect((await next.allocate(...podRequesting("b", 1)))?.responses[0]?.envs?.LAMPS).toBe(id);
    expect(allocateCalls - before).toBe(calls);
  },
);

test("an extended resource needs no plugin, unless a plugin provided it before", async () => {
  expect(await devices.allocate(...podRequesting("b", 1, "example.com/number"))).toBeUndefined();
  const next = newManager();
  next.restore([runtimePod([], [container("c", { devices: { "example.com/old": ["x"] } })])]);
  await next.stop();
  await expect(next.allocate(...podRequesting("b", 1, "example.com/old"))).rejects.toThrow(
    "has not registered yet",
  );
});

test("recovered devices are allocatable again, and those of a stopped plugin are not", async () => {
  await change(() => sendDevices(["Healthy", "Healthy", "Healthy"]));
  expect(devices.resources().allocatable).toEqual({ [RESOURCE]: "3" });
  expect(devices.countsByNumaNode("all")).toEqual({ [RESOURCE]: { 0: 2, 1: 1 } });
  active.clear();
  expect((await devices.allocate(...podRequesting("d", 1), [1]))?.ids).toEqual({
    [RESOURCE]: ["lamp1"],
  });
  await change(() => listener.close());
  expect(devices.resources()).toEqual({
    capacity: { [RESOURCE]: "3" },
    allocatable: { [RESOURCE]: "0" },
  });
  expect(existsSync(join(devicesDir(dir), "kubelet.sock"))).toBe(true);
});
