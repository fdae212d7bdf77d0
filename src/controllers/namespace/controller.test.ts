import { expect, onTestFinished, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { methodNotAllowed } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { configMaps, namespaces, pods, resource } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually } from "../../testing/until.ts";

test("each deletion of a namespace has a grace period of five seconds, which a pod's deletion does not shorten", async () => {
  const api = new MemoryApi();
  api.resources.push(configMaps, pods, namespaces);
  const clock = new SimulatedClock();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    clock,
    controllers: ["namespace-controller"],
  });
  onTestFinished(() => manager.stop());
  await manager.start();

  for (let round = 0; round < 2; round++) {
    await resource(api, namespaces).create({
      metadata: { name: "app" },
      spec: { finalizers: ["kubernetes"] },
    });
    await resource(api, configMaps, "app").create({ metadata: { name: "settings" } });
    await resource(api, pods, "app").create({
      metadata: { name: "web" },
      spec: { containers: [] },
    });
    await api.delete({ ...namespaces, name: "app" });
    await eventually(() => expect(clock.nextTimerDelay).toBe(5000));

    clock.advance(4999);
    await api.delete({ ...pods, namespace: "app", name: "web" });
    // The in-memory API does no I/O, so the controller needs only turns of the event loop.
    for (let turn = 0; turn < 50; turn++) await nextTurn();
    expect((await api.list(configMaps)).items).toHaveLength(1);

    clock.advance(1);
    await eventually(async () => expect((await api.list(namespaces)).items).toEqual([]));
    expect((await api.list(configMaps)).items).toEqual([]);
  }
});

async function deleteNamespace(api: MemoryApi, finalizers: string[]): Promise<core.Namespace[]> {
  api.resources.push(configMaps, pods, namespaces);
  await resource(api, namespaces).create({ metadata: { name: "app" }, spec: { finalizers } });
  await resource(api, configMaps, "app").create({ metadata: { name: "settings" } });
  await api.delete({ ...namespaces, name: "app" });
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["namespace-controller"],
    mayEmptyNamespaceEarly: () => true,
  });
  onTestFinished(() => manager.stop());
  await manager.start();
  await api.idle();
  expect(api.all(configMaps)).toEqual([]);
  return api.all(namespaces);
}

test.each([[["example.com/hold"]], [["kubernetes", "example.com/hold"]]])(
  "a namespace with the finalizers %j is emptied, and says so",
  async (finalizers) => {
    const [namespace] = await deleteNamespace(new MemoryApi(), finalizers);
    expect(namespace!.spec?.finalizers).toEqual(["example.com/hold"]);
    expect(namespace!.status?.conditions?.map(({ reason }) => reason)).toContain("ContentRemoved");
  },
);

test("objects are deleted one by one if deletecollection is listed but not served", async () => {
  const api = new MemoryApi();
  api.deleteCollection = () => Promise.reject(methodNotAllowed());
  expect(await deleteNamespace(api, ["kubernetes"])).toEqual([]);
});
