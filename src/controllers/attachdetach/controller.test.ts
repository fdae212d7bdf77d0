// Runs against the in-memory API. The test acts as the scheduler, the external attacher and the
// kubelet.
import { afterEach, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION, type KubernetesVersion } from "../../api/version.ts";
import {
  csiDrivers,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  volumeAttachments,
} from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually, until } from "../../testing/until.ts";
import { attachmentName } from "./names.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

const csi = { driver: "disk.example.com", volumeHandle: "v1" };
const IN_USE = "kubernetes.io/csi/disk.example.com^v1";

async function cluster(
  attachRequired = true,
  kubernetesVersion: KubernetesVersion = DEFAULT_VERSION,
) {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  await resource(api, csiDrivers).create({
    metadata: { name: csi.driver },
    spec: { attachRequired },
  });
  const claims = resource(api, persistentVolumeClaims, "n");
  const bind = async (name: string, volumeName: string, source = csi): Promise<void> => {
    const { metadata } = await claims.create({
      metadata: { name },
      spec: { volumeName },
      status: { phase: "Bound" },
    });
    const claimRef = { namespace: "n", name, uid: metadata.uid };
    await resource(api, persistentVolumes).create({
      metadata: { name: volumeName },
      spec: { csi: source, accessModes: ["ReadWriteOnce"], claimRef },
    });
  };
  await bind("data", "pv");
  for (const name of ["one", "two"])
    await resource(api, nodes).create({ metadata: { name }, spec: {} });
  const manager = new CheckedManager({
    kubernetesVersion,
    transport: api,
    clock,
    controllers: ["attachdetach"],
  });
  running.push(manager);
  await manager.start();
  const attachments = resource(api, volumeAttachments);
  return {
    api,
    clock,
    attachments,
    claims,
    bind,
    events: () =>
      api.writes
        .filter(({ verb, target }) => verb === "create" && target.resource === "events")
        .map(({ object }) => (object as core.Event).message),
    /** Lets the controller finish what it would do within this many seconds. */
    async pass(seconds = 1) {
      for (let i = 0; i < 4; i++) {
        await api.idle();
        clock.advance(seconds * 250);
      }
      await api.idle();
    },
    on: async () => (await attachments.list()).items.map((a) => a.spec.nodeName),
    run: (name: string, nodeName: string, claimName = "data") =>
      resource(api, pods, "n").create({
        metadata: { name },
        spec: {
          nodeName,
          containers: [{ name: "c" }],
          volumes: [{ name: "d", persistentVolumeClaim: { claimName } }],
        },
      }),
    end: (name: string) => resource(api, pods, "n").delete(name, { gracePeriodSeconds: 0 }),
    async status(name: string, status: core.NodeStatus) {
      const node = await resource(api, nodes).get(name);
      await resource(api, nodes).updateStatus({ ...node, status: { ...node.status, ...status } });
    },
  };
}

test("a volume is attached to its pod's node, and moves only after the kubelet has unmounted it", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await until("an attachment", async () => (await c.on()).join() === "one");
  const name = attachmentName(csi, "one");
  const attachment = await c.attachments.get(name);
  expect(attachment.spec).toEqual({
    attacher: csi.driver,
    nodeName: "one",
    source: { persistentVolumeName: "pv" },
  });
  await c.attachments.updateStatus({ ...attachment, status: { attached: true } });
  const attached = async () =>
    (await resource(c.api, nodes).get("one")).status?.volumesAttached?.map((v) => v.name).join();
  await until("the node's word of it", async () => (await attached()) === IN_USE);

  await c.status("one", { volumesInUse: [IN_USE] });
  await c.end("a");
  await c.run("b", "two");
  await until("the reason why it waits", () =>
    c.events().some((m) => m?.startsWith('Waiting for detach for volume "pv"')),
  );
  expect(await c.on()).toEqual(["one"]);
  await c.status("one", { volumesInUse: [] });
  await until("the move", async () => (await c.on()).join() === "two");
  await eventually(async () => expect(await attached()).toBeUndefined());
});

test("VolumeAttachments of other controllers are kept, whether or not their volume exists", async () => {
  const c = await cluster();
  const names = ["of-a-volume", "of-none"];
  for (const [i, persistentVolumeName] of ["pv", "gone"].entries())
    await c.attachments.create({
      metadata: { name: names[i]! },
      spec: { attacher: "x", nodeName: "one", source: { persistentVolumeName } },
    });
  // Creating and deleting the controller's own attachment proves that it has synced the node.
  await c.run("a", "one");
  await until("an attachment", async () => (await c.on()).length === 3);
  await c.end("a");
  await until("its end", async () => (await c.on()).length <= 2);
  expect((await c.attachments.list()).items.map(({ metadata }) => metadata.name)).toEqual(names);
});

test("volumes are force-detached from an unready node after six minutes", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await until("an attachment", async () => (await c.on()).join() === "one");
  await c.status("one", {
    volumesInUse: [IN_USE],
    conditions: [{ type: "Ready", status: "Unknown" }],
  });
  await c.end("a");
  await c.pass(350);
  expect(await c.on()).toEqual(["one"]);
  await c.pass(11);
  expect(await c.on()).toEqual([]);
});

test("a driver with attachRequired: false gets no VolumeAttachment", async () => {
  const c = await cluster(false);
  await c.run("a", "one");
  await c.api.idle();
  expect(await c.on()).toEqual([]);
});

test.each([
  [
    "1.35",
    `Multi-Attach error for volume "pv" Volume is already exclusively attached to one node and can't be attached to another`,
  ],
  [
    "1.36",
    'Waiting for detach for volume "pv" Volume is already exclusively attached to one node, waiting on detach before it can be attached to another node',
  ],
] as const)(
  "in %s, a pod is told in upstream's words that its volume is still mounted",
  async (version, message) => {
    const c = await cluster(true, version);
    await c.run("a", "one");
    await c.status("one", { volumesInUse: [IN_USE] });
    await c.pass();
    await c.end("a");
    await c.run("b", "two");
    await c.pass();
    expect(c.events()).toEqual([message]);
  },
);

test("two PVs with one handle are one volume", async () => {
  const c = await cluster();
  await c.bind("twin", "twin");
  await c.run("a", "one");
  await c.run("c", "one", "twin");
  await c.pass();
  await c.run("b", "two", "twin");
  await c.pass();
  expect(await c.on()).toEqual(["one"]);
  expect(c.events()).toEqual([
    'Waiting for detach for volume "twin" Volume is already used by pod(s) a, c',
  ]);
  await c.end("a");
  await c.pass();
  expect(await c.on()).toEqual(["one"]);
  await c.end("c");
  await c.pass();
  expect(await c.on()).toEqual(["two"]);
});

test.each(["Pending", "Bound"] as const)("a %s PVC does not get another's PV", async (phase) => {
  const c = await cluster();
  const spec = { volumeName: "pv" };
  await c.claims.create({ metadata: { name: "other" }, spec, status: { phase } });
  await c.run("a", "one", "other");
  await c.pass();
  expect(await c.on()).toEqual([]);
});

test("a volume stays attached for its pod after its PV is removed by force", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await c.pass();
  await c.status("one", { volumesInUse: [IN_USE] });
  await resource(c.api, persistentVolumes).delete("pv");
  await c.pass();
  await c.end("a");
  await c.pass();
  expect(await c.on()).toEqual(["one"]);
  await c.status("one", { volumesInUse: [] });
  await c.pass();
  expect(await c.on()).toEqual([]);
});

test("a volume that a deleted node had not mounted is detached at once", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await c.pass();
  await resource(c.api, nodes).delete("one");
  await c.end("a");
  await c.pass();
  expect(await c.on()).toEqual([]);
});

test("a failed create is reported and retried, and keeps the volume from other nodes", async () => {
  const c = await cluster();
  c.api.beforeWrite = (_, target, object) => {
    if (target.resource === "volumeattachments" && JSON.stringify(object).includes('"one"'))
      throw new Error("refused");
  };
  await c.run("a", "one");
  await c.pass();
  expect(c.events()).toEqual([
    'AttachVolume.Attach failed for volume "pv" : kubernetes.io/csi: attacher.Attach failed: refused',
  ]);
  await c.run("b", "two");
  await c.pass();
  expect(await c.on()).toEqual([]);
  c.api.beforeWrite = undefined;
  await c.pass(10);
  expect(await c.on()).toEqual(["one"]);
});

test("a volume whose attachment was never created is free once its pod is gone", async () => {
  const c = await cluster();
  c.api.beforeWrite = (_, target, object) => {
    if (target.resource === "volumeattachments" && JSON.stringify(object).includes('"one"'))
      throw new Error("refused");
  };
  await c.run("a", "one");
  await c.pass();
  await c.run("b", "two");
  await c.end("a");
  await c.pass();
  expect(await c.on()).toEqual(["two"]);
});

test("a pod learns after two minutes that the attacher has not answered", async () => {
  const c = await cluster();
  await c.run("a", "one");
  await c.pass(110);
  expect(c.events()).toEqual([]);
  await c.pass(20);
  expect(c.events()).toEqual([expect.stringContaining("timed out waiting for external-attacher")]);
});

test("an attachment that someone else creates is left alone, until a pod has needed it", async () => {
  const c = await cluster();
  await c.attachments.create({
    metadata: { name: attachmentName(csi, "one") },
    spec: { attacher: csi.driver, nodeName: "one", source: { persistentVolumeName: "pv" } },
  });
  await c.pass(600);
  expect(await c.on()).toEqual(["one"]);
  await c.run("a", "one");
  await c.pass();
  await c.end("a");
  await c.pass(600);
  expect(await c.on()).toEqual([]);
});
