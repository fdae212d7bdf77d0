import { expect, test } from "bun:test";
import { POD_GROUP_FINALIZER } from "../../api/rules/pod-groups.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { podGroups, pods, resource } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";

const OTHER_FINALIZER = "example.com/other";

/** The group "a", and a controller that has not started. */
async function setUp(finalizers = [POD_GROUP_FINALIZER], GenericWorkload = true) {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const groups = resource(api, podGroups, "default");
  const spec = { schedulingPolicy: { basic: {} } };
  await groups.create({ metadata: { name: "a", finalizers }, spec });
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    featureGates: { GenericWorkload },
    transport: api,
    clock,
    controllers: ["podgroup-protection-controller"],
  });
  return {
    api,
    groups,
    start: () => manager.start(),
    addPod: (name: string, podGroupName?: string, namespace = "default") =>
      resource(api, pods, namespace).create({
        metadata: { name },
        spec: { containers: [], ...(podGroupName && { schedulingGroup: { podGroupName } }) },
      }),
    /** Undefined once the group has gone. */
    async finalizers(): Promise<string[] | undefined> {
      await api.idle();
      return api.all(podGroups)[0]?.metadata.finalizers;
    },
    [Symbol.asyncDispose]: () => manager.stop(),
  };
}

test.each(["Succeeded", "Failed", "deleted"])(
  "a deleted PodGroup stays until its last pod is %s",
  async (phase) => {
    await using c = await setUp();
    for (const name of ["one", "two"]) await c.addPod(name, "a");
    await c.start();
    await c.groups.delete("a");
    for (const name of ["one", "two"]) {
      expect(await c.finalizers()).toEqual([POD_GROUP_FINALIZER]);
      const target = { ...pods, namespace: "default", name };
      if (phase === "deleted") await c.api.delete(target);
      else await c.api.patch({ ...target, subresource: "status" }, "merge", { status: { phase } });
    }
    expect(await c.finalizers()).toBeUndefined();
  },
);

test("a PodGroup is released only when it is deleted, whatever other pods there are", async () => {
  await using c = await setUp([OTHER_FINALIZER, POD_GROUP_FINALIZER]);
  await c.addPod("alone");
  await c.addPod("other-group", "b");
  await c.addPod("other-namespace", "a", "other");
  await c.start();
  expect(await c.finalizers()).toEqual([OTHER_FINALIZER, POD_GROUP_FINALIZER]);
  await c.groups.delete("a");
  expect(await c.finalizers()).toEqual([OTHER_FINALIZER]);
});

test.each([
  [true, undefined],
  [false, [POD_GROUP_FINALIZER]],
])(
  "with GenericWorkload=%p, a PodGroup that was deleted before the start keeps %j",
  async (isEnabled, expected) => {
    await using c = await setUp([POD_GROUP_FINALIZER], isEnabled);
    await c.groups.delete("a");
    await c.start();
    expect(await c.finalizers()).toEqual(expected);
  },
);
